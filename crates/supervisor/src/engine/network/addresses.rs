//! Which host has an address, and which socket has a port.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use nix::Result;
use nix::errno::Errno;
use nix::libc::{self, SOL_IP, SOL_IPV6, SOL_SOCKET};
use rashomon_control::HostId;
use rashomon_control::subnet::NAME_SERVER;

use super::packets::{Endpoint, Route};
use super::{Network, Socket, SocketId};

/// The ports that Linux chooses from by default.
const EPHEMERAL_PORTS: std::ops::Range<u16> = 32768..61000;
const LOOPBACK_BROADCAST: Ipv4Addr = Ipv4Addr::new(127, 255, 255, 255);
pub(super) const LOOPBACK_INDEX: i32 = 1;
const ETHERNET_INDEX: i32 = 2;

/// That of the interface that has this address.
pub(in crate::engine) fn interface_index(local: IpAddr) -> i32 {
    if local.is_loopback() { LOOPBACK_INDEX } else { ETHERNET_INDEX }
}

impl Network {
    pub(in crate::engine) fn assign_address(&mut self, host: HostId, address: Ipv4Addr) {
        // With several hosts, the first one has the clients. It passes its addresses on to the hosts of client programs.
        if host != HostId::FIRST {
            self.behaviors.clients.insert(HostId::FIRST);
            if self.addresses.contains(&(address, HostId::FIRST)) {
                self.behaviors.clients.insert(host);
            }
        }
        self.addresses.retain(|(other, _)| *other != address);
        self.addresses.push((address, host));
    }

    /// The host that gets what this one sends to the address.
    pub(super) fn destination(&self, from: HostId, to: IpAddr) -> Option<HostId> {
        if to.is_loopback() || to.is_unspecified() {
            return Some(from);
        }
        self.addresses.iter().find(|(address, _)| *address == to).map(|(_, host)| *host)
    }

    fn is_broadcast(&self, ip: IpAddr) -> bool {
        ip == self.subnet.broadcast() || ip == Ipv4Addr::BROADCAST || ip == LOOPBACK_BROADCAST
    }

    /// Whether it is an address for multicast or broadcast.
    pub(super) fn is_group(&self, ip: IpAddr) -> bool {
        ip.is_multicast() || self.is_broadcast(ip)
    }

    pub(super) fn first_address(&self, host: HostId) -> Option<IpAddr> {
        self.addresses.iter().find(|(_, owner)| *owner == host).map(|(address, _)| IpAddr::V4(*address))
    }

    pub(in crate::engine) fn listening(&self, host: HostId) -> BTreeSet<SocketAddr> {
        let listeners = self.sockets.values().filter(|socket| socket.host == host && socket.is_listening());
        listeners.filter_map(|socket| socket.local).filter(|address| *address != NAME_SERVER).collect()
    }

    /// Returns the address with its port. The port 0 stands for any free one.
    pub(in crate::engine) fn bind(&mut self, id: SocketId, mut address: SocketAddr) -> Result<SocketAddr> {
        let socket = &self.sockets[&id];
        if socket.local.is_some() {
            return Err(Errno::EINVAL);
        }
        let is_own = self.destination(socket.host, address.ip()) == Some(socket.host);
        let takes_any =
            socket.options.is_on(SOL_IP, libc::IP_FREEBIND) || socket.options.is_on(SOL_IPV6, libc::IPV6_FREEBIND);
        if !is_own && !takes_any && !self.is_group(address.ip()) {
            return Err(Errno::EADDRNOTAVAIL);
        }
        if address.port() == 0 {
            let port = self.free_port(socket, address.ip()).ok_or(Errno::EADDRINUSE)?;
            address.set_port(port);
            self.next_ports.insert(socket.host, port + 1);
        } else if self.is_in_use(socket, address) {
            return Err(Errno::EADDRINUSE);
        }
        self.socket(id).local = Some(address);
        Ok(address)
    }

    fn is_in_use(&self, socket: &Socket, address: SocketAddr) -> bool {
        let mut others = self.sockets.values().chain(self.time_wait.sockets(self.now));
        others.any(|other| socket.overlaps(address, other) && !socket.shares_port(other))
    }

    fn free_port(&self, socket: &Socket, ip: IpAddr) -> Option<u16> {
        let first = self.next_ports.get(&socket.host).copied().unwrap_or(EPHEMERAL_PORTS.start);
        let is_taken = |port| self.sockets.values().any(|other| socket.overlaps(SocketAddr::new(ip, port), other));
        (first..EPHEMERAL_PORTS.end).chain(EPHEMERAL_PORTS).find(|port| !is_taken(*port))
    }

    /// Returns the local address of a socket, which gets a port if it has none.
    pub(super) fn bind_if_needed(&mut self, id: SocketId) -> Result<SocketAddr> {
        let socket = &self.sockets[&id];
        match socket.local {
            Some(local) => Ok(local),
            None => self.bind(id, socket.unspecified()),
        }
    }

    /// Where the packets of a socket to this address come from.
    pub(super) fn source(&mut self, id: SocketId, to: IpAddr) -> Result<Endpoint> {
        let socket = &self.sockets[&id];
        let host = socket.host;
        let is_local_multicast = to.is_ipv4() && to.is_multicast() && socket.options.multicasts_on_loopback();
        let default_ip = if is_local_multicast || (to.is_ipv4() && to.is_loopback()) {
            Ipv4Addr::LOCALHOST.into()
        } else if self.destination(host, to) == Some(host) {
            to
        } else {
            // Only IPv4 has a default route.
            self.first_address(host).filter(|_| to.is_ipv4()).ok_or(Errno::ENETUNREACH)?
        };
        if socket.is_datagram && self.is_broadcast(to) && !socket.options.is_on(SOL_SOCKET, libc::SO_BROADCAST) {
            return Err(Errno::EACCES);
        }
        let mut address = self.bind_if_needed(id)?;
        if address.ip().is_unspecified() || self.is_group(address.ip()) {
            address.set_ip(default_ip);
        }
        if self.destination(host, address.ip()) != Some(host) {
            return Err(Errno::ENETUNREACH);
        }
        if address.ip().is_loopback() && !self.is_group(to) && self.destination(host, to) != Some(host) {
            return Err(Errno::EINVAL);
        }
        Ok(Endpoint { host, address })
    }

    /// The socket that gets a new connection or a datagram.
    pub(super) fn receiver(&mut self, route: Route, is_candidate: impl Fn(&Socket) -> bool) -> Option<SocketId> {
        let Endpoint { host, address } = route.to;
        let matches = |socket: &Socket| socket.host == host && is_candidate(socket) && socket.is_bound_to(address);
        let mut candidates = Vec::from_iter(self.sockets.iter().filter(|(_, socket)| matches(socket)));
        // Linux prefers the closest match, and then the newest socket.
        let rank = |socket: &Socket| (socket.local == Some(address), socket.peer.is_some(), !socket.is_ipv6);
        let (&best_id, best) = *candidates.iter().max_by_key(|(_, socket)| rank(socket))?;
        candidates.retain(|(_, socket)| rank(socket) == rank(best));
        if candidates.len() == 1 || !best.options.is_on(SOL_SOCKET, libc::SO_REUSEPORT) {
            return Some(best_id);
        }
        let index = self.behaviors.listener_index(host, route.from.address, candidates.len());
        Some(*candidates[index].0)
    }
}
