//! A map with ordered keys, whose ranges are read and deleted in one step. `docs/reference/ranges.md` describes the calls.

mod explain;

pub(crate) use explain::summarize;

use std::collections::{BTreeMap, BTreeSet};

use rashomon_history::{Call, Key, KeyRange, MicroOp, ReadValue, Returned, Value};

use crate::model::{Model, ObjectKey, Observed, SubHistory, effect_of};
use crate::operation::{Entry, Operation, Partition};
use crate::recorded::describe::describe_call;
use crate::recorded::{HistoryModel, access};

/// A map that is initially empty: reads, writes and deletes of keys, and reads and deletes of ranges. Nil means that a key
/// does not exist.
///
/// Ranges that overlap form one object. Each key outside of all ranges is an object of its own.
#[derive(Clone, Debug)]
pub struct OrderedMap {
    /// Sorted and disjoint, each with its name.
    objects: Vec<(KeyRange, String)>,
}

impl OrderedMap {
    /// The model for a history with these calls. It must not be used for others.
    pub fn of<'a>(calls: impl IntoIterator<Item = &'a Call>) -> Self {
        let ranges = calls.into_iter().filter_map(Call::range).filter(|range| range.start < range.end);
        let mut merged: Vec<KeyRange> = Vec::new();
        for (start, end) in ranges.map(|range| (&range.start, &range.end)).collect::<BTreeSet<_>>() {
            match merged.last_mut() {
                Some(last) if *start < last.end => last.end = end.max(&last.end).clone(),
                _ => merged.push(KeyRange { start: start.clone(), end: end.clone() }),
            }
        }
        Self { objects: merged.into_iter().map(|range| (range.clone(), range.to_string())).collect() }
    }
}

/// The effect of all calls that remove keys.
const DELETE: u64 = 0;

/// The value that the call gives to the key, if it changes the key.
fn written<'a>(call: &'a Call, key: &Key) -> Option<&'a Value> {
    match call {
        Call::DeleteRange(range) => range.contains(key).then_some(&Value::Nil),
        _ => access::written(call, None).filter(|_| call.key() == Some(key)),
    }
}

/// The keys that a read returned, with their values.
fn found<'a>(call: &'a Call, returned: Option<&'a Returned>) -> Vec<(&'a Key, &'a Value)> {
    match (call, returned.map(access::plain)) {
        (Call::Read { key }, Some(Returned::Value(value))) => vec![(key, value)],
        (Call::ReadRange(_), Some(Returned::Map(entries))) => entries.iter().map(|(key, value)| (key, value)).collect(),
        (Call::Txn { .. }, Some(Returned::Txn(ops))) => {
            let entry = |op: &'a MicroOp| match op {
                MicroOp::Read { key, observed: Some(ReadValue::Value(value)) } => Some((key, value)),
                _ => None,
            };
            ops.iter().filter_map(entry).collect()
        }
        _ => Vec::new(),
    }
}

/// The value of the key according to a read: nil if the read covers the key and lacks it.
fn observed<'a>(call: &'a Call, returned: Option<&'a Returned>, key: &Key) -> Option<&'a Value> {
    let is_covered = returned.is_some() && matches!(call, Call::ReadRange(range) if range.contains(key));
    let entry = found(call, returned).into_iter().find(|(found, _)| *found == key);
    entry.map(|(_, value)| value).or(is_covered.then_some(&Value::Nil))
}

/// The keys of the writes among the calls.
fn written_keys<'a>(calls: impl Iterator<Item = &'a Call>) -> BTreeSet<&'a Key> {
    calls.filter(|call| matches!(call, Call::Write { .. })).filter_map(Call::key).collect()
}

/// Whether a read returned a key that it did not request.
fn is_outside(call: &Call, key: &Key) -> bool {
    call.range().is_some_and(|range| !range.contains(key))
}

type Operations<'a> = Partition<'a, Call, Returned>;

/// The part of a read that no dropped operation can have caused, as a transaction that reads single keys. `None` if that is
/// the whole read.
fn weakened(
    read: &Entry<'_, Call, Returned>,
    kept: &Operations<'_>,
    dropped: &Operations<'_>,
) -> Option<(Call, Option<Returned>)> {
    let returned = found(read.call, read.returned);
    if returned.iter().any(|(key, _)| is_outside(read.call, key)) {
        return None;
    }
    let mut keys = written_keys(kept.iter().map(|entry| entry.call));
    keys.extend(returned.iter().map(|(key, _)| key));
    let values = keys.into_iter().filter_map(|key| Some((key, observed(read.call, read.returned, key)?)));
    let (doubtful, certain): (Vec<_>, Vec<_>) = values.partition(|(key, value)| {
        let is_replaced = |source: &Entry<'_, _, _>| {
            kept.iter()
                .any(|later| written(later.call, key).is_some() && source.precedes(later) && later.precedes(read))
        };
        // The write of a value that was read stays in the witness even if it was replaced: it explains the value.
        let mut sources = dropped.iter().filter(|source| written(source.call, key) == Some(value));
        sources.any(|source| !(read.precedes(source) || **value == Value::Nil && is_replaced(source)))
    });
    let step = |(key, value): (&Key, &Value)| MicroOp::Read {
        key: key.clone(),
        observed: Some(ReadValue::Value(value.clone())),
    };
    let ops: Vec<MicroOp> = certain.into_iter().map(step).collect();
    (!doubtful.is_empty()).then(|| (Call::Txn { ops: ops.clone() }, Some(Returned::Txn(ops))))
}

impl Model for OrderedMap {
    type Call = Call;
    type Return = Returned;
    /// No value is nil.
    type State = BTreeMap<Key, Value>;

    fn init(&self) -> Self::State {
        BTreeMap::new()
    }

    fn step(&self, state: &Self::State, call: &Call, returned: Option<&Returned>) -> Option<Self::State> {
        if self.is_pure(call, returned) {
            let is_stored =
                |(key, value): (&Key, &Value)| !is_outside(call, key) && state.get(key).unwrap_or(&Value::Nil) == value;
            let is_legal = found(call, returned).into_iter().all(is_stored)
                && state.keys().all(|key| observed(call, returned, key) != Some(&Value::Nil));
            return is_legal.then(|| state.clone());
        }
        let mut next = state.clone();
        match call {
            Call::Write { key, value } if *value != Value::Nil => drop(next.insert(key.clone(), value.clone())),
            _ => next.retain(|key, _| written(call, key).is_none()),
        }
        Some(next)
    }

    fn object<'c>(&self, call: &'c Call) -> ObjectKey<'c> {
        let Some(key) = call.keys().first().copied() else { return ObjectKey::Whole };
        let after = self.objects.partition_point(|(range, _)| range.start <= *key);
        let object = self.objects[..after].last().filter(|(range, _)| range.contains(key));
        ObjectKey::Name(object.map_or(key.as_str().into(), |(_, name)| name.clone().into()))
    }

    fn is_pure(&self, call: &Call, _: Option<&Returned>) -> bool {
        call.only_reads()
    }

    fn effect(&self, call: &Call) -> u64 {
        match call {
            Call::Write { key, value } if *value != Value::Nil => effect_of((key, value)),
            _ => DELETE,
        }
    }

    fn observes(&self, call: &Call, returned: Option<&Returned>) -> Observed {
        if returned.is_none() || !call.only_reads() {
            return Observed::NOTHING;
        }
        Observed::Effects(found(call, returned).into_iter().map(effect_of).chain([DELETE]).collect())
    }

    fn sub_history(&self, kept: &Operations<'_>, dropped: &Operations<'_>) -> SubHistory<Call, Returned> {
        let operation = |entry: &Entry<'_, Call, Returned>| {
            let (call, returned) =
                weakened(entry, kept, dropped).unwrap_or_else(|| (entry.call.clone(), entry.returned.cloned()));
            Some(Operation { process: 0, call, returned, invoked: entry.invoked, completed: entry.completed })
        };
        SubHistory::Weakened(kept.iter().map(operation).collect())
    }

    fn state_heap_bytes(&self, state: &Self::State) -> usize {
        // A map allocates room for several entries at once.
        400 + state.values().map(|value| 48 + access::value_bytes(value)).sum::<usize>()
    }

    fn describe(&self, call: &Call, returned: Option<&Returned>) -> String {
        describe_call(call, returned)
    }
}

impl HistoryModel for OrderedMap {
    fn name(&self) -> &'static str {
        "range"
    }

    fn known_calls(&self) -> &'static str {
        "read, write, delete, read-range and delete-range"
    }

    fn knows(&self, call: &Call, returned: Option<&Returned>) -> bool {
        matches!(
            (call, returned.map(access::plain)),
            (Call::Read { .. }, None | Some(Returned::Value(_)))
                | (Call::ReadRange(_), None | Some(Returned::Map(_)))
                | (Call::Write { .. } | Call::Delete { .. } | Call::DeleteRange(_), None | Some(Returned::Done))
        )
    }
}
