//! Results of checks of properties.

use std::collections::BTreeSet;

use rashomon_checker::properties::{AnomalyKind, PropertyAnomaly, PropertyReport};
use rashomon_checker::{Damage, Verdict as Checked};
use rashomon_history::Operation;
use rashomon_verdict::{Anomaly, CheckerReport, Missing, MissingStatus, Verdict};

use super::elements::first_read_after_loss;
use super::{CheckResult, HiddenLosses, NO_VERDICT, NO_VIOLATION, missing_between, records};

/// The violations are in order of time. `operations` are those that were checked, which may be derived from a part of `history`.
pub(super) fn property(report: &PropertyReport, operations: &[Operation], history: &[Operation]) -> CheckResult {
    let counted = |(what, count): (&_, &u64)| format!("{what} {count}");
    let counts: Vec<String> = report.counts.iter().filter(|(_, count)| **count > 0).map(counted).collect();
    let counts = counts.join(", ");
    let first = report.anomalies.first();
    let (verdict, summary, reason) = match &report.verdict {
        Checked::Valid { .. } => (Verdict::Valid, NO_VIOLATION.into(), counts),
        Checked::Invalid(()) => {
            let meaning = || first.map_or(String::new(), |anomaly| anomaly.kind.meaning().into());
            // A single violation is described by what happened.
            let damage = report.damage.as_ref().filter(|damage| !matches!(damage, Damage::Violations { count: 1, .. }));
            let summary = damage.map_or_else(meaning, ToString::to_string);
            let proof = first.map_or(String::new(), |anomaly| anomaly.explanation.clone());
            (Verdict::Invalid, summary, proof + &further_kinds(report))
        }
        Checked::Unknown { reason, .. } if counts.is_empty() => {
            (Verdict::Unknown, NO_VERDICT.into(), reason.with_advice())
        }
        Checked::Unknown { reason, .. } => {
            (Verdict::Unknown, NO_VERDICT.into(), format!("{}; {counts}", reason.with_advice()))
        }
    };
    let anomaly = |(index, anomaly): (usize, &PropertyAnomaly)| Anomaly {
        kind: anomaly.kind.to_string(),
        summary: anomaly.kind.meaning().into(),
        // Searching all reads is too slow for each of many losses.
        missing: missing_of_property(anomaly, operations, if index == 0 { history } else { &[] }),
        key: anomaly.object.clone(),
        explanation: anomaly.explanation.clone(),
        operations: records(&anomaly.operations, operations),
        ..Anomaly::default()
    };
    CheckResult {
        summary,
        checker: CheckerReport {
            name: report.property.into(),
            consistency: None,
            verdict,
            algorithm: "one pass".into(),
            seconds: report.statistics.check_seconds,
            operations: report.statistics.operations as u64,
            peak_memory_bytes: Some(report.statistics.peak_memory_bytes as u64),
            verified: None,
            reason,
        },
        failures: Vec::new(),
        hidden_losses: HiddenLosses::default(),
        missing_writes: Vec::new(),
        lacks_data: false,
        anomalies: report.anomalies.iter().enumerate().map(anomaly).collect(),
    }
}

/// The kinds of violations besides that of the first one, with their numbers.
fn further_kinds(report: &PropertyReport) -> String {
    let first = report.anomalies.first().map(|anomaly| anomaly.kind);
    let kinds: BTreeSet<AnomalyKind> = report.anomalies.iter().map(|anomaly| anomaly.kind).collect();
    let others = kinds.into_iter().filter(|kind| Some(*kind) != first).map(AnomalyKind::name);
    let counted: Vec<String> =
        others.map(|name| format!("{} {name}", report.counts.get(name).copied().unwrap_or_default())).collect();
    if counted.is_empty() { String::new() } else { format!("\nAlso found: {}.", counted.join(", ")) }
}

/// The change that a later result lacks. The first operation of such an anomaly proves the change.
/// The witness of a loss ends with a final read. If an earlier one of `reads` shows the loss, the faults after it are not its cause.
fn missing_of_property(anomaly: &PropertyAnomaly, operations: &[Operation], reads: &[Operation]) -> Option<Missing> {
    let status = match anomaly.kind {
        AnomalyKind::Lost => MissingStatus::Lost,
        AnomalyKind::Stale => MissingStatus::Behind,
        AnomalyKind::Dubious | AnomalyKind::NotReplicated => MissingStatus::Unknown,
        _ => return None,
    };
    let [observed, .., missed] = &anomaly.operations[..] else { return None };
    let observed = &operations[observed.position];
    let first_missed = (status == MissingStatus::Lost).then(|| first_read_after_loss(observed, reads)).flatten();
    Some(missing_between(status, observed, first_missed.unwrap_or(&operations[missed.position])))
}
