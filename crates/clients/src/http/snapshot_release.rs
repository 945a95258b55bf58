//! Closes all snapshots if they may be the reason why writes keep failing.
//!
//! A server may block writes by design while a snapshot is open. For example, DuckDB 1.4 does not insert a deleted key again.
//! A liveness violation needs failures for `ready_s`. After the first second of those, each write is sent without open snapshots.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rashomon_history::{Call, Key, Outcome};
use tokio::sync::{RwLock, RwLockReadGuard};
use tokio::time::{Instant, timeout_at};

use super::HttpClient;
use super::api::Request;
use super::request::command;

/// A single conflict must not end the snapshots, because old ones find the most bugs.
const MIN_FAILURE_TIME: Duration = Duration::from_secs(1);
/// A rejected close may mean that the server is busy, but most often a restart has ended the snapshot.
const MAX_CLOSE_TRIES: u32 = 4;
const CLOSE_PAUSE: Duration = Duration::from_secs(1);

/// The snapshots of all clients of a run, and the writes that they may block.
#[derive(Default)]
pub(super) struct SnapshotRegistry {
    /// A client shares it while it uses a snapshot. A close during a read could crash a correct server.
    requests: RwLock<()>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// By name: those that a server may still have, also if their clients have given them up.
    unclosed: BTreeMap<String, UnclosedSnapshot>,
    /// From the start of the first failed write to the end of the last one, without a success in between.
    failures: BTreeMap<Scope, (Instant, Instant)>,
    suspended_until: Option<Instant>,
}

#[derive(Default)]
struct UnclosedSnapshot {
    is_released: bool,
    /// By node: the number of closes that did not succeed, and the time of the last one.
    tries: BTreeMap<SocketAddr, (u32, Instant)>,
}

/// The writes whose failures are counted together.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Scope {
    /// `None` for all clients of the workload. A follower may always reject their writes, so a success on any node counts.
    node: Option<SocketAddr>,
    /// `None` for all keys.
    key: Option<Key>,
}

impl SnapshotRegistry {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// `None` while writes are being tried without snapshots.
    pub(super) fn permit(&self) -> Option<RwLockReadGuard<'_, ()>> {
        let is_suspended = self.state().suspended_until.is_some_and(|until| Instant::now() < until);
        self.requests.try_read().ok().filter(|_| !is_suspended)
    }

    pub(super) fn add(&self, name: &str) {
        self.state().unclosed.insert(name.into(), UnclosedSnapshot::default());
    }

    pub(super) fn remove(&self, name: &str) {
        self.state().unclosed.remove(name);
    }

    /// Whether no other client has tried to close it.
    pub(super) fn is_intact(&self, name: &str) -> bool {
        self.state().unclosed.get(name).is_some_and(|snapshot| !snapshot.is_released)
    }
}

impl State {
    fn keeps_failing(&self, scopes: &[Scope]) -> bool {
        let mut periods = scopes.iter().filter_map(|scope| self.failures.get(scope));
        periods.any(|(start, end)| *end - *start >= MIN_FAILURE_TIME)
    }

    fn record_write(&mut self, scopes: Vec<Scope>, started_at: Instant, outcome: &Outcome) {
        let now = Instant::now();
        for scope in scopes {
            if matches!(outcome, Outcome::Ok(_)) {
                self.failures.remove(&scope);
            } else if !outcome.was_not_sent() {
                self.failures.entry(scope).or_insert((started_at, now)).1 = now;
            }
        }
    }

    fn snapshots_to_close(&self, node: SocketAddr) -> Vec<String> {
        let is_due = |snapshot: &UnclosedSnapshot| match snapshot.tries.get(&node) {
            Some((count, tried_at)) => *count < MAX_CLOSE_TRIES && tried_at.elapsed() >= CLOSE_PAUSE,
            None => true,
        };
        self.unclosed.iter().filter(|(_, snapshot)| is_due(snapshot)).map(|(name, _)| name.clone()).collect()
    }

    fn record_close(&mut self, name: &str, node: SocketAddr, outcome: &Outcome) {
        if matches!(outcome, Outcome::Ok(_)) {
            self.unclosed.remove(name);
        } else if let Some(snapshot) = self.unclosed.get_mut(name) {
            let count = snapshot.tries.get(&node).map_or(0, |(count, _)| *count);
            snapshot.tries.insert(node, (count + 1, Instant::now()));
        }
    }
}

impl HttpClient {
    /// Sends a write. If similar ones keep failing, it first closes all snapshots, and no client opens one before `until`.
    ///
    /// The failures of a pinned client only count for its node, because it tests the liveness of that node.
    pub(super) async fn write_beside_snapshots(
        &mut self,
        call: &Call,
        close: &Request,
        is_pinned: bool,
        until: Instant,
    ) -> Outcome {
        let started_at = Instant::now();
        let node = is_pinned.then_some(self.assigned_address);
        let keys = call.keys().into_iter().cloned().map(Some).chain([None]);
        let scopes = Vec::from_iter(keys.map(|key| Scope { node, key }));
        let shared = Arc::clone(&self.shared);
        let registry = &shared.snapshots;

        let keeps_failing = registry.state().keeps_failing(&scopes);
        if keeps_failing {
            let suspended_until = registry.state().suspended_until.max(Some(until));
            registry.state().suspended_until = suspended_until;
            // The write gets the other half of the time.
            let release_until = started_at + until.saturating_duration_since(started_at) / 2;
            self.release_snapshots(registry, close, release_until).await;
        }
        let outcome = self.outcome(call, until).await;
        registry.state().record_write(scopes, started_at, &outcome);
        outcome
    }

    /// If the time is not enough, the next write continues with the rest.
    async fn release_snapshots(&mut self, registry: &SnapshotRegistry, close: &Request, until: Instant) {
        let Ok(_exclusive) = timeout_at(until, registry.requests.write()).await else { return };
        for snapshot in registry.state().unclosed.values_mut() {
            snapshot.is_released = true;
        }
        let names = registry.state().snapshots_to_close(self.assigned_address);
        for name in names {
            if Instant::now() >= until {
                return;
            }
            let closed = self.send_to_snapshot(close, &name, &command(), until).await;
            if closed.was_not_sent() {
                return;
            }
            registry.state().record_close(&name, self.assigned_address, &closed);
        }
    }
}
