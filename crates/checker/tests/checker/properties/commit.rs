//! Decisions and effects of transactions, checked by their definitions.

use std::collections::BTreeMap;
use std::sync::Arc;

use rashomon_checker::properties::Property;
use rashomon_history::{Call, Key, MicroOp, Operation, Outcome, ReadValue, Returned, Value};

use super::histories::{Tally, check, count, is_failed, is_ok, operation, outcome, sessions};
use crate::source::Source;

const STATES: [&str; 3] = ["commit", "abort", "prepared"];
const LISTS: [&str; 2] = ["a", "b"];

fn random(source: &mut Source) -> Vec<Operation> {
    let mut history = Vec::new();
    let odd_percent = *source.pick(&[0, 5, 30]);
    for (number, (process, invoked, completed)) in sessions(source, 3, 15).into_iter().enumerate() {
        let node: Arc<str> = (*source.pick(&["n1", "n2"])).into();
        let is_late = number > 6;
        let (call, returned) = match source.below(if is_late { 6 } else { 3 }) {
            0 => {
                let decision = |id: u64| {
                    let odd = source.percent(odd_percent);
                    let state = if odd { *source.pick(&STATES) } else { STATES[id as usize % 2] };
                    (Key::from(id.to_string()), state.into())
                };
                let entries = (0..1 + number as u64 / 4).map(decision).collect();
                (Call::ReadDecisions, Returned::Map(entries))
            }
            1 | 2 => {
                let value = if source.percent(odd_percent / 4) { 1 } else { number as i64 };
                let append = |key: &str| MicroOp::Append { key: key.into(), value: value.into() };
                let ops = LISTS.map(append).to_vec();
                (Call::Txn { ops: ops.clone() }, Returned::Txn(ops))
            }
            _ => {
                let mut values: Vec<Value> = Vec::new();
                let wanted = 100 - odd_percent;
                for value in 0..number as i64 {
                    let is_present = if source.percent(wanted) { value % 7 != 0 } else { source.percent(50) };
                    if is_present {
                        values.push(value.into());
                    }
                }
                let key = Key::from(*source.pick(&LISTS));
                if source.percent(30) {
                    let returned = if values.is_empty() { Returned::Value(Value::Nil) } else { Returned::List(values) };
                    let mut read = operation(process, Call::Read { key }, Outcome::Ok(returned), invoked, completed);
                    read.is_final = source.percent(70);
                    history.push(read);
                    continue;
                }
                let observed = if values.is_empty() { ReadValue::Value(Value::Nil) } else { ReadValue::List(values) };
                let read = |observed| vec![MicroOp::Read { key: key.clone(), observed }];
                (Call::Txn { ops: read(None) }, Returned::Txn(read(Some(observed))))
            }
        };
        let outcome = outcome(source, returned, 15, 10);
        let mut done = operation(process, call, outcome, invoked, completed);
        done.node = Some(node);
        done.is_final = is_late && source.percent(70);
        history.push(done);
    }
    source.shuffle(&mut history);
    history
}

fn decisions(operation: &Operation) -> &[(Key, Value)] {
    match &operation.outcome {
        Outcome::Ok(Returned::Map(entries)) => entries,
        _ => &[],
    }
}

/// The elements that a transaction appended, with their lists.
fn put(operation: &Operation) -> Vec<(&Key, &Value)> {
    let Call::Txn { ops } = &operation.call else { return Vec::new() };
    let appends = ops.iter().filter_map(|op| match op {
        MicroOp::ReadRange { .. } => unreachable!("no ranges are generated"),
        MicroOp::Append { key, value } => Some((key, value)),
        MicroOp::Read { .. } | MicroOp::Write { .. } => None,
    });
    appends.collect()
}

/// Whether the operation returned the element in the list; `None` if it did not read the list.
fn read_value(operation: &Operation, (list, element): (&Key, &Value)) -> Option<bool> {
    let ops = match (&operation.call, &operation.outcome) {
        (Call::Read { key }, Outcome::Ok(Returned::List(values))) if key == list => {
            return Some(values.contains(element));
        }
        (Call::Read { key }, Outcome::Ok(Returned::Value(Value::Nil))) if key == list => return Some(false),
        (_, Outcome::Ok(Returned::Txn(ops))) => ops,
        _ => return None,
    };
    ops.iter().find_map(|op| match op {
        MicroOp::ReadRange { .. } => unreachable!("no ranges are generated"),
        MicroOp::Read { key, observed: Some(ReadValue::List(values)) } if key == list => Some(values.contains(element)),
        MicroOp::Read { key, observed: Some(_) } if key == list => Some(false),
        MicroOp::Read { .. } | MicroOp::Write { .. } | MicroOp::Append { .. } => None,
    })
}

fn completion_index(operation: &Operation) -> u64 {
    if is_ok(operation) || is_failed(operation) { operation.complete_index.unwrap_or(u64::MAX) } else { u64::MAX }
}

/// The numbers of transactions with two decisions, without a decision, lost, aborted but read, and partially applied.
fn anomalies(history: &[Operation]) -> [u64; 5] {
    let mut found = [0; 5];
    let mut reported: BTreeMap<&Key, [bool; 2]> = BTreeMap::new();
    let mut last: BTreeMap<&str, &Operation> = BTreeMap::new();
    for operation in history {
        for (id, state) in decisions(operation) {
            for (index, name) in STATES[..2].iter().enumerate() {
                reported.entry(id).or_default()[index] |= *state == Value::from(*name);
            }
        }
        let is_reported = operation.call == Call::ReadDecisions && is_ok(operation) && operation.is_final;
        if let Some(node) = operation.node.as_deref().filter(|_| is_reported) {
            let last = last.entry(node).or_insert(operation);
            if last.invoke_index < operation.invoke_index {
                *last = operation;
            }
        }
    }
    found[0] = reported.values().filter(|reported| **reported == [true; 2]).count() as u64;
    let prepared = last.values().flat_map(|last| decisions(last)).filter(|(_, state)| *state == "prepared".into());
    found[1] = prepared.count() as u64;
    for txn in history {
        let put_by = |element: (&Key, &Value)| history.iter().filter(|other| put(other).contains(&element)).count();
        let elements: Vec<_> = put(txn).into_iter().filter(|element| put_by(*element) == 1).collect();
        let observed =
            history.iter().filter(|read| elements.iter().any(|element| read_value(read, *element) == Some(true)));
        let observer_completed = observed.map(completion_index).min();
        let last_read = |element: (&Key, &Value)| {
            let reads = history.iter().filter(|read| read.is_final && read_value(read, element).is_some());
            reads.max_by_key(|read| read.invoke_index).filter(|read| read_value(read, element) == Some(false))
        };
        let is_missed_after = |since: u64| {
            elements.iter().filter_map(|element| last_read(*element)).any(|read| since < read.invoke_index)
        };
        match &txn.outcome {
            Outcome::Ok(_) => found[2] += u64::from(is_missed_after(completion_index(txn))),
            Outcome::Fail(_) => found[3] += u64::from(observer_completed.is_some()),
            Outcome::Info(_) => found[4] += u64::from(observer_completed.is_some_and(is_missed_after)),
        }
    }
    found
}

#[test]
fn decisions_and_effects_are_those_of_whole_transactions() {
    let mut source = Source::new(71);
    let mut tally = Tally::default();
    let names = ["disagreement", "undecided", "lost", "aborted-read", "partial"];
    let mut observed = [0; 5];
    for _ in 0..15_000 {
        let history = random(&mut source);
        let report = check(&Property::Commit, &history);
        let expected = anomalies(&history);
        assert_eq!(names.map(|name| count(&report, name)), expected, "{history:#?}\n{report:#?}");
        for (observed, expected) in observed.iter_mut().zip(expected) {
            *observed += usize::from(expected > 0);
        }
        if expected != [0; 5] {
            assert_eq!(report.verdict.name(), "invalid");
        }
        tally.add(&report);
    }
    eprintln!("{observed:?}");
    assert!(observed.iter().all(|times| *times > 75), "{observed:?}");
    tally.assert_at_least(250);
}
