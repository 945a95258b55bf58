//! The results for a history that is too long for memory.

use rashomon_history::Operation;
use rashomon_verdict::Statistics;

use crate::CheckResult;

/// What remains of a history that was checked as a stream.
#[derive(Clone)]
pub struct Streamed {
    /// One result for each check of the workload.
    pub checks: Vec<CheckResult>,
    /// The statistics of the whole history.
    pub statistics: Statistics,
    /// The first operations of each type, node and outcome.
    pub sample: Vec<Operation>,
    /// The dequeues with an unknown outcome: the first ones, if there are very many.
    pub unknown_dequeues: Vec<Operation>,
    /// The number of successful operations during faults that took effect, and of all operations during them.
    pub during_faults: (usize, usize),
}
