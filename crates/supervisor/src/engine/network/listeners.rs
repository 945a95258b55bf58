//! The connections that wait for `accept`.
//!
//! Linux checks the queue twice. If it is full at the start of a handshake, the client tries again after a second. If it
//! is only full at the end, the client is connected, but the server gets the connection with a retransmission.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::os::fd::BorrowedFd;
use std::time::Duration;

use nix::Result;
use nix::errno::Errno;
use rashomon_core::Time;

use super::packets::{Payload, Route, Segment};
use super::timeouts::MIN_RETRANSMISSION;
use super::{Doorbell, Event, Network, Socket, SocketId, State};
use crate::engine::clock::after;

/// The default of `net.core.somaxconn`.
const MAX_BACKLOG: u32 = 4096;
/// The handshakes of other hosts overlap if they start within this time.
const HANDSHAKE: Duration = Duration::from_millis(8);

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(in crate::engine) struct AcceptQueue {
    pub(super) connections: VecDeque<SocketId>,
    backlog: usize,
    last_added_at: Time,
}

impl AcceptQueue {
    /// Linux takes one connection more than the backlog.
    fn is_full(&self) -> bool {
        self.connections.len() > self.backlog
    }
}

impl Network {
    /// Returns the address on which the socket listens.
    pub(in crate::engine) fn listen(
        &mut self,
        id: SocketId,
        program_end: BorrowedFd<'_>,
        backlog: u32,
    ) -> Result<SocketAddr> {
        let socket = &self.sockets[&id];
        if socket.is_datagram {
            return Err(Errno::EOPNOTSUPP);
        }
        let mut queue = match &socket.state {
            State::New => AcceptQueue::default(),
            State::Listening(queue) => queue.clone(),
            State::Connecting | State::Connected(_) | State::Failed => return Err(Errno::EINVAL),
        };
        queue.backlog = backlog.min(MAX_BACKLOG) as usize;
        let address = self.bind_if_needed(id)?;
        let socket = &self.sockets[&id];
        // With `SO_REUSEADDR`, several sockets can be bound to a port, but only one can listen.
        let competes =
            |other: &Socket| other.is_listening() && socket.overlaps(address, other) && !socket.shares_port(other);
        if !socket.is_listening() && self.sockets.values().any(competes) {
            return Err(Errno::EADDRINUSE);
        }
        let socket = self.socket(id);
        socket.state = State::Listening(queue);
        socket.make_unwritable(program_end);
        Ok(address)
    }

    pub(in crate::engine) fn accept(&mut self, id: SocketId, program_end: BorrowedFd<'_>) -> Result<SocketId> {
        if self.socket(id).is_datagram {
            return Err(Errno::EOPNOTSUPP);
        }
        let queue = self.accept_queue(id).ok_or(Errno::EINVAL)?;
        let connection = queue.connections.pop_front();
        if queue.connections.is_empty() {
            Doorbell::make_unreadable(program_end);
        }
        connection.ok_or(Errno::EAGAIN)
    }

    fn accept_queue(&mut self, id: SocketId) -> Option<&mut AcceptQueue> {
        let State::Listening(queue) = &mut self.sockets.get_mut(&id)?.state else { return None };
        Some(queue)
    }

    /// Whether the queue is full at the start of a handshake.
    pub(super) fn ignores_connect(&mut self, route: Route) -> bool {
        let now = self.now;
        let Some(queue) = self.receiver(route, Socket::is_listening).and_then(|id| self.accept_queue(id)) else {
            return false;
        };
        let overlaps = route.link().is_some() && now < after(queue.last_added_at, HANDSHAKE);
        queue.is_full() && !overlaps
    }

    /// As in Linux, the connection exists before the program accepts it.
    pub(super) fn handle_connect(&mut self, client: SocketId, route: Route) {
        let Some(listener_id) = self.receiver(route, Socket::is_listening) else {
            let no_socket = self.new_id();
            return self.transmit(no_socket, route.reversed(), Payload::Segment(client, Segment::Reject));
        };
        let listener = self.socket(listener_id);
        let mut connection = Socket::new(listener.host, listener.is_datagram, listener.is_ipv6);
        connection.state = State::Connected(client);
        connection.local = Some(route.to.address);
        connection.peer = Some(route.from.address);
        connection.has_port_of_listener = true;
        connection.has_timeout = listener.has_timeout;
        connection.options = listener.options.clone();
        connection.timer.note_response(self.now);
        let connection = self.add(connection);
        self.transmit(connection, route.reversed(), Payload::Segment(client, Segment::Accept));
        self.restart_keepalive(connection);

        let waiting = self.accept_queue(listener_id).map_or(0, |queue| queue.connections.len());
        // Within a host, only the backlog itself delays a connection.
        if route.link().is_some() && self.behaviors.overflows(route.to.host, waiting) {
            self.admit_later(connection, listener_id);
        } else {
            self.admit(connection, listener_id);
        }
    }

    /// Ends the handshake at the server, if the queue has space.
    pub(super) fn admit(&mut self, connection: SocketId, listener: SocketId) {
        let now = self.now;
        let Some(queue) = self.accept_queue(listener) else { return self.close(connection) };
        if queue.is_full() {
            return self.admit_later(connection, listener);
        }
        queue.connections.push_back(connection);
        queue.last_added_at = now;
        self.socket(listener).announce();
    }

    fn admit_later(&mut self, connection: SocketId, listener: SocketId) {
        self.events.insert((after(self.now, MIN_RETRANSMISSION), connection, Event::Admission { listener }));
    }
}
