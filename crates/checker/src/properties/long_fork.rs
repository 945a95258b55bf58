//! Checks that no two reads see two writes in opposite orders.
//!
//! Every key is written once. If one read saw the write of x but not that of y, and another one saw that of y but not
//! that of x, they can't both read from one order of the writes. Parallel snapshot isolation allows this, snapshot
//! isolation does not. Reads of the same keys are compared in linear time: sorted by the number of writes that they
//! saw, each read must have seen all writes that the previous one saw. Reads whose keys overlap only in part are
//! compared by pairs of keys.

use rashomon_history::{Call, Key, MicroOp, Operation, Outcome, ReadValue, Returned, Value};
use rustc_hash::FxHashMap;

use super::run::{Halt, Inconclusive, Numbers, Run};
use crate::recorded::access::{completed, plain};
use crate::report::{AnomalyKind, UnknownReason};

const NONE: u32 = u32::MAX;

/// The only write of a key.
#[derive(Clone, Copy)]
struct Written<'a> {
    value: Option<&'a Value>,
    /// The write that did not fail.
    write: u32,
}

/// The result of one read: its keys in order, and which of them were written.
struct Snapshot {
    position: u32,
    /// Indexes into `keys_read`.
    from: usize,
    to: usize,
    written: u32,
}

struct LongFork<'a> {
    keys: Numbers<&'a Key>,
    written: Vec<Written<'a>>,
    /// The keys of all reads. The lowest bit shows whether the read saw the write of the key.
    keys_read: Vec<u32>,
    snapshots: Vec<Snapshot>,
    written_twice: Option<&'a Key>,
    /// The first failed write of each value.
    failed: FxHashMap<(&'a Key, &'a Value), u32>,
}

pub(super) fn check(run: &mut Run<'_>) -> Result<Inconclusive, Halt> {
    const KINDS: [AnomalyKind; 3] = [AnomalyKind::LongFork, AnomalyKind::Unexpected, AnomalyKind::AbortedRead];
    for name in ["write", "write-acknowledged", "read", "early-read", "late-read", "partial-read"] {
        run.count(name, 0);
    }
    for kind in KINDS {
        run.count(kind.name(), 0);
    }
    let mut all = LongFork {
        keys: Numbers::new(),
        written: Vec::new(),
        keys_read: Vec::new(),
        snapshots: Vec::new(),
        written_twice: None,
        failed: FxHashMap::default(),
    };
    for index in 0..run.order.len() {
        run.step()?;
        all.read_writes(run, run.order[index])?;
    }
    if let Some(key) = all.written_twice {
        return Ok(Some(UnknownReason::undecided(format!("{key} is written more than once"))));
    }
    for index in 0..run.order.len() {
        run.step()?;
        all.read_reads(run, run.order[index])?;
    }
    run.objects(all.keys.len());
    if all.snapshots_overlap(run)? {
        all.compare_pairs(run)?
    } else {
        all.compare_chains(run)?
    }
    let inconclusive = (run.counted("partial-read") < 2)
        .then(|| UnknownReason::nothing("fewer than two reads saw some of their keys written and others not yet"));
    Ok(inconclusive)
}

/// The micro-operations of a transaction. A single write or read counts as one.
enum Txn<'a> {
    Write(&'a Key, &'a Value),
    Reads(Vec<(&'a Key, &'a Value)>),
    /// A read without a result.
    Nothing,
}

fn txn(operation: &Operation, position: u32) -> Result<Txn<'_>, Halt> {
    let rejected = Err(Halt::UnsupportedOperation(position));
    match &operation.call {
        Call::Write { key, value } => return Ok(Txn::Write(key, value)),
        Call::Txn { ops } => match ops.as_slice() {
            [MicroOp::Write { key, value }] => return Ok(Txn::Write(key, value)),
            ops if ops.iter().all(|op| matches!(op, MicroOp::Read { .. })) => {}
            _ => return rejected,
        },
        Call::Read { .. } => {}
        _ => return rejected,
    }
    let Outcome::Ok(returned) = &operation.outcome else { return Ok(Txn::Nothing) };
    match (&operation.call, plain(returned)) {
        (Call::Read { key }, Returned::Value(value)) => Ok(Txn::Reads(vec![(key, value)])),
        (Call::Txn { .. }, Returned::Txn(ops)) => {
            let observed = |op| match op {
                &MicroOp::Read { ref key, observed: Some(ReadValue::Value(ref value)) } => Some((key, value)),
                MicroOp::Read { .. } | MicroOp::ReadRange { .. } | MicroOp::Write { .. } | MicroOp::Append { .. } => {
                    None
                }
            };
            ops.iter().map(observed).collect::<Option<_>>().map_or(rejected, |reads| Ok(Txn::Reads(reads)))
        }
        _ => rejected,
    }
}

impl<'a> LongFork<'a> {
    fn key(&mut self, run: &mut Run<'a>, key: &'a Key) -> Result<usize, Halt> {
        let number = self.keys.number(run, key)?;
        if number == self.written.len() {
            run.push(&mut self.written, Written { value: None, write: NONE })?;
        }
        Ok(number)
    }

    fn read_writes(&mut self, run: &mut Run<'a>, position: u32) -> Result<(), Halt> {
        let operation = run.operation(position);
        let Txn::Write(key, value) = txn(operation, position)? else { return Ok(()) };
        let number = self.key(run, key)?;
        let written = &mut self.written[number];
        if let Outcome::Fail(_) = operation.outcome {
            run.hold(2 * size_of::<((&Key, &Value), u32)>())?;
            self.failed.entry((key, value)).or_insert(position);
            return Ok(());
        }
        if written.write != NONE {
            self.written_twice = self.written_twice.or(Some(key));
        }
        (written.write, written.value) = (position, Some(value));
        run.count("write", 1);
        run.count("write-acknowledged", u64::from(matches!(operation.outcome, Outcome::Ok(_))));
        Ok(())
    }

    fn read_reads(&mut self, run: &mut Run<'a>, position: u32) -> Result<(), Halt> {
        let Txn::Reads(reads) = txn(run.operation(position), position)? else { return Ok(()) };
        run.count("read", 1);
        let mut observed = Vec::with_capacity(reads.len());
        for (key, value) in reads {
            let number = self.key(run, key)?;
            if *value != Value::Nil {
                self.check_written(run, key, number, value, position);
            }
            let is_written = *value != Value::Nil;
            observed.push((number as u32) << 1 | u32::from(is_written));
        }
        observed.sort_unstable();
        // A key that is read twice counts as written if one of the reads saw the write.
        observed.dedup_by(|later, earlier| {
            let is_same = *later >> 1 == *earlier >> 1;
            *earlier |= u32::from(is_same) & *later;
            is_same
        });
        let written = observed.iter().filter(|read| **read & 1 == 1).count();
        let name = match written {
            0 => "early-read",
            all if all == observed.len() => "late-read",
            _ => "partial-read",
        };
        run.count(name, 1);
        let from = self.keys_read.len();
        for read in observed {
            run.push(&mut self.keys_read, read)?;
        }
        let to = self.keys_read.len();
        run.push(&mut self.snapshots, Snapshot { position, from, to, written: written as u32 })
    }

    fn check_written(&self, run: &mut Run<'a>, key: &Key, number: usize, value: &Value, position: u32) {
        let written = self.written[number];
        let completed_at = completed(run.operation(position));
        let is_in_time = |write: u32| write != NONE && run.operation(write).invoke_index <= completed_at;
        if written.value == Some(value) && is_in_time(written.write) {
            return;
        }
        run.unwritten_value((key, value), position, self.failed.get(&(key, value)).copied(), "write");
    }

    fn reads(&self, snapshot: &Snapshot) -> &[u32] {
        &self.keys_read[snapshot.from..snapshot.to]
    }

    fn reads_keys(&self, snapshot: &Snapshot) -> impl Iterator<Item = u32> + Clone + '_ {
        self.reads(snapshot).iter().map(|read| read >> 1)
    }

    /// Whether there are two reads that share some of their keys, but not all.
    fn snapshots_overlap(&mut self, run: &mut Run<'a>) -> Result<bool, Halt> {
        let mut read_by = run.filled(self.keys.len(), NONE)?;
        for (index, snapshot) in self.snapshots.iter().enumerate() {
            run.step()?;
            let mut keys = self.reads_keys(snapshot);
            let Some(first) = keys.clone().next() else { continue };
            let before = read_by[first as usize];
            let is_same = before == NONE || self.reads_keys(&self.snapshots[before as usize]).eq(keys.clone());
            if !is_same || before == NONE && keys.clone().any(|key| read_by[key as usize] != NONE) {
                return Ok(true);
            }
            keys.by_ref().for_each(|key| read_by[key as usize] = index as u32);
        }
        Ok(false)
    }

    /// Compares reads of the same keys, sorted by the number of writes that they saw. Reads of different keys must not
    /// share any.
    fn compare_chains(&mut self, run: &mut Run<'a>) -> Result<(), Halt> {
        let mut order: Vec<u32> = run.filled(self.snapshots.len(), 0)?;
        order.iter_mut().zip(0..).for_each(|(slot, index)| *slot = index);
        order.sort_by_key(|index| {
            let snapshot = &self.snapshots[*index as usize];
            (self.reads_keys(snapshot).next(), snapshot.written)
        });
        for pair in order.windows(2) {
            run.step()?;
            let [left, right] = [pair[0], pair[1]].map(|index| &self.snapshots[index as usize]);
            let ours = self.reads(left);
            let theirs = self.reads(right);
            if ours.first().map(|read| read >> 1) != theirs.first().map(|read| read >> 1) {
                continue;
            }
            let find = |observed: &[u32], unobserved: &[u32]| {
                observed
                    .iter()
                    .zip(unobserved)
                    .find(|(observed, unobserved)| *observed & 1 == 1 && *unobserved & 1 == 0)
                    .map(|(observed, _)| observed >> 1)
            };
            if let (Some(left_only), Some(right_only)) = (find(ours, theirs), find(theirs, ours)) {
                self.report_anomaly(run, (left.position, left_only), (right.position, right_only));
            }
        }
        Ok(())
    }

    /// Compares all reads by pairs of their keys.
    fn compare_pairs(&mut self, run: &mut Run<'a>) -> Result<(), Halt> {
        // For each pair of a written key and one that is not written yet, the first read that saw them like this.
        let mut first: FxHashMap<(u32, u32), u32> = FxHashMap::default();
        for snapshot in &self.snapshots {
            let reads = self.reads(snapshot);
            let reads_with_bit = |bit: u32| reads.iter().filter(move |read| **read & 1 == bit).map(|read| read >> 1);
            let mut opposite = None;
            for observed in reads_with_bit(1) {
                for unobserved in reads_with_bit(0) {
                    run.step()?;
                    if first.len() == first.capacity() {
                        run.hold(first.len().max(4) * 2 * size_of::<((u32, u32), u32)>())?;
                    }
                    first.entry((observed, unobserved)).or_insert(snapshot.position);
                    opposite =
                        opposite.or(first.get(&(unobserved, observed)).map(|other| (*other, unobserved, observed)));
                }
            }
            if let Some((other, left_only, right_only)) = opposite {
                self.report_anomaly(run, (other, left_only), (snapshot.position, right_only));
            }
        }
        Ok(())
    }

    /// Reports two reads, each with the key whose write it saw and the other one did not.
    fn report_anomaly(&self, run: &mut Run<'a>, left: (u32, u32), right: (u32, u32)) {
        let [left_write, right_write] = [left.1, right.1].map(|key| self.written[key as usize].write);
        let mut positions = vec![left.0, right.0];
        positions.extend([left_write, right_write].into_iter().filter(|write| *write != NONE));
        run.violation(AnomalyKind::LongFork, None, &positions, |describer| {
            let did = |write: u32| if write == NONE { "one write".to_owned() } else { describer.did(write) };
            let one = did(left_write);
            let other = did(right_write);
            format!(
                "{} and saw what {one}, but not what {other}; {} and saw what {other}, but not what {one}.",
                describer.whole(left.0),
                describer.whole(right.0)
            )
        });
    }
}
