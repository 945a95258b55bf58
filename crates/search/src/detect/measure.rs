//! Runs the trials on all cores.

use std::collections::{HashMap, VecDeque};
use std::ops::ControlFlow;
use std::time::Duration;

use anyhow::Result;
use rashomon_plan::{Plan, SystemRef, TestOptions};
use rashomon_report::Signature;
use rashomon_run::{Backend, RunOutcome, RunRequest};
use rashomon_server::BugDescription;

use crate::sequence::break_if;
use crate::variation::main_signature;
use crate::{EndedRun, Limits, Strategy, random_plan, run_series};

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
    pub found: Option<(u64, Signature)>,
}

/// The results of the trials, in the order in which they were given.
pub type Measured = Vec<(Trial, Detected)>;

impl Trial {
    /// The seed of the trial's first run.
    pub fn first_seed(&self, first_seed: u64) -> u64 {
        first_seed.wrapping_add(self.number * SEEDS_A_TRIAL)
    }

    /// The plan of the run that follows this many.
    fn plan(&self, first_seed: u64, runs: u64) -> Result<Plan> {
        let bug = self.bug.map(|bug| bug.id.to_owned());
        let options = TestOptions { bug, ..TestOptions::new(self.system.clone()).simulated() };
        Ok(random_plan(&options, self.first_seed(first_seed).wrapping_add(runs))?)
    }
}

/// Runs these trials on all cores, and calls `done` after each. If the backend is stopped, unfinished trials are left out.
///
/// # Errors
/// A plan can't be created or a history can't be checked, which is a bug of Rashomon.
pub fn detect(
    backend: &dyn Backend,
    trials: &[(Trial, Budget)],
    first_seed: u64,
    done: impl Fn(&Trial, &Detected) + Sync,
) -> Result<Measured> {
    let mut detection = Detection {
        trials,
        first_seed,
        done: &done,
        waiting: (0..trials.len()).map(|index| (index, Detected::default())).collect(),
        running: HashMap::new(),
        finished: Vec::new(),
        started_runs: 0,
        error: None,
    };
    run_series(backend, &mut detection, &Limits::default());
    if let Some(error) = detection.error {
        return Err(error);
    }
    detection.finished.sort_by_key(|(index, _)| *index);
    Ok(detection.finished.into_iter().map(|(index, detected)| (trials[index].0.clone(), detected)).collect())
}

/// The trials that repeat, in the correct systems, all runs that were needed to find a bug.
#[must_use]
pub fn control_trials(measured: &Measured) -> Vec<(Trial, Budget)> {
    let mut control: Vec<(Trial, Budget)> = Vec::new();
    for (trial, detected) in measured.iter().filter(|(_, detected)| detected.found.is_some()) {
        let same = Trial { bug: None, ..trial.clone() };
        match control.iter_mut().find(|(known, _)| *known == same) {
            Some((_, budget)) => budget.runs = budget.runs.max(detected.runs),
            None => control.push((same, Budget { runs: detected.runs, time: Duration::MAX })),
        }
    }
    control
}

/// The index of a trial, and its result so far.
type TrialState = (usize, Detected);

/// The strategy. Each trial makes one run at a time, so its result does not depend on the number of cores.
struct Detection<'a> {
    trials: &'a [(Trial, Budget)],
    first_seed: u64,
    done: &'a (dyn Fn(&Trial, &Detected) + Sync),
    waiting: VecDeque<TrialState>,
    /// By the number of the run in progress.
    running: HashMap<u64, TrialState>,
    finished: Vec<TrialState>,
    started_runs: u64,
    error: Option<anyhow::Error>,
}

impl Strategy for Detection<'_> {
    fn next(&mut self) -> Option<(Plan, RunRequest)> {
        let (index, detected) = self.waiting.pop_front()?;
        let (trial, _) = &self.trials[index];
        match trial.plan(self.first_seed, detected.runs) {
            Ok(plan) => {
                self.running.insert(self.started_runs, (index, detected));
                self.started_runs += 1;
                Some((plan, RunRequest::default()))
            }
            Err(error) => {
                self.error = Some(error);
                None
            }
        }
    }

    fn observe(&mut self, run: EndedRun) -> ControlFlow<()> {
        let (index, mut detected) = self.running.remove(&run.number).expect("each run belongs to a trial");
        let checked = match run.outcome {
            RunOutcome::Finished(checked) => checked,
            RunOutcome::Interrupted => return ControlFlow::Break(()),
            RunOutcome::Error(error) => {
                self.error = Some(error.into());
                return ControlFlow::Break(());
            }
        };
        detected.runs += 1;
        detected.real += run.duration;
        detected.virtual_us += checked.details.map_or(0, |details| details.run.ended_at.as_micros());
        detected.found = main_signature(&checked.verdict).map(|signature| (run.plan.seed, signature.clone()));

        let (trial, budget) = &self.trials[index];
        if detected.found.is_some() || detected.runs >= budget.runs || detected.real >= budget.time {
            (self.done)(trial, &detected);
            self.finished.push((index, detected));
        } else {
            // Trials that have begun come first: only finished ones count if the user stops.
            self.waiting.push_front((index, detected));
        }
        break_if(self.error.is_some())
    }
}
