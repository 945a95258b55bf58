//! A run of unmodified servers in virtual time.

pub(crate) mod bisect;
mod messages;
pub(crate) mod shrink;
pub(crate) mod variations;

use std::path::PathBuf;

use anyhow::{Result, bail};
use rashomon_core::Time;
use rashomon_plan::Plan;
pub(crate) use rashomon_supervisor::{Branch, Message, RunHash, Trace};

use crate::process::ChildRuns;
use crate::results::RunFolder;
use crate::run::CheckedRun;

/// How a plan is simulated. Times are those of the history.
#[derive(Default)]
pub(crate) struct RunOptions {
    /// Other random choices from some time on.
    pub(crate) branch: Option<Branch>,
    /// Whether to record the messages, and to keep the data of the servers. It does not change the run.
    pub(crate) keeps_details: bool,
}

/// A finished run, with its verdict.
pub(crate) struct VirtualRun {
    pub(crate) checked: CheckedRun,
    pub(crate) hash: RunHash,
    pub(crate) trace: Trace,
    /// Only with [`RunOptions::keeps_details`].
    pub(crate) messages: Vec<Message>,
    /// The programs that were executed.
    pub(crate) programs: Vec<PathBuf>,
    /// When the run ended.
    pub(crate) ended_at: Time,
}

/// Simulates a [prepared](Plan::prepare) plan in a child process, on one core, and checks it. The history and the logs go to `folder`.
/// Several threads may call this at the same time.
pub(crate) fn simulate(_: &ChildRuns, _: &Plan, _: &RunOptions, _: &RunFolder) -> Result<VirtualRun> {
    bail!("not yet")
}
