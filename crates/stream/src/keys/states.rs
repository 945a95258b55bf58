//! Cuts registers, counters, sets and lists after an operation that shows their whole state. The cut is exact if the values of all
//! concurrent operations show on which side they are.

use rashomon_history::{Call, Operation, Returned, Value};
use rustc_hash::{FxHashMap, FxHashSet};

use super::cut::{Cut, Order};
use crate::checkpoint::{end, in_checkpoint, is_ok, is_unknown, is_void};

/// How far ahead a write that hides the state of a register is looked for, in steps.
const MAX_DISTANCE: usize = 1000;

/// The value that the operation writes, adds or removes, if it can have an effect.
pub(super) fn written(operation: &Operation) -> Option<&Value> {
    match (&operation.call, operation.outcome.returned()) {
        _ if is_void(operation) => None,
        (_, Some(Returned::NotSwapped { .. })) => None,
        (Call::Write { value, .. } | Call::Cas { to: value, .. } | Call::Enqueue { value, .. }, _) => Some(value),
        (Call::Add { value, .. } | Call::Append { value, .. } | Call::Remove { value, .. }, _) => Some(value),
        (Call::Delete { .. }, _) => Some(&Value::Nil),
        _ => None,
    }
}

/// The values that occur more than once.
pub(super) fn repeated<'a>(order: &Order<'a>, initial: Option<&'a Value>) -> FxHashSet<&'a Value> {
    let mut values = FxHashSet::with_capacity_and_hasher(order.operations.len() / 2, Default::default());
    order.operations.iter().filter_map(written).chain(initial).filter(|value| !values.insert(*value)).collect()
}

/// Whether the operations that overlap a step have a certain side. An earlier one that changes nothing can be left out anyway.
fn separates(order: &Order<'_>, at: usize, has_side: impl Fn(&Operation) -> bool) -> bool {
    let is_pure = |step: &Operation| {
        step.call.only_reads() || matches!(step.outcome.returned(), Some(Returned::NotSwapped { .. }))
    };
    order.is_forced
        || order.all_after(at, end(order.steps[at]), &has_side)
            && order.all_before(at, order.steps[at].invoke_index, |step| is_pure(step) || has_side(step))
}

/// The value that the register had before the operation, if it shows that.
fn observed(operation: &Operation) -> Option<&Value> {
    match (&operation.call, operation.outcome.returned()) {
        (_, Some(Returned::NotSwapped { current })) => current.as_ref(),
        (Call::Read { .. }, Some(Returned::Value(value))) | (Call::Cas { from: value, .. }, _) => Some(value),
        _ => None,
    }
}

pub(super) fn register(order: &Order<'_>, initial: &Value) -> Option<Cut> {
    let (steps, repeated) = (&order.steps, repeated(order, Some(initial)));
    let shows_state = |step: &Operation| written(step).or(observed(step)).is_some();
    let is_unique = |step: &Operation| {
        shows_state(step) && written(step).into_iter().chain(observed(step)).all(|value| !repeated.contains(value))
    };
    let is_blind = |step: &Operation| observed(step).is_none() && written(step).is_some();
    // After a later write, no operation can show which of the concurrent writes was the last one.
    let is_overwritten = |at: usize| {
        let mut later = steps[at + 1..order.settled].iter().take(MAX_DISTANCE);
        let write = later.find(|step| is_ok(step) && is_blind(step) && step.invoke_index > order.last_end[at]);
        is_unique(steps[at]) && write.is_some_and(|write| order.all_after(at, end(write), is_unique))
    };
    let is_needed = |at: usize| {
        written(steps[at]).is_some_and(|value| !repeated.contains(value) && observed(steps[at + 1]) == Some(value))
    };
    let last = order.candidates(is_needed).filter(|at| shows_state(steps[*at])).find(|&at| {
        separates(order, at, |step| is_unique(steps[at]) && is_unique(step) && !is_blind(step)) || is_overwritten(at)
    })?;
    let key = steps[last].call.key()?.clone();
    let write = (0..=last).rev().find_map(|at| Some((at, written(steps[at])?.clone())));
    Some(Cut {
        length: last + 1,
        checkpoint: Vec::from_iter(write.map(|(at, value)| order.summary(at, Call::Write { key, value }))),
    })
}

pub(super) fn counter(order: &Order<'_>) -> Option<Cut> {
    let amount = |operation: &Operation| match operation.call {
        Call::Increment { by, .. } | Call::Add { value: Value::Int(by), .. } if !is_void(operation) => Some(by),
        _ => None,
    };
    let grows = order.operations.iter().filter_map(amount).all(|by| by > 0);
    let unknown =
        order.operations.iter().filter(|operation| is_unknown(operation) && operation.complete_index.is_some());
    let are_interchangeable = unknown.filter_map(amount).collect::<FxHashSet<_>>().len() <= 1;
    let shows_sum = |step: &Operation| matches!(step.outcome.returned(), Some(Returned::Value(_)));
    let has_side = |step: &Operation| grows && (shows_sum(step) || is_unknown(step) && are_interchangeable);
    let last = order
        .candidates(|_| are_interchangeable)
        .find(|at| shows_sum(order.steps[*at]) && separates(order, *at, has_side))?;
    let by = order.steps[..=last].iter().copied().filter_map(amount).try_fold(0, i64::checked_add)?;
    let sum = order.summary(last, Call::Increment { key: order.steps[last].call.key()?.clone(), by });
    Some(Cut { length: last + 1, checkpoint: Vec::from_iter((by != 0).then_some(sum)) })
}

/// The checkpoint has the adds of all elements, and a read that shows their order.
pub(super) fn elements(order: &Order<'_>, is_set: bool) -> Option<Cut> {
    let (steps, repeated) = (&order.steps, repeated(order, None));
    let removes = |operation: &Operation| matches!(operation.call, Call::Remove { .. });
    let is_needed =
        |at: usize| !removes(steps[at]) && written(steps[at]).is_some_and(|value| !repeated.contains(value));
    let last = order
        .candidates(is_needed)
        .find(|at| matches!(steps[*at].call, Call::Read { .. }) && separates(order, *at, |_| repeated.is_empty()))?;
    let changes = || (0..last).filter_map(|at| Some((written(steps[at])?, at)));
    let last_changes: FxHashMap<&Value, usize> =
        changes().filter(|(value, _)| is_set && repeated.contains(value)).collect();
    let adds =
        changes().filter(|(value, at)| !removes(steps[*at]) && last_changes.get(value).is_none_or(|last| last == at));
    let adds = adds.map(|(_, at)| order.summary(at, steps[at].call.clone()));
    // With repeated elements, finding their order again would need a search.
    let adds = adds.zip(0..).map(|(add, at)| match repeated.is_empty() {
        true => add,
        false => Operation { invoke_index: 2 * at, complete_index: Some(2 * at + 1), ..add },
    });
    Some(Cut { length: last + 1, checkpoint: adds.chain([in_checkpoint(steps[last].clone())]).collect() })
}
