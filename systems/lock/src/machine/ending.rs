//! How sessions and waits end.

use std::collections::BTreeSet;

use rashomon_history::Key;

use super::{End, LockMachine};
use crate::bug::Bug;
use crate::command::{Action, LockOutput};
use crate::session::SessionId;

impl LockMachine {
    /// Ends everything that has expired. Locks are only granted when all expired sessions and waits are gone, so that
    /// none of them gets a lock.
    pub(super) fn expire_sessions_and_waits(&mut self, index: u64) {
        let mut sessions = Vec::new();
        let mut touched = BTreeSet::new();
        while let Some((at, _)) = self.ends.first()
            && *at <= self.state.now_us
            && let Some((_, end)) = self.ends.pop_first()
        {
            match end {
                End::Session(session) => sessions.push(session),
                End::Wait { key, session, sequence } => {
                    self.stop_waiting(index, &key, session, sequence);
                    touched.insert(key);
                }
            }
        }
        if sessions.is_empty() && touched.is_empty() {
            return;
        }
        self.state.changed_at = index;
        for session in sessions {
            touched.extend(self.end_session(index, session));
        }
        for key in touched {
            self.wake_after_expiry(index, &key);
        }
    }

    /// Ends these sessions, regardless of their leases.
    pub(super) fn end_sessions(&mut self, index: u64, sessions: Vec<SessionId>) {
        self.state.changed_at = index;
        let mut touched = BTreeSet::new();
        for session in sessions {
            touched.extend(self.end_session(index, session));
        }
        for key in touched {
            self.wake_after_expiry(index, &key);
        }
    }

    /// Removes a session. Returns the locks that it held or waited for; they are not granted to others yet.
    fn end_session(&mut self, index: u64, id: SessionId) -> BTreeSet<Key> {
        let Some(session) = self.state.sessions.remove(&id) else { return BTreeSet::new() };
        self.ends.remove(&(session.deadline_us, End::Session(id)));
        let freed = if self.has(Bug::FreeOnlyOneLock) { 1 } else { usize::MAX };
        for key in session.keys.iter().take(freed) {
            self.drop_hold(index, key, id);
            if !self.has(Bug::KeepExpiredWaiter) {
                self.drop_waits(index, key, id);
            }
        }
        session.keys
    }

    fn drop_hold(&mut self, index: u64, key: &Key, id: SessionId) {
        let leaks = self.has(Bug::LeakPermits);
        let Some(lock) = self.state.locks.get_mut(key) else { return };
        let Some(hold) = lock.holds.get(&id) else { return };
        let permits = hold.permits.min(lock.capacity);
        lock.drop_hold(id);
        if leaks {
            lock.in_use += permits - 1;
        }
        lock.version = index;
    }

    fn drop_waits(&mut self, index: u64, key: &Key, id: SessionId) {
        let Some(lock) = self.state.locks.get_mut(key) else { return };
        let waiting = lock.queue.iter().filter(|waiter| waiter.session == id);
        let waiting: Vec<(u64, u64)> = waiting.map(|waiter| (waiter.sequence, waiter.deadline_us)).collect();
        for (sequence, deadline_us) in waiting {
            self.ends.remove(&(deadline_us, End::Wait { key: key.clone(), session: id, sequence }));
            self.leave(index, key, id, sequence);
        }
    }

    /// The wait of an acquire has timed out, so the acquire certainly never happens.
    fn stop_waiting(&mut self, index: u64, key: &Key, id: SessionId, sequence: u64) {
        if !self.has(Bug::KeepTimedOutWaiter) {
            self.leave(index, key, id, sequence);
        }
        if let Some(session) = self.state.sessions.get_mut(&id) {
            session.note(sequence, LockOutput::TimedOut);
        }
        self.settle(id, key);
    }

    /// Removes acquires from the queue if their client no longer waits for the response. Otherwise a client would hold
    /// a lock without knowing it.
    pub(super) fn withdraw_forgotten(&mut self, index: u64, id: SessionId, awaiting: u64) {
        let Some(session) = self.state.sessions.get(&id).filter(|session| session.forgets(awaiting)) else { return };
        if self.has(Bug::QueueTryAcquire) || self.has(Bug::KeepTimedOutWaiter) {
            return;
        }
        for key in session.keys.clone() {
            let Some(lock) = self.state.locks.get(&key) else { continue };
            let forgotten = lock.queue.iter().filter(|waiter| waiter.session == id && waiter.sequence < awaiting);
            let forgotten: Vec<(u64, u64)> = forgotten.map(|waiter| (waiter.sequence, waiter.deadline_us)).collect();
            if forgotten.is_empty() {
                continue;
            }
            for (sequence, deadline_us) in forgotten {
                self.ends.remove(&(deadline_us, End::Wait { key: key.clone(), session: id, sequence }));
                self.leave(index, &key, id, sequence);
            }
            self.state.changed_at = index;
            self.settle(id, &key);
            self.wake(index, &key);
        }
    }

    fn leave(&mut self, index: u64, key: &Key, id: SessionId, sequence: u64) {
        let Some(lock) = self.state.locks.get_mut(key) else { return };
        let Some(position) = lock.leave(id, sequence) else { return };
        lock.version = index;
        if self.has(Bug::GrantWhenWaiterLeaves)
            && let Some(next) = self.state.locks.get_mut(key).and_then(|lock| lock.queue.remove(position))
        {
            self.grant(index, key, next);
        }
    }

    fn wake_after_expiry(&mut self, index: u64, key: &Key) {
        let before: Vec<SessionId> = self.holders(key);
        self.wake(index, key);
        if self.has(Bug::EndlessLeaseAfterTakeover) {
            let taken_over = self.holders(key).into_iter().filter(|holder| !before.contains(holder));
            taken_over.collect::<Vec<_>>().into_iter().for_each(|holder| self.set_lease_end(holder, u64::MAX));
        }
        if self.state.locks.get(key).is_some_and(|lock| lock.is_idle()) {
            self.state.locks.remove(key);
        }
    }

    fn holders(&self, key: &Key) -> Vec<SessionId> {
        self.state.locks.get(key).map(|lock| lock.holds.keys().copied().collect()).unwrap_or_default()
    }
}

/// Planted bugs that do not fit elsewhere.
impl LockMachine {
    /// Whether a release frees a lock that its session does not hold.
    pub(super) fn releases_without_owner_check(&self) -> bool {
        self.has(Bug::ReleaseWithoutOwnerCheck) || self.has(Bug::CheckThenRelease)
    }

    /// Whether a release of this session frees the lock although the session is over.
    pub(super) fn releases_for_ended_session(&self, session: SessionId) -> bool {
        (self.releases_without_owner_check() || self.has(Bug::ReleaseByExpiredSession)) && !self.is_open(session)
    }

    /// Frees the lock, regardless of its holder.
    pub(super) fn free(&mut self, index: u64, key: &Key) -> LockOutput {
        self.state.changed_at = index;
        for holder in self.holders(key) {
            self.drop_hold(index, key, holder);
            self.settle(holder, key);
        }
        self.wake(index, key);
        LockOutput::Released
    }

    /// `Bug::CountRetriedAcquire`: counts the retry of a granted acquire again.
    pub(super) fn count_twice(&mut self, index: u64, id: SessionId, action: &Action, output: &LockOutput) {
        if let (Action::Acquire { key, permits, .. }, LockOutput::Granted { token }) = (action, output)
            && self.has(Bug::CountRetriedAcquire)
            && let Some(lock) = self.state.locks.get_mut(key).filter(|lock| lock.reenters(id))
        {
            lock.take(id, *permits, *token);
            lock.version = index;
            self.state.changed_at = index;
        }
    }
}
