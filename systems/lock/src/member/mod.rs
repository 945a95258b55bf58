//! A member of the lock service: Raft, the time of the log, and acquires that wait.

mod waiting;

use std::collections::{BTreeMap, BTreeSet};

use rashomon_core::{NodeId, Time};
use rashomon_raft::{Message, Raft};
use rashomon_server::{Input, Output, RequestId, Server, Status};

use crate::LEASE_MARGIN_PERCENT;
use crate::bug::Bug;
use crate::clock::LogClock;
use crate::command::{Action, Command, Entry, LockOutput, Query};
use crate::machine::LockMachine;
use crate::server::{LockRequest, LockResponse};
use crate::session::SessionId;
use waiting::Waiting;

/// This bit marks requests of the member itself. A driver never counts this far.
const OWN: u64 = 1 << 63;

type Outputs = Vec<Output<Message, LockResponse>>;

/// A member of the lock service.
pub struct Member {
    raft: Raft<LockMachine>,
    clock: LogClock,
    now: Time,
    own_requests: u64,
    /// The pending entry that only advances the time. There is at most one, so that a slow log does not fill up with
    /// them.
    advance: Option<RequestId>,
    waiting: Waiting,
    planted: Planted,
    /// Reused to avoid allocations.
    raft_outputs: Vec<Output<Message, rashomon_server::Response<LockOutput>>>,
}

impl Member {
    /// A member whose Raft was just recovered.
    #[must_use]
    pub fn new(raft: Raft<LockMachine>) -> Self {
        let options = raft.machine().options();
        let clock = LogClock::new(options.ttl_ms.saturating_mul(1000));
        let clock = if options.bug == Some(Bug::TrustClockJumps) { clock.trusting() } else { clock };
        Self {
            raft,
            clock,
            now: Time::default(),
            own_requests: 0,
            advance: None,
            waiting: Waiting::default(),
            planted: Planted::default(),
            raft_outputs: Vec::new(),
        }
    }

    /// The Raft state of this member.
    #[must_use]
    pub fn raft(&self) -> &Raft<LockMachine> {
        &self.raft
    }

    /// Describes a request that should have got its response in the last flush.
    pub(super) fn overdue(&self) -> Option<String> {
        let is_idle = self.raft.is_leader() && self.raft.applied_index() == self.raft.last_index();
        let own = self.advance.filter(|_| is_idle).map(|_| "its own entry that advances the time".into());
        own.or_else(|| self.waiting.overdue(self.raft.machine()))
    }

    fn has(&self, bug: Bug) -> bool {
        self.raft.machine().options().bug == Some(bug)
    }

    pub(super) fn step(&mut self, now: Time, input: Input<Message, LockRequest>, outputs: &mut Outputs) {
        self.now = now;
        match input {
            Input::Request { id, request } => self.request(id, request, outputs),
            Input::Abandon { id } => {
                self.waiting.forget(id);
                self.raft_step(Input::Abandon { id });
            }
            Input::Tick => self.raft_step(Input::Tick),
            Input::Message { from, message } => self.raft_step(Input::Message { from, message }),
            Input::Persisted(id) => self.raft_step(Input::Persisted(id)),
        }
        self.keep_time();
        self.pass_on(outputs);
    }

    pub(super) fn flush(&mut self, now: Time, outputs: &mut Outputs) {
        self.now = now;
        self.raft.flush(now, &mut self.raft_outputs);
        self.pass_on(outputs);
        let decided = self.waiting.take_decided(now, self.raft.applied_index(), self.raft.machine());
        for (id, result) in decided {
            self.respond(id, result, outputs);
        }
    }

    pub(super) fn deadline(&self) -> Time {
        let keeps_time = self.raft.is_leader() && self.raft.machine().has_sessions() && self.advance.is_none();
        let advance = if keeps_time { self.clock.due() } else { Time::MAX };
        self.raft.deadline().min(advance).min(self.waiting.due())
    }

    pub(super) fn status(&self) -> Status {
        self.raft.status()
    }

    fn raft_step(&mut self, input: Input<Message, rashomon_server::Request<Query>>) {
        self.raft.step(self.now, input, &mut self.raft_outputs);
        let term = self.raft.is_leader().then(|| self.raft.term());
        let begins = self.clock.observe_term(self.now, term);
        if begins {
            self.advance = None;
        }
        if begins && self.has(Bug::RenewAllOnElection) {
            self.propose_own(Command::RenewAll);
        }
    }

    fn request(&mut self, id: RequestId, request: LockRequest, outputs: &mut Outputs) {
        match request {
            LockRequest::Command(command) => {
                if let Some(result) = self.respond_without_log(id, &command) {
                    outputs.push(Output::ReplyNow { id, response: result });
                    return;
                }
                self.propose(id, command);
            }
            LockRequest::Query(query) => self.send_to_raft(id, rashomon_server::Request::Query(query)),
            LockRequest::Watch { key, after } => {
                self.waiting.watch(
                    id,
                    key.clone(),
                    after,
                    self.now.plus_micros(self.raft.machine().options().watch_us),
                );
                self.send_to_raft(id, rashomon_server::Request::Query(Query::Lock { key }));
            }
            LockRequest::TransferLeadership { to } => {
                self.send_to_raft(id, rashomon_server::Request::TransferLeadership { to })
            }
            LockRequest::ChangeMembership(change) => {
                self.send_to_raft(id, rashomon_server::Request::ChangeMembership(change))
            }
            LockRequest::Resource(_) => {
                outputs.push(Output::ReplyNow { id, response: LockResponse::NotHere { is_resource: false } });
            }
        }
    }

    fn send_to_raft(&mut self, id: RequestId, request: rashomon_server::Request<Query>) {
        self.raft_step(Input::Request { id, request });
    }

    fn propose(&mut self, id: RequestId, command: Command) {
        let by_us = self.clock.stamp(self.now);
        let last_index = self.raft.last_index();
        self.send_to_raft(id, rashomon_server::Request::Command(Entry { by_us, command }.encode()));
        if self.raft.last_index() == last_index {
            self.clock.entry_rejected(by_us);
        }
    }

    fn propose_own(&mut self, command: Command) -> RequestId {
        self.own_requests += 1;
        let id = RequestId(OWN | self.own_requests);
        self.propose(id, command);
        id
    }

    /// A leader advances the time of the log while there are sessions.
    fn keep_time(&mut self) {
        let is_due = self.advance.is_none() && self.now >= self.clock.due();
        if !self.raft.is_leader() || !self.raft.machine().has_sessions() || !is_due {
            return;
        }
        self.advance = Some(self.propose_own(Command::Advance));
        if self.has(Bug::ExpireByLeaderMemory) {
            self.revoke_by_own_clock();
        }
    }

    /// Passes on the outputs of Raft. Acquires that wait are not answered yet.
    fn pass_on(&mut self, outputs: &mut Outputs) {
        let mut raft_outputs = std::mem::take(&mut self.raft_outputs);
        for output in raft_outputs.drain(..) {
            match output {
                Output::Persist { id, write } => outputs.push(Output::Persist { id, write }),
                Output::Send { to, message } => outputs.push(Output::Send { to, message }),
                Output::SendNow { to, message } => outputs.push(Output::SendNow { to, message }),
                Output::Reply { id, response } | Output::ReplyNow { id, response } => {
                    self.on_raft_response(id, response, outputs);
                }
            }
        }
        self.raft_outputs = raft_outputs;
    }

    fn on_raft_response(
        &mut self,
        id: RequestId,
        response: rashomon_server::Response<LockOutput>,
        outputs: &mut Outputs,
    ) {
        self.advance.take_if(|advance| *advance == id);
        if id.0 & OWN != 0 || self.planted.has_responded_early(id) {
            return;
        }
        match response {
            rashomon_server::Response::Output(LockOutput::Waiting { session, sequence }) => {
                self.waiting.wait(id, session, sequence)
            }
            rashomon_server::Response::Output(LockOutput::Lock(view)) => {
                if let Some(view) = self.waiting.on_view(id, view) {
                    self.respond(id, Some(LockOutput::Lock(view)), outputs);
                }
            }
            rashomon_server::Response::Output(result) => self.respond(id, Some(result), outputs),
            other @ (rashomon_server::Response::Transferred
            | rashomon_server::Response::Changed
            | rashomon_server::Response::Rejected(_)
            | rashomon_server::Response::Unknown) => {
                self.waiting.forget(id);
                outputs.push(Output::ReplyNow { id, response: LockResponse::Raft(other) });
            }
        }
    }

    /// Responses rely on what is committed, never on this disk alone.
    fn respond(&mut self, id: RequestId, result: Option<LockOutput>, outputs: &mut Outputs) {
        let result = match result {
            Some(LockOutput::Granted { .. }) if self.has(Bug::CountTokensInMemory) => {
                Some(LockOutput::Granted { token: self.planted.count() })
            }
            other => other,
        };
        let response = result.map_or(rashomon_server::Response::Unknown, rashomon_server::Response::Output);
        outputs.push(Output::ReplyNow { id, response: LockResponse::Raft(response) });
    }

    /// The leader that this member knows.
    #[must_use]
    pub fn leader(&self) -> Option<NodeId> {
        self.raft.leader()
    }
}

/// State that only planted bugs use.
#[derive(Default)]
struct Planted {
    /// `Bug::CountTokensInMemory`: the number of tokens that this member handed out in this incarnation.
    tokens: u64,
    /// `Bug::GrantBeforeCommit`: acquires that were answered before they were committed.
    early: BTreeSet<RequestId>,
    /// `Bug::ExpireByLeaderMemory`: when this member last proposed a command of each session.
    heard_at: BTreeMap<SessionId, Time>,
}

impl Planted {
    fn count(&mut self) -> u64 {
        self.tokens += 1;
        self.tokens
    }

    fn has_responded_early(&mut self, id: RequestId) -> bool {
        self.early.remove(&id)
    }
}

impl Member {
    /// The responses that this member gives without the log: none, except by planted bugs.
    fn respond_without_log(&mut self, id: RequestId, command: &Command) -> Option<LockResponse> {
        if !self.raft.is_leader() {
            return None;
        }
        if let Some(session) = command.renews() {
            self.planted.heard_at.insert(session, self.now);
        }
        let machine = self.raft.machine();
        let result = match command {
            Command::KeepAlive { session } if self.has(Bug::KeepAliveWithoutLog) && machine.is_open(*session) => {
                Some(LockOutput::Renewed { ttl_ms: machine.options().ttl_ms })
            }
            Command::InSession { session, action: Action::Acquire { key, .. }, .. }
                if self.has(Bug::GrantBeforeCommit) && self.planted.early.is_empty() && machine.is_open(*session) =>
            {
                let is_free = machine.view(key).capacity == 0;
                is_free.then(|| LockOutput::Granted { token: machine.next_token() })
            }
            Command::Advance
            | Command::Open { .. }
            | Command::KeepAlive { .. }
            | Command::Close { .. }
            | Command::InSession { .. }
            | Command::Revoke { .. }
            | Command::RenewAll => None,
        };
        if result.is_some() && self.has(Bug::GrantBeforeCommit) {
            self.planted.early.insert(id);
            self.propose(id, command.clone());
        }
        result.map(|result| LockResponse::Raft(rashomon_server::Response::Output(result)))
    }

    /// `Bug::ExpireByLeaderMemory`: ends sessions that this member has not heard from for a long time, even if another member led meanwhile.
    fn revoke_by_own_clock(&mut self) {
        let now = self.now;
        let machine = self.raft.machine();
        let lasts_us = machine.options().ttl_ms * 10 * (100 + LEASE_MARGIN_PERCENT);
        let open: Vec<SessionId> = machine.sessions().collect();
        for session in open {
            let heard_at = *self.planted.heard_at.entry(session).or_insert(now);
            if now.micros_since(heard_at) > lasts_us {
                self.planted.heard_at.remove(&session);
                self.propose_own(Command::Revoke { session });
            }
        }
    }
}
