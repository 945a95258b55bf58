//! In real time, only the attempt to connect is observed. The ports of the node show whether it was refused.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use rashomon_command::Peer;
use rashomon_core::NodeId;

use crate::environment::RunningCluster;

/// The addresses on which each node has listened. They are kept, because a fault may close a port after a command has used it.
#[derive(Default)]
pub(super) struct OpenPorts(BTreeMap<NodeId, BTreeSet<SocketAddr>>);

impl OpenPorts {
    pub(super) fn of(cluster: &RunningCluster, nodes: impl Iterator<Item = NodeId>) -> Self {
        Self(nodes.filter_map(|node| Some((node, cluster.listening(node)?))).collect())
    }

    pub(super) fn may_have_accepted(&mut self, cluster: &RunningCluster, node: NodeId, peer: Peer) -> bool {
        let Some(port) = peer.tcp_port else { return true };
        let accepts = |address: &SocketAddr| {
            let ip = address.ip().to_canonical();
            address.port() == port && (ip.is_unspecified() || ip == peer.ip)
        };
        let known = self.0.entry(node).or_default();
        if known.iter().any(accepts) {
            return true;
        }
        let Some(current) = cluster.listening(node) else { return true };
        known.extend(current);
        known.iter().any(accepts)
    }
}
