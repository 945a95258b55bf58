//! A summary of the trials of one bug.

use std::collections::BTreeMap;

use rashomon_plan::SystemRef;
use rashomon_server::BugDescription;

use super::{Detected, Measured, Trial};

/// The trials of one bug, or of the correct system.
#[derive(Clone, PartialEq, Debug)]
pub struct Row {
    /// The system.
    pub system: SystemRef,
    /// `None` for the correct system.
    pub bug: Option<BugDescription>,
    /// The number of trials.
    pub trials: usize,
    /// The number of trials that found a violation.
    pub found: usize,
    /// The number of runs per trial.
    pub runs: Spread<u64>,
    /// The simulated time per trial.
    pub virtual_seconds: Spread<f64>,
    /// The real time per trial.
    pub real_seconds: Spread<f64>,
    /// The number of runs in all trials.
    pub all_runs: u64,
    /// How often the bug was found with each signature, in descending order.
    pub checks: Vec<(String, usize)>,
    /// The seed of a run that shows the bug.
    pub seed: Option<u64>,
}

/// The median and the worst of several trials. A trial without a result counts as the worst. If it would be the median
/// or the worst, that value is `None`.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Spread<T> {
    /// The median.
    pub median: Option<T>,
    /// The worst value.
    pub worst: Option<T>,
}

impl<T: PartialOrd + Copy> Spread<T> {
    fn of(mut found: Vec<T>, trials: usize) -> Self {
        found.sort_by(|a, b| a.partial_cmp(b).unwrap_or(std::cmp::Ordering::Equal));
        let at_rank = |number: usize| found.get(number).copied();
        Self { median: at_rank(trials.saturating_sub(1) / 2), worst: trials.checked_sub(1).and_then(at_rank) }
    }
}

impl Row {
    /// One row per bug, in the order of their ids; the correct system last. Systems are in the order of the trials.
    #[must_use]
    pub fn all(measured: &Measured) -> Vec<Self> {
        let mut systems: Vec<&SystemRef> = Vec::new();
        for (trial, _) in measured {
            if systems.iter().all(|system| system.name() != trial.system.name()) {
                systems.push(&trial.system);
            }
        }
        let mut rows = Vec::new();
        for system in systems {
            let mut by_bug = BTreeMap::<_, Vec<&(Trial, Detected)>>::new();
            for measured in measured.iter().filter(|(trial, _)| trial.system.name() == system.name()) {
                let bug = measured.0.bug.map(|bug| bug.id);
                by_bug.entry((bug.is_none(), bug)).or_default().push(measured);
            }
            rows.extend(by_bug.into_values().map(|trials| {
                let detected: Vec<&Detected> = trials.iter().map(|(_, detected)| detected).collect();
                Self::of(system.clone(), trials[0].0.bug, &detected)
            }));
        }
        rows
    }

    fn of(system: SystemRef, bug: Option<BugDescription>, trials: &[&Detected]) -> Self {
        let found: Vec<&Detected> = trials.iter().filter(|trial| trial.found.is_some()).copied().collect();
        let mut counts: BTreeMap<String, usize> = BTreeMap::new();
        for (_, signature) in found.iter().filter_map(|trial| trial.found.as_ref()) {
            *counts.entry(signature.to_string()).or_default() += 1;
        }
        let mut checks: Vec<_> = counts.into_iter().collect();
        checks.sort_by_key(|(name, count)| (std::cmp::Reverse(*count), name.clone()));
        let quickest = found.iter().min_by_key(|trial| trial.runs);
        Self {
            system,
            bug,
            trials: trials.len(),
            found: found.len(),
            runs: Spread::of(found.iter().map(|trial| trial.runs).collect(), trials.len()),
            virtual_seconds: Spread::of(
                found.iter().map(|trial| std::time::Duration::from_micros(trial.virtual_us).as_secs_f64()).collect(),
                trials.len(),
            ),
            real_seconds: Spread::of(found.iter().map(|trial| trial.real.as_secs_f64()).collect(), trials.len()),
            all_runs: trials.iter().map(|trial| trial.runs).sum(),
            checks,
            seed: quickest.and_then(|trial| trial.found.as_ref()).map(|(seed, _)| *seed),
        }
    }
}
