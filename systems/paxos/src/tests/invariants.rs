//! The invariants report members that break the rules.

use rashomon_server::{Change, Payload, Write};

use super::cluster::{Cluster, PaxosCluster, Register, Request, n, write};
use crate::leader::Leader;
use crate::promises::Promises;
use crate::{Message, Paxos, Role, Value};

/// Member 1 leads. All members know that the write of 7 is decided.
fn led(nodes: u16) -> Cluster {
    let mut cluster = Cluster::led(nodes, |_| {});
    cluster.write(1, 7);
    cluster.stabilize();
    cluster.heartbeat(1);
    cluster.check();
    cluster
}

fn violation(cluster: &Cluster) -> Option<&'static str> {
    Some(cluster.invariants.violation()?.name())
}

/// Changes a member directly, and returns the name of the violation.
fn after(cluster: &mut Cluster, id: u16, change: impl FnOnce(&mut Paxos<Register>)) -> Option<&'static str> {
    cluster.check();
    let paxos = cluster.hosts[usize::from(id) - 1].server.as_mut().unwrap();
    change(paxos);
    cluster.invariants.stepped(n(id), paxos);
    violation(cluster)
}

fn leader(paxos: &mut Paxos<Register>) -> &mut Leader {
    let Role::Leader(leader) = &mut paxos.role else { panic!("the member does not lead") };
    leader
}

#[test]
fn two_decisions_for_one_slot() {
    let mut cluster = led(3);
    cluster.write(1, 8);
    cluster.stabilize_without(3);
    assert_eq!(after(&mut cluster, 3, |paxos| _ = paxos.learner.push(Value::NOOP)), Some("agreement"));
    let expected = format!("n1 and n3 know different decisions for slot {}", cluster.node(1).learner.decided());
    assert_eq!(cluster.invariants.violation().unwrap().to_string(), expected);
}

#[test]
fn a_decision_with_half_of_the_votes() {
    let mut cluster = led(4);
    cluster.write(1, 8);
    cluster.settle(|envelope| envelope.to == n(2));
    let value = cluster.node(2).acceptor.votes().last().unwrap().1.value.clone();
    assert_eq!(after(&mut cluster, 2, |paxos| _ = paxos.learner.push(value)), Some("chosen-by-quorum"));
}

#[test]
fn a_later_ballot_that_proposes_another_value() {
    let mut cluster = led(3);
    let chosen_in = cluster.node(1).acceptor.promised();
    let first = cluster.node(1).learner.decided();
    for (ballot, expected) in [(chosen_in, None), (chosen_in.next(n(1)), Some("chosen-kept"))] {
        cluster.invariants.sent(n(1), &Message::Accept { ballot, first, values: vec![Value::NOOP], decided: 0 });
        assert_eq!(violation(&cluster), expected);
    }
}

#[test]
fn a_proposal_without_promises() {
    let mut cluster = led(3);
    cluster.write(1, 8);
    let none = Promises::new(cluster.node(1).acceptor.promised(), None);
    assert_eq!(after(&mut cluster, 1, |paxos| leader(paxos).promises = none), Some("prepared"));
}

#[test]
fn a_leader_that_counts_votes_of_an_earlier_ballot() {
    let mut cluster = led(5);
    cluster.write(1, 8);
    cluster.settle(|envelope| envelope.to <= n(2));
    assert_eq!(after(&mut cluster, 1, |paxos| leader(paxos).promises.ballot.round += 1), Some("votes-counted"));
}

#[test]
fn members_that_end_with_different_states() {
    for (behind, value, expected) in [(0, 7, None), (1, 7, Some("convergence")), (0, 8, Some("same-state"))] {
        let mut cluster = led(3);
        let paxos = cluster.host(3).server.as_mut().unwrap();
        paxos.applied -= behind;
        paxos.machine.output.value = value;
        cluster.invariants.converged(cluster.hosts.iter().map(|host| (host.config.id, host.server.as_ref().unwrap())));
        assert_eq!(violation(&cluster), expected);
    }
}

#[test]
fn a_stored_log_has_the_decisions_after_the_applied_slot() {
    let mut cluster = led(3);
    let paxos = cluster.host(1).server.as_mut().unwrap();
    assert_eq!(paxos.stored(0).entries, []);
    paxos.applied -= 1;
    assert_eq!(paxos.stored(0).entries, [(0, &Payload::Command(write(7)))]);
}

#[test]
fn a_stored_log_has_no_voters_while_they_change() {
    let mut cluster = led(3);
    assert_eq!(cluster.node(1).stored(0).voters, [1, 2, 3].map(n));
    cluster.request(1, Request::ChangeMembership(Change::Remove(n(3))));
    assert_eq!(cluster.node(1).stored(0).voters, []);
    cluster.stabilize();
    assert_eq!(cluster.node(1).stored(0).voters, [], "the old voters decided on the last slot");
}

#[test]
fn a_checkpoint_without_the_promise_is_reported_without_a_crash() {
    let mut cluster = Cluster::led(3, |config| config.compaction.threshold_entries = 4);
    for value in 0..50 {
        cluster.write(1, value);
        cluster.stabilize();
    }
    cluster.check();
    let snapshot = cluster.node(2).snapshot.as_ref().unwrap().bytes.clone();
    cluster.invariants.durable(n(2), &Write::Checkpoint { snapshot, tail: Vec::new() });
    assert_eq!(violation(&cluster), Some("durable-kept"));
}
