//! Whether a node still responds. An error is a response, too: many servers reject writes after an error of their disk.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Result;
use rashomon_core::NodeId;
use rashomon_history::{Call, Key, Outcome};
use tokio::sync::Notify;

use super::Run;
use super::recovery::MAX_RETRY_INTERVAL;
use crate::environment::HangCheck;

/// Some clients expect a key to end with a number. No workload gets that far.
const SPARE_KEY_SUFFIX: &str = "999999";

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

    /// Sends requests while the [hang check](Self::hang_check) waits, and only returns after an error. A script may have no
    /// further request, and a node would then look as if it hung since the last one. These requests are not in the history.
    pub(super) async fn probe_for_hang_check(&self, waiting: &Notify) -> Result<()> {
        let traffic = &self.workload.traffic;
        let read = Some(self.plan.probe());
        let write = self.write_to_spare_keys();
        let timeout = Duration::from_millis(self.plan.operation_deadline_ms);
        loop {
            waiting.notified().await;
            for mut client in self.readers()? {
                let assigned = client.assigned_node();
                let so_far = traffic.of(&assigned);
                // A node whose writes hang may still serve reads.
                let call = if so_far.write_waiting_since.is_some() { &write } else { &read };
                let Some(call) = call.as_ref().filter(|_| so_far.waiting_since.is_some()) else { continue };
                let invoked_at = traffic.invoke(&assigned, call);
                let (outcome, responder) = client.call(call, timeout).await;
                traffic.complete(&assigned, &responder, call, &outcome);
                if matches!(outcome, Outcome::Ok(_)) {
                    traffic.succeed(&assigned, &responder, call, invoked_at);
                }
            }
            tokio::time::sleep(MAX_RETRY_INTERVAL).await;
        }
    }

    /// A write of the script, with keys that the workload does not use. `None` if a check could notice such a write.
    fn write_to_spare_keys(&self) -> Option<Call> {
        if self.plan.has_invariants() || self.plan.workload.requirements().ranges {
            return None;
        }
        let only_changes_its_keys = |call: &&Call| {
            matches!(call, Call::Write { .. } | Call::Add { .. } | Call::Append { .. } | Call::Txn { .. })
        };
        let calls = self.plan.script.iter().flat_map(|script| &script.operations).map(|operation| &operation.call);
        let mut write = calls.filter(|call| call.is_write()).find(only_changes_its_keys)?.clone();
        for key in write.keys_mut() {
            *key = Key::from(format!("{key}{SPARE_KEY_SUFFIX}"));
        }
        Some(write)
    }
}
