//! The generator of the workloads `append-txn` and `rw`.

use std::collections::BTreeMap;

use rashomon_core::Rng;
use rashomon_history::{Call, Key, MicroOp, Outcome, Value};

use super::{final_reads, read};
use crate::keys::KeyRotation;
use crate::{Generator, Role};

const OPEN_KEYS: usize = 5;
/// Reads return whole lists, so they are kept short.
const STEPS_PER_LIST: u32 = 150;
const STEPS_PER_REGISTER: u32 = 300;
const MAX_STEPS: u64 = 4;
/// After this many appends, a run is long: each list is read once more when it is finished. A streaming check needs the order of
/// the last appends before it forgets their transactions.
const LONG_RUN_APPENDS: i64 = 30_000;
/// A list is finished when this many appends to other lists have followed its last one.
const FINISHED_AFTER_APPENDS: i64 = 1000;

/// Transactions that read and append to lists, or read and write registers.
///
/// Lists show the order of their appends, but registers don't. So transactions read each register before they write it, which
/// shows the previous value.
pub(super) struct MixedGenerator {
    rng: Rng,
    keys: KeyRotation,
    next_value: i64,
    has_lists: bool,
    /// The lists that still need their last read, each with the `next_value` from which on it is due.
    unread: BTreeMap<Key, i64>,
}

impl MixedGenerator {
    pub(super) fn lists(seed: u64) -> Self {
        Self::new(seed, KeyRotation::new('l', OPEN_KEYS, STEPS_PER_LIST), true)
    }

    pub(super) fn registers(seed: u64) -> Self {
        Self::new(seed, KeyRotation::new('r', OPEN_KEYS, STEPS_PER_REGISTER), false)
    }

    fn new(seed: u64, keys: KeyRotation, has_lists: bool) -> Self {
        Self { rng: Rng::stream(seed, "calls"), keys, next_value: 1, has_lists, unread: BTreeMap::new() }
    }

    fn write(&mut self, ops: &mut Vec<MicroOp>, key: Key) {
        let value = Value::Int(self.next_value);
        self.next_value += 1;
        if self.has_lists {
            return ops.push(MicroOp::Append { key, value });
        }
        if !ops.iter().any(|op| *op.key() == key) {
            ops.push(read(key.clone()));
        }
        ops.push(MicroOp::Write { key, value });
    }
}

impl Generator for MixedGenerator {
    fn next_call(&mut self, _client: usize, role: Role) -> Call {
        if self.next_value > LONG_RUN_APPENDS
            && let Some(key) = self.unread.iter().find(|(_, due)| **due < self.next_value).map(|(key, _)| key.clone())
        {
            self.unread.remove(&key);
            return Call::Txn { ops: vec![read(key)] };
        }
        let reads_percent = role.reads_percent();
        let mut ops = Vec::new();
        for _ in 0..self.rng.between(1, MAX_STEPS) {
            let key = self.keys.choose(&mut self.rng);
            if self.rng.chance(reads_percent) {
                ops.push(read(key));
            } else {
                self.write(&mut ops, key);
            }
        }
        Call::Txn { ops }
    }

    fn observe(&mut self, _client: usize, call: &Call, outcome: &Outcome) {
        let Call::Txn { ops } = call else { return };
        if !self.has_lists {
            return;
        }
        for op in ops {
            let needs_read = match op {
                MicroOp::Append { .. } => !matches!(outcome, Outcome::Fail(_)),
                _ => ops.len() == 1 && outcome.returned().is_none() && !self.keys.is_open(op.key()),
            };
            if needs_read {
                self.unread.insert(op.key().clone(), self.next_value + FINISHED_AFTER_APPENDS);
            }
        }
    }

    fn final_reads(&self) -> Vec<Call> {
        final_reads(self.keys.all())
    }

    fn limit_calls_per_key(&mut self, max: u32) {
        self.keys.limit_calls(max);
    }

    fn limit_keys(&mut self, max: usize) {
        self.keys.limit(max);
    }
}
