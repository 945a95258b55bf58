//! Finds the first version of a history, and whether versions have gaps.

use std::collections::BTreeMap;

use rashomon_history::{Call, Key, Operation, Outcome, Returned, Value};

use crate::models::versioned::VersionIncrement;

/// The versions of all keys.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Revisions {
    /// The version of a key before its first write.
    pub(super) first: u64,
    /// How a write increases the version.
    pub(super) increment: VersionIncrement,
}

/// The possible first versions of one key.
struct Beginning {
    /// The lowest version before any write that returned its own.
    max: u64,
    /// The number of writes with unknown versions, which may have come earlier.
    unknown: u64,
}

impl Revisions {
    /// If versions count the writes of each key, they increase by one and all begin with the same number. Otherwise
    /// they belong to the whole store, like the revisions of etcd, and have gaps.
    pub(super) fn of(operations: &[Operation], initial: &Value, has_gaps: bool) -> Self {
        let mut keys: BTreeMap<&Key, Beginning> = BTreeMap::new();
        for operation in operations {
            let Some(key) = operation.call.key() else {
                continue;
            };
            if matches!(operation.outcome, Outcome::Fail(_)) {
                continue;
            }
            let beginning = keys.entry(key).or_insert(Beginning { max: u64::MAX, unknown: 0 });
            match &operation.outcome {
                Outcome::Ok(Returned::Versioned { version, returned }) => {
                    let is_first = match returned.as_ref() {
                        Returned::Value(value) | Returned::NotSwapped { current: Some(value) } => value == initial,
                        Returned::NotSwapped { current: None } => true,
                        _ => false,
                    };
                    beginning.max = beginning.max.min(version.saturating_sub(u64::from(!is_first)));
                }
                _ => beginning.unknown += u64::from(!matches!(operation.call, Call::Read { .. })),
            }
        }
        let known = || keys.values().filter(|beginning| beginning.max != u64::MAX);
        let max = known().map(|beginning| beginning.max).min().unwrap_or(0);
        let min = known().map(|beginning| beginning.max.saturating_sub(beginning.unknown)).max().unwrap_or(0);
        let is_shared = has_gaps || min > max;
        Self {
            first: if is_shared { 0 } else { min },
            increment: if is_shared { VersionIncrement::AtLeastOne } else { VersionIncrement::One },
        }
    }
}
