//! Runs the trials on all cores.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use anyhow::Result;
use rashomon_plan::{Finding, SystemRef, TestOptions};
use rashomon_server::BugDescription;

use crate::old_swarm::{all_cores, on_threads, random_plan, simulate};

/// The distance between the first seeds of two trials, so that no run is shared.
const SEEDS_A_TRIAL: u64 = 1_000_000;

/// The limits of a trial.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Budget {
    /// The number of runs.
    pub runs: u64,
    /// The real time.
    pub time: Duration,
}

/// One search for a planted bug, or for a violation in the correct system.
#[derive(Clone, PartialEq, Debug)]
pub struct Trial {
    /// The system.
    pub system: SystemRef,
    /// The planted bug; `None` for the correct system.
    pub bug: Option<BugDescription>,
    /// The number of the trial, starting at 0.
    pub number: u64,
}

/// The result of a trial.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Detected {
    /// The number of runs, including the last one.
    pub runs: u64,
    /// The simulated time of all runs.
    pub virtual_us: u64,
    /// The real time on one core.
    pub real: Duration,
    /// The violation that was found, and the seed of its run.
    pub found: Option<(u64, Finding)>,
}

/// The results of the trials, in the order in which they were given.
pub type Measured = Vec<(Trial, Detected)>;

impl Trial {
    /// The seed of the trial's first run.
    pub fn first_seed(&self, first_seed: u64) -> u64 {
        first_seed.wrapping_add(self.number * SEEDS_A_TRIAL)
    }

    /// Repeats runs until there is a violation.
    ///
    /// # Errors
    /// A plan can't be created or a history can't be checked, which is a bug of Rashomon.
    fn carry_out(&self, first_seed: u64, budget: Budget, stop: &AtomicBool) -> Result<Detected> {
        let bug = self.bug.map(|bug| bug.id.to_owned());
        let options = TestOptions { bug, ..TestOptions::new(self.system.clone()).simulated() };
        let started_at = Instant::now();
        let mut detected = Detected::default();
        while detected.found.is_none()
            && detected.runs < budget.runs
            && started_at.elapsed() < budget.time
            && !stop.load(Ordering::Relaxed)
        {
            let seed = self.first_seed(first_seed).wrapping_add(detected.runs);
            let run = simulate(&random_plan(&options, seed)?)?;
            detected.runs += 1;
            detected.virtual_us += run.ended_at.as_micros();
            detected.found = run.verdict()?.finding().map(|finding| (seed, finding));
        }
        detected.real = started_at.elapsed();
        Ok(detected)
    }
}

/// Runs these trials on all cores, and calls `done` after each. If `stop` is set, unfinished trials are left out.
///
/// # Errors
/// A plan can't be created or a history can't be checked, which is a bug of Rashomon.
pub fn detect(
    trials: &[(Trial, Budget)],
    first_seed: u64,
    stop: &AtomicBool,
    done: impl Fn(&Trial, &Detected) + Sync,
) -> Result<Measured> {
    let next = AtomicUsize::new(0);
    let measured = Mutex::new(vec![None; trials.len()]);
    let work = || -> Result<()> {
        loop {
            let number = next.fetch_add(1, Ordering::Relaxed);
            let Some((trial, budget)) = trials.get(number) else { return Ok(()) };
            let detected = trial.carry_out(first_seed, *budget, stop)?;
            if stop.load(Ordering::Relaxed) && detected.found.is_none() {
                return Ok(());
            }
            done(trial, &detected);
            measured.lock().unwrap_or_else(PoisonError::into_inner)[number] = Some(detected);
        }
    };
    on_threads(all_cores(), work)?;
    let measured = measured.into_inner().unwrap_or_else(PoisonError::into_inner);
    let trials = trials.iter().map(|(trial, _)| trial.clone());
    Ok(trials.zip(measured).filter_map(|(trial, detected)| Some((trial, detected?))).collect())
}
