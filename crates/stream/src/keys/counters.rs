//! Cuts a counter after an operation that returns its sum. The checkpoint is one increment.

use rashomon_history::{Call, Operation, Returned, Value};
use rustc_hash::FxHashSet;

use super::cut::Cut;
use super::order::LegalOrder;
use crate::operations::{is_open, is_unknown, is_void};

pub(super) fn cut(order: &LegalOrder<'_>) -> Option<Cut> {
    let steps = &order.steps;
    let unknown = order.operations.iter().filter(|operation| is_unknown(operation) && !is_open(operation));
    let unknown_amounts: FxHashSet<i64> = unknown.filter_map(amount).collect();
    // With equal amounts, it only matters how many unknown increments took effect, not which ones.
    let are_interchangeable = unknown_amounts.len() <= 1;
    // If no sum can occur twice, sums order the steps that return them.
    let only_grows = order.operations.iter().filter_map(amount).all(|amount| amount > 0);
    let has_fixed_side =
        |step: &Operation| only_grows && (shows_sum(step) || (is_unknown(step) && are_interchangeable));
    let last = order
        .candidates(|_| are_interchangeable)
        .find(|&index| shows_sum(steps[index]) && order.can_cut_after(index, has_fixed_side))?;

    let sum = steps[..=last].iter().copied().filter_map(amount).try_fold(0, i64::checked_add)?;
    let key = steps[last].call.key()?.clone();
    let mut checkpoint = Vec::new();
    // An increment by 0 would make `only_grows` false at the next cut.
    if sum != 0 {
        checkpoint.push(order.checkpoint_operation(last, Call::Increment { key, by: sum }));
    }
    Some(Cut { length: last + 1, checkpoint })
}

/// What the operation adds, if it can have an effect.
fn amount(operation: &Operation) -> Option<i64> {
    match operation.call {
        Call::Increment { by, .. } | Call::Add { value: Value::Int(by), .. } if !is_void(operation) => Some(by),
        _ => None,
    }
}

fn shows_sum(operation: &Operation) -> bool {
    matches!(operation.outcome.returned(), Some(Returned::Value(_)))
}
