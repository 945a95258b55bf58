//! What only virtual time can do to the links between nodes: hold, release, drop and count their messages, and fail their calls.

use std::collections::{BTreeMap, BTreeSet};

use rashomon_control::{Control, HostId, Link, MessageCounts};
use rashomon_core::{CallFault, NodeId};

use crate::virtual_time::{cut_links, failed};
use crate::{Links, Sandbox, SandboxError};

/// The network of a run in virtual time. A message is what one system call has sent.
#[derive(Clone, Copy)]
pub struct VirtualLinks(Control);

impl VirtualLinks {
    /// `None` in real time.
    #[must_use]
    pub fn current() -> Option<Self> {
        Control::current().map(Self)
    }

    /// Holds the messages on exactly these links. They count as [dropped](Sandbox::dropped_packets).
    pub fn close_gates(self, links: &Links) -> Result<(), SandboxError> {
        self.0.close_gates(cut_links(links)).map_err(failed)
    }

    /// Lets the oldest held message on these links arrive. Returns whether there was one.
    pub fn pass_message(self, links: &Links) -> Result<bool, SandboxError> {
        self.0.pass_message(addresses(links)).map_err(failed)
    }

    /// Drops the held messages, and resets the connections. `links` must have both directions.
    pub fn drop_messages(self, links: &Links) -> Result<(), SandboxError> {
        self.0.drop_messages(addresses(links)).map_err(failed)
    }

    /// The number of messages that have ever arrived on these links.
    pub fn delivered_messages(self, links: &Links) -> Result<MessageCounts, SandboxError> {
        self.0.delivered_messages(addresses(links)).map_err(failed)
    }

    /// Makes exactly these faults active. Each one hits the calls from and to its nodes.
    pub fn fail_calls(self, faults: &BTreeMap<CallFault, BTreeSet<NodeId>>) -> Result<(), SandboxError> {
        // The hosts of the nodes were created first, so they have the same numbers.
        let hosts = |nodes: &BTreeSet<NodeId>| nodes.iter().map(|node| HostId(node.0)).collect();
        self.0.fail_calls(faults.iter().map(|(fault, nodes)| (fault.clone(), hosts(nodes))).collect()).map_err(failed)
    }

    /// How many calls this fault has ever hit.
    pub fn failed_calls(self, fault: &CallFault) -> Result<u64, SandboxError> {
        self.0.failed_calls(fault.clone()).map_err(failed)
    }

    /// Gives all links the longest latencies that a run without faults can have.
    pub fn use_slowest_network(self) -> Result<(), SandboxError> {
        self.0.use_slowest_network().map_err(failed)
    }
}

impl Sandbox {
    /// Resets the connections between this node and all clients and other nodes. Only works in virtual time.
    pub fn reset_connections(&self, node: NodeId) -> Result<(), SandboxError> {
        let control = Control::current().ok_or(SandboxError::RealTime)?;
        let others = self.nodes().filter(|other| *other != node).map(Some).chain([None]);
        let links = others.flat_map(|other| [(other, Some(node)), (Some(node), other)]);
        control.drop_messages(links.flat_map(|link| self.address_links(link)).collect()).map_err(failed)
    }
}

pub(crate) fn addresses(links: &Links) -> BTreeSet<Link> {
    links.iter().map(|(from, to)| (Sandbox::address(*from), Sandbox::address(*to))).collect()
}
