//! Finds the servers that hang after errors of their disks. The restart at the end of the fault would hide that.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use rashomon_core::NodeId;
use rashomon_disk::Failures;
use rashomon_sandbox::{Node, SandboxError};

use super::Faults;
use crate::clients::Stop;

/// How long a response may take while a fault is still active.
const SHORT_WAIT: Duration = Duration::from_secs(2);
const POLL_EVERY: Duration = Duration::from_millis(10);

/// What the injector needs to know about the clients.
pub(crate) struct HangCheck {
    /// Whether a node has responded since this time, or owes no response.
    pub(crate) has_responded: Box<dyn Fn(NodeId, Instant) -> bool + Send + Sync>,
    /// How long a node may take to respond when its disk works again.
    pub(crate) limit: Duration,
    pub(crate) stop: Stop,
}

/// The state of a running server at the end of a disk fault.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Responsiveness {
    NoHang,
    Hang,
    /// It does not respond, but it may be paused or wait for another node.
    Unclear,
}

impl Faults {
    /// Those of the nodes with an ending disk fault that neither respond nor exit.
    pub(super) fn find_hangs(
        &mut self,
        ending: &BTreeSet<NodeId>,
    ) -> Result<BTreeMap<NodeId, Responsiveness>, SandboxError> {
        let Some(check) = &self.hang_check else { return Ok(BTreeMap::new()) };
        let mut silent = ending.clone();
        // Usually the disk fails until the kill, so that the next start finds what the errors have left.
        self.remove_responding(check, &mut silent, || SHORT_WAIT);
        if silent.is_empty() {
            return Ok(BTreeMap::new());
        }
        // A server may wait for free space by design, as MySQL does.
        for id in ending {
            self.sandbox.node(*id)?.disk()?.set_failures(Failures::default());
        }
        self.remove_responding(check, &mut silent, || if self.is_disturbed(ending) { SHORT_WAIT } else { check.limit });
        let state = if self.is_disturbed(ending) { Responsiveness::Unclear } else { Responsiveness::Hang };
        if state == Responsiveness::Hang && !silent.is_empty() {
            self.hang_check = None;
        }
        Ok(silent.into_iter().map(|id| (id, state)).collect())
    }

    /// Waits until no node is left in `silent`, or for the limit, which may change meanwhile.
    fn remove_responding(&self, check: &HangCheck, silent: &mut BTreeSet<NodeId>, limit: impl Fn() -> Duration) {
        let since = Instant::now();
        let may_hang =
            |node: &Node| is_alive(node) && node.has_disk_errors() && !(check.has_responded)(node.id(), since);
        loop {
            // After Ctrl-C, clients send no more requests.
            silent.retain(|id| !check.stop.is_requested() && self.sandbox.node(*id).is_ok_and(may_hang));
            if silent.is_empty() || since.elapsed() >= limit() {
                return;
            }
            std::thread::sleep(POLL_EVERY);
        }
    }

    /// Whether anything but the ending disk faults may keep a node from responding.
    fn is_disturbed(&self, ending: &BTreeSet<NodeId>) -> bool {
        let are_all_alive = self.sandbox.nodes().all(|id| self.sandbox.node(id).is_ok_and(is_alive));
        !are_all_alive || self.sandbox.excuses().may_block_requests(ending)
    }
}

fn is_alive(node: &Node) -> bool {
    node.is_running() && !node.has_failed()
}
