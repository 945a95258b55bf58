//! The rules by which the protocols reach atomic commitment. A broken rule often needs several crashes at the right times before
//! it does harm, so the simulation checks the rules as well as the [properties](super).

use std::collections::{BTreeMap, BTreeSet};

use rashomon_core::{NodeId, Time};
use rashomon_server::{Write, WriteId};
use rashomon_simulation::world::{Observer, ReceivedRequest};
use rashomon_simulation::{Invariants, Running};

use super::TxnInvariants;
use crate::participant::Participant;
use crate::{
    Config, Decision, Decisions, Isolation, Message, Protocol, Request, Response, Stamp, Timestamp, Transactions,
    TxnId, TxnMessage, TxnNode,
};

/// The termination protocol of three-phase commit ends within this many intervals between inquiries.
const TERMINATION_INQUIRIES: u64 = 6;

/// How many of its last commits a shard is checked for at each step.
const RECENT: usize = 3;

/// The name of a rule, and how it was broken.
type Checked = Result<(), (&'static str, String)>;

/// Checks that the messages of the servers follow the commit protocol.
pub struct ProtocolRules {
    config: Config,
    properties: TxnInvariants,
    raft: rashomon_raft::Invariants<Decisions>,
    /// Whether shards must decide without their coordinator.
    never_blocks: bool,
    coordinator_down_since: Option<Time>,
    is_coordinator_down: bool,
    /// The greatest stamp that each shard has sent, and that of its earlier incarnations.
    stamps: BTreeMap<NodeId, (Stamp, Stamp)>,
    /// The greatest epoch in the messages of a single coordinator.
    epoch: u64,
    commit_times: BTreeMap<TxnId, Timestamp>,
    /// The transactions that the coordinator has begun to pre-commit.
    pre_committing: BTreeSet<TxnId>,
    /// The pre-commits that shards have confirmed.
    pre_committed: BTreeSet<(NodeId, TxnId)>,
    /// The commits that a coordinator has sent to shards, and whether they have acknowledged them.
    announced: BTreeMap<(TxnId, NodeId), bool>,
    /// When the greatest timestamp of a commit grew, and to what.
    latest_commits: Vec<(Time, Timestamp)>,
    acknowledged: BTreeMap<NodeId, Vec<TxnId>>,
    broken: Checked,
}

impl ProtocolRules {
    pub(crate) fn new(config: Config, has_only_kills: bool) -> Self {
        Self {
            properties: TxnInvariants::default(),
            raft: rashomon_raft::Invariants::new(
                config.coordinators.len() as u16,
                Decisions::new(config.limits.decisions),
            ),
            never_blocks: has_only_kills && config.protocol == Protocol::ThreePhase,
            coordinator_down_since: None,
            is_coordinator_down: false,
            stamps: BTreeMap::new(),
            epoch: 0,
            commit_times: BTreeMap::new(),
            pre_committing: BTreeSet::new(),
            pre_committed: BTreeSet::new(),
            announced: BTreeMap::new(),
            latest_commits: Vec::new(),
            acknowledged: BTreeMap::new(),
            broken: Ok(()),
            config,
        }
    }

    fn note(&mut self, check: impl FnOnce(&mut Self) -> Checked) {
        if self.broken.is_ok() {
            self.broken = check(self);
        }
    }

    fn is_member(&self, node: NodeId) -> bool {
        self.config.protocol == Protocol::TwoPhaseRaft && self.config.is_coordinator(node)
    }

    /// What a server has reported to others must survive a crash.
    fn check_recovery(&mut self, node: NodeId, server: &TxnNode) -> Checked {
        self.stamps.entry(node).and_modify(|(greatest, earlier)| *earlier = *greatest);
        for (txn, prepared) in server.shard().iter().flat_map(|shard| &shard.prepared) {
            if prepared.promise.pre_committed.is_none() && self.pre_committed.contains(&(node, *txn)) {
                return Err((
                    "durable-kept",
                    format!("transaction {txn}: {node} has forgotten its pre-commit in a crash"),
                ));
            }
        }
        let Some(coordinator) = server.single() else { return Ok(()) };
        if coordinator.epoch() <= self.epoch {
            return Err(("unique-ids", format!("{node} uses epoch {} again after a crash", coordinator.epoch())));
        }
        match self
            .announced
            .iter()
            .find(|((txn, _), is_acknowledged)| !**is_acknowledged && !coordinator.keeps_commit(*txn))
        {
            Some(((txn, shard), _)) => Err((
                "durable-kept",
                format!("transaction {txn}: {node} has forgotten the commit before {shard} acknowledged it"),
            )),
            None => Ok(()),
        }
    }

    fn check_shard(&mut self, now: Time, node: NodeId, shard: &Participant) -> Checked {
        if let Some((txn, key)) = shard.missed_wakeup() {
            return Err((
                "woken",
                format!("transaction {txn} waits for {key} at {node}, although no other transaction has locked it"),
            ));
        }
        if let Some(txn) =
            self.acknowledged.get(&node).into_iter().flatten().rev().take(RECENT).find(|txn| shard.would_deny(**txn))
        {
            return Err((
                "stability",
                format!("transaction {txn}: {node} has committed it, but would report it as aborted"),
            ));
        }
        let is_overdue = |since: Time| now.micros_since(since) > TERMINATION_INQUIRIES * self.config.timing.inquire_us;
        if self.never_blocks
            && self.is_coordinator_down
            && is_overdue(*self.coordinator_down_since.get_or_insert(now))
            && let Some((txn, _)) = shard.prepared.iter().find(|(_, prepared)| !prepared.recovered)
        {
            return Err((
                "non-blocking",
                format!("transaction {txn}: {node} waits for the coordinator, which three-phase commit must avoid"),
            ));
        }
        Ok(())
    }

    fn check_message(&mut self, now: Time, from: NodeId, to: NodeId, message: &TxnMessage) -> Checked {
        let txn = message.txn();
        let is_of_coordinator = self.config.is_coordinator(from);
        let broken = |rule, what: &str| Err((rule, format!("transaction {txn}: {from} {what}")));
        self.epoch = self.epoch.max(txn.0.epoch);
        if let TxnMessage::PreCommit { at, .. } | TxnMessage::Decide { decision: Decision::Commit { at }, .. } = message
            && self.commit_times.entry(txn).or_insert(*at) != at
        {
            return broken("one-timestamp", "commits it with another timestamp than before");
        }
        match *message {
            TxnMessage::Executed { stamp, .. } => {
                let (greatest, earlier) = self.stamps.entry(from).or_default();
                *greatest = stamp.max(*greatest);
                if stamp <= *earlier {
                    return broken("unique-ids", "numbers its executions as before its crash");
                }
            }
            TxnMessage::PreCommit { .. } if is_of_coordinator => self.pre_committing.extend([txn]),
            TxnMessage::PreCommitted { .. } => self.pre_committed.extend([(from, txn)]),
            TxnMessage::Acknowledge { .. } => {
                self.announced.insert((txn, from), true);
                self.acknowledged.entry(from).or_default().push(txn);
            }
            TxnMessage::Decide { decision: Decision::Abort, .. }
                if is_of_coordinator && self.pre_committing.contains(&txn) =>
            {
                return broken(
                    "pre-commit-kept",
                    "aborted it after a pre-commit, from which shards may conclude a commit",
                );
            }
            TxnMessage::Decide { decision: Decision::Abort, .. } if self.announced.get(&(txn, to)) == Some(&false) => {
                return broken(
                    "agreement",
                    &format!("sent an abort to {to}, which has not yet acknowledged the commit"),
                );
            }
            TxnMessage::Decide { decision: Decision::Commit { at }, .. } if is_of_coordinator => {
                self.announced.entry((txn, to)).or_default();
                if self.latest_commits.last().is_none_or(|(_, latest)| *latest < at) {
                    self.latest_commits.push((now, at));
                }
            }
            _ => {}
        }
        Ok(())
    }
}

impl Invariants<Transactions> for ProtocolRules {
    fn recovered(&mut self, now: Time, node: NodeId, server: &TxnNode) {
        self.properties.recovered(now, node, server);
        if let Some(raft) = server.member() {
            self.raft.recovered(node, raft);
        }
        if server.single().is_some() {
            (self.is_coordinator_down, self.coordinator_down_since) = (false, None);
        }
        self.note(|this| this.check_recovery(node, server));
    }

    fn stepped(&mut self, now: Time, node: NodeId, server: &TxnNode) {
        self.properties.stepped(now, node, server);
        if let Some(raft) = server.member() {
            self.raft.stepped(node, raft);
        }
        if let Some(shard) = server.shard() {
            self.note(|this| this.check_shard(now, node, shard));
        }
    }

    fn sent(&mut self, now: Time, from: NodeId, to: NodeId, message: &Message) {
        self.properties.sent(now, 0, from, to, message);
        match message {
            Message::Raft(message) => self.raft.sent(from, to, message),
            Message::Commit(message) => self.note(|this| this.check_message(now, from, to, message)),
        }
    }

    /// The ID of a transaction is the timestamp of its snapshot.
    fn on_response(
        &mut self,
        _now: Time,
        _server: &TxnNode,
        received: &ReceivedRequest<Request>,
        response: &Response,
    ) -> Result<(), String> {
        if self.config.isolation == Isolation::Snapshot
            && let Response::Committed { txn, .. } | Response::Aborted { txn, .. } = response
            && let Some((_, latest)) = self.latest_commits.iter().rfind(|(at, _)| *at < received.at)
            && txn.0 < *latest
        {
            return Err(format!("its snapshot lacks the commit at {latest}, which happened before the request"));
        }
        Ok(())
    }

    fn durable(&mut self, node: NodeId, write: &Write) {
        self.properties.durable(node, WriteId(0), write);
        if self.is_member(node) {
            self.raft.durable(node, write);
        }
    }

    fn crashed(&mut self, node: NodeId) {
        if self.is_member(node) {
            self.raft.crashed(node);
        }
        self.is_coordinator_down |= self.config.is_coordinator(node);
    }

    /// `Transactions::unfinished` contains the final checks.
    fn converged(&mut self, _running: &Running<'_, Transactions>) {}

    fn violation(&self) -> Option<(String, String)> {
        let property = self.properties.violation().map(|(_, broken)| (broken.name(), broken.to_string()));
        let of_raft = || self.raft.broken_rule();
        property.or_else(of_raft).or_else(|| self.broken.clone().err()).map(|(name, text)| (name.into(), text))
    }

    fn no_leader_reason(&self) -> Option<String> {
        self.raft.no_leader_reason()
    }
}

#[cfg(test)]
mod tests;
