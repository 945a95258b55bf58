//! Locks with leases. Holds that have ended are forgotten, except the one with the highest token of each lock and the last one of
//! each session.

use std::time::Duration;

use borsh::BorshSerialize;
use rashomon_history::{Call, ErrorCode, Key, Operation, Outcome, Returned, Value};
use rustc_hash::{FxHashMap, FxHashSet};

use super::Checkpoints;
use crate::operations::{end, is_ok, is_unknown, is_void, retain_by_index};
use crate::strategy::{CheckContext, StreamError};

pub(crate) struct Leases;

#[derive(BorshSerialize)]
enum StoreKey<'a> {
    /// Has no value.
    ForgottenSession(&'a Value),
    /// Among the acquires of this lock by forgotten sessions, the one with the highest token.
    HighestAcquire(&'a Key),
}

/// The steps of one session on one lock, up to a time at which it certainly held nothing.
#[derive(Default)]
struct Hold {
    /// Indexes into the recent operations.
    steps: Vec<usize>,
    permits: i64,
    /// Whether a step has an unknown outcome or overlaps another one.
    is_unclear: bool,
}

/// The holds of the operations that started before the horizon.
#[derive(Default)]
struct OldHolds<'a> {
    ended: Vec<Hold>,
    /// By lock and session.
    unfinished: FxHashMap<(&'a Key, &'a Value), Hold>,
    /// By session: the index of its last successful operation. Each success renews the lease.
    last_renewals: FxHashMap<Option<&'a Value>, usize>,
}

fn session(operation: &Operation) -> Option<&Value> {
    operation.call.owner()
}

fn lock_and_token(operation: &Operation) -> Option<(&Key, u64)> {
    let Call::Acquire { key, .. } = &operation.call else {
        return None;
    };
    let Returned::Token(token) = operation.outcome.returned()? else {
        return None;
    };
    Some((key, *token))
}

impl Checkpoints for Leases {
    fn restore(&mut self, recent: &mut [Operation], context: &mut CheckContext) -> Result<Vec<Operation>, StreamError> {
        let sessions: FxHashSet<&Value> =
            recent.iter().filter(|operation| is_ok(operation)).filter_map(session).collect();
        for session in sessions {
            if context.store.get::<()>(StoreKey::ForgottenSession(session))?.is_some() {
                let reason = format!("the session {session} was used again long after its lease");
                return Err(StreamError::NeedsWholeHistory(reason));
            }
        }
        let mut acquires_by_lock = FxHashMap::<&Key, Vec<&Operation>>::default();
        for operation in recent.iter() {
            if let Some((lock, _)) = lock_and_token(operation) {
                acquires_by_lock.entry(lock).or_default().push(operation);
            }
        }
        let mut checkpoint = Vec::new();
        for (lock, acquires) in acquires_by_lock {
            let Some(highest) = context.store.get::<Operation>(StoreKey::HighestAcquire(lock))? else { continue };
            // It keeps its position, because sessions that still live may have older tokens. So it only returns to show a violation.
            let is_contradicted = acquires
                .iter()
                .any(|later| later.invoke_index > end(&highest) && lock_and_token(later) <= lock_and_token(&highest));
            if is_contradicted && let Call::Acquire { key, owner, permits } = highest.call.clone() {
                checkpoint.push(highest.clone());
                // An unknown release leaves only the token.
                let release = Call::Release { key, owner, permits };
                checkpoint.push(Operation { call: release, outcome: Outcome::Info(String::new()), ..highest });
            }
        }
        Ok(checkpoint)
    }

    fn forget(
        &mut self,
        recent: &mut Vec<Operation>,
        horizon: u64,
        is_forced: bool,
        context: &mut CheckContext,
    ) -> Result<(), StreamError> {
        if is_forced {
            forget_sessions(recent, horizon, context)?;
        }
        let holds = OldHolds::find(recent, horizon);
        // A later renewal would extend an unfinished hold over all that came after the last one.
        let renewals = holds.unfinished.keys().filter_map(|(_, session)| holds.last_renewals.get(&Some(*session)));
        let horizon = renewals.map(|index| recent[*index].invoke_index).fold(horizon, u64::min);

        // Any later success of an expired session is a violation.
        let is_expiry = |operation: &Operation| operation.outcome.error_code() == Some(ErrorCode::SessionExpired);
        let mut is_kept: Vec<bool> =
            recent.iter().map(|operation| end(operation) >= horizon || is_expiry(operation)).collect();
        keep_renewals_before_errors(recent, &mut is_kept);
        keep_highest_tokens(recent, horizon, &mut is_kept);
        holds.keep_needed(&mut is_kept);
        retain_by_index(recent, |index| is_kept[index]);
        Ok(())
    }
}

impl<'a> OldHolds<'a> {
    fn find(recent: &'a [Operation], horizon: u64) -> Self {
        let mut holds = Self::default();
        for (index, operation) in recent.iter().enumerate() {
            if operation.invoke_index >= horizon || is_void(operation) {
                continue;
            }
            if is_ok(operation) {
                holds.last_renewals.insert(session(operation), index);
            }
            let (Call::Acquire { key, owner, permits } | Call::Release { key, owner, permits }) = &operation.call
            else {
                continue;
            };
            let hold = holds.unfinished.entry((key, owner)).or_default();
            let overlaps_last_step = hold.steps.last().is_some_and(|last| end(&recent[*last]) > operation.invoke_index);
            hold.is_unclear |= is_unknown(operation) || overlaps_last_step;
            let is_acquire = matches!(operation.call, Call::Acquire { .. });
            hold.permits += if is_acquire { i64::from(*permits) } else { -i64::from(*permits) };
            hold.steps.push(index);
            if hold.permits == 0 && !hold.is_unclear {
                let ended = holds.unfinished.remove(&(key, owner));
                holds.ended.extend(ended);
            }
        }
        holds
    }

    /// Keeps the last renewals, the unfinished holds, and the rest of each hold of which a step is kept.
    fn keep_needed(mut self, is_kept: &mut [bool]) {
        for &index in self.last_renewals.values() {
            is_kept[index] = true;
        }
        // An acquire without its release would look like a lock that is still held.
        self.ended.retain(|hold| hold.steps.iter().any(|index| is_kept[*index]));
        for hold in self.ended.iter().chain(self.unfinished.values()) {
            for &index in &hold.steps {
                is_kept[index] = true;
            }
        }
    }
}

/// An expiry only counts after a renewal.
fn keep_renewals_before_errors(recent: &[Operation], is_kept: &mut [bool]) {
    let mut last_renewals = FxHashMap::default();
    for (index, operation) in recent.iter().enumerate() {
        if is_ok(operation) {
            last_renewals.insert(session(operation), index);
        } else if is_kept[index]
            && let Some(&renewal) = last_renewals.get(&session(operation))
        {
            is_kept[renewal] = true;
        }
    }
}

/// Keeps the old acquire with the highest token of each lock. Later tokens have to be higher.
fn keep_highest_tokens(recent: &[Operation], horizon: u64, is_kept: &mut [bool]) {
    let mut highest_by_lock = FxHashMap::default();
    for (index, operation) in recent.iter().enumerate() {
        if end(operation) < horizon
            && let Some((lock, token)) = lock_and_token(operation)
        {
            let candidate = (token, index);
            let highest = highest_by_lock.entry(lock).or_insert(candidate);
            *highest = candidate.max(*highest);
        }
    }
    for (_, index) in highest_by_lock.into_values() {
        is_kept[index] = true;
    }
}

/// Forgets the sessions whose leases ended before the horizon.
fn forget_sessions(recent: &mut Vec<Operation>, horizon: u64, context: &mut CheckContext) -> Result<(), StreamError> {
    let Some(last_old) = recent.iter().rfind(|operation| operation.invoke_index < horizon) else { return Ok(()) };
    let ttl = context.check.parameters().ttl;
    let age = |operation: &Operation| Duration::from_nanos(last_old.invoked.0 - operation.invoked.0);
    let within_lease = recent.iter().filter(|operation| end(operation) >= horizon || age(operation) <= ttl);
    let live_sessions: FxHashSet<Value> = within_lease.filter_map(session).cloned().collect();

    let has_expired =
        |operation: &Operation| session(operation).is_some_and(|session| !live_sessions.contains(session));
    let forgotten: Vec<Operation> = recent.extract_if(.., |operation| has_expired(operation)).collect();
    let forgotten_sessions: FxHashSet<&Value> = forgotten.iter().filter_map(session).collect();
    for session in forgotten_sessions {
        context.store.put(StoreKey::ForgottenSession(session), ())?;
    }
    for acquire in &forgotten {
        let Some((lock, _)) = lock_and_token(acquire) else { continue };
        let highest: Option<Operation> = context.store.get(StoreKey::HighestAcquire(lock))?;
        if highest.is_none_or(|highest| lock_and_token(&highest) < lock_and_token(acquire)) {
            context.store.put(StoreKey::HighestAcquire(lock), acquire)?;
        }
    }
    Ok(())
}
