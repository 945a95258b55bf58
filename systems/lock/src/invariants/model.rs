//! The rules of `docs/reference/lock-api.md` once more, as simple as possible and without any code of the state machine.
//!
//! Comparing replicas with each other can't find a mistake in the state machine: all of them make it.

use std::collections::{BTreeMap, BTreeSet};

use rashomon_history::Key;

use super::Broken;
use crate::command::{
    Action, Command, Entry, HolderView, LockError, LockOutput, LockView, Query, SessionView, WaiterView,
};
use crate::queue::Waiter;
use crate::{LockMachine, LockOptions, SessionId};
use rashomon_core::Time;
use rashomon_server::StateMachine;

#[derive(Default)]
pub(super) struct Model {
    now_us: u64,
    pub(super) last_token: u64,
    last_session: u64,
    sessions: BTreeMap<SessionId, Session>,
    locks: BTreeMap<Key, Lock>,
    /// All states of each lock, with the time of their commit.
    views: BTreeMap<Key, Vec<(Time, LockView)>>,
    /// The locks that the current entry has changed.
    changed: BTreeSet<Key>,
    /// The waits that it has ended, with their responses.
    decided: Vec<(SessionId, u64, LockOutput)>,
}

#[derive(Default)]
struct Session {
    ttl_ms: u64,
    renewed_us: u64,
    awaiting: u64,
    outputs: BTreeMap<u64, LockOutput>,
}

impl Session {
    /// The service adds 20%.
    fn end_us(&self) -> u64 {
        self.renewed_us + self.ttl_ms * 1200
    }
}

#[derive(Default)]
struct Lock {
    capacity: u32,
    holders: BTreeMap<SessionId, HolderView>,
    queue: Vec<Wait>,
}

#[derive(Clone, Copy)]
struct Wait {
    session: SessionId,
    sequence: u64,
    permits: u32,
    until_us: u64,
}

impl Lock {
    fn held(&self, session: SessionId) -> u32 {
        self.holders.get(&session).map_or(0, |holder| holder.permits)
    }

    fn grant(
        &mut self,
        Wait { session, permits, .. }: Wait,
        is_first: bool,
        last_token: &mut u64,
    ) -> Option<LockOutput> {
        let in_use: u32 = self.holders.values().map(|holder| holder.permits).sum();
        (self.capacity == 1 && self.held(session) > 0 || is_first && in_use + permits <= self.capacity).then(|| {
            *last_token += u64::from(self.held(session) == 0);
            let holder = self.holders.entry(session).or_insert(HolderView { session, token: *last_token, permits: 0 });
            holder.permits += permits;
            LockOutput::Granted { token: holder.token }
        })
    }

    fn view(&self, version: u64) -> LockView {
        let queue = self.queue.iter().map(|wait| WaiterView { session: wait.session, permits: wait.permits });
        LockView {
            version,
            capacity: self.capacity,
            holders: self.holders.values().cloned().collect(),
            queue: queue.collect(),
        }
    }
}

impl Model {
    /// A model that begins with the state of this machine.
    pub(super) fn of(machine: &LockMachine) -> Self {
        let (last_session, sessions) = machine.session_table();
        let sessions = sessions.iter().map(|(id, open)| {
            let ttl_ms = open.ttl_us / 1000;
            let renewed_us = open.deadline_us.saturating_sub(ttl_ms * 1200);
            (*id, Session { ttl_ms, renewed_us, awaiting: open.awaiting, outputs: open.outputs.clone() })
        });
        let locks = machine.locks().iter().map(|(key, lock)| {
            let holders = machine.view(key).holders.into_iter().map(|holder| (holder.session, holder)).collect();
            let wait = |&Waiter { session, sequence, permits, deadline_us }| Wait {
                session,
                sequence,
                permits,
                until_us: deadline_us,
            };
            (key.clone(), Lock { capacity: lock.capacity, holders, queue: lock.queue.iter().map(wait).collect() })
        });
        let now_us = machine.now_us();
        let last_token = machine.next_token() - 1;
        Self {
            now_us,
            last_token,
            last_session,
            sessions: sessions.collect(),
            locks: locks.collect(),
            ..Self::default()
        }
    }

    /// Applies an entry, and compares the result with the `machine` that has applied it, too.
    pub(super) fn check(
        &mut self,
        now: Time,
        index: u64,
        entry: &Entry,
        output: &LockOutput,
        machine: &LockMachine,
    ) -> Result<(), Broken> {
        let same = |what: &dyn Fn() -> String, actual: &LockOutput, expected: &LockOutput| match actual == expected {
            true => Ok(()),
            false => Err(Broken::new(
                "lock-rules",
                format!("{} is {actual} instead of {expected}, after entry {index} ({})", what(), entry.command),
            )),
        };
        self.now_us += entry.by_us;
        self.sessions.retain(|_, session| session.end_us() > self.now_us);
        self.settle();
        let expected = self.apply(&entry.command, machine.options()).unwrap_or_else(LockOutput::Rejected);
        self.settle();
        same(&|| "the response".into(), output, &expected)?;
        for key in std::mem::take(&mut self.changed) {
            let view = self.locks.get(&key).map(|lock| lock.view(index)).unwrap_or_default();
            self.views.entry(key.clone()).or_insert_with(|| vec![Default::default()]).push((now, view.clone()));
            let expected = LockOutput::Lock(view);
            same(&|| format!("lock {key}"), &machine.query(&Query::Lock { key: key.clone() }), &expected)?;
        }
        for (session, sequence, expected) in self.decided.drain(..) {
            if self.sessions.get(&session).is_some_and(|open| open.awaiting <= sequence) {
                let actual = machine.outcome(session, sequence).unwrap_or(LockOutput::Waiting { session, sequence });
                same(&|| format!("the response to acquire {sequence} of {session}"), &actual, &expected)?;
            }
        }
        let only_one_has = machine.sessions().find(|session| !self.sessions.contains_key(session));
        for session in only_one_has.into_iter().chain(entry.command.renews()) {
            let expected = self.view(session).map_or_else(LockOutput::Rejected, LockOutput::Session);
            same(&|| session.to_string(), &machine.query(&Query::Session { session }), &expected)?;
        }
        Ok(())
    }

    /// Whether the lock was in this state at some time since then.
    pub(super) fn had_view(&self, key: &Key, view: &LockView, since: Time) -> bool {
        let Some(views) = self.views.get(key) else { return *view == LockView::default() };
        let first = views.partition_point(|(at, _)| *at < since).saturating_sub(1);
        views[first..].iter().any(|(_, known)| known == view)
    }

    /// The response to a command, if the session still remembers it.
    pub(super) fn output(&self, session: SessionId, sequence: u64) -> Option<&LockOutput> {
        self.sessions.get(&session)?.outputs.get(&sequence)
    }

    /// The session whose hold has this token.
    pub(super) fn holder(&self, token: u64) -> Option<SessionId> {
        Some(self.locks.values().flat_map(|lock| lock.holders.values()).find(|holder| holder.token == token)?.session)
    }

    fn view(&mut self, session: SessionId) -> Result<SessionView, LockError> {
        let remaining_ms = (self.session(session)?.end_us() - self.now_us) / 1000;
        let uses = |lock: &Lock| lock.held(session) > 0 || lock.queue.iter().any(|wait| wait.session == session);
        let locks = self.locks.iter().filter(|(_, lock)| uses(lock)).map(|(key, _)| key.clone()).collect();
        Ok(SessionView { session, remaining_ms, locks })
    }

    fn session(&mut self, id: SessionId) -> Result<&mut Session, LockError> {
        let was_open = (1..=self.last_session).contains(&id.0);
        self.sessions.get_mut(&id).ok_or(if was_open { LockError::SessionExpired } else { LockError::UnknownSession })
    }

    /// Removes holds and waits that are over, and grants what is free.
    fn settle(&mut self) {
        for (key, lock) in &mut self.locks {
            let before = (lock.holders.len(), lock.queue.len());
            lock.holders.retain(|session, _| self.sessions.contains_key(session));
            lock.queue
                .retain(|wait| self.sessions.get(&wait.session).is_some_and(|open| open.awaiting <= wait.sequence));
            let late = lock.queue.extract_if(.., |wait| wait.until_us <= self.now_us);
            self.decided.extend(late.map(|wait| (wait.session, wait.sequence, LockOutput::TimedOut)));
            while let Some(&first) = lock.queue.first()
                && let Some(output) = lock.grant(first, true, &mut self.last_token)
            {
                lock.queue.remove(0);
                self.decided.push((first.session, first.sequence, output));
            }
            if before != (lock.holders.len(), lock.queue.len()) {
                self.changed.insert(key.clone());
            }
        }
        self.locks.retain(|_, lock| !lock.holders.is_empty());
        for (session, sequence, output) in &self.decided {
            if let Some(known) = self.sessions.get_mut(session).and_then(|open| open.outputs.get_mut(sequence)) {
                *known = output.clone();
            }
        }
    }

    fn apply(&mut self, command: &Command, options: LockOptions) -> Result<LockOutput, LockError> {
        if let Command::KeepAlive { session } | Command::InSession { session, .. } = command {
            self.session(*session)?.renewed_us = self.now_us;
        }
        match *command {
            Command::Advance | Command::Revoke { .. } | Command::RenewAll => Ok(LockOutput::Advanced),
            Command::Open { .. } if self.sessions.len() == options.max_sessions => {
                Err(LockError::TooManySessions { max: options.max_sessions as u64 })
            }
            Command::Open { ttl_ms } => {
                self.last_session += 1;
                let session = SessionId(self.last_session);
                let ttl_ms = ttl_ms.unwrap_or(0).max(options.ttl_ms);
                self.sessions.insert(session, Session { ttl_ms, renewed_us: self.now_us, ..Session::default() });
                Ok(LockOutput::Opened { session, ttl_ms })
            }
            Command::KeepAlive { session } => Ok(LockOutput::Renewed { ttl_ms: self.session(session)?.ttl_ms }),
            Command::Close { session } => {
                self.session(session)?;
                self.sessions.remove(&session);
                Ok(LockOutput::Closed)
            }
            Command::InSession { session, sequence, awaiting, ref action } => {
                let open = self.session(session)?;
                open.awaiting = open.awaiting.max(awaiting);
                open.outputs.retain(|number, _| *number >= awaiting);
                self.settle();
                let open = self.session(session)?;
                match open.outputs.get(&sequence) {
                    Some(first) => Ok(first.clone()),
                    None if sequence < open.awaiting => Err(LockError::StaleSequence),
                    None if open.outputs.len() == options.max_awaited => Err(LockError::TooManyAwaited),
                    None => {
                        let output = self.act(session, sequence, action).unwrap_or_else(LockOutput::Rejected);
                        self.session(session)?.outputs.insert(sequence, output.clone());
                        Ok(output)
                    }
                }
            }
        }
    }

    fn act(&mut self, session: SessionId, sequence: u64, action: &Action) -> Result<LockOutput, LockError> {
        let (Action::Acquire { key, .. } | Action::Release { key, .. }) = action;
        let lock = self.locks.entry(key.clone()).or_default();
        let held = lock.held(session);
        let output = match *action {
            Action::Release { permits, .. } if permits > held => return Err(LockError::NotHeld { held }),
            Action::Release { permits, .. } => {
                lock.holders.entry(session).and_modify(|holder| holder.permits -= permits);
                lock.holders.retain(|_, holder| holder.permits > 0);
                LockOutput::Released
            }
            Action::Acquire { capacity, .. } if ![0, capacity].contains(&lock.capacity) => {
                return Err(LockError::OtherSize { capacity: lock.capacity });
            }
            Action::Acquire { capacity, permits, .. } if capacity > 1 && held + permits > capacity => {
                return Err(LockError::TooManyPermits { max: capacity });
            }
            Action::Acquire { capacity, permits, wait_us, .. } => {
                lock.capacity = capacity;
                let wait = Wait { session, sequence, permits, until_us: self.now_us + wait_us };
                match lock.grant(wait, lock.queue.is_empty(), &mut self.last_token) {
                    Some(granted) => granted,
                    None if wait_us == 0 => return Ok(LockOutput::Busy),
                    None => {
                        lock.queue.push(wait);
                        LockOutput::Waiting { session, sequence }
                    }
                }
            }
        };
        self.changed.insert(key.clone());
        Ok(output)
    }
}
