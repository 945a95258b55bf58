//! Searches for a plan that still fails in the same way.

use std::sync::atomic::{AtomicUsize, Ordering};

use rashomon_plan::Plan;

/// Runs plans that repeat exactly.
pub trait Runner: Sync {
    /// Whether the plan fails like the original.
    fn fails(&self, plan: &Plan) -> bool;

    /// The number of seeds to try for each of `count` candidates like this plan. `effort_factor` starts at 1.
    fn seeds(&self, count: usize, plan: &Plan, effort_factor: u64) -> u64;

    /// Whether the time is up, or the user wants to stop.
    fn is_over(&self) -> bool;
}

/// Tries candidates on several threads.
pub struct Search<'a> {
    runner: &'a dyn Runner,
    threads: usize,
    /// The factor on the default effort.
    effort_factor: u64,
}

impl<'a> Search<'a> {
    /// A search with the default effort.
    #[must_use]
    pub fn new(runner: &'a dyn Runner, threads: usize) -> Self {
        Self { runner, threads, effort_factor: 1 }
    }

    /// Increases the number of seeds by this factor.
    pub fn increase_effort(&mut self, times: u64) {
        self.effort_factor *= times;
    }

    /// The plan itself or, if it no longer fails, the same plan with another seed.
    #[must_use]
    pub fn any_seed(&self, plan: &Plan) -> Option<Plan> {
        self.first(1, &|_| plan.clone()).map(|(_, plan)| plan)
    }

    /// The first candidate that fails: first each with its own seed, then each with a second seed, and so on. The
    /// result does not depend on the number of threads, unless the time runs out.
    pub fn first(&self, count: usize, candidate: &(dyn Fn(usize) -> Plan + Sync)) -> Option<(usize, Plan)> {
        if count == 0 {
            return None;
        }
        let attempts =
            count * usize::try_from(self.runner.seeds(count, &candidate(0), self.effort_factor)).unwrap_or(1);
        let attempt = |number: usize| {
            let mut plan = candidate(number % count);
            let round = (number / count) as u64;
            if round > 0 {
                // Small numbers are easier to read. All candidates of a round share one.
                plan.seed = if round == plan.seed { 0 } else { round };
            }
            plan
        };
        let next = AtomicUsize::new(0);
        let best = AtomicUsize::new(usize::MAX);
        let work = || loop {
            let number = next.fetch_add(1, Ordering::Relaxed);
            if number >= attempts || number > best.load(Ordering::Relaxed) || self.runner.is_over() {
                return;
            }
            if self.runner.fails(&attempt(number)) {
                best.fetch_min(number, Ordering::Relaxed);
            }
        };
        std::thread::scope(|scope| (0..self.threads).for_each(|_| drop(scope.spawn(work))));
        let best = best.into_inner();
        (best < attempts).then(|| (best % count, attempt(best)))
    }
}
