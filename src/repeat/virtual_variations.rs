//! Variations of a run that failed. Shrinking and bisecting look for the same failure in them.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use anyhow::{Context, Result};
use rashomon_core::Time;
use rashomon_history::Operation;
use rashomon_plan::{Finding, Plan};
use rashomon_report::Anomaly;

use rashomon_run::ObservedRun;
use rashomon_run::process::ChildRuns;
use rashomon_run::results::{RunFolder, no_links};
use rashomon_run::virtual_time::{Branch, RunOptions, VirtualRun, simulate};

/// Runs variations of a plan, and keeps none of their files.
pub(crate) struct Variations<'a> {
    pub(crate) children: &'a ChildRuns,
    /// The violation of the original run.
    pub(crate) target: Finding,
    pub(crate) threads: usize,
    /// It gets a subfolder for each run in progress.
    pub(crate) folder: &'a RunFolder,
    /// When the last run may start.
    pub(crate) deadline: Instant,
    /// How many runs were started.
    pub(crate) runs: AtomicU64,
}

impl Variations<'_> {
    pub(crate) fn run(&self, plan: &Plan, branch: Option<Branch>) -> Result<VirtualRun> {
        let number = self.runs.fetch_add(1, Ordering::Relaxed);
        let folder = RunFolder::create_at(&self.folder.path().join(format!(".try-{number}")))?;
        let run = simulate(self.children, plan, &RunOptions { branch, ..RunOptions::default() }, &folder);
        no_links::remove_folder(folder.path()).with_context(|| format!("removing {}", folder.path().display()))?;
        run
    }

    /// Whether the time is up, or the user wants to stop.
    pub(crate) fn is_over(&self) -> bool {
        self.children.is_stopped() || Instant::now() >= self.deadline
    }

    /// The first violation of the run that is like the target.
    pub(super) fn anomaly<'a>(&self, checked: &'a ObservedRun) -> Option<&'a Anomaly> {
        let anomalies = &checked.verdict.anomalies;
        anomalies.iter().find(|anomaly| anomaly.kind == self.target.kind).or(anomalies.first())
    }

    /// The operations that prove this violation.
    pub(super) fn witness<'a>(&self, checked: &'a ObservedRun) -> Vec<&'a Operation> {
        let indexes = Vec::from_iter(self.anomaly(checked).iter().flat_map(|it| &it.operations).map(|it| it.index));
        checked.run.operations().iter().filter(|operation| indexes.contains(&operation.invoke_index)).collect()
    }
}

/// When the operation completed, or else when it was invoked.
pub(super) fn last_event(operation: &Operation) -> Time {
    operation.completed.unwrap_or(operation.invoked)
}

/// A time of the history as a time of the plan.
pub(super) fn plan_ms(checked: &ObservedRun, time: Time) -> u64 {
    time.micros_since(checked.run.clients_started_at) / 1000
}
