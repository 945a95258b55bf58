//! Reports what faults do as causes that may explain exits. The sandbox itself knows about kills, pauses and clocks.

use std::collections::BTreeSet;

use rashomon_core::{NodeEventKind, NodeId};
use rashomon_nemesis::FaultCommand;
use rashomon_sandbox::{Cause, SandboxError};

use super::Faults;

const FORCED_RESTART: &str = "killed and restarted after a disk fault, although it was still running";

impl Faults {
    /// Each of these commands replaces the one before it, so the cause ends on all other nodes.
    pub(super) fn report_disturbance(&self, command: &FaultCommand) {
        let (cause, nodes): (Cause, BTreeSet<NodeId>) = match command {
            FaultCommand::Cut(grudge) | FaultCommand::Gates(grudge) => {
                (Cause::Partition, grudge.edges().flat_map(<[NodeId; 2]>::from).collect())
            }
            FaultCommand::Packets(links) => {
                (Cause::Packets, links.keys().copied().flat_map(<[NodeId; 2]>::from).collect())
            }
            // The other end of a call may be any node.
            FaultCommand::FailCalls(faults) => {
                (Cause::FailedCalls, self.sandbox.nodes().filter(|_| !faults.is_empty()).collect())
            }
            FaultCommand::Hold(nodes) => (Cause::Holds, nodes.keys().copied().collect()),
            FaultCommand::Disks(disks) => {
                let slow = disks.iter().filter(|(_, disk)| disk.slow_sync_us > 0);
                (Cause::SlowDisk, slow.map(|(node, _)| *node).collect())
            }
            _ => return,
        };
        for node in self.sandbox.nodes() {
            self.sandbox.excuses().set(node, cause.clone(), nodes.contains(&node));
        }
    }

    /// Begins or ends a cause for which the server of this node may exit.
    pub(super) fn set_expected_exit(&mut self, node: NodeId, cause: Cause, applies: bool) {
        self.sandbox.excuses().set(node, cause.clone(), applies);
        if applies {
            self.expected_exits.insert((node, cause));
        } else {
            self.expected_exits.remove(&(node, cause));
        }
    }

    /// Kills a node to end a disk fault. If it was still running, the verdict must say that it did not recover on its own.
    pub(super) fn kill_for_recovery(&mut self, id: NodeId) -> Result<(), SandboxError> {
        let node = self.sandbox.node(id)?;
        if node.is_running() && !node.has_failed() {
            self.killed_for_recovery.insert(id);
        }
        node.kill().map(drop)
    }

    /// Starts a node again, and records that for the verdict.
    pub(super) fn restart(&mut self, id: NodeId, description: &str) -> Result<(), SandboxError> {
        self.sandbox.node(id)?.start()?;
        let (kind, description) = if self.killed_for_recovery.remove(&id) {
            (NodeEventKind::ForcedRestart, FORCED_RESTART)
        } else {
            (NodeEventKind::Restart, description)
        };
        self.sandbox.excuses().record(kind, id, description);
        Ok(())
    }
}
