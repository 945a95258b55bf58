//! Whether a node still responds. An error is a response, too: many servers reject writes after an error of their disk.

use std::sync::Arc;
use std::time::Instant;

use rashomon_core::NodeId;

use super::Run;
use crate::environment::HangCheck;

impl Run<'_> {
    /// Uses the requests of the workload. A health probe alone may only show that the kernel accepts connections.
    pub(super) fn hang_check(&self) -> HangCheck {
        let workload = Arc::clone(&self.workload);
        let client_nodes = self.plan.layout().client_nodes;
        let responds_to_probe = self.watch.responding();
        let has_responded = move |node: NodeId, since: Instant| {
            let traffic = |node: NodeId| workload.traffic.of(&node.to_string());
            let is_over = |wait: Option<Instant>| wait.is_none_or(|start| start >= since);
            let are_clients_served = if client_nodes.contains(&node) {
                is_over(traffic(node).silent_since)
            } else {
                // An error of the node in front of a backend does not show that the backend has responded.
                client_nodes.iter().any(|front| is_over(traffic(*front).waiting_since))
            };
            // The clients may have moved to another node, or have no request in progress.
            traffic(node).responded_at >= Some(since) || (are_clients_served && responds_to_probe(node))
        };
        let limit = self.plan.system.info().ready_deadline;
        HangCheck { has_responded: Box::new(has_responded), limit, stop: self.stop.clone() }
    }
}
