//! The core of Paxos alone: three acceptors decide on one value while two proposers compete. Every order of messages is
//! tried, also those in which messages are lost.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};

use rashomon_server::{Configuration, Payload};

use super::cluster::n;
use crate::{Acceptor, Ballot, Bug, Promises, Quorum, Value, Vote};

const SLOT: u64 = 1;
const PROPOSERS: [u16; 2] = [1, 2];

fn value(id: u64) -> Value {
    Value { id, payload: Payload::Noop }
}

/// How far phase 1 is between a proposer and an acceptor.
#[derive(Clone, Debug)]
enum Phase1 {
    Requested,
    /// The promise is in flight, with the vote that it reports.
    Promised(Option<Vote>),
    Done,
}

/// A state of the whole system.
#[derive(Clone, Debug)]
struct World {
    acceptors: Vec<Acceptor>,
    promises: Vec<Promises>,
    phase_1: [[Phase1; 3]; 2],
    proposed: [Option<Value>; 2],
    accepted: [[bool; 3]; 2],
}

impl World {
    fn new(bug: Option<Bug>) -> Self {
        let requested = || [Phase1::Requested, Phase1::Requested, Phase1::Requested];
        Self {
            acceptors: vec![Acceptor::new(bug); 3],
            promises: PROPOSERS.map(|id| Promises::new(Ballot { round: 1, node: n(id) }, bug)).into(),
            phase_1: [requested(), requested()],
            proposed: [None, None],
            accepted: [[false; 3]; 2],
        }
    }

    /// Delivers the next message of phase 1 between a proposer and an acceptor.
    fn prepare(mut self, proposer: usize, acceptor: usize, quorum: &Quorum, bug: Option<Bug>) -> Option<Self> {
        let promises = &mut self.promises[proposer];
        self.phase_1[proposer][acceptor] = match &self.phase_1[proposer][acceptor] {
            Phase1::Requested => {
                self.acceptors[acceptor].promise(promises.ballot).ok()?;
                Phase1::Promised(self.acceptors[acceptor].vote(SLOT).cloned())
            }
            Phase1::Promised(vote) => {
                promises.add(n(acceptor as u16 + 1), 0, vote.clone().map(|vote| (SLOT, vote)));
                if self.proposed[proposer].is_none() && promises.cover(SLOT, quorum) {
                    let reported = promises.value_for(SLOT, quorum).filter(|_| bug != Some(Bug::IgnoreReportedVotes));
                    self.proposed[proposer] = Some(reported.unwrap_or(value(proposer as u64 + 1)));
                }
                Phase1::Done
            }
            Phase1::Done => return None,
        };
        Some(self)
    }

    /// Delivers the proposal of a proposer to an acceptor.
    fn accept(mut self, proposer: usize, acceptor: usize) -> Option<Self> {
        let value = self.proposed[proposer].clone().filter(|_| !self.accepted[proposer][acceptor])?;
        self.acceptors[acceptor].accept(self.promises[proposer].ballot, [(SLOT, value)]).ok()?;
        self.accepted[proposer][acceptor] = true;
        Some(self)
    }

    /// The values that a quorum has accepted in one ballot.
    fn chosen(&self, quorum: &Quorum) -> BTreeSet<u64> {
        let is_chosen = |proposer: &usize| quorum.reached(|id| self.accepted[*proposer][usize::from(id.0) - 1]);
        (0..2).filter(is_chosen).filter_map(|proposer| self.proposed[proposer].as_ref()).map(|value| value.id).collect()
    }
}

/// The sets of values that can be chosen in any run.
fn explore(bug: Option<Bug>) -> BTreeSet<BTreeSet<u64>> {
    let quorum = Quorum::of(&Configuration::new([1, 2, 3].map(n)), bug);
    let mut visited = BTreeSet::new();
    let mut outcomes = BTreeSet::new();
    let mut open = vec![World::new(bug)];
    while let Some(world) = open.pop() {
        let mut hasher = DefaultHasher::new();
        format!("{world:?}").hash(&mut hasher);
        if !visited.insert(hasher.finish()) {
            continue;
        }
        outcomes.insert(world.chosen(&quorum));
        for (proposer, acceptor) in (0..2).flat_map(|proposer| (0..3).map(move |acceptor| (proposer, acceptor))) {
            open.extend(world.clone().prepare(proposer, acceptor, &quorum, bug));
            open.extend(world.clone().accept(proposer, acceptor));
        }
    }
    outcomes
}

#[test]
fn at_most_one_value_is_chosen_whatever_happens_to_the_messages() {
    let expected = [BTreeSet::new(), BTreeSet::from([1]), BTreeSet::from([2])];
    assert_eq!(explore(None), BTreeSet::from(expected));
}

#[test]
fn without_one_of_the_rules_two_values_can_be_chosen() {
    for bug in [Bug::IgnoreReportedVotes, Bug::AcceptBelowPromise, Bug::HalfIsQuorum] {
        assert!(explore(Some(bug)).contains(&BTreeSet::from([1, 2])), "{bug}");
    }
}
