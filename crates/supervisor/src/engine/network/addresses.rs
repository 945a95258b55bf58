//! Which host has an address, and which socket has a port.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use nix::Result;
use nix::errno::Errno;

use super::packets::{Endpoint, Route};
use super::{Network, Socket, SocketId};
use crate::HostId;

/// The ports that Linux chooses from by default.
const EPHEMERAL_PORTS: std::ops::Range<u16> = 32768..61000;

impl Network {
    pub(in crate::engine) fn assign_address(&mut self, host: HostId, address: Ipv4Addr) {
        self.addresses.retain(|(other, _)| *other != address);
        self.addresses.push((address, host));
    }

    /// The host that gets what this one sends to the address.
    fn destination(&self, from: HostId, to: IpAddr) -> Option<HostId> {
        if to.is_loopback() || to.is_unspecified() {
            return Some(from);
        }
        self.addresses.iter().find(|(address, _)| *address == to).map(|(_, host)| *host)
    }

    fn first_address(&self, host: HostId) -> Option<IpAddr> {
        self.addresses.iter().find(|(_, owner)| *owner == host).map(|(address, _)| IpAddr::V4(*address))
    }

    pub(in crate::engine) fn listening(&self, host: HostId) -> BTreeSet<SocketAddr> {
        let listeners = self.sockets.values().filter(|socket| socket.host == host && socket.is_listening());
        listeners.filter_map(|socket| socket.local).collect()
    }

    /// Returns the address with its port. The port 0 stands for any free one.
    pub(in crate::engine) fn bind(&mut self, id: SocketId, mut address: SocketAddr) -> Result<SocketAddr> {
        let socket = &self.sockets[&id];
        if socket.local.is_some() {
            return Err(Errno::EINVAL);
        }
        if self.destination(socket.host, address.ip()) != Some(socket.host) {
            return Err(Errno::EADDRNOTAVAIL);
        }
        if address.port() == 0 {
            let port = self.free_port(socket, address.ip()).ok_or(Errno::EADDRINUSE)?;
            address.set_port(port);
            self.next_ports.insert(socket.host, port + 1);
        } else if self.sockets.values().any(|other| socket.overlaps(address, other) && !socket.shares_port(other)) {
            return Err(Errno::EADDRINUSE);
        }
        self.socket(id).local = Some(address);
        Ok(address)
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

    /// The route of what a socket sends to this address.
    pub(super) fn route(&mut self, id: SocketId, to: SocketAddr) -> Result<Route> {
        let sender = self.socket(id).host;
        let receiver = self.destination(sender, to.ip()).ok_or(Errno::ENETUNREACH)?;
        let mut from = self.bind_if_needed(id)?;
        if from.ip().is_unspecified() {
            // Within a host, a packet comes from the address that it goes to.
            let ip = if sender == receiver { to.ip() } else { self.first_address(sender).unwrap_or(to.ip()) };
            from.set_ip(ip);
        }
        Ok(Route { from: Endpoint { host: sender, address: from }, to: Endpoint { host: receiver, address: to } })
    }

    /// The socket that gets a new connection.
    pub(super) fn listener(&self, to: Endpoint) -> Option<SocketId> {
        self.receiver(to, Socket::is_listening)
    }

    pub(super) fn datagram_receiver(&self, route: Route) -> Option<SocketId> {
        self.receiver(route.to, |socket| {
            socket.is_datagram && socket.peer.is_none_or(|peer| peer == route.from.address)
        })
    }

    fn receiver(&self, to: Endpoint, is_candidate: impl Fn(&Socket) -> bool) -> Option<SocketId> {
        let is_bound = |socket: &Socket| socket.local.is_some_and(|local| socket.accepts(local, to.address));
        let sockets = self
            .sockets
            .iter()
            .filter(|(_, socket)| socket.host == to.host && is_candidate(socket) && is_bound(socket));
        // If several share the port, a connected one comes first, and then the oldest one.
        sockets.min_by_key(|(_, socket)| socket.peer.is_none()).map(|(id, _)| *id)
    }
}
