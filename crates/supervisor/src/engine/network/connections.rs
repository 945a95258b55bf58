//! Opens and closes connections.

use std::net::{Shutdown, SocketAddr};
use std::os::fd::BorrowedFd;

use nix::Result;
use nix::errno::Errno;
use rashomon_control::HostId;

use super::buffers::SendBuffer;
use super::packets::{Endpoint, Payload, Route, Segment};
use super::{Network, Socket, SocketId, State};

impl Network {
    /// For TCP, it only starts to connect: the socket is writable when that is done.
    pub(in crate::engine) fn connect(
        &mut self,
        id: SocketId,
        program_end: BorrowedFd<'_>,
        to: SocketAddr,
    ) -> Result<()> {
        let socket = &self.sockets[&id];
        let to = socket.resolve(to);
        // UDP sends nothing yet, so the default route is enough.
        let server = if socket.is_datagram {
            None
        } else {
            Some(self.destination(socket.host, to.ip()).ok_or(Errno::ENETUNREACH)?)
        };
        let from = self.source(id, to.ip())?;
        let socket = self.socket(id);
        socket.local = Some(from.address);
        socket.peer = Some(to);
        if let Some(host) = server {
            socket.state = State::Connecting;
            socket.is_connect_pending = true;
            socket.make_unwritable(program_end);
            self.transmit(id, Route { from, to: Endpoint { host, address: to } }, Payload::Connect);
            self.start_connect_timer(id);
            self.calls.note_connect(id, from.host, host);
        }
        Ok(())
    }

    pub(in crate::engine) fn shut_down(&mut self, id: SocketId, direction: Shutdown) -> Result<()> {
        let socket = self.socket(id);
        match socket.state {
            State::Listening(_) if direction == Shutdown::Write => {}
            // Programs end a waiting `accept` or `connect` this way.
            State::Listening(_) => {
                self.abort(id);
                self.socket(id).announce();
                self.socket(id).state = State::New;
            }
            State::Connecting => self.fail(id, Errno::ECONNRESET),
            State::New | State::Failed if !socket.is_datagram => return Err(Errno::ENOTCONN),
            _ if socket.has_sent_all && socket.has_peer_finished && socket.unacknowledged_len() == 0 => {
                return Err(Errno::ENOTCONN);
            }
            _ => {
                let finishes = direction != Shutdown::Read && !socket.has_sent_all;
                socket.has_sent_all |= finishes;
                socket.has_received_all |= direction != Shutdown::Write;
                socket.announce();
                // For UDP, the call has its effect although it fails.
                socket.peer.ok_or(Errno::ENOTCONN)?;
                if finishes {
                    self.send_segment(id, Segment::Finish);
                }
            }
        }
        Ok(())
    }

    pub(in crate::engine) fn close(&mut self, id: SocketId) {
        let Some(socket) = self.sockets.get(&id) else { return };
        if !matches!(socket.state, State::Connected(_)) || socket.resets_on_close() {
            self.send_segment(id, Segment::Reset);
            self.abort(id);
        } else if !socket.has_sent_all {
            self.send_segment(id, Segment::Finish);
        }
        self.stop_timer(id);
        self.detach(id);
        self.traffic.note_closed(id, self.now);
        self.calls.note_closed(id);
        if let Some(socket) = self.sockets.remove(&id) {
            self.time_wait.add(socket, self.now);
        }
    }

    /// Ends what a socket does, without a packet to its peer.
    fn abort(&mut self, id: SocketId) {
        self.stop_timer(id);
        self.abort_flow(id);
        let socket = self.socket(id);
        socket.send_buffer = SendBuffer::EMPTY;
        match std::mem::replace(&mut socket.state, State::Failed) {
            State::Connected(peer) => self.resume_flow(peer),
            State::Listening(queue) => queue.connections.into_iter().for_each(|connection| self.close(connection)),
            State::New | State::Connecting | State::Failed => {}
        }
    }

    /// Ends the connection of a socket, if it still has one, and reports that to its program.
    pub(super) fn fail(&mut self, id: SocketId, error: Errno) {
        if let Some(Socket { state: State::Connecting | State::Connected(_), .. }) = self.sockets.get(&id) {
            self.abort(id);
            let socket = self.socket(id);
            socket.error = Some(error);
            socket.announce();
        }
    }

    /// See [`Control::forget_connections`](rashomon_control::Control::forget_connections).
    pub(in crate::engine) fn forget_connections(&mut self, host: HostId) {
        self.time_wait.remove_host(host);
        for socket in self.sockets.values_mut().filter(|socket| socket.host == host) {
            socket.has_port_of_listener = false;
        }
        let is_forgotten = |route: Route| route.from.host == host && self.is_under_test(route.to.host);
        let mut sockets = Vec::from_iter(self.sockets.keys().copied());
        sockets.retain(|id| self.connection(*id).is_some_and(|(_, route)| is_forgotten(route)));
        // Sockets that are closed may still be sending.
        let mut flows = Vec::from_iter(self.flows.keys().copied());
        flows.retain(|id| self.flows[id].packets.front().is_some_and(|packet| is_forgotten(packet.route)));
        sockets.into_iter().for_each(|id| self.abort(id));
        flows.into_iter().for_each(|id| self.abort_flow(id));
    }

    /// The socket, if it is open and has a connection to this peer.
    pub(super) fn connected(&self, id: SocketId, peer: SocketId) -> Option<&Socket> {
        self.sockets.get(&id).filter(|socket| socket.state == State::Connected(peer))
    }

    /// The peer of a connected socket of TCP, and the route to it.
    pub(super) fn connection(&self, id: SocketId) -> Option<(SocketId, Route)> {
        let socket = self.sockets.get(&id)?;
        let State::Connected(peer) = socket.state else { return None };
        let from = Endpoint { host: socket.host, address: socket.local? };
        let address = socket.peer?;
        let to = Endpoint { host: self.destination(socket.host, address.ip())?, address };
        Some((peer, Route { from, to }))
    }

    /// Does nothing without a connection.
    pub(super) fn send_segment(&mut self, id: SocketId, segment: Segment) {
        if let Some((peer, route)) = self.connection(id).filter(|(peer, _)| !self.calls.hides_end(id, *peer)) {
            self.transmit(id, route, Payload::Segment(peer, segment));
        }
    }
}
