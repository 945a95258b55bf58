//! The records of logs in the store.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::io;

use borsh::{BorshDeserialize, BorshSerialize};
use rashomon_history::{Key, Operation, Record, Time, Value};

use crate::store::Store;
use crate::strategy::StreamError;

#[derive(BorshSerialize, BorshDeserialize)]
pub(super) struct StoredRecord {
    pub(super) value: Value,
    pub(super) sent_at: Time,
    /// Offsets need not be consecutive.
    previous_offset: Option<u64>,
}

/// By log and offset.
pub(super) type LoadedRecords = BTreeMap<(Key, u64), StoredRecord>;

/// How much of each log is in the store.
#[derive(Default)]
pub(super) struct StoredLogs {
    last_offsets: BTreeMap<Key, u64>,
}

impl StoredLogs {
    pub(super) fn last_offsets(&self) -> impl Iterator<Item = (&Key, u64)> {
        self.last_offsets.iter().map(|(key, offset)| (key, *offset))
    }

    /// Whether the offset is in the stored part of the log.
    pub(super) fn covers(&self, key: &Key, offset: u64) -> bool {
        self.last_offsets.get(key).is_some_and(|last| offset <= *last)
    }

    pub(super) fn append(
        &mut self,
        key: &Key,
        offset: u64,
        value: &Value,
        sent_at: Time,
        store: &mut Store,
    ) -> io::Result<()> {
        let previous_offset = self.last_offsets.insert(key.clone(), offset);
        store.put(store_key(key, offset), StoredRecord { value: value.clone(), sent_at, previous_offset })
    }
}

/// Loads these records. Each comes with the one before it, which shows whether a consumer has skipped any.
pub(super) fn load(offsets: BTreeSet<(&Key, u64)>, store: &Store) -> Result<LoadedRecords, StreamError> {
    let mut records = LoadedRecords::new();
    for (key, offset) in offsets {
        let record = load_one(key, offset, store)?;
        if let Some(previous_offset) = record.previous_offset
            && let Entry::Vacant(entry) = records.entry((key.clone(), previous_offset))
        {
            entry.insert(load_one(key, previous_offset, store)?);
        }
        records.insert((key.clone(), offset), record);
    }
    Ok(records)
}

fn load_one(key: &Key, offset: u64, store: &Store) -> Result<StoredRecord, StreamError> {
    store.get(store_key(key, offset))?.ok_or_else(|| {
        let reason = format!("{key} has a new record at offset {offset}, which consumers passed long before");
        StreamError::NeedsWholeHistory(reason)
    })
}

/// Big-endian, so that neighbors in a log are neighbors in the store.
fn store_key(key: &Key, offset: u64) -> impl BorshSerialize {
    (key, offset.to_be_bytes())
}

/// An entry of [`LoadedRecords`] as a poll returns it.
pub(super) fn to_record(((key, offset), stored): (&(Key, u64), &StoredRecord)) -> Record {
    Record { key: key.clone(), offset: *offset, value: stored.value.clone() }
}

/// The log and the offset of each record that the operation has polled or sent.
pub(super) fn offsets(operation: &Operation) -> impl Iterator<Item = (&Key, u64)> {
    let polled = operation.polled_records().unwrap_or_default().iter().map(|record| (&record.key, record.offset));
    let sent = operation.call.key().zip(operation.sent_offset());
    polled.chain(sent)
}
