//! Transactions of which only a part is stored. The checker proves that with a cycle through many later transactions, and the
//! name of that cycle says nothing about the cause.

use rashomon_history::{Call, Key, MicroOp, Operation, ReadValue, Returned, Value};
use rashomon_verdict::Anomaly;

/// The kind of the anomaly.
const PARTIAL_TRANSACTION: &str = "partial transaction";

/// An append, and what the final reads of its list show.
struct Append<'a> {
    key: &'a Key,
    element: &'a Value,
    is_stored: bool,
    /// A final read of the list. It has the element if any does, since one replica may be behind.
    read: &'a Operation,
}

/// An anomaly for the first transaction of a forbidden cycle that has an element in the final reads, and another one in none of them.
/// Its first operation is that transaction.
pub(super) fn find_in<'a>(
    mut cycle: impl Iterator<Item = &'a Operation>,
    operations: &'a [Operation],
) -> Option<Anomaly> {
    let final_reads = Vec::from_iter(operations.iter().filter(|operation| operation.is_final));
    cycle.find_map(|writer| {
        let Call::Txn { ops } = &writer.call else { return None };
        let appends = Vec::from_iter(ops.iter().filter_map(|step| Append::of(step, &final_reads)));
        let stored = appends.iter().find(|append| append.is_stored)?;
        let missing = appends.iter().find(|append| !append.is_stored)?;
        Some(anomaly(writer, stored, missing))
    })
}

/// Whether `anomaly` is a cycle that only proves the partial transaction of `first`.
pub(super) fn explains(first: &Anomaly, anomaly: &Anomaly) -> bool {
    let writer = first.operations.first().filter(|_| first.kind == PARTIAL_TRANSACTION);
    let Some((writer, cycle)) = writer.zip(anomaly.cycle.as_ref()) else { return false };
    cycle.transactions.iter().any(|transaction| transaction.index == writer.index)
}

fn anomaly(writer: &Operation, stored: &Append<'_>, missing: &Append<'_>) -> Anomaly {
    let mut witness = vec![writer, stored.read, missing.read];
    witness.sort_by_key(|operation| operation.invoke_index);
    witness.dedup_by_key(|operation| operation.invoke_index);
    Anomaly {
        kind: PARTIAL_TRANSACTION.into(),
        summary: format!(
            "only a part of a transaction is stored: {} has its element {}, but {} lacks {}",
            stored.key, stored.element, missing.key, missing.element
        ),
        key: Some(missing.key.to_string()),
        explanation: format!(
            "One transaction appended {} to {}, and {} to {}. A final read has the first element, but no final read has the second one.",
            stored.element, stored.key, missing.element, missing.key
        ),
        operations: witness.into_iter().map(Into::into).collect(),
        ..Anomaly::default()
    }
}

impl<'a> Append<'a> {
    /// `None` if the step is no append, or its list has no final read.
    fn of(step: &'a MicroOp, final_reads: &[&'a Operation]) -> Option<Self> {
        let MicroOp::Append { key, value: element } = step else { return None };
        let with_result = |read: &&'a Operation| {
            let is_stored = list_in(read, key)?.contains(element);
            Some(Self { key, element, is_stored, read })
        };
        final_reads.iter().filter_map(with_result).max_by_key(|append| append.is_stored)
    }
}

/// What a transaction has read from this list.
fn list_in<'a>(operation: &'a Operation, key: &Key) -> Option<&'a [Value]> {
    let Returned::Txn(steps) = operation.outcome.returned()? else { return None };
    steps.iter().filter(|step| step.key() == key).find_map(|step| match step {
        MicroOp::Read { observed: Some(ReadValue::List(elements)), .. } => Some(&elements[..]),
        MicroOp::Read { observed: Some(ReadValue::Value(Value::Nil)), .. } => Some(&[][..]),
        _ => None,
    })
}
