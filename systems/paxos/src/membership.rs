//! Changes of the members, through the log.
//!
//! The configuration in one slot determines the voters of the slots after it (Lamport, Malkhi and Zhou, *Reconfiguring a State
//! Machine*, 2010). So a leader proposes nothing after a new configuration until that is decided. Then it needs a quorum of
//! the new members, which must also have answered phase 1: a predecessor may have known the change, and asked them alone.
//!
//! The client is answered when a quorum of the new members knows the change. From then on the old ones are not needed, and
//! can be stopped.

use rashomon_core::NodeId;
use rashomon_server::{Change, Configuration, Payload, Rejection, RequestId, Response, StateMachine};

use crate::config::Quorum;
use crate::leader::Follower;
use crate::{Message, Paxos, Role};

impl<M: StateMachine> Paxos<M> {
    /// Handles a client's request to change the members.
    pub(super) fn change_membership(&mut self, id: RequestId, change: Change) {
        match self.next_configuration(change) {
            Ok(_) if self.open_from().is_some() => self.change_alone(id, change),
            Ok(next) => self.enqueue(id, Payload::Configuration(next)),
            Err(rejection) => self.reply(id, Response::Rejected(rejection)),
        }
    }

    /// The configuration after `change`, if the change may start now.
    fn next_configuration(&self, change: Change) -> Result<Configuration, Rejection> {
        let Role::Leader(leader) = &self.role else { return Err(Rejection::NotLeader { leader: self.leader }) };
        // Earlier leaders may have proposed a change, too.
        let is_recovering = self.learner.decided() < leader.recovered;
        if self.requests.has_change() || is_recovering || leader.is_changing_members() || self.changed.is_some() {
            return Err(Rejection::ChangeInProgress);
        }
        let next = self.configuration.after(change);
        let next = next.map_err(|reason| Rejection::ChangeImpossible { change, reason })?;
        if let Change::Promote(learner) = change
            && let Some(follower) = leader.followers.get(&learner)
        {
            // A voter that lacks much could not help to decide.
            let heard = self.now.micros_since(follower.heard_at) < self.config.timing.election_min_us;
            let missing = self.learner.decided().saturating_sub(follower.decided);
            if !heard || missing > self.config.limits.append_entries as u64 {
                return Err(Rejection::LearnerBehind { learner, missing, heard });
            }
        }
        Ok(next)
    }

    /// Another configuration is decided, in this slot.
    pub(super) fn adopt(&mut self, configuration: Configuration, slot: u64) {
        self.quorum = Quorum::of(&configuration, self.config.bug);
        self.configuration = configuration;
        self.configured_at = slot;
        // Changes that were not proposed yet are meant for the earlier members.
        for id in self.requests.clear_changes() {
            self.reply(id, Response::Rejected(Rejection::ChangeInProgress));
        }
        if self.is_replaced() {
            self.step_down();
        }
        let now = self.now;
        let others = self.others().collect::<Vec<_>>();
        match &mut self.role {
            Role::Leader(leader) => {
                for id in others {
                    leader.followers.entry(id).or_insert(Follower { heard_at: now, round: 0, decided: 0 });
                }
                // Members that were removed are still informed.
                self.broadcast_heartbeat();
            }
            Role::Candidate(_) | Role::Canvassing(_) if !self.configuration.is_voter(self.config.id) => {
                self.step_down()
            }
            Role::Candidate(promises) => {
                let ballot = promises.ballot;
                let unasked = others.iter().filter(|id| !promises.has(**id));
                unasked.for_each(|to| self.outbox.send(*to, Message::Prepare { ballot }));
            }
            Role::Canvassing(_) | Role::Follower => {}
        }
    }

    /// Forgets removed members when they know of it, or do not answer.
    pub(super) fn forget_removed(&mut self) {
        let now = self.now;
        let silent_us = self.config.timing.election_max_us;
        let Role::Leader(leader) = &mut self.role else { return };
        leader.followers.retain(|id, follower| {
            let knows_change =
                follower.decided >= self.configured_at || now.micros_since(follower.heard_at) >= silent_us;
            self.configuration.contains(*id) || !knows_change
        });
    }

    /// Completes a change when a quorum of the new members knows it. A leader that was removed transfers the leadership then.
    pub(super) fn settle_change(&mut self) {
        let is_member = self.configuration.is_voter(self.config.id);
        let Role::Leader(leader) = &self.role else { return };
        if is_member && self.changed.is_none() {
            return;
        }
        let own = self.learner.decided();
        if self.quorum.agreed(|id| leader.of(id, own, |follower| follower.decided)) < self.configured_at {
            return;
        }
        let successor = self.configuration.voters().iter().max_by_key(|id| leader.of(**id, 0, |member| member.decided));
        let successor = successor.copied();
        if let Some(id) = self.changed.take() {
            self.reply(id, Response::Changed);
        }
        if !is_member {
            self.hand_over(successor);
        }
    }

    /// The others no longer send their decisions to this member, so commands that are still open have an unknown outcome.
    fn hand_over(&mut self, successor: Option<NodeId>) {
        if let Some(to) = successor {
            self.outbox.send(to, Message::TakeOver);
        }
        self.fail_transfer("this member was removed");
        self.step_down();
        for id in self.requests.take_proposed_until(u64::MAX) {
            self.reply(id, Response::Unknown);
        }
    }
}
