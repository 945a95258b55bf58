//! Fast Paxos (Lamport, 2006): every member proposes directly to the acceptors.
//!
//! A leader that has completed phase 1 allows this from one slot on (the "any" message of the paper), instead of proposing values
//! itself. Acceptors accept the first value that they receive for a slot, and inform all members. So a command is decided two
//! message delays after it has reached its node, wherever the leader is. That needs a larger quorum: three of three, or four
//! of five.
//!
//! Two members may propose for the same slot. The leader completes such slots. The member whose value was not chosen
//! proposes it for a later slot.
//!
//! A ballot that is open to all members can't be closed, only replaced by a greater one, in which the leader proposes alone.
//! There are two reasons for that:
//!
//! - Too few members answer for a fast quorum.
//! - The members change. The slots of an open ballot all have the same members: it begins when everything before is decided,
//!   and a change is only proposed in another ballot. So all members count votes in the same way.
//!
//! Collisions of Fast Paxos: members have proposed different values for a slot, or some acceptors have received none.
//!
//! The votes in an open ballot show its leader what it would learn in phase 1 of the next one: an acceptor that has voted
//! does not vote in a lesser ballot any more. So the leader proposes a value as in a classic round at once (coordinated recovery,
//! *Fast Paxos*, 3.2). In the order of ballots such a proposal is between the open ballot and the next one.

use std::collections::BTreeMap;
use std::ops::Range;

use rashomon_core::NodeId;
use rashomon_server::{Change, Payload, Rejection, RequestId, Response, StateMachine};

use crate::leader::Proposal;
use crate::storage::Record;
use crate::{Ballot, Bug, Message, Paxos, Quorum, Role, Value, Vote};

/// State that only Fast Paxos needs.
#[derive(Default)]
pub(super) struct Fast {
    /// The last ballot in which every member may propose, and the first slot for that.
    open: Option<(Ballot, u64)>,
    /// The last vote of each acceptor, by slot.
    pub votes: BTreeMap<u64, BTreeMap<NodeId, Vote>>,
    /// The last slot for which another member has reported a proposal or a decision.
    pub last_reported: u64,
    /// The last slot with a proposal at the previous heartbeat.
    pub late_until: u64,
    /// A change of the members that waits for a ballot in which only the leader proposes.
    change: Option<(RequestId, Change)>,
}

impl Fast {
    /// These slots are decided.
    pub(super) fn forget_until(&mut self, slot: u64) {
        while self.votes.first_key_value().is_some_and(|(first, _)| *first <= slot) {
            self.votes.pop_first();
        }
    }

    fn enter(&mut self, ballot: Ballot, first: u64) {
        if self.open != Some((ballot, first)) {
            let votes = std::mem::take(&mut self.votes);
            *self = Self { open: Some((ballot, first)), votes, ..Self::default() };
        }
    }
}

impl<M: StateMachine> Paxos<M> {
    /// The first slot for which every member may propose, if the current ballot allows that. It does no more if the members
    /// have changed since: another leader has done that.
    pub(super) fn open_from(&self) -> Option<u64> {
        let (ballot, first) = self.fast.open?;
        (ballot == self.acceptor.promised() && first > self.configured_at).then_some(first)
    }

    /// Whether this member leads an open ballot, but another leader has changed the members.
    pub(super) fn is_replaced(&self) -> bool {
        let is_current = self.fast.open.is_some_and(|(ballot, _)| ballot == self.acceptor.promised());
        matches!(self.role, Role::Leader(_)) && is_current && self.open_from().is_none()
    }

    /// Whether a fast quorum takes part in this leader's ballot, and has answered lately.
    fn has_fast_quorum(&self) -> bool {
        let Role::Leader(leader) = &self.role else { return false };
        let heard_at = |id| leader.of(id, self.now, |follower| follower.heard_at);
        let is_active = |id| self.now.micros_since(heard_at(id)) < self.config.timing.election_min_us;
        self.quorum.reached_fast(|id| leader.promises.has(id) && is_active(id))
    }

    /// Whether the leader holds commands back until everything is decided that was proposed before.
    pub(super) fn is_opening(&self) -> bool {
        let may_open = || self.configuration.is_voter(self.config.id) && !self.requests.has_change();
        self.config.fast && (self.fast.change.is_some() || may_open() && self.has_fast_quorum())
    }

    /// Allows all members to propose once everything is decided that was proposed before. A change of the members that waits
    /// for this moment comes first.
    pub(super) fn open_when_decided(&mut self) {
        let next = self.learner.decided() + 1;
        let Role::Leader(leader) = &self.role else { return };
        if !self.is_opening() || self.open_from().is_some() || leader.next != next || self.requests.wait_for(next) {
            return;
        }
        let is_reported = leader.promises.last_reported().is_some_and(|last| last >= next);
        if is_reported || !leader.promises.cover(next, &self.quorum) {
            return;
        }
        let ballot = leader.promises.ballot;
        match self.fast.change.take() {
            Some((id, change)) => match self.configuration.after(change) {
                Ok(members) => self.enqueue(id, Payload::Configuration(members)),
                Err(reason) => self.reply(id, Response::Rejected(Rejection::ChangeImpossible { change, reason })),
            },
            None => {
                self.fast.enter(ballot, next);
                self.broadcast_heartbeat();
            }
        }
    }

    /// Starts a ballot in which only this leader proposes, to change the members there.
    pub(super) fn change_alone(&mut self, id: RequestId, change: Change) {
        self.prepare();
        self.fast.change = Some((id, change));
    }

    /// With every heartbeat, the leader of an open ballot completes late slots, or gives up the ballot if it has no fast
    /// quorum.
    pub(super) fn keep_open(&mut self) {
        match self.open_from() {
            Some(first) if self.has_fast_quorum() => self.complete_late_slots(first),
            Some(_) => self.prepare(),
            None => {}
        }
    }

    /// The leader allows all members to propose from this slot on. This belongs to phase 2a, so it is also a promise.
    pub(super) fn on_open(&mut self, ballot: Ballot, first: u64) {
        if ballot > self.acceptor.promised() && self.acceptor.promise(ballot).is_ok() {
            self.write(&Record::Promised(ballot));
        }
        self.fast.enter(ballot, first);
    }

    /// Sends commands of clients directly to the acceptors.
    pub(super) fn propose_directly(&mut self) {
        let Some(first) = self.open_from() else { return self.reject_commands() };
        let ballot = self.acceptor.promised();
        while self.requests.count_proposed() < self.config.limits.open_requests {
            let slot = first.max(self.last_direct_proposal() + 1);
            let Some(value) = self.requests.take_next(slot) else { return };
            self.broadcast(&Message::Propose { ballot, slot, value });
        }
    }

    /// Only the leader can propose the commands that this member has not proposed yet.
    fn reject_commands(&mut self) {
        if matches!(self.role, Role::Leader(_)) {
            return;
        }
        let leader = self.leader;
        for id in self.requests.clear_queue() {
            self.reply(id, Response::Rejected(Rejection::NotLeader { leader }));
        }
    }

    /// No change of the members can follow in this ballot.
    pub(super) fn reject_waiting_change(&mut self) {
        if let Some((id, _)) = self.fast.change.take() {
            self.reply(id, Response::Rejected(Rejection::NotLeader { leader: None }));
        }
    }

    /// The last slot for which this member knows a proposal; 0 if only the leader proposes.
    pub(super) fn last_direct_proposal(&self) -> u64 {
        if self.open_from().is_none() {
            return 0;
        }
        let voted = self.fast.votes.last_key_value().map_or(0, |(slot, _)| *slot);
        let recovered = if let Role::Leader(leader) = &self.role { leader.recovered } else { 0 };
        let known = self.learner.decided().max(self.acceptor.last_slot()).max(self.requests.last_proposed());
        known.max(voted).max(recovered).max(self.fast.last_reported)
    }

    /// A member proposes a value directly. An acceptor that has already voted repeats its vote.
    pub(super) fn on_propose(&mut self, from: NodeId, ballot: Ballot, slot: u64, value: Value) {
        let is_open = self.open_from().is_some_and(|first| first <= slot) && ballot == self.acceptor.promised();
        if !is_open || slot <= self.learner.decided() {
            return;
        }
        if self.acceptor.accept_first(ballot, slot, value.clone()) {
            self.write(&Record::AcceptedFirst { ballot, slot, value });
            self.publish_votes(slot..slot + 1);
        } else if let Some(vote) = self.acceptor.vote(slot).cloned() {
            self.outbox.send_when_durable(from, Message::Voted { slot, vote });
        }
    }

    /// Informs all members of the own votes, if they can learn from them.
    pub(super) fn publish_votes(&mut self, slots: Range<u64>) {
        let Some(first) = self.open_from() else { return };
        let to = self.everyone();
        for slot in slots.start.max(first)..slots.end {
            let Some(vote) = self.acceptor.vote(slot).cloned() else { continue };
            to.iter().for_each(|to| self.outbox.send_when_durable(*to, Message::Voted { slot, vote: vote.clone() }));
        }
    }

    /// An acceptor has voted.
    pub(super) fn on_voted(&mut self, from: NodeId, slot: u64, vote: Vote) {
        if slot <= self.learner.decided() {
            return;
        }
        let votes = self.fast.votes.entry(slot).or_default();
        if votes.get(&from).is_none_or(|last| last.order() < vote.order()) {
            votes.insert(from, vote);
        }
        self.resolve(slot, false);
    }

    /// Decides everything that this member knows to be chosen, in the order of the slots.
    pub(super) fn learn_chosen(&mut self) {
        self.decide_accepted();
        while let Some(value) = self.chosen_directly() {
            self.decide(value);
            self.decide_accepted();
        }
    }

    /// The value of the next slot, if a fast quorum has accepted it, or a quorum from the leader.
    fn chosen_directly(&self) -> Option<Value> {
        let next = self.learner.decided() + 1;
        let ballot = self.acceptor.promised();
        self.open_from().filter(|first| *first <= next)?;
        let votes = self.fast.votes.get(&next)?;
        let has_same = |vote: &Vote, id: NodeId| votes.get(&id) == Some(vote);
        let is_chosen = |vote: &&Vote| match vote.fast {
            true => self.quorum.reached_fast(|id| has_same(vote, id)),
            false => self.quorum.reached(|id| has_same(vote, id)),
        };
        let mut votes_now = votes.values().filter(|vote| vote.ballot == ballot);
        votes_now.find(is_chosen).map(|vote| vote.value.clone())
    }
}

/// The value that a fast quorum has chosen or still can choose, if there is one. `votes` are those that `reporters` voters
/// have in the ballot; some may have none. If the reporters are a quorum, this is true for at most one value (*Fast
/// Paxos*, 2.2, observation 4).
fn possible_choice<'a>(
    votes: &[(NodeId, &'a Vote)],
    reporters: usize,
    quorum: &Quorum,
    bug: Option<Bug>,
) -> Option<&'a Value> {
    let is_for = |id: NodeId, value: &Value| votes.iter().any(|(from, vote)| *from == id && vote.value == *value);
    let may_be_chosen = |value: &&Value| quorum.may_choose(quorum.count(|id| is_for(id, value)), reporters);
    votes.iter().map(|(_, vote)| &vote.value).find(may_be_chosen).filter(|_| bug != Some(Bug::AnyValueAfterCollision))
}

/// **The value rule of Fast Paxos** (2.2): the one value that may be chosen, or else any for which an acceptor has voted.
pub(super) fn value_after_votes(
    slot: u64,
    votes: &[(NodeId, &Vote)],
    reporters: usize,
    quorum: &Quorum,
    bug: Option<Bug>,
) -> Option<Value> {
    // Each slot prefers other commands, so that no member always loses.
    let preference = |value: &&Value| (**value != Value::NOOP, value.id.rotate_left((slot % 64) as u32));
    let any = || votes.iter().map(|(_, vote)| &vote.value).max_by_key(preference);
    possible_choice(votes, reporters, quorum, bug).or_else(any).cloned()
}

impl<M: StateMachine> Paxos<M> {
    /// Proposes a value for a slot if no fast quorum can choose one any more, or if it takes too long. Returns whether this
    /// leader has proposed one.
    pub(super) fn resolve(&mut self, slot: u64, is_late: bool) -> bool {
        let is_open = self.open_from().is_some_and(|first| first <= slot);
        let Role::Leader(leader) = &mut self.role else { return false };
        if leader.open.contains_key(&slot) {
            return true;
        }
        let ballot = leader.promises.ballot;
        let votes = self.fast.votes.get(&slot).into_iter().flatten();
        let votes = votes.filter(|(_, vote)| vote.ballot == ballot).map(|(id, vote)| (*id, vote)).collect::<Vec<_>>();
        let has_voted = |id: NodeId| votes.iter().any(|(from, _)| *from == id);
        if !is_open || !self.quorum.reached(has_voted) {
            return false;
        }
        let reporters = self.quorum.count(has_voted);
        let bug = self.config.bug;
        if !is_late && possible_choice(&votes, reporters, &self.quorum, bug).is_some() {
            return false;
        }
        let Some(value) = value_after_votes(slot, &votes, reporters, &self.quorum, bug) else { return false };
        leader.open.insert(slot, Proposal::new(value.clone(), self.now));
        for message in self.accept_messages(&[(slot, value)]) {
            self.broadcast(&message);
        }
        true
    }

    /// Completes slots that had a proposal at the previous heartbeat and are still open: a message was lost, or a member has
    /// failed. If too few votes are known, acceptors without a vote get a value, and the others repeat their votes.
    pub(super) fn complete_late_slots(&mut self, first: u64) {
        let ballot = self.acceptor.promised();
        for slot in first.max(self.learner.decided() + 1)..=self.fast.late_until {
            if !self.resolve(slot, true) {
                let known = self.fast.votes.get(&slot).and_then(|votes| votes.values().next());
                let value = known.map_or(Value::NOOP, |vote| vote.value.clone());
                self.broadcast(&Message::Propose { ballot, slot, value });
            }
        }
        self.fast.late_until = self.last_direct_proposal();
    }
}
