//! Changes of the cluster's members, one at a time (thesis, chapter 4).
//!
//! A configuration is an entry of the log. A member uses the newest configuration in its log as soon as the entry is
//! there, committed or not, and returns to the previous one if the entry is removed again. A leader starts a change
//! only when the last one is committed and it has committed an entry of its own term. Without the second rule, two
//! leaders can change the same configuration into two whose majorities do not overlap (Ongaro, "bug in single-server
//! membership changes", raft-dev, 2015).
//!
//! There is no joint consensus (thesis 4.3). It could replace several members in one step, but every decision would
//! need a second kind of majority. Replacing members one by one only takes more steps, and can be checked with one
//! configuration at a time.
//!
//! Members accept messages from any sender (4.1): a node that is being added does not know the cluster yet, and a voter
//! may not know yet that a candidate, or the voter itself, was promoted. The configuration only decides whose votes and
//! acknowledgements make a majority. Removed members do no harm: they do not start elections once they know that their
//! removal is committed. Until then pre-votes and the followers of the leader stop them (4.2.3). A removed leader keeps
//! leading, without counting itself, until the others hold the change (4.2.2). Then it asks one of them to take over.

use crate::progress::{Progress, ProgressState};
use crate::quorum::Quorum;
use crate::{Body, Bug, Entry, Message, Raft, Role};
use rashomon_core::NodeId;
use rashomon_server::{Change, Configuration, Payload, Rejection, RequestId, Response, StateMachine};

impl<M: StateMachine> Raft<M> {
    /// Handles a client's request to change the members.
    pub(super) fn change_membership(&mut self, id: RequestId, change: Change) {
        match self.next_configuration(change) {
            Ok(next) => {
                self.log.push(Entry { term: self.hard.term, payload: Payload::Configuration(next) });
                self.requests.open_command(id, self.log.last());
                self.follow_configuration();
            }
            Err(rejection) => self.outbox.reply(id, Response::Rejected(rejection)),
        }
    }

    /// The configuration after `change`, if the change may start now.
    fn next_configuration(&self, change: Change) -> Result<Configuration, Rejection> {
        // Until then, an uncommitted change of an earlier leader may still win and form a second majority.
        if !self.has_committed_in_its_term() && !self.has(Bug::ChangeBeforeFirstCommit) {
            return Err(Rejection::NotYetCommittedInTerm);
        }
        // The majorities of two configurations only overlap if they differ by one member.
        if self.log.configuration().0 > self.commit_index && !self.has(Bug::OverlappingChanges) {
            return Err(Rejection::ChangeInProgress);
        }
        let mut next =
            self.configuration.after(change).map_err(|reason| Rejection::ChangeImpossible { change, reason })?;
        match change {
            Change::Promote(learner) if !self.has(Bug::PromoteLaggingLearner) => self.check_caught_up(learner)?,
            Change::Remove(_) if self.has(Bug::PromoteOnRemoval) => next = next.with_all_promoted(),
            Change::Promote(_) | Change::Remove(_) | Change::AddLearner(_) => {}
        }
        Ok(next)
    }

    /// A voter that lacks much of the log would delay commits until it has caught up (thesis 4.2.1). So the committed
    /// entries that a learner lacks must fit one append.
    fn check_caught_up(&self, learner: NodeId) -> Result<(), Rejection> {
        let Role::Leader(leader) = &self.role else { return Ok(()) };
        let Some(progress) = leader.progress.get(&learner) else { return Ok(()) };
        let heard = self.now.micros_since(progress.heard_at) < self.config.timing.election_min_us;
        let missing = self.commit_index.saturating_sub(progress.matched);
        let caught_up = missing <= self.config.limits.append_entries as u64;
        match progress.state {
            ProgressState::Replicate { .. } if heard && caught_up => Ok(()),
            ProgressState::Replicate { .. } | ProgressState::Probe { .. } | ProgressState::Snapshot { .. } => {
                Err(Rejection::LearnerBehind { learner, missing, heard })
            }
        }
    }

    /// Adopts the newest configuration in the log. Must be called whenever one may have been added or removed.
    pub(super) fn follow_configuration(&mut self) {
        let (_, configuration) = match self.has(Bug::ConfigureWhenApplied) {
            true => self.log.configuration_at(self.applied_index),
            false => self.log.configuration(),
        };
        if *configuration == self.configuration {
            return;
        }
        self.configuration = configuration.clone();
        self.quorum = Quorum::of(&self.configuration, self.config.bug);
        let Role::Leader(leader) = &mut self.role else { return };
        if self.config.bug == Some(Bug::RemovedLeaderCountsItself) {
            self.quorum.count_also(self.config.id);
        }
        // Removed members still receive entries, so that they learn of their removal.
        for id in self.configuration.others(self.config.id) {
            leader.progress.entry(id).or_insert_with(|| Progress::new(self.log.last_index() + 1, self.now));
        }
    }

    /// Whether this member may start elections. A member whose removal is in its log, but perhaps not committed, still
    /// starts elections without counting itself: the others may need it, since they can't elect a member with a shorter
    /// log (thesis 4.2.2).
    pub(super) fn may_start_election(&self) -> bool {
        let since = self.log.configuration().0;
        let removal_is_open = || self.log.configuration_at(since - 1).1.is_voter(self.config.id);
        self.configuration.is_voter(self.config.id) || since > self.commit_index && removal_is_open()
    }

    /// A configuration is committed, and was applied by this member.
    pub(super) fn settle_configuration(&mut self) {
        if self.has(Bug::ConfigureWhenApplied) {
            self.follow_configuration();
        }
        if self.applied_index < self.log.configuration().0 {
            return;
        }
        self.drop_removed();
        if self.is_leader() && !self.configuration.is_voter(self.config.id) {
            self.hand_over_after_removal();
        }
    }

    /// Once a removal is committed, the removed member is informed by a last heartbeat if it holds the entry. Then the
    /// leader drops it. It also drops removed members that do not respond.
    pub(super) fn drop_removed(&mut self) {
        let Role::Leader(leader) = &mut self.role else { return };
        let since = self.log.configuration().0;
        if since > self.commit_index {
            return;
        }
        let leaves = |(id, progress): &(&NodeId, &Progress)| {
            let done = progress.matched >= since
                || self.now.micros_since(progress.heard_at) >= self.config.timing.election_max_us;
            done && !self.configuration.contains(**id)
        };
        let known_commit = |(id, progress): (&NodeId, &Progress)| (*id, progress.matched.min(self.commit_index));
        let leaving = leader.progress.iter().filter(leaves).map(known_commit).collect::<Vec<_>>();
        let round = leader.round;
        for (to, commit) in leaving {
            leader.progress.remove(&to);
            self.outbox.send(to, Message { term: self.hard.term, body: Body::Heartbeat { commit, round } });
        }
    }

    /// A removed leader transfers the leadership to the voter with the most complete log. Clients that still wait get an unknown
    /// outcome: their commands may be in that log, and this member will not learn of it.
    fn hand_over_after_removal(&mut self) {
        let Role::Leader(leader) = &self.role else { return };
        let best = self.configuration.voters().iter().max_by_key(|id| leader.matched(**id)).copied();
        if let Some(to) = best {
            self.send(to, Body::TimeoutNow);
        }
        self.fail_transfer("this member was removed");
        self.step_down();
        while let Some((id, _)) = self.requests.close_command_until(u64::MAX) {
            self.outbox.reply(id, Response::Unknown);
        }
    }
}
