//! Drops packets between nodes, and counts them.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, UdpSocket};
use std::sync::PoisonError;
use std::time::{Duration, Instant};

use rashomon_control::Control;
use rashomon_core::{NodeId, list_nodes};

use crate::gates::addresses;
use crate::iptables::render_rules;
use crate::virtual_time::{cut_links, failed};
use crate::{Sandbox, SandboxError};

/// Links between nodes, each from a sender to a receiver.
pub type Links = BTreeSet<(NodeId, NodeId)>;

/// The rules of all nodes. The sandbox sends no packets of its own, so every dropped packet is one of a node.
#[derive(Debug, Default)]
pub(crate) struct Partitions {
    cut: Links,
    /// By sender and receiver: the packets that earlier rules dropped. Loading rules resets the counters of the kernel.
    dropped_earlier: BTreeMap<(NodeId, NodeId), u64>,
}

impl Sandbox {
    /// Drops the packets on exactly these links, instead of those of earlier calls. Returns a description of the rules:
    /// `n3 drops n1, n2`.
    ///
    /// # Errors
    /// [`SandboxError::Rules`]. Rules that were already loaded stay active.
    pub fn drop_packets(&self, links: &Links) -> Result<String, SandboxError> {
        let drops = |node| {
            Some(senders(links, node))
                .filter(|senders| !senders.is_empty())
                .map(|senders| format!("{node} drops {}", list_nodes(&senders)))
        };
        let rules = Vec::from_iter(self.nodes().filter_map(drops));
        Control::current()
            .map_or_else(|| self.load_rules(links), |control| control.cut(cut_links(links)).map_err(failed))?;
        Ok(if rules.is_empty() { "all rules are gone".into() } else { rules.join("; ") })
    }

    fn load_rules(&self, links: &Links) -> Result<(), SandboxError> {
        let mut partitions = self.partitions.lock().unwrap_or_else(PoisonError::into_inner);
        if links.is_empty() && self.check_iptables().is_err() {
            return Ok(());
        }
        let iptables = self.iptables()?;
        // A partition must end even if its counters can't be read.
        for (link, packets) in self.counters(&partitions.cut).unwrap_or_default() {
            *partitions.dropped_earlier.entry(link).or_default() += packets;
        }
        partitions.cut.clone_from(links);
        let mut loading = Vec::new();
        for node in self.nodes() {
            let senders = senders(links, node);
            let addresses: Vec<Ipv4Addr> = senders.iter().copied().map(Self::address).collect();
            loading.push((node, iptables.load(self.node(node)?.namespace(), &render_rules(&addresses, false))));
        }
        // Wait for all programs before returning the first error, so that none keeps running.
        let loaded: Vec<Result<(), SandboxError>> = loading
            .into_iter()
            .map(|(node, loading)| {
                loading.and_then(|load| load.finish()).map_err(|error| SandboxError::Rules { node, error })
            })
            .collect();
        loaded.into_iter().collect()
    }

    /// The number of packets of nodes that were ever dropped on these links. Those of clients are not counted.
    pub fn dropped_packets(&self, links: &Links) -> Result<u64, SandboxError> {
        if let Some(control) = Control::current() {
            return control.affected_packets(addresses(links)).map(|(dropped, _)| dropped).map_err(failed);
        }
        let partitions = self.partitions.lock().unwrap_or_else(PoisonError::into_inner);
        let earlier: u64 = links.iter().filter_map(|link| partitions.dropped_earlier.get(link)).sum();
        Ok(earlier + self.counters(&(links & &partitions.cut))?.values().sum::<u64>())
    }

    /// Checks that partitions work on this machine: n1 must drop a packet of n2. Returns a description.
    pub fn try_partition(&self) -> Result<String, SandboxError> {
        const DISCARD_PORT: u16 = 9;
        let sender = NodeId(2);
        let receiver = NodeId(1);
        let link = Links::from([(sender, receiver)]);
        let rule = self.drop_packets(&link)?;
        let socket = self.node(sender)?.namespace().inside(|| UdpSocket::bind((Self::address(sender), 0)));
        let socket = socket.map_err(SandboxError::io("open a socket"))?;
        let deadline = Instant::now() + Duration::from_secs(5);
        while self.dropped_packets(&link)? == 0 {
            if Instant::now() > deadline {
                return Err(SandboxError::NothingDropped { rule });
            }
            socket.send_to(&[0], (Self::address(receiver), DISCARD_PORT)).map_err(SandboxError::io("send a packet"))?;
        }
        Ok(format!("{rule}; {}", self.drop_packets(&Links::new())?))
    }

    /// The counters of the current rules for these links.
    fn counters(&self, links: &Links) -> Result<BTreeMap<(NodeId, NodeId), u64>, SandboxError> {
        let mut packets = BTreeMap::new();
        for node in links.iter().map(|(_, receiver)| *receiver).collect::<BTreeSet<_>>() {
            let counters = self.iptables()?.counters(self.node(node)?.namespace());
            let counters = counters.map_err(|error| SandboxError::Rules { node, error })?;
            for sender in senders(links, node) {
                let counter = counters.iter().find(|counter| counter.sender == Self::address(sender));
                packets.insert((sender, node), counter.map_or(0, |counter| counter.packets));
            }
        }
        Ok(packets)
    }
}

fn senders(links: &Links, receiver: NodeId) -> Vec<NodeId> {
    links.iter().filter(|(_, to)| *to == receiver).map(|(from, _)| *from).collect()
}
