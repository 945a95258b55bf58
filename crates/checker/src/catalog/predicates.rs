//! Transactions that read ranges (predicate reads), as transactions on registers.
//!
//! A range read is a read of every key in the range that the history writes. It returns nil for the keys that it lacks. An
//! anomaly that depends on such a key is a phantom.
//!
//! Nil has two meanings: not inserted yet, and deleted. The other reads of the transaction often show which one applies.
//! Then the delete writes a value of its own, so that the check needs no search. Otherwise nil is a value that is not unique.

use std::collections::BTreeMap;

use rashomon_history::{Call, Key, KeyRange, MicroOp, Operation, Outcome, ReadValue, Returned, Value};

use super::error::ModelError;
use crate::operation::CheckError;
use crate::recorded::describe::{Describer, describe_call};
use crate::transactions::{
    AnomalyKind, Consistency, EdgeKind, TransactionAnomaly, TransactionError, TransactionReport,
};

/// The maximum number of single reads that the range reads of a history may stand for. They take about 2 GB.
const MAX_READS: usize = 20_000_000;

/// Whether a transaction must see all writes of another one or none, in ranges too. The other levels, such as repeatable
/// read, only protect the rows that a read returned.
fn forbids_phantoms(level: Consistency) -> bool {
    level.implies(Consistency::ReadAtomic) || level.implies(Consistency::ConsistentView)
}

/// The steps of a transaction, with their results if it committed.
fn steps(operation: &Operation) -> &[MicroOp] {
    match (&operation.call, operation.outcome.returned()) {
        (_, Some(Returned::Txn(ops))) | (Call::Txn { ops }, _) => ops,
        _ => &[],
    }
}

fn read(key: Key, value: Value) -> MicroOp {
    MicroOp::Read { key, observed: Some(ReadValue::Value(value)) }
}

/// By key: the writes that may have taken effect, each with the position of its transaction.
type Writes<'a> = BTreeMap<&'a Key, Vec<(usize, &'a Value)>>;

/// The position of a transaction, and the index of a step in it.
type StepIndex = (usize, usize);

/// The history with reads of single keys in place of range reads, for a check of this level. Positions stay the same.
pub(super) fn as_register_transactions(
    operations: &[Operation],
    level: Consistency,
) -> Result<Vec<Operation>, ModelError> {
    let mut writes = Writes::new();
    for (position, operation) in operations.iter().enumerate() {
        let is_append = |step: &MicroOp| matches!(step, MicroOp::Append { .. });
        if !matches!(operation.call, Call::Txn { .. }) || steps(operation).iter().any(is_append) {
            let call = describe_call(&operation.call, operation.outcome.returned());
            let known = "txn with the steps r, w and range";
            return Err(CheckError::NotOfTheModel { position, call, model: "range-txn", known }.into());
        }
        for step in steps(operation).iter().filter(|_| !matches!(operation.outcome, Outcome::Fail(_))) {
            if let MicroOp::Write { key, value } = step {
                writes.entry(key).or_default().push((position, value));
            }
        }
    }
    let mut transactions = Vec::new();
    let mut reads = 0;
    for operation in operations {
        let ops: Vec<MicroOp> = steps(operation).iter().flat_map(|step| single_steps(step, &writes, level)).collect();
        reads += ops.len() - ops.len().min(steps(operation).len());
        if reads > MAX_READS {
            return Err(TransactionError::RangesTooLarge { max: MAX_READS }.into());
        }
        transactions.push(ops);
    }
    if forbids_phantoms(level) {
        identify_deletes(&mut transactions, &writes);
    }
    let with_steps = |(operation, ops): (&Operation, Vec<MicroOp>)| match operation.outcome {
        Outcome::Ok(_) => Operation {
            call: Call::Txn { ops: ops.clone() },
            outcome: Outcome::Ok(Returned::Txn(ops)),
            ..operation.clone()
        },
        Outcome::Fail(_) | Outcome::Info(_) => Operation { call: Call::Txn { ops }, ..operation.clone() },
    };
    Ok(operations.iter().zip(transactions).map(with_steps).collect())
}

fn single_steps(step: &MicroOp, writes: &Writes<'_>, level: Consistency) -> Vec<MicroOp> {
    let MicroOp::ReadRange { range, observed } = step else { return vec![step.clone()] };
    let Some(entries) = observed else { return Vec::new() };
    let mut values: BTreeMap<Key, Value> = BTreeMap::new();
    if forbids_phantoms(level) {
        let keys = writes.range::<&Key, _>(&range.start..).take_while(|(key, _)| range.contains(key));
        values.extend(keys.map(|(key, _)| ((*key).clone(), Value::Nil)));
    }
    for (key, value) in entries {
        if !range.contains(key) {
            // No transaction writes a key with this name, so every level forbids a read of anything but nil.
            let value = if *value == Value::Nil { "null".into() } else { value.clone() };
            values.insert(format!("{key} (outside of {range})").into(), value);
        } else if *value != Value::Nil {
            values.insert(key.clone(), value.clone());
        }
    }
    values.into_iter().map(|(key, value)| read(key, value)).collect()
}

/// Replaces nil by a unique value in a delete and in the reads that follow it, if all these reads are known.
fn identify_deletes(transactions: &mut [Vec<MicroOp>], writes: &Writes<'_>) {
    // By key: the only transaction that deletes it, and the steps that get the new value.
    let mut deletes: BTreeMap<&Key, (usize, Vec<StepIndex>)> = BTreeMap::new();
    for (key, all) in writes {
        let mut deleters = all.iter().filter(|(_, value)| **value == Value::Nil);
        if let (Some((deleter, _)), None) = (deleters.next(), deleters.next())
            && all.iter().filter(|(writer, _)| writer == deleter).count() == 1
        {
            deletes.insert(key, (*deleter, Vec::new()));
        }
    }
    for (position, ops) in transactions.iter().enumerate() {
        for (index, op) in ops.iter().enumerate() {
            let Some((deleter, after)) = deletes.get_mut(op.key()) else { continue };
            let is_delete = |step: &MicroOp| matches!(step, MicroOp::Write { key, .. } if key == op.key());
            let is_after = match op {
                MicroOp::Write { .. } => Some(position == *deleter),
                _ if *op != read(op.key().clone(), Value::Nil) => Some(false),
                _ if position == *deleter => Some(ops[..index].iter().any(is_delete)),
                _ => sees(ops, (*deleter, &transactions[*deleter]), writes),
            };
            match is_after {
                Some(is_after) => after.extend(is_after.then_some((position, index))),
                None => drop(deletes.remove(op.key())),
            }
        }
    }
    for (position, index) in deletes.into_values().flat_map(|(_, after)| after) {
        if let MicroOp::Write { value, .. } | MicroOp::Read { observed: Some(ReadValue::Value(value)), .. } =
            &mut transactions[position][index]
        {
            *value = "deleted".into();
        }
    }
}

/// Whether the reader sees the writes of another transaction. Both answers need a key that only that transaction writes, once.
fn sees(reader: &[MicroOp], (position, writer): (usize, &[MicroOp]), writes: &Writes<'_>) -> Option<bool> {
    writer.iter().find_map(|step| {
        let MicroOp::Write { key, value } = step else { return None };
        if *value == Value::Nil || *writes.get(key)? != [(position, value)] {
            return None;
        }
        reader.iter().find_map(|step| match step {
            MicroOp::Read { key: read, observed: Some(ReadValue::Value(found)) } if read == key => Some(found == value),
            _ => None,
        })
    })
}

/// Makes the report about the result of [`as_register_transactions`] one about the recorded operations.
pub(super) fn name_phantoms(report: &mut TransactionReport, operations: &[Operation]) {
    for anomaly in &mut report.anomalies {
        anomaly.phantom = phantom(anomaly, operations);
        let in_cycle = anomaly.cycle.iter_mut().flat_map(|cycle| &mut cycle.transactions);
        for shown in anomaly.operations.iter_mut().chain(in_cycle) {
            shown.text = Describer { operations }.whole(shown.position as u32);
        }
    }
    if forbids_phantoms(report.consistency) {
        // The reads of missing keys prove nothing about the levels that allow phantoms.
        let broken = [&report.ruled_out[..], &report.also_ruled_out].concat();
        let broken: Vec<Consistency> = broken.into_iter().filter(|level| forbids_phantoms(*level)).collect();
        let is_about_row = |kind: &AnomalyKind| {
            matches!(kind, AnomalyKind::NeverWritten | AnomalyKind::AbortedRead | AnomalyKind::UnwrittenRead)
        };
        let kinds: Vec<AnomalyKind> = report.counts.iter().map(|count| count.kind).filter(is_about_row).collect();
        (report.ruled_out, report.also_ruled_out) = Consistency::ruled_out(&kinds, &broken);
    }
}

/// The range reads of a transaction that cover the key, each with whether it returned the key.
fn range_reads<'a>(operation: &'a Operation, key: &Key) -> Vec<(&'a KeyRange, bool)> {
    let covering = |step: &'a MicroOp| match step {
        MicroOp::ReadRange { range, observed: Some(entries) } if range.contains(key) => {
            Some((&**range, entries.iter().any(|(found, _)| found == key)))
        }
        _ => None,
    };
    steps(operation).iter().filter_map(covering).collect()
}

/// One sentence about the key that appeared in a range or was missing from it, if the anomaly has one.
fn phantom(anomaly: &TransactionAnomaly, operations: &[Operation]) -> Option<String> {
    if anomaly.kind == AnomalyKind::Internal {
        let key = Key::from(anomaly.key.as_deref()?);
        let reads = range_reads(&operations[anomaly.operations.first()?.position], &key);
        let (range, is_returned) = reads.windows(2).find(|pair| pair[0].1 != pair[1].1)?[1];
        let change = if is_returned { "appeared in" } else { "disappeared from" };
        return Some(format!("{key} {change} the range {range} between two reads of one transaction"));
    }
    let cycle = anomaly.cycle.as_ref()?;
    cycle.edges.iter().filter(|edge| edge.kind == EdgeKind::Rw).find_map(|edge| {
        let key = Key::from(edge.key.as_deref()?);
        let reads = range_reads(&operations[cycle.transactions[edge.from].position], &key);
        let (range, _) = reads.into_iter().find(|(_, is_returned)| !is_returned)?;
        Some(format!("a read of the range {range} lacked {key}, which another transaction inserted"))
    })
}
