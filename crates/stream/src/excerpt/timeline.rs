//! Keeps the newest operations, until it is known which of them the report shows.

use std::collections::VecDeque;

use rashomon_history::Operation;
use rustc_hash::FxHashSet;

use crate::size::total_bytes;

const MAX_TIMELINE_OPERATIONS: usize = 20_000;
/// More than the window of a check, in which a violation may wait.
const MAX_RECENT_BYTES: usize = 40 << 20;

#[derive(Default)]
pub(super) struct RecentOperations {
    batches: VecDeque<SerializedBatch>,
    original_bytes: usize,
}

/// As operations, their many small strings would fragment the heap.
struct SerializedBatch {
    data: Box<[u8]>,
    /// The size before serialization, which is also the measure of the window.
    original_bytes: usize,
}

impl RecentOperations {
    pub(super) fn add(&mut self, operations: &[Operation]) {
        if operations.is_empty() {
            return;
        }
        let data = borsh::to_vec(operations).expect("operations can be serialized");
        let original_bytes = total_bytes(operations);
        self.original_bytes += original_bytes;
        while self.original_bytes > MAX_RECENT_BYTES
            && let Some(oldest) = self.batches.pop_front()
        {
            self.original_bytes -= oldest.original_bytes;
        }
        self.batches.push_back(SerializedBatch { data: data[..].into(), original_bytes });
    }

    /// The operations that were invoked at the positions in `witness`, and those around the last one. Without any, the last operations.
    pub(super) fn into_timeline(mut self, open: &[Operation], witness: &FxHashSet<u64>) -> Vec<Operation> {
        let center = witness.iter().copied().max().unwrap_or(u64::MAX);
        let rank = |operation: &Operation| {
            let is_optional = !witness.contains(&operation.invoke_index);
            (is_optional, operation.invoke_index.abs_diff(center))
        };
        let mut timeline = open.to_vec();
        while let Some(batch) = self.batches.pop_back() {
            let operations: Vec<Operation> = borsh::from_slice(&batch.data).expect("`add` has serialized it");
            timeline.extend(operations);
            // Truncating on the way limits the memory.
            if timeline.len() > 2 * MAX_TIMELINE_OPERATIONS || self.batches.is_empty() {
                timeline.sort_by_cached_key(rank);
                timeline.truncate(MAX_TIMELINE_OPERATIONS);
            }
        }
        timeline
    }
}
