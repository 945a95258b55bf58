//! One lock: its holders and its queue.

use std::collections::{BTreeMap, VecDeque};

use serde::{Deserialize, Serialize};

use super::command::{HolderView, LockError, LockView, WaiterView};
use super::session::SessionId;

/// How often a holder may acquire a re-entrant lock.
const MAX_DEPTH: u32 = 65_535;

/// A lock that is held or waited for.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) struct Lock {
    /// The permits of the lock. A lock with one permit is re-entrant.
    pub(super) capacity: u32,
    /// The permits that are held.
    pub(super) in_use: u32,
    pub(super) holds: BTreeMap<SessionId, Hold>,
    pub(super) queue: VecDeque<Waiter>,
    /// The log index of the last change.
    pub(super) version: u64,
}

/// What one session holds of a lock.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) struct Hold {
    pub(super) token: u64,
    /// The permits. For a re-entrant lock, how often it was acquired.
    pub(super) permits: u32,
}

/// An acquire that waits.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) struct Waiter {
    pub(super) session: SessionId,
    /// The sequence number of the acquire.
    pub(super) sequence: u64,
    pub(super) permits: u32,
    /// When the wait times out, in the time of the log.
    pub(super) deadline_us: u64,
}

impl Lock {
    pub(super) fn new(capacity: u32) -> Self {
        Self { capacity, in_use: 0, holds: BTreeMap::new(), queue: VecDeque::new(), version: 0 }
    }

    pub(super) fn is_idle(&self) -> bool {
        self.holds.is_empty() && self.queue.is_empty()
    }

    fn is_reentrant(&self) -> bool {
        self.capacity == 1
    }

    /// Whether the session already holds the lock, so that an acquire does not have to wait.
    pub(super) fn reenters(&self, session: SessionId) -> bool {
        self.is_reentrant() && self.holds.contains_key(&session)
    }

    /// Whether it is possible at all to hold these permits.
    pub(super) fn check(&self, session: SessionId, permits: u32, capacity: u32) -> Result<(), LockError> {
        if self.capacity != capacity {
            return Err(LockError::OtherSize { capacity: self.capacity });
        }
        let held = self.holds.get(&session).map_or(0, |hold| hold.permits);
        let max = if self.is_reentrant() { MAX_DEPTH } else { capacity };
        if permits > capacity || held.saturating_add(permits) > max {
            return Err(LockError::TooManyPermits { max });
        }
        Ok(())
    }

    /// Whether this many permits are free.
    pub(super) fn fits(&self, permits: u32) -> bool {
        self.in_use.saturating_add(permits) <= self.capacity
    }

    /// The session acquires these permits, with this token if it holds none yet. Returns the token of the hold.
    pub(super) fn take(&mut self, session: SessionId, permits: u32, token: u64) -> u64 {
        if !self.reenters(session) {
            self.in_use += permits;
        }
        let hold = self.holds.entry(session).or_insert(Hold { token, permits: 0 });
        hold.permits += permits;
        hold.token
    }

    /// The session releases these permits.
    pub(super) fn give(&mut self, session: SessionId, permits: u32) -> Result<(), LockError> {
        let hold = self.holds.get_mut(&session).ok_or(LockError::NotHeld { held: 0 })?;
        let held = hold.permits;
        hold.permits = held.checked_sub(permits).ok_or(LockError::NotHeld { held })?;
        let is_over = hold.permits == 0;
        if is_over {
            self.holds.remove(&session);
        }
        if is_over || !self.is_reentrant() {
            self.in_use -= permits.min(self.capacity);
        }
        Ok(())
    }

    /// Frees everything that the session holds.
    pub(super) fn drop_hold(&mut self, session: SessionId) {
        if let Some(hold) = self.holds.remove(&session) {
            self.in_use = self.in_use.saturating_sub(hold.permits.min(self.capacity));
        }
    }

    /// The acquire leaves the queue. Returns its position there.
    pub(super) fn leave(&mut self, session: SessionId, sequence: u64) -> Option<usize> {
        let position = self.queue.iter().position(|waiter| (waiter.session, waiter.sequence) == (session, sequence))?;
        self.queue.remove(position);
        Some(position)
    }

    /// Whether the session holds it or waits for it.
    pub(super) fn involves(&self, session: SessionId) -> bool {
        self.holds.contains_key(&session) || self.queue.iter().any(|waiter| waiter.session == session)
    }

    pub(super) fn view(&self) -> LockView {
        let holder = |(session, hold): (&SessionId, &Hold)| HolderView {
            session: *session,
            token: hold.token,
            permits: hold.permits,
        };
        let waiter = |waiter: &Waiter| WaiterView { session: waiter.session, permits: waiter.permits };
        LockView {
            version: self.version,
            capacity: self.capacity,
            holders: self.holds.iter().map(holder).collect(),
            queue: self.queue.iter().map(waiter).collect(),
        }
    }
}
