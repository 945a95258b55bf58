//! The lock table of a shard: shared and exclusive locks, upgrades, and queues ordered by age.
//!
//! Deadlocks are prevented by wound-wait (Rosenkrantz, Stearns and Lewis, 1978): a request for a lock returns the
//! younger transactions that hold it, so that they can be aborted, and then only waits for older ones. Queues are
//! ordered by age as well, so a transaction only waits behind older ones.

use std::collections::{BTreeMap, BTreeSet};

use rashomon_history::Key;
use serde::{Deserialize, Serialize};

use crate::TxnId;

/// The mode of a lock.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub enum Mode {
    /// For reads: many transactions may hold it at once.
    Shared,
    /// For writes: conflicts with every other lock on the key.
    Exclusive,
}

impl Mode {
    fn conflicts(self, other: Self) -> bool {
        self == Self::Exclusive || other == Self::Exclusive
    }
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Lock {
    holders: Vec<(TxnId, Mode)>,
    /// The oldest first.
    queue: Vec<(TxnId, Mode)>,
}

impl Lock {
    fn holds(&self, txn: TxnId, mode: Mode) -> bool {
        self.holders.iter().any(|(holder, held)| *holder == txn && *held >= mode)
    }

    /// The other holders that conflict with `txn`.
    fn conflicts(&self, txn: TxnId, mode: Mode) -> impl Iterator<Item = TxnId> {
        let conflicts = move |(holder, held): &&(TxnId, Mode)| *holder != txn && held.conflicts(mode);
        self.holders.iter().filter(conflicts).map(|(holder, _)| *holder)
    }

    /// Whether no older transaction waits for a conflicting lock. A holder of the lock does not have to queue.
    fn is_next(&self, txn: TxnId, mode: Mode) -> bool {
        let mut older = self.queue.iter().take_while(|(waiting, _)| *waiting < txn);
        self.holds(txn, Mode::Shared) || older.all(|(_, wanted)| !wanted.conflicts(mode))
    }

    fn grant(&mut self, txn: TxnId, mode: Mode) {
        self.queue.retain(|(waiting, _)| *waiting != txn);
        match self.holders.iter_mut().find(|(holder, _)| *holder == txn) {
            Some((_, held)) => *held = mode.max(*held),
            None => self.holders.push((txn, mode)),
        }
    }

    fn wait(&mut self, txn: TxnId, mode: Mode) {
        match self.queue.binary_search_by_key(&txn, |(waiting, _)| *waiting) {
            Ok(position) => self.queue[position].1 = mode.max(self.queue[position].1),
            Err(position) => self.queue.insert(position, (txn, mode)),
        }
    }

    /// The oldest waiting transaction that can be granted the lock.
    fn grantable(&self) -> Option<(TxnId, Mode)> {
        let free =
            |(txn, mode): &&(TxnId, Mode)| self.is_next(*txn, *mode) && self.conflicts(*txn, *mode).next().is_none();
        self.queue.iter().find(free).copied()
    }
}

/// All locks of a shard.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct LockTable {
    locks: BTreeMap<Key, Lock>,
    /// What each transaction holds or waits for.
    by_txn: BTreeMap<TxnId, BTreeSet<Key>>,
    /// `Bug::UpgradeSharedLock`: upgrades ignore other holders.
    careless_upgrades: bool,
}

impl LockTable {
    /// An empty table. `careless_upgrades` plants `Bug::UpgradeSharedLock`.
    pub fn new(careless_upgrades: bool) -> Self {
        Self { careless_upgrades, ..Self::default() }
    }

    /// Acquires a lock, or adds the transaction to the queue and returns the conflicting transactions.
    pub fn acquire(&mut self, txn: TxnId, key: &Key, mode: Mode) -> Result<(), Vec<TxnId>> {
        if !self.locks.contains_key(key) {
            self.locks.insert(key.clone(), Lock::default());
        }
        let Some(lock) = self.locks.get_mut(key) else { return Ok(()) };
        if lock.holds(txn, mode) {
            return Ok(());
        }
        let keys = self.by_txn.entry(txn).or_default();
        if !keys.contains(key) {
            keys.insert(key.clone());
        }
        let upgrades = self.careless_upgrades && lock.holds(txn, Mode::Shared);
        let in_the_way: Vec<TxnId> = if upgrades { Vec::new() } else { lock.conflicts(txn, mode).collect() };
        if in_the_way.is_empty() && (upgrades || lock.is_next(txn, mode)) {
            lock.grant(txn, mode);
            return Ok(());
        }
        lock.wait(txn, mode);
        Err(in_the_way)
    }

    /// Whether another transaction holds a lock on this key.
    pub fn is_held_by_other(&self, txn: TxnId, key: &Key) -> bool {
        self.locks.get(key).is_some_and(|lock| lock.holders.iter().any(|(holder, _)| *holder != txn))
    }

    /// Restores an exclusive lock after a crash.
    pub fn restore(&mut self, txn: TxnId, key: &Key) {
        self.locks.entry(key.clone()).or_default().grant(txn, Mode::Exclusive);
        self.by_txn.entry(txn).or_default().insert(key.clone());
    }

    /// Releases everything that a transaction holds or waits for. Returns the transactions that can continue.
    pub fn release(&mut self, txn: TxnId) -> Vec<TxnId> {
        let mut next = Vec::new();
        for key in self.by_txn.remove(&txn).into_iter().flatten() {
            let Some(lock) = self.locks.get_mut(&key) else { continue };
            lock.holders.retain(|(holder, _)| *holder != txn);
            lock.queue.retain(|(waiting, _)| *waiting != txn);
            while let Some((waiting, mode)) = lock.grantable() {
                lock.grant(waiting, mode);
                next.push(waiting);
            }
            if lock.holders.is_empty() && lock.queue.is_empty() {
                self.locks.remove(&key);
            }
        }
        next
    }

    /// Whether a transaction holds this lock.
    pub fn holds(&self, txn: TxnId, key: &Key, mode: Mode) -> bool {
        self.locks.get(key).is_some_and(|lock| lock.holds(txn, mode))
    }

    /// Whether a transaction holds this lock in a mode that conflicts with `mode`.
    pub fn blocks(&self, key: &Key, mode: Mode) -> bool {
        self.locks.get(key).is_some_and(|lock| lock.holders.iter().any(|(_, held)| held.conflicts(mode)))
    }

    /// The transaction that holds this lock exclusively.
    pub fn writer(&self, key: &Key) -> Option<TxnId> {
        let holders = &self.locks.get(key)?.holders;
        holders.iter().find(|(_, mode)| *mode == Mode::Exclusive).map(|(txn, _)| *txn)
    }

    /// The transactions that hold locks or wait for them.
    pub fn users(&self) -> impl Iterator<Item = TxnId> {
        self.by_txn.keys().copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Timestamp;

    fn txn(count: u64) -> TxnId {
        TxnId(Timestamp { epoch: 1, count })
    }

    #[test]
    fn read_locks_are_shared_and_a_write_lock_is_exclusive() {
        let mut locks = LockTable::default();
        let key = Key::from("x");
        assert_eq!(locks.acquire(txn(1), &key, Mode::Shared), Ok(()));
        assert_eq!(locks.acquire(txn(2), &key, Mode::Shared), Ok(()));
        assert_eq!(locks.acquire(txn(3), &key, Mode::Exclusive), Err(vec![txn(1), txn(2)]));
        assert_eq!(locks.release(txn(1)), vec![]);
        assert_eq!(locks.release(txn(2)), vec![txn(3)]);
        assert!(locks.holds(txn(3), &key, Mode::Exclusive));
        assert_eq!(locks.release(txn(3)), vec![]);
        assert!(locks.locks.is_empty() && locks.users().next().is_none());
    }

    #[test]
    fn a_younger_reader_waits_behind_an_older_writer_and_an_older_one_does_not() {
        let mut locks = LockTable::default();
        let key = Key::from("x");
        assert_eq!(locks.acquire(txn(3), &key, Mode::Shared), Ok(()));
        assert_eq!(locks.acquire(txn(4), &key, Mode::Exclusive), Err(vec![txn(3)]));
        assert_eq!(locks.acquire(txn(5), &key, Mode::Shared), Err(vec![]));
        assert_eq!(locks.acquire(txn(2), &key, Mode::Shared), Ok(()));
        assert_eq!(locks.release(txn(4)), vec![txn(5)], "the writer has given up");
    }

    #[test]
    fn an_upgrade_waits_for_other_readers_only() {
        let mut locks = LockTable::default();
        let key = Key::from("x");
        assert_eq!(locks.acquire(txn(5), &key, Mode::Shared), Ok(()));
        assert_eq!(locks.acquire(txn(1), &key, Mode::Exclusive), Err(vec![txn(5)]));
        assert_eq!(locks.acquire(txn(5), &key, Mode::Exclusive), Ok(()), "there is no cycle of waits");
        let mut locks = LockTable::default();
        assert_eq!(locks.acquire(txn(1), &key, Mode::Shared), Ok(()));
        assert_eq!(locks.acquire(txn(2), &key, Mode::Shared), Ok(()));
        assert_eq!(locks.acquire(txn(2), &key, Mode::Exclusive), Err(vec![txn(1)]));
        assert_eq!(locks.release(txn(1)), vec![txn(2)]);
        assert!(locks.holds(txn(2), &key, Mode::Exclusive));
    }
}
