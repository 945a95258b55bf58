//! UDP, with multicast and broadcast.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use nix::Result;
use nix::errno::Errno;
use nix::libc::{self, SOL_IP, SOL_IPV6};
use rashomon_control::HostId;
use rashomon_core::Time;

use super::messages::MessageEnd;
use super::packets::{Endpoint, Payload, Route};
use super::{Network, Sent, Socket, SocketId};

/// The largest packet without its headers.
const MAX_IPV4_BYTES: usize = 65_507;
pub(super) const MAX_IPV6_BYTES: usize = 65_527;

/// What a program has chosen for one datagram. The rest follows from its socket.
#[derive(Clone, Copy, Default)]
pub(in crate::engine) struct DatagramOptions {
    pub(in crate::engine) to: Option<SocketAddr>,
    pub(in crate::engine) source: Option<IpAddr>,
    pub(in crate::engine) hop_limit: Option<u8>,
    pub(in crate::engine) traffic_class: Option<u8>,
}

/// What a receiver can learn about a datagram.
#[derive(Clone, Copy)]
pub(in crate::engine) struct DatagramHeader {
    pub(in crate::engine) sender: SocketAddr,
    /// It may be that of a group.
    pub(in crate::engine) destination: IpAddr,
    /// The address of the host that has got it.
    pub(in crate::engine) local: IpAddr,
    /// TTL in IPv4.
    pub(in crate::engine) hop_limit: u8,
    /// TOS in IPv4.
    pub(in crate::engine) traffic_class: u8,
    pub(in crate::engine) received_at: Time,
}

#[derive(Clone)]
pub(super) struct Datagram {
    destination: SocketAddr,
    hop_limit: u8,
    traffic_class: u8,
    pub(super) bytes: Vec<u8>,
}

impl Socket {
    fn takes_datagrams_of(&self, sender: SocketAddr) -> bool {
        self.is_datagram && self.peer.is_none_or(|peer| peer == sender)
    }

    fn datagram(&self, to: SocketAddr, chosen: DatagramOptions, bytes: &[u8]) -> Datagram {
        let (level, hop_limit, traffic_class) = match to.ip() {
            IpAddr::V4(ip) if ip.is_multicast() => (SOL_IP, libc::IP_MULTICAST_TTL, libc::IP_TOS),
            IpAddr::V4(_) => (SOL_IP, libc::IP_TTL, libc::IP_TOS),
            IpAddr::V6(_) => (SOL_IPV6, libc::IPV6_UNICAST_HOPS, libc::IPV6_TCLASS),
        };
        Datagram {
            destination: to,
            hop_limit: chosen.hop_limit.unwrap_or(self.options.number(level, hop_limit) as u8),
            traffic_class: chosen.traffic_class.unwrap_or(self.options.number(level, traffic_class) as u8),
            bytes: bytes.into(),
        }
    }
}

impl Network {
    pub(super) fn send_datagram(&mut self, id: SocketId, bytes: &[u8], chosen: DatagramOptions) -> Result<Sent> {
        let socket = &self.sockets[&id];
        let to = socket.resolve(chosen.to.or(socket.peer).ok_or(Errno::EDESTADDRREQ)?);
        if chosen.to.is_some() && to.port() == 0 {
            return Err(Errno::EINVAL);
        }
        if bytes.len() > if to.is_ipv4() { MAX_IPV4_BYTES } else { MAX_IPV6_BYTES } {
            return Err(Errno::EMSGSIZE);
        }
        if socket.has_sent_all {
            return Err(Errno::EPIPE);
        }
        let datagram = socket.datagram(to, chosen, bytes);
        let mut from = self.source(id, to.ip())?;
        if let Some(ip) = chosen.source {
            if self.destination(from.host, ip) != Some(from.host) {
                return Err(if ip.is_ipv4() { Errno::ENETUNREACH } else { Errno::EINVAL });
            }
            from.address.set_ip(ip);
        }
        let receivers = if self.is_group(to.ip()) {
            self.group_hosts(id, from, &datagram)
        } else if let Some(host) = self.destination(from.host, to.ip()) {
            vec![Endpoint { host, address: to }]
        } else {
            // The default route leads nowhere. With an error, a lookup in DNS fails without a timeout.
            self.report_unreachable(id, to);
            Vec::new()
        };
        for &to in &receivers {
            self.transmit_datagram(id, Route { from, to }, datagram.clone());
        }
        let other_host = receivers.iter().map(|to| to.host).rfind(|host| *host != from.host);
        Ok(Sent { len: bytes.len(), receiver: other_host.unwrap_or(from.host), call: None })
    }

    fn transmit_datagram(&mut self, sender: SocketId, route: Route, datagram: Datagram) {
        let message = self.record_message(route, true, &datagram.bytes);
        let copies = if self.hits(route, |faults| faults.duplicate_per_mille) { 2 } else { 1 };
        for datagram in std::iter::repeat_n(datagram, copies) {
            let mut packet = self.new_packet(sender, route, Payload::Datagram(datagram));
            packet.message = message;
            // Datagrams may overtake each other, so each has its own flow.
            let flow = self.new_id();
            self.change_flow(flow, |flow| flow.packets.push_back(packet));
        }
    }

    /// The hosts that get a multicast or a broadcast. Each has its own address, so the faults of its link apply.
    fn group_hosts(&self, id: SocketId, from: Endpoint, datagram: &Datagram) -> Vec<Endpoint> {
        let to = datagram.destination;
        let is_on_loopback = from.address.ip().is_loopback();
        let leaves_host = !is_on_loopback && datagram.hop_limit > 0;
        let wants_copy = self.sockets[&id].options.is_on(SOL_IP, libc::IP_MULTICAST_LOOP);
        let comes_back = wants_copy || is_on_loopback || !to.ip().is_multicast();

        let members = self.sockets.values().filter(|socket| self.is_in_group(socket, from.address, to));
        let hosts: BTreeSet<HostId> = members.map(|socket| socket.host).collect();
        let endpoint = |host| {
            let ip = if host == from.host {
                comes_back.then_some(from.address.ip())
            } else {
                self.first_address(host).filter(|_| leaves_host)
            };
            Some(Endpoint { host, address: SocketAddr::new(ip?, to.port()) })
        };
        hosts.into_iter().filter_map(endpoint).collect()
    }

    fn is_in_group(&self, socket: &Socket, sender: SocketAddr, to: SocketAddr) -> bool {
        const ALL_HOSTS: Ipv4Addr = Ipv4Addr::new(224, 0, 0, 1);
        if !socket.takes_datagrams_of(sender) || !socket.is_bound_to(to) {
            return false;
        }
        if !to.ip().is_multicast() || socket.options.has_joined(to.ip()) {
            return true;
        }
        // By default, it is enough that any socket of the host has joined.
        let has_joined = |other: &Socket| other.host == socket.host && other.options.has_joined(to.ip());
        let is_host_member = to.ip() == ALL_HOSTS || self.sockets.values().any(has_joined);
        is_host_member && socket.options.is_on(SOL_IP, libc::IP_MULTICAST_ALL)
    }

    pub(super) fn handle_datagram(
        &mut self,
        sender: SocketId,
        route: Route,
        datagram: Datagram,
        message: Option<MessageEnd>,
    ) {
        let Datagram { destination, hop_limit, traffic_class, bytes } = datagram;
        let from = route.from.address;
        let receivers = if self.is_group(destination.ip()) {
            let is_member =
                |socket: &Socket| socket.host == route.to.host && self.is_in_group(socket, from, destination);
            self.sockets.iter().filter(|(_, socket)| is_member(socket)).map(|(id, _)| *id).collect()
        } else {
            let receiver = self.receiver(route, |socket| socket.takes_datagrams_of(from));
            if receiver.is_none() && !self.drop_if_cut(route.reversed()) {
                self.report_unreachable(sender, destination);
            }
            Vec::from_iter(receiver)
        };
        let header = DatagramHeader {
            sender: from,
            destination: destination.ip(),
            local: route.to.address.ip(),
            hop_limit,
            traffic_class,
            received_at: self.now,
        };
        for id in receivers {
            if self.window(&self.sockets[&id]) > 0 {
                self.socket(id).push(Some(header), bytes.clone(), message);
            }
        }
    }

    /// "Port unreachable" of ICMP. By default, it only reaches a connected socket.
    fn report_unreachable(&mut self, id: SocketId, to: SocketAddr) {
        let Some(socket) = self.sockets.get_mut(&id) else { return };
        let (level, name) = if to.is_ipv4() { (SOL_IP, libc::IP_RECVERR) } else { (SOL_IPV6, libc::IPV6_RECVERR) };
        if socket.peer == Some(to) || socket.options.is_on(level, name) {
            socket.error = Some(Errno::ECONNREFUSED);
            socket.announce();
        }
    }
}
