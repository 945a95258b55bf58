//! The first sentence about a violation in an ordered map. It names the key that appeared or was missing.

use rashomon_history::{Call, Key, Operation, Outcome, Value};

use super::{found, is_outside, observed, written, written_keys};
use crate::models::missing::{age, short};
use crate::recorded::access::{completed, returned};
use crate::report::{Kind, Witness};

/// Describes the read with which the history stopped being linearizable.
pub(crate) fn summarize(witness: &mut Witness, operations: &[Operation]) {
    let Some(stuck) = witness.prefix.as_ref().map(|prefix| prefix.stuck) else { return };
    let shown: Vec<usize> = witness.operations.iter().map(|operation| operation.position).collect();
    let read = Read { operations, position: stuck, operation: &operations[stuck] };
    // Only keys that the witness writes can contradict it.
    let keys = written_keys(shown.iter().map(|position| &operations[*position].call));
    let values: Vec<_> = keys.into_iter().filter_map(|key| Some((key, read.value(key)?))).collect();
    let explained = read.without_source().or_else(|| match values[..] {
        [] => None,
        [(key, value)] => read.outdated(key, value, &shown).or_else(|| Some(read.without_order(&values))),
        _ => Some(read.without_order(&values)),
    });
    if let Some((kind, summary)) = explained {
        let label = if kind == Kind::Phantom { "phantom: " } else { "" };
        (witness.kind, witness.summary) = (kind, format!("{label}{summary}"));
    }
}

struct Read<'a> {
    operations: &'a [Operation],
    position: usize,
    operation: &'a Operation,
}

impl<'a> Read<'a> {
    fn value(&self, key: &Key) -> Option<&'a Value> {
        observed(&self.operation.call, returned(self.operation), key)
    }

    /// "a read of [a, c) returned a = 1 and lacked b"
    fn describe(&self, values: &[(&Key, &Value)]) -> String {
        let result = |(key, value): &(&Key, &Value)| match value {
            Value::Nil => format!("lacked {key}"),
            value => format!("returned {key} = {}", short(value)),
        };
        let range = self.operation.call.range().map(|range| format!(" of the range {range}")).unwrap_or_default();
        format!("a read{range} {}", values.iter().map(result).collect::<Vec<_>>().join(" and "))
    }

    /// Only a range has phantoms.
    fn phantom_or(&self, kind: Kind) -> Kind {
        if matches!(self.operation.call, Call::ReadRange(_)) { Kind::Phantom } else { kind }
    }

    /// An entry that no write explains.
    fn without_source(&self) -> Option<(Kind, String)> {
        let call = &self.operation.call;
        found(call, returned(self.operation)).into_iter().find_map(|(key, value)| {
            let is_source = |write: &&Operation| {
                written(&write.call, key) == Some(value) && write.invoke_index < completed(self.operation)
            };
            let mut sources = self.operations.iter().filter(is_source).peekable();
            let (kind, problem) = if is_outside(call, key) {
                (Kind::Phantom, "which is outside of the range")
            } else if *value == Value::Nil {
                return None;
            } else if sources.peek().is_none() {
                (Kind::NeverWritten, "which no client had written")
            } else if sources.all(|write| matches!(write.outcome, Outcome::Fail(_))) {
                (Kind::FailedWriteObserved, "although that write had failed")
            } else {
                return None;
            };
            Some((kind, format!("{}, {problem}", self.describe(&[(key, value)]))))
        })
    }

    /// The last operation of the witness that had shown another value of the key before the read began.
    fn outdated(&self, key: &Key, value: &Value, shown: &[usize]) -> Option<(Kind, String)> {
        let (position, newer) = shown.iter().rev().find_map(|position| {
            let other = &self.operations[*position];
            let newer = written(&other.call, key).or_else(|| observed(&other.call, returned(other), key))?;
            (newer != value && completed(other) < self.operation.invoke_index).then_some((*position, newer))
        })?;
        // If that operation is a read that was outdated itself, this one only rules out a change with unknown outcome.
        let earlier = Read { position, operation: &self.operations[position], ..*self };
        if let Some((kind, summary)) = earlier.value(key).and_then(|_| earlier.outdated(key, newer, shown)) {
            let result = if *value == Value::Nil { "lacked it".into() } else { format!("returned {}", short(value)) };
            return Some((kind, format!("{summary}, and a later read {result}")));
        }
        let did = match (self.operations[position].call.only_reads(), newer) {
            (false, Value::Nil) => "a client had deleted it".into(),
            (false, newer) => format!("a client had written {} to it", short(newer)),
            (true, Value::Nil) => "another read had lacked it".into(),
            (true, newer) => format!("another read had returned it with {}", short(newer)),
        };
        let kind =
            if [value, newer].contains(&&Value::Nil) { self.phantom_or(Kind::StaleRead) } else { Kind::StaleRead };
        let age = age(self.operations, position, self.position);
        Some((kind, format!("{}, although {did} {age} earlier", self.describe(&[(key, value)]))))
    }

    fn without_order(&self, values: &[(&Key, &Value)]) -> (Kind, String) {
        let lacks_key = values.iter().any(|(_, value)| **value == Value::Nil);
        let kind = if lacks_key { self.phantom_or(Kind::NotLinearizable) } else { Kind::NotLinearizable };
        (kind, format!("{}, which no order of the operations explains", self.describe(values)))
    }
}
