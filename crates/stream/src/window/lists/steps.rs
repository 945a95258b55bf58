//! The reads and appends of a transaction.

use rashomon_history::{Call, Key, MicroOp, Operation, Outcome, ReadValue, Returned, Value};

use crate::operations::is_ok;

/// With the results of the reads, if the transaction has committed.
pub(super) fn steps(operation: &Operation) -> &[MicroOp] {
    match (&operation.call, operation.outcome.returned()) {
        (_, Some(Returned::Txn(ops))) | (Call::Txn { ops }, _) => ops,
        _ => &[],
    }
}

pub(super) fn reads(operation: &Operation) -> impl Iterator<Item = (&Key, &[Value])> {
    steps(operation).iter().filter_map(|step| match step {
        MicroOp::Read { key, observed: Some(ReadValue::List(list)) } => Some((key, &list[..])),
        // A list that does not exist yet is read as nil.
        MicroOp::Read { key, observed: Some(_) } => Some((key, &[][..])),
        _ => None,
    })
}

pub(super) fn appends(operation: &Operation) -> impl Iterator<Item = (&Key, &Value)> {
    steps(operation)
        .iter()
        .filter_map(|step| if let MicroOp::Append { key, value } = step { Some((key, value)) } else { None })
}

/// Makes a single read or append a transaction of one step.
pub(super) fn make_transaction(operation: &mut Operation) {
    let (step, observed) = match (&operation.call, operation.outcome.returned()) {
        (Call::Append { key, value }, _) => (MicroOp::Append { key: key.clone(), value: value.clone() }, None),
        (Call::Read { key }, returned) => (MicroOp::Read { key: key.clone(), observed: None }, returned),
        _ => return,
    };
    let result = match observed {
        Some(Returned::List(list)) => {
            MicroOp::Read { key: step.key().clone(), observed: Some(ReadValue::List(list.clone())) }
        }
        Some(Returned::Value(value)) => {
            MicroOp::Read { key: step.key().clone(), observed: Some(ReadValue::Value(value.clone())) }
        }
        Some(_) => return,
        None => step.clone(),
    };
    if is_ok(operation) {
        operation.outcome = Outcome::Ok(Returned::Txn(vec![result]));
    }
    operation.call = Call::Txn { ops: vec![step] };
}
