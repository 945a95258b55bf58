//! Values that were returned for another key than the one that they were written to. The client or the server mixes up
//! its keys.

use std::collections::BTreeSet;
use std::slice;

use rashomon_history::{Call, Key, Operation, Outcome, Returned, Value};

/// Describes a value that this operation returned, if it was written only to another key.
pub(super) fn mixed_keys(read: &Operation, operations: &[Operation]) -> Option<String> {
    let key = read.call.key()?;
    let Outcome::Ok(returned) = &read.outcome else { return None };
    let returned = match returned {
        Returned::Value(value) => slice::from_ref(value),
        Returned::List(values) => values,
        _ => return None,
    };
    let writes = || operations.iter().filter_map(|operation| written(&operation.call));
    let to_this_key: BTreeSet<&Value> =
        writes().filter(|(its_key, _)| *its_key == key).map(|(_, value)| value).collect();
    let strange: BTreeSet<&Value> =
        returned.iter().filter(|value| **value != Value::Nil && !to_this_key.contains(value)).collect();
    let (other, value) = writes().find(|(_, value)| strange.contains(value))?;
    Some(format!("a client received {value} from {key}, but it was written to {other}"))
}

fn written(call: &Call) -> Option<(&Key, &Value)> {
    match call {
        Call::Write { key, value }
        | Call::Append { key, value }
        | Call::Add { key, value }
        | Call::Enqueue { key, value }
        | Call::Push { key, value }
        | Call::Cas { key, to: value, .. } => Some((key, value)),
        _ => None,
    }
}
