//! The calls that write, for all kinds of files. The bytes become part of the hash of the run.

use std::mem::offset_of;
use std::os::fd::{AsFd, AsRawFd, RawFd};
use std::time::Duration;

use nix::Result;
use nix::errno::Errno;
use nix::libc::{self, iovec, mmsghdr, msghdr, sockaddr};
use nix::poll::PollFlags;
use nix::sys::socket::MsgFlags;
use rustix::fs::{OFlags, SeekFrom};

use super::descriptors::NO_FLAGS;
use super::storage::is_synchronous;
use super::transfer::{Layout, Transfer};
use super::{Action, Call, File, Handled, Ptr, Supervisor, errno_of};
use crate::engine::memory::MAX_BYTES;
use crate::engine::network::{DatagramOptions, Outgoing, Sent, SocketId};
use crate::{HostId, sys};

impl Supervisor {
    pub(super) fn write(&mut self, call: &mut Call, fd: RawFd, start: Ptr<u8>, len: usize) -> Handled {
        self.write_any(call, fd, Layout::Buffer { start, len }, NO_FLAGS)
    }

    /// The offset only matters for regular files, which the kernel writes.
    pub(super) fn pwrite64(&mut self, call: &mut Call, fd: RawFd, start: Ptr<u8>, len: usize) -> Handled {
        self.write(call, fd, start, len)
    }

    pub(super) fn writev(&mut self, call: &mut Call, fd: RawFd, parts: Ptr<iovec>, count: usize) -> Handled {
        self.write_any(call, fd, Layout::Vector { parts, count }, NO_FLAGS)
    }

    pub(super) fn pwritev(&mut self, call: &mut Call, fd: RawFd, parts: Ptr<iovec>, count: usize) -> Handled {
        self.writev(call, fd, parts, count)
    }

    pub(super) fn pwritev2(
        &mut self,
        call: &mut Call,
        fd: RawFd,
        parts: Ptr<iovec>,
        count: usize,
        _offset_low: u64,
        _offset_high: u64,
        flags: i32,
    ) -> Handled {
        self.write_any(call, fd, Layout::Vector { parts, count }, flags)
    }

    pub(super) fn sendto(
        &mut self,
        call: &mut Call,
        fd: RawFd,
        start: Ptr<u8>,
        len: usize,
        flags: i32,
        address: Ptr<sockaddr>,
    ) -> Handled {
        self.write_any(call, fd, Layout::Addressed { start, len, flags, address, address_len: Ptr::NULL }, NO_FLAGS)
    }

    pub(super) fn sendmsg(&mut self, call: &mut Call, fd: RawFd, header: Ptr<msghdr>, flags: i32) -> Handled {
        self.write_any(call, fd, Layout::Message { header, flags }, NO_FLAGS)
    }

    /// Only for UDP, which never waits. For other sockets, programs fall back to `sendmsg`.
    pub(super) fn sendmmsg(
        &mut self,
        call: &mut Call,
        fd: RawFd,
        messages: Ptr<mmsghdr>,
        count: i32,
        flags: i32,
    ) -> Handled {
        let file = self.file(call, fd)?;
        let socket = self.socket_of(&file).ok_or(Errno::ENOSYS)?;
        if !self.network.socket(socket).is_datagram {
            return Err(Errno::ENOSYS);
        }
        let count = count.clamp(0, libc::UIO_MAXIOV);
        for index in 0..count {
            let message = messages.element(index as usize);
            let header = message.field(offset_of!(mmsghdr, msg_hdr));
            let transfer = Transfer::load(call.memory, Layout::Message { header, flags })?;
            let bytes = call.memory.gather(&transfer.buffers, MAX_BYTES)?;
            let len = match self.send(call, socket, &file, Some(&transfer), &bytes) {
                // The call only fails if nothing was sent.
                Err(_) if index > 0 => return Ok(Action::Return(index.into())),
                result => result?,
            };
            call.memory.write(message.field(offset_of!(mmsghdr, msg_len)), len as u32)?;
        }
        Ok(Action::Return(count.into()))
    }

    /// Without `offset`, it uses and advances the offset of the source.
    pub(super) fn sendfile(
        &mut self,
        call: &mut Call,
        target: RawFd,
        source: RawFd,
        offset: Ptr<u64>,
        max: usize,
    ) -> Handled {
        let target = self.original_file(call, target)?;
        let source = self.descriptor(call, source)?;
        let Some(socket) = self.socket_of(&target) else {
            // A pipe could block. After EINVAL, programs fall back to `read` and `write`.
            return if target.kind == libc::S_IFREG { Ok(Action::Pass) } else { Err(Errno::EINVAL) };
        };
        let start = match call.memory.read_optional(offset)? {
            Some(start) => start,
            None => rustix::fs::tell(&source).map_err(errno_of)?,
        };
        let mut bytes = vec![0; max.min(self.network.max_send_len(socket))];
        let len = rustix::io::pread(&source, bytes.as_mut_slice(), start).map_err(errno_of)?;
        let sent = match self.send(call, socket, &target, None, &bytes[..len]) {
            Err(Errno::EAGAIN) => return self.wait_if_blocking(call, target, NO_FLAGS, PollFlags::POLLOUT),
            result => result?,
        };
        let end = start + sent as u64;
        if offset.is_null() {
            rustix::fs::seek(&source, SeekFrom::Start(end)).map_err(errno_of)?;
        } else {
            call.memory.write(offset, end)?;
        }
        Ok(Action::Return(sent as i64))
    }

    /// `file_flags` are those of pwritev2(2).
    fn write_any(&mut self, call: &mut Call, fd: RawFd, layout: Layout, file_flags: i32) -> Handled {
        if let Some(sync) = call.sync {
            // The bytes are written, and the call only waits for the disk.
            return self.finish_sync(call, sync);
        }
        let file = self.original_file(call, fd)?;
        let transfer = Transfer::load(call.memory, layout)?;
        if self.socket_of(&file).is_some() {
            return self.write_in_parts(call, file, &transfer);
        }
        // The first process writes paths of the machine to its files.
        let depends_on_machine = call.process == self.first && file.is_always_ready();
        if !call.has_waited && !depends_on_machine {
            let bytes = call.memory.gather(&transfer.buffers, MAX_BYTES)?;
            self.trace.record_bytes(&bytes);
        }
        if file.is_always_ready() {
            self.write_file(call, &file, file_flags)
        } else {
            self.write_kernel_stream(call, file, &transfer)
        }
    }

    fn write_file(&mut self, call: &mut Call, file: &File, flags: i32) -> Handled {
        self.metadata.note_write(file.id, self.wall_time(call.host));
        if is_synchronous(file, flags) { self.sync_unchanged(call) } else { Ok(Action::Pass) }
    }

    /// For pipes, Unix sockets, eventfds and the like. The kernel makes the call if that certainly does not wait.
    fn write_kernel_stream(&mut self, call: &mut Call, file: File, transfer: &Transfer) -> Handled {
        let len = transfer.buffers.len();
        if len == 0 || !file.is_blocking(transfer.flags) {
            return Ok(Action::Pass);
        }
        // A file that is ready may only have space for a small write. Control data and addresses can't be sent from
        // here, because they mean something else in the supervisor.
        let is_atomic = len <= libc::PIPE_BUF || transfer.has_control_data || !transfer.address.is_null();
        if !is_atomic || self.is_replaced(call, &file) {
            return self.write_in_parts(call, file, transfer);
        }
        if file.is_ready(PollFlags::POLLOUT) {
            return Ok(Action::Pass);
        }
        self.wait_if_blocking(call, file, transfer.flags, PollFlags::POLLOUT)
    }

    /// The supervisor writes as much as fits. The thread waits between the parts.
    fn write_in_parts(&mut self, call: &mut Call, file: File, transfer: &Transfer) -> Handled {
        let socket = self.socket_of(&file);
        let is_datagram = socket.is_some_and(|socket| self.network.socket(socket).is_datagram);
        loop {
            let max = socket.map_or(MAX_BYTES, |socket| self.network.max_send_len(socket));
            let bytes = call.memory.gather(&transfer.buffers.after(call.done), max)?;
            let written = match socket {
                Some(socket) => self.send(call, socket, &file, Some(transfer), &bytes),
                None => write_without_waiting(&file, &bytes),
            };
            match written {
                Ok(written) => call.done += written,
                Err(Errno::EAGAIN) => return self.wait_if_blocking(call, file, transfer.flags, PollFlags::POLLOUT),
                Err(errno) if call.done > 0 => {
                    if let Some(socket) = socket {
                        self.network.socket(socket).postpone(errno);
                    }
                    break;
                }
                Err(Errno::EPIPE) if !is_datagram && !transfer.has_flag(libc::MSG_NOSIGNAL) => {
                    sys::queue_signal(call.process, Some(call.thread), libc::SIGPIPE)?;
                    self.notify(call.thread, Duration::ZERO);
                    return Err(Errno::EPIPE);
                }
                Err(errno) => return Err(errno),
            }
            if call.done == transfer.buffers.len() {
                break;
            }
        }
        Ok(Action::Return(call.done as i64))
    }

    /// Writes to a simulated socket, and returns how many bytes it has taken.
    fn send(
        &mut self,
        call: &Call,
        id: SocketId,
        file: &File,
        transfer: Option<&Transfer>,
        bytes: &[u8],
    ) -> Result<usize> {
        let socket = self.network.socket(id);
        let options = match transfer {
            Some(transfer) if socket.is_datagram => call.read_datagram_options(transfer, socket.peer)?,
            _ => DatagramOptions::default(),
        };
        let outgoing = Outgoing { bytes, options, is_continuation: call.done > 0 };
        let Sent { len, receiver } = self.network.send(id, file.fd.as_fd(), &outgoing)?;
        self.trace.record_bytes(&bytes[..len]);
        if receiver != call.host && call.host != HostId::FIRST && !outgoing.is_continuation {
            let now = self.clock.now();
            self.host_mut(call.host).note_message(receiver, now);
        }
        Ok(len)
    }
}

/// Writes to a pipe or a socket of the kernel.
fn write_without_waiting(file: &File, bytes: &[u8]) -> Result<usize> {
    if file.kind == libc::S_IFSOCK {
        return nix::sys::socket::send(file.fd.as_raw_fd(), bytes, MsgFlags::MSG_DONTWAIT | MsgFlags::MSG_NOSIGNAL);
    }
    // No thread runs meanwhile, so none sees that the flags change.
    let flags = file.flags();
    rustix::fs::fcntl_setfl(&file.fd, flags | OFlags::NONBLOCK).map_err(errno_of)?;
    let written = nix::unistd::write(&file.fd, bytes);
    rustix::fs::fcntl_setfl(&file.fd, flags).map_err(errno_of)?;
    written
}
