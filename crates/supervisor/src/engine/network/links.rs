//! When packets arrive. A lost packet of TCP is sent again, and holds up the later ones of its connection.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;

use rashomon_core::{Rng, Time};

use super::{Network, SocketId};
use crate::engine::clock::after;
use crate::{Disturbance, HostId, Link, Message};

const LOOPBACK_LATENCY: Duration = Duration::from_micros(10);
/// The shortest timeout of Linux, and the longest one of the sandbox.
const MIN_RETRANSMISSION: Duration = Duration::from_millis(200);
const MAX_RETRANSMISSION: Duration = Duration::from_secs(1);
const RECORDED_BYTES: usize = 160;
const MAX_MESSAGES: usize = 1 << 20;

#[derive(Clone, Copy)]
pub(super) struct Endpoint {
    pub(super) host: HostId,
    pub(super) address: SocketAddr,
}

/// With the socket that gets it, if that is known.
#[derive(Clone)]
pub(super) enum Payload {
    Connect,
    Accept(SocketId),
    Data(SocketId, Vec<u8>),
    Finish(SocketId),
    Reset(SocketId),
    Datagram(Vec<u8>),
}

#[derive(Clone)]
pub(super) struct Packet {
    pub(super) sender: SocketId,
    pub(super) from: Endpoint,
    pub(super) to: Endpoint,
    pub(super) payload: Payload,
    arrives_at: Time,
    /// How long the sender waits if it is lost.
    timeout: Duration,
    /// Its index in the recorded messages.
    message: Option<usize>,
}

pub(in crate::engine) struct Links {
    pub(in crate::engine) cut: BTreeSet<Link>,
    pub(in crate::engine) disturbances: BTreeMap<Link, Disturbance>,
    seed: u64,
    /// The longest latency without a fault.
    max_latency_ns: u64,
    states: BTreeMap<Link, LinkState>,
}

#[derive(Default)]
struct LinkState {
    rng: Option<Rng>,
    /// When all earlier packets will have passed the limit of the bandwidth.
    busy_until: Time,
    dropped: u64,
    disturbed: u64,
}

impl Links {
    pub(super) fn new(seed: u64) -> Self {
        let mut links = Self {
            cut: BTreeSet::new(),
            disturbances: BTreeMap::new(),
            seed,
            max_latency_ns: 0,
            states: BTreeMap::new(),
        };
        links.reseed(seed);
        links
    }

    pub(super) fn reseed(&mut self, seed: u64) {
        (self.seed, self.max_latency_ns) = (seed, Rng::stream(seed, "network").pick(&[200_000, 1_000_000, 4_000_000]));
        self.states.values_mut().for_each(|state| state.rng = None);
    }

    /// See [`Control::affected_packets`](crate::Control::affected_packets).
    pub(in crate::engine) fn affected_packets(&self, links: &BTreeSet<Link>) -> (u64, u64) {
        let states = links.iter().filter_map(|link| self.states.get(link));
        states.fold((0, 0), |(dropped, disturbed), state| (dropped + state.dropped, disturbed + state.disturbed))
    }

    fn rng(&mut self, link: Link) -> &mut Rng {
        let state = self.states.entry(link).or_default();
        state.rng.get_or_insert_with(|| Rng::stream(self.seed, &format!("link {link:?}")))
    }

    /// Whether a fault hits a packet with this probability.
    fn hits(&mut self, link: Link, per_mille: impl Fn(&Disturbance) -> u16) -> bool {
        let per_mille = self.disturbances.get(&link).map_or(0, per_mille);
        let is_hit = per_mille > 0 && self.rng(link).per_mille(per_mille.into());
        self.states.entry(link).or_default().disturbed += u64::from(is_hit);
        is_hit
    }

    fn arrival(&mut self, link: Link, len: usize, now: Time) -> Time {
        let Disturbance { delay_us: (min, max), kbit_per_s, .. } =
            self.disturbances.get(&link).copied().unwrap_or_default();
        let max_latency_ns = self.max_latency_ns;
        let rng = self.rng(link);
        let latency_ns = rng.between(max_latency_ns / 10, max_latency_ns);
        let delay_us = if max == 0 { 0 } else { rng.between(min.min(max).into(), max.into()) };
        let state = self.states.entry(link).or_default();
        state.disturbed += u64::from(delay_us > 0 || kbit_per_s > 0);
        // Each packet has headers.
        let sending_us = ((len as u64 + 52) * 8000).checked_div(kbit_per_s.into());
        state.busy_until = sending_us.map_or(now, |us| state.busy_until.max(now).plus_micros(us));
        Time(state.busy_until.plus_micros(delay_us).0 + latency_ns)
    }

    fn is_cut(&mut self, link: Link) -> bool {
        let is_cut = self.cut.contains(&link);
        if is_cut {
            self.states.entry(link).or_default().dropped += 1;
        }
        is_cut
    }
}

impl Packet {
    /// `None` within a host.
    fn link(&self) -> Option<Link> {
        let ip = |end: Endpoint| if let IpAddr::V4(ip) = end.address.ip() { ip } else { Ipv4Addr::LOCALHOST };
        (self.from.host != self.to.host).then(|| (ip(self.from), ip(self.to)))
    }

    fn bytes(&self) -> &[u8] {
        if let Payload::Data(_, bytes) | Payload::Datagram(bytes) = &self.payload { bytes } else { &[] }
    }
}

impl Network {
    pub(super) fn transmit(&mut self, sender: SocketId, [from, to]: [Endpoint; 2], payload: Payload) {
        let (arrives_at, timeout) = (after(self.now, LOOPBACK_LATENCY), MIN_RETRANSMISSION);
        let mut packet = Packet { sender, from, to, payload, arrives_at, timeout, message: None };
        let (is_datagram, len) = (matches!(packet.payload, Payload::Datagram(_)), packet.bytes().len());
        if let Some(link) = packet.link() {
            if let Some(messages) = self.messages.as_mut().filter(|messages| len > 0 && messages.len() < MAX_MESSAGES) {
                let start = packet.bytes()[..len.min(RECORDED_BYTES)].into();
                packet.message = Some(messages.len());
                messages.push(Message {
                    from: from.address,
                    to: to.address,
                    sent_at: self.now,
                    received_at: None,
                    len,
                    start,
                });
            }
            if is_datagram && self.links.hits(link, |link| link.duplicate_per_mille) {
                let (flow, arrives_at) = (self.new_id(), self.links.arrival(link, len, self.now));
                self.enqueue(flow, Packet { arrives_at, ..packet.clone() });
            }
            packet.arrives_at = self.links.arrival(link, len, self.now);
        }
        let flow = if is_datagram { self.new_id() } else { sender };
        self.enqueue(flow, packet);
    }

    fn enqueue(&mut self, flow: SocketId, packet: Packet) {
        let packets = self.flows.entry(flow).or_default();
        if packets.is_empty() {
            self.arrivals.insert((packet.arrives_at, flow));
        }
        packets.push_back(packet);
    }

    pub(in crate::engine) fn next_arrival(&self) -> Option<Time> {
        self.arrivals.first().map(|(at, _)| *at)
    }

    pub(in crate::engine) fn deliver_next(&mut self) {
        let Some((flow, mut packets)) = self.arrivals.pop_first().and_then(|(_, flow)| self.flows.remove_entry(&flow))
        else {
            return;
        };
        let Some(mut packet) = packets.pop_front() else { return };
        let (is_datagram, sender) = (matches!(packet.payload, Payload::Datagram(_)), packet.sender);
        let (mut is_lost, mut is_reset) = (false, false);
        if let Some(link) = packet.link() {
            // The response is lost if only the way back is cut. Data still gets through, but no new connection.
            is_lost = self.links.is_cut(link)
                || matches!(packet.payload, Payload::Connect) && self.links.is_cut((link.1, link.0))
                || self.links.hits(link, |link| link.loss_per_mille);
            is_reset = !is_lost
                && matches!(packet.payload, Payload::Data(..))
                && self.links.hits(link, |link| link.reset_per_mille);
        }
        let is_abandoned = matches!(packet.payload, Payload::Connect) && !self.sockets.contains_key(&sender);
        let mut arrived = None;
        if is_reset && self.sockets.contains_key(&sender) {
            packets.clear();
        } else if !is_lost {
            arrived = Some(packet);
        } else if !is_datagram && !is_abandoned {
            packet.arrives_at = after(self.now, packet.timeout);
            packet.timeout = MAX_RETRANSMISSION.min(packet.timeout * 2);
            packets.push_front(packet);
        }
        if let Some(next) = packets.front() {
            self.arrivals.insert((next.arrives_at.max(self.now), flow));
            self.flows.insert(flow, packets);
        }
        if let Some(packet) = arrived {
            if let Some((messages, index)) = self.messages.as_mut().zip(packet.message) {
                messages[index].received_at.get_or_insert(self.now);
            }
            self.arrive(packet);
        } else if is_reset {
            self.reset(sender);
        }
    }
}
