//! A rolling upgrade: one node after the other is shut down cleanly, and restarted in another version. A rollback undoes that.

use std::fmt;

use rashomon_core::{NodeId, list_nodes};
use serde::{Deserialize, Serialize};

use crate::{
    ActiveFaults, Confirmation, Fault, FaultCommand, FaultInfo, FaultType, Impact, Labels, NodeSelector, NodeState,
    Selector, Targets, VariantInfo,
};

/// In the history, it follows the nodes of a rollback.
pub const ROLLBACK: &str = ", back to the old release";

pub(super) const INFO: FaultInfo = FaultInfo {
    name: "upgrade",
    description: "SIGTERM, then restart in the release of [upgrade] or --upgrade-to, one node after the other",
    impacts: &[Impact::ShutsDown, Impact::ChangesVersion],
    needs_description: true,
    is_opt_in: true,
    confirmation: Confirmation::NoResponses { state: "stopped" },
    explain: |parts| {
        let change = if parts.detail.contains(ROLLBACK) { " and rolled back" } else { " and upgraded" };
        format!("{} stopped{}", parts.subject_was(), parts.if_ended(change))
    },
    labels: Labels { cause: Some("a deploy"), ..Labels::DEFAULT },
    colors: ["#00708c", "#4fc3e8"],
    generator: |options, rng| {
        NodeSelector::in_turn(options.nodes, rng, |nodes| Fault::Upgrade(Upgrade { nodes, is_rollback: false }))
    },
    variants: &[VariantInfo {
        // Without an upgrade before it, it only restarts its node.
        default_from_nodes: u16::MAX,
        ..VariantInfo::plain("rollback", "restart in the old release again", |nodes, _, _| {
            Fault::Upgrade(Upgrade { nodes, is_rollback: true })
        })
    }],
    ..FaultInfo::DEFAULT
};

/// Moves nodes to another release. One that has it already is only restarted.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Upgrade {
    /// They are down at the same time.
    #[serde(flatten)]
    pub nodes: NodeSelector,
    /// Whether they get the release with which the run began, instead of the next one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_rollback: bool,
}

impl FaultType for Upgrade {
    fn selector(&self) -> &dyn Selector {
        &self.nodes
    }

    fn start(&self, targets: &Targets, others: &ActiveFaults) -> Result<Vec<FaultCommand>, String> {
        let stop = targets.except(&others.down(), "down").map(FaultCommand::Stop);
        let change = if self.is_rollback { FaultCommand::RollBack } else { FaultCommand::Upgrade };
        Ok(targets.nodes.iter().copied().map(change).chain(stop).collect())
    }

    fn end(&self, targets: &Targets, others: &ActiveFaults) -> Vec<FaultCommand> {
        others.restart(&targets.nodes)
    }

    fn without(&self, gone: NodeId) -> Option<Fault> {
        self.for_nodes(self.nodes.without(gone)?, 0)
    }

    fn for_nodes(&self, nodes: NodeSelector, _count: u16) -> Option<Fault> {
        Some(Fault::Upgrade(Self { nodes, ..*self }))
    }

    fn describe(&self, targets: &Targets) -> String {
        format!("{} {}", if self.is_rollback { "roll back" } else { "upgrade" }, list_nodes(&targets.nodes))
    }

    fn has_fixed_targets(&self) -> bool {
        true
    }

    fn node_state(&self) -> Option<NodeState> {
        Some(NodeState::Down)
    }
}

impl fmt::Display for Upgrade {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.nodes, if self.is_rollback { ROLLBACK } else { "" })
    }
}
