//! Transactions over several nodes are decided once, by all nodes, and take effect completely or not at all.
//!
//! Each node reports the decisions that it knows: [`Call::ReadDecisions`] returns for each transaction `commit`,
//! `abort`, or the state in which the node still waits. No two nodes may differ (AC1), no node may change its decision
//! (AC2), and after all faults are healed no node may still wait (AC5; Bernstein, Hadzilacos and Goodman 1987, section
//! 7.3).
//!
//! The results that clients got are compared with the final contents of the lists. An acknowledged transaction must
//! have appended its elements to all of its lists, a failed one to none, and one with an unknown outcome to all or
//! none. Elements that were appended to a list more than once are ignored. The cost is proportional to the size of the
//! reads.

use std::collections::BTreeMap;

use rashomon_history::{Call, Key, MicroOp, Operation, Outcome, ReadValue, Returned, Value};

use super::run::{Halt, Inconclusive, Numbers, Run};
use super::set_element::NONE;
use crate::recorded::access::{completed, plain};
use crate::report::{AnomalyKind, UnknownReason};

pub(super) fn check(run: &mut Run<'_>) -> Result<Inconclusive, Halt> {
    const KINDS: [AnomalyKind; 5] = [
        AnomalyKind::Disagreement,
        AnomalyKind::Undecided,
        AnomalyKind::Lost,
        AnomalyKind::AbortedRead,
        AnomalyKind::Partial,
    ];
    for name in ["decision", "compared-decision", "transaction"].into_iter().chain(KINDS.map(AnomalyKind::name)) {
        run.count(name, 0);
    }
    decisions(run)?;
    effects(run)?;
    let inconclusive = (run.counted("compared-decision") == 0 && run.counted("transaction") == 0).then(|| {
        UnknownReason::nothing(
            "no decision was reported by two nodes, and no list with appended elements was read at the end",
        )
    });
    Ok(inconclusive)
}

/// What is known about the decision of one transaction: the reads that showed it, or [`NONE`].
#[derive(Clone, Copy)]
struct Decision<'a> {
    id: &'a Key,
    committed: u32,
    aborted: u32,
    times: u32,
}

fn decisions(run: &mut Run<'_>) -> Result<(), Halt> {
    let mut ids: Numbers<&Key> = Numbers::new();
    let mut decisions: Vec<Decision<'_>> = Vec::new();
    let mut last_of_node: BTreeMap<Option<&str>, u32> = BTreeMap::new();
    for index in 0..run.order.len() {
        run.step()?;
        let position = run.order[index];
        let operation = run.operation(position);
        let Some(entries) = reported_decisions(operation) else { continue };
        if operation.is_final {
            last_of_node.insert(operation.node.as_deref(), position);
        }
        for (id, state) in entries {
            run.step()?;
            let number = ids.number(run, id)?;
            if number == decisions.len() {
                run.push(&mut decisions, Decision { id, committed: NONE, aborted: NONE, times: 0 })?;
            }
            let decision = &mut decisions[number];
            match state {
                Value::Text(text) if text.as_str() == "commit" => decision.committed = decision.committed.min(position),
                Value::Text(text) if text.as_str() == "abort" => decision.aborted = decision.aborted.min(position),
                _ => continue,
            }
            decision.times += 1;
        }
    }
    run.objects(decisions.len());
    for decision in &decisions {
        run.count("decision", u64::from(decision.times > 0));
        run.count("compared-decision", u64::from(decision.times > 1));
        if decision.committed != NONE && decision.aborted != NONE {
            report_disagreement(run, decision);
        }
    }
    for position in last_of_node.into_values() {
        report_undecided(run, position);
    }
    Ok(())
}

fn reported_decisions(operation: &Operation) -> Option<&[(Key, Value)]> {
    match (&operation.call, &operation.outcome) {
        (Call::ReadDecisions, Outcome::Ok(returned)) => match plain(returned) {
            Returned::Map(entries) => Some(entries),
            _ => None,
        },
        _ => None,
    }
}

fn report_disagreement(run: &mut Run<'_>, decision: &Decision<'_>) {
    let Decision { id, committed, aborted, .. } = *decision;
    let is_same_node = run.operation(committed).node == run.operation(aborted).node;
    run.violation(AnomalyKind::Disagreement, Some(id), &[committed, aborted], |describer| {
        let rule = if is_same_node { "a decision was reversed (AC2)" } else { "two nodes decided differently (AC1)" };
        format!(
            "{}: there transaction {id} is committed; {}: there it is aborted; {rule}.",
            describer.whole(committed),
            describer.whole(aborted)
        )
    });
}

fn report_undecided(run: &mut Run<'_>, position: u32) {
    for (id, state) in reported_decisions(run.operation(position)).unwrap_or_default() {
        let Value::Text(text) = state else { continue };
        if !["commit", "abort"].contains(&text.as_str()) {
            run.violation(AnomalyKind::Undecided, Some(id), &[position], |describer| {
                format!(
                    "{}: when all faults were over, transaction {id} was still {text} there (AC5).",
                    describer.whole(position)
                )
            });
        }
    }
}

#[derive(Clone, Copy)]
struct Element {
    list: usize,
    /// The transaction that appended it; [`NONE`] if several transactions did.
    txn: u32,
    /// Of the reads that returned it, the one that completed first.
    observed: u32,
    /// The last final read that returned it.
    last_observed: u32,
}

/// Lists, and the elements that transactions appended to them.
struct Lists<'a> {
    keys: Numbers<&'a Key>,
    numbers: Numbers<(usize, &'a Value)>,
    elements: Vec<Element>,
    /// For each list, the last final read, by invocation.
    last_reads: Vec<u32>,
}

fn effects(run: &mut Run<'_>) -> Result<(), Halt> {
    let mut lists =
        Lists { keys: Numbers::new(), numbers: Numbers::new(), elements: Vec::new(), last_reads: Vec::new() };
    for index in 0..run.order.len() {
        run.step()?;
        lists.put(run, run.order[index])?;
    }
    for index in 0..run.order.len() {
        run.step()?;
        lists.read(run, run.order[index])?;
    }
    lists.elements.sort_by_key(|element| element.txn);
    for of_txn in lists.elements.chunk_by(|one, other| one.txn == other.txn) {
        run.step()?;
        if of_txn[0].txn != NONE {
            lists.check_outcome(run, of_txn);
        }
    }
    Ok(())
}

impl<'a> Lists<'a> {
    fn put(&mut self, run: &mut Run<'a>, position: u32) -> Result<(), Halt> {
        let Call::Txn { ops } = &run.operation(position).call else { return Ok(()) };
        for op in ops {
            let MicroOp::Append { key, value } = op else { continue };
            let list = self.list(run, key)?;
            let number = self.numbers.number(run, (list, value))?;
            if number == self.elements.len() {
                run.push(&mut self.elements, Element { list, txn: position, observed: NONE, last_observed: NONE })?;
            } else {
                self.elements[number].txn = NONE;
            }
        }
        Ok(())
    }

    fn list(&mut self, run: &mut Run<'a>, key: &'a Key) -> Result<usize, Halt> {
        let list = self.keys.number(run, key)?;
        if list == self.last_reads.len() {
            run.push(&mut self.last_reads, NONE)?;
        }
        Ok(list)
    }

    fn read(&mut self, run: &mut Run<'a>, position: u32) -> Result<(), Halt> {
        let operation = run.operation(position);
        let Outcome::Ok(returned) = &operation.outcome else { return Ok(()) };
        match (&operation.call, plain(returned)) {
            (Call::Txn { .. }, Returned::Txn(ops)) => {
                for op in ops {
                    match op {
                        MicroOp::Read { key, observed: Some(ReadValue::List(values)) } => {
                            self.read_value(run, key, values, position)?;
                        }
                        MicroOp::Read { key, observed: Some(ReadValue::Value(Value::Nil)) } => {
                            self.read_value(run, key, &[], position)?;
                        }
                        MicroOp::Read { .. }
                        | MicroOp::ReadRange { .. }
                        | MicroOp::Write { .. }
                        | MicroOp::Append { .. } => {}
                    }
                }
                Ok(())
            }
            (Call::Read { key }, Returned::List(values)) => self.read_value(run, key, values, position),
            (Call::Read { key }, Returned::Value(Value::Nil)) => self.read_value(run, key, &[], position),
            _ => Ok(()),
        }
    }

    fn read_value(&mut self, run: &mut Run<'a>, key: &Key, values: &[Value], position: u32) -> Result<(), Halt> {
        // No transaction appended to this list.
        let Some(list) = self.keys.get(key) else { return Ok(()) };
        let operation = run.operation(position);
        if operation.is_final {
            self.last_reads[list] = position;
        }
        for value in values {
            run.step()?;
            let Some(number) = self.numbers.get((list, value)) else { continue };
            let element = &mut self.elements[number];
            if element.observed == NONE || completed(operation) < completed(run.operation(element.observed)) {
                element.observed = position;
            }
            if operation.is_final {
                element.last_observed = position;
            }
        }
        Ok(())
    }

    /// The last final read of a list that should have one of the elements, if it did not return the element and was
    /// invoked after the `earlier` operation completed.
    fn missed_after(&self, run: &Run<'_>, earlier: u32, elements: &[Element]) -> Option<u32> {
        let completed_at = completed(run.operation(earlier));
        let missing = elements.iter().filter(|element| element.last_observed != self.last_reads[element.list]);
        missing
            .map(|element| self.last_reads[element.list])
            .find(|last| completed_at < run.operation(*last).invoke_index)
    }

    /// Compares what happened to the elements of one transaction with the outcome that its client got.
    fn check_outcome(&self, run: &mut Run<'_>, elements: &[Element]) {
        let txn = elements[0].txn;
        let operation = run.operation(txn);
        run.count("transaction", u64::from(elements.iter().any(|element| self.last_reads[element.list] != NONE)));
        let observed = elements.iter().map(|element| element.observed).filter(|observed| *observed != NONE);
        let observed = observed.min_by_key(|observed| completed(run.operation(*observed)));
        match &operation.outcome {
            Outcome::Ok(_) => {
                if let Some(missed) = self.missed_after(run, txn, elements) {
                    run.violation(AnomalyKind::Lost, None, &[txn, missed], |describer| {
                        format!("{}; but {}, without it.", describer.whole(txn), describer.whole(missed))
                    });
                }
            }
            Outcome::Fail(_) => {
                if let Some(observed) = observed {
                    run.violation(AnomalyKind::AbortedRead, None, &[txn, observed], |describer| {
                        format!("{}; but its effect was seen: {}.", describer.whole(txn), describer.whole(observed))
                    });
                }
            }
            Outcome::Info(_) => {
                let Some(observed) = observed else { return };
                if let Some(missed) = self.missed_after(run, observed, elements) {
                    run.violation(AnomalyKind::Partial, None, &[txn, observed, missed], |describer| {
                        format!(
                            "{}; a part of it happened: {}; but another did not: {}.",
                            describer.whole(txn),
                            describer.whole(observed),
                            describer.whole(missed)
                        )
                    });
                }
            }
        }
    }
}
