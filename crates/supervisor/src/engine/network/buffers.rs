//! How many bytes a socket keeps: those that its peer has not acknowledged, and those that its program has not read.

use std::time::Duration;

use nix::libc::{SO_RCVBUF, SO_SNDBUF, SOL_SOCKET};
use rashomon_core::{KernelBehavior, Time};

use super::{Network, Socket, SocketId};
use crate::engine::clock::after;

// The limits of Linux for `SO_SNDBUF` and `SO_RCVBUF`.
pub(super) const MIN_SEND_BUFFER: usize = 4608;
pub(super) const MIN_RECEIVE_BUFFER: usize = 2304;
/// Both buffers of a connection for which Linux has had enough memory and time.
const LARGE_BUFFER: usize = 1 << 20;
/// The window of a new connection.
const SMALL_RECEIVE_BUFFER: usize = 1 << 16;
/// Linux charges at least this much more than its data for a datagram.
const DATAGRAM_OVERHEAD: usize = 640;
/// A send buffer that limits its connection grows by this factor, so a large message only needs a few round trips more.
const GROWTH: usize = 4;
const SHRINK_INTERVAL: Duration = Duration::from_secs(1);

pub(super) struct SendBuffer {
    /// The bytes that the peer has not acknowledged.
    pub(super) len: usize,
    /// It applies unless the program has set `SO_SNDBUF`.
    automatic_capacity: usize,
    shrinks_at: Time,
}

impl SendBuffer {
    pub(super) const EMPTY: Self = Self { len: 0, automatic_capacity: LARGE_BUFFER, shrinks_at: Time::ZERO };
}

impl Socket {
    pub(in crate::engine) fn send_capacity(&self) -> usize {
        let chosen = self.options.chosen(SOL_SOCKET, SO_SNDBUF);
        chosen.map_or(self.send_buffer.automatic_capacity, |bytes| bytes as usize)
    }

    /// What `SIOCOUTQ` returns.
    pub(in crate::engine) fn unacknowledged_len(&self) -> usize {
        self.send_buffer.len
    }

    pub(super) fn send_space(&self) -> usize {
        self.send_capacity().saturating_sub(self.send_buffer.len)
    }

    /// As in Linux, a third of the buffer must be free.
    pub(super) fn is_writable(&self) -> bool {
        self.send_space() >= self.send_buffer.len / 2
    }

    pub(super) fn acknowledge(&mut self, len: usize) {
        let was_writable = self.is_writable();
        self.send_buffer.len = self.send_buffer.len.saturating_sub(len);
        if !was_writable && self.is_writable() {
            self.send_buffer.automatic_capacity = LARGE_BUFFER.min(self.send_buffer.automatic_capacity * GROWTH);
        }
        self.announce_space();
    }
}

impl Network {
    /// With small buffers, an empty one loses from time to time what it has gained.
    pub(super) fn shrink_send_buffer(&mut self, id: SocketId) {
        let Some(Socket { host, send_buffer, .. }) = self.sockets.get_mut(&id) else { return };
        if send_buffer.len == 0
            && self.now >= send_buffer.shrinks_at
            && let Some(capacity) = self.behaviors.small_send_buffer(*host)
        {
            send_buffer.automatic_capacity = capacity;
            send_buffer.shrinks_at = after(self.now, SHRINK_INTERVAL);
        }
    }

    /// The bytes that still fit into the inbox.
    pub(super) fn window(&self, socket: &Socket) -> usize {
        if socket.is_datagram {
            let capacity = socket.options.number(SOL_SOCKET, SO_RCVBUF) as usize;
            return capacity.saturating_sub(socket.inbox_len + socket.inbox.len() * DATAGRAM_OVERHEAD);
        }
        let is_small = self.behaviors.applies(KernelBehavior::SmallBuffers, socket.host);
        let capacity = match socket.options.chosen(SOL_SOCKET, SO_RCVBUF) {
            Some(bytes) => bytes as usize,
            None if is_small => SMALL_RECEIVE_BUFFER,
            None => LARGE_BUFFER,
        };
        capacity.saturating_sub(socket.inbox_len)
    }

    /// Whether a sender that waits for space may continue. TCP does not announce each free byte.
    pub(super) fn is_window_open(&self, socket: &Socket) -> bool {
        self.window(socket) >= socket.inbox_len.min(SMALL_RECEIVE_BUFFER)
    }
}
