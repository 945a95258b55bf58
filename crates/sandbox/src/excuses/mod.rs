//! The causes that may explain exits, and the record of all excused exits and restarts.

mod cause;
mod timeline;

use std::collections::BTreeMap;
use std::fs;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use nix::unistd::Pid;
use rashomon_core::{NodeEventKind, NodeId, RejectedCall};

pub use cause::Cause;
use rashomon_control::Exit;
use rashomon_tracee::Rejections;
use timeline::Timeline;
pub(crate) use timeline::{Excuse, ExitFacts, Replacement};

/// A master may replace its workers thousands of times per second.
const MAX_TIMES: usize = 1000;
/// Processes choose their own names, so each exit could have another description.
const MAX_DISTINCT_EVENTS: usize = 1000;

/// Shared by all nodes of a sandbox: what happens to one node may explain an exit on another one.
#[derive(Clone, Debug, Default)]
pub struct Excuses(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    timeline: Timeline,
    logs: BTreeMap<NodeId, Log>,
    events: Vec<RecordedEvent>,
    rejections: Rejections<Instant>,
}

#[derive(Debug, Default)]
struct Log {
    path: PathBuf,
    tolerated: Vec<Range<u64>>,
    /// Its length when errors began to be tolerated, if they still are.
    tolerated_from: Option<u64>,
}

/// Exits or restarts that only differ in their time.
#[derive(Clone, Debug)]
pub struct RecordedEvent {
    /// Whether it is an exit or a restart.
    pub kind: NodeEventKind,
    /// The node on which it happened.
    pub node: NodeId,
    /// What happened, and why.
    pub description: String,
    /// How often it happened.
    pub count: usize,
    /// The first thousand times.
    pub times: Vec<Instant>,
}

impl Excuses {
    pub(crate) fn add_node(&self, node: NodeId, log: PathBuf) {
        let mut state = self.lock();
        state.logs.insert(node, Log { path: log, ..Log::default() });
        state.timeline.has_several_nodes = state.logs.len() > 1;
        state.timeline.set(node, Cause::FirstStart, true, Instant::now());
    }

    /// Begins or ends a cause. It must begin before a process can notice it.
    pub fn set(&self, node: NodeId, cause: Cause, is_active: bool) {
        let mut state = self.lock();
        state.timeline.set(node, cause, is_active, Instant::now());
        state.update_log(node);
    }

    /// Takes the result of a health probe. A cause has effects until the nodes are ready again.
    pub fn set_ready(&self, node: NodeId, is_ready: bool) {
        let mut state = self.lock();
        state.timeline.set_ready(node, is_ready, Instant::now());
        state.update_log(node);
    }

    /// Finds the cause of an exit that has just happened; `None` for a crash.
    pub(crate) fn find(&self, exit: &ExitFacts) -> Option<Excuse> {
        self.lock().timeline.excuse(exit, Instant::now())
    }

    /// Whether threads may be held, also for a fault that is still waiting for its event.
    #[must_use]
    pub fn may_hold_threads(&self) -> bool {
        self.lock().timeline.active_causes().any(|(cause, _)| matches!(cause, Cause::Holds | Cause::AwaitedHold))
    }

    /// The time since the node first became ready after its last start; zero before that.
    pub(crate) fn since_first_ready(&self, node: NodeId) -> Duration {
        self.lock().timeline.first_ready_at.get(&node).map_or(Duration::ZERO, Instant::elapsed)
    }

    pub(crate) fn has_direct_cause(&self, node: NodeId) -> bool {
        self.lock().timeline.direct_causes(node).next().is_some()
    }

    /// `exit` says which process has ended, and how.
    pub(crate) fn record_exit(&self, node: NodeId, exit: &str, excuse: &Excuse) {
        let cause = excuse.cause.describe(excuse.node);
        if excuse.is_doubtful {
            let description = format!("{exit} after a successful start: this may be a crash, although {cause}");
            self.record(NodeEventKind::UnclearExit, node, &description);
        } else {
            self.record(NodeEventKind::ExcusedExit, node, &format!("{exit}, excused: {cause}"));
        }
    }

    /// Records an exit or a restart that has just happened.
    pub fn record(&self, kind: NodeEventKind, node: NodeId, description: &str) {
        let events = &mut self.lock().events;
        let description = if events.len() < MAX_DISTINCT_EVENTS { description } else { "further events" };
        let now = Instant::now();
        let earlier = events
            .iter_mut()
            .find(|event| event.kind == kind && event.node == node && event.description == description);
        if let Some(event) = earlier {
            event.count += 1;
            if event.times.len() < MAX_TIMES {
                event.times.push(now);
            }
        } else {
            events.push(RecordedEvent { kind, node, description: description.into(), count: 1, times: vec![now] });
        }
    }

    /// All that was recorded, in the order of the first occurrence.
    #[must_use]
    pub fn events(&self) -> Vec<RecordedEvent> {
        self.lock().events.clone()
    }

    pub(crate) fn record_rejection(&self, process: Pid, rejected: RejectedCall<Instant>) {
        self.lock().rejections.add(process, rejected);
    }

    pub(crate) fn note_exit_after_rejections(&self, exit: &Exit) {
        self.lock().rejections.note_exit(Pid::from_raw(exit.process), exit.status, Instant::now());
    }

    /// The calls that our disk has rejected in real time. In virtual time, the supervisor reports them.
    #[must_use]
    pub fn rejected_calls(&self) -> Vec<RejectedCall<Instant>> {
        self.lock().rejections.calls().collect()
    }

    /// Another node that a fault has made unavailable, and that is not known to be back.
    pub(crate) fn unavailable_peer(&self, node: NodeId) -> Option<NodeId> {
        self.lock().timeline.unavailable_nodes().find(|other| *other != node)
    }

    /// The bytes of a node's log in which a cause explains errors.
    #[must_use]
    pub fn tolerated_log(&self, node: NodeId) -> Vec<Range<u64>> {
        let state = self.lock();
        let Some(log) = state.logs.get(&node) else { return Vec::new() };
        log.tolerated.iter().cloned().chain(log.tolerated_from.map(|start| start..u64::MAX)).collect()
    }

    pub(crate) fn tolerate_log(&self, node: NodeId, bytes: Range<u64>) {
        if let Some(log) = self.lock().logs.get_mut(&node) {
            log.tolerated.push(bytes);
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn update_log(&mut self, node: NodeId) {
        let is_tolerated = self.timeline.direct_causes(node).next().is_some();
        let Some(log) = self.logs.get_mut(&node) else { return };
        if is_tolerated == log.tolerated_from.is_some() {
            return;
        }
        let length = fs::metadata(&log.path).map_or(0, |file| file.len());
        match log.tolerated_from.take() {
            Some(start) => log.tolerated.push(start..length),
            None => log.tolerated_from = Some(length),
        }
    }
}
