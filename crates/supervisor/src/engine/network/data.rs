//! Sends and receives the bytes of programs.

use std::net::SocketAddr;
use std::os::fd::BorrowedFd;

use nix::Result;
use nix::errno::Errno;

use super::packets::{Payload, Segment};
use super::socket::WINDOW;
use super::{Doorbell, Network, Socket, SocketId, State};
use crate::HostId;

/// The largest packet of IPv4 without its header and that of UDP.
const MAX_DATAGRAM_BYTES: usize = 65_507;

pub(in crate::engine) struct Sent {
    /// A stream may take only a part of the bytes.
    pub(in crate::engine) len: usize,
    pub(in crate::engine) receiver: HostId,
}

/// The default is the end of a stream.
#[derive(Default)]
pub(in crate::engine) struct Received {
    /// Only a datagram has one.
    pub(in crate::engine) sender: Option<SocketAddr>,
    pub(in crate::engine) bytes: Vec<u8>,
}

impl Network {
    /// A stream ignores the address.
    pub(in crate::engine) fn send(
        &mut self,
        id: SocketId,
        program_end: BorrowedFd<'_>,
        bytes: &[u8],
        to: Option<SocketAddr>,
    ) -> Result<Sent> {
        let socket = self.socket(id);
        if let Some(error) = socket.error.take() {
            return Err(error);
        }
        if socket.is_datagram {
            let to = to.or(socket.peer).ok_or(Errno::EDESTADDRREQ)?;
            self.send_datagram(id, bytes, to)
        } else {
            self.send_to_stream(id, program_end, bytes)
        }
    }

    fn send_datagram(&mut self, id: SocketId, bytes: &[u8], to: SocketAddr) -> Result<Sent> {
        if bytes.len() > MAX_DATAGRAM_BYTES {
            return Err(Errno::EMSGSIZE);
        }
        let route = self.route(id, to)?;
        self.transmit(id, route, Payload::Datagram(bytes.into()));
        Ok(Sent { len: bytes.len(), receiver: route.to.host })
    }

    fn send_to_stream(&mut self, id: SocketId, program_end: BorrowedFd<'_>, bytes: &[u8]) -> Result<Sent> {
        let socket = self.socket(id);
        let peer = match socket.state {
            State::Connected(peer) if !socket.has_sent_all => peer,
            State::Connecting => return Err(Errno::EAGAIN),
            _ => return Err(Errno::EPIPE),
        };
        let len = bytes.len().min(WINDOW - socket.in_flight);
        socket.in_flight += len;
        if socket.in_flight == WINDOW {
            socket.make_unwritable(program_end);
        }
        let own_host = socket.host;
        if bytes.is_empty() {
            return Ok(Sent { len, receiver: own_host });
        }
        if len == 0 {
            return Err(Errno::EAGAIN);
        }
        let receiver = self.send_segment(id, peer, Segment::Data(bytes[..len].into()));
        Ok(Sent { len, receiver: receiver.unwrap_or(own_host) })
    }

    /// Returns up to `max` bytes of a stream, or a whole datagram.
    pub(in crate::engine) fn receive(
        &mut self,
        id: SocketId,
        program_end: BorrowedFd<'_>,
        max: usize,
        is_peek: bool,
    ) -> Result<Received> {
        let socket = self.socket(id);
        let Some((first_sender, first_packet)) = socket.inbox.front() else {
            return receive_from_empty(socket, program_end, max);
        };
        let sender = socket.is_datagram.then_some(*first_sender);
        let len = if socket.is_datagram { first_packet.len() } else { max.min(socket.inbox_len) };
        if is_peek {
            return Ok(Received { sender, bytes: socket.peek(len) });
        }
        let bytes = socket.pop(len);
        if socket.inbox.is_empty() {
            Doorbell::make_unreadable(program_end);
        }
        // Acknowledgements are not simulated: the peer can send more at once.
        if let State::Connected(peer) = socket.state
            && let Some(peer) = self.sockets.get_mut(&peer)
        {
            peer.open_window(len);
        }
        Ok(Received { sender, bytes })
    }
}

fn receive_from_empty(socket: &mut Socket, program_end: BorrowedFd<'_>, max: usize) -> Result<Received> {
    if socket.is_datagram {
        // An error may have made it readable, and it can still be used afterwards.
        Doorbell::make_unreadable(program_end);
    }
    if let Some(error) = socket.error.take() {
        return Err(error);
    }
    if !socket.is_datagram && matches!(socket.state, State::New | State::Listening(_)) {
        return Err(Errno::ENOTCONN);
    }
    if socket.state == State::Failed || socket.has_received_all || max == 0 {
        return Ok(Received::default());
    }
    Err(Errno::EAGAIN)
}
