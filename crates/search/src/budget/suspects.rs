//! Settings and fault kinds that have only been in failing runs so far.
//!
//! A [trigger](super::triggers) needs several runs with the same finding, and some without. A short search of a server with many
//! shallow bugs has neither. It then prefers plans with few suspects, which reach further before they fail.

use std::collections::{BTreeMap, BTreeSet};

use rashomon_nemesis::FaultKind;

use super::PlanFeatures;

#[derive(Default)]
pub(super) struct Suspects {
    /// For each feature that was in a run: whether all those runs have failed.
    has_only_failed: BTreeMap<Feature, bool>,
    /// What all plans so far have in common, such as the options of the user. `None` before the first plan.
    unavoidable: Option<BTreeSet<Feature>>,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Feature {
    Fault(FaultKind),
    Setting(String),
}

fn features(plan: &PlanFeatures) -> BTreeSet<Feature> {
    let faults = plan.faults.iter().copied().map(Feature::Fault);
    // Each plan has some number of nodes, and most have the same.
    let settings = plan.settings.iter().filter(|setting| !setting.starts_with("nodes="));
    faults.chain(settings.cloned().map(Feature::Setting)).collect()
}

impl Suspects {
    /// Must be called for each plan, whether it runs or not.
    pub(super) fn add_plan(&mut self, plan: &PlanFeatures) {
        let own = features(plan);
        self.unavoidable.get_or_insert_with(|| own.clone()).retain(|feature| own.contains(feature));
    }

    pub(super) fn add_run(&mut self, plan: &PlanFeatures, has_failed: bool) {
        for feature in features(plan) {
            *self.has_only_failed.entry(feature).or_insert(true) &= has_failed;
        }
    }

    pub(super) fn count_in(&self, plan: &PlanFeatures) -> u32 {
        let mut suspects = features(plan);
        suspects.retain(|feature| self.has_only_failed.get(feature) == Some(&true));
        suspects.retain(|feature| self.unavoidable.as_ref().is_none_or(|all| !all.contains(feature)));
        suspects.len() as u32
    }
}
