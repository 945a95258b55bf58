//! Chooses the seeds that a search with a time limit runs. It never changes a plan, so each seed still repeats its run.

#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

mod pairs;
mod risks;
mod shares;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use rashomon_core::Rng;
use rashomon_nemesis::{FaultKind, Site};
use rashomon_plan::WholePlan;
use rashomon_system::Plan;

use crate::scenarios::RACES;
use crate::{KnownFindings, RunRecord, RunStatus};
use pairs::{Configuration, PairCoverage};
use risks::{Feature, Risks};
use shares::{RunClass, TimeShares};

/// A plan that is half as likely to pass as another one runs an eighth as often.
const AVOIDANCE_EXPONENT: i32 = 3;
/// The map already avoids the site of a finding. And the next bug in a snapshot needs the same settings as the last one.
const AVOIDANCE_EXPONENT_WITH_SITES: i32 = 1;
/// Even a plan that is sure to fail runs sometimes. Other bugs and goals may need the same faults.
const MIN_RUN_PER_MILLE: u32 = 30;
/// A plan is compared with this many earlier ones of its scenario. So a risk that they all share, such as an option of the user, skips none.
const COMPARED_PLANS: usize = 20;
/// The next seed runs in any case, so the search always makes progress.
const MAX_CONSECUTIVE_SKIPS: u32 = 100;

/// A burst waits until the search has sent this many times its requests. Otherwise a single run could use up a short search.
const REQUESTS_PER_BURST_REQUEST: u64 = 2;
/// Aging takes 20 to 60 s, and skipped seeds bring the first aged plan closer. It waits until the runs have taken this long.
const SECONDS_BEFORE_AGING: f64 = 300.0;

/// The parts of a plan that may decide its cost and its failures.
#[derive(Clone)]
pub(crate) struct PlanFeatures {
    scenario: Option<String>,
    servers: u16,
    burst_requests: u64,
    is_aging_optional: bool,
    /// Everything that may trigger a bug.
    triggers: BTreeSet<Feature>,
    is_aimed_at_sites: bool,
    /// Only race runs have one. They are cheap enough to try all pairs of settings.
    configuration: Option<Configuration>,
}

impl PlanFeatures {
    pub(crate) fn of(plan: &Plan) -> Self {
        let settings = plan.settings.iter().map(|(name, value)| format!("{name}={value}"));
        let is_about_races = plan.origin.scenario.as_deref() == Some(RACES.name);
        Self {
            configuration: is_about_races.then(|| settings.chain([plan.workload.to_string()]).collect()),
            scenario: plan.origin.scenario.clone(),
            servers: plan.layout().servers,
            burst_requests: plan.load.burst.map_or(0, |burst| burst.requests),
            is_aging_optional: plan.virtual_time().is_aging_optional,
            triggers: risks::features(plan),
            is_aimed_at_sites: plan.awaited_events().any(|event| Site::of_event(event).is_some()),
        }
    }

    fn class(&self) -> RunClass {
        RunClass { scenario: self.scenario.clone(), servers: self.servers }
    }
}

/// Learns from the runs that it has admitted.
#[derive(Default)]
pub(crate) struct Budget {
    shares: TimeShares,
    risks: Risks,
    pairs: PairCoverage,
    /// By scenario: the triggers of the last seeds, whether they have run or not.
    recent_plans: BTreeMap<Option<String>, VecDeque<BTreeSet<Feature>>>,
    /// By seed.
    in_progress: BTreeMap<u64, PlanFeatures>,
    consecutive_skips: u32,
    /// Of all runs that have ended.
    requests: u64,
}

impl Budget {
    /// Whether it has not seen any plan yet.
    pub(crate) fn is_new(&self) -> bool {
        self.recent_plans.is_empty()
    }

    /// Learns the shares from a plan that comes later. Otherwise a rare scenario among the first seeds would look frequent.
    pub(crate) fn preview(&mut self, plan: &PlanFeatures) {
        self.shares.count_seed(&plan.class());
    }

    /// Decides whether this seed runs. A plan with one of the `needed_faults` always does.
    pub(crate) fn admit(&mut self, seed: u64, plan: PlanFeatures, needed_faults: &BTreeSet<FaultKind>) -> bool {
        let recent_plans = self.recent_plans.entry(plan.scenario.clone()).or_default();
        recent_plans.push_front(plan.triggers.clone());
        recent_plans.truncate(COMPARED_PLANS);
        let is_needed = needed_faults.iter().any(|kind| plan.triggers.contains(&Feature::Fault(*kind)));
        let must_run = self.consecutive_skips >= MAX_CONSECUTIVE_SKIPS || is_needed;
        let is_too_large = self.is_too_large(&plan);
        let class = &plan.class();
        // Avoided seeds earn time, too. Otherwise the scenario that finds the most bugs would get the least time.
        if must_run || !is_too_large {
            self.shares.count_seed(class);
        }
        let is_affordable = !is_too_large && !self.shares.is_exceeded(class);
        if !must_run && (!is_affordable || self.avoids(seed, &plan) || self.has_few_new_pairs(&plan)) {
            self.consecutive_skips += 1;
            return false;
        }
        self.consecutive_skips = 0;
        self.shares.start_run(class);
        if let Some(configuration) = &plan.configuration {
            self.pairs.add_run(configuration);
        }
        self.in_progress.insert(seed, plan);
        true
    }

    fn has_few_new_pairs(&mut self, plan: &PlanFeatures) -> bool {
        // Every other run is exempt. The smallest thresholds have no new pairs after one run, but they need many.
        let is_exempt = self.pairs.runs().is_multiple_of(2);
        !is_exempt && plan.configuration.as_ref().is_some_and(|configuration| !self.pairs.is_best(configuration))
    }

    /// Whether the plan costs too much for the time that the search has had.
    fn is_too_large(&self, plan: &PlanFeatures) -> bool {
        // If the user has asked for aged data, there is nothing else to run.
        let ages_too_early = plan.is_aging_optional && self.shares.total_seconds() < SECONDS_BEFORE_AGING;
        ages_too_early || plan.burst_requests * REQUESTS_PER_BURST_REQUEST > self.requests
    }

    /// A shallow bug hides the deeper ones, so a plan that is likely to repeat a finding is worth little.
    fn avoids(&self, seed: u64, plan: &PlanFeatures) -> bool {
        let own_chance = self.risks.chance_to_pass(&plan.triggers);
        let chances = self.recent_plans[&plan.scenario].iter().map(|other| self.risks.chance_to_pass(other));
        let best_chance = chances.fold(own_chance, f64::max);
        let exponent = if plan.is_aimed_at_sites { AVOIDANCE_EXPONENT_WITH_SITES } else { AVOIDANCE_EXPONENT };
        let run_per_mille = (own_chance / best_chance).powi(exponent) * 1000.0;
        !Rng::stream(seed, "swarm: trigger").per_mille(MIN_RUN_PER_MILLE.max(run_per_mille as u32))
    }

    pub(crate) fn observe(&mut self, run: &RunRecord, known: &KnownFindings) {
        let Some(plan) = self.in_progress.remove(&run.seed) else { return };
        self.requests += run.operations.total;
        if run.outcome == RunStatus::Error {
            // A scenario whose runs break at once must not look cheap: the search gives up after several errors in a row.
            self.shares.end_run(&plan.class(), run.seconds.max(self.shares.mean_seconds()));
            return;
        }
        self.shares.end_run(&plan.class(), run.seconds);
        // The search may still pass, and the faults of a known finding are the likeliest to show another bug.
        let new = run.violations().into_iter().filter(|failure| known.link_in(failure, run).is_none());
        let findings = new.map(|failure| failure.identity().clone()).collect();
        self.risks.add_run(plan.triggers, findings);
    }
}

#[cfg(test)]
mod tests;
