//! Puts checkpoints before all recent operations, even those that overlap them in time.
//!
//! Checkers order operations by the positions of their events. So positions have three ranges: for synthetic operations that
//! restore a state, for real ones in a checkpoint, and for recent ones. Times stay as they were.

use rashomon_history::{Call, Operation, Outcome, ProcessId, Returned, Time};

/// The size of each range.
pub(crate) const RANGE_LEN: u64 = 1 << 60;
const CHECKPOINT_START: u64 = RANGE_LEN;
const RECENT_START: u64 = 2 * RANGE_LEN;
/// Synthetic operations are invoked in the first half of their range, and complete in the second.
const FIRST_SYNTHETIC_COMPLETION: u64 = RANGE_LEN / 2;
/// Far above the processes of a real history.
const FIRST_SYNTHETIC_PROCESS: u64 = 9_000_000_000_000;
/// After all real events, but before the [`end`](crate::operations::end) of what is still open.
pub(crate) const LAST_POSITION: u64 = u64::MAX - 1;

/// The position that the event has in the history file.
pub(crate) fn original_position(position: u64) -> u64 {
    position % RANGE_LEN
}

fn move_to_range(operation: &mut Operation, range_start: u64) {
    operation.invoke_index = range_start + original_position(operation.invoke_index);
    operation.complete_index = operation.complete_index.map(|position| range_start + original_position(position));
}

pub(crate) fn make_recent(operation: &mut Operation) {
    move_to_range(operation, RECENT_START);
}

pub(crate) fn is_recent(position: u64) -> bool {
    position >= RECENT_START
}

pub(crate) fn in_checkpoint(mut operation: Operation) -> Operation {
    move_to_range(&mut operation, CHECKPOINT_START);
    operation
}

/// Adds a successful operation of a new process. It overlaps all other synthetic ones, so that it implies no order among them.
pub(crate) fn push_synthetic(operations: &mut Vec<Operation>, call: Call, returned: Returned, time: Time) {
    let invoke_index = operations.len() as u64;
    let complete_index = Some(FIRST_SYNTHETIC_COMPLETION + invoke_index);
    let operation = Operation::new(new_process(operations), call, Outcome::Ok(returned), invoke_index, complete_index);
    operations.push(Operation { invoked: time, completed: Some(time), ..operation });
}

/// A process for the next of these operations.
pub(crate) fn new_process(operations: &[Operation]) -> ProcessId {
    ProcessId(FIRST_SYNTHETIC_PROCESS + operations.len() as u64)
}
