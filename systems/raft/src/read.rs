//! Linearizable reads without log entries (thesis 6.4).

use std::collections::VecDeque;

use crate::{Body, Bug, Raft, Role};
use rashomon_core::{NodeId, Time};
use rashomon_server::{Rejection, Request, RequestId, Response, StateMachine};

/// The reads at a member, from their arrival to the response.
pub(super) struct Reads<Q> {
    /// Reads that arrived since the last flush, or before the leader has committed an entry of its term.
    arrived: Vec<Reader<Q>>,
    /// Reads that wait for a heartbeat round. Rounds and indexes only grow.
    unconfirmed: VecDeque<Read<Q>>,
    /// Confirmed reads that wait until the state machine has applied their index.
    confirmed: VecDeque<Read<Q>>,
    /// Reads at a follower that wait for the leader. Those that arrive meanwhile wait for the next request, so that the
    /// leader gets few of them.
    forwarded: Option<Forwarded<Q>>,
}

/// The source of a read.
enum Reader<Q> {
    /// A client of this member, with its query.
    Client(RequestId, Q),
    /// A follower, with the number of its request. It only needs the index.
    Follower(NodeId, u64),
}

struct Read<Q> {
    reader: Reader<Q>,
    /// The commit index when the round was sent.
    index: u64,
    /// The heartbeat round that was sent after the read arrived.
    round: u64,
}

/// A follower's request for a read index.
struct Forwarded<Q> {
    /// A random number, so that responses to earlier requests are ignored, even to those before a restart.
    request: u64,
    /// When the request was last sent.
    sent_at: Option<Time>,
    readers: Vec<Reader<Q>>,
}

impl<Q> Default for Reads<Q> {
    fn default() -> Self {
        Self { arrived: Vec::new(), unconfirmed: VecDeque::new(), confirmed: VecDeque::new(), forwarded: None }
    }
}

impl<Q> Reads<Q> {
    /// Drops all reads, and returns the IDs of those of clients.
    pub(super) fn clear(&mut self) -> Vec<RequestId> {
        let forwarded = self.forwarded.take().into_iter().flat_map(|forwarded| forwarded.readers);
        let in_progress = self.unconfirmed.drain(..).chain(self.confirmed.drain(..)).map(|read| read.reader);
        let readers = self.arrived.drain(..).chain(forwarded).chain(in_progress);
        let of_client = |reader| if let Reader::Client(id, _) = reader { Some(id) } else { None };
        readers.filter_map(of_client).collect()
    }
}

impl<M: StateMachine> Raft<M> {
    /// Whether this member serves the request although it does not lead.
    pub(super) fn reads_as_follower(&self, request: &Request<M::Query>) -> bool {
        self.config.follower_reads && self.leader.is_some() && matches!(request, Request::Query(_))
    }

    /// A client's query.
    pub(super) fn read(&mut self, id: RequestId, query: M::Query) {
        let unchecked = if self.is_leader() { Bug::ReadWithoutConfirmation } else { Bug::ReadAtFollower };
        if self.has(unchecked) || self.reads_while_it_replays() {
            return self.read_locally(id, &query);
        }
        self.requests.open(id);
        self.reads.arrived.push(Reader::Client(id, query));
    }

    /// Answers from the current state without checking it.
    pub(super) fn read_locally(&mut self, id: RequestId, query: &M::Query) {
        let output = self.machine.query(query);
        self.outbox.reply(id, Response::Output(output));
    }

    /// Processes reads as far as possible.
    pub(super) fn serve_reads(&mut self) {
        match self.leader {
            _ if self.is_leader() => self.confirm_reads(),
            Some(leader) => self.forward_reads(leader),
            None => self.reject_reads(),
        }
        // The state must contain every command that was committed when the read arrived.
        let waits = !self.has(Bug::ReadBeforeApply) && (self.is_leader() || !self.has(Bug::FollowerReadBeforeApply));
        let due = self.reads.confirmed.partition_point(|read| !waits || read.index <= self.applied_index);
        for Read { reader, index, .. } in self.reads.confirmed.drain(..due).collect::<Vec<_>>() {
            match reader {
                Reader::Client(id, query) if self.requests.close(id) => self.read_locally(id, &query),
                Reader::Client(..) => {}
                Reader::Follower(to, request) => self.send(to, Body::ReadIndex { request, index }),
            }
        }
    }

    /// Confirms that this member still leads.
    fn confirm_reads(&mut self) {
        if !self.reads.arrived.is_empty() && (self.has_committed_in_its_term() || self.has(Bug::ReadBeforeFirstCommit))
        {
            self.request_confirmation();
        }
        let confirmed = self.confirmed_round();
        let unconfirmed = &mut self.reads.unconfirmed;
        let confirmed = unconfirmed.partition_point(|read| read.round <= confirmed);
        self.reads.confirmed.extend(unconfirmed.drain(..confirmed));
    }

    /// Asks the leader for a read index, again after a heartbeat interval without a response.
    fn forward_reads(&mut self, leader: NodeId) {
        let reads = &mut self.reads;
        if reads.forwarded.is_none() && !reads.arrived.is_empty() {
            let readers = std::mem::take(&mut reads.arrived);
            reads.forwarded = Some(Forwarded { request: self.rng.next_u64(), sent_at: None, readers });
        }
        let Some(forwarded) = &mut reads.forwarded else { return };
        if forwarded.sent_at.is_none_or(|at| self.now.micros_since(at) >= self.config.timing.heartbeat_us) {
            forwarded.sent_at = Some(self.now);
            let request = forwarded.request;
            self.send(leader, Body::RequestReadIndex { request });
        }
    }

    /// Refused reads certainly did not happen, since they change nothing.
    pub(super) fn reject_reads(&mut self) {
        for id in self.reads.clear() {
            if self.requests.close(id) {
                self.outbox.reply(id, Response::Rejected(Rejection::NotLeader { leader: self.leader }));
            }
        }
    }

    pub(super) fn on_request_read_index(&mut self, from: NodeId, request: u64) {
        if self.is_leader() {
            self.reads.arrived.push(Reader::Follower(from, request));
        }
    }

    /// The index is valid for all reads that arrived before the request was sent first, also if the leader has changed.
    pub(super) fn on_read_index(&mut self, request: u64, index: u64) {
        if let Some(forwarded) = self.reads.forwarded.take_if(|forwarded| forwarded.request == request) {
            let confirmed = forwarded.readers.into_iter().map(|reader| Read { reader, index, round: 0 });
            self.reads.confirmed.extend(confirmed);
        }
    }

    /// Only for `Bug::ReadDuringReplay`.
    pub(super) fn reads_while_it_replays(&self) -> bool {
        self.has(Bug::ReadDuringReplay) && self.applied_index < self.memory.recovered_index
    }

    /// Before that, a leader does not know what its predecessors committed.
    pub(super) fn has_committed_in_its_term(&self) -> bool {
        let all_counted = self.has(Bug::CommitEarlierTerms) && self.commit_index == self.log.last_index();
        self.is_leader() && (self.log.term_at(self.commit_index) == Some(self.hard.term) || all_counted)
    }

    /// Sends one heartbeat round for all new reads, or none while the lease lasts.
    fn request_confirmation(&mut self) {
        let leased = self.has_lease();
        if !leased {
            self.broadcast_heartbeat();
        }
        let Role::Leader(leader) = &self.role else { return };
        let index = self.commit_index;
        let round = leader.round;
        let queue = if leased { &mut self.reads.confirmed } else { &mut self.reads.unconfirmed };
        queue.extend(self.reads.arrived.drain(..).map(|reader| Read { reader, index, round }));
    }

    /// Whether no other member can have been elected (thesis 6.4.1). The lease starts when the heartbeat was sent: its
    /// receivers ignore candidates for longer than that.
    pub(super) fn has_lease(&self) -> bool {
        let Role::Leader(leader) = &self.role else { return false };
        let timing = self.config.timing;
        // Followers may vote for another leader after the shortest election timeout.
        let lease_us = if self.has(Bug::LeaseTooLong) { timing.election_max_us } else { timing.lease_us };
        let lasts = |from| self.now.micros_since(from) < lease_us;
        self.config.lease_reads && !leader.lease_given_up && leader.lease_from.is_some_and(lasts)
    }
}
