//! The sum of many runs, and the only rule for their verdict.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt;

use rashomon_nemesis::FaultKind;
use rashomon_report::describe::counted;
use rashomon_report::statistics::{FaultCounts, OutcomeCounts};
use rashomon_report::{LostWrites, Verdict};
use serde::{Deserialize, Serialize};

use crate::coverage::Coverage;
use crate::obscured::Obscured;
use crate::properties::{PropertyCounts, PropertyTable};
use crate::{Finding, KnownFindings, Occurrences, RunRecord, RunStatus};

/// A kind of fault that was chosen at random can't act on the system if it had no effect in this many runs. Fewer may be bad luck.
const CONCLUSIVE_RUNS: u64 = 4;

/// The sum of many runs. It does not depend on their order, and does not grow with their number.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct SeriesSummary {
    /// The runs by result. The caller sets `not_run`.
    pub runs: RunCounts,
    /// The kinds of faults that the user has asked for. Each must take effect in some run. The caller sets them.
    pub requested_faults: Vec<String>,
    /// One entry for each signature, the most frequent first.
    pub findings: Vec<Finding>,
    /// The operations of all runs.
    pub operations: OutcomeCounts,
    /// The faults of all runs, by kind.
    pub faults: BTreeMap<String, FaultCounts>,
    /// The conditions that made runs unknown, by name.
    pub failed_guards: BTreeMap<String, Occurrences>,
    /// The real time of all runs together.
    pub seconds: f64,
    /// What was checked, with the lowest seed that checked it and its position in that run.
    checked: BTreeMap<String, (u64, usize)>,
    /// The checks that had no result in invalid runs, with the number of those runs.
    undecided: BTreeMap<String, u64>,
    /// By kind of fault: the number of runs that injected it.
    runs_with_injection: BTreeMap<String, u64>,
    lost_writes: Option<LostWrites>,
    has_uncounted_losses: bool,
    errors: Occurrences,
    unknown: Occurrences,
    idle: Occurrences,
    obscured: Obscured,
    properties: PropertyTable,
    pub(crate) coverage: Coverage,
}

/// The number of runs by [result](RunStatus).
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the names of the results")]
pub struct RunCounts {
    pub valid: u64,
    pub invalid: u64,
    pub unknown: u64,
    pub idle: u64,
    pub error: u64,
    /// Runs that were planned, but did not finish.
    pub not_run: u64,
}

impl RunCounts {
    /// The number of runs that have ended, with or without a verdict.
    #[must_use]
    pub fn finished(&self) -> u64 {
        self.valid + self.invalid + self.unknown + self.idle + self.error
    }

    /// Whether every planned run has a verdict. Otherwise the exit code must not be 0, even if `unknown` is tolerated.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.error == 0 && self.not_run == 0
    }
}

impl fmt::Display for RunCounts {
    /// `7 valid, 1 invalid, 2 unknown of 10 runs`. Each run has the verdict that it has alone.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} valid, {} invalid, {} unknown", self.valid, self.invalid, self.unknown + self.idle)?;
        if self.error > 0 {
            write!(f, ", {} without a verdict", self.error)?;
        }
        let runs = self.finished();
        write!(f, " of {runs} run{}", if runs == 1 { "" } else { "s" })
    }
}

impl SeriesSummary {
    /// Whether a run has a problem besides its violations, which no further run can make up for.
    #[must_use]
    pub fn has_doubtful_run(&self) -> bool {
        self.runs.unknown > 0 || self.obscured.has_unexplained()
    }

    /// Adds a run.
    pub fn add(&mut self, run: &RunRecord) {
        self.seconds += run.seconds;
        match run.outcome {
            RunStatus::Valid => self.runs.valid += 1,
            RunStatus::Invalid => self.add_invalid(run),
            RunStatus::Unknown => {
                self.runs.unknown += 1;
                self.unknown.add(run.seed, &run.reason);
            }
            RunStatus::Idle => {
                self.runs.idle += 1;
                self.idle.add(run.seed, &run.reason);
            }
            RunStatus::Error => {
                self.runs.error += 1;
                self.errors.add(run.seed, &run.summary);
                return;
            }
        }
        self.add_activity(run);
        self.coverage.add(run);
        self.properties.add(&run.properties);
        if matches!(run.outcome, RunStatus::Valid | RunStatus::Invalid) {
            self.add_checks(run);
        } else {
            for guard in &run.failed_guards {
                self.failed_guards.entry(guard.name.clone()).or_default().add(run.seed, &guard.detail);
            }
        }
    }

    fn add_invalid(&mut self, run: &RunRecord) {
        self.runs.invalid += 1;
        self.obscured.add(run);
        self.has_uncounted_losses |= run.lost_writes.is_none();
        for name in &run.undecided {
            *self.undecided.entry(name.clone()).or_default() += 1;
        }
        for failure in run.violations() {
            let finding = Finding::of_run(failure, run);
            match self.findings.iter_mut().find(|other| other.signature == finding.signature) {
                Some(same) => same.merge(finding),
                None => self.findings.push(finding),
            }
        }
        self.findings.sort_by(|a, b| (Reverse(a.runs), &a.signature).cmp(&(Reverse(b.runs), &b.signature)));
    }

    fn add_activity(&mut self, run: &RunRecord) {
        self.operations.total += run.operations.total;
        self.operations.ok += run.operations.ok;
        self.operations.fail += run.operations.fail;
        self.operations.info += run.operations.info;
        for (kind, counts) in &run.faults {
            let sum = self.faults.entry(kind.clone()).or_default();
            sum.injected += counts.injected;
            sum.confirmed += counts.confirmed;
            sum.failed += counts.failed;
            *self.runs_with_injection.entry(kind.clone()).or_default() += 1;
        }
    }

    fn add_checks(&mut self, run: &RunRecord) {
        for (position, name) in run.checked.iter().enumerate() {
            let first = self.checked.entry(name.clone()).or_insert((run.seed, position));
            *first = (run.seed, position).min(*first);
        }
        if let Some(lost) = run.lost_writes {
            self.lost_writes = Some(self.lost_writes.map_or(lost, |sum| sum.plus(lost)));
        }
    }

    /// Sets the links of the findings that are known. They then don't make the series invalid.
    pub fn mark_known(&mut self, known: &KnownFindings) {
        self.properties.known.clone_from(known);
        for finding in &mut self.findings {
            finding.known = known.link(&finding.signature).map(Into::into);
        }
    }

    /// Invalid if there is a finding that is not known. Otherwise unknown if there is a [reason](Self::unknown_reason) for that.
    #[must_use]
    pub fn verdict(&self) -> Verdict {
        if self.findings.iter().any(|finding| finding.known.is_none()) {
            Verdict::Invalid
        } else if self.unknown_reason().is_some() {
            Verdict::Unknown
        } else {
            Verdict::Valid
        }
    }

    /// Why a pass of these runs would not mean enough, in a sentence.
    #[must_use]
    pub fn unknown_reason(&self) -> Option<String> {
        let runs = &self.runs;
        if runs.error > 0 {
            return Some(self.errors.text.clone());
        }
        if runs.not_run > 0 {
            return Some(format!("{} of {} runs did not finish", runs.not_run, runs.finished() + runs.not_run));
        }
        if runs.unknown > 0 {
            return Some(self.unknown.text.clone());
        }
        if runs.idle * 2 > runs.finished() {
            let Occurrences { seed, text, .. } = &self.idle;
            return Some(format!(
                "too little happened in {} of {} runs. Seed {seed}: {text}",
                runs.idle,
                runs.finished()
            ));
        }
        if self.operations.ok == 0 {
            return Some("no operation succeeded".into());
        }
        if self.coverage.unchecked_histories() + runs.idle == runs.finished() {
            return Some("no history was checked, because each run stopped at a violation inside of a server".into());
        }
        if let Some(reason) = self.obscured.unknown_reason(runs.valid > 0) {
            return Some(reason);
        }
        if let Some(name) = self.undecided.keys().find(|name| !self.checked.contains_key(*name)) {
            return Some(format!("the check {name} had no result in any run, because each run failed in another way"));
        }
        if let Some(reason) = self.properties.unknown_reason() {
            return Some(reason);
        }
        let kind = self.faults_without_effect().find(|kind| self.must_take_effect(kind))?;
        Some(format!(
            "{}: find the reason in the report of one run, or choose other faults with --nemesis",
            self.no_effect(kind)
        ))
    }

    /// The kinds of faults that were requested or injected, but never took effect.
    fn faults_without_effect(&self) -> impl Iterator<Item = &String> {
        let injected = self.faults.iter().filter(|(_, counts)| counts.confirmed == 0).map(|(kind, _)| kind);
        injected.chain(self.requested_faults.iter().filter(|kind| !self.faults.contains_key(*kind)))
    }

    fn must_take_effect(&self, kind: &String) -> bool {
        let runs = self.runs_with_injection.get(kind).copied().unwrap_or(0);
        // Nodes need not talk to each other.
        let may_be_harmless = kind == FaultKind::Partition.name();
        self.requested_faults.contains(kind) || (!may_be_harmless && runs >= CONCLUSIVE_RUNS)
    }

    fn injected(&self, kind: &str) -> u64 {
        self.faults.get(kind).map_or(0, |counts| counts.injected)
    }

    fn no_effect(&self, kind: &str) -> String {
        format!("no {kind} fault took effect (0 of {})", self.injected(kind))
    }

    /// One sentence for each thing that the runs did not test.
    #[must_use]
    pub fn not_tested(&self) -> Vec<String> {
        let mut gaps = Vec::from_iter(self.faults_without_effect().map(|kind| self.no_effect(kind)));
        for (name, runs) in &self.undecided {
            gaps.push(format!(
                "the check {name} had no result in {} with another failure",
                counted(*runs as usize, "run")
            ));
        }
        if self.findings.iter().any(|finding| finding.known.is_some()) {
            gaps.extend(self.obscured.gaps());
        }
        gaps.extend(self.properties.gaps());
        gaps.extend(self.coverage.gaps());
        gaps
    }

    /// With `--simulate`: what the system can do but no run did, such as `call delete`, `cas with info` or `error overloaded`.
    #[must_use]
    pub fn never_observed(&self) -> Vec<String> {
        let all = self.coverage.never_observed();
        // A call that never occurred had none of its outcomes.
        let is_implied =
            |item: &String| item.split_once(" with ").is_some_and(|(call, _)| all.contains(&format!("call {call}")));
        all.iter().filter(|item| !is_implied(item)).cloned().collect()
    }

    /// The consistency levels and properties that were checked.
    #[must_use]
    pub fn checked(&self) -> Vec<String> {
        let mut names = Vec::from_iter(self.checked.keys().cloned());
        names.sort_by_key(|name| self.checked[name]);
        names
    }

    /// The models, invariants, guards, test commands and assertions of all runs, by kind and name.
    #[must_use]
    pub fn properties(&self) -> Vec<PropertyCounts> {
        self.properties.rows().cloned().collect()
    }

    /// The acknowledged writes that were lost in all runs together. `None` if an invalid run did not count them.
    #[must_use]
    pub fn lost_writes(&self) -> Option<LostWrites> {
        self.lost_writes.filter(|_| !self.has_uncounted_losses)
    }
}

#[cfg(test)]
mod tests;
