//! How all strategies classify and filter operations.

use rashomon_history::{Call, MicroOp, Operation, Outcome, Returned};

/// The position of the completion, whatever the outcome; the largest one if the operation is open.
pub(crate) fn end(operation: &Operation) -> u64 {
    operation.complete_index.unwrap_or(u64::MAX)
}

pub(crate) fn is_ok(operation: &Operation) -> bool {
    matches!(operation.outcome, Outcome::Ok(_))
}

pub(crate) fn is_unknown(operation: &Operation) -> bool {
    matches!(operation.outcome, Outcome::Info(_))
}

/// Whether the operation neither changed nor showed anything.
pub(crate) fn is_void(operation: &Operation) -> bool {
    !is_ok(operation) && (!is_unknown(operation) || operation.call.only_reads())
}

pub(crate) fn is_open(operation: &Operation) -> bool {
    operation.complete_index.is_none()
}

pub(crate) fn remove_open(operations: &mut Vec<Operation>) {
    operations.retain(|operation| !is_open(operation));
}

/// Keeps the operations whose index in the vector passes the test.
pub(crate) fn retain_by_index(operations: &mut Vec<Operation>, is_kept: impl Fn(usize) -> bool) {
    let mut index = 0;
    operations.retain(|_| {
        let keeps = is_kept(index);
        index += 1;
        keeps
    });
}

/// A transaction with only some of its steps.
pub(crate) fn with_steps(transaction: &Operation, is_kept: impl Fn(&MicroOp) -> bool) -> Operation {
    let mut part = transaction.clone();
    if let Call::Txn { ops } = &mut part.call {
        ops.retain(&is_kept);
    }
    if let Outcome::Ok(Returned::Txn(ops)) = &mut part.outcome {
        ops.retain(&is_kept);
    }
    part
}
