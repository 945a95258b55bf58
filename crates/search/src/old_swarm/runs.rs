//! Runs a swarm on all cores, and sums up the results.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::Instant;

use anyhow::{Context, Result};
use rashomon_nemesis::Summary;
use rashomon_plan::{Finding, FinishedRun, Plan, Simulator, TestOptions};

use crate::old_swarm::{Coverage, random_plan};

/// The options of a swarm.
#[derive(Clone, Copy, Debug)]
pub struct SwarmOptions {
    /// The number of runs, with consecutive seeds.
    pub count: u64,
    /// Whether to continue after a violation.
    pub keep_going: bool,
    /// The number of threads [default: the number of cores].
    pub threads: Option<u16>,
}

/// The results of a swarm.
#[derive(Clone, Debug, Default)]
pub struct SwarmReport {
    /// The number of runs.
    pub runs: u64,
    /// Violations by seed.
    pub violations: Vec<(u64, Finding)>,
    /// Inconclusive runs by seed, with the reason.
    pub unknown: Vec<(u64, String)>,
    /// The number of runs in which too little happened for a verdict.
    pub idle: u64,
    /// The calls, outcomes and errors that occurred.
    pub coverage: Coverage,
    /// The simulated time of all runs.
    pub virtual_us: u64,
    /// Statistics about the faults.
    pub faults: Summary,
    /// The number of consecutive seeds, from the first one on, whose runs are done.
    pub done_in_order: u64,
    /// The real time.
    pub seconds: f64,
}

/// What one run adds to a swarm.
#[derive(Default)]
pub struct RunResult {
    /// `None` if the run failed before it had a history.
    pub run: Option<FinishedRun>,
    /// The first violation, if the run is invalid.
    pub finding: Option<Finding>,
    /// Why the run is inconclusive, if it is.
    pub unknown: Option<String>,
    /// Whether too little happened for a verdict. That does not end the swarm.
    pub is_idle: bool,
}

impl SwarmReport {
    fn add(&mut self, seed: u64, result: RunResult) {
        self.runs += 1;
        self.idle += u64::from(result.is_idle);
        if let Some(run) = &result.run {
            self.virtual_us += run.ended_at.as_micros();
            self.coverage.add(run);
            self.faults.add(&run.faults);
        }
        self.violations.extend(result.finding.map(|finding| (seed, finding)));
        self.unknown.extend(result.unknown.map(|reason| (seed, reason)));
    }
}

/// Runs one plan in the simulation.
///
/// # Errors
/// The system can't be simulated.
pub fn simulate(plan: &Plan) -> Result<FinishedRun> {
    Ok(simulator(plan)?.simulate(plan, false))
}

/// Like [`simulate`], but records every message: for small runs.
///
/// # Errors
/// The system can't be simulated.
pub fn simulate_traced(plan: &Plan) -> Result<FinishedRun> {
    Ok(simulator(plan)?.simulate(plan, true))
}

fn simulator(plan: &Plan) -> Result<&dyn Simulator> {
    plan.system.simulator().with_context(|| format!("{} can't be simulated", plan.system.name()))
}

/// The seed of run `number` in a swarm that starts with `first_seed`.
pub fn seed_of(first_seed: u64, number: u64) -> u64 {
    first_seed.wrapping_add(number)
}

/// Runs a swarm until all runs are done or `stop` is set. Without `keep_going` it also ends at the first run that is
/// not valid. Which run that is does not depend on the number of threads.
///
/// # Errors
/// The choices do not fit together, or a history can't be checked.
pub fn run_all(
    options: &TestOptions,
    first_seed: u64,
    swarm: &SwarmOptions,
    stop: &AtomicBool,
    progress: impl Fn(&SwarmReport) + Sync,
) -> Result<SwarmReport> {
    let run = |seed| {
        if stop.load(Ordering::Relaxed) {
            return Ok(None);
        }
        let run = simulate(&random_plan(options, seed)?)?;
        let verdict = run.verdict()?;
        let unknown = verdict.inconclusive_reason().map(Into::into);
        Ok(Some(RunResult { run: Some(run), finding: verdict.finding(), unknown, is_idle: false }))
    };
    run_seeds(first_seed, swarm, run, progress)
}

/// Like [`run_all`], but `run` makes the run of each seed. It returns `None` if the swarm was stopped.
///
/// # Errors
/// The first error of `run`. It ends the swarm.
pub fn run_seeds(
    first_seed: u64,
    swarm: &SwarmOptions,
    run: impl Fn(u64) -> Result<Option<RunResult>> + Sync,
    progress: impl Fn(&SwarmReport) + Sync,
) -> Result<SwarmReport> {
    let started_at = Instant::now();
    let next = AtomicU64::new(0);
    // Runs from this number on are not needed.
    let end = AtomicU64::new(swarm.count);
    let state = Mutex::new((SwarmReport::default(), InOrder::default()));
    let work = || -> Result<()> {
        loop {
            let number = next.fetch_add(1, Ordering::Relaxed);
            if number >= end.load(Ordering::Relaxed) {
                return Ok(());
            }
            let seed = seed_of(first_seed, number);
            let Some(result) = run(seed).inspect_err(|_| end.store(0, Ordering::Relaxed))? else { return Ok(()) };
            if (result.finding.is_some() || result.unknown.is_some()) && !swarm.keep_going {
                end.fetch_min(number + 1, Ordering::Relaxed);
            }
            let mut state = state.lock().unwrap_or_else(PoisonError::into_inner);
            let (report, in_order) = &mut *state;
            report.add(seed, result);
            report.done_in_order = in_order.done(number);
            report.seconds = started_at.elapsed().as_secs_f64();
            progress(report);
        }
    };
    on_threads(swarm.threads.map_or_else(all_cores, usize::from), work)?;
    let (mut report, _) = state.into_inner().unwrap_or_else(PoisonError::into_inner);
    report.violations.sort_by_key(|(seed, _)| seed.wrapping_sub(first_seed));
    report.unknown.sort_by_key(|(seed, _)| seed.wrapping_sub(first_seed));
    report.seconds = started_at.elapsed().as_secs_f64();
    Ok(report)
}

/// Does the same work on this many threads until all of them are done. Returns the first error.
pub fn on_threads(threads: usize, work: impl Fn() -> Result<()> + Copy + Send) -> Result<()> {
    std::thread::scope(|scope| {
        let workers: Vec<_> = (0..threads).map(|_| scope.spawn(work)).collect();
        workers
            .into_iter()
            .try_for_each(|worker| worker.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    })
}

/// The number of cores of this machine.
pub fn all_cores() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}

/// Tracks up to which number all runs are done, since they end in any order.
#[derive(Default)]
struct InOrder {
    done: u64,
    ahead: std::collections::BTreeSet<u64>,
}

impl InOrder {
    fn done(&mut self, number: u64) -> u64 {
        self.ahead.insert(number);
        while self.ahead.remove(&self.done) {
            self.done += 1;
        }
        self.done
    }
}
