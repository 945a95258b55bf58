//! The addresses of the nodes and their clients.

use std::collections::BTreeMap;
use std::io;
use std::net::Ipv4Addr;
use std::sync::OnceLock;

use rashomon_control::subnet::Subnet;
use rashomon_core::NodeId;

use crate::sandbox::MAX_NODES;
use crate::{Sandbox, SandboxError};

/// By default, the address of n1 ends in 11.
const DEFAULT_OFFSET: u8 = 10;
/// A network of this size has enough addresses for the nodes of a description and their clients.
const MAX_PREFIX_LEN: u8 = 24;
/// That of the largest private network.
const MIN_PREFIX_LEN: u8 = 8;

/// A process has only one sandbox, because it is inside of it.
static ADDRESSES: OnceLock<Addresses> = OnceLock::new();

struct Addresses {
    subnet: Subnet,
    /// n1 comes first.
    nodes: Vec<Ipv4Addr>,
    /// In the order of `nodes`.
    clients: Vec<Ipv4Addr>,
}

impl Addresses {
    fn current() -> &'static Self {
        ADDRESSES.get_or_init(|| {
            let subnet = Subnet::default();
            let [first, second, ..] = subnet.gateway.octets();
            let block = |third| {
                let hosts = (DEFAULT_OFFSET + 1..u8::MAX).take(MAX_NODES.into());
                hosts.map(|last| Ipv4Addr::new(first, second, third, last)).collect()
            };
            Self { subnet, nodes: block(0), clients: block(1) }
        })
    }

    /// `None` if no network has all fixed addresses and enough free ones.
    fn around(network: Ipv4Addr, count: u16, fixed: &BTreeMap<NodeId, Ipv4Addr>) -> Option<Self> {
        let differing_bits = fixed.values().fold(0, |bits, address| bits | (address.to_bits() ^ network.to_bits()));
        let prefix_len = u8::try_from(differing_bits.leading_zeros()).ok()?.min(MAX_PREFIX_LEN);
        let [first, second, third, _] = network.octets();
        let block = (1..u8::MAX).map(|last| Ipv4Addr::new(first, second, third, last));
        let mut free = block.filter(|address| fixed.values().all(|taken| taken != address));
        let subnet = Subnet { gateway: free.next()?, prefix_len };
        let nodes = NodeId::all(count).map(|node| fixed.get(&node).copied().or_else(|| free.next()));
        let nodes: Vec<Ipv4Addr> = nodes.collect::<Option<_>>()?;
        let clients = nodes.iter().map(|_| free.next()).collect::<Option<_>>()?;
        let is_usable = prefix_len >= MIN_PREFIX_LEN && !nodes.contains(&subnet.broadcast());
        is_usable.then_some(Self { subnet, nodes, clients })
    }
}

impl Sandbox {
    /// Gives some of the `count` nodes fixed addresses. All other hosts get free ones with the first three numbers of `network`.
    /// Call it before [`Self::build`].
    pub fn set_addresses(
        network: Ipv4Addr,
        count: u16,
        fixed: &BTreeMap<NodeId, Ipv4Addr>,
    ) -> Result<(), SandboxError> {
        let failed = |reason: &str| SandboxError::Io {
            doing: "give the nodes their fixed addresses".into(),
            error: io::Error::other(reason),
        };
        let addresses = Addresses::around(network, count, fixed);
        let addresses =
            addresses.ok_or_else(|| failed("they don't fit into one network; use addresses of one subnet"))?;
        ADDRESSES.set(addresses).map_err(|_| failed("the sandbox already has addresses"))
    }

    /// The address of the controller, from which clients connect to the nodes.
    pub fn controller() -> Ipv4Addr {
        subnet().gateway
    }

    /// The address of a node; 0.0.0.0 if there is no such node.
    pub fn address(node: NodeId) -> Ipv4Addr {
        Addresses::current().nodes.get(node.index()).copied().unwrap_or(Ipv4Addr::UNSPECIFIED)
    }
}

pub(crate) fn subnet() -> Subnet {
    Addresses::current().subnet
}

pub(crate) fn node_at(address: Ipv4Addr) -> Option<NodeId> {
    let mut nodes = NodeId::all(MAX_NODES).zip(&Addresses::current().nodes);
    nodes.find(|(_, own)| **own == address).map(|(node, _)| node)
}

/// The address of the clients that are always on the same side of a partition as the node with this address.
#[must_use]
pub fn client_address_for(node: Ipv4Addr) -> Ipv4Addr {
    node_at(node).map_or_else(Sandbox::controller, |node| Addresses::current().clients[node.index()])
}

/// All addresses from which clients connect to these nodes.
pub(crate) fn client_addresses(nodes: impl Iterator<Item = NodeId>) -> impl Iterator<Item = Ipv4Addr> {
    [Sandbox::controller()].into_iter().chain(nodes.map(Sandbox::address).map(client_address_for))
}
