//! What may explain the exit of a server.

use rashomon_core::NodeId;

/// Something that happens to one node for some time.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Cause {
    /// Its disk fails or is full. This explains an exit of the node once a request was affected.
    FailingDisk,
    /// One of its files is damaged. The cause ends when the file is restored or erased.
    DamagedFile,
    /// It is not a member of the cluster.
    Removed,
    /// A custom fault with this name, which may end its server.
    Custom(String),
    /// The cluster is being set up.
    FirstStart,
    /// It was killed or stopped.
    Down,
    /// Its server has ended by itself.
    Exited,
    /// Its processes are paused.
    Paused,
    /// It is cut off from another node.
    Partition,
    /// Its packets are delayed, dropped or reset.
    Packets,
    /// Some of its calls fail.
    FailedCalls,
    /// Its syncs are delayed.
    SlowDisk,
    /// Its threads are preempted.
    Holds,
    /// A fault waits until one of its threads is held.
    AwaitedHold,
    /// Its clock differs from those of the other nodes.
    WrongClock,
    /// A custom fault with this name, which does not end its server.
    Command(String),
}

impl Cause {
    /// Whether any server may exit and log errors because this happens to its own node.
    pub(super) fn is_direct(&self) -> bool {
        matches!(self, Self::FailingDisk | Self::DamagedFile | Self::Removed | Self::Custom(_))
    }

    pub(super) fn describe(&self, node: NodeId) -> String {
        match self {
            Self::FailingDisk => format!("a fault made the disk of {node} fail"),
            Self::DamagedFile => format!("a fault had damaged a file of {node}"),
            Self::Removed => format!("{node} was removed from the cluster"),
            Self::Custom(name) | Self::Command(name) => format!("the fault {name} hit {node}"),
            Self::FirstStart => "the cluster was starting".into(),
            Self::Down => format!("{node} was down or starting after a fault"),
            Self::Exited => format!("the server of {node} had exited"),
            Self::Paused => format!("{node} was paused"),
            Self::Partition => "the network was partitioned".into(),
            Self::Packets => "packets were disturbed".into(),
            Self::FailedCalls => "calls were failing".into(),
            Self::SlowDisk => format!("the disk of {node} was slow"),
            Self::Holds | Self::AwaitedHold => format!("threads of {node} were held"),
            Self::WrongClock => format!("the clock of {node} was wrong"),
        }
    }
}
