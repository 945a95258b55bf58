//! Chooses the values that dequeues with an unknown outcome took.
//!
//! Only a value that was acknowledged, and that no known dequeue returned, needs such a dequeue. The value is in the way from the
//! completion of its enqueue until the invocation of that dequeue. So it is best if the earliest dequeue takes the value that was
//! acknowledged first, and so on. If any choice is linearizable, this one is.

use std::hash::Hash;

use rustc_hash::FxHashSet;

use super::operation::{QueueOperation, QueueResult, QueueStep};

/// Applies `order`, which finds a legal order if all dequeues are known. A contradiction that depends on the chosen values is not
/// reported, because its operations alone would prove nothing.
pub(super) fn check_with_unknown_dequeues<V: Copy + Eq + Hash>(
    operations: &[QueueOperation<V>],
    order: impl Fn(&[QueueOperation<V>]) -> Result<Vec<u32>, QueueResult>,
) -> QueueResult {
    match order(operations) {
        Ok(order) => QueueResult::Valid(order),
        Err(undecided @ QueueResult::NotApplicable(_)) if operations.iter().any(QueueOperation::is_unknown_dequeue) => {
            let (indices, completed) = complete_dequeues(operations);
            let original = |order: Vec<u32>| order.into_iter().map(|index| indices[index as usize]).collect();
            order(&completed).map(original).map_or(undecided, QueueResult::Valid)
        }
        Err(result) => result,
    }
}

/// The operations with their original indices. Each unknown dequeue returns its value at the end of time, or is left out.
fn complete_dequeues<V: Copy + Eq + Hash>(operations: &[QueueOperation<V>]) -> (Vec<u32>, Vec<QueueOperation<V>>) {
    let mut missing = Vec::new();
    let mut returned = FxHashSet::default();
    for operation in operations.iter().filter(|operation| operation.is_known) {
        match operation.step {
            QueueStep::Enqueue(value) => missing.push((operation.completed, value)),
            QueueStep::Dequeue(value) => returned.extend([value]),
            QueueStep::Empty => {}
        }
    }
    missing.retain(|(_, value)| !returned.contains(value));
    missing.sort_by_key(|(acknowledged_at, _)| *acknowledged_at);
    let mut steps = missing.into_iter().map(|(_, value)| QueueStep::Dequeue(value));
    let complete = |(index, operation): (u32, &QueueOperation<V>)| {
        if !operation.is_unknown_dequeue() {
            return Some((index, *operation));
        }
        // `u64::MAX` is the time of the values that are never dequeued.
        Some((index, QueueOperation { step: steps.next()?, is_known: true, completed: u64::MAX - 1, ..*operation }))
    };
    (0..).zip(operations).filter_map(complete).unzip()
}
