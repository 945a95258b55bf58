//! Losses that dequeues with an unknown outcome may hide. Each of them accounts for one value that never came out.

use rashomon_verdict::Verdict;
use rashomon_workloads::{Checked as ModelCheck, ModelReport};

use super::CheckResult;

/// The names of two counts of the model `total-queue`.
const ACKNOWLEDGED: &str = "acknowledged";
const PERHAPS_TAKEN: &str = "perhaps-taken";

/// Faults interrupt some dequeues of a correct server, too. A run may miss this many values, or this share of them.
const MAX_MISSING: u64 = 5;
const MAX_MISSING_PERCENT: u64 = 5;

impl CheckResult {
    /// Makes a pass `unknown` if many acknowledged values never came out of their queue. Such a history is legal, but a server
    /// that loses values gives the same one.
    #[must_use]
    pub fn downgrade_if_values_are_missing(mut self, check: &ModelCheck) -> Self {
        let ModelReport::Property(report) = &check.result else { return self };
        let count = |name: &str| report.counts.get(name).copied().unwrap_or_default();
        let acknowledged = count(ACKNOWLEDGED);
        let missing = count(PERHAPS_TAKEN);
        let max_missing = MAX_MISSING.max(acknowledged * MAX_MISSING_PERCENT / 100);
        if self.checker.verdict == Verdict::Valid && missing > max_missing {
            self.checker.verdict = Verdict::Unknown;
            self.summary = format!("{missing} of {acknowledged} acknowledged values never came out of their queue");
            self.checker.reason =
                "They were lost, or taken by dequeues with an unknown outcome. If a dequeue was never \
                sent, as after a refused connection, the client should answer `fail` instead of `info`."
                    .into();
        }
        self
    }
}
