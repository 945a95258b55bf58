//! Combines the results for the parts of a history.

use rashomon_check_result::CheckResult;
use rashomon_checker::verify::Verification;
use rashomon_checker::{Kind, Report};
use rashomon_history::Operation;
use rashomon_verdict::{Failure, Verdict};
use rashomon_workloads::{Checked, Model, ModelReport};

use crate::checkpoint::{is_recent, original_position};

const CHECKPOINT_NOTE: &str = " Older operations were valid and have been replaced by a checkpoint: words such as \"never\", \"no client\" and \
                               \"only\" refer to the operations since then.";

#[derive(Default)]
pub(crate) struct PartialResults {
    pub(crate) violation: Option<CheckResult>,
    /// The failures of all invalid parts, if there are several.
    failures: Vec<Failure>,
    /// The first reason why the history is not known to be valid.
    pub(crate) unknown_reason: Option<String>,
    /// The result of the first valid part, or else of one that had nothing to decide.
    pass: Option<CheckResult>,
    has_unverified_part: bool,
    pub(crate) has_observations: bool,
}

/// The verdict of a part, unless the verifier has refuted it.
pub(crate) fn verdict(checked: &Checked) -> Verdict {
    match checked.is_broken() {
        _ if matches!(checked.verification, Some(Verification::Refuted { .. })) => Verdict::Unknown,
        Some(true) => Verdict::Invalid,
        None if !checked.is_empty() => Verdict::Unknown,
        _ => Verdict::Valid,
    }
}

impl PartialResults {
    /// Makes the verdict `unknown`, unless there is a violation. The first reason stays.
    pub(crate) fn mark_unknown(&mut self, reason: impl ToString) {
        if self.unknown_reason.is_none() {
            self.unknown_reason = Some(reason.to_string());
        }
    }

    /// Adds the final result of a part. `has_forgotten` is whether the part once had more operations.
    pub(crate) fn add(&mut self, checked: &Checked, operations: &[Operation], has_forgotten: bool) {
        self.has_observations = self.has_observations || checked.has_observations(operations);
        match verdict(checked) {
            Verdict::Invalid => {
                let result = describe(checked.clone(), operations, has_forgotten);
                if let Some(first) = &self.violation {
                    // The first result may be replaced at the end by one that explains another key.
                    let failures = first.failures.iter().chain(&self.failures).chain(&result.failures);
                    self.failures = Failure::distinct(failures.cloned());
                } else {
                    self.violation = Some(result);
                }
            }
            Verdict::Unknown => self.mark_unknown(CheckResult::of(checked, operations).checker.reason),
            Verdict::Valid => {
                self.has_unverified_part |= checked.verification == Some(Verification::OutOfTime);
                if self.pass.as_ref().is_none_or(|pass| pass.checker.verdict != Verdict::Valid) {
                    self.pass = Some(CheckResult::of(checked, operations));
                }
            }
        }
    }

    /// `None` if there was nothing to check.
    pub(crate) fn into_result(self, model: Model) -> Option<CheckResult> {
        let unknown = self.unknown_reason.map(|reason| {
            let mut result = CheckResult::of_failed_model(reason);
            result.summary = "the check has no result".into();
            result.checker.name = model.name().into();
            result
        });
        let mut result = self.violation.or(unknown).or(self.pass)?;
        result.failures = Failure::distinct(result.failures.into_iter().chain(self.failures));
        if result.checker.verdict == Verdict::Valid {
            // It has the counts of one part.
            result.checker.reason.clear();
            result.checker.verified = result.checker.verified.map(|_| !self.has_unverified_part);
        }
        Some(result)
    }
}

/// Describes a violation without statements about operations that are gone.
pub(crate) fn describe(mut checked: Checked, operations: &[Operation], has_forgotten: bool) -> CheckResult {
    let mut needs_note = has_forgotten;
    if let ModelReport::Linearizability(Report { verdict: rashomon_checker::Verdict::Invalid(witness), .. }) =
        &mut checked.result
        && has_forgotten
    {
        witness.prefix = None;
        if matches!(witness.kind, Kind::NeverWritten | Kind::ReadBeforeWrite)
            && matches!(checked.model, Model::Register | Model::Queue)
        {
            let shown = Vec::from_iter(witness.operations.iter().map(|operation| operation.text.as_str())).join("; ");
            // The write may only have been forgotten. The new explanation says that, and replaces the note.
            needs_note = false;
            witness.kind = Kind::NotLinearizable;
            witness.damage = None;
            witness.summary = "a client received a value that was long gone, or that no client had written".into();
            witness.explanation = format!(
                "{shown}. {} did not have this value at its last checkpoint, and no operation since then can have written it in time. \
                 Search the history for the value to see when it was there.",
                witness.object
            );
        }
    }
    let mut result = CheckResult::of(&checked, operations);
    let note = if needs_note { CHECKPOINT_NOTE } else { "" };
    result.checker.reason += note;
    for anomaly in &mut result.anomalies {
        anomaly.explanation += note;
        let cycle = anomaly.cycle.iter_mut().flat_map(|cycle| &mut cycle.transactions);
        for record in anomaly.operations.iter_mut().chain(cycle) {
            if !is_recent(record.index) {
                record.text.insert_str(0, "(checkpoint) ");
            }
            record.index = original_position(record.index);
        }
    }
    result
}
