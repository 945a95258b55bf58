//! Drains as dequeues, for the models of queues.
//!
//! A drain dequeues until the queue is empty. So it counts as one dequeue for each value, and one that finds the queue empty. They
//! follow each other, unless another operation on the queue begins or ends meanwhile. Then their order is not checked.

use std::collections::{BTreeMap, BTreeSet};

use rashomon_history::{Call, Key, Operation, Outcome, Returned, Value};

/// Operations with dequeues in place of the drains.
pub(super) struct Drained {
    pub(super) operations: Vec<Operation>,
    /// The indices of the invocations and completions in the history. During the check there are gaps between them.
    indices: Vec<(u64, Option<u64>)>,
}

impl Drained {
    /// `None` if there are no drains.
    pub(super) fn of(operations: &[Operation]) -> Option<Self> {
        let has_drains = operations.iter().any(|operation| matches!(operation.call, Call::Drain { .. }));
        has_drains.then(|| Self::split(operations))
    }

    fn split(operations: &[Operation]) -> Self {
        let mut events: BTreeMap<&Key, BTreeSet<u64>> = BTreeMap::new();
        // The values that did not come out, as far as it is known.
        let mut left: BTreeMap<&Key, usize> = BTreeMap::new();
        for operation in operations {
            let Some(key) = operation.call.key() else { continue };
            events
                .entry(key)
                .or_default()
                .extend([Some(operation.invoke_index), operation.complete_index].iter().flatten());
            if matches!(operation.call, Call::Enqueue { .. }) && !matches!(operation.outcome, Outcome::Fail(_)) {
                *left.entry(key).or_default() += 1;
            }
        }
        for operation in operations {
            if let (Some(left), Outcome::Ok(returned)) =
                (operation.call.key().and_then(|key| left.get_mut(key)), &operation.outcome)
            {
                *left = left.saturating_sub(taken(returned));
            }
        }
        let parts: Vec<Vec<Outcome>> = operations.iter().map(|operation| parts(operation, &left)).collect();
        // Every event gets room for all parts of a drain after it.
        let capacity = 2 * parts.iter().map(Vec::len).max().unwrap_or_default() as u64 + 2;
        let all: BTreeSet<u64> = events.values().flatten().copied().collect();
        let indices: BTreeMap<u64, u64> = all.into_iter().zip((0..).map(|index| index * capacity)).collect();
        let mut drained = Self { operations: Vec::new(), indices: Vec::new() };
        for (operation, parts) in operations.iter().zip(parts) {
            let from = operation.invoke_index;
            let to = operation.complete_index;
            let is_alone = operation
                .call
                .key()
                .is_some_and(|key| to.is_some_and(|to| from < to && events[key].range(from + 1..to).next().is_none()));
            let is_drain = matches!(operation.call, Call::Drain { .. });
            let index = |number: u64| indices.get(&number).copied().unwrap_or_default();
            for (part, outcome) in (0..).zip(parts) {
                let (invoke_index, complete_index) = if is_drain && is_alone {
                    (index(from) + 2 * part, Some(index(from) + 2 * part + 1))
                } else {
                    (index(from) + part, to.map(|to| index(to) + part))
                };
                let call = match &operation.call {
                    Call::Drain { key } => Call::Dequeue { key: key.clone() },
                    call => call.clone(),
                };
                drained.operations.push(Operation { call, outcome, invoke_index, complete_index, ..operation.clone() });
                drained.indices.push((from, to));
            }
        }
        drained
    }

    /// The operations with their indices in the history.
    pub(super) fn restored(mut self) -> Vec<Operation> {
        for (operation, (invoked, completed)) in self.operations.iter_mut().zip(self.indices) {
            (operation.invoke_index, operation.complete_index) = (invoked, completed);
        }
        self.operations
    }
}

/// The number of values that an operation took out of its queue.
fn taken(returned: &Returned) -> usize {
    match returned {
        Returned::Value(value) => usize::from(*value != Value::Nil),
        Returned::List(values) => values.len(),
        Returned::Versioned { returned, .. } => taken(returned),
        _ => 0,
    }
}

/// The outcomes of the dequeues of a drain; for other operations their own outcome.
fn parts(operation: &Operation, left: &BTreeMap<&Key, usize>) -> Vec<Outcome> {
    let Call::Drain { key } = &operation.call else { return vec![operation.outcome.clone()] };
    let returned = match &operation.outcome {
        Outcome::Ok(Returned::Versioned { returned, .. }) => Some(&**returned),
        Outcome::Ok(returned) => Some(returned),
        Outcome::Fail(_) => return Vec::new(),
        Outcome::Info(_) => None,
    };
    match returned {
        Some(Returned::List(values)) => {
            let values = values.iter().chain([&Value::Nil]);
            values.map(|value| Outcome::Ok(Returned::Value(value.clone()))).collect()
        }
        // It may have taken any number of values.
        _ => vec![
            Outcome::Info("it is not known what the drain took".into());
            left.get(key).copied().unwrap_or_default()
        ],
    }
}
