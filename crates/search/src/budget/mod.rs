//! Chooses the seeds that a search with a time limit runs. It never changes a plan, so each seed still repeats its run.

#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

mod shares;
mod suspects;
mod triggers;

use std::collections::{BTreeMap, BTreeSet};

use rashomon_core::Rng;
use rashomon_nemesis::FaultKind;
use rashomon_plan::Plan;

use crate::ended_run::settings;
use crate::{RunRecord, RunStatus};
use shares::{RunClass, TimeShares};
use suspects::Suspects;
use triggers::Triggers;

/// One of this many plans with a trigger still runs. Other bugs and goals may need the same faults.
const TRIGGER_ODDS: usize = 5;
/// Each suspect halves the chance that a plan runs, up to this many times.
const MAX_HALVINGS: u32 = 6;
/// The next seed runs in any case, so the search always makes progress.
const MAX_CONSECUTIVE_SKIPS: u32 = 100;

/// A burst waits until the search has sent this many times its requests. Otherwise a single run could use up a short search.
const REQUESTS_PER_BURST_REQUEST: u64 = 2;

/// The parts of a plan that may decide its cost and its failures.
#[derive(Clone)]
pub(crate) struct PlanFeatures {
    scenario: Option<String>,
    servers: u16,
    burst_requests: u64,
    faults: BTreeSet<FaultKind>,
    /// As in [`RunRecord::settings`].
    settings: BTreeSet<String>,
}

impl PlanFeatures {
    pub(crate) fn of(plan: &Plan) -> Self {
        Self {
            scenario: plan.scenario.clone(),
            servers: plan.layout().servers,
            burst_requests: plan.burst.map_or(0, |burst| burst.requests),
            faults: plan.fault_kinds(),
            settings: settings(plan),
        }
    }

    fn class(&self) -> RunClass {
        RunClass { scenario: self.scenario.clone(), servers: self.servers }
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
    suspects: Suspects,
    /// By seed.
    in_progress: BTreeMap<u64, PlanFeatures>,
    consecutive_skips: u32,
    /// Of all runs that have ended.
    requests: u64,
}

impl Budget {
    /// Decides whether this seed runs. A plan with one of the `needed_faults` always does.
    pub(crate) fn admit(&mut self, seed: u64, plan: PlanFeatures, needed_faults: &BTreeSet<FaultKind>) -> bool {
        self.suspects.add_plan(&plan);
        let must_run = self.consecutive_skips >= MAX_CONSECUTIVE_SKIPS || !plan.faults.is_disjoint(needed_faults);
        let is_too_large = plan.burst_requests * REQUESTS_PER_BURST_REQUEST > self.requests;
        let is_avoided = !must_run && (is_too_large || self.avoids(seed, &plan));
        let class = &plan.class();
        // Avoided seeds earn no time. Otherwise a scenario that always fails would still get its full share.
        if !is_avoided {
            self.shares.count_seed(class);
        }
        if is_avoided || (!must_run && self.shares.is_exceeded(class)) {
            self.consecutive_skips += 1;
            return false;
        }
        self.consecutive_skips = 0;
        self.shares.start_run(class);
        self.in_progress.insert(seed, plan);
        true
    }

    fn avoids(&self, seed: u64, plan: &PlanFeatures) -> bool {
        let mut odds = 1 << self.suspects.count_in(plan).min(MAX_HALVINGS);
        if self.triggers.matches(plan) {
            odds = odds.max(TRIGGER_ODDS);
        }
        Rng::stream(seed, "swarm: trigger").below(odds) > 0
    }

    pub(crate) fn observe(&mut self, run: &RunRecord) {
        let Some(plan) = self.in_progress.remove(&run.seed) else { return };
        self.requests += run.operations.total;
        if run.outcome == RunStatus::Error {
            // A scenario whose runs break at once must not look cheap: the swarm gives up after several errors in a row.
            self.shares.end_run(&plan.class(), run.seconds.max(self.shares.mean_seconds()));
            return;
        }
        self.shares.end_run(&plan.class(), run.seconds);
        self.suspects.add_run(&plan, run.outcome == RunStatus::Invalid);
        self.triggers.add(plan, run.violations().into_iter().map(|failure| failure.signature).collect());
    }
}

#[cfg(test)]
mod tests;
