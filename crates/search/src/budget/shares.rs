//! Shares the time between the scenarios, in proportion to their seeds.
//!
//! The seeds are counted, because the weight of a scenario depends on the workload and the nodes of each seed. Small clusters get more
//! seeds only because they are cheap, so a seed counts once for each of its servers.

use std::collections::BTreeMap;

#[derive(Default)]
pub(super) struct TimeShares(BTreeMap<RunClass, Usage>);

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
        let Some(own) = self.0.get(class) else { return false };
        let total_weight: u64 = self.0.values().map(|usage| usage.weight).sum();
        let all_seconds: f64 = self.0.values().map(|usage| self.expected_seconds(usage)).sum();
        let share = own.weight as f64 / total_weight as f64;
        self.expected_seconds(own) > share * all_seconds
    }

    /// The mean duration of all runs, or 0 before the first one has ended.
    pub(super) fn mean_seconds(&self) -> f64 {
        let runs: u64 = self.0.values().map(|usage| usage.ended_runs).sum();
        let seconds: f64 = self.0.values().map(|usage| usage.seconds).sum();
        seconds / runs.max(1) as f64
    }

    /// Includes the runs in progress. Otherwise all threads would start a slow scenario at the same time.
    fn expected_seconds(&self, usage: &Usage) -> f64 {
        let mean = if usage.ended_runs == 0 { self.mean_seconds() } else { usage.seconds / usage.ended_runs as f64 };
        mean * usage.started_runs as f64
    }

    fn usage(&mut self, class: &RunClass) -> &mut Usage {
        self.0.entry(class.clone()).or_default()
    }
}
