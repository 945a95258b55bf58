//! Which node is what.

use rashomon_systems::server::NodeId;

use crate::plan::{Plan, System};

impl Plan {
    /// The nodes with which clients stay, in turn, and that are asked for the final reads.
    pub(crate) fn homes(&self) -> Vec<NodeId> {
        match self.system {
            System::Raft | System::Lock => self.members().collect(),
            // All of them know decisions; a shard says who coordinates.
            System::Commit => (1..=self.nodes).map(NodeId).collect(),
            System::Real => (1..=self.servers()).map(NodeId).collect(),
        }
    }

    /// The nodes on which the system itself runs, the first ones; those of real systems have one more where locks guard a
    /// store.
    pub(crate) fn servers(&self) -> u16 {
        match self.system {
            System::Real if self.lock.is_some() => self.nodes - 1,
            System::Raft | System::Lock | System::Commit | System::Real => self.nodes,
        }
    }

    /// The members of the Raft cluster, if there is one.
    pub(crate) fn members(&self) -> impl Iterator<Item = NodeId> + use<> {
        let members = match self.system {
            System::Raft => self.nodes,
            System::Lock => self.nodes - 1,
            System::Commit | System::Real => 0,
        };
        (1..=members).map(NodeId)
    }

    /// The fewest nodes with which the system works at all.
    pub(crate) fn fewest_nodes(&self) -> u16 {
        match self.system {
            System::Raft => 1,
            // A member and the resource.
            System::Lock => 2,
            System::Commit => self.commit_settings().coordinators() + 1,
            // With the store that locks guard.
            System::Real => {
                let servers = self.real.as_ref().map_or(1, |real| real.description.fewest_nodes);
                servers + self.nodes - self.servers()
            }
        }
    }

    /// The nodes that a smaller cluster could do without, each by itself: none where there are no more than are needed.
    pub(crate) fn expendable_nodes(&self) -> Vec<NodeId> {
        let first = match self.system {
            System::Raft | System::Lock | System::Real => 1,
            System::Commit => self.commit_settings().coordinators() + 1,
        };
        let last = if self.system == System::Lock { self.nodes - 1 } else { self.nodes };
        if self.nodes > self.fewest_nodes() { (first..=last).map(NodeId).collect() } else { Vec::new() }
    }

    /// Those who talk to this node as their peer, the node itself included; nobody where it has none.
    pub(crate) fn peers_of(&self, node: NodeId) -> Vec<NodeId> {
        match self.system {
            System::Lock if node.0 == self.nodes => Vec::new(),
            System::Raft | System::Lock => self.members().collect(),
            System::Commit => (1..=self.nodes).map(NodeId).collect(),
            System::Real => Vec::new(),
        }
    }
}
