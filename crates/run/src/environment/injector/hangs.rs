//! Finds the servers that hang after errors of their disks. The restart at the end of the fault would hide that.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;
use std::time::{Duration, Instant};

use rashomon_core::NodeId;
use rashomon_disk::Failures;
use rashomon_history::{Call, shortened};
use rashomon_sandbox::{Cause, Node, SandboxError};
use tokio::sync::Notify;

use super::Faults;
use crate::clients::{Stop, WorkloadRun};

/// How long a response may take while a fault is still active.
const SHORT_WAIT: Duration = Duration::from_secs(2);
const POLL_EVERY: Duration = Duration::from_millis(10);
const MAX_CALL_CHARS: usize = 80;

/// What the injector needs to know about the clients.
pub(crate) struct HangCheck {
    /// The check uses its requests. A health probe alone may only show that the kernel accepts connections.
    pub(crate) workload: Arc<WorkloadRun>,
    /// The nodes to which clients send their requests.
    pub(crate) client_nodes: Vec<NodeId>,
    /// Whether a node has responded to its last health probe.
    pub(crate) responds_to_probe: Box<dyn Fn(NodeId) -> bool + Send + Sync>,
    /// Notified whenever the check has found no response.
    pub(crate) waiting: Arc<Notify>,
    /// How long a node may take to respond when its disk works again.
    pub(crate) limit: Duration,
    pub(crate) stop: Stop,
}

/// The state of a running server at the end of a disk fault.
pub(super) enum Responsiveness {
    NoHang,
    Hang(HangingRequests),
    /// It does not respond, but it may be paused or wait for another node.
    Unclear(HangingRequests),
}

/// The requests that get no response.
pub(super) enum HangingRequests {
    All,
    /// At least those with the type and a key of this call, from the clients of this node.
    Like(Call, NodeId),
}

impl fmt::Display for HangingRequests {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::All => f.write_str("any request"),
            Self::Like(call, node) => write!(f, "requests like `{}` on {node}", shortened(call, MAX_CALL_CHARS)),
        }
    }
}

impl HangCheck {
    fn hanging_requests(&self, node: NodeId, since: Instant, is_disturbed: bool) -> Option<HangingRequests> {
        if !self.has_responded(node, since) {
            return Some(HangingRequests::All);
        }
        // A backend or a follower can block the requests of other nodes. But so can another fault.
        let has_clients = self.client_nodes.contains(&node);
        let is_affected = |assigned: &&NodeId| **assigned == node || !has_clients || !is_disturbed;
        self.client_nodes.iter().filter(is_affected).find_map(|assigned| {
            let call = self.workload.traffic.hanging_request(&assigned.to_string(), since)?;
            Some(HangingRequests::Like(call, *assigned))
        })
    }

    /// Whether a node has responded to anything since this time, or owes no response.
    fn has_responded(&self, node: NodeId, since: Instant) -> bool {
        let traffic = |node: NodeId| self.workload.traffic.of(&node.to_string());
        let is_over = |wait: Option<Instant>| wait.is_none_or(|start| start >= since);
        let are_clients_served = if self.client_nodes.contains(&node) {
            is_over(traffic(node).silent_since)
        } else {
            // An error of the node in front of a backend does not show that the backend has responded.
            self.client_nodes.iter().any(|front| is_over(traffic(*front).waiting_since))
        };
        // The clients may have moved to another node, or have no request in progress.
        traffic(node).responded_at >= Some(since) || (are_clients_served && (self.responds_to_probe)(node))
    }
}

impl Faults {
    /// Those of the nodes with an ending disk fault that neither respond nor exit.
    pub(super) fn find_hangs(
        &mut self,
        ending: &BTreeSet<NodeId>,
    ) -> Result<BTreeMap<NodeId, Responsiveness>, SandboxError> {
        let Some(check) = &self.hang_check else { return Ok(BTreeMap::new()) };
        // Usually the disk fails until the kill, so that the next start finds what the errors have left.
        let silent = self.wait_for_responses(check, ending.clone(), ending, SHORT_WAIT);
        if silent.is_empty() {
            return Ok(BTreeMap::new());
        }
        // A server may wait for free space by design, as MySQL does.
        for id in ending {
            self.sandbox.node(*id)?.disk()?.set_failures(Failures::default());
        }
        let silent = self.wait_for_responses(check, silent.into_keys().collect(), ending, check.limit);
        let is_unclear = self.is_disturbed(ending) || self.may_be_delayed(&silent);
        if !is_unclear && !silent.is_empty() {
            self.hang_check = None;
        }
        let state = if is_unclear { Responsiveness::Unclear } else { Responsiveness::Hang };
        Ok(silent.into_iter().map(|(id, requests)| (id, state(requests))).collect())
    }

    /// Call this before a disk starts to fail. Its errors are not the reason for earlier timeouts.
    pub(super) fn forget_timeouts_of_other_faults(&self) {
        let has_failing_disk = self.expected_exits.iter().any(|(_, cause)| *cause == Cause::FailingDisk);
        if let Some(check) = self.hang_check.as_ref().filter(|_| !has_failing_disk) {
            check.workload.traffic.forget_timeouts();
        }
    }

    /// Returns those of `nodes` whose requests still hang after the limit. If another fault may be the reason, the limit is short.
    fn wait_for_responses(
        &self,
        check: &HangCheck,
        mut nodes: BTreeSet<NodeId>,
        ending: &BTreeSet<NodeId>,
        limit: Duration,
    ) -> BTreeMap<NodeId, HangingRequests> {
        let since = Instant::now();
        let may_hang = |node: &Node| is_alive(node) && node.has_disk_errors();
        loop {
            // After Ctrl-C, clients send no more requests.
            nodes.retain(|id| !check.stop.is_requested() && self.sandbox.node(*id).is_ok_and(may_hang));
            let is_disturbed = self.is_disturbed(ending);
            let hanging = |id: &NodeId| Some((*id, check.hanging_requests(*id, since, is_disturbed)?));
            let silent = BTreeMap::from_iter(nodes.iter().filter_map(hanging));
            let limit = if is_disturbed || self.may_be_delayed(&silent) { SHORT_WAIT } else { limit };
            if silent.is_empty() || since.elapsed() >= limit {
                return silent;
            }
            nodes = silent.into_keys().collect();
            check.waiting.notify_waiters();
            std::thread::sleep(POLL_EVERY);
        }
    }

    /// Whether a fault that only slows servers down can explain these timeouts. It does not explain a total silence.
    fn may_be_delayed(&self, silent: &BTreeMap<NodeId, HangingRequests>) -> bool {
        let all_respond = silent.values().all(|requests| matches!(requests, HangingRequests::Like(..)));
        all_respond && self.sandbox.excuses().may_delay_requests()
    }

    /// Whether anything but the ending disk faults may keep a node from responding.
    fn is_disturbed(&self, ending: &BTreeSet<NodeId>) -> bool {
        let are_all_alive = self.sandbox.nodes().all(|id| self.sandbox.node(id).is_ok_and(is_alive));
        !are_all_alive || self.clients.is_any_paused() || self.sandbox.excuses().may_block_requests(ending)
    }
}

fn is_alive(node: &Node) -> bool {
    node.is_running() && !node.has_failed()
}
