//! A connected majority must serve, if the system promises that. Faults that heal by themselves would hide such a stall.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Result;
use rashomon_core::{NodeId, list_nodes};
use rashomon_nemesis::{Direction, FaultKind, NodeState};
use rashomon_plan::{Environment, STATELESS_WORKLOADS, StalledMajority};
use rashomon_sandbox::{Links, VirtualLinks};

use super::Player;
use super::requests::Wait;
use crate::phases::stalls::only_delays;

/// Nodes are in a loop if they exchange more messages than this, plus some for each second and for each operation that a node may
/// have missed.
const MAX_MESSAGES: u64 = 1_000;
const MESSAGES_PER_S: u64 = 200;
const MESSAGES_PER_OPERATION: u64 = 5;
/// With this latency, `ready_s` of a loop costs little CPU time, and any cluster still works.
const THROTTLED_LATENCY: Duration = Duration::from_millis(20);

/// Counts the messages between the connected nodes during one wait. Only virtual time can do that.
pub(super) struct PeerMessages {
    network: Option<VirtualLinks>,
    links: Links,
    started: tokio::time::Instant,
    at_start: u64,
    count: u64,
    max: u64,
    is_endless: bool,
}

impl PeerMessages {
    pub(super) fn new(nodes: &BTreeSet<NodeId>, operations: u64) -> Result<Self> {
        let pairs = nodes.iter().flat_map(|from| nodes.iter().map(move |to| (*from, *to)));
        let links: Links = pairs.filter(|(from, to)| from != to).collect();
        let network = if links.is_empty() { None } else { VirtualLinks::current() };
        let at_start = network.map_or(Ok(0), |network| network.delivered_messages(&links))?;
        let max = MAX_MESSAGES + operations * MESSAGES_PER_OPERATION;
        Ok(Self { network, links, started: tokio::time::Instant::now(), at_start, count: 0, max, is_endless: false })
    }

    pub(super) fn count(&self) -> Option<u64> {
        self.network.map(|_| self.count)
    }

    /// Returns whether it has just found a loop, and has slowed down the links.
    pub(super) fn update(&mut self) -> Result<bool> {
        let Some(network) = self.network else { return Ok(false) };
        self.count = network.delivered_messages(&self.links)? - self.at_start;
        if self.is_endless || self.count <= self.max + self.started.elapsed().as_secs() * MESSAGES_PER_S {
            return Ok(false);
        }
        self.is_endless = true;
        network.throttle(&self.links, THROTTLED_LATENCY)?;
        Ok(true)
    }

    /// Without a success the links stay slow, because the loop may go on after the faults.
    pub(super) fn end_throttling(&self) -> Result<()> {
        if let Some(network) = self.network
            && self.is_endless
        {
            network.throttle(&self.links, Duration::ZERO)?;
        }
        Ok(())
    }
}

impl Player<'_> {
    /// Whether only a bug can keep the connected nodes from accepting a write.
    pub(super) fn must_serve(&self) -> bool {
        let plan = self.run.plan;
        // A busy machine may be the reason in real time, and other workloads have writes that may fail by design.
        let is_promised = plan.system.info().majority_serves
            && plan.environment == Environment::VirtualTime
            && STATELESS_WORKLOADS.contains(&plan.workload);
        is_promised && self.has_written && !self.has_lasting_faults && !self.is_over() && self.has_clean_majority()
    }

    /// A node that can still send or receive may disturb the others, which few systems promise to survive.
    fn has_clean_majority(&self) -> bool {
        let plan = self.run.plan;
        let active = self.nemesis.active_faults();
        let connected = self.connected();
        let absent = &NodeId::all(plan.layout().servers).collect::<BTreeSet<_>>() - &connected;
        let is_silent = |node: &NodeId| {
            self.gate_of(*node).direction() == Some(Direction::Both) || active.not_running().contains(node)
        };
        let is_running = |node: &NodeId| self.run.cluster.node(*node).is_some_and(|node| node.is_running());
        let has_client = |node: &NodeId| (0..plan.clients.into()).any(|client| plan.assigned_node(client) == *node);
        let are_faults_harmless = active.iter().all(|(fault, _)| match fault.node_state() {
            Some(NodeState::MayExit | NodeState::Removed) => false,
            Some(NodeState::Down | NodeState::PoweredOff | NodeState::Paused) => true,
            // The only custom faults of a round are safe maintenance commands.
            None if matches!(fault.kind(), FaultKind::Partition | FaultKind::Custom) => true,
            None => only_delays(fault) && !matches!(fault.kind(), FaultKind::Hold | FaultKind::Clock),
        });
        // If no node is absent, the general liveness rule applies.
        !absent.is_empty()
            && absent.iter().all(|node| self.voters.contains(node) && is_silent(node))
            && self.is_majority(self.voters.len() - absent.len())
            && connected.iter().all(is_running)
            && plan.layout().client_nodes.iter().all(has_client)
            && are_faults_harmless
    }

    /// Ends the rounds, unless something else explains the outage by now.
    pub(super) fn report_stalled_majority(&mut self, wait: Wait) {
        if !self.must_serve() || wait.errors == 0 {
            return;
        }
        let nodes = self.connected();
        self.log(format!("{} accept no write", list_nodes(&nodes)));
        let stall = StalledMajority {
            nodes,
            from: wait.started_at,
            until: self.now(),
            attempts: wait.errors,
            last_error: wait.last_error,
            endless_messages: wait.messages.is_endless.then_some(wait.messages.count),
        };
        self.run.round_log.borrow_mut().stalled_majority = Some(stall);
        self.end.request();
    }
}
