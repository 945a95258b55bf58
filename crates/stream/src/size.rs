//! Estimates the memory of operations. It runs for each operation, so it does not visit the elements of lists.

use rashomon_history::{Call, MicroOp, Operation, ReadValue, Returned, Value};

/// What the allocation of a string needs besides its characters.
const TEXT_OVERHEAD_BYTES: usize = 32;
/// An entry of a map or a log is assumed to own as much heap as its own size.
const KEYED_ENTRY_FACTOR: usize = 2;

pub(crate) fn total_bytes(operations: &[Operation]) -> usize {
    operations.iter().map(operation_bytes).sum()
}

pub(crate) fn operation_bytes(operation: &Operation) -> usize {
    let call = match &operation.call {
        Call::Write { value, .. }
        | Call::Append { value, .. }
        | Call::Add { value, .. }
        | Call::Enqueue { value, .. } => text_bytes(value),
        Call::Txn { ops } => steps_bytes(ops),
        _ => 0,
    };
    let outcome = match operation.outcome.returned() {
        Some(Returned::Value(value)) => text_bytes(value),
        Some(Returned::List(values)) => list_bytes(values),
        Some(Returned::Map(entries)) => KEYED_ENTRY_FACTOR * size_of_val(&entries[..]),
        Some(Returned::Records(records)) => KEYED_ENTRY_FACTOR * size_of_val(&records[..]),
        Some(Returned::Txn(ops)) => steps_bytes(ops),
        _ => operation.outcome.reason().map_or(0, str::len),
    };
    size_of::<Operation>() + call + outcome
}

fn text_bytes(value: &Value) -> usize {
    match value {
        Value::Text(text) | Value::Json(text) => TEXT_OVERHEAD_BYTES + text.len(),
        _ => 0,
    }
}

/// Assumes that all elements are as large as the last one.
fn list_bytes(values: &[Value]) -> usize {
    size_of_val(values) + values.len() * values.last().map_or(0, text_bytes)
}

fn steps_bytes(steps: &[MicroOp]) -> usize {
    let mut bytes = size_of_val(steps);
    for step in steps {
        if let MicroOp::Read { observed: Some(ReadValue::List(values)), .. } = step {
            bytes += list_bytes(values);
        }
    }
    bytes
}
