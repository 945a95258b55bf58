//! Carries the messages of two-phase commit between the coordinator and the shards, wherever these are.
//!
//! The coordinator is that of [`rashomon_txn`] with `2pc-raft`. It repeats each message until it gets a response, so a message for
//! a shard that is on its way is simply dropped.

use std::collections::BTreeMap;
use std::mem::{Discriminant, discriminant};

use rashomon_core::{NodeId, Time};
use rashomon_server::{Input, RecoverError, Recovered, RequestId, Timing};

use super::participant::{Participant, Phase};
use super::{Assignment, Config, Message, ShardId, ShardNode, shard_of, store};
use rashomon_txn::{Decision, Protocol, Replicated, TxnId, TxnMessage, TxnTiming};

/// No transaction starts on a shard that has this many, or on a node with this many uncommitted steps. Otherwise they could start
/// faster than they end.
const MAX_OPEN: usize = 128;

/// What a node does for the transactions of the groups that it leads.
#[derive(Debug, Default)]
pub(super) struct Transactions {
    /// The messages that are in a log but not applied. Their repetitions are dropped.
    proposed: BTreeMap<RequestId, (ShardId, TxnId, Discriminant<TxnMessage>)>,
    next_inquiry: Time,
}

impl ShardId {
    /// The coordinator addresses its participants like nodes.
    pub(super) fn address(self) -> NodeId {
        NodeId(self.0)
    }

    pub(super) fn at(address: NodeId) -> Self {
        Self(address.0)
    }
}

/// Recovers this node's member of the coordinators.
pub(super) fn coordinator(
    config: &Config,
    raft: rashomon_raft::Config,
    recovered: Recovered,
) -> Result<Replicated, RecoverError> {
    let Timing { heartbeat_us, election_max_us, .. } = raft.timing;
    // Each phase can wait for an election in a group.
    let timing = TxnTiming {
        resend_us: heartbeat_us,
        execute_us: 3 * election_max_us,
        vote_us: 3 * election_max_us,
        ..TxnTiming::default()
    };
    let config = rashomon_txn::Config {
        shards: (0..config.shards).map(|shard| ShardId(shard).address()).collect(),
        timing,
        limits: config.txn_limits,
        seed: raft.seed,
        ..rashomon_txn::Config::new(raft.id, 0, Protocol::TwoPhaseRaft)
    };
    Replicated::recover_with(
        config,
        raft,
        |config, key| shard_of(key.as_str(), config.shards.len() as u16).address(),
        recovered,
    )
}

impl ShardNode {
    /// Sends a message of the coordinator to all nodes that may lead the owner of the shard.
    pub(super) fn send_to_shard(&mut self, shard: ShardId, message: &TxnMessage) {
        let Assignment { owner, from, .. } = self.directory.machine().get(shard);
        let mut nodes: Vec<NodeId> =
            from.into_iter().chain([owner]).flat_map(|group| self.possible_leaders(group)).collect();
        nodes.sort_unstable();
        nodes.dedup();
        for node in nodes {
            self.send(node, Message::ToShard { shard, message: message.clone() });
        }
    }

    /// Adds a message of the coordinator to the log of the shard's owner, if this node leads it.
    pub(super) fn propose_to_shard(&mut self, shard: ShardId, message: TxnMessage) {
        let owner = self.groups.iter().find(|(_, raft)| raft.is_leader() && raft.machine().serves(shard));
        let Some((&group, raft)) = owner else { return };
        let txn = message.txn();
        let proposed = &self.transactions.proposed;
        let Some(open) = raft.machine().get(shard).map(|held| &held.participant.open) else { return };
        let phase = open.get(&txn).map(|part| part.phase);
        let has_capacity = proposed.len().max(open.len()) < MAX_OPEN.min(self.config.raft.limits.open_requests);
        let is_needed = match message {
            TxnMessage::Execute { .. } => phase.map_or(has_capacity, |phase| phase == Phase::Executed),
            TxnMessage::Decide { decision: Decision::Abort, .. } => {
                phase.is_some() || proposed.values().any(|step| (step.0, step.1) == (shard, txn))
            }
            TxnMessage::Prepare { .. } | TxnMessage::Decide { .. } => true,
            _ => false,
        };
        let step = (shard, txn, discriminant(&message));
        if is_needed && !proposed.values().any(|open| *open == step) {
            let id = self.own_request();
            self.transactions.proposed.insert(id, step);
            let request = rashomon_server::Request::Command(store::Command::Txn { shard, message }.encode());
            self.step_group(group, Input::Request { id, request });
        }
    }

    /// Passes on the responses of a shard, if the request was a step of a transaction.
    pub(super) fn on_step_response(&mut self, id: RequestId, response: &rashomon_server::Response<store::StoreOutput>) {
        if let Some((shard, ..)) = self.transactions.proposed.remove(&id)
            && let rashomon_server::Response::Output(store::StoreOutput::Txn(replies)) = response
        {
            replies.iter().for_each(|reply| self.send_to_coordinator(shard, reply.clone()));
        }
    }

    fn send_to_coordinator(&mut self, shard: ShardId, message: TxnMessage) {
        if let Some(leader) = self.coordinator.raft().leader() {
            self.send(leader, Message::ToCoordinator { shard, message });
        }
    }

    /// Asks for the decisions on all open transactions from time to time. Their coordinator may have failed, and an abort is
    /// sent only once.
    pub(super) fn inquire(&mut self) {
        if self.now < self.transactions.next_inquiry {
            return;
        }
        self.transactions.next_inquiry = self.now.plus_micros(self.config.raft.timing.election_min_us);
        // A group that this node no longer leads may never answer.
        let groups = &self.groups;
        let leads = |shard| groups.values().any(|raft| raft.is_leader() && raft.machine().serves(shard));
        self.transactions.proposed.retain(|_, (shard, ..)| leads(*shard));
        for (shard, txn, _) in self.open_transactions() {
            self.send_to_coordinator(shard, TxnMessage::Inquire { txn });
        }
    }

    fn led_participants(&self) -> impl Iterator<Item = (ShardId, &Participant)> {
        self.groups.values().filter(|raft| raft.is_leader()).flat_map(|raft| raft.machine().participants())
    }

    /// The transactions that hold locks or wait for them, in the groups that this node leads.
    pub(super) fn open_transactions(&self) -> Vec<(ShardId, TxnId, Phase)> {
        self.led_participants()
            .flat_map(|(shard, held)| held.open.iter().map(move |(txn, part)| (shard, *txn, part.phase)))
            .collect()
    }

    /// The decisions of the coordinators, then what the groups that this node leads have done.
    pub(super) fn decisions(&self) -> Vec<(TxnId, &'static str)> {
        let decided = self.led_participants().flat_map(|(_, held)| held.decided.iter());
        let prepared = self.open_transactions().into_iter().filter(|(.., phase)| *phase == Phase::Prepared);
        let mut decisions = self.coordinator.decisions();
        decisions.extend(decided.map(|(txn, decision)| (txn, decision.name())));
        decisions.extend(prepared.map(|(_, txn, _)| (txn, "prepared")));
        decisions
    }
}
