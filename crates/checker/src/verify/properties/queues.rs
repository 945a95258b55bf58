//! Queues from which every value must come out.

use std::collections::HashMap;

use rashomon_history::{Call, Key, Operation, Returned, Value};

use super::accesses::{History, completion_index, returned};
use crate::verify::verification::Clock;

/// Whether a queue lost an acknowledged value, or returned one that no client had tried to add by then. With
/// `exactly_once`, also whether a value came out more often than it was added.
pub(super) fn lose_values(history: History<'_, '_>, exactly_once: bool, clock: &Clock) -> bool {
    let mut queues: HashMap<&Key, Vec<&Operation>> = HashMap::new();
    for operation in clock.each(history) {
        if let Some(key) = operation.call.key() {
            queues.entry(key).or_default().push(operation);
        }
    }
    queues.values().any(|queue| loses_values(queue, exactly_once, clock))
}

fn taken(operation: &Operation) -> &[Value] {
    match returned(operation) {
        Some(Returned::List(values)) => values,
        Some(Returned::Value(value)) if *value != Value::Nil => std::slice::from_ref(value),
        _ => &[],
    }
}

fn loses_values(queue: History<'_, '_>, exactly_once: bool, clock: &Clock) -> bool {
    // The first attempt to add each value, and the number of attempts.
    let mut tried: HashMap<&Value, (u64, usize)> = HashMap::new();
    for operation in clock.each(queue) {
        if let Call::Enqueue { value, .. } = &operation.call {
            tried.entry(value).or_insert((operation.invoke_index, 0)).1 += 1;
        }
    }
    let mut out: HashMap<&Value, usize> = HashMap::new();
    for (operation, value) in clock.each(queue.iter().flat_map(|one| taken(one).iter().map(move |value| (one, value))))
    {
        if tried.get(value).is_none_or(|(first, _)| completion_index(operation) < *first) {
            return true;
        }
        *out.entry(value).or_default() += 1;
    }
    if exactly_once && out.iter().any(|(value, times)| *times > tried[value].1) {
        return true;
    }
    let finds_empty = |operation: &&&Operation| {
        let result = (&operation.call, returned(operation));
        matches!(result, (Call::Drain { .. }, Some(_)) | (Call::Dequeue { .. }, Some(Returned::Value(Value::Nil))))
    };
    let empties: Vec<&Operation> = queue.iter().filter(finds_empty).copied().collect();
    // When the queue had certainly been empty after each acknowledged value.
    let mut acknowledged: Vec<(u64, &Value)> = Vec::new();
    for operation in queue.iter().filter(|operation| returned(operation).is_some()) {
        if let Call::Enqueue { value, .. } = &operation.call {
            let later = clock.each(&empties).filter(|empty| completion_index(operation) < empty.invoke_index);
            acknowledged.extend(later.map(|empty| (completion_index(empty), value)).min());
        }
    }
    acknowledged.sort_unstable();
    // Each dequeue without a response can have taken one value, each drain any number.
    let unknown = |is_drain: bool| {
        let is_one = move |operation: &&&Operation| match (&operation.call, returned(operation)) {
            (Call::Drain { .. }, None | Some(Returned::Done)) => is_drain,
            (Call::Dequeue { .. }, None) => !is_drain,
            _ => false,
        };
        queue.iter().filter(is_one).map(|operation| operation.invoke_index).collect::<Vec<u64>>()
    };
    let dequeues = unknown(false);
    let drains = unknown(true);
    let mut missing = 0;
    clock.each(acknowledged).any(|(empty, value)| {
        match out.get_mut(value) {
            Some(times) if *times > 0 => *times -= 1,
            _ => missing += 1,
        }
        missing > dequeues.partition_point(|invoked| *invoked <= empty)
            && drains.first().is_none_or(|invoked| empty < *invoked)
    })
}
