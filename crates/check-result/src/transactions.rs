//! Results of checks of transactions.

use rashomon_checker::Verdict as Checked;
use rashomon_checker::transactions::{AnomalyKind, Cycle, CycleClass, Order, TransactionAnomaly, TransactionReport};
use rashomon_history::{Operation, Outcome};
use rashomon_verdict::{self as report, Anomaly, CheckerReport, CycleEdge, Verdict};

use super::{CheckResult, HiddenLosses, NO_VERDICT, NO_VIOLATION, STALE_READ, partial_transaction, records};

pub(super) fn transactions(name: &str, report: &TransactionReport, operations: &[Operation]) -> CheckResult {
    // Anomalies that the consistency level allows are not errors of the system.
    let forbidden = || report.anomalies.iter().filter(|anomaly| anomaly.is_forbidden);
    let partial = partial_transaction::find_in(suspects(forbidden(), operations), operations);
    let partial_summary = partial.as_ref().map(|partial| partial.summary.clone());
    let others = forbidden().map(|anomaly| transaction_anomaly(anomaly, operations));
    let anomalies = Vec::from_iter(partial.into_iter().chain(others));
    let (verdict, reason) = match &report.verdict {
        Checked::Valid { .. } => (Verdict::Valid, String::new()),
        Checked::Invalid(()) => (Verdict::Invalid, broken_levels(report, anomalies.first())),
        Checked::Unknown { reason, proven, .. } => (Verdict::Unknown, format!("{}; {proven}", reason.with_advice())),
    };
    let summary = match &report.verdict {
        Checked::Valid { .. } => NO_VIOLATION.into(),
        Checked::Invalid(()) => {
            let first = partial_summary.or_else(|| forbidden().next().map(headline));
            first.unwrap_or_else(|| format!("the history is not {}", report.consistency))
        }
        Checked::Unknown { .. } => NO_VERDICT.into(),
    };
    CheckResult {
        summary,
        checker: CheckerReport {
            name: name.into(),
            consistency: Some(report.consistency.to_string()),
            verdict,
            algorithm: format!("dependency graph, {}", report.consistency),
            seconds: report.statistics.check_seconds,
            operations: report.statistics.transactions as u64,
            peak_memory_bytes: Some(report.statistics.peak_memory_bytes as u64),
            verified: None,
            reason,
        },
        failures: Vec::new(),
        hidden_losses: HiddenLosses::default(),
        missing_writes: Vec::new(),
        lacks_data: false,
        anomalies,
    }
}

/// The transactions that may only be visible in part: those of the first cycle, and interrupted ones of any cycle.
fn suspects<'a>(
    forbidden: impl Iterator<Item = &'a TransactionAnomaly>,
    operations: &'a [Operation],
) -> impl Iterator<Item = &'a Operation> {
    forbidden.enumerate().flat_map(move |(index, anomaly)| {
        // A cycle that needs the order in time may only show a stale read.
        let is_main_cycle = index == 0 && matches!(anomaly.kind, AnomalyKind::Cycle(_, Order::Data));
        let in_cycle = anomaly.cycle.iter().flat_map(|cycle| &cycle.transactions);
        let transactions = in_cycle.map(move |transaction| &operations[transaction.position]);
        transactions.filter(move |transaction| is_main_cycle || matches!(transaction.outcome, Outcome::Info(_)))
    })
}

fn headline(anomaly: &TransactionAnomaly) -> String {
    // These cycles contain a read that missed a write, and only exist because of the order in time.
    let is_stale = matches!(
        anomaly.kind,
        AnomalyKind::Cycle(
            CycleClass::GSingleItem | CycleClass::GNonadjacentItem | CycleClass::G2Item,
            Order::Process | Order::Realtime
        )
    );
    format!("{}{}", if is_stale { STALE_READ } else { "" }, sentence(anomaly))
}

fn sentence(anomaly: &TransactionAnomaly) -> String {
    match &anomaly.phantom {
        Some(phantom) if anomaly.kind == AnomalyKind::Internal => format!("phantom: {phantom}"),
        Some(phantom) => format!("phantom: {phantom}; {}", anomaly.kind.sentence()),
        None => anomaly.kind.sentence().into(),
    }
}

/// Adya's cycles without `-item` may include dependencies of range reads.
fn name(kind: AnomalyKind, has_phantom: bool) -> String {
    if has_phantom { kind.name().replace("-item", "") } else { kind.name().into() }
}

/// The first anomaly, and the weakest levels that all anomalies together rule out.
fn broken_levels(report: &TransactionReport, first: Option<&Anomaly>) -> String {
    let weaker = report.ruled_out.iter().filter(|level| **level != report.consistency);
    let weaker: Vec<&str> = weaker.map(|level| level.name()).collect();
    let mut text = first.map_or(String::new(), |anomaly| anomaly.explanation.clone());
    let has_phantom = report.anomalies.iter().any(|anomaly| anomaly.phantom.is_some());
    let counts: Vec<String> =
        report.counts.iter().map(|found| counted_kind(found.count, found.kind, has_phantom)).collect();
    text += &format!("\nFound: {}. So the history is not {}", counts.join(", "), report.consistency);
    text += &if weaker.is_empty() { ".".into() } else { format!(", and not even {}.", weaker.join(" or ")) };
    if let Some(unsearched) = &report.unsearched {
        text += &format!(
            "\nNot all was searched: {} components with {} transactions may hold further anomalies.",
            unsearched.components, unsearched.transactions
        );
    }
    text
}

/// `3 G2-item (write skew)`.
fn counted_kind(count: usize, kind: AnomalyKind, has_phantom: bool) -> String {
    let name = name(kind, has_phantom);
    let meaning = kind.meaning();
    if name.replace('-', " ") == meaning { format!("{count} {name}") } else { format!("{count} {name} ({meaning})") }
}

fn transaction_anomaly(anomaly: &TransactionAnomaly, operations: &[Operation]) -> Anomaly {
    Anomaly {
        kind: match (anomaly.kind, &anomaly.phantom) {
            // Predicate-many-preceders: two reads of one transaction found different sets of rows.
            (AnomalyKind::Internal, Some(_)) => "PMP".into(),
            (kind, phantom) => name(kind, phantom.is_some()),
        },
        summary: sentence(anomaly),
        key: anomaly.key.clone(),
        explanation: anomaly.explanation.clone(),
        operations: records(&anomaly.operations, operations),
        cycle: anomaly.cycle.as_ref().map(|cycle| cycle_for_report(cycle, operations)),
        ..Anomaly::default()
    }
}

fn cycle_for_report(cycle: &Cycle, operations: &[Operation]) -> report::Cycle {
    let transactions = cycle.transactions.iter().map(|transaction| (&operations[transaction.position]).into());
    let edges = cycle.edges.iter().map(|edge| CycleEdge {
        from: edge.from,
        to: edge.to,
        kind: edge.kind.to_string(),
        key: edge.key.clone(),
        reason: edge.reason.clone(),
    });
    report::Cycle { transactions: transactions.collect(), edges: edges.collect() }
}
