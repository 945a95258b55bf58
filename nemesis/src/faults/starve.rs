//! Single threads are held back at system calls and reads of the clock, while the other threads of their node go on.

use std::fmt;

use rashomon_core::{NodeId, list_nodes};
use serde::{Deserialize, Serialize};

use crate::{ActiveFaults, Confirmation, Fault, FaultCommand, FaultInfo, FaultType, NodeSelector, Selector, Targets};

pub(super) const INFO: FaultInfo = FaultInfo {
    name: "starve",
    description: "hold back single threads at system calls and clock reads, for up to 1 s; only for real servers with --simulate",
    needs_virtual_time: true,
    confirmation: Confirmation::Counter { counted: "threads held back", missing: "no thread was held back" },
    explain: |parts| format!("threads of {} were held back{}", parts.subject, parts.duration),
    colors: ["#a23bb5", "#d584e6"],
    generator: |options, _| {
        NodeSelector::generator(options.nodes, |nodes, rng| {
            // Long delays are rare, so that the node still works between them.
            let (per_mille, max_delay_us) = rng.pick(&[(300, 2_000), (50, 20_000), (10, 200_000), (3, 1_000_000)]);
            Fault::Starve(Starve { nodes, starvation: Starvation { per_mille, max_delay_us } })
        })
    },
    ..FaultInfo::DEFAULT
};

/// Starves threads of these nodes.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Starve {
    /// The nodes whose threads are held back.
    #[serde(flatten)]
    pub nodes: NodeSelector,
    /// How often and how long.
    #[serde(flatten)]
    pub starvation: Starvation,
}

/// How often and how long threads are held back.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Starvation {
    /// At how many of 1,000 system calls.
    pub per_mille: u16,
    /// The longest delay in microseconds.
    pub max_delay_us: u32,
}

impl FaultType for Starve {
    fn selector(&self) -> &dyn Selector {
        &self.nodes
    }

    fn start(&self, targets: &Targets, others: &ActiveFaults) -> Result<Vec<FaultCommand>, String> {
        Ok(vec![command(others, Some((self, targets)))])
    }

    fn end(&self, _targets: &Targets, others: &ActiveFaults) -> Vec<FaultCommand> {
        vec![command(others, None)]
    }

    fn without(&self, gone: NodeId) -> Option<Fault> {
        self.for_nodes(self.nodes.without(gone)?, 0)
    }

    fn for_nodes(&self, nodes: NodeSelector, _count: u16) -> Option<Fault> {
        Some(Fault::Starve(Self { nodes, ..*self }))
    }

    fn describe(&self, targets: &Targets) -> String {
        format!("starve {}", list_nodes(&targets.nodes))
    }

    fn breaks_timing(&self) -> bool {
        true
    }
}

/// If several faults have the same node, the last one counts.
fn command(others: &ActiveFaults, new: Option<(&Starve, &Targets)>) -> FaultCommand {
    let others = others.iter().filter_map(|(fault, targets)| match fault {
        Fault::Starve(starve) => Some((starve, targets)),
        _ => None,
    });
    let all = others.chain(new);
    FaultCommand::Starve(
        all.flat_map(|(starve, targets)| targets.nodes.iter().map(|node| (*node, starve.starvation))).collect(),
    )
}

impl fmt::Display for Starve {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, {}", self.starvation, self.nodes)
    }
}

impl fmt::Display for Starvation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let percent = f64::from(self.per_mille) / 10.0;
        let ms = f64::from(self.max_delay_us) / 1e3;
        write!(f, "up to {ms} ms at {percent}% of the system calls")
    }
}
