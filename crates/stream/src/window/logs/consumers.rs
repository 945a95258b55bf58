//! Merges the old polls of each consumer into its last one.

use std::collections::BTreeMap;

use rashomon_history::{Call, Key, Operation, Outcome, ProcessId, Returned};
use rustc_hash::{FxHashMap, FxHashSet};

use super::records::{LoadedRecords, offsets, to_record};
use crate::operations::{end, is_ok, is_unknown};

#[derive(Default)]
pub(super) struct Consumers {
    /// By the position of the poll that stands for all old ones.
    by_merged_poll: FxHashMap<u64, Consumer>,
}

/// A process from one assign to the next.
#[derive(Default)]
struct Consumer {
    assign_position: Option<u64>,
    last_poll_position: Option<u64>,
    /// The logs that it has read from their beginning.
    assigned: Vec<Key>,
    last_offsets: BTreeMap<Key, u64>,
}

impl Consumers {
    pub(super) fn is_merged_poll(&self, operation: &Operation) -> bool {
        self.by_merged_poll.contains_key(&operation.invoke_index)
    }

    pub(super) fn last_offsets(&self) -> impl Iterator<Item = (&Key, u64)> {
        self.by_merged_poll.values().flat_map(|consumer| &consumer.last_offsets).map(|(key, offset)| (key, *offset))
    }

    /// Lets each merged poll return the loaded records that its consumer has passed, so that it does not seem to skip them.
    pub(super) fn fill_merged_polls(&self, recent: &mut [Operation], records: &LoadedRecords) {
        for poll in recent {
            let Some(consumer) = self.by_merged_poll.get(&poll.invoke_index) else { continue };
            let mut polled = Vec::new();
            for (key, &last) in &consumer.last_offsets {
                let first = if consumer.assigned.contains(key) { 0 } else { last };
                polled.extend(records.range((key.clone(), first)..=(key.clone(), last)).map(to_record));
            }
            poll.outcome = Outcome::Ok(Returned::Records(polled));
        }
    }

    /// Updates the consumers. Returns the positions of the old assigns and polls that stay.
    pub(super) fn merge_polls(
        &mut self,
        recent: &[Operation],
        horizon: u64,
        ended_processes: &FxHashSet<ProcessId>,
    ) -> FxHashSet<u64> {
        let old = || recent.iter().filter(|operation| end(operation) < horizon);
        let mut kept = FxHashSet::default();
        // One subscription changes the rules for all consumers without an assign.
        let subscription = old().find(|operation| matches!(&operation.call, Call::Assign { keys } if keys.is_empty()));
        // An unknown poll may have taken records that no other poll returns.
        let unknown_polls =
            old().filter(|operation| is_unknown(operation) && matches!(operation.call, Call::Poll { .. }));
        kept.extend(unknown_polls.chain(subscription).map(|operation| operation.invoke_index));

        self.by_merged_poll.clear();
        for consumer in needed_consumers(old(), ended_processes) {
            kept.extend(consumer.assign_position);
            if let Some(poll) = consumer.last_poll_position {
                kept.insert(poll);
                self.by_merged_poll.insert(poll, consumer);
            }
        }
        kept
    }
}

/// The consumers that may poll again, and the last one that polled each set of logs: its poll shows whether a record is overdue.
fn needed_consumers<'a>(
    operations: impl Iterator<Item = &'a Operation>,
    ended_processes: &FxHashSet<ProcessId>,
) -> Vec<Consumer> {
    let mut consumers = Vec::new();
    // The values of both maps are indexes into `consumers`.
    let mut current_by_process = FxHashMap::default();
    let mut last_by_logs = FxHashMap::default();
    for operation in operations.filter(|operation| is_ok(operation)) {
        let position = Some(operation.invoke_index);
        match &operation.call {
            Call::Assign { keys } => {
                current_by_process.insert(operation.process, consumers.len());
                consumers.push(Consumer { assign_position: position, assigned: keys.clone(), ..Consumer::default() });
            }
            Call::Poll { keys } => {
                let index = *current_by_process.entry(operation.process).or_insert(consumers.len());
                if index == consumers.len() {
                    // The process polls without an assign.
                    consumers.push(Consumer::default());
                }
                let consumer = &mut consumers[index];
                consumer.last_poll_position = position;
                consumer.last_offsets.extend(offsets(operation).map(|(key, offset)| (key.clone(), offset)));
                last_by_logs.insert((keys, consumer.assigned.clone()), index);
            }
            _ => {}
        }
    }
    current_by_process.retain(|process, _| !ended_processes.contains(process));
    let needed: FxHashSet<usize> = current_by_process.into_values().chain(last_by_logs.into_values()).collect();
    consumers
        .into_iter()
        .enumerate()
        .filter(|(index, _)| needed.contains(index))
        .map(|(_, consumer)| consumer)
        .collect()
}
