//! Runs what is left of a campaign: first the simulated runs on all cores, then the real ones, which need the machine for themselves.

use std::collections::{HashSet, VecDeque};
use std::path::Path;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Mutex, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::Result;
use rashomon_campaign::{Combination, Plan, Records, RunRecord, Stopped};

use super::Store;
use super::run::{PendingRun, RunContext};
use rashomon_run::process::ChildRuns;

/// How often the caller is called while no run finishes.
const TICK: Duration = Duration::from_millis(500);

/// The limits of a campaign.
#[derive(Clone, Copy)]
pub(crate) struct Limits {
    /// No run starts after this time.
    pub(crate) time_budget: Option<Duration>,
    pub(crate) run_timeout: Duration,
    /// The number of concurrent runs. By default all cores for simulated runs, and one real run at a time.
    pub(crate) jobs: Option<usize>,
}

/// Runs the pending runs of a campaign.
pub(crate) struct Runner<'a> {
    context: RunContext<'a>,
    limits: Limits,
    children: &'a ChildRuns,
    started_at: Instant,
    /// How long the campaign ran before it was interrupted.
    before: Duration,
}

/// The runs that are not finished: first the first seed of each combination, then the second, so that all combinations get their share if
/// the time is short. There may be billions, so they are created one by one.
pub(crate) struct PendingRuns<'a>(VecDeque<Box<dyn Iterator<Item = PendingRun<'a>> + Send + 'a>>);

impl<'a> PendingRuns<'a> {
    /// The simulated runs, and the real ones.
    pub(crate) fn of(plan: &'a Plan, records: &Records) -> [Self; 2] {
        let runs = |combination: &'a Combination| {
            let finished: HashSet<u64> = records.of(combination).map(|run| run.seed).collect();
            let seeds = combination.seeds().filter(move |seed| !finished.contains(seed));
            Box::new(seeds.map(move |seed| PendingRun { combination, seed })) as _
        };
        [true, false].map(|is_simulated| {
            Self(plan.combinations.iter().filter(|one| one.is_simulated() == is_simulated).map(runs).collect())
        })
    }

    fn pop(&mut self) -> Option<PendingRun<'a>> {
        loop {
            let mut runs = self.0.pop_front()?;
            if let Some(run) = runs.next() {
                self.0.push_back(runs);
                return Some(run);
            }
        }
    }
}

impl<'a> Runner<'a> {
    /// `folder` is the canonical path of the campaign's folder, `file_folder` the folder of its file.
    pub(crate) fn new(
        folder: &'a Path,
        file_folder: &'a Path,
        store: Option<&'a Store>,
        children: &'a ChildRuns,
        limits: Limits,
        before: Duration,
    ) -> Self {
        let context = RunContext { folder, file_folder, timeout: limits.run_timeout, store };
        Self { context, limits, children, started_at: Instant::now(), before }
    }

    /// Runs all of them, and returns why some were not run. `progress` gets each result as soon as it is there, and `None` from time to
    /// time. If it fails, all runs stop.
    pub(crate) fn run(
        &self,
        [simulated, real]: [PendingRuns<'_>; 2],
        mut progress: impl FnMut(Option<RunRecord>) -> Result<()>,
    ) -> Result<Option<Stopped>> {
        let cores = thread::available_parallelism().map_or(1, usize::from);
        for (runs, jobs) in [(simulated, cores), (real, 1)] {
            let left = self.run_some(runs, self.limits.jobs.unwrap_or(jobs), &mut progress)?;
            if self.children.is_stopped() {
                return Ok(Some(Stopped::Interrupted));
            }
            if left {
                return Ok(Some(Stopped::TimeBudget));
            }
        }
        Ok(None)
    }

    /// Returns whether some runs were not started.
    fn run_some(
        &self,
        runs: PendingRuns<'_>,
        jobs: usize,
        progress: &mut dyn FnMut(Option<RunRecord>) -> Result<()>,
    ) -> Result<bool> {
        let runs = Mutex::new(runs);
        let next = || runs.lock().unwrap_or_else(PoisonError::into_inner).pop();
        let (sender, results) = mpsc::channel();
        let work = |sender: mpsc::Sender<_>| {
            while !self.children.is_stopped() && !self.is_out_of_time() {
                let Some(run) = next() else { return };
                if let Err(error) = self.run_one(run, &sender) {
                    // The receiver lives longer than this thread.
                    let _ = sender.send(Err(error));
                    return;
                }
            }
        };
        thread::scope(|scope| {
            for _ in 0..jobs {
                let sender = sender.clone();
                scope.spawn(|| work(sender));
            }
            drop(sender);
            self.collect(&results, progress)
        })?;
        Ok(next().is_some())
    }

    fn run_one(&self, run: PendingRun<'_>, results: &mpsc::Sender<Result<RunRecord>>) -> Result<()> {
        let Some(record) = run.run(self.context, self.children)? else { return Ok(()) };
        let record = RunRecord { elapsed_seconds: self.elapsed().as_secs_f64(), ..record };
        // The result counts here even if the store fails or hangs.
        let _ = results.send(Ok(record.clone()));
        self.context.store.map_or(Ok(()), |store| store.add(self.context.folder, &record))
    }

    /// Returns the first error when all runs have ended: those that an error stops may still find a violation.
    fn collect(
        &self,
        results: &mpsc::Receiver<Result<RunRecord>>,
        progress: &mut dyn FnMut(Option<RunRecord>) -> Result<()>,
    ) -> Result<()> {
        let mut collected = Ok(());
        loop {
            let handled = match results.recv_timeout(TICK) {
                Ok(result) => result.and_then(|record| progress(Some(record))),
                Err(RecvTimeoutError::Timeout) => progress(None),
                Err(RecvTimeoutError::Disconnected) => return collected,
            };
            if handled.is_err() && collected.is_ok() {
                self.children.stop();
                collected = handled;
            }
        }
    }

    /// How long the campaign has been running, without interruptions.
    fn elapsed(&self) -> Duration {
        self.before + self.started_at.elapsed()
    }

    fn is_out_of_time(&self) -> bool {
        self.limits.time_budget.is_some_and(|budget| self.elapsed() >= budget)
    }
}
