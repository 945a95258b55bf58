//! Losses that dequeues with an unknown outcome may hide. Each of them accounts for one value that never came out.

use rashomon_workloads::{Checked as ModelCheck, ModelReport};

/// The names of two counts of the model `total-queue`.
const ACKNOWLEDGED: &str = "acknowledged";
const PERHAPS_TAKEN: &str = "perhaps-taken";

/// The acknowledged values that never came out of their queues. All counts are 0 for other models.
#[derive(Clone, Copy, Default, serde::Serialize, serde::Deserialize)]
pub struct HiddenLosses {
    /// The values that only a dequeue with an unknown outcome can have taken.
    pub missing: u64,
    /// All values whose enqueue succeeded.
    pub acknowledged: u64,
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
}
