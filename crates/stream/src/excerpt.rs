//! What the report and the guards get of a history that is too long for memory.

use std::collections::VecDeque;
use std::hash::BuildHasher;
use std::ops::Range;

use rashomon_history::{Batch, ErrorCode, FaultPhase, History, NemesisEvent, Operation, Returned, Value};
use rashomon_plan::{CheckResult, Streamed};
use rashomon_report::Leadership;
use rashomon_report::statistics::RunningStatistics;
use rustc_hash::{FxBuildHasher, FxHashMap, FxHashSet};

use crate::checkpoint::{end, is_ok};
use crate::limits::total_bytes;

/// The operations in the timeline.
const MAX_OPERATIONS: usize = 20_000;
/// More than the window of a check, in which a violation may wait.
const RECENT_BYTES: usize = 40 << 20;
const SAMPLE_PER_KIND: usize = 50;

/// Statistics, all faults, a sample of the operations, and those around the first violation.
#[derive(Default)]
pub struct Excerpt {
    statistics: RunningStatistics,
    nemesis: Vec<NemesisEvent>,
    /// The faults that an open or future operation may overlap.
    faults: Vec<Fault>,
    during_faults: (usize, usize),
    sample: Vec<Operation>,
    /// By the hash of a kind of operations: how many there were.
    kinds: FxHashMap<u64, usize>,
    /// The last batches, each with the size of its operations. They are serialized: many small strings would fragment the heap.
    recent: VecDeque<(Box<[u8]>, usize)>,
    recent_bytes: usize,
    open: Vec<Operation>,
    has_times: bool,
    around_violation: Option<Vec<Operation>>,
}

struct Fault {
    number: u64,
    /// The positions of its begin and its end.
    period: Range<u64>,
    took_effect: bool,
    /// The successful operations that overlap it, and all.
    operations: (usize, usize),
}

impl Excerpt {
    /// Takes the next batch. `violation` is the first one in earlier batches.
    pub fn add(&mut self, batch: &Batch, violation: Option<&CheckResult>) {
        if self.around_violation.is_none() && violation.is_some() {
            self.around_violation = Some(self.select(violation));
        }
        self.statistics.add(batch);
        self.nemesis.extend_from_slice(&batch.nemesis);
        batch.nemesis.iter().for_each(|event| self.add_fault(event));
        for operation in &batch.completed {
            self.add_to_sample(operation);
            let overlaps =
                |fault: &&mut Fault| fault.period.start < end(operation) && operation.invoke_index < fault.period.end;
            if let Some(fault) = self.faults.iter_mut().filter(overlaps).max_by_key(|fault| fault.took_effect) {
                fault.operations.1 += 1;
                fault.operations.0 += usize::from(is_ok(operation));
            }
        }
        self.end_faults(batch.open.iter().map(|open| open.invoke_index).fold(u64::MAX - 1, u64::min));
        self.has_times = batch.has_times;
        self.open.clone_from(&batch.open);
        if self.around_violation.is_none() && !batch.completed.is_empty() {
            let serialized = borsh::to_vec(&batch.completed).expect("operations can be serialized");
            let bytes = total_bytes(&batch.completed);
            self.recent_bytes += bytes;
            while self.recent_bytes > RECENT_BYTES
                && let Some((_, oldest_bytes)) = self.recent.pop_front()
            {
                self.recent_bytes -= oldest_bytes;
            }
            self.recent.push_back((serialized[..].into(), bytes));
        }
    }

    fn add_fault(&mut self, event: &NemesisEvent) {
        match (event.phase, self.faults.iter_mut().rfind(|fault| fault.number == event.fault)) {
            (FaultPhase::Begin, _) => {
                let (period, operations) = (event.index..u64::MAX, (0, 0));
                self.faults.push(Fault { number: event.fault, period, took_effect: false, operations });
            }
            (FaultPhase::Confirmed, Some(fault)) => fault.took_effect = true,
            (FaultPhase::End, Some(fault)) => fault.period.end = event.index,
            (FaultPhase::Failed, Some(fault)) => (fault.period.end, fault.took_effect) = (event.index, false),
            (_, None) => {}
        }
    }

    /// Adds up the operations during the faults that ended by this position.
    fn end_faults(&mut self, position: u64) {
        for fault in self.faults.extract_if(.., |fault| fault.period.end <= position).filter(|fault| fault.took_effect)
        {
            self.during_faults.1 += fault.operations.1;
            self.during_faults.0 += fault.operations.0;
        }
    }

    /// Operations are of the same kind if no guard distinguishes them.
    fn add_to_sample(&mut self, operation: &Operation) {
        let (call, returned) = (&operation.call, operation.outcome.returned());
        let is_empty = matches!(returned, Some(Returned::Value(Value::Nil)))
            || matches!(returned, Some(Returned::Map(entries)) if entries.is_empty());
        let outcome = (
            returned.map(std::mem::discriminant),
            is_empty,
            operation.outcome.error_code() == Some(ErrorCode::InvalidResponse),
        );
        let call = (call.f(), call.is_write(), call.key().map_or_else(|| call.keys().len().min(2), |_| 1));
        let kind = (call, outcome, &operation.node, operation.is_final);
        let count = self.kinds.entry(FxBuildHasher.hash_one(kind)).or_default();
        *count += 1;
        if *count <= SAMPLE_PER_KIND {
            self.sample.push(operation.clone());
        }
    }

    /// The operations of the violation and those around its last one, or else the last operations.
    fn select(&mut self, violation: Option<&CheckResult>) -> Vec<Operation> {
        let witness =
            violation.and_then(|violation| violation.anomalies.first()).map_or(&[][..], |anomaly| &anomaly.operations);
        let witness = FxHashSet::from_iter(witness.iter().map(|record| record.index));
        let center = witness.iter().copied().max().unwrap_or(u64::MAX);
        let mut operations = self.open.clone();
        while let Some((batch, _)) = self.recent.pop_back() {
            operations.extend(borsh::from_slice::<Vec<Operation>>(&batch).expect("`add` has serialized it"));
            if operations.len() > 2 * MAX_OPERATIONS || self.recent.is_empty() {
                operations.sort_by_cached_key(|operation| {
                    (!witness.contains(&operation.invoke_index), operation.invoke_index.abs_diff(center))
                });
                operations.truncate(MAX_OPERATIONS);
            }
        }
        operations
    }

    /// Adds the excerpt to a history without events.
    #[must_use]
    pub fn finish(mut self, history: History, checks: Vec<CheckResult>, leaders: &[Leadership]) -> (History, Streamed) {
        self.end_faults(u64::MAX);
        let violation = checks.iter().find(|check| !check.anomalies.is_empty());
        let operations = self.around_violation.take().unwrap_or_else(|| self.select(violation));
        let history = history.with_excerpt(operations, self.nemesis, self.has_times);
        let statistics = self.statistics.finish(&self.open, &history, leaders);
        (history, Streamed { checks, statistics, sample: self.sample, during_faults: self.during_faults })
    }
}
