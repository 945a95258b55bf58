//! The replicated state: sessions, locks, and the time of the log.

mod ending;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use rashomon_history::Key;
use rashomon_server::{RestoreError, StateMachine, first_difference};
use serde::{Deserialize, Serialize};

use crate::LEASE_MARGIN_PERCENT;
use crate::bug::Bug;
use crate::command::{Action, Command, Entry, LockError, LockOutput, LockView, Query, SessionView};
use crate::queue::{Lock, Waiter};
use crate::session::{Session, SessionId};

/// Options of the replicated state machine, the same on every replica.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LockOptions {
    /// The length of a lease for a client that does not request a longer one.
    pub ttl_ms: u64,
    /// The number of sessions that may be open.
    pub max_sessions: usize,
    /// The number of responses that one session may wait for.
    pub max_awaited: usize,
    /// How long a watch waits for a change.
    pub watch_us: u64,
    /// The planted bug, if any.
    pub bug: Option<Bug>,
}

impl Default for LockOptions {
    fn default() -> Self {
        Self { ttl_ms: 10_000, max_sessions: 4096, max_awaited: 256, watch_us: 30_000_000, bug: None }
    }
}

/// Leases, locks and queues. See the [crate].
#[derive(Clone, Debug)]
pub struct LockMachine {
    options: LockOptions,
    state: State,
    /// What expires when, in the time of the log. Derived from the state.
    ends: BTreeSet<(u64, End)>,
}

/// The contents of a snapshot.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
struct State {
    /// The time of the log.
    now_us: u64,
    /// The last token that was handed out.
    last_token: u64,
    last_session: u64,
    /// The last entry that changed more than the time.
    changed_at: u64,
    sessions: BTreeMap<SessionId, Session>,
    locks: BTreeMap<Key, Lock>,
}

/// Something that expires.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum End {
    Session(SessionId),
    /// The wait of an acquire.
    Wait {
        key: Key,
        session: SessionId,
        sequence: u64,
    },
}

impl LockMachine {
    /// A state machine without open sessions.
    #[must_use]
    pub fn new(options: LockOptions) -> Self {
        Self { options, state: State::default(), ends: BTreeSet::new() }
    }

    /// The options of this state machine.
    #[must_use]
    pub fn options(&self) -> LockOptions {
        self.options
    }

    /// The time of the log.
    #[must_use]
    pub fn now_us(&self) -> u64 {
        self.state.now_us
    }

    /// The open sessions.
    pub fn sessions(&self) -> impl Iterator<Item = SessionId> {
        self.state.sessions.keys().copied()
    }

    /// Whether this session is open.
    #[must_use]
    pub fn is_open(&self, session: SessionId) -> bool {
        self.state.sessions.contains_key(&session)
    }

    /// Whether any session is open. Then the time of the log must advance.
    #[must_use]
    pub fn has_sessions(&self) -> bool {
        !self.state.sessions.is_empty()
    }

    /// Whether the session holds the lock.
    #[must_use]
    pub fn holds(&self, session: SessionId, key: &Key) -> bool {
        self.state.locks.get(key).is_some_and(|lock| lock.holds.contains_key(&session))
    }

    /// The holders of a lock and its queue.
    #[must_use]
    pub fn view(&self, key: &Key) -> LockView {
        self.state.locks.get(key).map_or_else(LockView::default, Lock::view)
    }

    /// The result of an acquire that was answered with `LockOutput::Waiting`; `None` if it is no longer known.
    #[must_use]
    pub fn outcome(&self, session: SessionId, sequence: u64) -> Option<LockOutput> {
        match self.session(session) {
            Ok(session) => session.output(sequence).cloned(),
            Err(rejection) => Some(LockOutput::Rejected(rejection)),
        }
    }

    /// The ID of the last session that was opened, and the open ones.
    pub(super) fn session_table(&self) -> (u64, &BTreeMap<SessionId, Session>) {
        (self.state.last_session, &self.state.sessions)
    }

    /// The token of the next grant.
    pub(super) fn next_token(&self) -> u64 {
        self.state.last_token + 1
    }

    pub(super) fn locks(&self) -> &BTreeMap<Key, Lock> {
        &self.state.locks
    }

    pub(super) fn changed_at(&self) -> u64 {
        self.state.changed_at
    }

    fn has(&self, bug: Bug) -> bool {
        self.options.bug == Some(bug)
    }

    fn session(&self, id: SessionId) -> Result<&Session, LockError> {
        let session_error = if id.0 == 0 || id.0 > self.state.last_session {
            LockError::UnknownSession
        } else {
            LockError::SessionExpired
        };
        self.state.sessions.get(&id).ok_or(session_error)
    }

    fn run_command(&mut self, index: u64, command: Command) -> Result<LockOutput, LockError> {
        if let Some(session) = command.renews().filter(|session| self.is_open(*session)) {
            self.renew(session, matches!(command, Command::KeepAlive { .. }));
        }
        match command {
            Command::Advance => Ok(LockOutput::Advanced),
            Command::Open { ttl_ms } => self.open(index, ttl_ms),
            Command::KeepAlive { session } => {
                self.session(session).map(|session| LockOutput::Renewed { ttl_ms: session.ttl_us / 1000 })
            }
            Command::Close { session } => {
                self.session(session)?;
                self.end_sessions(index, vec![session]);
                Ok(LockOutput::Closed)
            }
            Command::InSession { session, sequence, awaiting, action } => {
                self.in_session(index, session, sequence, awaiting, action)
            }
            Command::Revoke { session } => {
                self.end_sessions(index, vec![session]);
                Ok(LockOutput::Advanced)
            }
            Command::RenewAll => {
                let all: Vec<SessionId> = self.sessions().collect();
                all.into_iter().for_each(|session| self.renew(session, false));
                Ok(LockOutput::Advanced)
            }
        }
    }

    fn open(&mut self, index: u64, ttl_ms: Option<u64>) -> Result<LockOutput, LockError> {
        let max = self.options.max_sessions;
        if self.state.sessions.len() >= max {
            return Err(LockError::TooManySessions { max: max as u64 });
        }
        let ttl_ms = ttl_ms.unwrap_or_default().max(self.options.ttl_ms);
        let unit_us = if self.has(Bug::MillisecondsAsMicroseconds) { 1 } else { 1000 };
        let ttl_us = ttl_ms.saturating_mul(unit_us);
        let deadline_us = if self.has(Bug::LeaseStartsAtKeepAlive) { u64::MAX } else { self.lease_end(ttl_us) };
        self.state.changed_at = index;
        self.state.last_session += 1;
        let id = SessionId(self.state.last_session);
        self.state.sessions.insert(id, Session::new(ttl_us, deadline_us));
        self.ends.insert((deadline_us, End::Session(id)));
        Ok(LockOutput::Opened { session: id, ttl_ms })
    }

    /// When a lease that starts now ends for the service.
    fn lease_end(&self, ttl_us: u64) -> u64 {
        self.state.now_us.saturating_add(ttl_us.saturating_mul(100 + LEASE_MARGIN_PERCENT) / 100)
    }

    fn renew(&mut self, id: SessionId, is_kept_alive: bool) {
        let Some(session) = self.state.sessions.get(&id) else { return };
        let never_ends = session.deadline_us == u64::MAX;
        if never_ends
            && (self.has(Bug::EndlessLeaseAfterTakeover) || self.has(Bug::LeaseStartsAtKeepAlive) && !is_kept_alive)
        {
            return;
        }
        let deadline_us = self.lease_end(session.ttl_us);
        self.set_lease_end(id, deadline_us);
    }

    fn set_lease_end(&mut self, id: SessionId, deadline_us: u64) {
        let Some(session) = self.state.sessions.get_mut(&id) else { return };
        let before = std::mem::replace(&mut session.deadline_us, deadline_us);
        self.ends.remove(&(before, End::Session(id)));
        self.ends.insert((deadline_us, End::Session(id)));
    }

    fn in_session(
        &mut self,
        index: u64,
        id: SessionId,
        sequence: u64,
        awaiting: u64,
        action: Action,
    ) -> Result<LockOutput, LockError> {
        if let Action::Release { key, .. } = &action
            && self.releases_for_ended_session(id)
        {
            return Ok(self.free(index, key));
        }
        self.session(id)?;
        if awaiting <= sequence {
            self.withdraw_forgotten(index, id, awaiting);
        }
        let session = self.state.sessions.get_mut(&id).expect("the session was just found");
        match session.admit(sequence, awaiting, self.options.max_awaited)? {
            Some(output) => {
                self.count_twice(index, id, &action, &output);
                return Ok(output);
            }
            None => self.state.changed_at = index,
        }
        let done = match action {
            Action::Acquire { key, permits, capacity, wait_us } => {
                self.acquire(index, id, sequence, key, permits, capacity, wait_us)
            }
            Action::Release { key, permits } => self.release(index, id, &key, permits),
        };
        let output = done.unwrap_or_else(LockOutput::Rejected);
        if let Some(session) = self.state.sessions.get_mut(&id) {
            session.note(sequence, output.clone());
        }
        Ok(output)
    }
}

impl StateMachine for LockMachine {
    type Query = Query;
    type Output = LockOutput;

    fn apply(&mut self, index: u64, command: &[u8]) -> LockOutput {
        let Ok(Entry { by_us, command }) = postcard::from_bytes(command) else {
            return LockOutput::Rejected(LockError::Malformed);
        };
        self.state.now_us = self.state.now_us.saturating_add(by_us);
        self.expire_sessions_and_waits(index);
        self.run_command(index, command).unwrap_or_else(LockOutput::Rejected)
    }

    fn query(&self, query: &Query) -> LockOutput {
        match query {
            Query::Lock { key } => LockOutput::Lock(self.view(key)),
            Query::Session { session: id } => match self.session(*id) {
                Ok(session) => LockOutput::Session(SessionView {
                    session: *id,
                    remaining_ms: session.deadline_us.saturating_sub(self.state.now_us) / 1000,
                    locks: session.keys.iter().cloned().collect(),
                }),
                Err(rejection) => LockOutput::Rejected(rejection),
            },
        }
    }

    fn difference(&self, expected: &Self) -> String {
        let own = &self.state;
        let expected = &expected.state;
        let counters = |state: &State| {
            BTreeMap::from([
                ("time", state.now_us),
                ("last token", state.last_token),
                ("last session", state.last_session),
                ("last change", state.changed_at),
            ])
        };
        first_difference(&own.locks, &expected.locks)
            .or_else(|| first_difference(&own.sessions, &expected.sessions))
            .or_else(|| first_difference(&counters(own), &counters(expected)))
            .unwrap_or_default()
    }

    fn snapshot(&self) -> Bytes {
        postcard::to_stdvec(&self.state).expect("texts and numbers encode in memory").into()
    }

    fn restore(&mut self, snapshot: &[u8]) -> Result<(), RestoreError> {
        let (state, rest): (State, _) = postcard::take_from_bytes(snapshot)
            .map_err(|error| RestoreError { reason: format!("the locks: {error}") })?;
        if !rest.is_empty() {
            return Err(RestoreError { reason: format!("the locks: {} bytes too many", rest.len()) });
        }
        self.ends = state.ends();
        self.state = state;
        Ok(())
    }
}

impl State {
    /// What expires when.
    fn ends(&self) -> BTreeSet<(u64, End)> {
        let sessions = self.sessions.iter().map(|(id, session)| (session.deadline_us, End::Session(*id)));
        let waits = self.locks.iter().flat_map(|(key, lock)| {
            lock.queue.iter().map(|waiter| {
                let Waiter { session, sequence, deadline_us, .. } = *waiter;
                (deadline_us, End::Wait { key: key.clone(), session, sequence })
            })
        });
        sessions.chain(waits).collect()
    }
}

/// How locks are granted and released.
impl LockMachine {
    #[allow(clippy::too_many_arguments, reason = "they are the fields of one command")]
    fn acquire(
        &mut self,
        index: u64,
        id: SessionId,
        sequence: u64,
        key: Key,
        permits: u32,
        capacity: u32,
        wait_us: u64,
    ) -> Result<LockOutput, LockError> {
        if permits == 0 || capacity == 0 {
            return Err(LockError::Malformed);
        }
        let token = self.state.last_token + 1;
        let lock = self.state.locks.entry(key.clone()).or_insert_with(|| Lock::new(capacity));
        let checked = lock.check(id, permits, capacity);
        let output = if let Err(rejection) = checked {
            Err(rejection)
        } else if lock.reenters(id) || lock.queue.is_empty() && lock.fits(permits) {
            let token = lock.take(id, permits, token);
            self.state.last_token = self.state.last_token.max(token);
            lock.version = index;
            Ok(LockOutput::Granted { token })
        } else if wait_us == 0 && self.options.bug != Some(Bug::QueueTryAcquire) {
            Ok(LockOutput::Busy)
        } else {
            let deadline_us = if wait_us == 0 { u64::MAX } else { self.state.now_us.saturating_add(wait_us) };
            lock.queue.push_back(Waiter { session: id, sequence, permits, deadline_us });
            lock.version = index;
            self.ends.insert((deadline_us, End::Wait { key: key.clone(), session: id, sequence }));
            Ok(if wait_us == 0 { LockOutput::Busy } else { LockOutput::Waiting { session: id, sequence } })
        };
        self.settle(id, &key);
        output
    }

    fn release(&mut self, index: u64, id: SessionId, key: &Key, permits: u32) -> Result<LockOutput, LockError> {
        if permits == 0 {
            return Err(LockError::Malformed);
        }
        if !self.holds(id, key) && self.releases_without_owner_check() {
            return Ok(self.free(index, key));
        }
        let all_at_once = self.has(Bug::ReleaseAllAtOnce);
        let lock = self.state.locks.get_mut(key).ok_or(LockError::NotHeld { held: 0 })?;
        lock.give(id, permits)?;
        if all_at_once {
            lock.drop_hold(id);
        }
        lock.version = index;
        self.settle(id, key);
        self.wake(index, key);
        Ok(LockOutput::Released)
    }

    /// Grants free permits to waiting acquires, in order.
    fn wake(&mut self, index: u64, key: &Key) {
        while let Some(lock) = self.state.locks.get_mut(key)
            && let Some(first) = lock.queue.front().copied()
            && (lock.reenters(first.session) || lock.fits(first.permits))
        {
            lock.queue.pop_front();
            self.grant(index, key, first);
        }
    }

    /// Grants permits to an acquire that was removed from the queue.
    fn grant(&mut self, index: u64, key: &Key, waiter: Waiter) {
        let Waiter { session, sequence, permits, deadline_us } = waiter;
        let Some(lock) = self.state.locks.get_mut(key) else { return };
        let token = lock.take(session, permits, self.state.last_token + 1);
        lock.version = index;
        self.state.last_token = self.state.last_token.max(token);
        self.ends.remove(&(deadline_us, End::Wait { key: key.clone(), session, sequence }));
        if let Some(session) = self.state.sessions.get_mut(&session) {
            session.note(sequence, LockOutput::Granted { token });
        }
    }

    /// Removes idle entries: a lock without users, and the link from a session to this lock.
    fn settle(&mut self, id: SessionId, key: &Key) {
        let lock = self.state.locks.get(key);
        let (is_idle, involves) = lock.map_or((true, false), |lock| (lock.is_idle(), lock.involves(id)));
        if is_idle {
            self.state.locks.remove(key);
        }
        if let Some(session) = self.state.sessions.get_mut(&id) {
            if involves {
                session.keys.insert(key.clone());
            } else {
                session.keys.remove(key);
            }
        }
    }
}
