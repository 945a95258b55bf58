//! Cuts a lock where it is free. The checkpoint is the hold with the highest fencing token.

use rashomon_history::{Call, Operation, Returned, Value};
use rashomon_workloads::Model;
use rustc_hash::FxHashSet;

use super::cut::Cut;
use super::order::LegalOrder;
use crate::checkpoint::in_checkpoint;
use crate::operations::{end, is_ok, is_unknown};

pub(super) fn token(operation: &Operation) -> Option<u64> {
    if let Some(Returned::Token(token)) = operation.outcome.returned() { Some(*token) } else { None }
}

pub(super) fn cut(order: &LegalOrder<'_>, model: Model) -> Option<Cut> {
    let lock = LockOrder { order, model };
    let held_permits = lock.held_permits();
    let uncertain_owners = lock.uncertain_owners();
    let is_exact = |index: usize| {
        let owner = lock.owner(order.steps[index]);
        !uncertain_owners.contains(owner) && lock.only_waiters_overlap(index)
    };
    let last = order
        .candidates(|index| lock.is_needed(index))
        .find(|&index| held_permits[index] == 0 && (order.is_forced() || is_exact(index)))?;

    let mut checkpoint = Vec::new();
    // In a legal order, the last token is the highest.
    if let Some(&acquire) = order.steps[..last].iter().rfind(|step| token(step).is_some())
        && let Call::Acquire { key, owner, permits } = acquire.call.clone()
    {
        checkpoint.push(in_checkpoint(acquire.clone()));
        checkpoint.push(order.checkpoint_operation(last, Call::Release { key, owner, permits }));
    }
    Some(Cut { length: last + 1, checkpoint })
}

struct LockOrder<'a> {
    order: &'a LegalOrder<'a>,
    model: Model,
}

impl LockOrder<'_> {
    /// How the step changes the number of held permits.
    fn change(&self, step: &Operation) -> i64 {
        match &step.call {
            Call::Acquire { permits, .. } if self.model == Model::Semaphore => i64::from(*permits),
            Call::Release { permits, .. } if self.model == Model::Semaphore => -i64::from(*permits),
            Call::Acquire { .. } => 1,
            _ => -1,
        }
    }

    fn acquires(&self, step: &Operation) -> bool {
        self.change(step) > 0
    }

    /// Nil for a plain mutex, which any client may release.
    fn owner<'a>(&self, step: &'a Operation) -> &'a Value {
        match &step.call {
            Call::Acquire { owner, .. } | Call::Release { owner, .. } if self.model != Model::Mutex => owner,
            _ => &Value::Nil,
        }
    }

    /// The number of held permits after each step.
    fn held_permits(&self) -> Vec<i64> {
        let mut after_steps = Vec::with_capacity(self.order.steps.len());
        let mut held = 0;
        for step in &self.order.steps {
            held += self.change(step);
            after_steps.push(held);
        }
        after_steps
    }

    /// With an unknown acquire of its owner, a reentrant hold and its token may outlast the release.
    fn uncertain_owners(&self) -> FxHashSet<&Value> {
        if self.model != Model::ReentrantFencedMutex {
            return FxHashSet::default();
        }
        let unknown_acquires = self.order.operations.iter().filter(|step| is_unknown(step) && self.acquires(step));
        unknown_acquires.map(|acquire| self.owner(acquire)).collect()
    }

    /// Whether every legal order uses this unknown step. Two known steps of the same kind need one of the other kind between them.
    fn is_needed(&self, index: usize) -> bool {
        let order = self.order;
        let steps_alternate = matches!(self.model, Model::Mutex | Model::OwnedMutex | Model::FencedMutex);
        if !steps_alternate || index == 0 {
            return false;
        }
        let [before, unknown, after, ..] = order.steps[index - 1..] else { return false };
        if !is_ok(before) || !is_ok(after) {
            return false;
        }
        // No known step may be able to take its place.
        let is_substitute = |step: &Operation| {
            is_ok(step) && self.change(step) == self.change(unknown) && self.owner(step) == self.owner(unknown)
        };
        let first_start = before.invoke_index.min(after.invoke_index);
        let last_end = end(before).max(end(after));
        let has_no_substitute = order.all_before(index, first_start, |step| !is_substitute(step))
            && order.all_after(index, last_end, |step| !is_substitute(step));
        if !has_no_substitute {
            return false;
        }
        // With owners, a later hold whose release overlaps `before` could also come first.
        self.model == Model::Mutex || order.all_after(index + 1, end(before), |step| self.acquires(step))
    }

    /// Whether all later steps that overlap the cut are acquires that still wait. These can't have had their turn.
    fn only_waiters_overlap(&self, index: usize) -> bool {
        let cut_position = self.order.max_end[index];
        self.order
            .all_after(index, cut_position, |step| self.acquires(step) && (!is_ok(step) || end(step) > cut_position))
    }
}
