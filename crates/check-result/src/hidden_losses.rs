//! Losses that dequeues with an unknown outcome may hide. Each of them accounts for one value that never came out.

use rashomon_verdict::Guard;
use rashomon_workloads::{Checked as ModelCheck, ModelReport};

/// The names of two counts of the model `total-queue`.
const ACKNOWLEDGED: &str = "acknowledged";
const PERHAPS_TAKEN: &str = "perhaps-taken";

/// Faults interrupt some dequeues of a correct server, too. A run may miss this many values, or this share of them.
const MAX_MISSING: u64 = 5;
const MAX_MISSING_PERCENT: u64 = 5;

/// The acknowledged values that never came out of their queues. All counts are 0 for other models.
#[derive(Clone, Copy, Default, serde::Serialize, serde::Deserialize)]
pub struct HiddenLosses {
    missing: u64,
    acknowledged: u64,
}

impl HiddenLosses {
    /// Adds the counts of a history, or of one of its parts.
    pub fn count(&mut self, check: &ModelCheck) {
        if let ModelReport::Property(report) = &check.result
            && let Some(missing) = report.counts.get(PERHAPS_TAKEN)
        {
            self.missing += missing;
            self.acknowledged += report.counts.get(ACKNOWLEDGED).copied().unwrap_or_default();
        }
    }

    /// The guard that fails if many values are missing. Such a history is legal, but a server that loses values gives the same one.
    #[must_use]
    pub fn failed_guard(self) -> Option<Guard> {
        let Self { missing, acknowledged } = self;
        let max_missing = MAX_MISSING.max(acknowledged * MAX_MISSING_PERCENT / 100);
        (missing > max_missing).then(|| Guard {
            name: "few values are missing".into(),
            held: false,
            detail: format!(
                "{missing} of {acknowledged} acknowledged values never came out of their queue. They were lost, or taken by \
                 dequeues with an unknown outcome. If a dequeue was never sent, as after a refused connection, the client should \
                 answer `fail` instead of `info`"
            ),
            is_coverage: false,
        })
    }
}
