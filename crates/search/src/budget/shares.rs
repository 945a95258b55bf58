//! Shares the time between the scenarios, in proportion to their seeds.
//!
//! The seeds are counted, because the weight of a scenario depends on the workload and the nodes of each seed. Small clusters get more
//! seeds only because they are cheap, so a seed counts once for each of its servers.

use std::collections::{BTreeMap, BTreeSet};

use crate::scenarios::AIMED_CRASHES;

/// Aimed crashes of a single server get at least this share for their first runs, and less afterwards to make up for it.
/// A server has few sites that change files, so these runs find most of their bugs early.
const BOOSTED_SHARE: f64 = 0.65;
/// Until the runs have taken this long, the normal shares apply. Otherwise a very short search would hardly test a cluster.
const SECONDS_BEFORE_BOOST: f64 = 60.0;
/// The boost has one run for this many sites that the servers have reached.
const SITES_PER_RUN: u64 = 3;
/// Files with random names add sites without end.
const MAX_SITES: usize = 120;
/// A class gets its first run when it has earned this part of an average run.
const FIRST_RUN_PART: f64 = 0.5;

#[derive(Default)]
pub(super) struct TimeShares {
    classes: BTreeMap<RunClass, Usage>,
    /// The sites that change files, of all runs so far.
    file_sites: BTreeSet<String>,
}

/// Runs that cost about the same, and have a common share.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RunClass {
    pub(super) scenario: Option<String>,
    pub(super) servers: u16,
}

#[derive(Default)]
struct Usage {
    /// The sum of the servers of all seeds.
    weight: u64,
    started_runs: u64,
    ended_runs: u64,
    /// Of the runs that have ended.
    seconds: f64,
}

impl TimeShares {
    pub(super) fn count_seed(&mut self, class: &RunClass) {
        self.usage(class).weight += u64::from(class.servers);
    }

    pub(super) fn add_file_site(&mut self, site: &str) {
        if self.file_sites.len() < MAX_SITES {
            self.file_sites.insert(site.into());
        }
    }

    pub(super) fn start_run(&mut self, class: &RunClass) {
        self.usage(class).started_runs += 1;
    }

    pub(super) fn end_run(&mut self, class: &RunClass, seconds: f64) {
        let usage = self.usage(class);
        usage.ended_runs += 1;
        usage.seconds += seconds;
    }

    /// Whether the class has had more than its share of the time.
    pub(super) fn is_exceeded(&self, class: &RunClass) -> bool {
        let Some(own) = self.classes.get(class) else { return false };
        let all_seconds: f64 = self.classes.values().map(|usage| self.expected_seconds(usage)).sum();
        if let Some((boosted, usage)) = self.boosted_class()
            && self.total_seconds() >= SECONDS_BEFORE_BOOST
            && self.expected_seconds(usage) < BOOSTED_SHARE * all_seconds
        {
            return class != boosted;
        }
        let total_weight: u64 = self.classes.values().map(|usage| usage.weight).sum();
        let share = own.weight as f64 / total_weight as f64;
        if own.started_runs == 0 {
            // There may be twenty classes. If each got its first run at once, a short search would have time for nothing else.
            let first_seconds = self.mean_seconds();
            return share * (all_seconds + first_seconds) < FIRST_RUN_PART * first_seconds;
        }
        self.expected_seconds(own) > share * all_seconds
    }

    /// `None` if the search has no such class, or if its first runs are over.
    fn boosted_class(&self) -> Option<(&RunClass, &Usage)> {
        let boosted = RunClass { scenario: Some(AIMED_CRASHES.name.into()), servers: 1 };
        let runs = 1 + self.file_sites.len() as u64 / SITES_PER_RUN;
        self.classes.get_key_value(&boosted).filter(|(_, usage)| usage.started_runs < runs)
    }

    /// The duration of all runs that have ended.
    pub(super) fn total_seconds(&self) -> f64 {
        self.classes.values().map(|usage| usage.seconds).sum()
    }

    /// The mean duration of all runs, or 0 before the first one has ended.
    pub(super) fn mean_seconds(&self) -> f64 {
        let runs: u64 = self.classes.values().map(|usage| usage.ended_runs).sum();
        self.total_seconds() / runs.max(1) as f64
    }

    /// Includes the runs in progress. Otherwise all threads would start a slow scenario at the same time.
    fn expected_seconds(&self, usage: &Usage) -> f64 {
        let mean = if usage.ended_runs == 0 { self.mean_seconds() } else { usage.seconds / usage.ended_runs as f64 };
        mean * usage.started_runs as f64
    }

    fn usage(&mut self, class: &RunClass) -> &mut Usage {
        self.classes.entry(class.clone()).or_default()
    }
}
