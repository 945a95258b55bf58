//! The properties of atomic commitment. Clients can't see them, so they are checked while a cluster runs.
//!
//! | property | |
//! |---|---|
//! | AC1 agreement | no two members decide differently, also after recovery |
//! | AC2 stability | no member reverses its decision |
//! | AC3 validity | a commit needs a yes, or a read-only vote, of every shard that ran a step |
//! | client agreement | the response to the client is the decision |
//! | durable yes | a node that voted yes and has no decision can still commit after a crash |
//! | strict two-phase locking | a node that voted yes holds its exclusive locks until the decision |
//!
//! AC5 (eventually every node decides) and leaked locks are checked at the end of a run: [`undecided`] and [`orphan_locks`].
//! AC4 (without failures, a transaction commits if all vote yes) is only checked by tests: `TxnInvariants::needless_aborts`.
//!
//! Only the first violation is kept; nothing is checked after it.

mod protocol_rules;
mod violation;

use std::collections::{BTreeMap, BTreeSet};

use super::{Decision, Fact, Message, Stamp, TxnId, TxnMessage, TxnNode, Vote};
pub(crate) use protocol_rules::ProtocolRules;
use rashomon_core::{NodeId, Time};
use rashomon_server::{Write, WriteId};
use rashomon_simulation::world::Observer;
use violation::TxnViolation;

/// The known history of one transaction.
#[derive(Default)]
struct Observed {
    /// The nodes that received steps.
    participants: BTreeSet<NodeId>,
    /// The nodes that voted yes or read-only.
    agreed: BTreeSet<NodeId>,
    /// With three-phase commit, the nodes that have announced or acknowledged that all voted yes.
    knew: BTreeSet<NodeId>,
    /// The last execution of each shard, and the one that it should vote on.
    executed: BTreeMap<NodeId, Stamp>,
    to_confirm: BTreeMap<NodeId, Stamp>,
    first: Option<(NodeId, Decision)>,
    decided: BTreeMap<NodeId, Decision>,
    /// Whether its client got the response that it was committed.
    reported: Option<bool>,
}

/// Checks a transaction cluster while it runs. See the [module](self).
#[derive(Default)]
pub(crate) struct TxnInvariants {
    transactions: BTreeMap<TxnId, Observed>,
    /// For each shard, the transactions that it voted yes on and has not decided.
    in_doubt: BTreeMap<NodeId, BTreeSet<TxnId>>,
    /// For each shard, the transactions that it would find prepared after a crash.
    on_disk: BTreeMap<NodeId, BTreeSet<TxnId>>,
    /// For each shard, the executions whose locks it may still hold.
    executions: BTreeMap<NodeId, BTreeSet<(TxnId, Stamp)>>,
    violation: Option<(Time, TxnViolation)>,
}

impl TxnInvariants {
    /// The first violation, and when it happened.
    pub(crate) fn violation(&self) -> Option<&(Time, TxnViolation)> {
        self.violation.as_ref()
    }

    /// The number of committed transactions.
    #[cfg(test)]
    pub(crate) fn commits(&self) -> usize {
        self.transactions
            .values()
            .filter(|observed| observed.first.is_some_and(|(_, decision)| decision.is_commit()))
            .count()
    }

    /// Transactions that were aborted although all voted yes: there are none without failures (AC4).
    #[cfg(test)]
    pub(crate) fn needless_aborts(&self) -> Vec<TxnId> {
        let is_needless = |observed: &Observed| {
            observed.first.is_some_and(|(_, decision)| decision == Decision::Abort)
                && !observed.participants.is_empty()
                && observed.participants.is_subset(&observed.agreed)
        };
        self.transactions.iter().filter(|(_, observed)| is_needless(observed)).map(|(txn, _)| *txn).collect()
    }

    fn break_promise(&mut self, now: Time, violation: TxnViolation) {
        self.violation.get_or_insert((now, violation));
    }

    fn decide(&mut self, now: Time, node: NodeId, txn: TxnId, decision: Decision) {
        if let Some(in_doubt) = self.in_doubt.get_mut(&node) {
            in_doubt.remove(&txn);
        }
        let observed = self.transactions.entry(txn).or_default();
        let before = observed.decided.insert(node, decision);
        let first = *observed.first.get_or_insert((node, decision));
        let without: BTreeSet<NodeId> = observed.participants.difference(&observed.agreed).copied().collect();
        let reported = observed.reported;
        if before.is_some_and(|before| before.is_commit() != decision.is_commit()) {
            self.break_promise(now, TxnViolation::Stability { txn, node, now: decision });
        } else if first.1.is_commit() != decision.is_commit() {
            let knew = observed.knew.clone();
            self.break_promise(now, TxnViolation::Agreement { txn, first, then: (node, decision), knew });
        } else if decision.is_commit() && !without.is_empty() {
            self.break_promise(now, TxnViolation::Validity { txn, node, without });
        } else if reported.is_some_and(|reported| reported != decision.is_commit()) {
            self.break_promise(now, TxnViolation::ClientAgreement { txn, decided: (node, decision) });
        }
    }

    fn on_client_response(&mut self, now: Time, txn: TxnId, committed: bool) {
        let observed = self.transactions.entry(txn).or_default();
        observed.reported = Some(committed);
        if let Some(decided) = observed.first.filter(|(_, decision)| decision.is_commit() != committed) {
            self.break_promise(now, TxnViolation::ClientAgreement { txn, decided });
        }
    }

    /// Checks a message of a shard, whether or not the message does harm in this run.
    fn check_message(&mut self, node: NodeId, to: NodeId, message: &TxnMessage) -> Option<TxnViolation> {
        let txn = message.txn();
        let observed = self.transactions.entry(txn).or_default();
        if let TxnMessage::Prepare { stamp, .. } = message {
            observed.to_confirm.insert(to, *stamp);
        }
        let is_prepared = self.on_disk.get(&node)?.contains(&txn);
        match *message {
            TxnMessage::Executed { stamp, .. } => {
                observed.executed.insert(node, stamp);
                self.executions.entry(node).or_default().insert((txn, stamp));
                None
            }
            TxnMessage::Voted { vote: Vote::ReadOnly, .. } => {
                let had_locks =
                    self.executions.entry(node).or_default().remove(&(txn, *observed.to_confirm.get(&node)?));
                (!had_locks).then_some(TxnViolation::ReadsLocked { txn, node })
            }
            // The decision may have overtaken the vote.
            TxnMessage::Voted { .. } if observed.first.is_some() => None,
            TxnMessage::Voted { vote: Vote::Yes, .. } if !is_prepared => {
                Some(TxnViolation::DurableBeforeSent { txn, node, what: "vote" })
            }
            TxnMessage::Voted { vote: Vote::Yes, .. }
                if observed.executed.get(&node) != observed.to_confirm.get(&node) =>
            {
                Some(TxnViolation::SameExecution { txn, node })
            }
            TxnMessage::Acknowledge { .. } if is_prepared => {
                Some(TxnViolation::DurableBeforeSent { txn, node, what: "commit" })
            }
            TxnMessage::Decide { decision: now @ Decision::Abort, .. } if observed.decided.get(&node)?.is_commit() => {
                Some(TxnViolation::Stability { txn, node, now })
            }
            _ => None,
        }
    }

    /// Checks that a node holds the locks of transactions that it voted yes on.
    fn check_locks(&mut self, now: Time, node: NodeId, server: &TxnNode) {
        let Some((txn, key)) = server.shard().and_then(super::participant::Participant::prepared_without_lock) else {
            return;
        };
        let key = key.to_string();
        self.break_promise(now, TxnViolation::StrictLocking { txn, node, key });
    }
}

impl Observer<TxnNode> for TxnInvariants {
    fn recovered(&mut self, now: Time, node: NodeId, server: &TxnNode) {
        let Some(shard) = server.shard() else { return };
        self.executions.remove(&node);
        self.on_disk.insert(node, shard.in_doubt().into_iter().collect());
        for txn in self.in_doubt.get(&node).cloned().unwrap_or_default() {
            match shard.decision(txn) {
                Some(decision) => self.decide(now, node, txn, decision),
                None if shard.is_prepared(txn) => {}
                None => self.break_promise(now, TxnViolation::DurableYes { txn, node }),
            }
        }
        self.check_locks(now, node, server);
    }

    fn stepped(&mut self, now: Time, node: NodeId, server: &TxnNode) {
        if self.violation.is_some() {
            return;
        }
        for fact in server.facts() {
            match *fact {
                Fact::Decided { txn, decision } => self.decide(now, node, txn, decision),
                Fact::Responded { txn, committed } => self.on_client_response(now, txn, committed),
            }
        }
        self.check_locks(now, node, server);
    }

    fn sent(&mut self, now: Time, _number: u64, from: NodeId, to: NodeId, message: &Message) {
        let Message::Commit(message) = message else { return };
        if let Some(violation) = self.check_message(from, to, message) {
            self.break_promise(now, violation);
        }
        match message {
            TxnMessage::Execute { txn, .. } => {
                self.transactions.entry(*txn).or_default().participants.insert(to);
            }
            TxnMessage::Voted { txn, vote: Vote::Yes } => {
                let observed = self.transactions.entry(*txn).or_default();
                observed.agreed.insert(from);
                if !observed.decided.contains_key(&from) {
                    self.in_doubt.entry(from).or_default().insert(*txn);
                }
            }
            TxnMessage::Voted { txn, vote: Vote::ReadOnly } => {
                self.transactions.entry(*txn).or_default().agreed.insert(from);
            }
            TxnMessage::PreCommit { txn, .. } | TxnMessage::PreCommitted { txn } => {
                self.transactions.entry(*txn).or_default().knew.insert(from);
            }
            TxnMessage::Decide { txn, decision } if decision.is_commit() => {
                self.decide(now, from, *txn, *decision);
            }
            TxnMessage::Voted { vote: Vote::No(_), .. }
            | TxnMessage::Decide { .. }
            | TxnMessage::Executed { .. }
            | TxnMessage::Rejected { .. }
            | TxnMessage::Prepare { .. }
            | TxnMessage::Acknowledge { .. }
            | TxnMessage::Inquire { .. }
            | TxnMessage::State { .. } => {}
        }
    }

    fn arrived(&mut self, _now: Time, _number: u64, _to: NodeId) {}

    fn durable(&mut self, node: NodeId, _id: WriteId, write: &Write) {
        self.on_disk.entry(node).and_modify(|prepared| super::participant::follow_promises(prepared, write));
    }

    fn crashed(&mut self, _now: Time, _node: NodeId) {}
}

/// Transactions that shards voted yes on and have not decided: there are none long after all failures (AC5).
pub(crate) fn undecided(running: &BTreeMap<NodeId, &TxnNode>) -> Vec<(NodeId, TxnId)> {
    let for_server = |(node, server): (&NodeId, &&TxnNode)| {
        let prepared = server.shard().map(super::participant::Participant::in_doubt).unwrap_or_default();
        prepared.into_iter().map(|txn| (*node, txn)).collect::<Vec<_>>()
    };
    running.iter().flat_map(for_server).collect()
}

/// Shards on which transactions still hold locks or wait for them, with their number: there are none when there are no
/// more requests.
pub(crate) fn orphan_locks(running: &BTreeMap<NodeId, &TxnNode>) -> Vec<(NodeId, usize)> {
    let held = running.iter().map(|(node, server)| (*node, server.transactions_with_locks()));
    held.filter(|(_, count)| *count > 0).collect()
}

#[cfg(test)]
mod tests;
