//! Cuts a register after an operation that shows its value. The checkpoint is the last write.

use rashomon_history::{Call, Operation, Returned, Value};
use rustc_hash::FxHashSet;

use super::cut::Cut;
use super::order::LegalOrder;
use super::values::{repeated_values, written};
use crate::operations::{end, is_ok};

/// How many steps are searched for a write that hides the state of a register.
const MAX_LOOKAHEAD: usize = 1000;

pub(super) fn cut(order: &LegalOrder<'_>, initial: &Value) -> Option<Cut> {
    let steps = &order.steps;
    let register = RegisterOrder { order, repeated: repeated_values(order.operations, Some(initial)) };
    let last = order
        .candidates(|index| register.is_needed(index))
        .filter(|&index| shows_state(steps[index]))
        .find(|&index| register.is_ordered_by_values(index) || register.is_overwritten(index))?;

    let key = steps[last].call.key()?.clone();
    let last_write = (0..=last).rev().find_map(|index| Some((index, written(steps[index])?)));
    let checkpoint = match last_write {
        Some((index, value)) => vec![order.checkpoint_operation(index, Call::Write { key, value: value.clone() })],
        // The register still has its initial value.
        None => Vec::new(),
    };
    Some(Cut { length: last + 1, checkpoint })
}

struct RegisterOrder<'a> {
    order: &'a LegalOrder<'a>,
    repeated: FxHashSet<&'a Value>,
}

impl RegisterOrder<'_> {
    /// An unknown write has certainly taken effect if the next step observes a value that nothing else writes.
    fn is_needed(&self, index: usize) -> bool {
        let steps = &self.order.steps;
        let Some(value) = written(steps[index]) else { return false };
        !self.repeated.contains(value) && observed(steps[index + 1]) == Some(value)
    }

    fn has_unique_values(&self, step: &Operation) -> bool {
        let mut values = written(step).into_iter().chain(observed(step));
        shows_state(step) && values.all(|value| !self.repeated.contains(value))
    }

    /// A concurrent step that observes a unique value follows the write of that value. A blind write could be on either side.
    fn is_ordered_by_values(&self, index: usize) -> bool {
        let last = self.order.steps[index];
        self.order.can_cut_after(index, |step| {
            self.has_unique_values(last) && self.has_unique_values(step) && !is_blind_write(step)
        })
    }

    /// After a later write, no operation can show which of the concurrent writes was the last one.
    fn is_overwritten(&self, index: usize) -> bool {
        let order = self.order;
        if !self.has_unique_values(order.steps[index]) {
            return false;
        }
        let mut later = order.steps[index + 1..order.settled].iter().take(MAX_LOOKAHEAD);
        let write = later.find(|step| is_ok(step) && is_blind_write(step) && step.invoke_index > order.max_end[index]);
        write.is_some_and(|write| order.all_after(index, end(write), |step| self.has_unique_values(step)))
    }
}

/// The value that the register had before the operation, if it shows that.
fn observed(operation: &Operation) -> Option<&Value> {
    match (&operation.call, operation.outcome.returned()) {
        (_, Some(Returned::NotSwapped { current })) => current.as_ref(),
        (Call::Read { .. }, Some(Returned::Value(value))) | (Call::Cas { from: value, .. }, _) => Some(value),
        _ => None,
    }
}

fn shows_state(operation: &Operation) -> bool {
    written(operation).is_some() || observed(operation).is_some()
}

/// Whether it writes without observing the old value.
fn is_blind_write(operation: &Operation) -> bool {
    written(operation).is_some() && observed(operation).is_none()
}
