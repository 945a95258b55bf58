//! Locks and semaphores with leases.

use std::collections::HashMap;
use std::time::Duration;

use rashomon_history::{Call, ErrorCode, Key, Operation, Outcome, Value};

use super::accesses::{History, completion_index, returned};
use super::numbers::{has_pair, token};
use crate::verify::verification::Clock;

/// The certain lifetime of a session.
#[derive(Clone, Copy, Default)]
struct Session {
    /// The time until which it lived at least, in nanoseconds.
    until: u64,
    /// The completion of the last command that succeeded, by invocation.
    renewed: Option<u64>,
    /// The first completion of a command that was rejected because the session had expired.
    expired: Option<u64>,
}

fn completed_ns(operation: &Operation) -> u64 {
    operation.completed.map_or(u64::MAX, |completed| completed.0)
}

/// Whether a session ended before its lease or came back, a lock had more holders than permits, a release had the wrong
/// result, or a token was not that of its hold.
pub(super) fn are_broken(all: History<'_, '_>, ttl: Duration, permits: u32, clock: &Clock) -> bool {
    let ttl = u64::try_from(ttl.as_nanos()).unwrap_or(u64::MAX);
    let mut sessions: HashMap<&Value, Session> = HashMap::new();
    let mut locks: HashMap<&Key, HashMap<&Value, Vec<&Operation>>> = HashMap::new();
    for operation in clock.each(all) {
        let owner = match &operation.call {
            Call::OpenSession { owner } | Call::KeepAlive { owner } => owner,
            Call::Acquire { key, owner, .. } | Call::Release { key, owner, .. } => {
                locks.entry(key).or_default().entry(owner).or_default().push(operation);
                owner
            }
            _ => continue,
        };
        let session = sessions.entry(owner).or_default();
        if returned(operation).is_some() {
            if session.expired.is_some_and(|expired| expired < operation.invoke_index) {
                return true;
            }
            session.renewed = Some(completion_index(operation));
            session.until = session.until.max(operation.invoked.0.saturating_add(ttl));
        } else if operation.outcome.error_code() == Some(ErrorCode::SessionExpired)
            && session.renewed.is_some_and(|renewed| renewed < operation.invoke_index)
        {
            session.expired = Some(completion_index(operation).min(session.expired.unwrap_or(u64::MAX)));
            if completed_ns(operation) < session.until {
                return true;
            }
        }
    }
    clock.each(locks.values()).any(|owners| {
        // How the number of permits that are certainly held changes.
        let mut changes: Vec<(u64, i64)> = Vec::new();
        let mut owned = owners.iter().map(|(owner, steps)| (sessions[owner].until, steps));
        let is_wrong = owned.any(|(until, steps)| holds_wrongly(steps, until, permits.into(), &mut changes));
        changes.sort_unstable();
        let mut held = 0;
        let is_exceeded = changes.into_iter().any(|(_, by)| {
            held += by;
            held > i64::from(permits)
        });
        is_wrong || is_exceeded || have_wrong_tokens(owners, clock)
    })
}

/// Whether a grant has the token 0 (its session did not hold the lock), two owners got one token, or a token is smaller
/// than an earlier one.
fn have_wrong_tokens(owners: &HashMap<&Value, Vec<&Operation>>, clock: &Clock) -> bool {
    let steps = owners.iter().flat_map(|(owner, steps)| steps.iter().map(move |step| (owner, *step)));
    let grants: Vec<_> = steps.filter_map(|(owner, step)| Some((owner, step, token(step)?))).collect();
    grants.iter().any(|(.., token)| *token == 0)
        || has_pair(&grants, clock, |(owner, one, token), (other_owner, other, other_token)| {
            token == other_token && owner != other_owner
                || token > other_token && completion_index(one) < other.invoke_index
        })
}

/// Whether a release of an owner had the wrong result, a hold has two tokens, or a new hold has the token of an earlier
/// one. Adds the changes of the number of permits that the owner certainly holds.
fn holds_wrongly(steps: &[&Operation], until: u64, limit: i64, changes: &mut Vec<(u64, i64)>) -> bool {
    let mut events: Vec<(u64, bool, &Operation)> = Vec::new();
    for step in steps {
        events.push((step.invoke_index, false, step));
        if returned(step).is_some() {
            events.push((completion_index(step), true, step));
        }
    }
    events.sort_by_key(|(index, ..)| *index);
    // What it acquired and did not release, what releases without a response may have taken, and what it holds at most.
    let mut acquired = 0;
    let mut owed = 0;
    let mut max = 0;
    // An owner holds a lock once, however often it acquired it.
    let counted = |permits: i64| permits.clamp(0, if limit == 1 { 1 } else { i64::MAX });
    // The acquire that began the current hold, the last one that certainly began a hold, and the highest token.
    let mut first = None;
    let mut fresh = None;
    let mut highest = None;
    for (_, is_over, step) in events {
        let (is_acquire, permits) = match step.call {
            Call::Acquire { permits, .. } => (true, i64::from(permits)),
            Call::Release { permits, .. } => (false, i64::from(permits)),
            _ => continue,
        };
        let before = acquired - owed;
        let is_wrong = match (is_acquire, is_over, &step.outcome) {
            (true, true, _) => {
                let is_same =
                    |other: &&Operation| completion_index(other) < step.invoke_index && limit == 1 && before > 0;
                let of_hold = first.filter(is_same).and_then(token);
                let is_changed = of_hold.zip(token(step)).is_some_and(|(of_hold, token)| of_hold != token);
                let is_reused = token(step).is_some() && token(step) == highest && fresh == Some(step.invoke_index);
                first = first.filter(|_| before > 0).or(Some(step));
                highest = highest.max(token(step));
                acquired += permits;
                is_changed || is_reused
            }
            (true, false, Outcome::Fail(_)) => false,
            (true, false, _) => {
                fresh = if max == 0 { Some(step.invoke_index) } else { fresh };
                max += permits;
                false
            }
            (false, true, _) => {
                let is_foreign = max < permits;
                max = (max - permits).max(0);
                is_foreign
            }
            (false, false, Outcome::Fail(_)) => {
                step.outcome.error_code() == Some(ErrorCode::NotHeld) && before >= permits && completed_ns(step) < until
            }
            (false, false, Outcome::Ok(_)) => {
                acquired = (acquired - permits).max(0);
                false
            }
            (false, false, Outcome::Info(_)) => {
                owed += permits;
                false
            }
        };
        if is_wrong {
            return true;
        }
        let time = if is_over { completed_ns(step) } else { step.invoked.0 };
        changes.push((time.min(until), counted(acquired - owed) - counted(before)));
    }
    changes.push((until, -counted(acquired - owed)));
    false
}
