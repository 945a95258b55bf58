//! Recognizes the plans that are likely to repeat a finding.
//!
//! A trigger is what the plans with one finding have in common. At first that includes accidental features. Each failure
//! of a plan without them makes the trigger more general.

use std::cmp::Reverse;
use std::collections::{BTreeSet, VecDeque};

use rashomon_report::Signature;

use super::PlanFeatures;

/// Older runs are forgotten, which bounds the memory and the time per run.
const MAX_RUNS: usize = 500;
/// Fewer plans have too much in common by accident.
const MIN_FAILURES: usize = 3;
/// A finding hides little unless at least this share of the plans with its trigger have it.
const MIN_FAILURE_PERCENT: usize = 33;
/// Plans with a trigger fail at least this many times as often as the others.
const MIN_RISK_RATIO: usize = 2;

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
        self.triggers = signatures.into_iter().flat_map(|signature| self.triggers_of(signature)).collect();
    }

    /// A finding can have several: both power losses and disk errors lose unsynced writes.
    fn triggers_of(&self, signature: &Signature) -> Vec<PlanFeatures> {
        let mut failed = Vec::new();
        let mut others = Vec::new();
        for run in &self.runs {
            let group = if run.failures.contains(signature) { &mut failed } else { &mut others };
            group.push(&run.plan);
        }
        let mut triggers = Vec::new();
        while let Some(trigger) = main_trigger(&failed, &others) {
            failed.retain(|plan| !plan.includes(&trigger));
            others.retain(|plan| !plan.includes(&trigger));
            triggers.push(trigger);
        }
        triggers
    }
}

/// The trigger of all failed plans, or else of the largest group that shares a fault kind.
fn main_trigger(failed: &[&PlanFeatures], others: &[&PlanFeatures]) -> Option<PlanFeatures> {
    let mut groups = vec![failed.to_vec()];
    for kind in BTreeSet::from_iter(failed.iter().flat_map(|plan| &plan.faults)) {
        groups.push(failed.iter().copied().filter(|plan| plan.faults.contains(kind)).collect());
    }
    groups.retain(|group| group.len() >= MIN_FAILURES);
    groups.sort_by_key(|group| Reverse(group.len()));
    let mut candidates = groups.iter().filter_map(|group| common_features(group));
    candidates.find(|trigger| is_worth_avoiding(trigger, failed, others))
}

fn common_features(plans: &[&PlanFeatures]) -> Option<PlanFeatures> {
    let mut common = plans.first().copied()?.clone();
    for plan in plans {
        common.keep_common(plan);
    }
    Some(common)
}

fn is_worth_avoiding(trigger: &PlanFeatures, failed: &[&PlanFeatures], others: &[&PlanFeatures]) -> bool {
    let matching = |plans: &[&PlanFeatures]| plans.iter().filter(|plan| plan.includes(trigger)).count();
    let failures_with = matching(failed);
    let runs_with = failures_with + matching(others);
    let failures_without = failed.len() - failures_with;
    let runs_without = failed.len() + others.len() - runs_with;
    if runs_without == 0 {
        return false;
    }
    let percent_with = 100 * failures_with / runs_with;
    let percent_without = 100 * failures_without / runs_without;
    percent_with >= MIN_FAILURE_PERCENT.max(MIN_RISK_RATIO * percent_without)
}
