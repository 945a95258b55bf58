//! The claims of section 3.10 of the thesis about leadership transfer.

use super::cluster::{Cluster, RaftCluster, n};
use crate::Body;
use rashomon_server::{Rejection, Request, RequestId, Response};

fn hand_over(cluster: &mut Cluster, from: u16, to: u16) -> RequestId {
    cluster.request(from, Request::TransferLeadership { to: n(to) })
}

#[test]
fn the_chosen_member_leads_at_once_without_waiting_for_a_timeout() {
    let mut cluster = Cluster::led(3, |_| {});
    let before = cluster.now;
    let request = hand_over(&mut cluster, 1, 3);
    cluster.stabilize();
    assert!(cluster.node(3).is_leader() && cluster.node(3).term() == 2);
    assert_eq!(cluster.now, before);
    assert_eq!(cluster.reply(request), Some(&Response::Transferred));
}

#[test]
fn the_chosen_member_is_brought_up_to_date_first() {
    let mut cluster = Cluster::led(3, |_| {});
    let write = cluster.write(1, 7);
    cluster.network.clear();
    hand_over(&mut cluster, 1, 2);
    assert!(cluster.network.is_empty(), "member 2 would lose the election");
    cluster.pass(120_000);
    cluster.heartbeat(1);
    assert!(cluster.node(2).is_leader());
    cluster.heartbeat(2);
    assert_eq!(cluster.value(write), Some(7));
}

#[test]
fn commands_are_rejected_and_reads_served_while_leadership_is_handed_over() {
    let mut cluster = Cluster::led(3, |_| {});
    hand_over(&mut cluster, 1, 2);
    cluster.network.clear();
    let write = cluster.write(1, 7);
    let read = cluster.read(1);
    let second = hand_over(&mut cluster, 1, 3);
    cluster.stabilize();
    assert_eq!(cluster.reply(write), Some(&Response::Rejected(Rejection::Transferring)));
    assert_eq!(cluster.reply(second), Some(&Response::Rejected(Rejection::Transferring)));
    assert!(cluster.value(read).is_some());
}

#[test]
fn a_leader_stays_if_its_successor_does_not_respond() {
    let mut cluster = Cluster::led(3, |_| {});
    cluster.crash(3);
    let request = hand_over(&mut cluster, 1, 3);
    let since = cluster.now;
    while cluster.reply(request).is_none() {
        cluster.heartbeat(1);
    }
    assert_eq!(cluster.now.micros_since(since), 600_000);
    assert!(matches!(cluster.reply(request), Some(Response::Rejected(Rejection::TransferFailed { .. }))));
    let write = cluster.write(1, 7);
    cluster.stabilize();
    assert_eq!(cluster.value(write), Some(7));
}

#[test]
fn a_transfer_that_another_member_wins_has_failed() {
    let mut cluster = Cluster::led(3, |_| {});
    let request = hand_over(&mut cluster, 1, 2);
    cluster.inject(1, 3, 4, Body::Heartbeat { commit: 0, round: 1 });
    let reason = "n3 was elected instead".to_owned();
    assert_eq!(cluster.reply(request), Some(&Response::Rejected(Rejection::TransferFailed { reason })));
}

#[test]
fn a_transfer_to_the_leader_itself_is_done_and_one_to_a_non_member_fails() {
    let mut cluster = Cluster::led(3, |_| {});
    let itself = hand_over(&mut cluster, 1, 1);
    let stranger = hand_over(&mut cluster, 1, 9);
    assert_eq!(cluster.reply(itself), Some(&Response::Transferred));
    let reason = "n9 is not a voter of the cluster".to_owned();
    assert_eq!(cluster.reply(stranger), Some(&Response::Rejected(Rejection::TransferFailed { reason })));
    let write = cluster.write(1, 7);
    cluster.stabilize();
    assert_eq!(cluster.value(write), Some(7));
}

#[test]
fn only_a_leader_can_transfer_and_late_requests_to_take_over_are_ignored() {
    let mut cluster = Cluster::led(3, |_| {});
    let request = hand_over(&mut cluster, 2, 3);
    assert_eq!(cluster.reply(request), Some(&Response::Rejected(Rejection::NotLeader { leader: Some(n(1)) })));
    assert!(cluster.inject(2, 3, 0, Body::TimeoutNow).is_empty());
    assert_eq!(cluster.node(2).term(), 1);
}
