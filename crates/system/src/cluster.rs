//! The nodes of a run: how many there are, what each one does, and where it runs.

use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use rashomon_command::NodeCommand;
use rashomon_core::NodeId;
use rashomon_nemesis::ScheduleOptions;

use crate::Plan;

/// The default size of a run.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Sizes {
    /// The number of nodes.
    pub nodes: u16,
    /// The minimum number of nodes.
    pub min_nodes: u16,
    /// The maximum number of nodes.
    pub max_nodes: u16,
    /// Additional nodes, such as the store that locks guard.
    pub extra_nodes: u16,
    /// The number of clients.
    pub clients: u16,
    /// Requests per second of all clients together.
    pub rate: u32,
    /// How long the clients run.
    pub time_limit_ms: u64,
    /// How long one operation may take.
    pub operation_deadline_ms: u64,
    /// The duration of each fault, for systems that need long for a failover; `None` for random durations of a few seconds.
    pub fault_duration_ms: Option<u64>,
    /// The time without faults before each fault; `None` for random times.
    pub fault_gap_ms: Option<u64>,
    /// The mean time from the start of a fault to its end, and from there to the next start, for schedules like those of Jepsen.
    pub fault_interval_ms: Option<u64>,
}

impl Default for Sizes {
    fn default() -> Self {
        Self {
            nodes: 5,
            min_nodes: 1,
            max_nodes: 9,
            extra_nodes: 0,
            clients: 10,
            rate: 800,
            time_limit_ms: 30_000,
            operation_deadline_ms: 1_000,
            fault_duration_ms: None,
            fault_gap_ms: None,
            fault_interval_ms: None,
        }
    }
}

impl Sizes {
    /// The default duration of a fault, which is about that of a slow failover.
    #[must_use]
    pub fn failover_ms(&self) -> u64 {
        let defaults = ScheduleOptions::new(self.nodes, Vec::new(), self.time_limit_ms);
        self.fault_duration_ms.unwrap_or(defaults.duration_ms.max)
    }
}

/// The roles of the nodes of a run.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Layout {
    /// The nodes from n1 to this one are servers of the system; faults are injected into them.
    pub servers: u16,
    /// The nodes from n1 to this one are members of a consensus group whose members can change; 0 if there is none.
    pub members: u16,
    /// The nodes to which clients connect, in turn, and that answer the final reads.
    pub client_nodes: Vec<NodeId>,
    /// The fewest nodes with which the run works.
    pub min_nodes: u16,
    /// The nodes that a smaller cluster could do without.
    pub expendable: Vec<NodeId>,
}

impl Layout {
    /// All nodes are alike, and one is enough.
    #[must_use]
    pub fn uniform(nodes: u16) -> Self {
        let all: Vec<NodeId> = (1..=nodes).map(NodeId).collect();
        let expendable = if nodes > 1 { all.clone() } else { Vec::new() };
        Self { servers: nodes, members: 0, client_nodes: all, min_nodes: 1, expendable }
    }
}

/// A node of a run, as its server sees it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Host {
    /// The number of the node, from 1.
    pub node: NodeId,
    /// The address of the node, without a port.
    pub ip: IpAddr,
    /// Its folder for data: empty before the first start, and kept over restarts.
    pub data: PathBuf,
    /// How often faults have deleted its data.
    pub replacements: u32,
    /// The path of its network namespace, for `setns`.
    pub network: PathBuf,
}

/// The nodes of a run that is being started.
#[derive(Clone, Copy, Debug)]
pub struct Cluster<'a> {
    /// The plan of the run.
    pub plan: &'a Plan,
    /// All nodes, n1 first.
    pub hosts: &'a [Host],
    /// A folder for files that the nodes share.
    pub folder: &'a std::path::Path,
}

/// A part of the first start of a cluster.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StartTask {
    /// The indexes of earlier tasks that must be done first.
    pub after: Vec<usize>,
    /// What is done then.
    pub action: StartAction,
}

/// What a [`StartTask`] does.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum StartAction {
    /// Runs the steps of a node, and starts it.
    Node(NodeId),
    /// Waits until the health probe of a node says that it is ready.
    AwaitReady(NodeId),
    /// Runs a command, such as a health check.
    Run {
        /// For errors: `waiting until the service db is healthy`.
        purpose: String,
        /// The name of the file for its output, beside the log of the node.
        log: &'static str,
        /// The command and its node.
        step: Box<SetupCommand>,
        /// After this time, an attempt is killed, and counts as failed.
        attempt_limit: Option<Duration>,
    },
}

/// A command that prepares a node, or joins it to its cluster.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SetupCommand {
    /// The node on which it runs.
    pub node: NodeId,
    /// The command; `None` for a step that only waits.
    pub command: Option<NodeCommand>,
    /// Addresses that must accept connections before it starts, each as `host:port`.
    pub wait_for: Vec<String>,
    /// Whether it is repeated until it succeeds.
    pub retries: bool,
    /// How long it may take, with waiting and repetitions.
    pub within: Duration,
}
