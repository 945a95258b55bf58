//! What operations read and wrote.

use std::collections::HashMap;

use rashomon_history::{Call, Key, MicroOp, Operation, Outcome, ReadValue, Returned, Value};

/// Operations by invocation.
pub(super) type History<'h, 'a> = &'h [&'a Operation];

/// The response of an operation that returned `ok`, without the version.
pub(super) fn returned(operation: &Operation) -> Option<&Returned> {
    operation.outcome.returned()
}

/// The completion; `u64::MAX` if the operation can take effect at any later time.
pub(super) fn completion_index(operation: &Operation) -> u64 {
    match operation.outcome {
        Outcome::Ok(_) | Outcome::Fail(_) => operation.complete_index.unwrap_or(u64::MAX),
        Outcome::Info(_) => u64::MAX,
    }
}

#[derive(Clone, Copy)]
pub(super) enum Access<'a> {
    Read(&'a Value),
    List(&'a [Value]),
    Write(&'a Value),
    Add(&'a Value),
}

/// What the operation read and wrote, by key. Reads without a result are left out.
pub(super) fn accesses(operation: &Operation) -> Vec<(&Key, Access<'_>)> {
    let access = match (&operation.call, returned(operation)) {
        (_, Some(Returned::Txn(ops))) | (Call::Txn { ops }, _) => return ops.iter().filter_map(step).collect(),
        (_, Some(Returned::Map(entries))) => {
            return entries.iter().map(|(key, value)| (key, Access::Read(value))).collect();
        }
        (Call::Cas { key, from, to }, Some(Returned::Swapped)) => {
            return vec![(key, Access::Read(from)), (key, Access::Write(to))];
        }
        (Call::Cas { .. }, Some(Returned::NotSwapped { current })) => current.as_ref().map(Access::Read),
        (Call::Write { value, .. } | Call::Cas { to: value, .. }, _) => Some(Access::Write(value)),
        (Call::Delete { .. }, _) => Some(Access::Write(&Value::Nil)),
        (Call::Append { value, .. }, _) => Some(Access::Add(value)),
        (_, Some(Returned::Value(value))) => Some(Access::Read(value)),
        (_, Some(Returned::List(list))) => Some(Access::List(list)),
        (Call::Add { value, .. }, _) => Some(Access::Add(value)),
        _ => None,
    };
    operation.call.key().zip(access).into_iter().collect()
}

fn step(micro: &MicroOp) -> Option<(&Key, Access<'_>)> {
    match micro {
        MicroOp::Read { key, observed: Some(ReadValue::Value(value)) } => Some((key, Access::Read(value))),
        MicroOp::Read { key, observed: Some(ReadValue::List(list)) } => Some((key, Access::List(list))),
        MicroOp::Read { observed: None, .. } | MicroOp::ReadRange { .. } => None,
        MicroOp::Write { key, value } => Some((key, Access::Write(value))),
        MicroOp::Append { key, value } => Some((key, Access::Add(value))),
    }
}

/// The values that the operation read, by key.
pub(super) fn reads(operation: &Operation) -> impl Iterator<Item = (&Key, &Value)> {
    accesses(operation).into_iter().filter_map(|(key, access)| match access {
        Access::Read(value) => Some((key, value)),
        Access::List(_) | Access::Write(_) | Access::Add(_) => None,
    })
}

/// The version that the server reported with the last access of the operation.
pub(super) fn version(operation: &Operation) -> Option<u64> {
    match &operation.outcome {
        Outcome::Ok(Returned::Versioned { version, .. }) => Some(*version),
        _ => None,
    }
}

/// The first invocation of an operation that wrote or added each value.
pub(super) fn first_tries<'a>(history: History<'_, 'a>) -> HashMap<(&'a Key, &'a Value), u64> {
    let mut tries = HashMap::new();
    for operation in history {
        for (key, access) in accesses(operation) {
            if let Access::Write(value) | Access::Add(value) = access {
                tries.entry((key, value)).or_insert(operation.invoke_index);
            }
        }
    }
    tries
}
