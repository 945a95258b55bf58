//! Whether a node still responds. An error is a response, too: many servers reject writes after an error of their disk.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use rashomon_history::{Call, Key, Outcome};
use tokio::sync::Notify;

use super::Run;
use super::recovery::MAX_RETRY_INTERVAL;
use crate::environment::HangCheck;

/// Some clients expect a key to end with a number. No workload gets that far.
const SPARE_KEY_SUFFIX: &str = "999999";

impl Run<'_> {
    /// `waiting` is notified whenever the check has found no response.
    pub(super) fn hang_check(&self, waiting: Arc<Notify>) -> HangCheck {
        HangCheck {
            workload: Arc::clone(&self.workload),
            client_nodes: self.plan.layout().client_nodes,
            responds_to_probe: Box::new(self.watch.responding()),
            waiting,
            limit: self.plan.system.info().ready_deadline,
            stop: self.stop.clone(),
        }
    }

    /// Sends requests while the [hang check](Self::hang_check) waits, and only returns after an error. A script may have no
    /// further request, and a node would then look as if it hung since the last one. These requests are not in the history.
    pub(super) async fn probe_for_hang_check(&self, waiting: &Notify) -> Result<()> {
        let traffic = &self.workload.traffic;
        let read = self.plan.probe();
        let write = self.write_to_spare_keys();
        let timeout = Duration::from_millis(self.plan.operation_deadline_ms);
        loop {
            waiting.notified().await;
            for mut client in self.readers()? {
                let assigned = client.assigned_node();
                let so_far = traffic.of(&assigned);
                // A node whose writes hang may still serve reads.
                let call = match &write {
                    Some(write) if so_far.write_waiting_since.is_some() => write,
                    _ if so_far.waiting_since.is_some() => &read,
                    _ => continue,
                };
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
