//! Removes the values of unacknowledged writes from the results of a history.

use std::collections::{BTreeMap, BTreeSet};

use rashomon_history::{Call, Key, MicroOp, Operation, Outcome, ReadValue, Returned, Value};

/// The writes to one key that did not fail.
#[derive(Default)]
struct Writes<'a> {
    /// Of a set, list or log.
    unacknowledged_elements: BTreeSet<&'a Value>,
    acknowledged_elements: BTreeSet<&'a Value>,
    /// Of a register.
    unacknowledged_values: Vec<UnacknowledgedValue<'a>>,
    acknowledged_values: Vec<AcknowledgedValue<'a>>,
}

struct AcknowledgedValue<'a> {
    value: &'a Value,
    invoked: u64,
    completed: u64,
}

struct UnacknowledgedValue<'a> {
    value: &'a Value,
    invoked: u64,
    /// The index at which the write ended, or was first read if that is earlier.
    settled: u64,
}

enum Change<'a> {
    Replace(&'a Value),
    Add(&'a Value),
}

/// The same operations in the same order. A read of an unacknowledged value fails, and lists lack unacknowledged elements.
pub(super) fn without_unacknowledged_values(operations: &[Operation]) -> Vec<Operation> {
    let mut writes: BTreeMap<&Key, Writes<'_>> = BTreeMap::new();
    for operation in operations {
        for (key, change) in changes(&operation.call) {
            writes.entry(key).or_default().add(operation, &change);
        }
    }
    // This pass only finds the values that come back, whose earlier reads must stay.
    for operation in operations {
        relax(operation, &mut writes);
    }
    operations
        .iter()
        .map(|operation| Operation { outcome: relax(operation, &mut writes), ..operation.clone() })
        .collect()
}

fn changes(call: &Call) -> Vec<(&Key, Change<'_>)> {
    match call {
        Call::Write { key, value } | Call::Cas { key, to: value, .. } => vec![(key, Change::Replace(value))],
        Call::Delete { key } => vec![(key, Change::Replace(&Value::Nil))],
        Call::Add { key, value } | Call::Append { key, value } | Call::Send { key, value } => {
            vec![(key, Change::Add(value))]
        }
        Call::Txn { ops } => ops.iter().filter_map(change_of_step).collect(),
        _ => Vec::new(),
    }
}

fn change_of_step(step: &MicroOp) -> Option<(&Key, Change<'_>)> {
    match step {
        MicroOp::Write { key, value } => Some((key, Change::Replace(value))),
        MicroOp::Append { key, value } => Some((key, Change::Add(value))),
        MicroOp::Read { .. } | MicroOp::ReadRange { .. } => None,
    }
}

fn relax(operation: &Operation, writes: &mut BTreeMap<&Key, Writes<'_>>) -> Outcome {
    let mut outcome = operation.outcome.clone();
    match &mut outcome {
        Outcome::Ok(Returned::Records(records)) => {
            records.retain(|record| writes.get(&record.key).is_none_or(|writes| writes.keeps(&record.value)));
        }
        Outcome::Ok(Returned::Txn(steps)) => steps.retain_mut(|step| {
            let MicroOp::Read { key, observed: Some(observed) } = step else { return true };
            writes.get_mut(&*key).is_none_or(|writes| writes.relax_step(operation, observed))
        }),
        Outcome::Ok(returned) => {
            let writes = operation.call.key().and_then(|key| writes.get_mut(key));
            if writes.is_some_and(|writes| !writes.relax_result(operation, returned)) {
                return Outcome::Fail(String::new());
            }
        }
        Outcome::Fail(_) | Outcome::Info(_) => {}
    }
    outcome
}

impl<'a> Writes<'a> {
    fn add(&mut self, write: &Operation, change: &Change<'a>) {
        let invoked = write.invoke_index;
        let completed = write.complete_index.unwrap_or(u64::MAX);
        let returned = write.outcome.returned().map(Returned::without_version);
        match (&write.outcome, change) {
            (Outcome::Fail(_), _) => {}
            _ if matches!(returned, Some(Returned::NotSwapped { .. })) => {}
            (Outcome::Ok(_), Change::Add(element)) => _ = self.acknowledged_elements.insert(element),
            (Outcome::Info(_), Change::Add(element)) => _ = self.unacknowledged_elements.insert(element),
            (Outcome::Ok(_), Change::Replace(value)) => {
                self.acknowledged_values.push(AcknowledgedValue { value, invoked, completed });
            }
            (Outcome::Info(_), Change::Replace(value)) => {
                self.unacknowledged_values.push(UnacknowledgedValue { value, invoked, settled: completed });
            }
        }
    }

    fn keeps(&self, element: &Value) -> bool {
        !self.unacknowledged_elements.contains(element) || self.acknowledged_elements.contains(element)
    }

    /// Returns `false` if the whole result has to go.
    fn relax_result(&mut self, read: &Operation, returned: &mut Returned) -> bool {
        match (&read.call, returned) {
            (_, Returned::Versioned { returned, .. }) => self.relax_result(read, returned),
            (Call::Read { .. }, Returned::List(elements)) => {
                elements.retain(|element| self.keeps(element));
                true
            }
            (Call::Read { .. }, Returned::Value(value)) => !self.explains(read, Some(value)),
            (Call::Cas { .. }, Returned::NotSwapped { current }) => !self.explains(read, current.as_ref()),
            // It has read a value, but it is also an acknowledged write.
            (Call::Cas { from, .. }, _) => {
                self.explains(read, Some(from));
                true
            }
            (Call::Contains { value, .. }, _) => self.keeps(value),
            _ => true,
        }
    }

    /// The same for a read in a transaction.
    fn relax_step(&mut self, transaction: &Operation, observed: &mut ReadValue) -> bool {
        match observed {
            ReadValue::Value(value) => !self.explains(transaction, Some(value)),
            ReadValue::List(elements) => {
                elements.retain(|element| self.keeps(element));
                true
            }
        }
    }

    /// Whether an unacknowledged write explains the value that was read. `None` stands for any value.
    fn explains(&mut self, read: &Operation, value: Option<&Value>) -> bool {
        if self.unacknowledged_values.is_empty() {
            return false;
        }
        let read_completed = read.complete_index.unwrap_or(u64::MAX);
        let acknowledged = &self.acknowledged_values;
        let before_read = acknowledged.iter().filter(|write| write.completed < read.invoke_index);
        // Each write that ended before this index has been replaced.
        let replaced_before = before_read.map(|write| write.invoked).max().unwrap_or(0);
        let is_candidate = |write: &UnacknowledgedValue<'_>| {
            write.invoked < read_completed && value.is_none_or(|value| value == write.value)
        };
        if let Some(write) =
            self.unacknowledged_values.iter_mut().rfind(|write| is_candidate(write) && write.settled >= replaced_before)
        {
            if value.is_some() {
                write.settled = write.settled.min(read_completed);
            }
            return true;
        }
        let mut current =
            acknowledged.iter().filter(|write| write.invoked < read_completed && write.completed >= replaced_before);
        if value.is_some_and(|value| !current.any(|write| write.value == value)) {
            // The value has come back, so the acknowledged write that replaced it may be lost. Only its earlier reads prove that.
            self.unacknowledged_values.retain(|write| !is_candidate(write));
        }
        false
    }
}
