//! Verdicts on transactions at every level: compares them with exact verdicts, and verifies the evidence for each one.

use std::collections::BTreeMap;
use std::fs;
use std::time::Duration;

use rashomon_checker::Verdict;
use rashomon_checker::transactions::{
    Consistency, Event, Transaction, TransactionCertificate, TransactionOptions, TransactionOutcome, TransactionReport,
    check_transactions,
};
use rashomon_checker::verify::{Verification, verify_transactions};
use rashomon_history::{
    Call, MicroOp, Operation, Outcome, ProcessId, ReadValue, Returned, Value, parse_history, read_history,
};
use rashomon_testing::histories;

use super::random::{Small, Workload, history, repeat_values};
use crate::source::Source;

/// Checks the history, and verifies the evidence for the verdict.
fn checked(operations: &[Operation], initial: &Value, consistency: Consistency) -> TransactionReport {
    let options = TransactionOptions { consistency, ..TransactionOptions::default() };
    let report = check_transactions(operations, initial, &options).expect("transactions");
    let verification = verify_transactions(operations, initial, &report, Duration::from_secs(60));
    assert_eq!(verification, Some(Verification::Verified), "{consistency}: {report:#?} of {operations:#?}");
    report
}

#[test]
fn histories_with_exact_verdicts_get_them_at_every_level() {
    let folder = histories("transactions");
    let text = fs::read_to_string(folder.join("expected.json")).unwrap();
    let expected: BTreeMap<String, BTreeMap<String, String>> = serde_json::from_str(&text).unwrap();
    assert!(expected.len() > 300);
    for (name, levels) in &expected {
        let history = read_history(&folder.join("corpus").join(name)).unwrap();
        for (level, right) in levels {
            let report = checked(history.operations(), &Value::Nil, level.parse().unwrap());
            assert_eq!(report.verdict.is_valid(), right == "valid", "{name} {level}");
        }
    }
}

#[test]
fn registers_begin_with_the_initial_value() {
    let text = r#"
{"time":0,"process":0,"type":"invoke","f":"txn","value":[["r","x",null],["w","y",1]]}
{"time":5,"process":0,"type":"ok","f":"txn","value":[["r","x",0],["w","y",1]]}
{"time":6,"process":1,"type":"invoke","f":"txn","value":[["r","y",null],["w","x",7]]}
{"time":9,"process":1,"type":"ok","f":"txn","value":[["r","y",1],["w","x",7]]}
"#;
    let history = parse_history("history.jsonl".as_ref(), text.trim_start().as_bytes()).unwrap();
    let verdict = |initial| checked(history.operations(), &initial, Consistency::StrictSerializable).verdict;
    assert_eq!(verdict(Value::Int(0)), Verdict::VALID);
    assert_eq!(verdict(Value::Nil), Verdict::INVALID);
    assert_eq!(verdict(Value::Int(3)), Verdict::INVALID);
}

#[test]
fn evidence_that_proves_nothing_is_refuted() {
    let text = r#"
{"time":0,"process":0,"type":"invoke","f":"txn","value":[["w","x",1]]}
{"time":5,"process":0,"type":"ok","f":"txn","value":[["w","x",1]]}
{"time":6,"process":1,"type":"invoke","f":"txn","value":[["r","x",null]]}
{"time":9,"process":1,"type":"ok","f":"txn","value":[["r","x",1]]}
"#;
    let history = parse_history("history.jsonl".as_ref(), text.trim_start().as_bytes()).unwrap();
    let report = checked(history.operations(), &Value::Nil, Consistency::StrictSerializable);
    let event = |position| Event { position, is_snapshot: false };
    for wrong in [
        TransactionCertificate::Order(vec![event(1), event(0)]),
        TransactionCertificate::Order(vec![event(0)]),
        TransactionCertificate::Order(vec![event(0), event(1), event(1)]),
        TransactionCertificate::Reads(vec![0, 1]),
        TransactionCertificate::Contradiction(Vec::new()),
    ] {
        let claim = TransactionReport { certificate: Some(wrong.clone()), ..report.clone() };
        let verification = verify_transactions(history.operations(), &Value::Nil, &claim, Duration::from_secs(60));
        assert!(matches!(verification, Some(Verification::Refuted { .. })), "{wrong:?}: {verification:?}");
    }
}

#[test]
fn repeated_values_are_decided_with_evidence_at_every_level() {
    let mut source = Source::new(7);
    let mut verdicts = BTreeMap::new();
    for _ in 0..300 {
        let mut transactions = history(&mut source, Workload::Registers, 3);
        repeat_values(&mut transactions);
        let operations = recorded(&transactions);
        for consistency in Consistency::ALL {
            let report = checked(&operations, &Value::Nil, consistency);
            *verdicts.entry(report.verdict.is_valid()).or_insert(0) += 1;
        }
    }
    assert!(verdicts.values().all(|count| *count > 300), "{verdicts:?}");
}

#[test]
fn a_list_with_a_part_of_a_transaction_is_invalid_with_evidence() {
    let text = r#"
{"time":0,"process":0,"type":"invoke","f":"txn","value":[["append","x",1],["append","x",2]]}
{"time":1,"process":0,"type":"ok","f":"txn","value":[["append","x",1],["append","x",2]]}
{"time":2,"process":1,"type":"invoke","f":"txn","value":[["append","x",3]]}
{"time":3,"process":1,"type":"ok","f":"txn","value":[["append","x",3]]}
{"time":4,"process":1,"type":"invoke","f":"txn","value":[["r","x",null]]}
{"time":5,"process":1,"type":"ok","f":"txn","value":[["r","x",[1,3]]]}
"#;
    let history = parse_history("history.jsonl".as_ref(), text.trim_start().as_bytes()).unwrap();
    for consistency in Consistency::ALL {
        assert_eq!(checked(history.operations(), &Value::Nil, consistency).verdict, Verdict::INVALID);
    }
}

#[test]
fn an_element_that_no_read_returns_is_decided_with_evidence_at_every_level() {
    let mut source = Source::new(9);
    let mut verdicts = BTreeMap::new();
    for _ in 0..1500 {
        let mut transactions = history(&mut source, Workload::Lists, 3);
        let dropped = Value::from(1 + source.below(4) as i64);
        for micro_op in transactions.iter_mut().flat_map(|small| &mut small.micro_ops) {
            if let MicroOp::Read { observed: Some(ReadValue::List(elements)), .. } = micro_op {
                elements.retain(|element| *element != dropped);
            }
        }
        let operations = recorded(&transactions);
        for consistency in Consistency::ALL {
            let report = checked(&operations, &Value::Nil, consistency);
            *verdicts.entry(report.verdict.is_valid()).or_insert(0) += 1;
        }
    }
    assert!(verdicts.values().all(|count| *count > 1500), "{verdicts:?}");
}

/// The verifier does not use the checker's method. So if it accepted an order although the checker reports that there
/// is none, one of them would be wrong.
#[test]
fn no_order_satisfies_a_level_that_is_broken() {
    let mut source = Source::new(8);
    let mut refuted = 0;
    for round in 0..400 {
        let workload = if round % 2 == 0 { Workload::Registers } else { Workload::Lists };
        let mut transactions = history(&mut source, workload, 3);
        transactions.truncate(4);
        let operations = recorded(&transactions);
        for consistency in Consistency::ALL {
            let report = checked(&operations, &Value::Nil, consistency);
            if report.verdict.is_valid() {
                continue;
            }
            refuted += 1;
            let has_snapshots =
                consistency.implies(Consistency::Prefix) && !consistency.implies(Consistency::Serializable);
            let mut orders = Vec::new();
            add_orders(&operations, has_snapshots, &mut Vec::new(), &mut orders);
            for order in orders {
                let certificate = Some(TransactionCertificate::Order(order.clone()));
                let claim = TransactionReport { certificate, verdict: Verdict::VALID, ..report.clone() };
                let verification = verify_transactions(&operations, &Value::Nil, &claim, Duration::from_secs(60));
                assert!(
                    matches!(verification, Some(Verification::Refuted { .. })),
                    "{consistency}: {order:?} explains {transactions:#?}, but {report:#?}"
                );
            }
        }
    }
    assert!(refuted > 500, "only {refuted}");
}

/// Adds all orders that begin with `order`, with and without the transactions of unknown outcome.
fn add_orders(operations: &[Operation], has_snapshots: bool, order: &mut Vec<Event>, orders: &mut Vec<Vec<Event>>) {
    let is_in = |order: &[Event], position, is_snapshot| order.contains(&Event { position, is_snapshot });
    let is_open = |position: &usize| {
        !matches!(operations[*position].outcome, Outcome::Fail(_)) && !is_in(order, *position, false)
    };
    let open: Vec<usize> = (0..operations.len()).filter(is_open).collect();
    let is_committed = |position: &usize| matches!(operations[*position].outcome, Outcome::Ok(_));
    let has_started = |position: &usize| is_in(order, *position, true);
    if !open.iter().any(|position| is_committed(position) || has_started(position)) {
        orders.push(order.clone());
    }
    for position in open {
        order.push(Event { position, is_snapshot: has_snapshots && !is_in(order, position, true) });
        add_orders(operations, has_snapshots, order, orders);
        order.pop();
    }
}

fn recorded(transactions: &[Small]) -> Vec<Operation> {
    let operation = |small: &Small| {
        let Transaction { process, outcome, invoked, completed, .. } = small.transaction;
        let invocation = small.micro_ops.iter().map(|micro_op| match micro_op {
            MicroOp::ReadRange { .. } => unreachable!("no ranges are generated"),
            MicroOp::Read { key, .. } => MicroOp::Read { key: key.clone(), observed: None },
            MicroOp::Write { .. } | MicroOp::Append { .. } => micro_op.clone(),
        });
        let outcome = match outcome {
            TransactionOutcome::Committed => Outcome::Ok(Returned::Txn(small.micro_ops.clone())),
            TransactionOutcome::Aborted => Outcome::Fail(String::new()),
            TransactionOutcome::Unknown => Outcome::Info(String::new()),
        };
        Operation::new(ProcessId(process), Call::Txn { ops: invocation.collect() }, outcome, invoked, Some(completed))
    };
    transactions.iter().map(operation).collect()
}

/// Each of these histories once got a verdict that its evidence did not prove.
#[test]
fn repeated_elements_and_initial_values_have_evidence_at_every_level() {
    let committed = |transactions: &[&[MicroOp]]| {
        let small = |(position, micro_ops): (usize, &&[MicroOp])| {
            let process = position as u64;
            let invoked = 2 * position as u64;
            let outcome = TransactionOutcome::Committed;
            let transaction = Transaction { process, outcome, invoked, completed: invoked + 1, position };
            Small { transaction, micro_ops: micro_ops.to_vec() }
        };
        recorded(&transactions.iter().enumerate().map(small).collect::<Vec<_>>())
    };
    let append = |value: i64| MicroOp::Append { key: "x".into(), value: value.into() };
    let write = |value: i64| MicroOp::Write { key: "x".into(), value: value.into() };
    let read = |value: i64| MicroOp::Read { key: "x".into(), observed: Some(ReadValue::Value(value.into())) };
    let list = |values: &[i64]| {
        let observed = values.iter().map(|value| Value::from(*value)).collect();
        MicroOp::Read { key: "x".into(), observed: Some(ReadValue::List(observed)) }
    };
    let histories = [
        committed(&[&[append(1)], &[list(&[1]), append(2), append(1)]]),
        committed(&[&[append(1)], &[list(&[1]), append(1)]]),
        committed(&[&[append(1), append(1)], &[list(&[])]]),
        committed(&[&[append(1)], &[append(2), list(&[])]]),
        committed(&[&[write(0), write(0)], &[read(0)]]),
        committed(&[&[read(0), read(0), write(3)], &[read(3), write(0)]]),
    ];
    for operations in &histories {
        for consistency in Consistency::ALL {
            let options = TransactionOptions { consistency, ..TransactionOptions::default() };
            let report = check_transactions(operations, &Value::Int(0), &options).expect("transactions");
            let verification = verify_transactions(operations, &Value::Int(0), &report, Duration::from_secs(60));
            assert!(matches!(verification, None | Some(Verification::Verified)), "{consistency}: {report:#?}");
            let is_serial = !operations.iter().any(|one| format!("{one:?}").contains("List([])"));
            assert!(!is_serial || report.verdict != Verdict::INVALID, "{consistency}: {report:#?}");
        }
    }
}
