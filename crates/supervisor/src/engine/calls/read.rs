//! The calls that read, for all kinds of files.

use std::mem::offset_of;
use std::os::fd::{AsFd, AsRawFd, RawFd};
use std::time::Duration;

use nix::Result;
use nix::errno::Errno;
use nix::libc::{self, iovec, msghdr, sockaddr, socklen_t};
use nix::poll::PollFlags;
use nix::sys::socket::{MsgFlags, recv};
use rustix::fs::OFlags;

use super::descriptors::{NO_FLAGS, is_signalfd};
use super::socket_messages::control_messages;
use super::transfer::{CURRENT_OFFSET, Layout, Transfer};
use super::{Action, Call, File, Handled, Ptr, Supervisor, Wait};
use crate::engine::clock::after;
use crate::engine::memory::MAX_BYTES;
use crate::engine::network::{Received, SocketId};

/// The kind of an eventfd, a signalfd and the like.
const ANONYMOUS: u32 = 0;
/// How often a thread checks whether a readable socket has got further bytes.
const PEEK_INTERVAL: Duration = Duration::from_millis(1);

impl Supervisor {
    pub(super) fn read(&mut self, call: &mut Call, fd: RawFd, start: Ptr<u8>, len: usize) -> Handled {
        self.read_any(call, fd, Layout::Buffer { start, len }, None)
    }

    pub(super) fn pread64(&mut self, call: &mut Call, fd: RawFd, start: Ptr<u8>, len: usize, offset: u64) -> Handled {
        self.read_any(call, fd, Layout::Buffer { start, len }, Some(offset))
    }

    pub(super) fn readv(&mut self, call: &mut Call, fd: RawFd, parts: Ptr<iovec>, count: usize) -> Handled {
        self.read_any(call, fd, Layout::Vector { parts, count }, None)
    }

    pub(super) fn preadv(
        &mut self,
        call: &mut Call,
        fd: RawFd,
        parts: Ptr<iovec>,
        count: usize,
        offset: u64,
    ) -> Handled {
        self.read_any(call, fd, Layout::Vector { parts, count }, Some(offset))
    }

    pub(super) fn preadv2(
        &mut self,
        call: &mut Call,
        fd: RawFd,
        parts: Ptr<iovec>,
        count: usize,
        offset: u64,
        _offset_high: u64,
        flags: i32,
    ) -> Handled {
        self.check_transfer_flags(call, fd, flags)?;
        let offset = (offset != CURRENT_OFFSET).then_some(offset);
        self.read_any(call, fd, Layout::Vector { parts, count }, offset)
    }

    pub(super) fn recvfrom(
        &mut self,
        call: &mut Call,
        fd: RawFd,
        start: Ptr<u8>,
        len: usize,
        flags: i32,
        address: Ptr<sockaddr>,
        address_len: Ptr<socklen_t>,
    ) -> Handled {
        self.read_any(call, fd, Layout::Addressed { start, len, flags, address, address_len }, None)
    }

    pub(super) fn recvmsg(&mut self, call: &mut Call, fd: RawFd, header: Ptr<msghdr>, flags: i32) -> Handled {
        self.read_any(call, fd, Layout::Message { header, flags }, None)
    }

    fn read_any(&mut self, call: &mut Call, fd: RawFd, layout: Layout, offset: Option<u64>) -> Handled {
        let file = self.original_file(call, fd)?;
        if !layout.suits(&file, offset.is_some()) {
            return Ok(Action::Pass);
        }
        let transfer = Transfer::load(call.memory, layout)?;
        if let Some(socket) = self.socket_of(&file) {
            if transfer.has_flag(libc::MSG_ERRQUEUE) {
                return self.read_error_queue(call, socket, &file);
            }
            // Unlike recv(2), read(2) returns at once if it has no space.
            if transfer.buffers.len() == 0 && matches!(layout, Layout::Buffer { .. } | Layout::Vector { .. }) {
                return Ok(Action::Return(0));
            }
            if let Some(wait) = self.wait_for_whole_peek(call, socket, &file, &transfer) {
                return Ok(Action::Wait(wait));
            }
            return match self.receive(call, socket, &file, &transfer) {
                Ok(len) => Ok(Action::Return(len as i64)),
                Err(Errno::EAGAIN) => self.wait_if_blocking(call, file, transfer.flags, PollFlags::POLLIN),
                Err(errno) => Err(errno),
            };
        }
        if let Some(timer) = self.timer_of(&file) {
            return self.read_timer(call, timer, file, &transfer.buffers);
        }
        if file.is_always_ready() {
            return self.read_file(call, &file, &transfer.buffers, offset);
        }
        self.read_kernel_stream(call, file, &transfer)
    }

    /// `MSG_PEEK | MSG_WAITALL` waits although the socket is readable. `None` for all other reads.
    fn wait_for_whole_peek(&mut self, call: &mut Call, id: SocketId, file: &File, transfer: &Transfer) -> Option<Wait> {
        let peeks_all = transfer.has_flag(libc::MSG_PEEK) && transfer.has_flag(libc::MSG_WAITALL);
        if !peeks_all || !self.network.socket(id).has_only_part_of(transfer.buffers.len()) {
            return None;
        }
        let Ok(Action::Wait(wait)) = self.wait_if_blocking(call, file.clone(), transfer.flags, PollFlags::POLLIN)
        else {
            return None;
        };
        let until = wait.until.min(after(self.clock.now(), PEEK_INTERVAL));
        Some(Wait::until(until, wait.on_signal))
    }

    /// For pipes, Unix sockets, eventfds and the like. The kernel makes the call as soon as that would not wait.
    fn read_kernel_stream(&mut self, call: &mut Call, file: File, transfer: &Transfer) -> Handled {
        let max = transfer.buffers.len();
        let fills_buffers = transfer.has_flag(libc::MSG_WAITALL) && !transfer.has_flag(libc::MSG_PEEK);
        if fills_buffers && !transfer.has_control_data && file.is_blocking(transfer.flags) && file.is_stream_socket() {
            return self.read_in_parts(call, file, transfer);
        }
        if self.is_replaced(call, &file) && file.is_ready(PollFlags::POLLIN) {
            // Only the supervisor still has the right file.
            let mut bytes = vec![0; max.min(MAX_BYTES)];
            let len = nix::unistd::read(&file.fd, &mut bytes)?;
            return call.return_bytes(&transfer.buffers, &bytes[..len]);
        }
        if !file.is_blocking(transfer.flags) || max == 0 || file.is_ready(PollFlags::POLLIN) {
            return Ok(Action::Pass);
        }
        if self.has_signalfd_input(call) && is_signalfd(&file.fd) {
            return Ok(Action::Pass);
        }
        match file.kind {
            libc::S_IFIFO if file.flags().contains(OFlags::WRONLY) => Err(Errno::EBADF),
            // An eventfd has the shortest records of all such files.
            ANONYMOUS if max < size_of::<u64>() => Err(Errno::EINVAL),
            _ => self.wait_if_blocking(call, file, transfer.flags, PollFlags::POLLIN),
        }
    }

    /// Fills the buffers from a Unix socket. The kernel would wait after the first part.
    fn read_in_parts(&self, call: &mut Call, file: File, transfer: &Transfer) -> Handled {
        call.write_socket_address(transfer.address, transfer.address_len, None, false)?;
        if !transfer.header.is_null() {
            call.memory.write(transfer.header.field(offset_of!(msghdr, msg_flags)), NO_FLAGS)?;
        }
        while call.done < transfer.buffers.len() {
            let rest = transfer.buffers.after(call.done);
            let mut bytes = vec![0; rest.len().min(MAX_BYTES)];
            let len = match recv(file.fd.as_raw_fd(), &mut bytes, MsgFlags::MSG_DONTWAIT) {
                Err(Errno::EAGAIN) => return self.wait_if_blocking(call, file, transfer.flags, PollFlags::POLLIN),
                Err(errno) if call.done == 0 => return Err(errno),
                Ok(0) | Err(_) => break,
                Ok(len) => len,
            };
            call.memory.scatter(&rest, &bytes[..len])?;
            call.done += len;
        }
        Ok(Action::Return(call.done as i64))
    }

    /// The queue of a simulated socket is always empty. Reading it still ends `POLLERR` of UDP.
    fn read_error_queue(&mut self, call: &Call, id: SocketId, file: &File) -> Handled {
        let socket = self.network.socket(id);
        if socket.is_datagram {
            socket.take_error(file.fd.as_fd());
            self.note_ignored_option(call, "MSG_ERRQUEUE");
        }
        Err(Errno::EAGAIN)
    }

    /// Reads from a simulated socket. Fails with EAGAIN until the call is complete.
    pub(super) fn receive(&mut self, call: &mut Call, id: SocketId, file: &File, transfer: &Transfer) -> Result<usize> {
        if transfer.has_flag(libc::MSG_OOB) || transfer.has_flag(libc::MSG_ERRQUEUE) {
            return Err(Errno::EINVAL);
        }
        self.thread_mut(call.thread)?.has_read_socket = true;
        let is_peek = transfer.has_flag(libc::MSG_PEEK);
        let fills_buffers = transfer.has_flag(libc::MSG_WAITALL) && !is_peek && !self.network.socket(id).is_datagram;
        let mut result_flags = NO_FLAGS;
        let header = loop {
            let rest = transfer.buffers.after(call.done);
            let Received { header, bytes } = match self.network.receive(id, file.fd.as_fd(), rest.len(), is_peek) {
                Err(errno) if errno != Errno::EAGAIN && call.done > 0 => {
                    self.network.socket(id).postpone(errno);
                    break None;
                }
                result => result?,
            };
            let len = bytes.len().min(rest.len());
            let discards = transfer.has_flag(libc::MSG_TRUNC) && header.is_none();
            if !discards {
                call.memory.scatter(&rest, &bytes[..len])?;
            }
            // With this flag, the result is the full length of a datagram that does not fit.
            call.done += if transfer.has_flag(libc::MSG_TRUNC) { bytes.len() } else { len };
            if len < bytes.len() {
                result_flags = libc::MSG_TRUNC;
            }
            let is_end_of_stream = len == 0;
            if !fills_buffers || is_end_of_stream || len == rest.len() {
                break header;
            }
        };
        let wall_offset_ns = self.wall_offset_ns(call.host);
        let socket = self.network.socket(id);
        if call.done > 0 {
            socket.last_reader = Some(call.thread);
        }
        let sender = header.map(|header| header.sender);
        call.write_socket_address(transfer.address, transfer.address_len, sender, socket.is_ipv6)?;
        if !transfer.header.is_null() {
            let messages = header.map(|header| control_messages(socket, header, wall_offset_ns)).unwrap_or_default();
            result_flags |= call.write_control_messages(transfer.header, &messages)?;
            call.memory.write(transfer.header.field(offset_of!(msghdr, msg_flags)), result_flags)?;
        }
        Ok(call.done)
    }
}
