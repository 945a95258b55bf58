//! The two phases of Paxos: how acceptors and proposers react to each other's messages.
//!
//! A stable leader has completed phase 1 for all slots to come, so a command only needs phase 2 (*Paxos Made Simple*,
//! section 3).

use rashomon_core::NodeId;
use rashomon_server::StateMachine;

use crate::leader::Proposal;
use crate::promises::Promises;
use crate::storage::Record;
use crate::{Ballot, Bug, Message, Paxos, Role, Value, Vote};

impl<M: StateMachine> Paxos<M> {
    /// Phase 1a: asks all acceptors for a promise. The own promise is durable before the others hear of the ballot, so no
    /// later incarnation of this member uses it again.
    pub(super) fn prepare(&mut self) {
        let ballot = self.next_ballot();
        self.step_down();
        self.choose_election_timeout();
        self.role = Role::Candidate(Promises::new(ballot, self.config.bug));
        self.on_prepare(self.config.id, ballot);
        for to in self.other_voters() {
            self.outbox.send_when_durable(to, Message::Prepare { ballot });
        }
        if self.has(Bug::SkipPhaseOne) {
            self.become_leader();
        }
    }

    /// Phase 1b: [the promise rule](crate::Acceptor::promise).
    pub(super) fn on_prepare(&mut self, from: NodeId, ballot: Ballot) {
        let before = self.acceptor.promised();
        if let Err(promised) = self.acceptor.promise(ballot) {
            return self.outbox.send(from, Message::Rejected { promised });
        }
        if ballot > before {
            self.write(&Record::Promised(ballot));
        }
        if ballot > before && from != self.config.id && self.leader != Some(from) {
            self.step_down();
            self.choose_election_timeout();
        }
        let (decided, votes) = self.report();
        self.outbox.send_when_durable(from, Message::Promise { ballot, decided, votes });
    }

    /// What this acceptor reports with a promise.
    fn report(&self) -> (u64, Vec<(u64, Vote)>) {
        // The votes for decided slots are dropped, so without this number the proposer would take them for free.
        let decided = if self.has(Bug::HideDecidedSlots) { 0 } else { self.learner.decided() };
        (decided, self.acceptor.votes().map(|(slot, vote)| (slot, vote.clone())).collect())
    }

    /// An acceptor has answered phase 1. Promises also count after the first quorum: another configuration may need them.
    pub(super) fn on_promise(&mut self, from: NodeId, ballot: Ballot, decided: u64, votes: Vec<(u64, Vote)>) {
        let counts_late = self.has(Bug::CountStalePromises);
        let promises = match &mut self.role {
            Role::Candidate(promises) => promises,
            Role::Leader(leader) => &mut leader.promises,
            Role::Follower | Role::Canvassing(_) => return,
        };
        if ballot != promises.ballot && !counts_late {
            return;
        }
        promises.add(from, decided, votes);
        if let Role::Leader(leader) = &mut self.role {
            leader.recovered = leader.recovered.max(decided).max(leader.promises.last_reported().unwrap_or(0));
            leader.promises.forget_before(leader.next);
        }
        self.lead_if_promised();
        self.catch_up(from, decided);
    }

    /// Leads as soon as phase 1 is complete for all slots that this member does not know to be decided.
    pub(super) fn lead_if_promised(&mut self) {
        if let Role::Candidate(promises) = &self.role
            && promises.cover(self.learner.decided() + 1, &self.quorum)
        {
            self.become_leader();
        }
    }

    /// Phase 2a: proposes values for all slots that may be proposed now.
    pub(super) fn propose(&mut self) {
        let proposals = std::iter::from_fn(|| self.next_proposal()).collect::<Vec<_>>();
        for message in self.accept_messages(&proposals) {
            self.broadcast(&message);
        }
    }

    /// Sends a message to all members, including this one.
    pub(super) fn broadcast(&mut self, message: &Message) {
        for to in self.everyone() {
            self.outbox.send(to, message.clone());
        }
    }

    /// The next proposal, if there is one: what acceptors have reported comes first, then the commands of clients. A change of
    /// the members waits until everything before it is decided, and nothing follows it until it is decided itself. So it is
    /// always certain who decides, and which members the change applies to.
    fn next_proposal(&mut self) -> Option<(u64, Value)> {
        let now = self.now;
        let limit = self.config.limits.open_requests;
        let ignores_votes = self.has(Bug::IgnoreReportedVotes);
        let skips_gaps = self.has(Bug::LeaveGaps);
        let trusts_quorum = self.has(Bug::NoPromisesFromNewMembers) || self.has(Bug::SkipPhaseOne);
        let is_open = self.open_from().is_some();
        let is_opening = self.is_opening();
        let Role::Leader(leader) = &mut self.role else { return None };
        if skips_gaps && let Some(reported) = leader.promises.first_reported() {
            leader.next = leader.next.max(reported);
        }
        let slot = leader.next;
        let may_propose = trusts_quorum || leader.promises.cover(slot, &self.quorum);
        if is_open || !may_propose || leader.is_changing_members() || leader.open.len() >= limit {
            return None;
        }
        let value = match leader.promises.value_for(slot, &self.quorum) {
            Some(_) if ignores_votes => Value::NOOP,
            Some(value) => value,
            None if self.requests.wait_for(slot) => Value::NOOP,
            None if is_opening => return None,
            None if self.requests.begins_with_change() && slot > self.learner.decided() + 1 => return None,
            None => self.requests.take_next(slot)?,
        };
        leader.open.insert(slot, Proposal::new(value.clone(), now));
        leader.next = slot + 1;
        Some((slot, value))
    }

    /// Messages with these proposals: consecutive slots in each, within the limits.
    pub(super) fn accept_messages(&self, mut proposals: &[(u64, Value)]) -> Vec<Message> {
        let Role::Leader(leader) = &self.role else { return Vec::new() };
        let ballot = leader.promises.ballot;
        let decided = self.learner.decided();
        let limits = &self.config.limits;
        let mut messages = Vec::new();
        while let Some((first, _)) = proposals.first() {
            let consecutive = proposals.iter().zip(*first..).take_while(|((slot, _), next)| slot == next).count();
            let values = proposals[..consecutive].iter().map(|(_, value)| value);
            let fitting = Value::fitting(values, limits.append_bytes).min(limits.append_entries);
            let (now, later) = proposals.split_at(fitting);
            let values = now.iter().map(|(_, value)| value.clone()).collect();
            messages.push(Message::Accept { ballot, first: *first, values, decided });
            proposals = later;
        }
        messages
    }

    /// Phase 2b: [the accept rule](crate::Acceptor::accept). Slots that are decided need no vote any more: a proposer that
    /// has completed phase 1 can only propose the decided value there.
    pub(super) fn on_accept(&mut self, from: NodeId, ballot: Ballot, first: u64, values: Vec<Value>, decided: u64) {
        let last = (first + values.len() as u64).saturating_sub(1);
        let before = self.acceptor.promised();
        let open_from = first.max(self.learner.decided() + 1);
        let open = (first..).zip(values).skip_while(|(slot, _)| *slot < open_from).collect::<Vec<_>>();
        if let Err(promised) = self.acceptor.accept(ballot, open.iter().cloned()) {
            return self.outbox.send(from, Message::Rejected { promised });
        }
        let accepted = open_from..open_from + open.len() as u64;
        if !open.is_empty() || ballot > before {
            let values = open.into_iter().map(|(_, value)| value).collect();
            self.write(&Record::Accepted { ballot, first: open_from, values });
        }
        self.publish_votes(accepted);
        if from != self.config.id {
            self.follow(from, ballot, decided);
        }
        self.outbox.send_when_durable(from, Message::Accepted { ballot, first, last });
    }

    /// An acceptor has accepted proposals of this leader.
    pub(super) fn on_accepted(&mut self, from: NodeId, ballot: Ballot, first: u64, last: u64) {
        let Role::Leader(leader) = &mut self.role else { return };
        if first > last || ballot != leader.promises.ballot {
            return;
        }
        for proposal in leader.open.range_mut(first..=last).map(|(_, proposal)| proposal) {
            proposal.accepted_by.insert(from);
        }
    }

    /// An acceptor has promised a greater ballot to another proposer.
    pub(super) fn on_rejected(&mut self, promised: Ballot) {
        let is_news = promised >= self.next_ballot();
        self.rejected_by = self.rejected_by.max(promised);
        let own = match &self.role {
            Role::Candidate(promises) => promises.ballot,
            Role::Leader(leader) => leader.promises.ballot,
            Role::Canvassing(_) if is_news => return self.canvass(),
            Role::Follower | Role::Canvassing(_) => return,
        };
        if promised > own {
            self.step_down();
        }
    }
}
