//! Sends and receives the bytes of programs.

use std::os::fd::BorrowedFd;

use nix::Result;
use nix::errno::Errno;
use rashomon_control::HostId;

use super::datagrams::MAX_IPV6_BYTES;
use super::packets::{Packet, Payload, Segment};
use super::{CallProgress, DatagramHeader, DatagramOptions, Network, Socket, SocketId, State};
use crate::engine::clock::after;

pub(in crate::engine) struct Outgoing<'a> {
    pub(in crate::engine) bytes: &'a [u8],
    /// Whether the same system call has sent bytes before.
    pub(in crate::engine) is_continuation: bool,
    /// A stream ignores them.
    pub(in crate::engine) options: DatagramOptions,
}

pub(in crate::engine) struct Sent {
    /// A stream may take only a part of the bytes.
    pub(in crate::engine) len: usize,
    pub(in crate::engine) receiver: HostId,
    pub(in crate::engine) call: Option<CallProgress>,
}

/// The default is the end of a stream.
#[derive(Default)]
pub(in crate::engine) struct Received {
    /// Only a datagram has one.
    pub(in crate::engine) header: Option<DatagramHeader>,
    pub(in crate::engine) bytes: Vec<u8>,
}

impl Network {
    /// Further bytes would not change the result of [`Self::send`], so they need not be copied.
    pub(in crate::engine) fn max_send_len(&self, id: SocketId) -> usize {
        let socket = &self.sockets[&id];
        let fitting = if socket.is_datagram { MAX_IPV6_BYTES } else { socket.send_space() };
        fitting + 1
    }

    pub(in crate::engine) fn send(
        &mut self,
        id: SocketId,
        program_end: BorrowedFd<'_>,
        outgoing: &Outgoing<'_>,
    ) -> Result<Sent> {
        let socket = self.socket(id);
        if let Some(error) = socket.take_error(program_end) {
            return Err(error);
        }
        if socket.is_datagram {
            self.send_datagram(id, outgoing.bytes, outgoing.options)
        } else {
            self.send_to_stream(id, program_end, outgoing)
        }
    }

    fn send_to_stream(&mut self, id: SocketId, program_end: BorrowedFd<'_>, outgoing: &Outgoing<'_>) -> Result<Sent> {
        let socket = &self.sockets[&id];
        if socket.state == State::Connecting {
            return Err(Errno::EAGAIN);
        }
        let (peer, route) = self.connection(id).filter(|_| !socket.has_sent_all).ok_or(Errno::EPIPE)?;
        if outgoing.bytes.is_empty() {
            return Ok(Sent { len: 0, receiver: socket.host, call: None });
        }
        self.shrink_send_buffer(id);
        let socket = self.socket(id);
        let queued = socket.send_buffer.len;
        let len = outgoing.bytes.len().min(socket.send_space());
        socket.send_buffer.len += len;
        if !socket.is_writable() {
            socket.make_unwritable(program_end);
        }
        if len == 0 {
            return Err(Errno::EAGAIN);
        }

        let bytes = &outgoing.bytes[..len];
        let message = match socket.last_message {
            Some(end) if outgoing.is_continuation => self.extend_message(end, bytes),
            _ => self.record_message(route, false, bytes),
        };
        self.socket(id).last_message = message;
        let packet = self.new_packet(id, route, Payload::Segment(peer, Segment::Data(bytes.into())));
        let packet = Packet { message, is_continuation: outgoing.is_continuation, ..packet };
        let call = self.transmit_or_fail(packet, peer, queued);
        Ok(Sent { len, receiver: route.to.host, call })
    }

    /// May join the packet with the `queued` bytes before it, and may split it.
    pub(super) fn transmit_data(&mut self, mut packet: Packet, queued: usize) {
        let receiver = packet.route.to.host;
        if let Some(delay) = self.behaviors.hold(receiver) {
            packet.arrives_at = after(packet.arrives_at, delay);
        }
        let joins = queued > 0 && self.behaviors.joins(receiver);
        let splits = self.behaviors.splits(receiver, queued, packet.payload.bytes().len());
        self.change_flow(packet.sender, |flow| {
            if joins {
                flow.join(&packet);
            }
            let mut start = 0;
            for (end, gap) in splits {
                let mut rest = packet.split_off(end - start);
                rest.arrives_at = after(packet.arrives_at, gap);
                flow.packets.push_back(std::mem::replace(&mut packet, rest));
                start = end;
            }
            flow.packets.push_back(packet);
        });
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
        // A stream reports an error after its data, and never after its orderly end.
        let reports_error = socket.is_datagram || (socket.inbox.is_empty() && !socket.has_peer_finished);
        if reports_error && let Some(error) = socket.take_error(program_end) {
            return Err(error);
        }
        let Some(first_packet) = socket.inbox.front() else { return receive_from_empty(socket) };
        let header = first_packet.header;
        let len = if socket.is_datagram { first_packet.bytes.len() } else { max.min(socket.inbox_len) };
        if is_peek {
            return Ok(Received { header, bytes: socket.peek(len) });
        }
        let (bytes, messages) = socket.pop(len);
        socket.announce_if_empty(program_end);
        if let State::Connected(peer) = socket.state
            && self.is_window_open(&self.sockets[&id])
        {
            self.resume_flow(peer);
        }
        for message in messages {
            self.record_read(message);
        }
        Ok(Received { header, bytes })
    }
}

fn receive_from_empty(socket: &Socket) -> Result<Received> {
    if !socket.is_datagram && matches!(socket.state, State::New | State::Listening(_)) {
        return Err(Errno::ENOTCONN);
    }
    if socket.state == State::Failed || socket.has_received_all {
        return Ok(Received::default());
    }
    Err(Errno::EAGAIN)
}
