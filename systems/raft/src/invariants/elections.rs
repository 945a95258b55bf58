//! What elections must not do to a lease, and why they fail.

use super::{Checked, Invariants, Violation};
use crate::{Body, Message, Raft};
use rashomon_core::NodeId;
use rashomon_server::StateMachine;

/// More requests than this without a yes are no accident.
const MANY: u64 = 10;

/// The requests since the last yes, and the term of the first one.
#[derive(Default)]
pub(super) struct Elections {
    pre_votes: Option<(u64, u64)>,
    votes: Option<(u64, u64)>,
}

impl Elections {
    pub(super) fn sent(&mut self, Message { term, body }: &Message) {
        match body {
            Body::RequestPreVote { .. } => self.pre_votes.get_or_insert((0, *term)).0 += 1,
            Body::RequestVote { .. } => self.votes.get_or_insert((0, *term)).0 += 1,
            Body::PreVote { granted: true, .. } => self.pre_votes = None,
            Body::Vote { granted: true } => self.votes = None,
            // There is a leader, so the members are right to refuse.
            Body::Heartbeat { .. } => *self = Self::default(),
            _ => {}
        }
    }
}

impl<M: StateMachine> Invariants<M> {
    /// Why no leader is elected, if the votes show it.
    #[must_use]
    pub fn no_leader_reason(&self) -> Option<String> {
        [("vote", self.elections.votes), ("pre-vote", self.elections.pre_votes)].into_iter().find_map(
            |(what, counts)| {
                let (requests, term) = counts.filter(|(requests, _)| *requests > MANY)?;
                Some(format!("no member has granted a {what} since term {term}, in spite of {requests} requests"))
            },
        )
    }

    /// A lease relies on followers that ignore candidates until it ends, even if they restart.
    pub(super) fn check_silence(&mut self, node: NodeId, raft: &Raft<M>) -> Checked {
        if !raft.config.lease_reads || !raft.started {
            return Ok(());
        }
        let member = self.member(node);
        let term = raft.hard.term;
        if raft.leader.is_some_and(|leader| leader != node) {
            member.heard = raft.heard_at.map(|at| (term, at));
        }
        let has_promised = member
            .heard
            .is_some_and(|(then, at)| then == term && raft.now.micros_since(at) < raft.config.timing.lease_us);
        if has_promised && !raft.has_recent_leader() { Err(Violation::LeasePromised { node, term }) } else { Ok(()) }
    }

    /// A leader that would answer a read from its lease must not have a successor that commits (thesis 6.4.1).
    pub(super) fn check_lease(&self, leader: NodeId, raft: &Raft<M>) -> Checked {
        let term = raft.hard.term;
        let has_successor = || self.leaders.last_key_value().is_some_and(|(newest, _)| *newest > term);
        if raft.has_lease()
            && has_successor()
            && raft.has_committed_in_its_term()
            && let Some(at) = self.ledger.last_committed().filter(|at| at.term > term)
        {
            return Err(Violation::LeaseKept { leader, term, later: at.term });
        }
        Ok(())
    }

    /// What a follower acknowledged in an earlier term says nothing about this leader's log. It rarely completes a majority.
    pub(super) fn check_counts(&self, leader: NodeId, raft: &Raft<M>) -> Checked {
        let crate::Role::Leader(role) = &raft.role else { return Ok(()) };
        for (&follower, progress) in role.progress.iter().filter(|(_, progress)| progress.matched > 0) {
            let Some(member) = self.members.get(usize::from(follower.0) - 1) else { continue };
            if member.durable.term() < raft.hard.term {
                return Err(Violation::CountedEarlierTerm { leader, follower, term: raft.hard.term });
            }
            if progress.matched > raft.commit_index
                && member.durable.term() == raft.hard.term
                && let Some(at) = raft.log.position(progress.matched).filter(|at| !member.durable.log.may_hold(*at))
            {
                return Err(Violation::Counted { leader, follower, at });
            }
        }
        Ok(())
    }
}
