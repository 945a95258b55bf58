//! Which nodes connect to which other nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::net::{IpAddr, SocketAddr};

use rashomon_control::Control;
use rashomon_core::NodeId;

use crate::listening::parse_address;
use crate::virtual_time::failed;
use crate::{Links, NAME_SERVER, Sandbox, SandboxError};

impl Sandbox {
    /// The links from a node that opened a connection to the node that accepted it. In real time, the kernel forgets a
    /// connection a minute after its end.
    pub fn connections(&self) -> Result<Links, SandboxError> {
        let addresses = match Control::current() {
            Some(control) => {
                let links = control.connections().map_err(failed)?;
                links.into_iter().map(|(from, to)| (from.into(), to.into())).collect()
            }
            None => self.connections_in_kernel()?,
        };
        let nodes: BTreeMap<IpAddr, NodeId> = self.nodes().map(|node| (Self::address(node).into(), node)).collect();
        Ok(addresses.iter().filter_map(|(from, to)| Some((*nodes.get(from)?, *nodes.get(to)?))).collect())
    }

    fn connections_in_kernel(&self) -> Result<BTreeSet<(IpAddr, IpAddr)>, SandboxError> {
        let mut servers = BTreeSet::new();
        let mut sockets = Vec::new();
        let mut connections = BTreeSet::new();
        for node in self.nodes() {
            let ip = IpAddr::from(Self::address(node));
            servers.extend(self.listening(node)?.iter().map(|address| SocketAddr::new(ip, address.port())));
            let tables = self.node(node)?.namespace().inside(|| Ok((tcp_sockets(), udp_peers())));
            let (tcp, udp) = tables.map_err(SandboxError::io(format!("list the connections of {node}")))?;
            sockets.extend(tcp);
            connections.extend(udp.into_iter().map(|peer| (peer, ip)));
        }
        // Only the end that has closed a connection first remembers it.
        let directions = sockets.into_iter().flat_map(|(own, remote)| [(own, remote), (remote, own)]);
        connections.extend(directions.filter(|(_, to)| servers.contains(to)).map(|(from, to)| (from.ip(), to.ip())));
        Ok(connections)
    }
}

/// The own and the remote address of each socket in the namespace of this thread.
fn tcp_sockets() -> Vec<(SocketAddr, SocketAddr)> {
    let parse = |row: &String| {
        let mut addresses = row.split_ascii_whitespace().skip(1).map_while(parse_address);
        Some((addresses.next()?, addresses.next()?))
    };
    [rows("tcp"), rows("tcp6")].iter().flatten().filter_map(parse).collect()
}

/// UDP has no connections. If this namespace has such a socket, each host with which it has exchanged packets may use it.
fn udp_peers() -> Vec<IpAddr> {
    let is_of_node = |row: &String| row.split_ascii_whitespace().nth(1).and_then(parse_address) != Some(NAME_SERVER);
    if !rows("udp").iter().any(is_of_node) && rows("udp6").is_empty() {
        return Vec::new();
    }
    rows("arp").iter().filter_map(|row| row.split_ascii_whitespace().next()?.parse().ok()).collect()
}

/// A table of the kernel without its heading. Those of IPv6 may not exist.
fn rows(table: &str) -> Vec<String> {
    let text = fs::read_to_string(format!("/proc/thread-self/net/{table}")).unwrap_or_default();
    text.lines().skip(1).map(str::to_owned).collect()
}
