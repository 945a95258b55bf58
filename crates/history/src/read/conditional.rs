//! Writes that depend on a version, as in the key-value server of MIT's course 6.5840: `Put(key, value, version)`
//! writes if the key has that version, and increments the version. A key that does not exist has version 0.

use rustc_hash::{FxHashMap, FxHashSet};

use crate::{Call, Key, Operation, Outcome, Returned, Time, Value};

/// A write, and the version that it requires.
pub(crate) struct Condition {
    pub(crate) index: usize,
    pub(crate) version: u64,
}

/// Adds to each conditional write the version that it created.
///
/// For writes with an unknown outcome, this follows from the other operations, because each version of a key is
/// created only once. Such a write took effect if some operation saw its version or a later one, and no other write
/// created that version. If several writes qualify, the first one invoked is chosen, which allows the most orders.
/// Its completion is set to the end of the history. All other writes with an unknown outcome count as failed, because
/// no operation saw them.
pub(crate) fn settle(operations: &mut [Operation], mut conditions: Vec<Condition>) {
    for condition in &conditions {
        let outcome = &mut operations[condition.index].outcome;
        if let Outcome::Ok(returned) = outcome
            && !matches!(returned, Returned::Versioned { .. })
        {
            *outcome = Outcome::Ok(returned.clone().with_version(condition.version + 1));
        }
    }
    let mut observed = ObservedVersions::of(operations);
    let end = operations.iter().flat_map(|operation| [Some(operation.invoked), operation.completed]).flatten().max();
    conditions.sort_by_key(|condition| operations[condition.index].invoked);
    for Condition { index, version } in conditions {
        let operation = &mut operations[index];
        let Outcome::Info(_) = &operation.outcome else { continue };
        let Call::Write { key, value } = &operation.call else { continue };
        if observed.takes_effect(key, version + 1, value) {
            operation.outcome = Outcome::Ok(Returned::Done.with_version(version + 1));
            operation.completed = end.map(|Time(end)| Time(end + 1));
        } else {
            operation.outcome = Outcome::Fail("no operation observed this write".into());
        }
        operation.complete_index = operation.completed.map(|_| 0);
    }
}

/// The versions in the results of all operations.
#[derive(Default)]
struct ObservedVersions {
    latest: FxHashMap<Key, u64>,
    /// Versions that are assigned to a write.
    written: FxHashSet<(Key, u64)>,
    read: FxHashMap<(Key, u64), Value>,
}

impl ObservedVersions {
    fn of(operations: &[Operation]) -> Self {
        let mut observed = Self::default();
        for operation in operations {
            let Some(key) = operation.call.key() else {
                continue;
            };
            let Outcome::Ok(Returned::Versioned { version, returned }) = &operation.outcome else {
                continue;
            };
            let latest = observed.latest.entry(key.clone()).or_default();
            *latest = (*latest).max(*version);
            if let Returned::Value(value) = returned.as_ref() {
                observed.read.insert((key.clone(), *version), value.clone());
            } else {
                observed.written.insert((key.clone(), *version));
            }
        }
        observed
    }

    /// Whether the write with an unknown outcome must have created the version. If so, no other write can.
    fn takes_effect(&mut self, key: &Key, version: u64, value: &Value) -> bool {
        let versioned_key = (key.clone(), version);
        self.latest.get(key).is_some_and(|latest| *latest >= version)
            && self.read.get(&versioned_key).is_none_or(|read| read == value)
            && self.written.insert(versioned_key)
    }
}
