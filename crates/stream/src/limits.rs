//! How much of a history is kept in memory.

use std::time::Duration;

use rashomon_checker::Options;

const DEFAULT_TIME_BUDGET: Duration = Duration::from_secs(60);
const DEFAULT_MEMORY_BUDGET_BYTES: usize = 4 << 30;
/// What is kept is checked again and again, so a larger budget must not keep more.
const MAX_EXACT_BYTES: usize = 64 << 20;
const WINDOWS_PER_EXACT_LIMIT: usize = 8;

/// The limits of one check. Sizes are estimates of the memory of operations.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The newest operations, which are never forgotten.
    pub window_bytes: usize,
    /// Up to this size, operations are only forgotten if no later ones can need them. Beyond it, some later operations make the verdict
    /// `unknown`.
    pub exact_bytes: usize,
    /// If more can't be forgotten, the verdict is `unknown`.
    pub max_bytes: usize,
    /// The budgets for each call of a checker.
    pub options: Options,
}

impl Limits {
    /// The limits that fit into the memory budget of these options.
    #[must_use]
    pub fn within(options: Options) -> Self {
        // The other half is for the checker.
        let max_bytes = options.memory_budget_bytes.map_or(usize::MAX, |budget| budget / 2);
        let exact_bytes = (max_bytes / 2).min(MAX_EXACT_BYTES);
        Self {
            window_bytes: exact_bytes / WINDOWS_PER_EXACT_LIMIT,
            exact_bytes,
            max_bytes,
            options: Options { threads: 1, ..options },
        }
    }
}

impl Default for Limits {
    fn default() -> Self {
        Self::within(Options {
            time_budget: Some(DEFAULT_TIME_BUDGET),
            memory_budget_bytes: Some(DEFAULT_MEMORY_BUDGET_BYTES),
            ..Options::default()
        })
    }
}
