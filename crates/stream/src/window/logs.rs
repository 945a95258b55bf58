//! Logs without transactions. Records that were polled move to the store, and return when an operation names their offset. Of each
//! consumer, the last assign and one poll remain.

use std::collections::{BTreeMap, BTreeSet};

use rashomon_checker::properties::AnomalyKind;
use rashomon_history::{Call, Key, LogDetails, Operation, Outcome, ProcessId, Record, Returned, Time, Value};
use rustc_hash::{FxHashMap, FxHashSet};

use super::Checkpoints;
use crate::checkpoint::{end, is_ok, is_unknown, is_void, make_up};
use crate::strategy::{Context, GiveUp};

/// By log and offset, the store has the value, the time of its send, and the offset before it.
type Stored = (Value, Time, Option<u64>);

#[derive(Default)]
pub(crate) struct Logs {
    /// By log: the last offset in the store.
    ends: BTreeMap<Key, u64>,
    /// By the position of the poll that stands for all old ones of a consumer.
    consumers: FxHashMap<u64, Consumer>,
}

#[derive(Default)]
struct Consumer {
    /// The logs that it has read from their beginning.
    assigned: Vec<Key>,
    last_offsets: BTreeMap<Key, u64>,
}

fn offsets(operation: &Operation) -> impl Iterator<Item = (&Key, u64)> {
    let polled = operation.polled_records().unwrap_or_default().iter().map(|record| (&record.key, record.offset));
    polled.chain(operation.call.key().zip(operation.sent_offset()))
}

fn sent(operation: &Operation) -> Option<(&Key, &Value)> {
    if let (Call::Send { key, value }, false) = (&operation.call, is_void(operation)) {
        Some((key, value))
    } else {
        None
    }
}

impl Logs {
    fn is_stored(&self, (key, offset): (&Key, u64)) -> bool {
        self.ends.get(key).is_some_and(|end| offset <= *end)
    }
}

impl Checkpoints for Logs {
    fn restore(&mut self, recent: &mut [Operation], context: &mut Context) -> Result<Vec<Operation>, GiveUp> {
        let named =
            recent.iter().filter(|operation| !self.consumers.contains_key(&operation.invoke_index)).flat_map(offsets);
        let cursors = self.consumers.values().flat_map(|consumer| &consumer.last_offsets).chain(&self.ends);
        let named = named.chain(cursors.map(|(key, offset)| (key, *offset))).filter(|offset| self.is_stored(*offset));
        let mut records = BTreeMap::<(Key, u64), Stored>::new();
        for (key, offset) in BTreeSet::from_iter(named) {
            let load = |offset: u64| {
                let new = || {
                    GiveUp::NeedsWholeHistory(format!(
                        "{key} has a new record at offset {offset}, which consumers passed long before"
                    ))
                };
                context.store.get::<Stored>((key, offset.to_be_bytes()))?.ok_or_else(new)
            };
            let record = load(offset)?;
            // The record before it shows whether a consumer has skipped any.
            if let Some(before) = record.2.filter(|before| !records.contains_key(&(key.clone(), *before))) {
                records.insert((key.clone(), before), load(before)?);
            }
            records.insert((key.clone(), offset), record);
        }
        let record = |((key, offset), (value, ..)): (&(Key, u64), &Stored)| Record {
            key: key.clone(),
            offset: *offset,
            value: value.clone(),
        };
        for poll in recent.iter_mut() {
            let Some(consumer) = self.consumers.get(&poll.invoke_index) else { continue };
            let polled = consumer.last_offsets.iter().flat_map(|(key, &last)| {
                records
                    .range((key.clone(), if consumer.assigned.contains(key) { 0 } else { last })..=(key.clone(), last))
            });
            poll.outcome = Outcome::Ok(Returned::Records(polled.map(record).collect()));
        }
        let sends =
            FxHashSet::from_iter(recent.iter().filter_map(|operation| sent(operation).zip(operation.sent_offset())));
        let mut checkpoint = Vec::new();
        for ((key, offset), (value, time, _)) in &records {
            if !sends.contains(&((key, value), *offset)) {
                make_up(
                    &mut checkpoint,
                    Call::Send { key: key.clone(), value: value.clone() },
                    Returned::Offset(*offset),
                    *time,
                );
            }
        }
        if let Some(time) = records.values().map(|(_, time, _)| *time).max() {
            make_up(
                &mut checkpoint,
                Call::Poll { keys: Vec::new() },
                Returned::Records(records.iter().map(record).collect()),
                time,
            );
            // It must not end before the sends that have stayed.
            checkpoint.last_mut().into_iter().for_each(|poll| poll.complete_index = Some(u64::MAX - 1));
        }
        Ok(checkpoint)
    }

    fn forget(
        &mut self,
        recent: &mut Vec<Operation>,
        horizon: u64,
        _: bool,
        context: &mut Context,
    ) -> Result<(), GiveUp> {
        let is_plain = |operation: &Operation| !operation.is_final && *operation.log_details() == LogDetails::default();
        let old_polls =
            recent.iter().filter(|operation| end(operation) < horizon).filter_map(Operation::polled_records);
        let polled =
            BTreeMap::from_iter(old_polls.flatten().map(|record| ((&record.key, record.offset), &record.value)));
        let mut sends = FxHashMap::default();
        let is_in_gap = |(key, offset)| {
            !self.is_stored((key, offset))
                && polled.range((key, offset)..=(key, u64::MAX)).next().is_some_and(|(next, _)| next.1 > offset)
        };
        if !recent.iter().all(|operation| {
            is_plain(operation) && sent(operation).is_none_or(|record| sends.insert(record, operation).is_none())
        }) || recent.iter().flat_map(offsets).any(is_in_gap)
        {
            return Ok(());
        }
        let mut stored = FxHashMap::default();
        for (&(key, offset), &value) in &polled {
            if let (false, Some(send)) = (self.is_stored((key, offset)), sends.get(&(key, value))) {
                context
                    .store
                    .put((key, offset.to_be_bytes()), (value, send.invoked, self.ends.insert(key.clone(), offset)))?;
                stored.insert(send.invoke_index, offset);
            }
        }
        let old_unknown = recent.iter().filter(|operation| is_unknown(operation) && end(operation) < horizon);
        let ended = FxHashSet::from_iter(old_unknown.map(|operation| operation.process));
        for send in recent.iter_mut().filter(|send| stored.contains_key(&send.invoke_index)) {
            send.outcome = Outcome::Ok(Returned::Offset(stored[&send.invoke_index]));
        }
        let mut kept = self.merge_polls(recent, horizon, &ended);
        // The offsets of a producer must increase, so the neighbors of each send without a stored record stay.
        let mut last_sends = FxHashMap::default();
        for send in recent.iter().filter(|operation| sent(operation).is_some()) {
            let is_stored = offsets(send).any(|offset| self.is_stored(offset));
            let (before, was_stored) =
                last_sends.insert((send.process, send.call.key()), (send, is_stored)).unwrap_or((send, true));
            if !is_stored || !was_stored {
                kept.extend([before.invoke_index, send.invoke_index]);
            }
        }
        kept.extend(
            last_sends.values().filter(|(send, _)| !ended.contains(&send.process)).map(|(send, _)| send.invoke_index),
        );
        recent.retain(|operation| end(operation) >= horizon || kept.contains(&operation.invoke_index));
        Ok(())
    }

    /// Another consumer may still poll the record.
    fn may_be_excused(&self, kind: AnomalyKind, recent: &[Operation]) -> bool {
        matches!(kind, AnomalyKind::Lost | AnomalyKind::Partial)
            || kind == AnomalyKind::PollSkip
                && recent.iter().any(|operation| operation.log_details().received.is_some())
    }
}

impl Logs {
    /// Updates the consumers. Returns the positions of the old assigns and polls that stay.
    fn merge_polls(&mut self, recent: &[Operation], horizon: u64, ended: &FxHashSet<ProcessId>) -> FxHashSet<u64> {
        let old = || recent.iter().filter(|operation| end(operation) < horizon);
        let (mut current, mut last_polls) = (FxHashMap::<ProcessId, usize>::default(), FxHashMap::default());
        // The assign, the last poll after it, and the position that the polls have reached.
        let mut all: Vec<(Option<u64>, Option<u64>, Consumer)> = Vec::new();
        for operation in old().filter(|operation| is_ok(operation)) {
            if let Call::Assign { keys } = &operation.call {
                current.insert(operation.process, all.len());
                all.push((
                    Some(operation.invoke_index),
                    None,
                    Consumer { assigned: keys.clone(), ..Consumer::default() },
                ));
            } else if let Call::Poll { keys } = &operation.call {
                let number = *current.entry(operation.process).or_insert(all.len());
                all.resize_with(all.len().max(number + 1), Default::default);
                let (_, poll, consumer) = &mut all[number];
                *poll = Some(operation.invoke_index);
                consumer.last_offsets.extend(offsets(operation).map(|(key, offset)| (key.clone(), offset)));
                // The last poll of a log shows whether a record is overdue.
                last_polls.insert((keys, consumer.assigned.clone()), number);
            }
        }
        current.retain(|process, _| !ended.contains(process));
        let subscribes = |operation: &&Operation| matches!(&operation.call, Call::Assign { keys } if keys.is_empty());
        let is_unknown_poll =
            |operation: &&Operation| is_unknown(operation) && matches!(operation.call, Call::Poll { .. });
        let mut kept = FxHashSet::from_iter(
            old()
                .find(subscribes)
                .into_iter()
                .chain(old().filter(is_unknown_poll))
                .map(|operation| operation.invoke_index),
        );
        self.consumers.clear();
        for number in current.into_values().chain(last_polls.into_values()) {
            let (assign, poll, consumer) = std::mem::take(&mut all[number]);
            kept.extend(assign.into_iter().chain(poll));
            self.consumers.extend(poll.map(|poll| (poll, consumer)));
        }
        kept
    }
}
