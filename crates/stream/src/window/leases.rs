//! Locks with leases. Holds that have ended are forgotten, except the one with the highest token of each lock and the last one of
//! each session.

use rashomon_history::{Call, ErrorCode, Key, Operation, Returned, Value};
use rustc_hash::{FxHashMap, FxHashSet};

use super::Checkpoints;
use crate::checkpoint::{end, is_ok, is_unknown, is_void};
use crate::strategy::{Context, GiveUp};

/// The store has the sessions that were forgotten, and their acquire with the highest token of each lock.
pub(crate) struct Leases;

/// The steps of one session on one lock, up to a time at which it certainly held nothing.
#[derive(Default)]
struct Hold {
    steps: Vec<usize>,
    permits: i64,
    /// Whether a step has an unknown outcome or overlaps another one.
    is_unclear: bool,
}

fn session(operation: &Operation) -> Option<&Value> {
    operation.call.owner()
}

fn token(operation: &Operation) -> Option<(&Key, u64)> {
    let (Call::Acquire { key, .. }, Returned::Token(token)) = (&operation.call, operation.outcome.returned()?) else {
        return None;
    };
    Some((key, *token))
}

impl Checkpoints for Leases {
    fn restore(&mut self, recent: &mut [Operation], context: &mut Context) -> Result<Vec<Operation>, GiveUp> {
        for session in FxHashSet::from_iter(recent.iter().filter(|operation| is_ok(operation)).filter_map(session)) {
            if context.store.get::<()>(("session", session))?.is_some() {
                return Err(GiveUp::NeedsWholeHistory(format!(
                    "the session {session} was used again long after its lease"
                )));
            }
        }
        let mut checkpoint = Vec::new();
        let mut acquires = FxHashMap::<&Key, Vec<&Operation>>::default();
        recent.iter().for_each(|operation| {
            token(operation).into_iter().for_each(|(lock, _)| acquires.entry(lock).or_default().push(operation))
        });
        for (lock, acquires) in acquires {
            let Some(acquire) = context.store.get::<Operation>(("lock", lock))? else { continue };
            // It keeps its position, because sessions that still live may have older tokens. So it only returns to show a violation.
            if !acquires.iter().any(|later| later.invoke_index > end(&acquire) && token(later) <= token(&acquire)) {
                continue;
            }
            let Call::Acquire { key, owner, permits } = acquire.call.clone() else { continue };
            // An unknown release leaves only the token.
            let (call, outcome) =
                (Call::Release { key, owner, permits }, rashomon_history::Outcome::Info(String::new()));
            checkpoint.extend([acquire.clone(), Operation { call, outcome, ..acquire }]);
        }
        Ok(checkpoint)
    }

    fn forget(
        &mut self,
        recent: &mut Vec<Operation>,
        mut horizon: u64,
        is_forced: bool,
        context: &mut Context,
    ) -> Result<(), GiveUp> {
        if is_forced {
            forget_sessions(recent, horizon, context)?;
        }
        let (mut holds, mut ended) = (FxHashMap::<_, Hold>::default(), Vec::new());
        let (mut renewals, mut highest) = (FxHashMap::default(), FxHashMap::<&Key, (u64, usize)>::default());
        for (at, operation) in
            recent.iter().enumerate().filter(|(_, operation)| operation.invoke_index < horizon && !is_void(operation))
        {
            if is_ok(operation) {
                renewals.insert(session(operation), at);
            }
            let (Call::Acquire { key, owner, permits } | Call::Release { key, owner, permits }) = &operation.call
            else {
                continue;
            };
            let hold = holds.entry((key, owner)).or_default();
            hold.is_unclear |= is_unknown(operation)
                || hold.steps.last().is_some_and(|last| end(&recent[*last]) > operation.invoke_index);
            hold.permits += if operation.call.is_write() { i64::from(*permits) } else { -i64::from(*permits) };
            hold.steps.push(at);
            if hold.permits == 0 && !hold.is_unclear {
                ended.extend(holds.remove(&(key, owner)));
            }
        }
        // A later renewal would extend these holds over all that came after the last one.
        horizon = holds
            .keys()
            .filter_map(|(_, owner)| renewals.get(&Some(*owner)))
            .map(|at| recent[*at].invoke_index)
            .fold(horizon, u64::min);
        for (at, operation) in recent.iter().enumerate().filter(|(_, operation)| end(operation) < horizon) {
            if let Some((lock, token)) = token(operation) {
                highest.entry(lock).and_modify(|highest| *highest = (token, at).max(*highest)).or_insert((token, at));
            }
        }
        let is_needed = |operation: &Operation| {
            end(operation) >= horizon || operation.outcome.error_code() == Some(ErrorCode::SessionExpired)
        };
        let mut is_kept = Vec::from_iter(recent.iter().map(is_needed));
        // An expiry only counts after a renewal.
        let mut last_renewals = FxHashMap::default();
        for (at, operation) in recent.iter().enumerate() {
            if is_ok(operation) {
                last_renewals.insert(session(operation), at);
            } else if is_kept[at]
                && let Some(renewal) = last_renewals.get(&session(operation))
            {
                is_kept[*renewal] = true;
            }
        }
        renewals.into_values().chain(highest.into_values().map(|(_, at)| at)).for_each(|at| is_kept[at] = true);
        ended.retain(|hold| hold.steps.iter().any(|at| is_kept[*at]));
        ended.into_iter().chain(holds.into_values()).flat_map(|hold| hold.steps).for_each(|at| is_kept[at] = true);
        let mut is_kept = is_kept.into_iter();
        recent.retain(|_| is_kept.next() == Some(true));
        Ok(())
    }
}

/// Forgets the sessions whose leases ended before the horizon.
fn forget_sessions(
    recent: &mut Vec<Operation>,
    horizon: u64,
    Context { store, check, .. }: &mut Context,
) -> Result<(), GiveUp> {
    let Some(time) = recent.iter().rfind(|operation| operation.invoke_index < horizon).map(|last| last.invoked) else {
        return Ok(());
    };
    let lives = |operation: &&Operation| {
        end(operation) >= horizon || u128::from(time.0 - operation.invoked.0) <= check.parameters().ttl.as_nanos()
    };
    let live = FxHashSet::from_iter(recent.iter().filter(lives).filter_map(session).cloned());
    let old = Vec::from_iter(
        recent.extract_if(.., |operation| session(operation).is_some_and(|session| !live.contains(session))),
    );
    for session in FxHashSet::from_iter(old.iter().filter_map(session)) {
        store.put(("session", session), ())?;
    }
    for acquire in old {
        let Some((lock, _)) = token(&acquire) else { continue };
        if store.get::<Operation>(("lock", lock))?.is_none_or(|highest| token(&highest) < token(&acquire)) {
            store.put(("lock", lock), &acquire)?;
        }
    }
    Ok(())
}
