//! The options of a check.

use std::time::Duration;

/// Budgets, algorithm and threads.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Options {
    /// Maximum wall time of the check; `None` for no limit.
    pub time_budget: Option<Duration>,
    /// Maximum memory of the check in bytes, without the history itself; `None` for no limit.
    pub memory_budget_bytes: Option<usize>,
    /// The algorithm to use.
    pub algorithm: Algorithm,
    /// Number of threads that check objects in parallel. The verdict does not depend on it unless a budget runs out.
    pub threads: usize,
}

impl Default for Options {
    fn default() -> Self {
        Self { time_budget: None, memory_budget_bytes: None, algorithm: Algorithm::Auto, threads: 1 }
    }
}

/// The algorithm to use.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Algorithm {
    /// A fast path if the history allows it, otherwise the search.
    #[default]
    Auto,
    /// The search only.
    Search,
    /// Only a fast path. If there is none, the verdict is unknown.
    Fast,
}
