//! Predicts whether a plan will fail, from the features of the runs so far.
//!
//! The model is a noisy OR (Pearl, *Probabilistic Reasoning in Intelligent Systems*, 4.3.2): each feature has its own risk of making a
//! run fail. Expectation maximization fits the risks. It blames a failure mostly on the features that are already risky, so a harmless
//! setting is soon cleared, even if it has only run together with a harmful one.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use rashomon_nemesis::FaultKind;
use rashomon_plan::Plan;

use crate::ended_run::settings;

/// Older runs are forgotten, which bounds the memory and the time per run.
const MAX_RUNS: usize = 200;
const ITERATIONS: usize = 10;
const INITIAL_RISK: f64 = 0.1;
/// Each feature counts as having passed this many further runs, so that a single failure never rules it out.
const ASSUMED_PASSES: f64 = 0.5;

/// A part of a plan that may trigger a bug.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Feature {
    Scenario(String),
    Fault(FaultKind),
    /// As in `fsync=no`.
    Setting(String),
    /// The name of a setting that has any value but its default. All small limits of a log tend to show the same bug.
    ChangedSetting(String),
}

pub(super) fn features(plan: &Plan) -> BTreeSet<Feature> {
    let mut features = BTreeSet::from_iter(plan.scenario.clone().map(Feature::Scenario));
    features.extend(plan.fault_kinds().into_iter().map(Feature::Fault));
    features.extend(settings(plan).into_iter().map(Feature::Setting));
    features.extend(plan.changed_settings().into_iter().map(|(name, _)| Feature::ChangedSetting(name)));
    features
}

#[derive(Default)]
pub(super) struct Risks {
    runs: VecDeque<RecentRun>,
    /// Between 0 and 1. A feature that was in no failed run is missing.
    by_feature: BTreeMap<Feature, f64>,
}

struct RecentRun {
    features: BTreeSet<Feature>,
    has_failed: bool,
}

impl Risks {
    /// The probability that a plan with these features has no finding.
    pub(super) fn chance_to_pass(&self, features: &BTreeSet<Feature>) -> f64 {
        let risks = features.iter().filter_map(|feature| self.by_feature.get(feature));
        risks.map(|risk| 1.0 - risk).product()
    }

    pub(super) fn add_run(&mut self, features: BTreeSet<Feature>, has_failed: bool) {
        if self.runs.len() == MAX_RUNS {
            self.runs.pop_front();
        }
        self.runs.push_back(RecentRun { features, has_failed });

        let suspects = self.failed_runs().flat_map(|run| &run.features);
        self.by_feature = suspects.map(|feature| (feature.clone(), INITIAL_RISK)).collect();
        for _ in 0..ITERATIONS {
            self.by_feature = self.refined_risks();
        }
    }

    fn failed_runs(&self) -> impl Iterator<Item = &RecentRun> {
        self.runs.iter().filter(|run| run.has_failed)
    }

    fn refined_risks(&self) -> BTreeMap<Feature, f64> {
        // For each feature, the expected number of failures that it has caused.
        let mut caused = BTreeMap::<&Feature, f64>::new();
        for run in self.failed_runs() {
            let chance_to_fail = 1.0 - self.chance_to_pass(&run.features);
            for feature in &run.features {
                *caused.entry(feature).or_default() += self.by_feature[feature] / chance_to_fail;
            }
        }
        let mut risks = BTreeMap::new();
        for (feature, failures) in caused {
            let runs = self.runs.iter().filter(|run| run.features.contains(feature)).count();
            risks.insert(feature.clone(), failures / (runs as f64 + ASSUMED_PASSES));
        }
        risks
    }
}
