//! The verifier refutes evidence that is almost right.

use std::time::Duration;

use rashomon_checker::catalog::Model;
use rashomon_checker::models::{HistoryModel, KeyValue, Register, check_history};
use rashomon_checker::transactions::{
    Consistency, Event, LinkReason, Precedes, ProofLink, ProofReason, ProofStep, TransactionCertificate,
};
use rashomon_checker::verify::{Verification, verify_history, verify_sequential, verify_transactions};
use rashomon_checker::{Options, Verdict};
use rashomon_history::Value;

use crate::catalog::{in_turn, transactions};
use crate::histories::recorded;
use crate::verify::witness;

/// Whether the verifier accepts a certificate as the proof of a violation.
fn proves(certificate: TransactionCertificate, level: Consistency, completions: &str) -> bool {
    let mut report = transactions(Model::RwRegister, &in_turn("ok write x 1"));
    (report.verdict, report.consistency, report.certificate) = (Verdict::INVALID, level, Some(certificate));
    verify_transactions(&in_turn(completions), &Value::Nil, &report, Duration::MAX) == Some(Verification::Verified)
}

fn link(from: usize, to: usize, because: LinkReason) -> ProofLink {
    let commit = |position| Event { position, is_snapshot: false };
    ProofLink { earlier: commit(from), later: commit(to), because }
}

fn proof(reason: ProofReason) -> TransactionCertificate {
    TransactionCertificate::Contradiction(vec![ProofStep { statements: Vec::new(), reason }])
}

#[test]
fn every_link_of_a_cycle_must_hold() {
    let closes = |because, observed: &str| {
        let cycle = ProofReason::Cycle(vec![link(0, 1, LinkReason::Realtime), link(1, 0, because)]);
        proves(proof(cycle), Consistency::default(), &format!("ok append x 1; ok append x 2; ok read x {observed}"))
    };
    let x = || "x".into();
    assert!(closes(LinkReason::Appended(x()), "[2,1]"));
    for because in [
        LinkReason::Appended(x()),
        LinkReason::Read(x()),
        LinkReason::Replaced(x()),
        LinkReason::Process,
        LinkReason::Realtime,
        LinkReason::Snapshot,
    ] {
        assert!(!closes(because.clone(), "[1,2]"), "{because:?}");
    }
}

#[test]
fn no_commit_precedes_itself() {
    for because in [LinkReason::Process, LinkReason::Realtime, LinkReason::Snapshot, LinkReason::Assumed] {
        let cycle = proof(ProofReason::Cycle(vec![link(0, 0, because.clone())]));
        assert!(!proves(cycle, Consistency::default(), "ok write x 1"), "{because:?}");
    }
}

#[test]
fn read_atomic_makes_only_writers_visible_that_were_read() {
    for (observed, expected) in [("[1]", true), ("[]", false)] {
        let history = format!(
            r#"ok txn - [["append","x",1],["append","y",1],["append","z",1]];
               ok txn - [["r","x",[]],["r","y",{observed}],["append","z",2]]; ok read z [1,2]"#
        );
        let path = vec![link(0, 1, LinkReason::Appended("z".into()))];
        let reason = ProofReason::Overwritten { reader: 1, key: "x".into(), source: None, other: 0, path };
        assert_eq!(proves(proof(reason), Consistency::ReadAtomic, &history), expected);
    }
}

#[test]
fn reads_are_compared_with_the_order_inside_a_transaction() {
    let is_impossible = |history| proves(TransactionCertificate::Reads(vec![0]), Consistency::ReadCommitted, history);
    assert!(!is_impossible(r#"ok txn - [["w","x",1],["r","x",1],["w","x",2]]"#));
    assert!(is_impossible(r#"ok txn - [["append","x",1],["append","x",2]]; ok read x [2,1]"#));
}

fn is_witness(model: &impl HistoryModel, positions: Vec<usize>, completions: &str) -> bool {
    let verdict = Verdict::Invalid(witness(positions));
    verify_history(model, &in_turn(completions), &verdict, Duration::MAX) == Some(Verification::Verified)
}

#[test]
fn a_delete_outside_of_the_witness_explains_an_empty_read() {
    assert!(is_witness(&Register::default(), vec![0, 2], "ok write x 1; fail delete x; ok read x null"));
    assert!(!is_witness(&Register::default(), vec![0, 2], "ok write x 1; ok delete x; ok read x null"));
}

#[test]
fn a_text_that_contains_an_append_does_not_miss_it() {
    assert!(is_witness(&KeyValue::default(), vec![0, 1], r#"ok append x "a"; ok read x """#));
    assert!(!is_witness(&KeyValue::default(), vec![0, 1], r#"ok append x "a"; ok read x "a""#));
}

#[test]
fn the_verifier_stops_at_its_time_limit() {
    let model = Register::default();
    let history = in_turn(&["ok read x null"; 40].join(";"));
    let verdict = check_history(&model, &history, &Options::default()).unwrap().verdict;
    assert_eq!(verify_history(&model, &history, &verdict, Duration::ZERO), Some(Verification::OutOfTime));
}

#[test]
fn a_missed_append_is_verified_without_trying_all_orders() {
    let history = r#"info append x "a";"#.repeat(24) + r#"ok append x "b"; ok read x "a""#;
    assert!(is_witness(&KeyValue::default(), vec![24, 25], &history));
}

#[test]
fn a_later_write_of_another_process_refutes_a_sequential_witness() {
    let history = recorded(&("0 invoke read x\n0 ok read x 1\n".repeat(2) + "1 invoke write x 1\n1 ok write x 1"));
    let verdict = Verdict::Invalid(witness(vec![0, 1, 2]));
    let verification = verify_sequential(&Register::default(), &history, &verdict, Duration::MAX);
    assert!(matches!(verification, Some(Verification::Refuted { .. })), "{verification:?}");
}

#[test]
fn a_read_proves_an_unknown_write_only_if_the_value_is_unique() {
    for (other, expected) in [(2, true), (1, false)] {
        let history = format!("info write y 1; ok write y {other}; ok read y 1; ok read x 1; ok write x 1");
        // The first step says that one write of y precedes the other. For this, both must have taken effect.
        let either = vec![link(0, 1, LinkReason::Assumed), link(1, 0, LinkReason::Assumed)];
        let statements = either.iter().map(|link| Precedes { earlier: link.earlier, later: link.later }).collect();
        let cycle = vec![link(3, 4, LinkReason::Realtime), link(4, 3, LinkReason::Read("x".into()))];
        let steps = vec![
            ProofStep { statements, reason: ProofReason::Cycle(either) },
            ProofStep { statements: Vec::new(), reason: ProofReason::Cycle(cycle) },
        ];
        assert_eq!(proves(TransactionCertificate::Contradiction(steps), Consistency::default(), &history), expected);
    }
}
