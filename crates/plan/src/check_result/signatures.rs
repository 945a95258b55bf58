//! The signatures of violations in a history.

use rashomon_verdict::{Anomaly, CheckerReport, Failure, Signature};

use super::CheckResult;

/// One failure for each kind of anomaly that the check of a history has found.
pub(super) fn history_failures(result: &CheckResult) -> Vec<Failure> {
    let property = property_name(&result.checker);
    let failure = |anomaly: &Anomaly| Failure {
        signature: Signature::new(format!("{property}: {}", anomaly.kind)),
        description: anomaly.summary.clone(),
    };
    Failure::distinct(result.anomalies.iter().map(failure))
}

/// The consistency level as a noun, or else the name of the check.
fn property_name(checker: &CheckerReport) -> String {
    match checker.consistency.as_deref() {
        None => checker.name.clone(),
        Some("sequential") => "sequential consistency".into(),
        Some(level) => level.replace("izable", "izability").replace('-', " "),
    }
}
