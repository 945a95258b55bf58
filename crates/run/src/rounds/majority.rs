//! A connected majority must serve, if the system promises that. Faults that heal by themselves would hide such a stall.

use std::collections::BTreeSet;

use rashomon_core::{NodeId, list_nodes};
use rashomon_nemesis::{Direction, NodeState};
use rashomon_system::{STATELESS_WORKLOADS, StalledMajority};
use rashomon_workloads::{QUEUE, TOTAL_QUEUE};

use super::Player;
use super::requests::Wait;

impl Player<'_> {
    /// Whether only a bug can keep the connected nodes from accepting a write.
    pub(super) fn must_serve(&self) -> bool {
        let plan = self.run.plan;
        // Other workloads have writes that may fail by design. A queue, for example, may be full.
        let accepts_all_writes =
            STATELESS_WORKLOADS.contains(&plan.workload) && ![QUEUE, TOTAL_QUEUE].contains(&plan.workload);
        // A busy machine may be the reason in real time.
        let is_promised =
            plan.system.info().majority_serves && plan.environment().controls_time() && accepts_all_writes;
        // Each proof takes `ready_s`, and a second one would have the same signature.
        let needs_proof = is_promised && !self.run.has_stalled_majority() && !self.is_over();
        needs_proof && self.has_written && !self.has_lasting_faults && self.has_clean_majority()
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
        let has_client =
            |node: &NodeId| (0..plan.load.clients.into()).any(|client| plan.assigned_node(client) == *node);
        let are_faults_harmless = active.iter().all(|(fault, _)| match fault.node_state() {
            Some(NodeState::MayExit | NodeState::Removed) => false,
            Some(NodeState::Down | NodeState::PoweredOff | NodeState::Paused) => true,
            // The only custom faults of a round are safe maintenance commands.
            None if fault.kind().cuts_links() || fault.kind().runs_commands() => true,
            None => fault.only_delays() && !fault.kind().holds_threads() && !fault.kind().skews_clocks(),
        });
        // In the worst case, the absent nodes have joined, and the connected ones have not.
        let present_voters = connected.iter().filter(|node| self.voters.contains(node));
        let confirmed_voters = present_voters.filter(|node| !self.unconfirmed_voters.contains(node)).count();
        // If no node is absent, the general liveness rule applies.
        !absent.is_empty()
            && absent.iter().all(|node| self.voters.contains(node) && is_silent(node))
            && confirmed_voters > absent.len()
            && connected.iter().all(is_running)
            && plan.layout().client_nodes.iter().all(has_client)
            && are_faults_harmless
            && !self.has_closed_link()
    }

    /// Does nothing if something else explains the outage by now. The rounds go on, so that the stall hides no lost writes, unless a
    /// livelock makes them too expensive.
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
            endless_messages: wait.messages.filter(|_| wait.has_loop),
        };
        self.run.round_log.borrow_mut().stalled_majority = Some(stall);
        if wait.has_loop {
            self.run.is_stalled.set(true);
        }
    }
}
