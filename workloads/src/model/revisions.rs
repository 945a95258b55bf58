//! Where the versions of a history begin and whether they leave out numbers.

use std::collections::HashMap;

use rashomon_checker::versions::Growth;
use rashomon_history::{Call, Key, Operation, Outcome, Returned, Value};

/// What the versions of all keys have in common.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Revisions {
    /// The version of a key that nobody has written yet.
    pub(super) first: u64,
    /// How versions grow with a write.
    pub(super) growth: Growth,
}

/// What one key says about the version that it began with.
struct Beginning {
    /// The lowest version before any write that told its own.
    most: u64,
    /// Writes that may have come before, because nobody knows their versions.
    untold: u64,
}

impl Revisions {
    /// Versions that count the writes of a key grow by one and begin with the same number everywhere. Where they can't, they
    /// are of the whole store, such as etcd's revisions, and leave out numbers.
    pub(super) fn of(operations: &[Operation], initial: &Value, has_gaps: bool) -> Self {
        let mut keys: HashMap<&Key, Beginning> = HashMap::new();
        for operation in operations {
            let (Some(key), false) = (operation.call.key(), matches!(operation.outcome, Outcome::Fail(_))) else {
                continue;
            };
            let beginning = keys.entry(key).or_insert(Beginning { most: u64::MAX, untold: 0 });
            match &operation.outcome {
                Outcome::Ok(Returned::Versioned { version, returned }) => {
                    let is_first = match returned.as_ref() {
                        Returned::Value(value) | Returned::NotSwapped { current: Some(value) } => value == initial,
                        Returned::NotSwapped { current: None } => true,
                        _ => false,
                    };
                    beginning.most = beginning.most.min(version.saturating_sub(u64::from(!is_first)));
                }
                _ => beginning.untold += u64::from(!matches!(operation.call, Call::Read { .. })),
            }
        }
        let told = || keys.values().filter(|beginning| beginning.most != u64::MAX);
        let most = told().map(|beginning| beginning.most).min().unwrap_or(0);
        let least = told().map(|beginning| beginning.most.saturating_sub(beginning.untold)).max().unwrap_or(0);
        let is_shared = has_gaps || least > most;
        Self {
            first: if is_shared { 0 } else { least },
            growth: if is_shared { Growth::AtLeastOne } else { Growth::One },
        }
    }
}
