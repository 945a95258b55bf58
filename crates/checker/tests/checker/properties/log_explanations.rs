//! Tests of the reports on logs, sessions, bounds and forks, as people read them.

use std::time::Duration;

use rashomon_checker::properties::{AnomalyKind, Property, PropertyReport};
use rashomon_checker::{Options, UnknownReason, Verdict};
use rashomon_history::{Call, MicroOp, Operation, Outcome, ReadValue, Record, Returned, Value};

use super::histories::{check, count, operation};

/// Consecutive operations by the given processes.
fn in_turn(calls: &[(u64, Call, Returned)]) -> Vec<Operation> {
    let one = |(index, (process, call, returned)): (usize, &(u64, Call, Returned))| {
        let invoked = 2 * index as u64;
        operation(*process, call.clone(), Outcome::Ok(returned.clone()), invoked, invoked + 1)
    };
    calls.iter().enumerate().map(one).collect()
}

fn write(process: u64, value: i64) -> (u64, Call, Returned) {
    (process, Call::Write { key: "x".into(), value: value.into() }, Returned::Done)
}

fn read(process: u64, value: impl Into<Value>) -> (u64, Call, Returned) {
    (process, Call::Read { key: "x".into() }, Returned::Value(value.into()))
}

fn versioned((process, call, returned): (u64, Call, Returned), version: u64) -> (u64, Call, Returned) {
    (process, call, returned.with_version(version))
}

fn append(process: u64, value: i64) -> (u64, Call, Returned) {
    (process, Call::Append { key: "l".into(), value: value.into() }, Returned::Done)
}

fn read_list(process: u64, values: &[i64]) -> (u64, Call, Returned) {
    let values = values.iter().copied().map(Value::from).collect();
    (process, Call::Read { key: "l".into() }, Returned::List(values))
}

fn send(process: u64, value: i64, offset: u64) -> (u64, Call, Returned) {
    (process, Call::Send { key: "k".into(), value: value.into() }, Returned::Offset(offset))
}

fn poll(process: u64, records: &[(u64, i64)]) -> (u64, Call, Returned) {
    let record = |(offset, value): &(u64, i64)| Record { key: "k".into(), offset: *offset, value: (*value).into() };
    (process, Call::Poll { keys: vec!["k".into()] }, Returned::Records(records.iter().map(record).collect()))
}

fn reported(report: &PropertyReport) -> Vec<(AnomalyKind, Vec<usize>)> {
    let positions =
        |operations: &[rashomon_checker::WitnessOperation]| operations.iter().map(|one| one.position).collect();
    report.anomalies.iter().map(|anomaly| (anomaly.kind, positions(&anomaly.operations))).collect()
}

#[test]
fn a_decreasing_version_is_reported_with_its_source() {
    let history = in_turn(&[versioned(read(1, 7), 5), versioned(read(1, 6), 4), versioned(read(2, 6), 4)]);
    let report = check(&Property::Monotonic { values: false }, &history);
    assert_eq!(reported(&report), [(AnomalyKind::NonMonotonic, vec![0, 1])]);
    assert_eq!(
        report.anomalies[0].explanation,
        "process 1 read 7 from x (version 5), from 0.000 s to 0.001 s; then process 1 read 6 from x (version 4), from \
         0.002 s to 0.003 s: the version went down from 5 to 4."
    );
}

#[test]
fn each_session_guarantee_is_reported_by_its_name() {
    let history = in_turn(&[append(1, 1), append(2, 2), read_list(3, &[1, 2]), read_list(2, &[1]), read_list(3, &[])]);
    let report = check(&Property::Session, &history);
    assert_eq!(
        reported(&report),
        [(AnomalyKind::ReadYourWrites, vec![1, 3]), (AnomalyKind::MonotonicReads, vec![2, 4])]
    );
    assert_eq!(
        report.anomalies[0].explanation,
        "process 2 appended 2 to l, from 0.002 s to 0.003 s; then process 2 read [1] from l, from 0.006 s to 0.007 s: \
         version 1 of l after version 2."
    );
    let history = in_turn(&[append(1, 1), append(1, 2), read_list(2, &[2, 1])]);
    assert_eq!(reported(&check(&Property::Session, &history)), [(AnomalyKind::MonotonicWrites, vec![0, 1])]);
    let history = in_turn(&[append(1, 1), read_list(2, &[1]), append(2, 2)]);
    assert!(check(&Property::Session, &history).verdict.is_valid());
    let history = in_turn(&[append(1, 1), read_list(1, &[])]);
    let report = check(&Property::Session, &history);
    assert!(report.anomalies[0].explanation.ends_with(": without what the process had put there."), "{report:#?}");
}

#[test]
fn a_write_without_a_later_version_is_undecided() {
    let report = check(&Property::Session, &in_turn(&[write(1, 1), read(1, 1)]));
    let Verdict::Unknown { reason: UnknownReason::Undecided { reason: detail }, .. } = &report.verdict else {
        panic!("{report:#?}")
    };
    assert_eq!(detail, "the order of versions is not known for 1 of 1 objects, x among them");
}

#[test]
fn a_value_with_two_versions_proves_nothing() {
    let seven = [write(1, 7), versioned(read(2, 7), 5), versioned(read(2, 7), 6)];
    let mut calls = seven.to_vec();
    calls.extend([versioned(read(3, 9), 7), read(3, 7)]);
    assert!(check(&Property::Session, &in_turn(&calls)).verdict.is_valid());
    calls.remove(2);
    let report = check(&Property::Session, &in_turn(&calls));
    assert_eq!(reported(&report), [(AnomalyKind::MonotonicReads, vec![2, 3])]);

    let twice = [append(1, 1), append(2, 2), read_list(3, &[1, 2, 1]), read_list(1, &[1, 2])];
    assert!(!check(&Property::Session, &in_turn(&twice)).verdict.is_invalid());
    let once = [append(1, 1), append(2, 2), read_list(3, &[2, 1]), read_list(1, &[2])];
    assert!(check(&Property::Session, &in_turn(&once)).verdict.is_invalid());
}

#[test]
fn a_read_is_stale_after_the_staleness_bound() {
    let history = in_turn(&[write(1, 1), write(2, 2), read(3, 1), read(3, 1)]);
    let check_with_bound =
        |delta_ms: u64| check(&Property::StaleReadBound { delta: Duration::from_millis(delta_ms) }, &history);
    assert_eq!(
        reported(&check_with_bound(0)),
        [(AnomalyKind::Stale, vec![0, 1, 2]), (AnomalyKind::Stale, vec![0, 1, 3])]
    );
    let report = check_with_bound(2);
    assert_eq!(reported(&report), [(AnomalyKind::Stale, vec![0, 1, 3])]);
    assert_eq!(
        report.anomalies[0].explanation,
        "process 3 read 1 from x, from 0.006 s to 0.007 s, 3.00 ms after this was over: process 2 wrote 2 to x, from 0.002 s \
         to 0.003 s. What it saw was older: process 1 wrote 1 to x, from 0.000 s to 0.001 s."
    );
    assert!(check_with_bound(4).verdict.is_valid());
    assert!(matches!(check_with_bound(6).verdict, Verdict::Unknown { .. }));
}

#[test]
fn a_record_that_all_polls_went_past_is_lost() {
    let history = in_turn(&[send(1, 10, 0), send(1, 11, 1), send(1, 12, 2), poll(2, &[(0, 10)]), poll(2, &[(2, 12)])]);
    let report = check(&Property::Log, &history);
    assert_eq!(reported(&report), [(AnomalyKind::Lost, vec![1, 4]), (AnomalyKind::PollSkip, vec![1, 3, 4])]);
    assert_eq!(
        report.anomalies[0].explanation,
        "process 1 sent 11 to offset 1 of k, from 0.002 s to 0.003 s. No poll returned this record, although process 2 \
         polled 12 from offset 2 of k, from 0.008 s to 0.009 s."
    );
    // A process that assigns itself logs again starts at their beginning.
    let assign = (2, Call::Assign { keys: vec!["k".into()] }, Returned::Done);
    let mut calls = vec![send(1, 10, 0), send(1, 11, 1), poll(2, &[(0, 10), (1, 11)]), assign, poll(2, &[(0, 10)])];
    assert!(check(&Property::Log, &in_turn(&calls)).verdict.is_valid());
    calls.remove(3);
    let report = check(&Property::Log, &in_turn(&calls));
    assert_eq!(reported(&report), [(AnomalyKind::NonmonotonicPoll, vec![2, 3])]);
}

#[test]
fn a_record_that_was_sent_after_the_last_poll_is_not_lost() {
    let history = in_turn(&[send(1, 10, 0), poll(2, &[(0, 10)]), send(1, 11, 1)]);
    let report = check(&Property::Log, &history);
    assert!(report.verdict.is_valid() && report.anomalies.is_empty());
    assert_eq!((report.allowed[0].kind, count(&report, "unseen")), (AnomalyKind::Unseen, 1));
}

#[test]
fn two_values_at_one_offset_are_reported_with_both_operations() {
    let history = in_turn(&[send(1, 10, 0), poll(2, &[(0, 99)])]);
    let report = check(&Property::Log, &history);
    let kinds: Vec<AnomalyKind> = report.anomalies.iter().map(|anomaly| anomaly.kind).collect();
    assert_eq!(kinds, [AnomalyKind::Unexpected, AnomalyKind::InconsistentOffset]);
    assert_eq!(
        report.anomalies[1].explanation,
        "Offset 0 of k has two values: process 1 sent 10 to offset 0 of k, from 0.000 s to 0.001 s; but process 2 \
         polled 99 from offset 0 of k, from 0.002 s to 0.003 s."
    );
}

#[test]
fn a_long_fork_is_reported_with_both_writes() {
    let write = |process: u64, key: &str| {
        let ops = vec![MicroOp::Write { key: key.into(), value: 1.into() }];
        (process, Call::Txn { ops: ops.clone() }, Returned::Txn(ops))
    };
    let reads = |process: u64, x: Option<i64>, y: Option<i64>| {
        let ops = |shows: bool| {
            let read = |(key, value): (&str, Option<i64>)| {
                let observed = ReadValue::Value(value.map_or(Value::Nil, Value::from));
                MicroOp::Read { key: key.into(), observed: shows.then_some(observed) }
            };
            [("x", x), ("y", y)].map(read).to_vec()
        };
        (process, Call::Txn { ops: ops(false) }, Returned::Txn(ops(true)))
    };
    let history = in_turn(&[write(1, "x"), write(2, "y"), reads(3, Some(1), None), reads(4, None, Some(1))]);
    let report = check(&Property::LongFork, &history);
    assert_eq!(reported(&report), [(AnomalyKind::LongFork, vec![0, 1, 2, 3])]);
    assert_eq!(
        report.anomalies[0].explanation,
        "process 3 committed read x: 1, read y: nil, from 0.004 s to 0.005 s and saw what process 1 committed write x = 1, \
         but not what process 2 committed write y = 1; process 4 committed read x: nil, read y: 1, from 0.006 s to 0.007 s \
         and saw what process 2 committed write y = 1, but not what process 1 committed write x = 1."
    );
}

#[test]
fn budgets_are_respected_and_named_in_the_result() {
    let calls: Vec<_> = (0..20_000).map(|value| append(value as u64 % 5, value)).collect();
    let history = in_turn(&calls);
    let property = Property::StaleReadBound { delta: Duration::ZERO };
    let late = Options { time_budget: Some(Duration::ZERO), ..Options::default() };
    let report = property.check(&history, &late).unwrap();
    assert_eq!(report.verdict, Verdict::unknown(UnknownReason::TimeBudget, ()));
    let small = Options { memory_budget_bytes: Some(300_000), ..Options::default() };
    let report = property.check(&history, &small).unwrap();
    assert_eq!(report.verdict, Verdict::unknown(UnknownReason::MemoryBudget, ()));
}
