//! The learner: how members learn the decided values, and apply them in the order of their slots.

use std::collections::VecDeque;

use rashomon_core::NodeId;
use rashomon_server::{Payload, Rejection, Response, StateMachine};
use serde::{Deserialize, Serialize};

use crate::storage::Record;
use crate::{Ballot, Bug, Paxos, Role};

/// The decisions for consecutive slots.
#[derive(Clone, Debug, Default)]
pub struct Learner {
    /// Decisions up to here are only in the snapshot.
    base: u64,
    values: VecDeque<Value>,
}

impl Learner {
    /// Knows nothing after a snapshot of the slots up to `base`.
    pub(super) fn after(base: u64) -> Self {
        Self { base, values: VecDeque::new() }
    }

    /// All slots up to here are decided, and this member knows the values.
    #[must_use]
    pub fn decided(&self) -> u64 {
        self.base + self.values.len() as u64
    }

    /// Adds the decision for the next slot, and returns the slot.
    pub(super) fn push(&mut self, value: Value) -> u64 {
        self.values.push_back(value);
        self.decided()
    }

    fn offset(&self, slot: u64) -> Option<usize> {
        let offset = usize::try_from(slot.checked_sub(self.base + 1)?).ok()?;
        (offset < self.values.len()).then_some(offset)
    }

    /// The decision for a slot, if it is still here.
    #[must_use]
    pub fn get(&self, slot: u64) -> Option<&Value> {
        self.values.get(self.offset(slot)?)
    }

    /// The decisions from `first` on, as many as fit into this many bytes; `None` if `first` is not here.
    pub(super) fn since(&self, first: u64, max_bytes: usize) -> Option<Vec<Value>> {
        let rest = self.values.range(self.offset(first)?..);
        Some(rest.clone().take(Value::fitting(rest, max_bytes)).cloned().collect())
    }

    /// Drops the decisions before `slot`, except for the last ones: at most `max_values`, with at most `max_bytes`.
    pub(super) fn keep_trailing(&mut self, slot: u64, max_values: u64, max_bytes: u64) {
        let mut bytes = 0;
        let mut forgotten = slot;
        while forgotten > slot.saturating_sub(max_values) {
            let Some(value) = self.get(forgotten) else { break };
            bytes += value.size() as u64;
            if bytes > max_bytes {
                break;
            }
            forgotten -= 1;
        }
        while self.base < forgotten && self.values.pop_front().is_some() {
            self.base += 1;
        }
    }
}

/// A value for one slot of the log.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Value {
    /// A random number that distinguishes equal commands of different clients; 0 for a no-op.
    pub id: u64,
    /// The content.
    pub payload: Payload,
}

impl Value {
    /// Fills a slot for which no value is needed.
    pub const NOOP: Self = Self { id: 0, payload: Payload::Noop };

    /// The size that counts towards limits in bytes.
    pub(super) fn size(&self) -> usize {
        match &self.payload {
            Payload::Noop => 16,
            Payload::Command(command) => 16 + command.len(),
            Payload::Configuration(_) => 64,
        }
    }

    /// The number of the first values that fit into this many bytes; at least 1.
    pub(super) fn fitting<'a>(values: impl IntoIterator<Item = &'a Self>, max_bytes: usize) -> usize {
        let mut bytes = 0;
        let fits = |value: &&Self| {
            bytes += value.size();
            bytes <= max_bytes
        };
        values.into_iter().take_while(fits).count().max(1)
    }
}

impl<M: StateMachine> Paxos<M> {
    /// A leader learns that a proposal is chosen when a quorum has accepted it (*Paxos Made Simple*, 2.3). Decisions are
    /// passed on in the order of their slots.
    pub(super) fn decide_accepted(&mut self) {
        while let Role::Leader(leader) = &mut self.role
            && let Some(proposal) = leader.open.get(&(self.learner.decided() + 1))
            && self.quorum.reached(|id| proposal.accepted_by.contains(&id))
            && let Some(proposal) = leader.open.remove(&(self.learner.decided() + 1))
        {
            self.decide(proposal.value);
        }
    }

    /// A follower learns from its own votes: a leader proposes one value for each slot in its ballot. It fetches what it
    /// has not accepted in that ballot.
    pub(super) fn learn_until(&mut self, from: NodeId, ballot: Ballot, decided: u64) {
        while self.learner.decided() < decided
            && let Some(vote) = self.acceptor.vote(self.learner.decided() + 1)
            // A vote from another ballot may be for a value that was not chosen.
            && (vote.ballot == ballot || self.has(Bug::LearnFromAnyBallot))
            && !vote.fast
        {
            let value = vote.value.clone();
            self.decide(value);
        }
        if self.has(Bug::ApplyOutOfOrder) && self.learner.decided() < decided {
            self.apply_around(decided);
        }
        self.reported = Some((from, ballot, decided));
    }

    /// The value of the next slot is decided.
    pub(super) fn decide(&mut self, value: Value) {
        let configuration = match &value.payload {
            Payload::Configuration(configuration) => Some(configuration.clone()),
            Payload::Noop | Payload::Command(_) => None,
        };
        // The disk only says up to where the own votes are decided. Other decisions are written themselves.
        let next = self.learner.decided() + 1;
        if self.has_proposed_other(next, &value) {
            self.step_down();
        }
        if self.acceptor.vote(next).is_none_or(|vote| vote.value != value) {
            self.mark_decided();
            self.write(&Record::Learned { first: next, values: vec![value.clone()] });
            self.marked = next;
        }
        let slot = self.learner.push(value);
        self.forget_until(slot);
        if let Some(configuration) = configuration {
            self.adopt(configuration, slot);
        }
    }

    /// Whether this leader has proposed another value than the decided one, so that there is a later leader. Followers that
    /// have accepted that value must not hear from this one that the slot is decided.
    fn has_proposed_other(&self, slot: u64, decided: &Value) -> bool {
        let Role::Leader(leader) = &self.role else { return false };
        leader.open.get(&slot).is_some_and(|proposal| proposal.value != *decided)
    }

    /// Drops votes and proposals for these slots, which are decided.
    pub(super) fn forget_until(&mut self, slot: u64) {
        self.acceptor.forget_until(slot);
        self.fast.forget_until(slot);
        if let Role::Leader(leader) = &mut self.role {
            while let Some(first) = leader.open.first_entry().filter(|first| *first.key() <= slot) {
                first.remove();
            }
        }
    }

    /// Applies all decisions in order, and answers the clients that wait for them.
    pub(super) fn apply_decided(&mut self) {
        while let Some(value) = self.learner.get(self.applied + 1) {
            let slot = self.applied + 1;
            let response = match &value.payload {
                Payload::Noop => None,
                Payload::Command(_) if self.applied_early.remove(&slot) => None,
                Payload::Command(command) => {
                    self.applied_bytes += command.len() as u64;
                    Some(Response::Output(self.machine.apply(slot, command)))
                }
                Payload::Configuration(_) => Some(Response::Changed),
            };
            let decided = value.id;
            self.applied = slot;
            let Some((request, proposed)) = self.requests.take_proposed(slot) else { continue };
            let leads = matches!(self.role, Role::Leader(_));
            let is_direct = self.open_from().is_some();
            match response {
                Some(Response::Changed) if proposed.id == decided && leads => self.changed = Some(request),
                Some(response) if proposed.id == decided => self.reply(request, response),
                Some(_) | None if is_direct && matches!(proposed.payload, Payload::Command(_)) => {
                    self.requests.retry(request, proposed);
                }
                // The command was proposed for this slot only.
                Some(_) | None => self.reply(request, Response::Rejected(Rejection::Superseded)),
            }
        }
    }

    /// `Bug::ApplyOutOfOrder`: applies what this member has accepted, although it lacks an earlier slot.
    fn apply_around(&mut self, decided: u64) {
        for slot in self.learner.decided() + 2..=decided {
            if let Some(vote) = self.acceptor.vote(slot)
                && let Payload::Command(command) = &vote.value.payload
                && self.applied_early.insert(slot)
            {
                self.machine.apply(slot, command);
            }
        }
    }
}
