//! Puts checkpoints before all recent operations, even those that overlap them in time.
//!
//! Checkers order operations by the positions of their events. So positions have three ranges: for operations that were made up to
//! restore a state, for real ones in a checkpoint, and for recent ones. Times stay as they were.

use rashomon_history::{Call, Operation, Outcome, ProcessId, Returned, Time};

/// The size of each range.
pub(crate) const RANGE: u64 = 1 << 60;
/// The process of the first operation that is made up.
const FIRST_PROCESS: u64 = 9_000_000_000_000;

fn move_to(operation: &mut Operation, range: u64) {
    operation.invoke_index = operation.invoke_index % RANGE + range * RANGE;
    operation.complete_index = operation.complete_index.map(|index| index % RANGE + range * RANGE);
}

pub(crate) fn make_recent(operation: &mut Operation) {
    move_to(operation, 2);
}

pub(crate) fn is_recent(index: u64) -> bool {
    index >= 2 * RANGE
}

pub(crate) fn in_checkpoint(mut operation: Operation) -> Operation {
    move_to(&mut operation, 1);
    operation
}

/// Adds an operation of a new process, which overlaps all others that are made up.
pub(crate) fn make_up(operations: &mut Vec<Operation>, call: Call, returned: Returned, time: Time) {
    let number = operations.len() as u64;
    let operation =
        Operation::new(new_process(operations), call, Outcome::Ok(returned), number, Some(RANGE / 2 + number));
    operations.push(Operation { invoked: time, completed: Some(time), ..operation });
}

/// A process for the next of these operations.
pub(crate) fn new_process(operations: &[Operation]) -> ProcessId {
    ProcessId(FIRST_PROCESS + operations.len() as u64)
}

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
