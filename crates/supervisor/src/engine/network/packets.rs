//! Packets, and when they arrive.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;

use rashomon_control::{Disturbance, HostId, Link};
use rashomon_core::Time;

use super::datagrams::Datagram;
use super::messages::MessageEnd;
use super::timeouts::{MAX_RETRANSMISSION, MIN_RETRANSMISSION};
use super::{Network, SocketId};
use crate::engine::clock::after;

const LOOPBACK_LATENCY: Duration = Duration::from_micros(10);

#[derive(Clone, Copy)]
pub(super) struct Endpoint {
    pub(super) host: HostId,
    pub(super) address: SocketAddr,
}

#[derive(Clone, Copy)]
pub(super) struct Route {
    pub(super) from: Endpoint,
    pub(super) to: Endpoint,
}

pub(super) enum Payload {
    /// SYN of TCP.
    Connect,
    /// With the socket that gets it.
    Segment(SocketId, Segment),
    Datagram(Datagram),
}

/// A packet of TCP after the first one.
pub(super) enum Segment {
    /// SYN-ACK.
    Accept,
    Data(Vec<u8>),
    /// This many bytes that the receiver already has. The sender only needs the acknowledgement.
    Repeat(usize),
    /// FIN.
    Finish,
    /// RST of a socket that gives up. It is only sent once.
    Reset,
    /// RST in response to a packet. If it is lost, the peer repeats that packet and gets another one.
    Reject,
}

pub(super) struct Packet {
    pub(super) sender: SocketId,
    pub(super) route: Route,
    pub(super) payload: Payload,
    pub(super) sent_at: Time,
    pub(super) arrives_at: Time,
    /// How long the sender waits if it is lost.
    pub(super) timeout: Duration,
    pub(super) obstacle: Option<Obstacle>,
    /// When the connection times out because of the obstacle.
    pub(super) gives_up_at: Time,
    /// Whether random faults have had their chance. They hit a write equally often, however it is split.
    pub(super) is_continuation: bool,
    /// Whether it was released while its gate stays closed.
    pub(super) passes_gate: bool,
    /// The recorded message that is complete with it.
    pub(super) message: Option<MessageEnd>,
}

/// Why a packet is late.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Obstacle {
    Lost,
    FullWindow,
    Gate,
}

impl Endpoint {
    /// Hosts only have addresses of IPv4.
    fn ipv4(self) -> Ipv4Addr {
        match self.address.ip() {
            IpAddr::V4(ip) => ip,
            IpAddr::V6(_) => Ipv4Addr::LOCALHOST,
        }
    }
}

impl Route {
    pub(super) fn reversed(self) -> Self {
        Self { from: self.to, to: self.from }
    }

    /// `None` within a host.
    pub(super) fn link(self) -> Option<Link> {
        (self.from.host != self.to.host).then(|| (self.from.ipv4(), self.to.ipv4()))
    }
}

impl Payload {
    pub(super) fn bytes(&self) -> &[u8] {
        match self {
            Self::Segment(_, Segment::Data(bytes)) | Self::Datagram(Datagram { bytes, .. }) => bytes,
            Self::Connect | Self::Segment(..) => &[],
        }
    }
}

impl Packet {
    /// Keeps the first bytes of the data, and returns a packet with the others.
    pub(super) fn split_off(&mut self, len: usize) -> Self {
        let Payload::Segment(receiver, Segment::Data(bytes)) = &mut self.payload else {
            unreachable!("only the data of a stream is split");
        };
        let rest = bytes.split_off(len);
        bytes.shrink_to_fit();
        Self {
            payload: Payload::Segment(*receiver, Segment::Data(rest)),
            message: self.message.take(),
            is_continuation: true,
            obstacle: None,
            gives_up_at: Time::MAX,
            ..*self
        }
    }

    /// Whether it still arrives after an obstacle if its socket has given up. A client that connects must get a response.
    pub(super) fn outlives_sender(&self) -> bool {
        matches!(self.payload, Payload::Segment(_, Segment::Accept | Segment::Reset | Segment::Reject))
    }
}

impl Network {
    /// Sends a packet of TCP without data.
    pub(super) fn transmit(&mut self, sender: SocketId, route: Route, payload: Payload) {
        let packet = self.new_packet(sender, route, payload);
        self.change_flow(sender, |flow| flow.packets.push_back(packet));
    }

    pub(super) fn new_packet(&mut self, sender: SocketId, route: Route, payload: Payload) -> Packet {
        self.traffic.note_sent(sender, route, &payload, self.now);
        if !matches!(payload, Payload::Segment(..)) {
            self.links.connections.extend(route.link());
        }
        let arrives_at = match route.link() {
            Some(link) => self.links.choose_arrival(link, payload.bytes().len(), self.now),
            None => after(self.now, LOOPBACK_LATENCY),
        };
        let is_handshake = matches!(payload, Payload::Connect | Payload::Segment(_, Segment::Accept));
        Packet {
            sender,
            route,
            payload,
            sent_at: self.now,
            arrives_at,
            timeout: if is_handshake { MAX_RETRANSMISSION } else { MIN_RETRANSMISSION },
            obstacle: None,
            gives_up_at: Time::MAX,
            is_continuation: false,
            passes_gate: false,
            message: None,
        }
    }

    /// Returns whether a partition cuts the route, and counts a dropped packet if so.
    pub(super) fn drop_if_cut(&mut self, route: Route) -> bool {
        route.link().is_some_and(|link| self.links.drop_if_cut(link))
    }

    /// Decides whether a fault with this probability hits a packet.
    pub(super) fn hits(&mut self, route: Route, per_mille: impl Fn(&Disturbance) -> u16) -> bool {
        route.link().is_some_and(|link| self.links.hits(link, per_mille))
    }
}
