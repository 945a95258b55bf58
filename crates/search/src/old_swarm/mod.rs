//! Many simulated runs on all cores, each with a random plan.
//!
//! A swarm of small runs that differ in everything finds more than one long run (Groce et al., *Swarm Testing*, ISSTA
//! 2012): a feature that is always on can hide as much as one that is always off.

mod coverage;
mod runs;

pub use crate::random_plan::random_plan;
pub use coverage::Coverage;
pub use runs::{
    RunResult, SwarmOptions, SwarmReport, all_cores, on_threads, run_all, run_seeds, seed_of, simulate, simulate_traced,
};
