//! The values that operations write. A value that is written only once identifies its write.

use rashomon_history::{Call, Operation, Returned, Value};
use rustc_hash::{FxBuildHasher, FxHashSet};

use crate::operations::is_void;

/// The value that the operation writes, adds or removes, if it can have an effect.
pub(super) fn written(operation: &Operation) -> Option<&Value> {
    match (&operation.call, operation.outcome.returned()) {
        _ if is_void(operation) => None,
        (_, Some(Returned::NotSwapped { .. })) => None,
        (Call::Write { value, .. } | Call::Cas { to: value, .. } | Call::Enqueue { value, .. }, _) => Some(value),
        (Call::Add { value, .. } | Call::Append { value, .. } | Call::Remove { value, .. }, _) => Some(value),
        (Call::Delete { .. }, _) => Some(&Value::Nil),
        _ => None,
    }
}

/// The values that are written more than once. `initial` counts as one write.
pub(super) fn repeated_values<'a>(operations: &'a [Operation], initial: Option<&'a Value>) -> FxHashSet<&'a Value> {
    // In most workloads, about half of the operations write.
    let mut values = FxHashSet::with_capacity_and_hasher(operations.len() / 2, FxBuildHasher);
    let mut repeated = FxHashSet::default();
    for value in operations.iter().filter_map(written).chain(initial) {
        let is_new = values.insert(value);
        if !is_new {
            repeated.insert(value);
        }
    }
    repeated
}
