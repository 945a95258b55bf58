//! Reads that return old values for too long.

use std::collections::{HashMap, HashSet};
use std::time::Duration;

use rashomon_history::{Key, Operation, Value};

use super::accesses::{Access, History, accesses, completion_index, returned};
use crate::verify::verification::Clock;

/// A completion: its position in the history, and its time in nanoseconds.
type Completion = (u64, u64);

fn end(operation: &Operation) -> Completion {
    (completion_index(operation), operation.completed.unwrap_or(operation.invoked).0)
}

/// Whether a read was invoked more than `delta` after a write was over, and missed it.
pub(super) fn exceeds(history: History<'_, '_>, delta: Duration, clock: &Clock) -> bool {
    let is_late = |(index, time): Completion, read: &Operation| {
        let late = Duration::from_nanos(read.invoked.0.saturating_sub(time));
        index < read.invoke_index && (late > delta || delta.is_zero())
    };
    let mut objects: HashMap<&Key, Vec<(&Operation, Access<'_>)>> = HashMap::new();
    for operation in clock.each(history) {
        for (key, access) in accesses(operation) {
            objects.entry(key).or_default().push((operation, access));
        }
    }
    objects.into_values().any(|own| {
        if own.iter().any(|(_, access)| matches!(access, Access::Add(_) | Access::List(_))) {
            misses_elements(&own, is_late, clock)
        } else {
            returns_old_values(&own, is_late, clock)
        }
    })
}

/// Whether a read of a list or set misses an element that was acknowledged or read long enough before.
fn misses_elements(
    own: &[(&Operation, Access<'_>)],
    is_late: impl Fn(Completion, &Operation) -> bool,
    clock: &Clock,
) -> bool {
    let mut known: HashMap<&Value, Completion> = HashMap::new();
    for (operation, access) in clock.each(own).filter(|(operation, _)| returned(operation).is_some()) {
        let elements = match access {
            Access::Add(value) => std::slice::from_ref(*value),
            Access::List(list) => list,
            Access::Read(_) | Access::Write(_) => &[],
        };
        for element in elements {
            let first = known.entry(element).or_insert(end(operation));
            *first = end(operation).min(*first);
        }
    }
    clock.each(own).any(|(read, access)| {
        let list: HashSet<&Value> = match access {
            Access::List(list) => list.iter().collect(),
            Access::Read(_) => HashSet::new(),
            Access::Add(_) | Access::Write(_) => return false,
        };
        clock.each(&known).any(|(element, instant)| is_late(*instant, read) && !list.contains(element))
    })
}

/// Whether a read of a register returned a value although a later write had been over for long enough.
fn returns_old_values(
    own: &[(&Operation, Access<'_>)],
    is_late: impl Fn(Completion, &Operation) -> bool,
    clock: &Clock,
) -> bool {
    let mut times = HashMap::new();
    let mut observed = HashMap::new();
    for (operation, access) in clock.each(own) {
        match access {
            Access::Write(value) => *times.entry(*value).or_insert(0) += 1,
            Access::Read(value) => {
                let first = observed.entry(*value).or_insert(end(operation));
                *first = end(operation).min(*first);
            }
            Access::Add(_) | Access::List(_) => {}
        }
    }
    // When each write was certainly over, and when it was invoked. A read that returned the value of the only write of
    // it shows that the write was over.
    let mut writes: Vec<(Completion, u64)> = Vec::new();
    let mut last_completion: HashMap<&Value, u64> = HashMap::new();
    for (write, access) in clock.each(own) {
        let Access::Write(value) = access else { continue };
        let shown = observed.get(value).filter(|(index, _)| *index >= write.invoke_index);
        let shown = shown.filter(|_| times[value] == 1 && **value != Value::Nil);
        let completion_index = shown.map_or(end(write), |shown| end(write).min(*shown));
        writes.push((completion_index, write.invoke_index));
        let last = last_completion.entry(value).or_insert(0);
        *last = completion_index.0.max(*last);
    }
    clock.each(own).any(|(read, access)| {
        let Access::Read(value) = access else { return false };
        let completion_index = last_completion.get(value);
        clock.each(&writes).any(|(end, invoked)| {
            is_late(*end, read) && completion_index.is_none_or(|completion_index| completion_index < invoked)
        })
    })
}
