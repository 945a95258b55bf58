//! Notes which hosts a child of the first process contacts, and whether it gets responses.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use nix::unistd::Pid;
use rashomon_control::subnet::NAME_SERVER;
use rashomon_control::{Responses, Traffic};
use rashomon_core::Time;

use super::SocketId;
use super::packets::{Payload, Route, Segment};

/// A program that closes a connection sooner has not waited for a response. It has said goodbye, as TLS and PostgreSQL clients do.
const MIN_WAIT_US: u64 = 1000;

#[derive(Default)]
pub(in crate::engine) struct TrafficLog {
    /// The sockets that each child and its descendants have created.
    sockets: BTreeMap<Pid, Vec<SocketId>>,
    connections: BTreeMap<SocketId, Connection>,
    calls_of_start: BTreeMap<Pid, u32>,
}

/// The client's side of a connection.
#[derive(Default)]
struct Connection {
    /// `None` until the socket sends a packet.
    peer: Option<IpAddr>,
    /// When the first packet after the last response was sent.
    waiting_since: Option<Time>,
    last_used_at: Time,
    closed_at: Option<Time>,
    has_reached_peer: bool,
    has_peer_closed: bool,
    is_http: bool,
    has_failed: bool,
    has_last_request_failed: bool,
}

impl TrafficLog {
    /// Process ids are reused, so a new child must not inherit the sockets of an old one.
    pub(in crate::engine) fn forget(&mut self, child: Pid) {
        self.calls_of_start.remove(&child);
        for socket in self.sockets.remove(&child).unwrap_or_default() {
            self.connections.remove(&socket);
        }
    }

    pub(in crate::engine) fn note_system_call(&mut self, child: Pid) {
        if !self.sockets.contains_key(&child) {
            let calls = self.calls_of_start.entry(child).or_default();
            *calls = calls.saturating_add(1);
        }
    }

    pub(in crate::engine) fn add_socket(&mut self, child: Pid, socket: SocketId) {
        self.sockets.entry(child).or_default().push(socket);
        self.connections.insert(socket, Connection::default());
    }

    pub(super) fn note_sent(&mut self, sender: SocketId, route: Route, payload: &Payload, now: Time) {
        // No fault hits a name lookup, so it neither contacts a node nor excuses a failure.
        if route.to.address == NAME_SERVER {
            return;
        }
        // The network may split the status line, so it is read before that.
        if let Payload::Segment(receiver, Segment::Data(bytes)) = payload
            && let Some(connection) = self.connections.get_mut(receiver)
        {
            connection.read_http_status(bytes);
        }
        let Some(connection) = self.connections.get_mut(&sender) else { return };
        if matches!(payload, Payload::Connect) || !payload.bytes().is_empty() {
            connection.peer = Some(route.to.address.ip());
            connection.waiting_since.get_or_insert(now);
            connection.last_used_at = now;
            connection.has_reached_peer |= !payload.bytes().is_empty();
            // Responses to datagrams are not followed, so they may be missing.
            if connection.has_peer_closed || matches!(payload, Payload::Datagram(_)) {
                connection.fail();
            }
        }
    }

    pub(super) fn note_arrival(&mut self, receiver: SocketId, segment: &Segment, now: Time) {
        let Some(connection) = self.connections.get_mut(&receiver) else { return };
        match (segment, connection.closed_at) {
            // The program has given up in the middle of a response.
            (Segment::Data(_), Some(closed_at)) if has_waited(connection.last_used_at, closed_at) => connection.fail(),
            (_, Some(_)) | (Segment::Repeat(_), None) => {}
            (Segment::Accept | Segment::Data(_), None) => {
                connection.has_reached_peer = true;
                connection.waiting_since = None;
                connection.last_used_at = now;
            }
            (Segment::Finish | Segment::Reset | Segment::Reject, None) => {
                connection.has_peer_closed = true;
                if connection.waiting_since.is_some() {
                    connection.fail();
                }
            }
        }
    }

    pub(super) fn note_closed(&mut self, socket: SocketId, now: Time) {
        let Some(connection) = self.connections.get_mut(&socket) else { return };
        connection.closed_at = Some(now);
        if connection.waiting_since.is_some_and(|since| has_waited(since, now)) {
            connection.fail();
        }
    }

    pub(in crate::engine) fn of(&self, child: Pid) -> Traffic {
        let sockets = self.sockets.get(&child).into_iter().flatten();
        let mut used = Vec::from_iter(sockets.filter_map(|socket| self.connections.get(socket)));
        used.retain(|connection| connection.peer.is_some());
        let last = used.iter().max_by_key(|connection| connection.last_used_at);
        let responses = if last.is_some_and(|connection| connection.has_last_request_failed) {
            Responses::LastFailed
        } else if used.iter().any(|connection| connection.has_failed) {
            Responses::EarlierFailed
        } else if last.is_some() && used.iter().all(|connection| connection.is_http) {
            Responses::AllServed
        } else {
            Responses::AllReceived
        };
        let peers: BTreeSet<_> = used.iter().filter_map(|connection| connection.peer).collect();
        used.retain(|connection| connection.has_reached_peer);
        let reached: BTreeSet<_> = used.iter().filter_map(|connection| connection.peer).collect();
        let calls_of_start = self.calls_of_start.get(&child).copied().unwrap_or_default();
        Traffic { unreached_peers: &peers - &reached, peers, responses, calls_of_start }
    }
}

impl Connection {
    fn fail(&mut self) {
        self.has_failed = true;
        self.has_last_request_failed = true;
    }

    fn read_http_status(&mut self, response: &[u8]) {
        let Some(&[_, b' ', hundreds, tens, ones, ..]) = response.strip_prefix(b"HTTP/1.") else { return };
        self.is_http = true;
        if matches!(&[hundreds, tens, ones], [b'5', ..] | b"408" | b"429") {
            self.fail();
        } else if self.closed_at.is_none() {
            self.has_last_request_failed = false;
        }
    }
}

fn has_waited(since: Time, until: Time) -> bool {
    until.micros_since(since) >= MIN_WAIT_US
}
