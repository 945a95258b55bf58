//! Chooses the value that explains a violation best.

use std::collections::{BTreeMap, BTreeSet};

use rashomon_history::{Call, MicroOp, Operation, Outcome, ReadValue, Returned, Value};
use rashomon_verdict::Anomaly;

use crate::pattern::Pattern;

/// A value, and the operation that has written it.
#[derive(Clone)]
pub(crate) struct Subject<'a> {
    pub(crate) writer: &'a Operation,
    pub(crate) pattern: Pattern,
}

impl<'a> Subject<'a> {
    pub(crate) fn of_anomaly(anomaly: &Anomaly, operations: &'a [Operation]) -> Option<Self> {
        let witness = operations_of(anomaly, operations);
        if witness.is_empty() {
            return Self::named_in(&anomaly.summary, operations);
        }
        if let Some(subject) = witness.iter().find_map(|read| Self::read_twice(read, anomaly, operations)) {
            return Some(subject);
        }
        let has_key = |subject: &Self| anomaly.key.as_ref().is_none_or(|key| *key == subject.pattern.key);
        let in_witness = Vec::from_iter(witness.iter().flat_map(|it| Self::written_by(it)).filter(has_key));
        // A write that has failed is only in a witness if it had an effect.
        let failed = in_witness.iter().find(|subject| matches!(subject.writer.outcome, Outcome::Fail(_)));
        let subject = failed.or_else(|| Self::lost_element(&in_witness, operations));
        let subject = subject.or_else(|| Self::missed_in_cycle(anomaly, &in_witness)).cloned();
        let subject = subject.or_else(|| Self::in_reads(anomaly, &witness, operations));
        let subject = subject.or_else(|| Self::most_specific(in_witness.into_iter().rev(), operations));
        subject.or_else(|| Self::quoted_in(&anomaly.explanation, operations))
    }

    /// An element that the list of this read has twice, although only one operation has written it.
    fn read_twice(read: &Operation, anomaly: &Anomaly, operations: &'a [Operation]) -> Option<Self> {
        let key = anomaly.key.clone().or_else(|| Some(read.call.key()?.to_string()))?;
        let mut seen = BTreeSet::new();
        let repeated = read_elements(read, &key)?.iter().filter(|element| !seen.insert(*element));
        let candidates = BTreeSet::from_iter(repeated.flat_map(|element| patterns(&key, element)));
        if candidates.is_empty() {
            return None;
        }
        let subjects = operations.iter().flat_map(Self::written_by).filter(|it| candidates.contains(&it.pattern));
        let subject = Self::most_specific(subjects, operations)?;
        let writes = operations.iter().flat_map(Self::written_by).filter(|it| it.pattern == subject.pattern);
        (writes.count() == 1).then_some(subject)
    }

    /// For a witness that only reads, such as a watch. Its explanation has other numbers, too, but writes a value as `k1 = "54"`.
    fn quoted_in(explanation: &str, operations: &'a [Operation]) -> Option<Self> {
        let mut subjects = operations.iter().flat_map(Self::written_by);
        subjects.find(|it| explanation.contains(&format!(" {} = {:?}", it.pattern.key, it.pattern.value)))
    }

    /// An element that a transaction of the witness has appended, and that no final read of its list has. The other writes of the
    /// witness may all be intact.
    fn lost_element<'s>(in_witness: &'s [Self], operations: &[Operation]) -> Option<&'s Self> {
        let final_reads = Vec::from_iter(operations.iter().filter(|operation| operation.is_final));
        let is_lost = |Pattern { key, value }: &Pattern| {
            let mut results = final_reads.iter().filter_map(|read| read_values(read, key)).peekable();
            results.peek().is_some() && results.all(|values| !values.contains(value))
        };
        in_witness.iter().find(|it| appends_to(it.writer, &it.pattern.key) && is_lost(&it.pattern))
    }

    /// The write that a transaction of the cycle has not seen.
    fn missed_in_cycle<'s>(anomaly: &Anomaly, in_witness: &'s [Self]) -> Option<&'s Self> {
        let cycle = anomaly.cycle.as_ref()?;
        let edge = cycle.edges.iter().find(|edge| edge.kind == "rw")?;
        let writer = cycle.transactions.get(edge.to)?.index;
        in_witness.iter().find(|it| it.writer.invoke_index == writer && Some(&it.pattern.key) == edge.key.as_ref())
    }

    /// A value that an earlier operation had, and a later one lacks. Otherwise one that only the later one has.
    fn in_reads(anomaly: &Anomaly, witness: &[&'a Operation], operations: &'a [Operation]) -> Option<Self> {
        let ending_at = |time| witness.iter().find(|operation| operation.completed == Some(time));
        let (earlier, later) = match &anomaly.missing {
            Some(missing) => (ending_at(missing.observed_ns)?, ending_at(missing.missed_until_ns)?),
            None => (witness.first()?, witness.last()?),
        };
        let key = anomaly.key.clone().or_else(|| Some(later.call.key()?.to_string()))?;
        let written = |operation| Self::written_by(operation).into_iter().filter(|it| it.pattern.key == key);
        let values_of = |operation| {
            let mut values = read_values(operation, &key).unwrap_or_default();
            values.extend(written(operation).map(|subject| subject.pattern.value));
            values
        };
        let before = values_of(earlier);
        let after = read_values(later, &key)?;
        // If several values were lost, the trail must be about the one in the headline.
        let mut named = BTreeSet::from_iter(witness.iter().copied().flat_map(values_of));
        named.retain(|value| words(&anomaly.summary).any(|word| word == value));
        [&named - &after, &before - &after, &after - &before, after].iter().find_map(|values| {
            // A value may be written several times, so the witness comes first.
            let others = operations.iter().take_while(|other| Some(other.invoked) <= later.completed);
            let subjects = witness.iter().copied().chain(others).flat_map(written);
            let subjects = subjects.filter(|subject| values.contains(&subject.pattern.value));
            subjects.min_by_key(|subject| matches!(subject.writer.outcome, Outcome::Fail(_)))
        })
    }

    /// The first of those that the fewest operations have written: the id of an order, and not that of its customer.
    pub(crate) fn most_specific(subjects: impl Iterator<Item = Self>, operations: &'a [Operation]) -> Option<Self> {
        let mut writers = BTreeMap::<Pattern, usize>::new();
        for subject in operations.iter().flat_map(Self::written_by) {
            *writers.entry(subject.pattern).or_default() += 1;
        }
        subjects.min_by_key(|subject| writers.get(&subject.pattern).copied())
    }

    /// For the message of an invariant.
    fn named_in(message: &str, operations: &'a [Operation]) -> Option<Self> {
        let named = Vec::from_iter(words(message));
        let is_named = |subject: &Self| {
            let Pattern { key, value } = &subject.pattern;
            // A small number alone may be any count.
            named.contains(&value.as_str()) && (subject.pattern.is_distinctive() || named.contains(&key.as_str()))
        };
        Self::most_specific(operations.iter().flat_map(Self::written_by).filter(is_named), operations)
    }

    /// The distinctive ones first.
    pub(crate) fn written_by(writer: &'a Operation) -> Vec<Self> {
        let patterns = written_values(&writer.call).into_iter().flat_map(|(key, value)| patterns(&key, value));
        let mut subjects = Vec::from_iter(patterns.map(|pattern| Self { writer, pattern }));
        subjects.sort_by_key(|subject| !subject.pattern.is_distinctive());
        subjects
    }
}

fn patterns(key: &str, value: &Value) -> Vec<Pattern> {
    let pattern = |key: &str, value: &str| Pattern { key: key.into(), value: value.into() };
    match value {
        Value::Int(number) => vec![pattern(key, &number.to_string())],
        Value::Text(text) if !text.is_empty() => vec![pattern(key, text)],
        Value::Nil | Value::Text(_) => Vec::new(),
        Value::Json(json) => {
            let words = Vec::from_iter(words(json));
            // The requests of the workload `watch` have keys of their own.
            if words.contains(&"Key") {
                let puts = words.windows(4).filter(|put| matches!(put, ["Key", _, "Value", _]));
                return puts.map(|put| pattern(put[1], put[3])).collect();
            }
            // Words without a digit are mostly the names of fields.
            words.iter().filter(|word| word.contains(char::is_numeric)).map(|word| pattern(key, word)).collect()
        }
    }
}

/// The witness, and the two operations between which a change went missing, by invocation.
pub(crate) fn operations_of<'a>(anomaly: &Anomaly, operations: &'a [Operation]) -> Vec<&'a Operation> {
    let indexes = BTreeSet::from_iter(anomaly.operations.iter().map(|record| record.index));
    let ends = Vec::from_iter(anomaly.missing.iter().flat_map(|it| [it.observed_ns, it.missed_until_ns]));
    let belongs =
        |it: &&Operation| indexes.contains(&it.invoke_index) || it.completed.is_some_and(|end| ends.contains(&end));
    operations.iter().filter(belongs).collect()
}

fn written_values(call: &Call) -> Vec<(String, &Value)> {
    match call {
        Call::Write { key, value }
        | Call::Cas { key, to: value, .. }
        | Call::Append { key, value }
        | Call::Add { key, value }
        | Call::Enqueue { key, value }
        | Call::Push { key, value }
        | Call::Send { key, value } => vec![(key.to_string(), value)],
        Call::Txn { ops } => ops.iter().filter_map(written_in_transaction).collect(),
        Call::LogTxn { steps } => steps.iter().flat_map(written_values).collect(),
        Call::Custom(call) if !call.only_reads => {
            call.arguments.iter().map(|value| (call.key.to_string(), value)).collect()
        }
        _ => Vec::new(),
    }
}

fn appends_to(transaction: &Operation, list: &str) -> bool {
    let Call::Txn { ops } = &transaction.call else { return false };
    ops.iter().any(|step| matches!(step, MicroOp::Append { key, .. } if key.to_string() == list))
}

fn written_in_transaction(step: &MicroOp) -> Option<(String, &Value)> {
    match step {
        MicroOp::Write { key, value } | MicroOp::Append { key, value } => Some((key.to_string(), value)),
        MicroOp::Read { .. } | MicroOp::ReadRange { .. } => None,
    }
}

pub(crate) fn has_read(operation: &Operation, pattern: &Pattern) -> bool {
    read_values(operation, &pattern.key).is_some_and(|values| values.contains(&pattern.value))
}

/// `None` if the operation has not read this key.
fn read_values(operation: &Operation, key: &str) -> Option<BTreeSet<String>> {
    let values = read_elements(operation, key)?;
    Some(values.iter().flat_map(|value| patterns(key, value)).map(|pattern| pattern.value).collect())
}

fn read_elements<'a>(operation: &'a Operation, key: &str) -> Option<&'a [Value]> {
    let mut returned = operation.outcome.returned()?;
    if let Returned::Versioned { returned: inner, .. } = returned {
        returned = inner;
    }
    let values = match returned {
        Returned::Value(value) | Returned::NotSwapped { current: Some(value) } => std::slice::from_ref(value),
        Returned::List(values) => values,
        Returned::Txn(steps) => {
            steps.iter().filter(|step| step.key().to_string() == key).find_map(|step| match step {
                MicroOp::Read { observed: Some(ReadValue::Value(value)), .. } => Some(std::slice::from_ref(value)),
                MicroOp::Read { observed: Some(ReadValue::List(values)), .. } => Some(values),
                _ => None,
            })?
        }
        _ => return None,
    };
    Some(values)
}

pub(crate) fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|char: char| !char.is_alphanumeric() && !"-_".contains(char)).filter(|word| !word.is_empty())
}
