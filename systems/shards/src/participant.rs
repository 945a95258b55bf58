//! A shard as a participant of two-phase commit.
//!
//! Every message of the coordinator is an entry in the log of the group. So locks and votes are replicated state: they survive
//! a change of the leader, and move with the shard. A move never waits for a transaction, and aborts none.
//!
//! Isolation is strict two-phase locking with wound-wait, as in [`rashomon_txn`].

use std::collections::BTreeMap;
use std::sync::Arc;

use rashomon_history::Key;
use serde::{Deserialize, Serialize};

use super::Bug;
use super::shard::{MAX_BYTES, Shard, encoded_bytes};
use rashomon_txn::{
    AbortReason, Decision, Effect, Elements, Ledger, LockTable, Mode, Object, Op, Stamp, TxnId, TxnMessage, Vote,
};

/// The number of decisions that a shard can list. The protocol does not need them.
const LISTED_DECISIONS: usize = 16;

/// The transactions of one shard.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Participant {
    pub(super) locks: LockTable,
    pub(super) open: BTreeMap<TxnId, Part>,
    pub(super) decided: Ledger,
}

/// The steps of a transaction that concern one shard.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Part {
    pub(super) ops: Vec<Op>,
    /// A late `Execute` starts the transaction again. The stamp keeps a late `Prepare` from confirming that.
    pub(super) stamp: Stamp,
    pub(super) phase: Phase,
    writes: Vec<rashomon_kv::Command>,
}

/// How far a transaction is.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) enum Phase {
    /// It waits for a lock.
    Waiting,
    /// It holds its locks, but an older transaction may take them.
    Executed,
    /// The shard has voted yes. Only the decision ends it.
    Prepared,
}

/// Applies one message, and continues the transactions that get a lock because of it.
struct Turn<'a> {
    shard: &'a mut Shard,
    ready: Vec<TxnId>,
    replies: Vec<TxnMessage>,
    bug: Option<Bug>,
}

impl Shard {
    /// Applies a message of the coordinator. Returns the messages to the coordinator.
    pub(super) fn participate(&mut self, message: TxnMessage, max_bytes: usize, bug: Option<Bug>) -> Vec<TxnMessage> {
        let mut turn = Turn { shard: self, ready: Vec::new(), replies: Vec::new(), bug };
        match message {
            TxnMessage::Execute { txn, ops } => turn.begin(txn, ops, max_bytes),
            TxnMessage::Prepare { txn, stamp, .. } => turn.vote(txn, stamp),
            TxnMessage::Decide { txn, decision } => turn.decide(txn, decision),
            _ => {}
        }
        while let Some(txn) = turn.ready.pop() {
            turn.execute(txn);
        }
        turn.replies
    }

    /// The results of the reads, and the commands that commit the writes. Changes nothing.
    fn evaluate(&self, ops: &[Op]) -> Result<(Vec<Option<Object>>, Vec<rashomon_kv::Command>), AbortReason> {
        let mut reads = Vec::new();
        let mut writes = Vec::new();
        let mut objects: BTreeMap<&Key, Option<Object>> = BTreeMap::new();
        let mut free_bytes = MAX_BYTES;
        for op in ops {
            let before = objects.remove(op.key()).map_or_else(|| self.object(op.key()), Ok)?;
            let after = match Effect::then(None, op, before.as_ref())? {
                Some(effect) => Some(effect.apply(before)),
                None => before,
            };
            match (op.clone(), &after) {
                (Op::Read { .. }, _) => {
                    free_bytes = free_bytes.checked_sub(encoded_bytes(&after)).ok_or(AbortReason::TooLarge)?;
                    reads.push(after.clone());
                }
                (Op::Append { key, value }, _) => writes.push(rashomon_kv::Command::Append { key, value }),
                (Op::Write { key, .. } | Op::Add { key, .. }, Some(Object::Register(value))) => {
                    writes.push(rashomon_kv::Command::Write { key, value: value.clone() });
                }
                (Op::Write { .. } | Op::Add { .. }, _) => return Err(AbortReason::WrongKind),
            }
            objects.insert(op.key(), after);
        }
        Ok((reads, writes))
    }

    fn object(&self, key: &Key) -> Result<Option<Object>, AbortReason> {
        match self.objects().get(key) {
            None => Ok(None),
            Some(rashomon_kv::Object::Register(value)) => Ok(Some(Object::Register(value.clone()))),
            Some(rashomon_kv::Object::List(elements)) => Ok(Some(Object::List(Elements(Arc::new(elements.clone()))))),
            Some(rashomon_kv::Object::Set(_)) => Err(AbortReason::WrongKind),
        }
    }
}

impl Turn<'_> {
    fn begin(&mut self, txn: TxnId, ops: Vec<Op>, max_bytes: usize) {
        let adds_data = ops.iter().any(Op::writes) && !self.shard.participant.open.contains_key(&txn);
        if adds_data && !self.shard.reserve(encoded_bytes(&ops), max_bytes) {
            return self.reject(txn, AbortReason::TooLarge);
        }
        let stamp = Stamp { incarnation: 0, count: self.shard.next_number() };
        self.shard.participant.open.entry(txn).or_insert(Part {
            ops,
            stamp,
            phase: Phase::Waiting,
            writes: Vec::new(),
        });
        self.ready.push(txn);
    }

    fn unprepared(&self, txn: TxnId) -> Option<&Part> {
        self.shard.participant.open.get(&txn).filter(|part| part.phase != Phase::Prepared)
    }

    fn execute(&mut self, txn: TxnId) {
        let Some(Part { ops, stamp, .. }) = self.unprepared(txn).cloned() else { return };
        // Writes first, so that no lock needs an upgrade.
        let exclusive = ops.iter().filter(|op| op.writes()).map(|op| (op.key(), Mode::Exclusive));
        let shared = ops.iter().map(|op| (op.key(), Mode::Shared));
        if !exclusive.chain(shared).all(|(key, mode)| self.lock(txn, key, mode)) {
            return;
        }
        match self.shard.evaluate(&ops) {
            Ok((reads, writes)) => {
                self.shard.participant.open.insert(txn, Part { ops, stamp, phase: Phase::Executed, writes });
                self.replies.push(TxnMessage::Executed { txn, stamp, reads });
            }
            Err(reason) => self.reject(txn, reason),
        }
    }

    /// Returns whether the lock was free. If not, the transaction is ready again when it gets the lock.
    fn lock(&mut self, txn: TxnId, key: &Key, mode: Mode) -> bool {
        if mode == Mode::Shared && self.bug == Some(Bug::NoReadLocks) {
            return true;
        }
        let Err(holders) = self.shard.participant.locks.acquire(txn, key, mode) else { return true };
        for holder in holders {
            if holder > txn && self.unprepared(holder).is_some() {
                self.reject(holder, AbortReason::Wounded);
            }
        }
        false
    }

    fn vote(&mut self, txn: TxnId, stamp: Stamp) {
        let vote = match self.shard.participant.open.get_mut(&txn).filter(|part| part.stamp == stamp) {
            None => Vote::No(AbortReason::Lost),
            Some(part) if part.writes.is_empty() => {
                self.end(txn);
                Vote::ReadOnly
            }
            Some(part) => {
                part.phase = Phase::Prepared;
                Vote::Yes
            }
        };
        self.replies.push(TxnMessage::Voted { txn, vote });
    }

    fn decide(&mut self, txn: TxnId, decision: Decision) {
        if let Some(Part { phase: Phase::Prepared, writes, .. }) = self.end(txn) {
            self.shard.participant.decided.note(txn, decision, LISTED_DECISIONS);
            if decision.is_commit() {
                writes.iter().for_each(|write| self.shard.write(write));
            }
        }
        if decision.is_commit() {
            self.replies.push(TxnMessage::Acknowledge { txn });
        }
    }

    fn reject(&mut self, txn: TxnId, reason: AbortReason) {
        self.end(txn);
        self.replies.push(TxnMessage::Rejected { txn, reason });
    }

    fn end(&mut self, txn: TxnId) -> Option<Part> {
        self.ready.extend(self.shard.participant.locks.release(txn));
        self.shard.participant.open.remove(&txn)
    }
}
