//! One slot of *Fast Paxos*, whatever happens to the messages. Two members propose directly to the acceptors, the leader of
//! that ballot resolves collisions, and another leader takes over.

use std::collections::BTreeSet;

use rashomon_core::NodeId;
use rashomon_server::Configuration;

use super::cluster::n;
use crate::fast::value_after_votes;
use crate::{Acceptor, Ballot, Bug, Promises, Quorum, Value, Vote};

const SLOT: u64 = 1;
const OPEN: Ballot = Ballot { round: 1, node: NodeId(1) };
const NEXT: Ballot = Ballot { round: 2, node: NodeId(2) };

/// An acceptor, and what has become of the messages to it and from it.
#[derive(Clone, Debug)]
struct Member {
    acceptor: Acceptor,
    /// The value that it accepted directly.
    direct: Option<Vote>,
    /// The leader of the open ballot knows that vote.
    is_known: bool,
    /// It accepted the proposal of that leader.
    has_resolved: bool,
    /// What it has reported to the next leader.
    promise: Option<Option<Vote>>,
    /// It accepted the proposal of the next leader.
    has_accepted: bool,
}

#[derive(Clone, Debug)]
struct World {
    members: Vec<Member>,
    /// What the leader of the open ballot has proposed.
    resolved: Option<Value>,
    /// What the next leader has proposed.
    proposed: Option<Value>,
}

fn value(id: u64) -> Value {
    Value { id, ..Value::NOOP }
}

impl World {
    /// All that can happen next.
    fn next(&self, quorum: &Quorum, bug: Option<Bug>) -> Vec<Self> {
        let mut worlds = Vec::new();
        for index in 0..self.members.len() {
            let mut add = |change: &dyn Fn(&mut Member) -> bool| {
                let mut world = self.clone();
                if change(&mut world.members[index]) {
                    worlds.push(world);
                }
            };
            for id in [1, 2] {
                add(&|member| {
                    let accepts = member.acceptor.accept_first(OPEN, SLOT, value(id));
                    member.direct = member.acceptor.vote(SLOT).filter(|_| accepts).cloned().or(member.direct.take());
                    accepts
                });
            }
            add(&|member| !std::mem::replace(&mut member.is_known, member.direct.is_some()) && member.is_known);
            let accept = |member: &mut Member, ballot, value: &Option<Value>| {
                value.clone().is_some_and(|value| member.acceptor.accept(ballot, [(SLOT, value)]).is_ok())
            };
            add(&|member| {
                !member.has_resolved && {
                    member.has_resolved = accept(member, OPEN, &self.resolved);
                    member.has_resolved
                }
            });
            add(&|member| {
                !member.has_accepted && {
                    member.has_accepted = accept(member, NEXT, &self.proposed);
                    member.has_accepted
                }
            });
            add(&|member| {
                member.promise.is_none() && member.acceptor.promise(NEXT).is_ok() && {
                    member.promise = Some(member.acceptor.vote(SLOT).cloned());
                    true
                }
            });
        }
        worlds.extend(self.resolve(quorum, bug));
        worlds.extend(self.propose(quorum, bug));
        worlds
    }

    /// The leader of the open ballot knows the votes of a quorum, and proposes a value.
    fn resolve(&self, quorum: &Quorum, bug: Option<Bug>) -> Option<Self> {
        let votes = (1..).zip(&self.members).filter(|(_, member)| member.is_known);
        let votes = votes.filter_map(|(id, member)| Some((n(id), member.direct.as_ref()?))).collect::<Vec<_>>();
        let is_ready = self.resolved.is_none() && quorum.reached(|id| votes.iter().any(|(from, _)| *from == id));
        let resolved = value_after_votes(SLOT, &votes, votes.len(), quorum, bug);
        is_ready.then(|| Self { resolved, ..self.clone() })
    }

    /// The next leader has completed phase 1, and proposes a value.
    fn propose(&self, quorum: &Quorum, bug: Option<Bug>) -> Option<Self> {
        let mut promises = Promises::new(NEXT, bug);
        for (id, member) in (1..).zip(&self.members) {
            if let Some(vote) = &member.promise {
                promises.add(n(id), 0, vote.clone().map(|vote| (SLOT, vote)));
            }
        }
        let is_ready = self.proposed.is_none() && promises.cover(SLOT, quorum);
        is_ready.then(|| Self { proposed: promises.value_for(SLOT, quorum).or(Some(value(3))), ..self.clone() })
    }

    /// The values that were ever chosen.
    fn chosen(&self, quorum: &Quorum) -> BTreeSet<u64> {
        let yes = |is: fn(&Member) -> bool| quorum.reached(|id| is(&self.members[usize::from(id.0) - 1]));
        let resolved = self.resolved.iter().filter(|_| yes(|member| member.has_resolved));
        let proposed = self.proposed.iter().filter(|_| yes(|member| member.has_accepted));
        let has_accepted = |member: &Member, id| member.direct.as_ref().is_some_and(|vote| vote.value.id == id);
        let is_direct = |id| quorum.reached_fast(|member| has_accepted(&self.members[usize::from(member.0) - 1], id));
        let direct = [1, 2].into_iter().filter(|id| is_direct(*id));
        resolved.chain(proposed).map(|value| value.id).chain(direct).collect()
    }
}

/// The sets of values that can be chosen in any run with this number of acceptors.
fn explore(acceptors: u16, bug: Option<Bug>) -> BTreeSet<BTreeSet<u64>> {
    let quorum = Quorum::of(&Configuration::new((1..=acceptors).map(n)), bug);
    let member = Member {
        acceptor: Acceptor::new(bug),
        direct: None,
        is_known: false,
        has_resolved: false,
        promise: None,
        has_accepted: false,
    };
    let mut visited = BTreeSet::new();
    let mut outcomes = BTreeSet::new();
    let mut open = vec![World { members: vec![member; acceptors.into()], resolved: None, proposed: None }];
    while let Some(world) = open.pop() {
        // It makes no difference which acceptor is which.
        let mut members = world.members.iter().map(|member| format!("{member:?}")).collect::<Vec<_>>();
        members.sort_unstable();
        if visited.insert((members, format!("{:?} {:?}", world.resolved, world.proposed))) {
            outcomes.insert(world.chosen(&quorum));
            open.extend(world.next(&quorum, bug));
        }
    }
    outcomes
}

#[test]
fn at_most_one_value_is_chosen_whatever_happens_to_the_messages() {
    for acceptors in [3, 4] {
        let outcomes = explore(acceptors, None);
        assert!(outcomes.iter().all(|chosen| chosen.len() <= 1), "{outcomes:?}");
        assert_eq!(outcomes.len(), 4, "nothing, either direct proposal, or the next leader's own: {outcomes:?}");
    }
}

#[test]
fn without_one_of_the_rules_two_values_can_be_chosen() {
    for (acceptors, bug) in [(3, Bug::MajorityIsFastQuorum), (4, Bug::AnyValueAfterCollision)] {
        assert!(explore(acceptors, Some(bug)).iter().any(|chosen| chosen.len() > 1), "{bug}");
    }
}
