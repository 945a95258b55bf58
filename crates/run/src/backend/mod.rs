//! The one way to run a plan, and its implementation for each environment.

mod child_process;
mod foreground;
mod outcome;
mod request;
mod simulation;
mod virtual_time;

use anyhow::Result;
use rashomon_plan::{Environment, Plan};

use crate::process::ChildRuns;
pub use child_process::{ChildProcess, run_for_parent};
pub use foreground::{Foreground, run_in_foreground};
pub use outcome::{CheckedRun, RunDetails, RunError, RunOutcome};
pub use request::{Keep, Location, RunRequest};

/// Runs plans in one environment: in real time, in virtual time, or in the simulation.
pub trait Backend: Sync {
    /// What its runs can do.
    fn capabilities(&self) -> Capabilities;

    /// Finds or builds the programs of the plan, and checks that this machine can run it. Call it once before the runs of a system.
    ///
    /// # Errors
    /// What is missing, and how to get it.
    fn prepare(&self, plan: &Plan) -> Result<()>;

    /// Runs and checks the plan. Several threads may call this at the same time.
    fn run(&self, plan: &Plan, request: &RunRequest) -> RunOutcome;

    /// Whether the user has asked to stop. Runs in progress then end early.
    fn is_stopped(&self) -> bool;
}

/// What the runs of a backend can do.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Capabilities {
    /// Whether the same plan gives the same run.
    pub repeats_exactly: bool,
    /// How many runs fit on this machine at the same time.
    pub parallel_runs: usize,
    /// Whether [`RunRequest::branch`] works.
    pub can_branch: bool,
}

impl Capabilities {
    /// The capabilities of the runs in an environment.
    #[must_use]
    pub fn of(environment: Environment) -> Self {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        match environment {
            Environment::Simulation => Self { repeats_exactly: true, parallel_runs: cores, can_branch: false },
            Environment::VirtualTime => Self { repeats_exactly: true, parallel_runs: cores, can_branch: true },
            // Another run on the same machine would change the timing.
            Environment::Sandbox | Environment::Hosts => {
                Self { repeats_exactly: false, parallel_runs: 1, can_branch: false }
            }
        }
    }
}

/// The fastest backend for an environment. Its runs end when `children` are stopped.
#[must_use]
pub fn backend(environment: Environment, children: &ChildRuns) -> Box<dyn Backend> {
    let children = children.clone();
    match environment {
        Environment::Simulation => Box::new(simulation::Simulation { children }),
        Environment::VirtualTime => Box::new(virtual_time::VirtualTime { children }),
        // A process can only enter one sandbox.
        Environment::Sandbox | Environment::Hosts => Box::new(ChildProcess { environment, children, timeout: None }),
    }
}
