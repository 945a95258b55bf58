//! Many runs: searches for failures, groups them into findings, and shrinks them.
//!
//! [`run_series`] is the only loop that makes runs. A [`Strategy`] chooses them, and a [`Backend`](rashomon_run::Backend) runs them.

pub mod detect;
pub mod old_swarm;
mod random_plan;
mod series;
pub mod shrink;

pub use random_plan::random_plan;
pub use series::{EndedRun, Limits, Strategy, run_series};
