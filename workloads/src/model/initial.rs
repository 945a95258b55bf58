//! Values that objects may have held before anybody wrote to them.

use std::collections::{HashMap, HashSet};

use rashomon_history::{Call, Key, MicroOp, Operation, Outcome, Returned, Seen, Value};

/// What is known of one object.
#[derive(Default)]
struct Object<'a> {
    /// Values that somebody tried to write.
    written: HashSet<&'a Value>,
    /// When the first write was acknowledged.
    written_by: Option<u64>,
}

/// The first value that an operation saw although nobody had tried to write it, if the object may still have been as it was
/// at first: no write was over when the operation began. `None` if that is the value that objects are said to begin with.
pub(super) fn unexplained_value(operations: &[Operation], initial: &Value) -> Option<Value> {
    let mut objects: HashMap<&Key, Object<'_>> = HashMap::new();
    for operation in operations.iter().filter(|operation| !matches!(operation.outcome, Outcome::Fail(_))) {
        for (key, value) in written(operation) {
            let object = objects.entry(key).or_default();
            object.written.extend(value);
            if let (Outcome::Ok(_), Some(over)) = (&operation.outcome, operation.complete_index) {
                object.written_by = Some(object.written_by.map_or(over, |first| first.min(over)));
            }
        }
    }
    let is_unexplained = |operation: &Operation, key: &Key, value: &Value| {
        value != initial
            && objects.get(key).is_none_or(|object| {
                !object.written.contains(value) && object.written_by.is_none_or(|over| operation.invoke_index <= over)
            })
    };
    let unexplained = operations.iter().flat_map(|operation| {
        let values = seen(operation).into_iter().filter(|(key, value)| is_unexplained(operation, key, value));
        values.map(|(_, value)| (operation.complete_index, value))
    });
    unexplained.min_by_key(|(over, _)| *over).map(|(_, value)| value.clone())
}

/// The objects that the operation changes, with the new value where it does not depend on the old one.
fn written(operation: &Operation) -> Vec<(&Key, Option<&Value>)> {
    match &operation.call {
        Call::Cas { .. } if matches!(operation.outcome, Outcome::Ok(Returned::NotSwapped { .. })) => Vec::new(),
        Call::Write { key, value } | Call::Cas { key, to: value, .. } => vec![(key, Some(value))],
        Call::Delete { key } => vec![(key, Some(&Value::Nil))],
        Call::Increment { key, .. } | Call::Add { key, .. } | Call::Append { key, .. } => vec![(key, None)],
        Call::Txn { ops } => ops
            .iter()
            .filter_map(|op| match op {
                MicroOp::Read { .. } => None,
                MicroOp::Write { key, value } => Some((key, Some(value))),
                MicroOp::Append { key, .. } => Some((key, None)),
            })
            .collect(),
        _ => Vec::new(),
    }
}

/// The single values that the operation saw.
fn seen(operation: &Operation) -> Vec<(&Key, &Value)> {
    let Outcome::Ok(returned) = &operation.outcome else { return Vec::new() };
    let returned = match returned {
        Returned::Versioned { returned, .. } => returned,
        returned => returned,
    };
    match (&operation.call, returned) {
        (Call::Read { key }, Returned::Value(value))
        | (Call::Cas { key, from: value, .. }, Returned::Swapped)
        | (Call::Cas { key, .. }, Returned::NotSwapped { current: Some(value) }) => vec![(key, value)],
        (Call::Txn { .. }, Returned::Txn(ops)) => ops
            .iter()
            .filter_map(|op| match op {
                MicroOp::Read { key, seen: Some(Seen::Value(value)) } => Some((key, value)),
                _ => None,
            })
            .collect(),
        _ => Vec::new(),
    }
}
