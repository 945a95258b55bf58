//! Recognizes the plans that are likely to repeat a finding.
//!
//! A trigger is what the plans with one finding have in common. At first that includes accidental features. Each failure
//! of a plan without them makes the trigger more general.

use std::collections::{BTreeSet, VecDeque};

use rashomon_report::Signature;

use super::PlanFeatures;

/// Older runs are forgotten, which bounds the memory and the time per run.
const MAX_RUNS: usize = 1000;
/// Fewer plans have too much in common by accident.
const MIN_FAILURES: usize = 3;
/// A finding hides little unless at least this share of the plans with its trigger have it.
const MIN_FAILURE_PERCENT: usize = 33;

#[derive(Default)]
pub(super) struct Triggers {
    runs: VecDeque<RecentRun>,
    triggers: Vec<PlanFeatures>,
}

struct RecentRun {
    plan: PlanFeatures,
    failures: BTreeSet<Signature>,
}

impl Triggers {
    pub(super) fn matches(&self, plan: &PlanFeatures) -> bool {
        self.triggers.iter().any(|trigger| plan.includes(trigger))
    }

    pub(super) fn add(&mut self, plan: PlanFeatures, failures: BTreeSet<Signature>) {
        if self.runs.len() == MAX_RUNS {
            self.runs.pop_front();
        }
        self.runs.push_back(RecentRun { plan, failures });
        let signatures = BTreeSet::from_iter(self.runs.iter().flat_map(|run| &run.failures));
        self.triggers = signatures.into_iter().filter_map(|signature| self.trigger_of(signature)).collect();
    }

    /// `None` if avoiding it would not help.
    fn trigger_of(&self, signature: &Signature) -> Option<PlanFeatures> {
        let failed = Vec::from_iter(self.runs.iter().filter(|run| run.failures.contains(signature)));
        if failed.len() < MIN_FAILURES {
            return None;
        }
        let mut trigger = failed[0].plan.clone();
        for run in &failed {
            trigger.keep_common(&run.plan);
        }
        let matching = self.runs.iter().filter(|run| run.plan.includes(&trigger)).count();
        let fails_often = failed.len() * 100 >= matching * MIN_FAILURE_PERCENT;
        let has_alternative = matching < self.runs.len();
        (fails_often && has_alternative).then_some(trigger)
    }
}
