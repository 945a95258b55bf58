//! Sets that must not lose elements.

use std::collections::{HashMap, HashSet};

use rashomon_history::{Call, Key, Returned, Value};

use super::accesses::{History, completion_index, returned};
use crate::verify::verification::Clock;

/// A completed read of a set.
struct Read<'a> {
    invoked: u64,
    completed: u64,
    shows: Evidence<'a>,
    is_final: bool,
    node: Option<&'a str>,
}

enum Evidence<'a> {
    All(HashSet<&'a Value>),
    One(&'a Value, bool),
}

impl Read<'_> {
    /// Whether the element was in the set; `None` if the read does not show it.
    fn sees(&self, element: &Value) -> Option<bool> {
        match &self.shows {
            Evidence::All(observed) => Some(observed.contains(element)),
            Evidence::One(value, is_present) => (*value == element).then_some(*is_present),
        }
    }
}

/// The first invocation of an add of the element, and the first acknowledgement.
#[derive(Clone, Copy)]
struct Added {
    invoked: u64,
    acknowledged: u64,
}

/// Whether an element is lost or not replicated, or was returned by one read more often than it can be there, or before any attempt to
/// add it. If the set must be linearizable, also whether a read missed an element that was acknowledged or read before.
pub(super) fn are_lost(history: History<'_, '_>, linearizable: bool, clock: &Clock) -> bool {
    let mut reads: HashMap<&Key, Vec<Read<'_>>> = HashMap::new();
    let mut elements: HashMap<(&Key, &Value), Added> = HashMap::new();
    let never = Added { invoked: u64::MAX, acknowledged: u64::MAX };
    let mut appends: HashMap<(&Key, &Value), usize> = HashMap::new();
    for operation in clock.each(history) {
        if let Call::Append { key, value } = &operation.call {
            *appends.entry((key, value)).or_default() += 1;
        }
    }
    for operation in clock.each(history) {
        let invoked = operation.invoke_index;
        let completed = completion_index(operation);
        let shows = match (&operation.call, returned(operation)) {
            (Call::Add { key, value } | Call::Append { key, value }, _) => {
                let added = elements.entry((key, value)).or_insert(never);
                added.invoked = added.invoked.min(invoked);
                added.acknowledged = added.acknowledged.min(completed);
                continue;
            }
            (Call::Read { key }, Some(Returned::List(values))) => {
                let observed: HashSet<&Value> = values.iter().collect();
                let is_duplicated = |value: &Value| {
                    values.iter().filter(|other| *other == value).count()
                        > appends.get(&(key, value)).copied().unwrap_or(1)
                };
                if observed.len() < values.len() && clock.each(values).any(is_duplicated) {
                    return true;
                }
                values.iter().for_each(|value| _ = elements.entry((key, value)).or_insert(never));
                Evidence::All(observed)
            }
            (Call::Read { .. }, Some(_)) => Evidence::All(HashSet::new()),
            (Call::Contains { key, value }, Some(result)) => {
                elements.entry((key, value)).or_insert(never);
                Evidence::One(value, *result == Returned::Flag(true))
            }
            _ => continue,
        };
        if let Some(key) = operation.call.key() {
            let node = operation.node.as_deref();
            reads.entry(key).or_default().push(Read { invoked, completed, shows, is_final: operation.is_final, node });
        }
    }
    clock.each(elements).any(|((key, element), added)| {
        let reads = reads.get(key).map_or(&[][..], Vec::as_slice);
        let mut first_observed = u64::MAX;
        let mut last_observed = 0;
        for read in clock.each(reads).filter(|read| read.sees(element) == Some(true)) {
            first_observed = first_observed.min(read.completed);
            last_observed = last_observed.max(read.completed);
        }
        let known = first_observed.min(added.acknowledged);
        let must_be_there = if linearizable { known } else { known.max(last_observed) };
        let is_missed = |read: &Read<'_>| read.invoked > must_be_there && read.sees(element) == Some(false);
        first_observed < u64::MAX && added.invoked > first_observed
            || reads.iter().any(is_missed)
            || is_only_at_some_nodes(reads, element, known)
    })
}

/// Whether a final read has the element, but the last one of a node lacks it although it was invoked after `known`.
fn is_only_at_some_nodes(reads: &[Read<'_>], element: &Value, known: u64) -> bool {
    let mut is_returned = false;
    let mut last_by_node = HashMap::new();
    for read in reads.iter().filter(|read| read.is_final) {
        is_returned |= read.sees(element) == Some(true);
        if let (Some(node), Evidence::All(_)) = (read.node, &read.shows) {
            last_by_node.insert(node, read);
        }
    }
    is_returned && last_by_node.values().any(|read| read.invoked > known && read.sees(element) == Some(false))
}
