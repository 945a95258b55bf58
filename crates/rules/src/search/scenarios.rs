//! What each scenario has cost and found.

use std::collections::BTreeSet;

use rashomon_verdict::Signature;
use serde::{Deserialize, Serialize};

use super::{RunRecord, RunStatus};

/// The sum of the runs with one scenario.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct ScenarioTotals {
    /// The runs that have ended, with or without a verdict.
    pub runs: u64,
    /// The runs with a violation, even if it is known.
    pub invalid: u64,
    /// Their real time. A run in virtual time keeps one core busy, so this is about its CPU time unless the machine is overloaded.
    pub seconds: f64,
    /// The cause of each of their failures, or else its signature.
    pub findings: BTreeSet<Signature>,
}

impl ScenarioTotals {
    pub(super) fn add(&mut self, run: &RunRecord) {
        self.runs += 1;
        self.invalid += u64::from(run.outcome == RunStatus::Invalid);
        self.seconds += run.seconds;
        self.findings.extend(run.violations().iter().map(|failure| failure.identity().clone()));
    }
}
