//! What the report and the rules get of a history that is too long for memory.

mod faults;
mod sample;
mod timeline;

use rashomon_check_result::{CheckResult, Streamed};
use rashomon_history::{Batch, Call, History, NemesisEvent, Operation, Outcome};
use rashomon_verdict::Leadership;
use rashomon_verdict::statistics::RunningStatistics;

use faults::OperationsDuringFaults;
use sample::Sample;
use timeline::RecentOperations;

/// Further ones explain no missing value of a queue.
const MAX_UNKNOWN_DEQUEUES: usize = 100_000;

/// Statistics, all faults, a sample of the operations, and those around the first violation.
#[derive(Default)]
pub struct Excerpt {
    statistics: RunningStatistics,
    nemesis: Vec<NemesisEvent>,
    during_faults: OperationsDuringFaults,
    sample: Sample,
    unknown_dequeues: Vec<Operation>,
    recent: RecentOperations,
    open: Vec<Operation>,
    has_times: bool,
    around_violation: Option<Vec<Operation>>,
}

impl Excerpt {
    /// Takes the next batch. `violation` is the first one in earlier batches.
    pub fn add(&mut self, batch: &Batch, violation: Option<&CheckResult>) {
        if self.around_violation.is_none() && violation.is_some() {
            self.around_violation = Some(self.take_timeline(violation));
        }
        self.statistics.add(batch);
        self.nemesis.extend_from_slice(&batch.nemesis);
        self.during_faults.add(batch);
        for operation in &batch.completed {
            self.sample.add(operation);
            let is_unknown_dequeue =
                matches!((&operation.call, &operation.outcome), (Call::Dequeue { .. }, Outcome::Info(_)));
            if is_unknown_dequeue && self.unknown_dequeues.len() < MAX_UNKNOWN_DEQUEUES {
                self.unknown_dequeues.push(operation.clone());
            }
        }
        self.has_times = batch.has_times;
        self.open.clone_from(&batch.open);
        if self.around_violation.is_none() {
            self.recent.add(&batch.completed);
        }
    }

    fn take_timeline(&mut self, violation: Option<&CheckResult>) -> Vec<Operation> {
        let anomaly = violation.and_then(|violation| violation.anomalies.first());
        let witness = anomaly.iter().flat_map(|anomaly| &anomaly.operations).map(|record| record.index).collect();
        std::mem::take(&mut self.recent).into_timeline(&self.open, &witness)
    }

    /// Adds the excerpt to a history without events.
    #[must_use]
    pub fn finish(mut self, history: History, checks: Vec<CheckResult>, leaders: &[Leadership]) -> (History, Streamed) {
        let violation = checks.iter().find(|check| !check.anomalies.is_empty());
        let operations = match self.around_violation.take() {
            Some(operations) => operations,
            None => self.take_timeline(violation),
        };
        let history = history.with_excerpt(operations, self.nemesis, self.has_times);
        let statistics = self.statistics.finish(&self.open, &history, leaders);
        let counts = self.during_faults.finish();
        let during_faults = (counts.ok, counts.total);
        (
            history,
            Streamed {
                checks,
                statistics,
                sample: self.sample.operations,
                unknown_dequeues: self.unknown_dequeues,
                during_faults,
            },
        )
    }
}
