//! Finds the elements of sets and lists in the results of reads.

use rashomon_history::{Call, Key, MicroOp, Operation, ReadValue, Returned, Value};

/// What an operation has read from this set or list.
pub(super) fn list_in<'a>(operation: &'a Operation, key: &Key) -> Option<&'a [Value]> {
    match (&operation.call, operation.outcome.returned()?.without_version()) {
        (Call::Read { key: own }, Returned::List(elements)) if own == key => Some(elements),
        (Call::Read { key: own }, Returned::Value(Value::Nil)) if own == key => Some(&[]),
        (_, Returned::Txn(steps)) => steps.iter().filter(|step| step.key() == key).find_map(|step| match step {
            MicroOp::Read { observed: Some(ReadValue::List(elements)), .. } => Some(&elements[..]),
            MicroOp::Read { observed: Some(ReadValue::Value(Value::Nil)), .. } => Some(&[][..]),
            _ => None,
        }),
        _ => None,
    }
}

/// The first read that shows the loss of the element of `add`, at the node that had it last. Other nodes may only be behind.
pub(super) fn first_read_after_loss<'a>(add: &Operation, operations: &'a [Operation]) -> Option<&'a Operation> {
    let (Call::Add { key, value } | Call::Append { key, value }) = &add.call else { return None };
    let has_element = |read: &&Operation| list_in(read, key).is_some_and(|list| list.contains(value));
    let last_proof = operations.iter().filter(has_element).chain([add]).max_by_key(|proof| proof.completed)?;
    let proven_at = last_proof.completed?;
    let later = operations.iter().filter(|read| read.invoked > proven_at && list_in(read, key).is_some());
    later.filter(|read| read.responder() == last_proof.responder()).min_by_key(|read| read.completed)
}
