//! The bound on stale reads: the test compares every read with every write.

use std::time::Duration;

use rashomon_checker::Options;
use rashomon_checker::models::{check_append, check_register};
use rashomon_checker::properties::{Property, PropertyReport};
use rashomon_history::{Call, Key, Operation, Outcome, Returned, Value};

use super::histories::{Tally, check, completion_index, count, interval, is_failed, is_ok, operation, outcome};
use crate::source::Source;

/// Whether `started` was invoked late enough after this time. Positions are one millisecond apart.
fn is_late(completion_index: u64, started: &Operation, delta: u64) -> bool {
    completion_index < started.invoke_index && (delta == 0 || started.invoke_index - completion_index > delta)
}

/// Asserts the counts of a report, and the verdict that follows from them.
fn assert_counts(report: &PropertyReport, (stale, decided): (u64, u64), delta: u64, history: &[Operation]) {
    assert_eq!((count(report, "stale"), count(report, "decided")), (stale, decided), "{delta} {history:#?}");
    let expected = match (stale, decided) {
        (1.., _) => "invalid",
        (0, 0) => "unknown",
        (0, 1..) => "valid",
    };
    assert_eq!(report.verdict.name(), expected, "{history:#?}");
}

fn registers(source: &mut Source) -> Vec<Operation> {
    let mut history = Vec::new();
    let times = 8 + source.below(24);
    let is_unique = source.percent(70);
    for process in 0..1 + source.below(7) {
        let (invoked, completed) = interval(source, times);
        let key = Key::from(*source.pick(&["x", "x", "x", "y"]));
        let value = Value::from(if is_unique { process } else { source.below(3) } as i64);
        let observed = match source.below(8) {
            0 => Value::Nil,
            observed => (observed as i64 - 1).into(),
        };
        let (call, returned) = match source.below(10) {
            0..4 => (Call::Write { key, value }, Returned::Done),
            4 => (Call::Cas { key, from: observed, to: value }, Returned::Swapped),
            5 => {
                let returned = Returned::NotSwapped { current: source.percent(70).then_some(observed) };
                (Call::Cas { key, from: 99.into(), to: value }, returned)
            }
            6 if !is_unique => (Call::Delete { key }, Returned::Done),
            _ => (Call::Read { key }, Returned::Value(observed)),
        };
        history.push(operation(process, call, outcome(source, returned, 15, 10), invoked, completed));
    }
    source.shuffle(&mut history);
    history
}

fn written(operation: &Operation) -> Option<Value> {
    match (&operation.call, &operation.outcome) {
        (_, Outcome::Fail(_) | Outcome::Ok(Returned::NotSwapped { .. })) => None,
        (Call::Write { value, .. } | Call::Cas { to: value, .. }, _) => Some(value.clone()),
        (Call::Delete { .. }, _) => Some(Value::Nil),
        _ => None,
    }
}

fn observed(operation: &Operation) -> Option<&Value> {
    match (&operation.call, &operation.outcome) {
        (Call::Read { .. }, Outcome::Ok(Returned::Value(value))) => Some(value),
        (Call::Cas { from, .. }, Outcome::Ok(Returned::Swapped)) => Some(from),
        (Call::Cas { .. }, Outcome::Ok(Returned::NotSwapped { current })) => current.as_ref(),
        _ => None,
    }
}

/// The time at which a write of a register had certainly completed.
fn write_completed(register: &[&Operation], write: &Operation) -> u64 {
    let value = written(write);
    let is_unique = register.iter().filter(|other| written(other) == value).count() == 1 && value != Some(Value::Nil);
    let reads = register
        .iter()
        .filter(|read| observed(read).is_some() && observed(read) == value.as_ref())
        .map(|read| completion_index(read));
    let first_observed = reads.min().filter(|observed| is_unique && *observed >= write.invoke_index);
    completion_index(write).min(first_observed.unwrap_or(u64::MAX))
}

#[test]
fn reads_of_registers_are_compared_with_every_write() {
    let mut source = Source::new(29);
    let mut tally = Tally::default();
    for _ in 0..50_000 {
        let history = registers(&mut source);
        let delta = *source.pick(&[0, 0, 3, 8]);
        let report = check(&Property::StaleReadBound { delta: Duration::from_millis(delta) }, &history);
        let mut stale = 0;
        let mut decided = 0;
        for name in ["x", "y"] {
            let register: Vec<&Operation> = history
                .iter()
                .filter(|operation| operation.call.key().is_some_and(|key| key.as_str() == name))
                .collect();
            let writes = || register.iter().filter(|write| written(write).is_some());
            for read in &register {
                let Some(value) = observed(read) else { continue };
                let own = writes().filter(|write| written(write).as_ref() == Some(value));
                let observer_completed = own.map(|write| write_completed(&register, write)).max();
                let late = || writes().filter(|write| is_late(write_completed(&register, write), read, delta));
                decided += u64::from(late().next().is_some());
                stale += u64::from(
                    late().any(|write| observer_completed.is_none_or(|observed| observed < write.invoke_index)),
                );
            }
        }
        assert_counts(&report, (stale, decided), delta, &history);
        if stale > 0 {
            let report = check_register(&history, &Options::default()).unwrap();
            assert!(report.verdict.is_invalid(), "{history:#?}");
        }
        tally.add(&report);
    }
    tally.assert_at_least(1_750);
}

fn lists(source: &mut Source) -> Vec<Operation> {
    let mut history = Vec::new();
    let times = 8 + source.below(24);
    let observed_percent = *source.pick(&[60, 95]);
    for process in 0..1 + source.below(7) {
        let (invoked, completed) = interval(source, times);
        let key = Key::from("l");
        let value = Value::from(source.below(3) as i64);
        let mut observed: Vec<Value> = Vec::new();
        for value in 0..3 {
            if source.percent(observed_percent) {
                observed.push(value.into());
            }
        }
        let (call, returned) = match source.percent(50) {
            true => (Call::Append { key, value }, Returned::Done),
            false if observed.is_empty() => (Call::Read { key }, Returned::Value(Value::Nil)),
            false => (Call::Read { key }, Returned::List(observed)),
        };
        history.push(operation(process, call, outcome(source, returned, 15, 10), invoked, completed));
    }
    source.shuffle(&mut history);
    history
}

fn list(operation: &Operation) -> Option<&[Value]> {
    match (&operation.call, &operation.outcome) {
        (Call::Read { .. }, Outcome::Ok(Returned::List(observed))) => Some(observed),
        (Call::Read { .. }, Outcome::Ok(_)) => Some(&[]),
        _ => None,
    }
}

#[test]
fn reads_of_lists_are_compared_with_every_append() {
    let mut source = Source::new(30);
    let mut tally = Tally::default();
    for _ in 0..50_000 {
        let history = lists(&mut source);
        let delta = *source.pick(&[0, 0, 3, 8]);
        let report = check(&Property::StaleReadBound { delta: Duration::from_millis(delta) }, &history);
        let mut stale = 0;
        let mut decided = 0;
        for element in 0..3 {
            let element = Value::from(element);
            let reads = || history.iter().filter_map(|read| Some((read, list(read)?)));
            let is_append = |operation: &&Operation| {
                is_ok(operation) && matches!(&operation.call, Call::Append { value, .. } if *value == element)
            };
            let appends = history.iter().filter(is_append).map(completion_index);
            let read_value =
                reads().filter(|(_, observed)| observed.contains(&element)).map(|(read, _)| completion_index(read));
            let Some(known) = appends.chain(read_value).min() else { continue };
            let late = || reads().filter(|(read, _)| is_late(known, read, delta));
            decided += u64::from(late().next().is_some());
            stale += u64::from(late().any(|(_, observed)| !observed.contains(&element)));
        }
        assert_counts(&report, (stale, decided), delta, &history);
        if stale > 0 {
            assert!(check_append(&history, &Options::default()).unwrap().verdict.is_invalid(), "{history:#?}");
        }
        tally.add(&report);
    }
    tally.assert_at_least(5_000);
}

#[test]
fn a_read_need_not_return_a_failed_write() {
    let write = Call::Write { key: "x".into(), value: 1.into() };
    let read = Call::Read { key: "x".into() };
    let history = [
        operation(0, write, Outcome::Fail("refused".into()), 0, 1),
        operation(1, read, Outcome::Ok(Returned::Value(Value::Nil)), 2, 3),
    ];
    assert!(is_failed(&history[0]));
    assert_eq!(check(&Property::StaleReadBound { delta: Duration::ZERO }, &history).verdict.name(), "unknown");
}
