//! The invariants of the lock service, which clients can't see. They are checked while a cluster runs.
//!
//! A simulation reports events to [`LockInvariants`] as it does to [`rashomon_raft::Invariants`], which are checked as
//! well. Every committed entry is also applied to a separate state machine (with the planted bug of the members, so
//! that the effects of the bug are found and not its presence). Its responses and its locks must be those of an
//! independent model. A lease ends neither early in real time nor, as long as the service works, much too late.
//!
//! The state of every member is checked as well: no lock is held more often than it allows, holders and waiters have
//! open sessions, and no waiter was already answered. The guarded resource, whose records are checked when they are
//! durable, never accepts a token below an earlier accepted one.

mod guard;
mod leases;
mod model;

use std::collections::BTreeMap;

use rashomon_core::{NodeId, Time};
use rashomon_driver::read_rules::ReadRules;
use rashomon_raft::Message;
use rashomon_server::{Payload, Response, StateMachine, StoredLog, Write, WriteId};
use rashomon_simulation::world::{Observer, ReceivedRequest};

use crate::command::{Command, Entry, LockError, LockOutput, Query};
use crate::machine::{LockMachine, LockOptions};
use crate::resource::{Content, ResourceRequest};
use crate::server::{LockNode, LockRequest, LockResponse};
use crate::session::SessionId;
use guard::Guard;
use leases::Leases;
use model::Model;

/// Checks a lock service while it runs.
pub struct LockInvariants {
    pub(super) raft: rashomon_raft::Invariants<LockMachine>,
    replica: LockMachine,
    model: Model,
    applied_index: u64,
    /// When each uncommitted entry was first proposed, by index and term.
    proposed_at: BTreeMap<(u64, Option<u64>), Time>,
    /// The last known log length of each leader.
    lengths: BTreeMap<NodeId, u64>,
    /// The applied index of each member when its state was last checked.
    checked_at: BTreeMap<NodeId, u64>,
    leases: Leases,
    guard: Guard,
    pub(super) reads: ReadRules,
    /// Whether clients promise to write only within their leases.
    pub(super) has_careful_clients: bool,
    pub(super) has_exact_clocks: bool,
    violation: Option<(String, String)>,
}

impl LockInvariants {
    /// Checks the members n1 to `members` with these options, and perhaps a resource.
    #[must_use]
    pub fn new(members: u16, options: LockOptions) -> Self {
        let replica = LockMachine::new(options);
        Self {
            raft: rashomon_raft::Invariants::new(members, replica.clone()),
            model: Model::default(),
            replica,
            applied_index: 0,
            proposed_at: BTreeMap::new(),
            lengths: BTreeMap::new(),
            checked_at: BTreeMap::new(),
            leases: Leases::new(options.ttl_ms.saturating_mul(1000)),
            guard: Guard::default(),
            reads: ReadRules::new(members, false),
            has_careful_clients: false,
            has_exact_clocks: false,
            violation: None,
        }
    }

    /// The first violation: its name, and a description.
    #[must_use]
    pub fn violation(&self) -> Option<(String, String)> {
        self.violation.clone()
    }

    #[must_use]
    pub fn grants(&self) -> u64 {
        self.model.last_token
    }

    /// A server has recovered from its disk.
    pub fn recovered(&mut self, now: Time, node: NodeId, server: &LockNode) {
        self.lengths.remove(&node);
        self.checked_at.remove(&node);
        match server {
            LockNode::Member(member) => {
                self.raft.recovered(node, member.raft());
                self.check_node(now, node, server);
            }
            LockNode::Resource(resource) => {
                if let Err(broken) = self.guard.on_resource_started(node, resource) {
                    self.note(broken);
                }
            }
        }
    }

    /// A server was stepped and flushed.
    pub fn stepped(&mut self, now: Time, node: NodeId, server: &LockNode) {
        if let LockNode::Member(member) = server {
            self.raft.stepped(node, member.raft());
            self.check_node(now, node, server);
        }
    }

    /// A message was sent.
    pub fn sent(&mut self, from: NodeId, to: NodeId, message: &Message) {
        self.raft.sent(from, to, message);
        self.take_over();
    }

    /// A write is durable.
    pub fn durable(&mut self, node: NodeId, write: &Write) {
        if self.guard.is_resource(node) {
            if let Err(broken) = self.guard.durable(write) {
                self.note(broken);
            }
        } else {
            self.raft.durable(node, write);
        }
    }

    /// A server has crashed.
    pub fn crashed(&mut self, node: NodeId) {
        if !self.guard.is_resource(node) {
            self.raft.crashed(node);
        }
    }

    /// Long after the last fault and the last request: the members must all have the same state.
    pub fn converged<'a>(&mut self, running: impl IntoIterator<Item = (NodeId, &'a LockNode)>) {
        let members = running.into_iter().filter_map(|(node, server)| Some((node, server.member()?.raft())));
        self.raft.converged(members);
        self.take_over();
    }

    fn note(&mut self, broken: Broken) {
        self.violation.get_or_insert((broken.name.to_owned(), broken.text));
    }

    fn take_over(&mut self) {
        if let Some((name, text)) = self.raft.broken_rule() {
            self.note(Broken { name, text });
        }
    }

    fn check_node(&mut self, now: Time, node: NodeId, server: &LockNode) {
        self.take_over();
        let Some(member) = server.member() else { return };
        if self.violation.is_some() {
            return;
        }
        let raft = member.raft();
        if raft.is_leader() {
            let last = raft.last_index();
            let known = self.lengths.insert(node, last).unwrap_or(raft.commit_index()).min(last);
            for index in known + 1..=last {
                self.proposed_at.entry((index, raft.term_at(index))).or_insert(now);
            }
        } else {
            self.lengths.remove(&node);
        }
        if let Err(broken) = self.take_committed(now) {
            return self.note(broken);
        }
        if let Some(request) = member.overdue() {
            return self.note(Broken::new(
                "answered",
                format!("{node} still waits for {request}, although the log has decided it"),
            ));
        }
        let applied_index = raft.applied_index();
        if self.checked_at.insert(node, applied_index) != Some(applied_index)
            && let Err(broken) = check_state(raft.machine())
        {
            self.note(Broken { text: format!("at {node}: {}", broken.text), ..broken });
        }
    }

    /// Applies newly committed entries, one by one.
    fn take_committed(&mut self, now: Time) -> Result<(), Broken> {
        while let Some(payload) = self.raft.committed(self.applied_index + 1) {
            let index = self.applied_index + 1;
            let proposed_at = self.proposed_at.remove(&(index, self.raft.committed_term(index))).unwrap_or(now);
            self.applied_index = index;
            let bytes = match payload {
                Payload::Command(bytes) => bytes,
                Payload::Noop => {
                    self.leases.leader_begins(proposed_at);
                    continue;
                }
                Payload::Configuration(_) => continue,
            };
            self.reads.committed(now, index);
            let Ok(entry) = postcard::from_bytes::<Entry>(bytes) else { continue };
            let output = self.replica.apply(index, bytes);
            self.leases.applied(now, proposed_at, &entry.command, &self.replica)?;
            if self.replica.changed_at() == index {
                check_state(&self.replica)?;
            }
            self.model.check(now, index, &entry, &output, &self.replica)?;
        }
        Ok(())
    }
}

/// Checks the snapshot of a stopped member, and compares the entries after it with the model.
pub(super) fn check_stored(log: &StoredLog<'_, LockMachine>) -> rashomon_driver::stored_data::Compared {
    let at_node = |broken: Broken| (broken.name, format!("in the log of {}: {}", log.node, broken.text));
    check_state(log.machine).map_err(at_node)?;
    let mut machine = log.machine.clone();
    let mut model = Model::of(log.machine);
    for (index, (_, payload)) in (log.base + 1..).zip(&log.entries) {
        if let Payload::Command(bytes) = payload
            && let Ok(entry) = postcard::from_bytes(bytes)
        {
            let output = machine.apply(index, bytes);
            model.check(Time::ZERO, index, &entry, &output, &machine).map_err(at_node)?;
        }
    }
    Ok(())
}

impl Observer<LockNode> for LockInvariants {
    fn recovered(&mut self, now: Time, node: NodeId, server: &LockNode) {
        Self::recovered(self, now, node, server);
    }

    fn stepped(&mut self, now: Time, node: NodeId, server: &LockNode) {
        Self::stepped(self, now, node, server);
    }

    fn sent(&mut self, _now: Time, _number: u64, from: NodeId, to: NodeId, message: &Message) {
        Self::sent(self, from, to, message);
    }

    fn arrived(&mut self, _now: Time, _number: u64, _to: NodeId) {}

    fn durable(&mut self, node: NodeId, _id: WriteId, write: &Write) {
        Self::durable(self, node, write);
    }

    fn crashed(&mut self, _now: Time, node: NodeId) {
        Self::crashed(self, node);
    }
}

#[cfg(test)]
mod tests;

/// Checks what clients and servers send to each other against the committed log.
impl LockInvariants {
    /// A careful client only writes its set while it holds the lock, and within its lease.
    pub(crate) fn check_request(&self, now: Time, request: &LockRequest) -> Result<(), String> {
        if self.has_careful_clients
            && let LockRequest::Resource(ResourceRequest::Write { key, content: Content::Set(_), token: Some(token) }) =
                request
            && self
                .model
                .holder(*token)
                .and_then(|session| self.leases.promised_until(session))
                .is_none_or(|end| end < now)
        {
            return Err(format!("a client wrote to {key} with token {token} after its hold or its lease had ended"));
        }
        Ok(())
    }

    pub(crate) fn check_response(
        &self,
        now: Time,
        received: &ReceivedRequest<LockRequest>,
        response: &LockResponse,
    ) -> Result<(), String> {
        let output = match (&received.request, response) {
            (LockRequest::Resource(request), LockResponse::Resource(output)) => {
                return self.guard.check_response(request, output);
            }
            (_, LockResponse::Raft(Response::Output(output))) => output,
            _ => return Ok(()),
        };
        let is_early = self.has_exact_clocks && now.micros_since(received.at) < self.replica.options().watch_us / 2;
        match (&received.request, output) {
            (_, LockOutput::Waiting { .. }) => Err("the acquire is not decided yet".into()),
            (LockRequest::Watch { key, .. } | LockRequest::Query(Query::Lock { key }), LockOutput::Lock(view))
                if !self.model.had_view(key, view, received.at) =>
            {
                Err("the lock was never in this state during the request".into())
            }
            (LockRequest::Watch { after, .. }, LockOutput::Lock(view)) if view.version == *after && is_early => {
                Err("a watch must wait for another version".into())
            }
            // A copy of the command may have been applied when there was room again.
            (_, LockOutput::Rejected(LockError::TooManyAwaited)) => Ok(()),
            (LockRequest::Command(Command::InSession { session, sequence, .. }), _) => {
                match self.model.output(*session, *sequence) {
                    Some(decided) if decided != output => Err(format!("the log has decided {decided}")),
                    Some(_) | None => Ok(()),
                }
            }
            _ => Ok(()),
        }
    }
}

/// A violation.
#[derive(Clone, PartialEq, Eq, Debug)]
struct Broken {
    /// Its stable name.
    name: &'static str,
    /// A description.
    text: String,
}

impl Broken {
    fn new(name: &'static str, text: String) -> Self {
        Self { name, text }
    }
}

type Checked = Result<(), Broken>;

/// Checks what must be true in every state of every member.
fn check_state(machine: &LockMachine) -> Checked {
    for (key, lock) in machine.locks() {
        let held: u64 = if lock.capacity == 1 {
            lock.holds.len() as u64
        } else {
            lock.holds.values().map(|hold| u64::from(hold.permits)).sum()
        };
        if held > lock.capacity.into() {
            let text =
                format!("{held} of {} permits of {key} are held, by {}", lock.capacity, names(lock.holds.keys()));
            return Err(Broken::new("mutual-exclusion", text));
        }
        if held != u64::from(lock.in_use) {
            let text = format!("{held} permits of {key} are held, but {} are counted", lock.in_use);
            return Err(Broken::new("permits-counted", text));
        }
        if let Some(dead) = lock.holds.keys().find(|session| !machine.is_open(**session)) {
            return Err(Broken::new("holder-alive", format!("{dead} holds {key}, but has ended")));
        }
        for waiter in &lock.queue {
            let session = waiter.session;
            let sequence = waiter.sequence;
            let outcome = machine.outcome(session, sequence);
            if !matches!(outcome, Some(LockOutput::Waiting { .. })) {
                let text = format!(
                    "the acquire {sequence} of {session} waits for {key}, but was already answered, or its client no \
                     longer waits"
                );
                return Err(Broken::new("no-orphan", text));
            }
        }
        if let Some(first) = lock.queue.front()
            && (lock.reenters(first.session) || lock.fits(first.permits))
        {
            let text = format!("{} waits for {key}, although enough permits are free", first.session);
            return Err(Broken::new("woken", text));
        }
    }
    Ok(())
}

fn names<'a>(sessions: impl Iterator<Item = &'a SessionId>) -> String {
    sessions.map(ToString::to_string).collect::<Vec<_>>().join(", ")
}
