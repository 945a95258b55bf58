//! Each property rejects a wrong sequence of events, and accepts the nearest correct one.

use super::*;
use crate::Timestamp;
use rashomon_kv::test_node::{N1, N2};

pub(super) const TXN: TxnId = TxnId(at(1));
pub(super) const COMMIT: Decision = Decision::Commit { at: at(2) };
pub(super) const ACKNOWLEDGE: TxnMessage = TxnMessage::Acknowledge { txn: TXN };
const YES: TxnMessage = TxnMessage::Voted { txn: TXN, vote: Vote::Yes };

pub(super) const fn at(count: u64) -> Timestamp {
    Timestamp { epoch: 1, count }
}

pub(super) fn decide(decision: Decision) -> TxnMessage {
    TxnMessage::Decide { txn: TXN, decision }
}

pub(super) fn executed(count: u64) -> TxnMessage {
    TxnMessage::Executed { txn: TXN, stamp: Stamp { incarnation: 1, count }, reads: Vec::new() }
}

pub(super) fn prepare() -> TxnMessage {
    TxnMessage::Prepare { txn: TXN, stamp: Stamp { incarnation: 1, count: 1 }, participants: vec![N2] }
}

enum Event {
    ShardSends(TxnMessage),
    PreparedOnDisk,
    Decides(NodeId, Decision),
    ClientGets(Decision),
}
use Decision::Abort;
use Event::{ClientGets, Decides, PreparedOnDisk, ShardSends};

const READ_ONLY: Event = ShardSends(TxnMessage::Voted { txn: TXN, vote: Vote::ReadOnly });

/// The events happen after the coordinator n1 has asked the shard n2 for its vote.
fn after(events: &[Event]) -> TxnInvariants {
    let mut invariants = TxnInvariants::default();
    let now = Time::ZERO;
    invariants.on_disk.insert(N2, BTreeSet::new());
    for (from, to, message) in
        [(N1, N2, TxnMessage::Execute { txn: TXN, ops: Vec::new() }), (N2, N1, executed(1)), (N1, N2, prepare())]
    {
        invariants.sent(now, 0, from, to, &Message::Commit(message));
    }
    for event in events {
        match event {
            ShardSends(message) => invariants.sent(now, 0, N2, N1, &Message::Commit(message.clone())),
            PreparedOnDisk => _ = invariants.on_disk.insert(N2, [TXN].into()),
            Decides(node, decision) => invariants.decide(now, *node, TXN, *decision),
            ClientGets(decision) => invariants.on_client_response(now, TXN, decision.is_commit()),
        }
    }
    invariants
}

fn violated(events: &[Event]) -> &'static str {
    after(events).violation().map_or("", |(_, violation)| violation.name())
}

#[test]
fn all_nodes_and_the_client_get_one_decision() {
    for (first, then) in [(COMMIT, COMMIT), (COMMIT, Abort), (Abort, COMMIT), (Abort, Abort)] {
        for (one, other, rule) in [
            (Decides(N1, first), Decides(N1, then), "stability"),
            (Decides(N2, first), ShardSends(decide(then)), "stability"),
            (Decides(N1, first), Decides(N2, then), "agreement"),
            (Decides(N1, first), ClientGets(then), "client-agreement"),
            (ClientGets(first), Decides(N1, then), "client-agreement"),
        ] {
            assert_eq!(violated(&[READ_ONLY, one, other]), if first == then { "" } else { rule });
        }
    }
}

#[test]
fn the_decision_follows_from_the_votes() {
    assert_eq!([COMMIT, Abort].map(|decision| violated(&[Decides(N1, decision)])), ["commit-validity", ""]);
    assert_eq!(after(&[READ_ONLY, Decides(N1, Abort)]).needless_aborts(), [TXN]);
    assert_eq!(after(&[Decides(N1, Abort)]).needless_aborts(), []);
}

#[test]
fn a_shard_confirms_only_what_is_durable_and_was_read() {
    assert_eq!(violated(&[PreparedOnDisk, ShardSends(YES)]), "");
    assert_eq!(violated(&[ShardSends(YES)]), "durable-before-sent");
    assert_eq!(violated(&[Decides(N1, Abort), ShardSends(YES)]), "");
    assert_eq!(violated(&[ShardSends(executed(2)), PreparedOnDisk, ShardSends(YES)]), "same-execution");
    assert_eq!(violated(&[ShardSends(ACKNOWLEDGE)]), "");
    assert_eq!(violated(&[PreparedOnDisk, ShardSends(ACKNOWLEDGE)]), "durable-before-sent");
}

#[test]
fn a_read_only_vote_needs_the_locks_of_the_confirmed_execution() {
    assert_eq!(violated(&[ShardSends(executed(1)), READ_ONLY]), "");
    assert_eq!(violated(&[READ_ONLY, READ_ONLY]), "strict-locking");
    assert_eq!(violated(&[READ_ONLY, ShardSends(executed(2)), READ_ONLY]), "strict-locking");
}
