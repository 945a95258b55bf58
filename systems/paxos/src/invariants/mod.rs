//! The properties that the correctness of Paxos relies on. Clients can't see them, so they are checked while a simulated
//! cluster runs. The first violation stays.

mod violation;

use std::collections::{BTreeMap, BTreeSet};

use rashomon_core::NodeId;
use rashomon_server::{Configuration, Payload, Recovered, Reference, StateMachine, StoredLog, Write};

use crate::storage::{Record, replay};
use crate::{Acceptor, Ballot, Config, Learner, Message, Paxos, Role, Value, Vote};
pub(crate) use violation::Violation;

type Checked = Result<(), Violation>;

/// A slot, a ballot, whether a member has proposed the value directly, and the ID of the value.
type Proposal = (u64, Ballot, bool, u64);

/// Checks a cluster while it runs.
pub struct Invariants<M: StateMachine> {
    members: u16,
    /// The decisions, and the member that first knew each of them.
    decided: Vec<(Value, NodeId)>,
    /// The ballot in which each of them was chosen.
    chosen_in: Vec<Ballot>,
    /// The members that have ever accepted a proposal for an open slot, and its value.
    accepted: BTreeMap<Proposal, (Value, BTreeSet<NodeId>)>,
    /// The members that decide on the next slot.
    configuration: Option<Configuration>,
    /// The greatest ballot that each member has promised to others, or accepted.
    promised: BTreeMap<NodeId, Ballot>,
    /// By member and slot: the ballot of its last durable vote, and whether the leader proposed the value.
    voted: BTreeMap<(NodeId, u64), (Ballot, bool)>,
    /// The decisions of each member were compared up to here.
    compared: BTreeMap<NodeId, u64>,
    /// What each member needs to replay its records.
    configs: BTreeMap<NodeId, Config>,
    reference: Reference<M>,
    violation: Option<Violation>,
}

impl<M: StateMachine> Invariants<M> {
    /// Checks the nodes 1 to `members`, none of which has started yet. `reference` is the correct state machine before the
    /// first command.
    #[must_use]
    pub fn new(members: u16, reference: M) -> Self {
        Self {
            members,
            decided: Vec::new(),
            chosen_in: Vec::new(),
            accepted: BTreeMap::new(),
            configuration: None,
            promised: BTreeMap::new(),
            voted: BTreeMap::new(),
            compared: BTreeMap::new(),
            configs: BTreeMap::new(),
            reference: Reference::new(reference),
            violation: None,
        }
    }

    /// The first violation: the stable name of the rule, such as `durable-kept`, and a description.
    pub fn broken_rule(&self) -> Option<(&'static str, String)> {
        self.violation().map(|broken| (broken.name(), broken.to_string()))
    }

    pub(crate) fn violation(&self) -> Option<&Violation> {
        self.violation.as_ref()
    }

    /// A member has recovered from its disk.
    pub fn recovered(&mut self, node: NodeId, paxos: &Paxos<M>) {
        self.configuration.get_or_insert_with(|| paxos.config.initial_configuration());
        self.configs.insert(node, paxos.config.clone());
        self.note(|this| this.check_kept(node, &paxos.acceptor, &paxos.learner));
        self.compared.remove(&node);
        // A vote can survive a crash although its write was not reported as durable. Opening the log has synced it.
        for (slot, vote) in paxos.acceptor.votes() {
            self.note(|this| this.take_vote(node, slot, vote.clone()));
        }
        self.stepped(node, paxos);
    }

    /// A member was stepped and flushed.
    pub fn stepped(&mut self, node: NodeId, paxos: &Paxos<M>) {
        self.note(|this| {
            this.take_decisions(node, paxos)?;
            check_leader(node, paxos)?;
            this.check_count(node, paxos)?;
            let applied = paxos.applied;
            if this.reference.is_due(node, applied) {
                this.reference.next_turn(node, this.members.into());
                this.check_state(node, paxos)?;
            }
            Ok(())
        });
    }

    /// A write of a member is durable.
    pub fn durable(&mut self, node: NodeId, write: &Write) {
        let (records, is_news) = match write {
            Write::Append(records) => (records, true),
            // Most of it was written before.
            Write::Checkpoint { snapshot, tail } => {
                let recovered = Recovered { snapshot: Some(snapshot.clone()), records: tail.clone() };
                self.note(|this| this.check_checkpoint(node, recovered));
                (tail, false)
            }
        };
        for record in records {
            let (ballot, fast, first, values) = match postcard::from_bytes(record) {
                Ok(Record::Accepted { ballot, first, values }) => (ballot, false, first, values),
                Ok(Record::AcceptedFirst { ballot, slot, value }) => (ballot, true, slot, vec![value]),
                Ok(Record::Promised(_) | Record::Decided(_) | Record::Learned { .. }) | Err(_) => continue,
            };
            self.note(|this| {
                this.check_promise(node, ballot, first, is_news)?;
                let votes = (first..).zip(values).map(|(slot, value)| (slot, Vote { ballot, fast, value }));
                votes.into_iter().try_for_each(|(slot, vote)| this.take_vote(node, slot, vote))
            });
        }
    }

    /// A member has sent a message.
    pub fn sent(&mut self, from: NodeId, message: &Message) {
        if let Message::Accept { ballot, first, values, .. } = message {
            self.note(|this| {
                (*first..).zip(values).try_for_each(|(slot, value)| this.check_proposal(from, *ballot, slot, value))
            });
        }
        if let Message::Promise { ballot, .. } = message {
            let promised = self.promised.entry(from).or_insert(Ballot::NONE);
            *promised = (*promised).max(*ballot);
        }
    }

    /// Long after the last fault and the last request, these members must all have the same state.
    pub fn converged<'a>(&mut self, members: impl IntoIterator<Item = (NodeId, &'a Paxos<M>)>)
    where
        M: 'a,
    {
        self.note(|this| {
            let mut first: Option<(NodeId, u64)> = None;
            for (node, paxos) in members {
                let (first, first_applied) = *first.get_or_insert((node, paxos.applied));
                if paxos.applied != first_applied {
                    let second = node;
                    let second_applied = paxos.applied;
                    return Err(Violation::Convergence { first, first_applied, second, second_applied });
                }
                this.check_state(node, paxos)?;
            }
            Ok(())
        });
    }

    /// The value of a slot, if any member knows the decision.
    #[must_use]
    pub fn decided(&self, slot: u64) -> Option<&Payload> {
        Some(&self.decided.get(usize::try_from(slot.checked_sub(1)?).ok()?)?.0.payload)
    }

    fn note(&mut self, check: impl FnOnce(&mut Self) -> Checked) {
        if self.violation.is_none() {
            self.violation = check(self).err();
        }
    }

    /// Few checkpoints are followed by a crash, so each one is replayed as if it were.
    fn check_checkpoint(&self, node: NodeId, recovered: Recovered) -> Checked {
        let replayed = self.configs.get(&node).and_then(|config| replay(config, recovered).ok());
        replayed.map_or(Ok(()), |replayed| self.check_kept(node, &replayed.acceptor, &replayed.learner))
    }

    /// Promises, and votes for open slots, survive a crash.
    fn check_kept(&self, node: NodeId, acceptor: &Acceptor, learner: &Learner) -> Checked {
        if let Some(&ballot) = self.promised.get(&node).filter(|ballot| **ballot > acceptor.promised()) {
            return Err(Violation::DurableKept { node, ballot, slot: None });
        }
        let open = self.voted.range((node, learner.decided() + 1)..=(node, u64::MAX));
        for (&(_, slot), &(ballot, is_classic)) in open {
            if acceptor.vote(slot).is_none_or(|vote| (vote.ballot, !vote.fast) < (ballot, is_classic)) {
                return Err(Violation::DurableKept { node, ballot, slot: Some(slot) });
            }
        }
        Ok(())
    }

    /// Once a value is chosen, every later ballot proposes it (*Paxos Made Simple*, P2b).
    fn check_proposal(&self, leader: NodeId, ballot: Ballot, slot: u64, value: &Value) -> Checked {
        let position = slot as usize - 1;
        match self.decided.get(position) {
            Some((chosen, _)) if self.chosen_in[position] < ballot && chosen != value => {
                Err(Violation::ChosenKept { leader, ballot, slot })
            }
            Some(_) | None => Ok(()),
        }
    }

    /// For the next slot to be decided, a leader only counts acceptors that have durably accepted its proposal.
    fn check_count(&self, leader: NodeId, paxos: &Paxos<M>) -> Checked {
        let Role::Leader(role) = &paxos.role else { return Ok(()) };
        let slot = self.decided.len() as u64 + 1;
        let ballot = role.promises.ballot;
        let mut counted = role.open.get(&slot).into_iter().flat_map(|proposal| &proposal.accepted_by);
        match counted.find(|node| self.voted.get(&(**node, slot)).is_none_or(|vote| *vote < (ballot, true))) {
            Some(&node) => Err(Violation::Counted { leader, node, slot }),
            None => Ok(()),
        }
    }

    /// An acceptor keeps its promises.
    fn check_promise(&mut self, node: NodeId, accepted: Ballot, slot: u64, is_news: bool) -> Checked {
        let promised = self.promised.entry(node).or_insert(Ballot::NONE);
        if accepted < *promised && is_news {
            return Err(Violation::PromiseKept { node, promised: *promised, accepted, slot });
        }
        *promised = accepted.max(*promised);
        Ok(())
    }

    /// The proposer of a ballot proposes one value for each slot.
    fn take_vote(&mut self, node: NodeId, slot: u64, Vote { ballot, fast, value }: Vote) -> Checked {
        if slot <= self.decided.len() as u64 {
            return Ok(());
        }
        self.voted.insert((node, slot), (ballot, !fast));
        let mut own = self.accepted.range((slot, ballot, false, 0)..=(slot, ballot, false, u64::MAX));
        if !fast && own.any(|(_, (accepted, _))| *accepted != value) {
            return Err(Violation::OneValue { node, ballot, slot });
        }
        self.accepted.entry((slot, ballot, fast, value.id)).or_insert((value, BTreeSet::new())).1.insert(node);
        Ok(())
    }

    /// Compares what a member newly knows to be decided.
    fn take_decisions(&mut self, node: NodeId, paxos: &Paxos<M>) -> Checked {
        let compared = self.compared.get(&node).copied().unwrap_or_default();
        for slot in compared + 1..=paxos.learner.decided() {
            // The member may have dropped it in the same step.
            let value = paxos.learner.get(slot);
            let known = usize::try_from(slot - 1).ok().and_then(|position| self.decided.get(position));
            match known {
                Some((decided, first)) if value.is_some_and(|value| value != decided) => {
                    return Err(Violation::Agreement { slot, first: *first, second: node });
                }
                Some(_) => {}
                None => self.take_decision(node, slot, value)?,
            }
        }
        self.compared.insert(node, paxos.learner.decided());
        Ok(())
    }

    /// A value is decided when a quorum has durably accepted it in one ballot.
    fn take_decision(&mut self, node: NodeId, slot: u64, value: Option<&Value>) -> Checked {
        let from = |slot: u64| (slot, Ballot::NONE, false, 0);
        let voters = self.configuration.as_ref().map_or(&[][..], Configuration::voters);
        // Not with `Quorum`, which is under test: the voters outside of two fast quorums must be no majority.
        let is_chosen = |fast: bool, by: &BTreeSet<NodeId>| {
            let outside = voters.iter().filter(|voter| !by.contains(voter)).count();
            if fast { 4 * outside <= voters.len() } else { 2 * outside < voters.len() }
        };
        let mut proposals = self.accepted.range(from(slot)..from(slot + 1));
        let chosen = proposals.find(|((_, _, fast, _), (accepted, by))| {
            value.is_none_or(|value| value == accepted) && is_chosen(*fast, by)
        });
        let Some(((_, ballot, ..), (value, _))) = chosen else { return Err(Violation::Chosen { node, slot }) };
        self.chosen_in.push(*ballot);
        let value = value.clone();
        if let Payload::Configuration(configuration) = &value.payload {
            self.configuration = Some(configuration.clone());
        }
        self.decided.push((value, node));
        self.accepted = self.accepted.split_off(&from(slot + 1));
        Ok(())
    }

    fn check_state(&mut self, node: NodeId, paxos: &Paxos<M>) -> Checked {
        let decided = |slot: u64| Some(&self.decided.get(usize::try_from(slot - 1).ok()?)?.0.payload);
        match self.reference.difference(decided, &paxos.machine, paxos.applied) {
            None => Ok(()),
            Some(difference) => Err(Violation::SameState { node, applied: paxos.applied, difference }),
        }
    }
}

/// A leader must only propose for slots for which a quorum of the members that decide on them has answered phase 1.
fn check_leader<M: StateMachine>(node: NodeId, paxos: &Paxos<M>) -> Checked {
    match &paxos.role {
        Role::Leader(leader) => match leader.open.last_key_value() {
            Some((slot, _)) if !leader.promises.cover(*slot, &paxos.quorum) => {
                Err(Violation::Prepared { leader: node, ballot: leader.promises.ballot, slot: *slot })
            }
            Some(_) | None => Ok(()),
        },
        Role::Follower | Role::Canvassing(_) | Role::Candidate(_) => Ok(()),
    }
}

impl<M: StateMachine> Paxos<M> {
    /// The decisions of a member that was just recovered, and had reported this last decided slot before it stopped.
    pub fn stored(&self, decided: u64) -> StoredLog<'_, M> {
        let decisions = (self.applied + 1..=self.learner.decided()).map_while(|slot| self.learner.get(slot));
        let commit_index = decided.max(self.learner.decided());
        let may_change = self.acceptor.votes().any(|(_, vote)| matches!(vote.value.payload, Payload::Configuration(_)));
        StoredLog {
            node: self.config.id,
            machine: &self.machine,
            base: self.applied,
            entries: decisions.map(|value| (0, &value.payload)).collect(),
            last_index: self.acceptor.last_slot().max(self.learner.decided()),
            commit_index,
            term: 0,
            voters: if self.configured_at < commit_index && !may_change { self.configuration.voters() } else { &[] },
        }
    }
}
