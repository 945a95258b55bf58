//! The kinds of exits and restarts that a verdict lists.

use serde::{Deserialize, Serialize};

/// An exit that is not reported as a crash, or a restart that Rashomon made.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum NodeEventKind {
    /// A cause was in effect at the time of the exit.
    ExcusedExit,
    /// The exit may or may not be a crash, so the run can't be valid.
    UnclearExit,
    /// A node or a process that had ended was started again.
    Restart,
    /// A running node was killed and started, to help it recover from a fault.
    ForcedRestart,
}
