//! Gives each scenario the same share of the time as it has of the seeds.
//!
//! The seeds are counted, because the weight of a scenario depends on the workload and the nodes of each seed.

use std::collections::BTreeMap;

#[derive(Default)]
pub(super) struct TimeShares(BTreeMap<String, Usage>);

#[derive(Default)]
struct Usage {
    seeds: u64,
    started_runs: u64,
    ended_runs: u64,
    /// Of the runs that have ended.
    seconds: f64,
}

impl TimeShares {
    pub(super) fn count_seed(&mut self, scenario: &str) {
        self.usage(scenario).seeds += 1;
    }

    pub(super) fn start_run(&mut self, scenario: &str) {
        self.usage(scenario).started_runs += 1;
    }

    pub(super) fn end_run(&mut self, scenario: &str, seconds: f64) {
        let usage = self.usage(scenario);
        usage.ended_runs += 1;
        usage.seconds += seconds;
    }

    /// Whether the scenario has had more than its share of the time.
    pub(super) fn is_exceeded(&self, scenario: &str) -> bool {
        let Some(own) = self.0.get(scenario) else { return false };
        let all_seeds: u64 = self.0.values().map(|usage| usage.seeds).sum();
        let all_seconds: f64 = self.0.values().map(|usage| self.expected_seconds(usage)).sum();
        let share = own.seeds as f64 / all_seeds as f64;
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

    fn usage(&mut self, scenario: &str) -> &mut Usage {
        self.0.entry(scenario.into()).or_default()
    }
}
