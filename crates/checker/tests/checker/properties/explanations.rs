//! Tests of the reports on properties, as people read them.

use rashomon_checker::properties::{AnomalyKind, BankRules, MAX_LISTED, Property};
use rashomon_checker::{CheckError, Options, Verdict};
use rashomon_history::{Call, Key, Operation, Outcome, Returned, Value};

use super::histories::{check, count, operation, positions};

/// Consecutive operations, each by its own process.
fn in_turn(calls: &[(Call, Outcome)]) -> Vec<Operation> {
    let one = |(index, (call, outcome)): (usize, &(Call, Outcome))| {
        operation(index as u64, call.clone(), outcome.clone(), 2 * index as u64, 2 * index as u64 + 1)
    };
    calls.iter().enumerate().map(one).collect()
}

fn ok(returned: Returned) -> Outcome {
    Outcome::Ok(returned)
}

fn add(value: i64) -> (Call, Outcome) {
    (Call::Add { key: "s".into(), value: value.into() }, ok(Returned::Done))
}

fn read(values: &[i64]) -> (Call, Outcome) {
    (Call::Read { key: "s".into() }, ok(Returned::List(values.iter().copied().map(Value::from).collect())))
}

#[test]
fn a_lost_element_is_reported_with_the_read_that_missed_it() {
    let history = in_turn(&[add(7), read(&[7]), add(8), read(&[8])]);
    let report = check(&Property::SetFull { linearizable: false }, &history);
    assert!(report.verdict.is_invalid());
    assert_eq!((report.anomalies.len(), report.anomalies[0].kind), (1, AnomalyKind::Lost));
    assert_eq!(report.anomalies[0].object.as_deref(), Some("s"));
    assert_eq!(positions(&report), [0, 3]);
    assert_eq!(
        report.anomalies[0].explanation,
        "process 0 added 7 to s, from 0.000 s to 0.001 s; but process 3 read [8] from s, from 0.006 s to 0.007 s, without \
         7. The last that saw it: process 1 read [7] from s, from 0.002 s to 0.003 s."
    );
    let json = serde_json::to_value(&report).unwrap();
    assert_eq!((&json["property"], &json["verdict"]), (&"set-full".into(), &"invalid".into()));
    assert_eq!(json["anomalies"][0]["kind"], "lost");
    assert_eq!(json["counts"]["lost"], 1);
}

#[test]
fn an_element_is_only_lost_if_no_final_read_has_it() {
    // The results of two final reads, their nodes, and the numbers of lost and of not replicated elements.
    for (reads, nodes, expected) in [
        ([read(&[7, 8]), read(&[7])], [Some("n1"), Some("n2")], [0, 1]),
        ([read(&[7]), read(&[7, 8])], [Some("n1"), Some("n2")], [0, 1]),
        ([read(&[7]), read(&[])], [Some("n1"), Some("n2")], [1, 1]),
        ([read(&[7]), read(&[7, 8])], [Some("n1"), Some("n1")], [0, 0]),
        ([read(&[7, 8]), read(&[7])], [None, None], [0, 1]),
        ([read(&[7]), read(&[7, 8])], [None, None], [0, 0]),
    ] {
        let mut history = in_turn(&[[add(7), add(8)], reads].concat());
        for (read, node) in history[2..].iter_mut().zip(nodes) {
            read.is_final = true;
            read.node = node.map(Into::into);
        }
        let report = check(&Property::SetFull { linearizable: false }, &history);
        assert_eq!([count(&report, "lost"), count(&report, "not-replicated")], expected, "{report:?}");
        assert_eq!(report.verdict.is_valid(), expected == [0, 0]);
        assert_eq!(report.damage.is_some_and(|damage| damage.is_loss()), expected[0] > 0);
    }
}

#[test]
fn without_final_reads_an_element_that_a_node_still_has_is_not_called_lost() {
    for (nodes, expected) in [(["n1", "n2", "n2"], [0, 1]), (["n1", "n2", "n1"], [1, 0]), (["n1", "n1", "n1"], [1, 0])]
    {
        let mut history = in_turn(&[add(7), read(&[7]), read(&[]), read(&[])]);
        for (read, node) in history[1..].iter_mut().zip(nodes) {
            read.node = Some(node.into());
        }
        let report = check(&Property::SetFull { linearizable: false }, &history);
        assert_eq!([count(&report, "lost"), count(&report, "not-replicated")], expected, "{report:?}");
        assert!(report.verdict.is_invalid());
    }
}

#[test]
fn a_stale_element_is_allowed_unless_the_set_must_be_linearizable() {
    let history = in_turn(&[add(7), read(&[]), read(&[7])]);
    let report = check(&Property::SetFull { linearizable: false }, &history);
    assert!(report.verdict.is_valid() && report.anomalies.is_empty());
    assert_eq!(report.allowed[0].kind, AnomalyKind::Stale);
    assert_eq!(report.statistics.latencies_ns["stable"].max, 1_000_000);
    assert_eq!(
        report.allowed[0].explanation,
        "process 0 added 7 to s, from 0.000 s to 0.001 s; but process 1 read [] from s, from 0.002 s to 0.003 s, without \
         7, 1.00 ms after it was known to be there; later it was there: process 2 read [7] from s, from 0.004 s to 0.005 s."
    );
    let report = check(&Property::SetFull { linearizable: true }, &history);
    assert!(report.verdict.is_invalid() && report.allowed.is_empty());
    assert_eq!(positions(&report), [0, 1]);
}

#[test]
fn anomalies_are_counted_beyond_those_that_are_reported() {
    let mut calls: Vec<_> = (0..100).map(add).collect();
    calls.push(read(&[]));
    let report = check(&Property::SetFull { linearizable: false }, &in_turn(&calls));
    assert_eq!((report.anomalies.len(), count(&report, "lost")), (MAX_LISTED, 100));
}

#[test]
fn a_value_of_a_queue_found_empty_is_lost() {
    let enqueue = |value: i64| (Call::Enqueue { key: "q".into(), value: value.into() }, ok(Returned::Done));
    let dequeue = |value: Value| (Call::Dequeue { key: "q".into() }, ok(Returned::Value(value)));
    let history = in_turn(&[enqueue(1), enqueue(2), dequeue(2.into()), dequeue(Value::Nil)]);
    let report = check(&Property::TotalQueue { exactly_once: false }, &history);
    assert_eq!(positions(&report), [0, 3]);
    assert_eq!(
        report.anomalies[0].explanation,
        "process 0 put 1 into q, from 0.000 s to 0.001 s; then process 3 found q empty, from 0.006 s to 0.007 s. Nobody \
         ever took it."
    );
    let report = check(&Property::TotalQueue { exactly_once: false }, &history[..3]);
    let Verdict::Unknown { reason, .. } = &report.verdict else { panic!("{report:#?}") };
    assert!(reason.to_string().starts_with("1 acknowledged values did not come out"), "{reason}");
}

#[test]
fn a_duplicate_of_a_queue_is_allowed_unless_each_value_must_come_once() {
    let value = Value::from(1);
    let dequeue = (Call::Dequeue { key: "q".into() }, ok(Returned::Value(value.clone())));
    let enqueue = (Call::Enqueue { key: "q".into(), value }, ok(Returned::Done));
    let history = in_turn(&[enqueue, dequeue.clone(), dequeue]);
    let report = check(&Property::TotalQueue { exactly_once: false }, &history);
    assert!(report.verdict.is_valid() && report.allowed[0].kind == AnomalyKind::Duplicated);
    let report = check(&Property::TotalQueue { exactly_once: true }, &history);
    assert_eq!(positions(&report), [0, 1, 2]);
    assert!(
        report.anomalies[0].explanation.starts_with("1 came out 2 times but was put in 1 times at most: process 0")
    );
}

#[test]
fn a_read_of_a_counter_is_reported_with_its_bounds() {
    let increment = |by: i64| (Call::Increment { key: "c".into(), by }, ok(Returned::Done));
    let read = |observed: i64| (Call::Read { key: "c".into() }, ok(Returned::Value(observed.into())));
    let report = check(&Property::CounterBounds, &in_turn(&[increment(3), read(2), increment(-1), read(5)]));
    let reported: Vec<&str> = report.anomalies.iter().map(|anomaly| anomaly.explanation.as_str()).collect();
    assert_eq!(
        reported,
        [
            "process 1 read 2 from c, from 0.002 s to 0.003 s, but what had been acknowledged before made at least 3.",
            "process 3 read 5 from c, from 0.006 s to 0.007 s, but all that had been asked for by then made at most 2.",
        ]
    );
}

#[test]
fn a_wrong_total_is_reported_with_a_read_of_the_right_total() {
    let map = |a: i64, b: i64| ok(Returned::Map(vec![("a".into(), a.into()), ("b".into(), b.into())]));
    let everything = || Call::Read { key: Key::from("") };
    let transfer = (Call::Transfer { from: "a".into(), to: "b".into(), amount: 5 }, ok(Returned::Done));
    let history = in_turn(&[(everything(), map(10, 0)), transfer, (everything(), map(5, 0))]);
    let report = check(&Property::Bank(BankRules::default()), &history);
    assert_eq!(positions(&report), [0, 2]);
    assert_eq!(
        report.anomalies[0].explanation,
        "process 2 read {a: 5, b: 0}, from 0.004 s to 0.005 s, which makes 5 in all; another read makes 10: process 0 read \
         {a: 10, b: 0}, from 0.000 s to 0.001 s."
    );
}

#[test]
fn a_duplicate_identifier_is_reported_with_both_operations() {
    let generate = |id: i64| (Call::Generate { key: "".into() }, ok(Returned::Value(id.into())));
    let report = check(&Property::UniqueIds, &in_turn(&[generate(1), generate(2), generate(1)]));
    assert_eq!(positions(&report), [0, 2]);
}

#[test]
fn a_property_rejects_calls_that_it_does_not_support() {
    let history = in_turn(&[(Call::Dequeue { key: "q".into() }, ok(Returned::Value(1.into())))]);
    for property in Property::all() {
        if matches!(property, Property::TotalQueue { .. }) || property.known_calls() == "all calls" {
            continue;
        }
        let error = property.check(&history, &Options::default()).unwrap_err();
        let CheckError::NotOfTheModel { position: 0, model, .. } = error else { panic!("{error}") };
        assert_eq!(model, property.name());
    }
}

#[test]
fn nothing_is_decided_on_an_empty_history() {
    for property in Property::all() {
        let report = check(&property, &[]);
        assert!(matches!(report.verdict, Verdict::Unknown { .. }), "{report:#?}");
    }
}
