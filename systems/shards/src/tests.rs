//! Tests of moves, of transactions, of the store and of the client, each without the others.

use bytes::Bytes;
use rashomon_core::{NodeId, Time};
use rashomon_history::{Call, Outcome, Returned, Value};
use rashomon_server::api::{Api, HttpRequest, HttpResponse, SessionUse, TransportError};
use rashomon_server::client_machine::{ClientMachine, Next};
use rashomon_server::session::{self, SessionId, SessionOutput};
use rashomon_server::{Change, Configuration, StateMachine};

use super::members::next_changes;
use super::store::{Command, StoreOutput};
use super::{Config, GroupId, Groups, Response, ShardApi, ShardClient, ShardClientOptions, ShardId, Store};
use rashomon_kv::{ClientOptions, Object};
use rashomon_txn::{AbortReason, Decision, Op, Timestamp, TxnId, TxnMessage, Vote};

const SHARD: ShardId = ShardId(0);

/// The groups of a cluster with one shard: its first owner, and the other one.
fn two_groups() -> (Store, Store) {
    let groups = Groups { nodes: 2 };
    let raft = rashomon_raft::Config::new(NodeId(1), (1..=groups.nodes).map(NodeId));
    let config = Config::new(raft, groups, 1);
    let first = super::Directory::new(groups, 1);
    let one = Store::new(&config, &first, GroupId(1));
    let two = Store::new(&config, &first, GroupId(2));
    if one.serves(SHARD) { (one, two) } else { (two, one) }
}

fn apply(store: &mut Store, command: &Command) -> StoreOutput {
    store.apply(1, &command.encode())
}

fn apply_bytes(store: &mut Store, command: Bytes) -> StoreOutput {
    apply(store, &Command::Client { shard: SHARD, key: "a".into(), command })
}

fn once(store: &mut Store, command: &rashomon_kv::Command) -> StoreOutput {
    apply_bytes(store, SessionUse::wrap(None, &command.encode()))
}

fn read(store: &Store, key: &str) -> StoreOutput {
    store.query(&(SHARD, rashomon_kv::Query::Read { key: key.into() }))
}

fn object(object: Option<Object>) -> StoreOutput {
    StoreOutput::Kv(SessionOutput::Machine(rashomon_kv::KvOutput::Object(object)))
}

fn release(from: &mut Store, epoch: u64) -> Bytes {
    let StoreOutput::Released { content, .. } = apply(from, &Command::Release { shard: SHARD, epoch }) else {
        panic!("the shard was not released")
    };
    content
}

fn carry(from: &mut Store, to: &mut Store, epoch: u64) {
    let content = release(from, epoch);
    assert_eq!(apply(to, &Command::Install { shard: SHARD, epoch, content }), StoreOutput::Done);
}

#[test]
fn a_retry_after_a_move_is_not_applied_again() {
    let (mut old, mut new) = two_groups();
    let opened = apply_bytes(&mut old, session::Command::Open.encode());
    let StoreOutput::Kv(SessionOutput::Opened(session)) = opened else { panic!("{opened:?}") };
    let used = Some(SessionUse { session, sequence: 1, awaiting: 1 });
    let append = SessionUse::wrap(used, &rashomon_kv::Command::Append { key: "l".into(), value: 7.into() }.encode());
    let output = apply_bytes(&mut old, append.clone());
    carry(&mut old, &mut new, 2);
    assert_eq!(apply_bytes(&mut new, append), output);
    assert_eq!(read(&new, "l"), object(Some(Object::List(vec![7.into()]))));
    // The log of the new group starts with the same numbers, but its sessions get others.
    let next = apply_bytes(&mut new, session::Command::Open.encode());
    assert!(matches!(next, StoreOutput::Kv(SessionOutput::Opened(SessionId(id))) if id > session.0), "{next:?}");
}

#[test]
fn a_deleted_key_does_not_return_with_an_old_copy() {
    let (mut old, mut new) = two_groups();
    once(&mut old, &rashomon_kv::Command::Write { key: "a".into(), value: 1.into() });
    carry(&mut old, &mut new, 2);
    once(&mut new, &rashomon_kv::Command::Delete { key: "a".into() });
    carry(&mut new, &mut old, 3);
    assert_eq!(read(&old, "a"), object(None));
}

#[test]
fn only_the_owner_serves_requests() {
    let (mut old, mut new) = two_groups();
    let write = rashomon_kv::Command::Write { key: "a".into(), value: 1.into() };
    assert_eq!(once(&mut new, &write), StoreOutput::NotOwner(SHARD));
    let content = release(&mut old, 2);
    for store in [&mut old, &mut new] {
        assert_eq!(once(store, &write), StoreOutput::NotOwner(SHARD));
        assert_eq!(read(store, "a"), StoreOutput::NotOwner(SHARD));
    }
    apply(&mut new, &Command::Install { shard: SHARD, epoch: 2, content });
    assert_ne!(once(&mut new, &write), StoreOutput::NotOwner(SHARD));
}

#[test]
fn late_and_repeated_steps_change_nothing() {
    let (mut old, mut new) = two_groups();
    let content = release(&mut old, 2);
    assert_eq!(release(&mut old, 2), content, "the response may have been lost");
    let install = Command::Install { shard: SHARD, epoch: 2, content };
    apply(&mut new, &install);
    once(&mut new, &rashomon_kv::Command::Write { key: "a".into(), value: 1.into() });
    apply(&mut new, &install);
    assert_eq!(read(&new, "a"), object(Some(Object::Register(1.into()))));
    carry(&mut new, &mut old, 3);
    apply(&mut old, &Command::Discard { shard: SHARD, epoch: 2 });
    assert_eq!(apply(&mut old, &Command::Release { shard: SHARD, epoch: 2 }), StoreOutput::NotOwner(SHARD));
    assert_eq!(read(&old, "a"), object(Some(Object::Register(1.into()))));
}

#[test]
fn a_snapshot_restores_the_whole_state() {
    let (mut old, mut new) = two_groups();
    once(&mut old, &rashomon_kv::Command::Write { key: "a".into(), value: 1.into() });
    let snapshot = old.snapshot();
    new.restore(&snapshot).unwrap();
    assert_eq!(new.snapshot(), snapshot);
    assert_eq!(read(&new, "a"), read(&old, "a"));
    assert!(new.restore(&snapshot[1..]).is_err());
}

/// A client that writes, and its first request.
fn writing_client() -> (ShardClient, Next) {
    let kv = ClientOptions { assigned_node: NodeId(1), nodes: 5, sessions: false };
    let mut client = ShardClient::new(ShardClientOptions { kv, shards: 16, bug: None });
    let next =
        client.start(Time::ZERO, &Call::Write { key: "k".into(), value: Value::Int(1) }, Time::from_micros(100_000));
    (client, next)
}

fn sent(next: &Next) -> (NodeId, &HttpRequest, u64) {
    let Next::Send { node, request, attempt, .. } = next else { panic!("{next:?}") };
    (*node, request, *attempt)
}

fn respond(client: &mut ShardClient, next: &Next, now: u64, response: HttpResponse) -> Next {
    client.on_response(Time::from_micros(now), sent(next).2, Ok(response)).expect("the client waits for this")
}

#[test]
fn a_client_follows_its_shard_and_remembers_the_owner() {
    let (mut client, first) = writing_client();
    assert_eq!(sent(&first).0, NodeId(1));
    let elsewhere = |node| ShardApi::default().respond(Response::NotOwner { owner: GroupId(4), node: NodeId(node) });
    let second = respond(&mut client, &first, 10, elsewhere(4));
    let third = respond(&mut client, &second, 20, elsewhere(5));
    assert_eq!((sent(&third).0, sent(&third).1), (NodeId(5), sent(&first).1));
    let done = respond(&mut client, &third, 30, HttpResponse::fixed(br#"{"ok":true}"#));
    assert_eq!(done, Next::Done { outcome: Outcome::Ok(Returned::Done), node: NodeId(5) });
    let next = client.start(Time::from_micros(40), &Call::Read { key: "k".into() }, Time::from_micros(100_000));
    assert_eq!(sent(&next).0, NodeId(5));
}

#[test]
fn a_client_waits_while_its_shard_migrates_and_fails_only_at_the_deadline() {
    let moving = || ShardApi::default().respond(Response::Moving(SHARD));
    let (mut client, mut next) = writing_client();
    let mut requests = 0;
    let (outcome, ended) = loop {
        let waits = respond(&mut client, &next, requests * 5_000, moving());
        let Next::Wait { until } = waits else { panic!("{waits:?}") };
        requests += 1;
        match client.on_tick(until).expect("the wait is over") {
            Next::Done { outcome, .. } => break (outcome, until),
            again => next = again,
        }
    };
    assert!(matches!(outcome, Outcome::Fail(_)), "{outcome:?}");
    assert_eq!((requests, ended), (20, Time::from_micros(100_000)));
}

#[test]
fn a_lost_response_is_not_a_rejection() {
    let (mut client, next) = writing_client();
    let lost = client.on_response(Time::from_micros(10), sent(&next).2, Err(TransportError::Broken("reset".into())));
    assert!(matches!(lost, Some(Next::Done { outcome: Outcome::Info(_), .. })), "{lost:?}");
}

fn txn(count: u64) -> TxnId {
    TxnId(Timestamp { epoch: 1, count })
}

fn step(store: &mut Store, message: TxnMessage) -> Vec<TxnMessage> {
    let StoreOutput::Txn(replies) = apply(store, &Command::Txn { shard: SHARD, message }) else {
        panic!("not the owner")
    };
    replies
}

fn execute(count: u64) -> TxnMessage {
    TxnMessage::Execute { txn: txn(count), ops: vec![Op::Add { key: "a".into(), by: 5 }] }
}

/// The request for a vote on the execution that these replies end with.
fn prepare(replies: &[TxnMessage]) -> TxnMessage {
    let Some(TxnMessage::Executed { txn, stamp, .. }) = replies.last() else { panic!("{replies:?}") };
    TxnMessage::Prepare { txn: *txn, stamp: *stamp, participants: Vec::new() }
}

fn commit(count: u64) -> TxnMessage {
    TxnMessage::Decide { txn: txn(count), decision: Decision::Commit { at: txn(count).0 } }
}

#[test]
fn a_shard_votes_in_one_group_and_commits_in_another() {
    let (mut old, mut new) = two_groups();
    let vote = prepare(&step(&mut old, execute(2)));
    assert_eq!(read(&old, "a"), StoreOutput::Locked);
    assert_eq!(step(&mut old, vote), [TxnMessage::Voted { txn: txn(2), vote: Vote::Yes }]);
    assert_eq!(step(&mut old, execute(1)), [], "even an older transaction waits for a vote");
    carry(&mut old, &mut new, 2);
    assert_eq!(once(&mut new, &rashomon_kv::Command::Delete { key: "a".into() }), StoreOutput::Locked);
    let vote = prepare(&step(&mut new, commit(2)));
    step(&mut new, vote);
    step(&mut new, commit(1));
    assert_eq!(read(&new, "a"), object(Some(Object::Register(10.into()))));
}

#[test]
fn late_messages_do_not_commit_a_transaction_again() {
    let (mut store, _) = two_groups();
    let vote = prepare(&step(&mut store, execute(1)));
    for message in [vote.clone(), commit(1), execute(1), vote, commit(1)] {
        step(&mut store, message);
    }
    assert_eq!(read(&store, "a"), object(Some(Object::Register(5.into()))));
}

#[test]
fn an_older_transaction_takes_the_locks_of_one_without_a_vote() {
    let (mut store, _) = two_groups();
    let vote = prepare(&step(&mut store, execute(2)));
    assert_eq!(step(&mut store, execute(1))[0], TxnMessage::Rejected { txn: txn(2), reason: AbortReason::Wounded });
    assert_eq!(step(&mut store, vote), [TxnMessage::Voted { txn: txn(2), vote: Vote::No(AbortReason::Lost) }]);
}

#[test]
fn a_node_leaves_its_group_after_its_replacement_can_vote() {
    let wanted: Vec<NodeId> = GroupId(1).members(&[1, 3, 4, 5].map(NodeId)).collect();
    let mut members = Configuration::new([1, 2, 3].map(NodeId));
    for change in [Change::AddLearner(NodeId(4)), Change::Promote(NodeId(4)), Change::Remove(NodeId(2))] {
        assert_eq!(next_changes(&members, &wanted), [change]);
        members = members.after(change).unwrap();
    }
    assert_eq!(next_changes(&members, &wanted), []);
}

#[test]
fn shards_and_reads_stay_small_enough_for_a_message() {
    let (mut store, _) = two_groups();
    let large = |key: &str| rashomon_kv::Command::Write { key: key.into(), value: "x".repeat(3 << 20).into() };
    for key in ["a", "a", "a", "b"] {
        assert_ne!(once(&mut store, &large(key)), StoreOutput::Full);
    }
    assert_eq!(once(&mut store, &large("c")), StoreOutput::Full);
    once(&mut store, &rashomon_kv::Command::Delete { key: "b".into() });
    assert_ne!(once(&mut store, &large("c")), StoreOutput::Full);
    let reads = TxnMessage::Execute { txn: txn(1), ops: vec![Op::Read { key: "a".into() }; 3] };
    assert_eq!(step(&mut store, reads), [TxnMessage::Rejected { txn: txn(1), reason: AbortReason::TooLarge }]);
}
