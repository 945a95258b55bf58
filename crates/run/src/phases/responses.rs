//! Whether a node still responds. An error is a response, too: many servers reject writes after an error of their disk.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Result;
use rashomon_core::NodeId;
use rashomon_history::Outcome;
use tokio::sync::Notify;

use super::Run;
use super::recovery::MAX_RETRY_INTERVAL;
use crate::environment::HangCheck;

impl Run<'_> {
    /// Uses the requests of the workload. A health probe alone may only show that the kernel accepts connections.
    /// `waiting` is notified whenever the check has found no response.
    pub(super) fn hang_check(&self, waiting: Arc<Notify>) -> HangCheck {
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
            let has_responded =
                traffic(node).responded_at >= Some(since) || (are_clients_served && responds_to_probe(node));
            if !has_responded {
                waiting.notify_waiters();
            }
            has_responded
        };
        let limit = self.plan.system.info().ready_deadline;
        HangCheck { has_responded: Box::new(has_responded), limit, stop: self.stop.clone() }
    }

    /// Sends reads while the [hang check](Self::hang_check) waits, and only returns after an error. A script may have no
    /// further request, and a node would then look as if it hung since the last one. The reads are not in the history.
    pub(super) async fn read_for_hang_check(&self, waiting: &Notify) -> Result<()> {
        let traffic = &self.workload.traffic;
        let read = self.plan.probe();
        let timeout = Duration::from_millis(self.plan.operation_deadline_ms);
        loop {
            waiting.notified().await;
            for mut reader in self.readers()? {
                let assigned = reader.assigned_node();
                if traffic.of(&assigned).waiting_since.is_none() {
                    continue;
                }
                let invoked_at = traffic.invoke(&assigned, &read);
                let (outcome, responder) = reader.call(&read, timeout).await;
                traffic.complete(&assigned, &responder, &read, &outcome);
                if matches!(outcome, Outcome::Ok(_)) {
                    traffic.succeed(&assigned, &responder, &read, invoked_at);
                }
            }
            tokio::time::sleep(MAX_RETRY_INTERVAL).await;
        }
    }
}
