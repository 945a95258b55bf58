//! Each rule rejects a wrong response, and accepts the nearest correct one.

use rashomon_raft::{Body, Message, Raft};
use rashomon_server::{Recovered, Rejection};

use super::*;
use crate::test_node::{N1, TestNode, assert_checks_elections, raft_config};
use crate::{OnRaft, Query};

fn invariants() -> KvInvariants<OnRaft> {
    KvInvariants::new(4, SessionOptions { max_sessions: 2, ..SessionOptions::default() }, false)
}

#[test]
fn exactly_the_least_recently_used_session_expires() {
    let mut log = invariants().log;
    let open = || Command::Open.encode();
    let used = |id| Command::InSession { session: SessionId(id), sequence: 1, awaiting: 1, command: &[] }.encode();
    for command in [open(), open(), used(1), open()] {
        log.push(Time::from_micros(1), &Payload::Command(command));
    }
    let is_right = |(id, is_unknown)| log.check_session(Time::from_micros(2), &used(id), is_unknown).is_ok();
    assert_eq!([(1, false), (1, true), (2, false), (2, true)].map(is_right), [true, false, false, true]);
}

#[test]
fn a_change_is_confirmed_only_if_it_is_committed_and_rejected_only_if_not() {
    let change = Change::Remove(NodeId(4));
    for (is_committed, is_confirmed) in [(false, false), (false, true), (true, false), (true, true)] {
        let mut invariants = invariants();
        invariants.on_request(Time::ZERO, &KvRequest::ChangeMembership(change)).unwrap();
        if is_committed {
            invariants
                .log
                .push(Time::from_micros(1), &Payload::Configuration(Configuration::new([1, 2, 3].map(NodeId))));
        }
        let response = if is_confirmed { KvResponse::Changed } else { KvResponse::Rejected(Rejection::Overloaded) };
        assert_eq!(invariants.log.check_change(change, &response).is_ok(), is_committed == is_confirmed);
    }
}

fn recover(disk: Recovered) -> <OnRaft as Protocol>::Server {
    Raft::recover(raft_config(), session_kv(SessionOptions::default()), disk).unwrap()
}

fn leader() -> TestNode<Store<OnRaft>> {
    TestNode::start(N1, recover(Recovered::default()), KvInvariants::new(1, SessionOptions::default(), false))
}

#[test]
fn the_invariants_of_the_protocol_are_checked() {
    leader().assert_checks_recovery(recover);
    leader().assert_checks_convergence(&recover(Recovered::default()));
    assert_checks_elections(leader(), |message| message);
}

#[test]
fn responses_are_compared_with_the_committed_log() {
    let mut node = leader();
    let behind = recover(Recovered::default());
    node.request(KvRequest::Command(Command::Open.encode()));
    let session = SessionId(2);
    let at = node.now.plus_micros(1);
    let mut accepts = |server, request: &KvRequest, response| {
        node.invariants.on_response(at, server, &ReceivedRequest { at, request: request.clone() }, response).is_ok()
    };
    let [success, unknown] =
        [SessionOutput::Opened(session), SessionOutput::Rejected(SessionError::UnknownSession)].map(KvResponse::Output);
    let read = KvRequest::Query(Query::Read { key: "x".into() });
    assert!(accepts(&node.server, &read, &success) && !accepts(&behind, &read, &success));
    let command = KvRequest::Command(Command::InSession { session, sequence: 1, awaiting: 1, command: &[] }.encode());
    assert!(accepts(&node.server, &command, &success) && !accepts(&node.server, &command, &unknown));
    let change = KvRequest::ChangeMembership(Change::Remove(N1));
    assert!(
        accepts(&node.server, &change, &KvResponse::Unknown) && !accepts(&node.server, &change, &KvResponse::Changed)
    );
}

#[test]
fn a_read_needs_no_majority_with_a_lease() {
    for (has_leases, senders, expected) in [(false, 2, false), (false, 3, true), (true, 0, true)] {
        let mut invariants = KvInvariants::<OnRaft>::new(5, SessionOptions::default(), has_leases);
        for from in (1..=5).rev().take(senders) {
            invariants.sent(Time::from_micros(1), NodeId(from), N1, &Message { term: 0, body: Body::Stale });
        }
        assert_eq!(invariants.reads.check(Time::from_micros(1), 0).is_ok(), expected);
    }
}

#[test]
fn a_session_may_expire_during_a_request() {
    let mut log = invariants().log;
    (0..3).for_each(|_| log.push(Time::from_micros(1), &Payload::Command(Command::Open.encode())));
    let command = Command::InSession { session: SessionId(1), sequence: 1, awaiting: 1, command: &[] }.encode();
    assert_eq!([1, 2].map(|at| log.check_session(Time::from_micros(at), &command, false).is_ok()), [true, false]);
}

#[test]
fn a_configuration_commits_only_its_own_change() {
    let mut log = invariants().log;
    let n5 = NodeId(5);
    let n6 = NodeId(6);
    let changes =
        [Change::AddLearner(n5), Change::AddLearner(n6), Change::Promote(n5), Change::Remove(n6), Change::Remove(n5)];
    log.changes = changes.map(|change| (change, Counts::default())).into();
    for (last, change) in changes.iter().enumerate() {
        log.push(Time::ZERO, &Payload::Configuration(log.members.after(*change).unwrap()));
        assert_eq!(
            changes.map(|change| log.changes[&change].committed),
            [0, 1, 2, 3, 4].map(|index| u64::from(index <= last))
        );
    }
}
