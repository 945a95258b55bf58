//! Runs the candidates of a search in the simulation.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Instant;

use crate::old_swarm::simulate;
use crate::shrink::search::Runner;
use rashomon_plan::{Finding, Plan};

/// The first limit on the effort per search, in milliseconds of one core.
const EFFORT: u64 = 2_500;
/// The first limit on the number of seeds per candidate.
const MAX_SEEDS: u64 = 48;

/// What to search for, and how long.
pub(super) struct SimulationRunner<'a> {
    target: Finding,
    /// Whether the planted bug causes the failure. Then it must stay the cause.
    needs_bug: bool,
    stop: &'a AtomicBool,
    deadline: Instant,
    runs: AtomicU64,
}

impl<'a> SimulationRunner<'a> {
    /// Searches for runs that fail like `target`, as `plan` does, until `deadline` or until `stop` is set.
    pub(super) fn new(plan: &Plan, target: Finding, stop: &'a AtomicBool, deadline: Instant) -> Self {
        let mut runner = Self { target, needs_bug: false, stop, deadline, runs: AtomicU64::new(0) };
        runner.needs_bug = plan.bug.is_some() && !runner.reproduces_failure(&Plan { bug: None, ..plan.clone() });
        runner
    }

    /// The number of runs so far.
    pub(super) fn runs(&self) -> u64 {
        self.runs.load(Ordering::Relaxed)
    }

    fn reproduces_failure(&self, plan: &Plan) -> bool {
        self.runs.fetch_add(1, Ordering::Relaxed);
        let finding = simulate(plan).ok().and_then(|run| run.verdict().ok()?.finding());
        finding.is_some_and(|finding| finding.is_like(&self.target))
    }
}

impl Runner for SimulationRunner<'_> {
    /// It must also fail for the same reason. A plan that demands too much, such as surviving a single disk that loses
    /// data, fails without the bug as well.
    fn fails(&self, plan: &Plan) -> bool {
        self.reproduces_failure(plan)
            && !(self.needs_bug && self.reproduces_failure(&Plan { bug: None, ..plan.clone() }))
    }

    fn seeds(&self, count: usize, plan: &Plan, effort_factor: u64) -> u64 {
        let operations = plan.script.as_ref().map_or(0, |script| script.operations.len() + script.final_reads.len());
        // The typical duration of a run, in tens of microseconds.
        let effort = 100 + operations as u64 + plan.time_limit_ms / 20;
        (effort_factor * 100 * EFFORT / (effort * count as u64)).clamp(1, effort_factor * MAX_SEEDS)
    }

    fn is_over(&self) -> bool {
        self.stop.load(Ordering::Relaxed) || Instant::now() >= self.deadline
    }
}
