//! Cuts a lock where it is free. The checkpoint is the hold with the highest fencing token.

use rashomon_history::{Call, Operation, Outcome, Returned, Value};
use rashomon_workloads::Model;
use rustc_hash::FxHashSet;

use super::cut::{Cut, Order};
use crate::checkpoint::{end, in_checkpoint, is_ok, is_unknown};

fn token(operation: &Operation) -> Option<u64> {
    if let Some(Returned::Token(token)) = operation.outcome.returned() { Some(*token) } else { None }
}

pub(super) fn cut(order: &Order<'_>, model: Model) -> Option<Cut> {
    let steps = &order.steps;
    let change = |step: &Operation| match &step.call {
        Call::Acquire { permits, .. } if model == Model::Semaphore => i64::from(*permits),
        Call::Release { permits, .. } if model == Model::Semaphore => -i64::from(*permits),
        call => {
            if matches!(call, Call::Acquire { .. }) {
                1
            } else {
                -1
            }
        }
    };
    let owner = |step: &Operation| match &step.call {
        Call::Acquire { owner, .. } | Call::Release { owner, .. } if model != Model::Mutex => owner.clone(),
        _ => Value::Nil,
    };
    // Two known steps of the same kind need one of the other kind between them, and no known one is there.
    let is_needed = |at: usize| {
        let (Some(before), Some(after)) = (steps.get(at.wrapping_sub(1)), steps.get(at + 1)) else { return false };
        let is_other =
            |step: &Operation| !is_ok(step) || change(step) != change(steps[at]) || owner(step) != owner(steps[at]);
        matches!(model, Model::Mutex | Model::OwnedMutex | Model::FencedMutex)
            && is_ok(before)
            && is_ok(after)
            && order.all_before(at, before.invoke_index.min(after.invoke_index), is_other)
            && order.all_after(at, end(before).max(end(after)), is_other)
            && (model == Model::Mutex || order.all_after(at + 1, end(before), |step| change(step) > 0))
    };
    let held = Vec::from_iter(steps.iter().scan(0, |held, step| {
        *held += change(step);
        Some(*held)
    }));
    // With an unknown acquire of its owner, a hold and its token may outlast the release.
    let unknown_acquires = order.operations.iter().filter(|operation| is_unknown(operation) && change(operation) > 0);
    let may_reenter =
        FxHashSet::from_iter(unknown_acquires.filter(|_| model == Model::ReentrantFencedMutex).map(owner));
    // An acquire that still waits can't have had its turn.
    let is_exact = |at: usize| {
        !may_reenter.contains(&owner(steps[at]))
            && order.all_after(at, order.last_end[at], |step| {
                change(step) > 0 && (!is_ok(step) || end(step) > order.last_end[at])
            })
    };
    let last = order.candidates(is_needed).find(|at| held[*at] == 0 && (order.is_forced || is_exact(*at)))?;
    let mut checkpoint = Vec::new();
    if let Some(&acquire) = steps[..last].iter().rfind(|step| token(step).is_some())
        && let Call::Acquire { key, owner, permits } = acquire.call.clone()
    {
        checkpoint = vec![in_checkpoint(acquire.clone()), order.summary(last, Call::Release { key, owner, permits })];
    }
    Some(Cut { length: last + 1, checkpoint })
}

/// For `fencing`: a later write contradicts an old one only if it contradicts the highest number or the highest token.
pub(super) fn keep_highest_writes(operations: &mut Vec<Operation>, horizon: u64) {
    let number = |write: &Operation| {
        if let Outcome::Ok(Returned::Versioned { version, .. }) = write.outcome { Some(version) } else { None }
    };
    let old = || operations.iter().filter(|write| end(write) < horizon && number(write).is_some());
    let highest = [old().max_by_key(|write| number(write)).map(end), old().max_by_key(|write| token(write)).map(end)];
    operations.retain(|write| end(write) >= horizon || highest.contains(&Some(end(write))));
}
