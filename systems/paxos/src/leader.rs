//! The leader: a proposer that has completed phase 1 for all open slots.

use std::collections::{BTreeMap, BTreeSet};

use rashomon_core::{NodeId, Time};
use rashomon_server::{Payload, Rejection, Response, StateMachine};

use crate::promises::Promises;
use crate::{Ballot, Message, Paxos, Role, Value};

/// A proposal that is not decided yet.
pub(super) struct Proposal {
    pub value: Value,
    pub accepted_by: BTreeSet<NodeId>,
    /// When it was last sent.
    sent_at: Time,
}

impl Proposal {
    pub(super) fn new(value: Value, sent_at: Time) -> Self {
        Self { value, accepted_by: BTreeSet::new(), sent_at }
    }
}

/// Another member, as the leader knows it.
#[derive(Clone, Copy)]
pub(super) struct Follower {
    /// When it was last heard from.
    pub heard_at: Time,
    /// The last heartbeat round that it has answered.
    pub round: u64,
    /// It knows the decisions up to here.
    pub decided: u64,
}

/// State that only a leader has.
pub(super) struct Leader {
    pub promises: Promises,
    /// The first slot without a proposal.
    pub next: u64,
    /// Proposals that are not decided yet.
    pub open: BTreeMap<u64, Proposal>,
    /// Earlier leaders may have completed commands up to here.
    pub recovered: u64,
    pub followers: BTreeMap<NodeId, Follower>,
    /// The last heartbeat round that was sent.
    pub round: u64,
    pub heartbeat_at: Time,
}

impl Leader {
    /// Whether a change of the members is proposed but not decided.
    pub(super) fn is_changing_members(&self) -> bool {
        let last = self.open.last_key_value();
        last.is_some_and(|(_, proposal)| matches!(proposal.value.payload, Payload::Configuration(_)))
    }

    /// A property of a member; `own` for the leader itself.
    pub(super) fn of<T>(&self, id: NodeId, own: T, property: impl Fn(&Follower) -> T) -> T {
        self.followers.get(&id).map_or(own, property)
    }
}

impl<M: StateMachine> Paxos<M> {
    /// Phase 1 is complete.
    pub(super) fn become_leader(&mut self) {
        let Role::Candidate(promises) = std::mem::replace(&mut self.role, Role::Follower) else { return };
        let decided = self.learner.decided();
        let follower = Follower { heard_at: self.now, round: 0, decided: 0 };
        self.role = Role::Leader(Leader {
            next: decided + 1,
            open: BTreeMap::new(),
            recovered: promises.last_reported().unwrap_or(0).max(decided),
            followers: self.others().map(|id| (id, follower)).collect(),
            round: 0,
            heartbeat_at: self.now.plus_micros(self.config.timing.heartbeat_us),
            promises,
        });
        self.leader = Some(self.config.id);
        self.fail_transfer("this member was elected again");
        self.broadcast_heartbeat();
    }

    /// Stops to lead, or to try so. Commands that were proposed may still be decided, so their clients wait; everything
    /// else certainly did not happen.
    pub(super) fn step_down(&mut self) {
        self.leader = None;
        self.heard_at = None;
        self.reject_waiting_change();
        if let Role::Leader(_) = std::mem::replace(&mut self.role, Role::Follower) {
            self.choose_election_timeout();
            for id in self.reads.clear().into_iter().chain(self.requests.clear_queue()) {
                self.reply(id, Response::Rejected(Rejection::NotLeader { leader: None }));
            }
            if let Some(id) = self.changed.take() {
                self.reply(id, Response::Changed);
            }
        }
    }

    pub(super) fn lead(&mut self) {
        let Role::Leader(leader) = &mut self.role else { return };
        let heard_at = self.quorum.agreed(|id| leader.of(id, self.now, |follower| follower.heard_at));
        if self.now.micros_since(heard_at) >= self.config.timing.election_max_us {
            // Another member may lead by now, and clients should look for it.
            return self.step_down();
        }
        if leader.heartbeat_at <= self.now {
            leader.heartbeat_at = self.now.plus_micros(self.config.timing.heartbeat_us);
            self.forget_removed();
            self.broadcast_heartbeat();
            self.repeat_messages();
            self.keep_open();
        }
    }

    /// Sends a heartbeat round to all members.
    pub(super) fn broadcast_heartbeat(&mut self) {
        let decided = self.learner.decided();
        let open = self.open_from();
        let Role::Leader(leader) = &mut self.role else { return };
        leader.round += 1;
        let message = Message::Heartbeat { ballot: leader.promises.ballot, round: leader.round, decided, open };
        for to in leader.followers.keys() {
            self.outbox.send(*to, message.clone());
        }
    }

    /// Repeats messages that were probably lost: proposals without enough votes, and requests for a promise, which another
    /// configuration may need.
    fn repeat_messages(&mut self) {
        let now = self.now;
        let timeout_us = 2 * self.config.timing.heartbeat_us;
        let Role::Leader(leader) = &mut self.role else { return };
        let ballot = leader.promises.ballot;
        let unpromised = leader.followers.keys().filter(|id| !leader.promises.has(**id));
        unpromised.for_each(|to| self.outbox.send(*to, Message::Prepare { ballot }));
        let mut missing: BTreeMap<NodeId, Vec<(u64, Value)>> = BTreeMap::new();
        for (slot, proposal) in leader.open.iter_mut().filter(|(_, open)| now.micros_since(open.sent_at) >= timeout_us)
        {
            proposal.sent_at = now;
            for to in leader.followers.keys().filter(|id| !proposal.accepted_by.contains(id)) {
                missing.entry(*to).or_default().push((*slot, proposal.value.clone()));
            }
        }
        for (to, proposals) in missing {
            self.accept_messages(&proposals).into_iter().for_each(|message| self.outbox.send(to, message));
        }
    }

    pub(super) fn on_heartbeat(&mut self, from: NodeId, ballot: Ballot, round: u64, decided: u64, open: Option<u64>) {
        if ballot < self.acceptor.promised() {
            return self.outbox.send(from, Message::Rejected { promised: self.acceptor.promised() });
        }
        self.follow(from, ballot, decided);
        if let Some(first) = open {
            self.on_open(ballot, first);
        }
        let known = self.learner.decided();
        let proposed = self.last_direct_proposal();
        self.catch_up(from, decided);
        self.outbox.send(from, Message::Heard { ballot, round, decided: known, proposed });
    }

    pub(super) fn on_heard(&mut self, from: NodeId, ballot: Ballot, round: u64, decided: u64, proposed: u64) {
        let now = self.now;
        let Role::Leader(leader) = &mut self.role else { return };
        if ballot == leader.promises.ballot
            && let Some(follower) = leader.followers.get_mut(&from)
        {
            let round = follower.round.max(round);
            let decided = follower.decided.max(decided);
            *follower = Follower { heard_at: now, round, decided };
            // A follower that knows of other members has left the open ballot, and only reports its decisions.
            self.fast.last_reported = self.fast.last_reported.max(proposed).max(decided);
            self.catch_up(from, decided);
        }
    }
}
