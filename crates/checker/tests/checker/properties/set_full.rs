//! Sets: the test determines the classes of every element by their definitions.

use std::collections::BTreeMap;

use rashomon_checker::properties::Property;
use rashomon_history::{Call, Key, Operation, Outcome, Returned, Value};

use super::histories::{Tally, check, completion_index, count, interval, is_failed, is_ok, operation, outcome};
use crate::source::Source;

fn random(source: &mut Source) -> Vec<Operation> {
    let mut history = Vec::new();
    let times = 8 + source.below(24);
    let observed_percent = *source.pick(&[50, 90]);
    let (unknown_percent, failed_percent) = *source.pick(&[(0, 0), (20, 10)]);
    if source.percent(60) {
        // Without these adds, most elements that are read were never added.
        for value in 0..3 {
            let call = Call::Add { key: "s".into(), value: value.into() };
            let outcome = outcome(source, Returned::Done, unknown_percent, 0);
            history.push(operation(10 + value as u64, call, outcome, 0, source.below(times)));
        }
    }
    for process in 0..source.below(6) {
        let (invoked, completed) = interval(source, times);
        let key = Key::from(*source.pick(&["s", "s", "s", "s", "s", "t"]));
        let value = Value::from(source.below(3) as i64);
        let mut observed: Vec<Value> = Vec::new();
        for value in 0..3 {
            if source.percent(observed_percent) {
                observed.push(value.into());
            }
        }
        if source.percent(3) && !observed.is_empty() {
            observed.push(observed[0].clone());
        }
        let (call, returned) = match source.below(10) {
            0..4 => (Call::Add { key, value }, Returned::Done),
            4..6 => (Call::Contains { key, value }, Returned::Flag(source.percent(observed_percent))),
            _ if observed.is_empty() => (Call::Read { key }, Returned::Value(Value::Nil)),
            _ => (Call::Read { key }, Returned::List(observed)),
        };
        history.push(operation(
            process,
            call,
            outcome(source, returned, unknown_percent, failed_percent),
            invoked,
            completed,
        ));
    }
    source.shuffle(&mut history);
    history
}

/// Whether the operation returned the element; `None` if it did not look for it.
fn read_value(operation: &Operation, element: &Value) -> Option<bool> {
    match (&operation.call, &operation.outcome) {
        (Call::Read { .. }, Outcome::Ok(Returned::List(observed))) => Some(observed.contains(element)),
        (Call::Read { .. }, Outcome::Ok(_)) => Some(false),
        (Call::Contains { value, .. }, Outcome::Ok(Returned::Flag(is_present))) if value == element => {
            Some(*is_present)
        }
        _ => None,
    }
}

fn is_add(operation: &Operation, element: &Value) -> bool {
    matches!(&operation.call, Call::Add { value, .. } if value == element)
}

/// The names under which an element is counted.
fn classes(set: &[&Operation], element: &Value) -> Vec<&'static str> {
    let mut classes = Vec::new();
    let observed: Vec<&Operation> =
        set.iter().copied().filter(|read| read_value(read, element) == Some(true)).collect();
    let adds = set.iter().copied().filter(|add| is_add(add, element) && is_ok(add));
    let Some(known) = adds.chain(observed.iter().copied()).map(completion_index).min() else { return classes };
    let missed: Vec<&Operation> = set
        .iter()
        .copied()
        .filter(|read| read_value(read, element) == Some(false) && known < read.invoke_index)
        .collect();
    let before = |one: &Operation, other: &Operation| completion_index(one) < other.invoke_index;
    let is_lost = missed.iter().any(|miss| observed.iter().all(|observed| before(observed, miss)));
    let is_stable = missed.iter().all(|miss| observed.iter().any(|observed| before(miss, observed)));
    classes.extend(match (is_lost, observed.is_empty(), is_stable) {
        (true, _, _) => ["lost"].as_slice(),
        (false, true, _) => &["never-read"],
        (false, false, true) if missed.is_empty() => &["stable"],
        (false, false, true) => &["stable", "stale"],
        (false, false, false) => &["dubious"],
    });
    let first_observed = observed.iter().map(|read| completion_index(read)).min();
    let is_tried = |failed: bool| {
        set.iter().any(|add| {
            is_add(add, element)
                && is_failed(add) == failed
                && first_observed.is_none_or(|observed| add.invoke_index <= observed)
        })
    };
    if first_observed.is_some() && !is_tried(false) {
        classes.push(if is_tried(true) { "aborted-read" } else { "unexpected" });
    }
    let is_twice = |read: &&Operation| match &read.outcome {
        Outcome::Ok(Returned::List(values)) => values.iter().filter(|value| *value == element).count() > 1,
        _ => false,
    };
    if set.iter().any(is_twice) {
        classes.push("duplicated");
    }
    classes
}

#[test]
fn elements_are_classed_by_definition() {
    let mut source = Source::new(25);
    let mut tally = Tally::default();
    let mut observed: BTreeMap<&str, usize> = BTreeMap::new();
    for round in 0..50_000 {
        let history = random(&mut source);
        let linearizable = round % 2 == 0;
        let report = check(&Property::SetFull { linearizable }, &history);
        let mut wanted: BTreeMap<&str, u64> = BTreeMap::new();
        for name in ["s", "t"] {
            let set: Vec<&Operation> = history
                .iter()
                .filter(|operation| operation.call.key().is_some_and(|key| key.as_str() == name))
                .collect();
            for element in 0..3 {
                for class in classes(&set, &element.into()) {
                    *wanted.entry(class).or_default() += 1;
                }
            }
        }
        let expected_count = |name: &str| wanted.get(name).copied().unwrap_or(0);
        for name in ["stable", "stale", "lost", "dubious", "never-read", "unexpected", "aborted-read", "duplicated"] {
            assert_eq!(count(&report, name), expected_count(name), "{name} of {history:#?}\n{report:#?}");
            *observed.entry(name).or_default() += usize::from(expected_count(name) > 0);
        }
        let always = expected_count("lost")
            + expected_count("unexpected")
            + expected_count("aborted-read")
            + expected_count("duplicated");
        let missed = expected_count("stale") + expected_count("dubious");
        let expected = match (always, missed) {
            (1.., _) => "invalid",
            (0, 1..) if linearizable => "invalid",
            (0, _) if expected_count("dubious") > 0 || expected_count("stable") == 0 => "unknown",
            (0, _) => "valid",
        };
        assert_eq!(report.verdict.name(), expected, "{history:#?}\n{report:#?}");
        tally.add(&report);
    }
    eprintln!("{observed:?}");
    assert!(observed.values().all(|times| *times > 75), "{observed:?}");
    tally.assert_at_least(1_250);
}
