//! Combines the results for the parts of a history.

use rashomon_check_result::{CheckResult, HiddenLosses};
use rashomon_checker::Options;
use rashomon_checker::verify::Verification;
use rashomon_history::Operation;
use rashomon_verdict::{Failure, Verdict};
use rashomon_workloads::{Alternative, Check, Checked, Model};

use crate::extent::{Extent, describe};

#[derive(Default)]
pub(crate) struct PartialResults {
    pub(crate) violation: Option<CheckResult>,
    /// Options with which the part of the violation has another result.
    pub(crate) alternatives: Vec<Alternative>,
    /// The failures of the other invalid parts.
    pub(crate) failures: Vec<Failure>,
    /// The first reason why the history is not known to be valid.
    pub(crate) unknown_reason: Option<String>,
    /// The result of the first valid part, or else of one that had nothing to decide.
    pass: Option<CheckResult>,
    has_unverified_part: bool,
    hidden_losses: HiddenLosses,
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

    /// Adds the final result of a part.
    pub(crate) fn add(
        &mut self,
        checked: &Checked,
        operations: &[Operation],
        extent: Extent,
        check: &Check,
        options: &Options,
    ) {
        self.has_observations = self.has_observations || checked.has_observations(operations);
        self.hidden_losses.count(checked);
        match verdict(checked) {
            Verdict::Invalid => {
                let result = describe(checked.clone(), operations, extent);
                let separated = result.clone().with_separate_losses(checked, check.parameters(), operations, options);
                // A part of a history can't prove a further loss.
                let result = if separated.failures.len() == result.failures.len() { separated } else { result };
                let result = result.with_opaque_losses(check, checked, operations, options);
                if self.violation.is_some() {
                    self.failures =
                        Failure::distinct(std::mem::take(&mut self.failures).into_iter().chain(result.failures));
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
        result.hidden_losses = self.hidden_losses;
        if result.checker.verdict == Verdict::Valid {
            // It has the counts of one part.
            result.checker.reason.clear();
            result.checker.verified = result.checker.verified.map(|_| !self.has_unverified_part);
        }
        Some(result)
    }
}
