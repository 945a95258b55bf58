//! Converts the results of the checker to the format of `verdict.json`.

mod assertions;
mod elements;
mod hidden_anomalies;
mod hidden_losses;
mod linearizability;
mod mixed_keys;
mod partial_transaction;
mod property;
mod signatures;
mod streamed;
mod transactions;
mod unacknowledged;
mod violation;

use rashomon_checker::verify::Verification;
use rashomon_checker::{Damage, WitnessOperation};
use rashomon_command::quote;
use rashomon_core::{NodeId, Time};
use rashomon_history::Operation;
use rashomon_verdict::describe::sentence;
use rashomon_verdict::{
    Anomaly, CheckerReport, Failure, FaultContext, LostWrites, Missing, MissingStatus, OperationRecord, Signature,
    Verdict,
};
use rashomon_workloads::{Checked as ModelCheck, Model, ModelReport, RequestedConsistency};

pub use hidden_losses::HiddenLosses;
use linearizability::{linearizability, sequential};
use property::property;
pub use streamed::Streamed;
use transactions::transactions;
pub use violation::{Check, Violation};

/// The result of one check.
#[derive(Clone, serde::Serialize, serde::Deserialize)]
pub struct CheckResult {
    /// The result in one plain sentence.
    pub summary: String,
    /// The entry in the list of checkers.
    pub checker: CheckerReport,
    /// The violations found, the most informative one first.
    pub anomalies: Vec<Anomaly>,
    /// The violations by signature, the main one first.
    pub failures: Vec<Failure>,
    /// The violations that a lost write may explain, each with the signature of its failure. Some are not in `anomalies`, because
    /// only a repeated check has found them.
    #[serde(skip)]
    pub missing_writes: Vec<(Signature, Anomaly)>,
    /// The losses that a pass may hide. Only runs count them.
    #[serde(default)]
    pub hidden_losses: HiddenLosses,
    /// Whether it is only `unknown` because the run had nothing for it to check.
    #[serde(default)]
    pub lacks_data: bool,
}

impl CheckResult {
    /// The result of checking a history with a model.
    pub fn of(check: &ModelCheck, history: &[Operation]) -> Self {
        let operations = check.operations.as_deref().unwrap_or(history);
        let mut result = match &check.result {
            ModelReport::Linearizability(report) => {
                let level = check.consistency.unwrap_or(RequestedConsistency::Linearizable);
                linearizability(check.model.name(), level, report, operations)
            }
            ModelReport::Sequential(report) => sequential(check.model.name(), report, operations),
            ModelReport::Transactions(report) => transactions(check.model.name(), report, operations),
            ModelReport::Property(report) => property(report, operations, history),
        };
        if let Some(first) = result.anomalies.first_mut() {
            first.lost_writes = check.damage().and_then(lost_writes);
        }
        result.lacks_data = check.is_empty();
        result.failures = signatures::history_failures(check, &result);
        result.missing_writes = signatures::missing_writes(check, &result);
        result.verified(check.verification.as_ref())
    }

    /// Adds the result of verifying the evidence. If the evidence does not prove the verdict, the verdict becomes
    /// unknown.
    fn verified(mut self, verification: Option<&Verification>) -> Self {
        self.checker.verified = verification.map(|verification| *verification == Verification::Verified);
        if let Some(Verification::Refuted { what }) = verification {
            let arguments: String = std::env::args().skip(1).map(|argument| format!(" {}", quote(&argument))).collect();
            self.checker.reason = format!(
                "The checker's answer was {}, but {what}. This is a bug in Rashomon: please report it with the history \
                 and this command: rashomon{arguments}",
                self.checker.verdict
            );
            self.checker.verdict = Verdict::Unknown;
            self.anomalies.clear();
            self.failures.clear();
            self.missing_writes.clear();
        }
        self
    }

    /// The result for a violation that clients can't see.
    pub fn of_violation(violation: &Violation) -> Self {
        let summary = violation.text.trim_end_matches('.').to_owned();
        let at = violation.at;
        let kind = &violation.kind;
        let when = match violation.check {
            Check::Invariants => {
                format!(", at {at}. It was found inside the servers, which are checked after every step")
            }
            Check::Liveness => format!(", at {at}. The servers had enough time to recover from all faults"),
            Check::Api => {
                format!(", at {at}. It was found with a model of the API; the request may not be in the history")
            }
            Check::Status => format!(", at {at}. It was found in the status that the node reports"),
            Check::StoredData => ". It was found in the data folders of the nodes, which are kept".into(),
        };
        let reason = format!("This breaks the rule {kind}{when}.");
        let time = (!matches!(violation.check, Check::StoredData)).then_some(at);
        let signature = signatures::of_violation(violation);
        Self {
            hidden_losses: HiddenLosses::default(),
            missing_writes: Vec::new(),
            lacks_data: false,
            failures: vec![Failure::new(signature, summary.clone()).at(time)],
            summary: summary.clone(),
            checker: from_outside(violation.check, Verdict::Invalid, reason.clone()),
            anomalies: vec![Anomaly {
                kind: violation.kind.clone(),
                summary,
                explanation: reason,
                ..Anomaly::default()
            }],
        }
    }

    /// Describes each violation with the faults at its time. The reason begins with the first violation, unless the summary
    /// already ends with its description.
    #[must_use]
    pub fn with_faults(mut self, faults: &FaultContext<'_>) -> Self {
        let before = self.anomalies.first().and_then(|first| self.summary.strip_suffix(&first.summary));
        let before = before.map(ToOwned::to_owned);
        self.anomalies.iter_mut().for_each(|anomaly| faults.describe(anomaly));
        match (self.anomalies.first(), before) {
            (Some(first), Some(before)) => self.summary = before + &first.summary,
            (Some(first), None) => {
                self.checker.reason =
                    format!("{} Proof: {}", sentence(&first.summary), self.checker.reason).trim_end().into();
            }
            (None, _) => {}
        }
        self
    }

    /// The result of a check that does not use the history, such as a search in the logs; `None` if it found nothing. Each finding
    /// is a summary and an explanation, and becomes an anomaly of this kind.
    pub fn of_findings(name: &str, method: &str, kind: &str, findings: Vec<(String, String)>) -> Option<Self> {
        let summary = findings.first()?.0.clone();
        let explanations: Vec<&str> = findings.iter().map(|(_, explanation)| explanation.as_str()).collect();
        let checker = CheckerReport {
            name: name.into(),
            algorithm: method.into(),
            ..from_outside(Check::Status, Verdict::Invalid, explanations.join("\n"))
        };
        let anomaly =
            |(summary, explanation)| Anomaly { kind: kind.into(), summary, explanation, ..Anomaly::default() };
        let signature = Signature::new(if name == kind { name.into() } else { format!("{name}: {kind}") });
        let failures = vec![Failure::new(signature, summary.clone())];
        Some(Self {
            summary,
            checker,
            failures,
            anomalies: findings.into_iter().map(anomaly).collect(),
            hidden_losses: HiddenLosses::default(),
            missing_writes: Vec::new(),
            lacks_data: false,
        })
    }

    /// The result of an invariant of the user; `None` without findings. They are as for [`of_findings`](Self::of_findings).
    pub fn of_violated_invariant(name: &str, method: &str, findings: Vec<(String, String)>) -> Option<Self> {
        let with_name =
            |(summary, explanation)| (format!("the invariant {name:?} is violated: {summary}"), explanation);
        let result = Self::of_findings(name, method, name, findings.into_iter().map(with_name).collect())?;
        Some(result.with_signatures([Signature::new(format!("invariant {name}"))]))
    }

    /// Sets the time of each anomaly. Call it before [`with_signatures`](Self::with_signatures), which copies the times.
    #[must_use]
    pub fn with_times(mut self, times: impl IntoIterator<Item = Option<Time>>) -> Self {
        for (anomaly, time) in self.anomalies.iter_mut().zip(times) {
            anomaly.at_ns = time;
        }
        self
    }

    /// Sets the node of each anomaly.
    #[must_use]
    pub fn with_nodes(mut self, nodes: impl IntoIterator<Item = NodeId>) -> Self {
        for (anomaly, node) in self.anomalies.iter_mut().zip(nodes) {
            anomaly.node = Some(node.to_string());
        }
        self
    }

    /// Replaces the signatures. They belong to the anomalies in the same order.
    #[must_use]
    pub fn with_signatures(self, signatures: impl IntoIterator<Item = Signature>) -> Self {
        self.with_causes(signatures.into_iter().map(|signature| (signature, None)))
    }

    /// Like [`with_signatures`](Self::with_signatures), with the [cause](Failure::cause) of each.
    #[must_use]
    pub fn with_causes(mut self, names: impl IntoIterator<Item = (Signature, Option<Signature>)>) -> Self {
        let failure = |(anomaly, (signature, cause)): (&Anomaly, _)| Failure {
            cause,
            ..Failure::new(signature, anomaly.summary.clone()).at(anomaly.occurred_by())
        };
        self.failures = Failure::distinct(self.anomalies.iter().zip(names).map(failure));
        self
    }

    /// The result of an invariant of the user without a violation: how often it held, or why it was not checked.
    pub fn of_invariant(name: &str, method: &str, held: Result<String, String>) -> Self {
        match held {
            Ok(detail) => Self::without_violation(name, method, Verdict::Valid, NO_VIOLATION.into(), detail),
            Err(reason) => {
                let summary = format!("the invariant {name:?} could not be checked");
                Self::without_violation(name, method, Verdict::Unknown, summary, reason)
            }
        }
    }

    /// The result if the program of a model has failed.
    pub fn of_failed_model(reason: String) -> Self {
        Self::without_violation(
            Model::Custom.name(),
            "search",
            Verdict::Unknown,
            "the check with your model has no result".into(),
            reason,
        )
    }

    fn without_violation(name: &str, method: &str, verdict: Verdict, summary: String, reason: String) -> Self {
        let checker = from_outside(Check::Status, verdict, reason);
        Self {
            summary,
            checker: CheckerReport { name: name.into(), algorithm: method.into(), ..checker },
            anomalies: Vec::new(),
            failures: Vec::new(),
            hidden_losses: HiddenLosses::default(),
            missing_writes: Vec::new(),
            lacks_data: false,
        }
    }

    /// The result of these checks if there was no violation until the end.
    pub fn of_passed(check: Check) -> Self {
        Self {
            summary: NO_VIOLATION.into(),
            checker: from_outside(check, Verdict::Valid, String::new()),
            anomalies: Vec::new(),
            failures: Vec::new(),
            hidden_losses: HiddenLosses::default(),
            missing_writes: Vec::new(),
            lacks_data: false,
        }
    }

    /// The time by which the first violation had occurred.
    pub fn violated_by(&self) -> Option<Time> {
        self.anomalies.iter().filter_map(Anomaly::occurred_by).min()
    }
}

const NO_VIOLATION: &str = "no violation was found";
/// The beginning of a summary if a read lacks a change that is not known to be lost.
const STALE_READ: &str = "stale read: ";
const NO_VERDICT: &str = "the check gave no answer";

fn lost_writes(damage: &Damage) -> Option<LostWrites> {
    match *damage {
        Damage::LostElements { lost, acknowledged } | Damage::LostIncrements { lost, acknowledged, .. } => {
            Some(LostWrites { lost, acknowledged })
        }
        _ => None,
    }
}

fn from_outside(check: Check, verdict: Verdict, reason: String) -> CheckerReport {
    CheckerReport {
        name: check.name().into(),
        consistency: None,
        verdict,
        algorithm: check.method().into(),
        seconds: 0.0,
        operations: 0,
        peak_memory_bytes: None,
        verified: None,
        reason,
    }
}

/// A change that was certainly there when one operation completed, and is missing from the result of a later one.
fn missing_between(status: MissingStatus, observed: &Operation, missed: &Operation) -> Missing {
    Missing {
        status,
        observed_ns: observed.completed.unwrap_or(observed.invoked),
        observed_at: observed.responder().map(Into::into),
        missed_ns: missed.invoked,
        missed_until_ns: missed.completed.unwrap_or(missed.invoked),
        missed_at: missed.responder().map(Into::into),
    }
}

/// The operations of a witness, ordered by invocation.
fn records(witness: &[WitnessOperation], operations: &[Operation]) -> Vec<OperationRecord> {
    let mut positions: Vec<usize> = witness.iter().map(|operation| operation.position).collect();
    positions.sort_by_key(|&position| (operations[position].invoked, position));
    positions.into_iter().map(|position| OperationRecord::from(&operations[position])).collect()
}

#[cfg(test)]
mod tests {
    use rashomon_checker::Options;
    use rashomon_workloads::Parameters;

    use super::*;

    #[test]
    fn only_losses_count_as_lost_writes() {
        let lost = 6_507;
        let acknowledged = 10_096;
        for damage in
            [Damage::LostElements { lost, acknowledged }, Damage::LostIncrements { lost, acknowledged, is_exact: true }]
        {
            assert_eq!(lost_writes(&damage), Some(LostWrites { lost, acknowledged }));
        }
        assert_eq!(lost_writes(&Damage::OldValues { old: 17, reads: 1_462 }), None);
    }

    #[test]
    fn known_kinds_have_the_names_that_the_checker_uses() {
        use rashomon_checker::Kind;
        use rashomon_checker::properties::AnomalyKind;
        use rashomon_verdict::KnownKind;

        let kinds: [(&dyn ToString, KnownKind); 12] = [
            (&Kind::LostWrite, KnownKind::LostWrite),
            (&Kind::StaleRead, KnownKind::StaleRead),
            (&Kind::TokenReused, KnownKind::WrongToken),
            (&Kind::TokenNotMonotone, KnownKind::WrongToken),
            (&Kind::TokenChanged, KnownKind::WrongToken),
            (&AnomalyKind::Lost, KnownKind::LostChange),
            (&AnomalyKind::TokenReused, KnownKind::WrongToken),
            (&AnomalyKind::TokenFell, KnownKind::WrongToken),
            (&AnomalyKind::TokenChanged, KnownKind::WrongToken),
            (&AnomalyKind::StaleToken, KnownKind::WrongToken),
            (&AnomalyKind::LongFork, KnownKind::LongFork),
            (&AnomalyKind::Disagreement, KnownKind::CommittedAndAborted),
        ];
        for (kind, known) in kinds {
            assert_eq!(KnownKind::named(&kind.to_string()), Some(known));
        }
    }

    #[test]
    fn a_refuted_verdict_is_unknown_and_suggests_a_bug_report() {
        let check = Model::Register.check(&Parameters::default(), &[], &Options::default()).expect("an empty history");
        assert_eq!(CheckResult::of(&check, &[]).checker.verified, Some(true));
        let what = "the order contains operation 3 twice".into();
        let refuted = ModelCheck { verification: Some(Verification::Refuted { what }), ..check };
        let CheckResult { checker, anomalies, .. } = CheckResult::of(&refuted, &[]);
        assert_eq!((checker.verdict, checker.verified), (Verdict::Unknown, Some(false)));
        assert!(
            checker.reason.contains("operation 3 twice. This is a bug in Rashomon: please report it"),
            "{checker:?}"
        );
        assert!(anomalies.is_empty());
    }
}
