//! Each rule rejects a wrong state, and accepts the nearest correct one.

use rashomon_server::{Input, Recovered, Request, RequestId};
use rashomon_simulation::Invariants as _;

use super::*;
use crate::shard::Shard;
use crate::{Assignment, Groups};
use rashomon_kv::test_node::{N1, TestNode, assert_checks_elections, raft_config};
use rashomon_txn::{Decision, Op, Timestamp};

type Node = TestNode<Shards>;

const SHARD: ShardId = ShardId(0);
const TXN: TxnId = TxnId(Timestamp { epoch: 1, count: 1 });

/// One node with two groups.
fn config() -> Config {
    Config::new(raft_config(), Groups { nodes: 1 }, 1)
}

fn recover(disk: Recovered) -> ShardNode {
    ShardNode::recover(config(), disk).unwrap()
}

fn start() -> Node {
    Node::start(N1, recover(Recovered::default()), ShardInvariants::new(&config()))
}

fn owner() -> GroupId {
    Directory::new(config().groups, 1).get(SHARD).owner
}

fn commit(node: &mut Node, group: GroupId, command: &store::Command) {
    let id = RequestId(0);
    node.server.step_group(group, Input::Request { id, request: Request::Command(command.encode()) });
    node.wait(0);
}

fn deliver(node: &mut Node, message: TxnMessage) {
    commit(node, owner(), &store::Command::Txn { shard: SHARD, message });
}

fn shard(node: &Node) -> Shard {
    node.server.groups[&owner()].machine().get(SHARD).unwrap().clone()
}

/// `TXN` writes x and reads y. A second transaction waits to write x and read z.
fn executed() -> Node {
    let mut node = start();
    for (txn, read) in [(TXN, "y"), (TxnId(Timestamp { epoch: 1, count: 2 }), "z")] {
        let ops = vec![Op::Write { key: "x".into(), value: 1.into() }, Op::Read { key: read.into() }];
        deliver(&mut node, TxnMessage::Execute { txn, ops });
    }
    node
}

#[test]
fn the_invariants_of_raft_are_checked_in_each_group() {
    start().assert_checks_recovery(recover);
    for group in [GroupId::DIRECTORY, GroupId(1), GroupId(2)] {
        assert_checks_elections(start(), |message| Message::Raft { group, message });
    }
}

#[test]
fn a_shard_is_released_before_it_is_installed() {
    for (is_released, expected) in [(true, ""), (false, "two-owners")] {
        let mut node = start();
        if is_released {
            commit(&mut node, owner(), &store::Command::Release { shard: SHARD, epoch: 2 });
        }
        let install = store::Command::Install { shard: SHARD, epoch: 2, content: shard(&node).content() };
        commit(&mut node, GroupId(3 - owner().0), &install);
        assert_eq!(node.violated(), expected);
    }
}

#[test]
fn locks_protect_their_keys_and_block_nothing_else() {
    let after = |damage: &dyn Fn(&mut Shard)| {
        let mut node = executed();
        let mut shard = shard(&node);
        let mut store = node.server.groups[&owner()].machine().clone();
        damage(&mut shard);
        store.apply(0, &store::Command::Install { shard: SHARD, epoch: 2, content: shard.content() }.encode());
        node.invariants.check_locks(&store);
        node.invariants.check_waiting(&store);
        node.violated()
    };
    let write =
        |key: &str| after(&|shard| shard.write(&rashomon_kv::Command::Write { key: key.into(), value: 2.into() }));
    assert_eq!(["x", "y", "z"].map(write), ["strict-locking", "strict-locking", ""]);
    assert_eq!(after(&|shard| shard.participant.locks = Default::default()), "strict-locking");
    let end_without_waking = |shard: &mut Shard| {
        shard.participant.open.remove(&TXN);
        shard.participant.locks.release(TXN);
    };
    assert_eq!(after(&end_without_waking), "woken");
}

#[test]
fn a_commit_is_applied_before_it_is_acknowledged() {
    for (is_applied, expected) in [(true, ""), (false, "durable-before-sent")] {
        let mut node = executed();
        let stamp = shard(&node).participant.open[&TXN].stamp;
        deliver(&mut node, TxnMessage::Prepare { txn: TXN, stamp, participants: Vec::new() });
        if is_applied {
            deliver(&mut node, TxnMessage::Decide { txn: TXN, decision: Decision::Commit { at: TXN.0 } });
        }
        let message = Message::ToCoordinator { shard: SHARD, message: TxnMessage::Acknowledge { txn: TXN } };
        node.invariants.sent(node.now, N1, N1, &message);
        assert_eq!(node.violated(), expected);
    }
}

#[test]
fn the_ring_follows_only_possible_changes() {
    use directory::Command::{Join, Leave};
    let mut node = start();
    let [one, two, unknown] = [1, 2, 3].map(GroupId);
    for (command, ring) in
        [(Leave(one), vec![two]), (Leave(two), vec![two]), (Join(unknown), vec![two]), (Join(one), vec![one, two])]
    {
        let id = node.server.own_request();
        node.server.send_to_directory(id, Request::Command(command.encode()));
        node.wait(0);
        assert_eq!(node.invariants.violation(), None);
        assert!(node.invariants.ring.1.iter().eq(&ring), "{command:?}");
    }
}

#[test]
fn shards_are_balanced_and_move_to_their_planned_group() {
    let at = |group| Assignment { owner: GroupId(group), from: None, epoch: 1, planned: GroupId(group) };
    let misplaced = Assignment { planned: GroupId(2), ..at(1) };
    let moving = Assignment { from: Some(GroupId(2)), ..misplaced };
    for (last, expected) in
        [(at(2), ""), (at(1), "placement"), (at(3), "placement"), (misplaced, "moves-continue"), (moving, "")]
    {
        // The limit is 10 of 16 shards.
        let shards = [vec![at(1); 10], vec![at(2); 5], vec![last]].concat();
        // The fields of a snapshot.
        let directory: Directory =
            store::decode(&store::encode(&(vec![1u16, 2], Vec::<u16>::new(), 0u64, shards))).unwrap();
        let config = Config { shards: 16, ..config() };
        let mut server = ShardNode::recover(config.clone(), Recovered::default()).unwrap();
        server.directory = Raft::recover(raft_config(), directory.clone(), Recovered::default()).unwrap();
        let invariants = ShardInvariants { directory: Invariants::new(1, directory), ..ShardInvariants::new(&config) };
        let (rule, text) = Node::start(N1, server, invariants).invariants.violation().unwrap_or_default();
        assert_eq!(rule, expected, "{last:?}");
        assert!(rule.is_empty() || text.contains(&last.planned.to_string()), "{text}");
    }
}

#[test]
fn the_final_state_must_follow_from_the_log() {
    for (bank, expected) in [(None, ""), (Some(Default::default()), "same-state")] {
        let mut node = start();
        let config = Config { bank, ..config() };
        let other = Node::start(
            N1,
            ShardNode::recover(config.clone(), Recovered::default()).unwrap(),
            ShardInvariants::new(&config),
        );
        node.invariants.converged(&[(N1, &other.server)].into());
        assert_eq!(node.violated(), expected);
    }
}
