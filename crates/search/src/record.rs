//! What a series keeps of each run.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use rashomon_plan::Plan;
use rashomon_report::describe::clip;
use rashomon_report::statistics::{FaultCounts, OutcomeCounts};
use rashomon_report::{Failure, Gap, Guard, KnownKind, LostWrites, PropertyResult, Verdict, checked_guarantees};
use rashomon_run::{Capabilities, CheckedRun, RunError, RunOutcome};
use serde::{Deserialize, Serialize};

use crate::EndedRun;

/// The maximum length of the reason for an error, in characters. It may quote logs.
const MAX_ERROR_CHARS: usize = 2000;
/// The checks for these levels explain one anomaly, and don't look for other kinds.
const ONE_WITNESS: [&str; 2] = ["linearizable", "sequential"];

/// A run that has ended: one line of `runs.jsonl`. `docs/reference/campaign-results.md` describes the file.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct RunRecord {
    /// The value of `--seed` that repeats the run.
    pub seed: u64,
    /// The verdict, or that there is none.
    pub outcome: RunStatus,
    /// The result in one sentence.
    pub summary: String,
    /// The reason for the verdict, in one paragraph.
    pub reason: String,
    /// The consistency levels and properties that were checked: `read-committed`, `bank`, ...
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub checked: Vec<String>,
    /// Those whose check had no result.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub undecided: Vec<String>,
    /// As in `verdict.json`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub properties: Vec<PropertyResult>,
    /// The consistency levels whose check has ended at its first anomaly.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub partly_checked: Vec<String>,
    /// Whether a server has crashed, or the cluster has not recovered.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_outage: bool,
    /// The kind of the first violation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<String>,
    /// All violated properties, the main one first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub failures: Vec<Failure>,
    /// Of an invalid run: its workload, its number of nodes, and the settings that differ from their defaults, as `NAME=VALUE`.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub settings: BTreeSet<String>,
    /// Whether a second run in virtual time had the same hash. `None` if there was no second run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repeats_exactly: Option<bool>,
    /// How many acknowledged writes were lost, if that is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lost_writes: Option<LostWrites>,
    /// The operations by outcome.
    #[serde(default)]
    pub operations: OutcomeCounts,
    /// The faults by kind.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub faults: BTreeMap<String, FaultCounts>,
    /// The conditions for `valid` that it did not meet.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub failed_guards: Vec<Guard>,
    /// What it did not test.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub gaps: Vec<Gap>,
    /// In the simulation: the calls, outcomes and errors that neither this run nor an earlier one of its series had.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub never_observed: Vec<String>,
    /// The shell command that repeats the run.
    pub command: String,
    /// Its files, if they were kept. In a campaign, the path is relative to the folder of the campaign.
    pub folder: Option<PathBuf>,
    /// How long the run took in real time.
    pub seconds: f64,
}

/// The result of a run in a series.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum RunStatus {
    /// No violation was found.
    Valid,
    /// A violation was found.
    Invalid,
    /// A check had no result, or something went wrong.
    Unknown,
    /// Too little happened in a simulated run, for example because the faults left no server that could respond. Alone, such a run is unknown. Among
    /// others it does no harm.
    Idle,
    /// There is no verdict: a server did not start, the disk was full, the run took too long, ...
    #[default]
    Error,
}

impl RunRecord {
    /// The record of a run. `None` if it was interrupted.
    #[must_use]
    pub fn of(run: &EndedRun) -> Option<Self> {
        let mut record = match &run.outcome {
            RunOutcome::Finished(checked) => Self::of_checked(run.plan.seed, checked),
            RunOutcome::Error(error) => Self::of_error(run.plan.seed, run.plan.command(), error),
            RunOutcome::Interrupted => return None,
        };
        record.seconds = run.duration.as_secs_f64();
        if record.outcome == RunStatus::Invalid {
            record.settings = settings(&run.plan);
        }
        // Only random plans are idle by chance. In real time, all runs have the sizes that the user chose.
        if record.outcome == RunStatus::Idle && !Capabilities::of(run.plan.environment).repeats_exactly {
            record.outcome = RunStatus::Unknown;
        }
        Some(record)
    }

    /// The record of a run with a verdict, without its time and its settings.
    #[must_use]
    pub fn of_checked(seed: u64, run: &CheckedRun) -> Self {
        let verdict = &run.verdict;
        let outcome = match (verdict.verdict, &run.file_error) {
            // A violation takes precedence over incomplete files.
            (Verdict::Invalid, _) => RunStatus::Invalid,
            (_, Some(reason)) => {
                let error = RunError { reason: reason.clone(), folder: run.folder.clone() };
                return Self::of_error(seed, verdict.command.clone(), &error);
            }
            (Verdict::Valid, None) => RunStatus::Valid,
            (Verdict::Unknown, None) if verdict.shows_too_little() => RunStatus::Idle,
            (Verdict::Unknown, None) => RunStatus::Unknown,
        };
        let undecided = verdict.checkers.iter().filter(|checker| checker.verdict == Verdict::Unknown);
        let violated = verdict.checkers.iter().filter(|checker| checker.verdict == Verdict::Invalid);
        let violated_levels = violated.filter_map(|checker| checker.consistency.clone());
        let mut kinds = verdict.anomalies.iter().filter_map(|anomaly| anomaly.known_kind());
        let repetition = verdict.replay.as_ref().filter(|replay| replay.other_hash.is_some());
        let complete_folder = run.folder.as_ref().filter(|_| run.file_error.is_none());
        Self {
            seed,
            outcome,
            summary: verdict.summary.clone(),
            reason: verdict.reason.clone(),
            checked: checked_guarantees(&verdict.checkers),
            undecided: undecided.map(|checker| checker.consistency.as_ref().unwrap_or(&checker.name).clone()).collect(),
            properties: verdict.properties.clone(),
            kind: verdict.anomalies.first().map(|anomaly| anomaly.kind.clone()),
            partly_checked: violated_levels.filter(|level| ONE_WITNESS.contains(&level.as_str())).collect(),
            has_outage: kinds.any(|kind| matches!(kind, KnownKind::Crash | KnownKind::NoRecovery)),
            failures: verdict.failures.clone(),
            settings: BTreeSet::new(),
            repeats_exactly: repetition.map(|replay| replay.is_exact()),
            lost_writes: LostWrites::of(verdict),
            operations: verdict.statistics.operations,
            faults: verdict.statistics.faults.clone(),
            failed_guards: verdict.guards.iter().filter(|guard| !guard.held).cloned().collect(),
            gaps: run.gaps.clone(),
            never_observed: run.never_observed.clone(),
            command: verdict.command.clone(),
            folder: complete_folder.map(|folder| folder.path().to_owned()),
            seconds: 0.0,
        }
    }

    pub(crate) fn of_error(seed: u64, command: String, error: &RunError) -> Self {
        let reason = clip(&error.reason, MAX_ERROR_CHARS).into_owned();
        Self {
            seed,
            outcome: RunStatus::Error,
            summary: reason.lines().next().unwrap_or_default().to_owned(),
            reason,
            command,
            folder: error.folder.as_ref().map(|folder| folder.path().to_owned()),
            ..Self::default()
        }
    }

    /// The failures of an invalid run: at least one, even if its record comes from a file without signatures.
    #[must_use]
    pub fn violations(&self) -> Vec<Failure> {
        match self.outcome {
            RunStatus::Invalid if self.failures.is_empty() => {
                let signature = rashomon_report::Signature::new(self.kind.as_deref().unwrap_or("violation"));
                vec![Failure { signature, description: self.summary.clone() }]
            }
            RunStatus::Invalid => self.failures.clone(),
            RunStatus::Valid | RunStatus::Unknown | RunStatus::Idle | RunStatus::Error => Vec::new(),
        }
    }

    /// The kinds of faults that took effect.
    pub fn effective_faults(&self) -> impl Iterator<Item = &String> {
        self.faults.iter().filter(|(_, counts)| counts.confirmed > 0).map(|(kind, _)| kind)
    }
}

fn settings(plan: &Plan) -> BTreeSet<String> {
    let mut settings = BTreeSet::from([format!("workload={}", plan.workload), format!("nodes={}", plan.nodes)]);
    settings.extend(plan.bug.iter().map(|bug| format!("bug={bug}")));
    settings.extend(plan.changed_settings().into_iter().map(|(name, value)| format!("{name}={value}")));
    settings
}
