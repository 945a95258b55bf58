//! Chooses the seeds that a search with a time limit runs. It never changes a plan, so each seed still repeats its run.

#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

mod shares;
mod triggers;

use std::collections::{BTreeMap, BTreeSet};

use rashomon_core::Rng;
use rashomon_nemesis::FaultKind;
use rashomon_plan::Plan;

use crate::ended_run::settings;
use crate::{RunRecord, RunStatus};
use shares::TimeShares;
use triggers::Triggers;

/// The share of the plans with a trigger that are not avoided. Other bugs and goals may need the same faults.
const KEPT_TRIGGER_PERCENT: u32 = 20;
/// The next seed runs in any case, so the search always makes progress.
const MAX_CONSECUTIVE_SKIPS: u32 = 100;

/// The parts of a plan that may decide its cost and its failures.
#[derive(Clone)]
pub(crate) struct PlanFeatures {
    scenario: Option<String>,
    faults: BTreeSet<FaultKind>,
    /// As in [`RunRecord::settings`].
    settings: BTreeSet<String>,
}

impl PlanFeatures {
    pub(crate) fn of(plan: &Plan) -> Self {
        Self { scenario: plan.scenario.clone(), faults: plan.fault_kinds(), settings: settings(plan) }
    }

    fn scenario_name(&self) -> &str {
        self.scenario.as_deref().unwrap_or_default()
    }

    fn keep_common(&mut self, other: &Self) {
        if self.scenario != other.scenario {
            self.scenario = None;
        }
        self.faults.retain(|kind| other.faults.contains(kind));
        self.settings.retain(|setting| other.settings.contains(setting));
    }

    fn includes(&self, part: &Self) -> bool {
        let has_scenario = part.scenario.is_none() || part.scenario == self.scenario;
        has_scenario && part.faults.is_subset(&self.faults) && part.settings.is_subset(&self.settings)
    }
}

/// Learns from the runs that it has admitted.
#[derive(Default)]
pub(crate) struct Budget {
    shares: TimeShares,
    triggers: Triggers,
    /// By seed.
    in_progress: BTreeMap<u64, PlanFeatures>,
    consecutive_skips: u32,
}

impl Budget {
    /// Decides whether this seed runs. A plan with one of the `needed_faults` always does.
    pub(crate) fn admit(&mut self, seed: u64, plan: PlanFeatures, needed_faults: &BTreeSet<FaultKind>) -> bool {
        let must_run = self.consecutive_skips >= MAX_CONSECUTIVE_SKIPS || !plan.faults.is_disjoint(needed_faults);
        let is_avoided = !must_run && self.avoids(seed, &plan);
        let scenario = plan.scenario_name();
        // Avoided seeds earn no time. Otherwise a scenario that always fails would still get its full share.
        if !is_avoided {
            self.shares.count_seed(scenario);
        }
        if is_avoided || (!must_run && self.shares.is_exceeded(scenario)) {
            self.consecutive_skips += 1;
            return false;
        }
        self.consecutive_skips = 0;
        self.shares.start_run(scenario);
        self.in_progress.insert(seed, plan);
        true
    }

    fn avoids(&self, seed: u64, plan: &PlanFeatures) -> bool {
        self.triggers.matches(plan) && !Rng::stream(seed, "swarm: trigger").chance(KEPT_TRIGGER_PERCENT)
    }

    pub(crate) fn observe(&mut self, run: &RunRecord) {
        let Some(plan) = self.in_progress.remove(&run.seed) else { return };
        if run.outcome == RunStatus::Error {
            // A scenario whose runs break at once must not look cheap: the swarm gives up after several errors in a row.
            self.shares.end_run(plan.scenario_name(), run.seconds.max(self.shares.mean_seconds()));
            return;
        }
        self.shares.end_run(plan.scenario_name(), run.seconds);
        self.triggers.add(plan, run.violations().into_iter().map(|failure| failure.signature).collect());
    }
}

#[cfg(test)]
mod tests;
