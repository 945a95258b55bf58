//! A failure that is kept as a test.

use crate::{Plan, Rate};

/// A test makes so many runs that all of them miss its failure with at most this probability.
const MAX_MISS_PROBABILITY: f64 = 0.01;
/// Files may come from others.
const MAX_RUNS: u64 = 100_000;

/// Each edit of a server changes the order of its threads. So one run proves no fix, and a test runs variations of its plan.
#[derive(Clone, PartialEq, Debug)]
pub struct RegressionTest {
    /// The path of its file, as it is named on the command line. `@VERSION` may follow.
    pub argument: String,
    /// What all variations have in common. The system is that of the current checkout.
    pub plan: Plan,
    /// How many variations had the failure when the test was saved.
    pub reproduced: Rate,
}

impl RegressionTest {
    /// The seed of the first variation by default. With fixed seeds, the same code has the same result for the same start of the clock.
    pub const FIRST_SEED: u64 = 1;
    /// The options of a run that may be given with a test. Its file has all others.
    pub const OPTIONS: [&str; 3] = ["set", "binary", "clock-start"];

    /// The number of variations that brings the failure back reliably.
    #[must_use]
    pub fn runs(&self) -> u64 {
        (1..MAX_RUNS).find(|runs| self.reproduced.miss_probability(*runs) <= MAX_MISS_PROBABILITY).unwrap_or(MAX_RUNS)
    }
}
