//! Compares the checker with brute force.

use std::collections::{BTreeMap, BTreeSet};

use rashomon_checker::Verdict;
use rashomon_checker::transactions::{AnomalyKind, Consistency, Order, TransactionOptions, TransactionReport, check};
use rashomon_history::MicroOp;

use super::brute::{cycles, is_serializable};
use super::random::{Small, Workload, forks, history, pack, repeat_values};
use crate::source::Source;

const LEVELS: [(Consistency, Order); 3] = [
    (Consistency::Serializable, Order::Data),
    (Consistency::StrongSessionSerializable, Order::Process),
    (Consistency::StrictSerializable, Order::Realtime),
];

fn lines(transactions: &[Small]) -> String {
    transactions.iter().map(|small| format!("{small:?}\n")).collect()
}

fn report(transactions: &[Small], consistency: Consistency) -> TransactionReport {
    check(&pack(transactions), &TransactionOptions { consistency, ..TransactionOptions::default() })
}

/// Compares verdicts with brute force on random histories, after `change` was applied to them.
fn compare(seed: u64, rounds: usize, workload: Workload, change: fn(&mut [Small])) {
    let mut source = Source::new(seed);
    let mut legal = 0;
    let mut illegal = 0;
    for round in 0..rounds {
        let mut transactions = history(&mut source, workload, 4);
        change(&mut transactions);
        let (consistency, order) = LEVELS[round % LEVELS.len()];
        let report = report(&transactions, consistency);
        let is_legal = is_serializable(&transactions, order);
        let wanted = if is_legal { Verdict::VALID } else { Verdict::INVALID };
        assert_eq!(report.verdict, wanted, "{consistency}: {report:?}\n{}", lines(&transactions));
        if is_legal { legal += 1 } else { illegal += 1 }
    }
    eprintln!("{workload:?}: {legal} legal, {illegal} illegal");
    assert!(legal > rounds / 5 && illegal > rounds / 8, "{legal} legal and {illegal} illegal");
}

#[test]
fn list_verdicts_agree_with_brute_force() {
    compare(1, 200_000, Workload::Lists, |_| {});
}

#[test]
fn verdicts_for_registers_read_before_writing_agree_with_brute_force() {
    compare(2, 100_000, Workload::ReplacedRegisters, |_| {});
}

#[test]
fn register_verdicts_agree_with_brute_force() {
    compare(3, 100_000, Workload::Registers, |_| {});
}

#[test]
fn verdicts_for_repeated_values_agree_with_brute_force() {
    compare(6, 50_000, Workload::Registers, repeat_values);
}

#[test]
fn real_time_verdicts_for_single_registers_agree_with_brute_force() {
    let mut source = Source::new(5);
    let mut legal = 0;
    let mut illegal = 0;
    while legal + illegal < 200_000 {
        let mut transactions = history(&mut source, Workload::Registers, 4);
        for small in &mut transactions {
            small.micro_ops.retain(|micro_op| match micro_op {
                MicroOp::ReadRange { .. } => unreachable!("no ranges are generated"),
                MicroOp::Read { key, .. } | MicroOp::Write { key, .. } | MicroOp::Append { key, .. } => {
                    key.as_str() == "x"
                }
            });
        }
        let report = report(&transactions, Consistency::StrictSerializable);
        let is_legal = is_serializable(&transactions, Order::Realtime);
        let wanted = if is_legal { Verdict::VALID } else { Verdict::INVALID };
        assert_eq!(report.verdict, wanted, "{report:?}\n{}", lines(&transactions));
        if is_legal { legal += 1 } else { illegal += 1 }
    }
    eprintln!("{legal} legal, {illegal} illegal");
    assert!(illegal > 25_000, "only {illegal} illegal");
}

#[test]
fn cycles_of_lists_agree_with_brute_force() {
    let mut source = Source::new(4);
    let mut observed: BTreeMap<&str, usize> = std::collections::BTreeMap::new();
    let mut compared = 0;
    for round in 0..53_750 {
        let transactions = match round % 3 {
            0 => forks(&mut source),
            round => history(&mut source, Workload::Lists, 2 * round),
        };
        let report = report(&transactions, Consistency::StrictSerializable);
        let kinds: Vec<AnomalyKind> = report.counts.iter().map(|count| count.kind).collect();
        let is_odd = |kind: &AnomalyKind| {
            matches!(
                kind,
                AnomalyKind::NeverWritten
                    | AnomalyKind::DuplicateElements
                    | AnomalyKind::IncompatibleOrder
                    | AnomalyKind::AbortedRead
            )
        };
        if kinds.iter().any(is_odd) {
            continue;
        }
        compared += 1;
        let found: BTreeSet<AnomalyKind> =
            kinds.into_iter().filter(|kind| matches!(kind, AnomalyKind::Cycle(..))).collect();
        let wanted = cycles(&transactions);
        assert_eq!(closure(&found), closure(&wanted), "{report:?}\n{}", lines(&transactions));
        for kind in found {
            *observed.entry(kind.name()).or_default() += 1;
        }
    }
    eprintln!("{compared} compared: {observed:?}");
    assert!(compared >= 50_000, "only {compared}");
    assert!(observed.len() >= 14, "{observed:?}");
}

fn closure(kinds: &BTreeSet<AnomalyKind>) -> BTreeSet<AnomalyKind> {
    let all = Order::ALL.into_iter().flat_map(|order| {
        rashomon_checker::transactions::CycleClass::ALL.map(|class| AnomalyKind::Cycle(class, order))
    });
    all.filter(|implied| kinds.iter().any(|kind| kind.implies(*implied))).collect()
}
