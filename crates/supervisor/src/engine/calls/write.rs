//! The calls that write, for all kinds of files. The bytes become part of the hash of the run.

use std::os::fd::{AsFd, AsRawFd, RawFd};
use std::time::Duration;

use nix::Result;
use nix::errno::Errno;
use nix::libc::{self, iovec, msghdr, sockaddr};
use nix::poll::PollFlags;
use nix::sys::socket::MsgFlags;
use rashomon_control::HostId;
use rustix::fs::{OFlags, SeekFrom};

use super::descriptors::NO_FLAGS;
use super::storage::is_synchronous;
use super::transfer::{CURRENT_OFFSET, Layout, Transfer};
use super::{Action, Call, File, Handled, OnSignal, Ptr, Supervisor, Wait, errno_of};
use crate::engine::memory::MAX_BYTES;
use crate::engine::network::{DatagramOptions, Outgoing, Sent, SocketId};
use crate::sys;

/// What pwritev2(2) has beyond writev(2).
#[derive(Clone, Copy)]
struct FileOptions {
    /// Its value only matters for regular files, which the kernel writes.
    has_offset: bool,
    flags: i32,
}

const SEQUENTIAL: FileOptions = FileOptions { has_offset: false, flags: NO_FLAGS };
const AT_OFFSET: FileOptions = FileOptions { has_offset: true, flags: NO_FLAGS };

impl Supervisor {
    pub(super) fn write(&mut self, call: &mut Call, fd: RawFd, start: Ptr<u8>, len: usize) -> Handled {
        self.write_any(call, fd, Layout::Buffer { start, len }, SEQUENTIAL)
    }

    pub(super) fn pwrite64(&mut self, call: &mut Call, fd: RawFd, start: Ptr<u8>, len: usize) -> Handled {
        self.write_any(call, fd, Layout::Buffer { start, len }, AT_OFFSET)
    }

    pub(super) fn writev(&mut self, call: &mut Call, fd: RawFd, parts: Ptr<iovec>, count: usize) -> Handled {
        self.write_any(call, fd, Layout::Vector { parts, count }, SEQUENTIAL)
    }

    pub(super) fn pwritev(&mut self, call: &mut Call, fd: RawFd, parts: Ptr<iovec>, count: usize) -> Handled {
        self.write_any(call, fd, Layout::Vector { parts, count }, AT_OFFSET)
    }

    pub(super) fn pwritev2(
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
        let options = FileOptions { has_offset: offset != CURRENT_OFFSET, flags };
        self.write_any(call, fd, Layout::Vector { parts, count }, options)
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
        self.write_any(call, fd, Layout::Addressed { start, len, flags, address, address_len: Ptr::NULL }, SEQUENTIAL)
    }

    pub(super) fn sendmsg(&mut self, call: &mut Call, fd: RawFd, header: Ptr<msghdr>, flags: i32) -> Handled {
        self.write_any(call, fd, Layout::Message { header, flags }, SEQUENTIAL)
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
        let source = self.file(call, source)?;
        if target.kind == libc::S_IFREG {
            self.metadata.note_write(target.id, self.wall_time(call.host));
            return Ok(Action::Pass);
        }
        // The supervisor would read the real `/dev/urandom` or `/proc`. Programs fall back to `read` and `write`.
        if source.kind != libc::S_IFREG || source.id.device == self.metadata.proc_device {
            return Err(Errno::EINVAL);
        }
        let socket = self.socket_of(&target);
        loop {
            match self.send_part_of_file(call, &target, &source, offset, max - call.done) {
                Ok(0) => break,
                Ok(sent) => call.done += sent,
                Err(Errno::EAGAIN) => return self.wait_if_blocking(call, target, NO_FLAGS, PollFlags::POLLOUT),
                Err(errno) if call.done > 0 => {
                    if let Some(socket) = socket {
                        self.network.socket(socket).postpone(errno);
                    }
                    break;
                }
                Err(Errno::EPIPE) => return self.fail_with_sigpipe(call),
                Err(errno) => return Err(errno),
            }
            // Linux fills a pipe only once.
            if call.done == max || target.kind != libc::S_IFSOCK {
                break;
            }
        }
        Ok(Action::Return(call.done as i64))
    }

    /// Sends as much as fits, and advances the offset. Returns 0 at the end of the file.
    fn send_part_of_file(
        &mut self,
        call: &Call,
        target: &File,
        source: &File,
        offset: Ptr<u64>,
        max: usize,
    ) -> Result<usize> {
        let socket = self.socket_of(target);
        let capacity = socket.map_or(MAX_BYTES, |socket| self.network.max_send_len(socket));
        let start = match call.memory.read_optional(offset)? {
            Some(start) => start,
            None => rustix::fs::tell(&source.fd).map_err(errno_of)?,
        };
        let mut bytes = vec![0; max.min(capacity)];
        let len = rustix::io::pread(&source.fd, bytes.as_mut_slice(), start).map_err(errno_of)?;
        let sent = match socket {
            _ if len == 0 => return Ok(0),
            Some(socket) => self.send(call, socket, target, None, &bytes[..len])?,
            None => write_without_waiting(target, &bytes[..len])?,
        };
        let end = start + sent as u64;
        if offset.is_null() {
            rustix::fs::seek(&source.fd, SeekFrom::Start(end)).map_err(errno_of)?;
        } else {
            call.memory.write(offset, end)?;
        }
        Ok(sent)
    }

    fn write_any(&mut self, call: &mut Call, fd: RawFd, layout: Layout, options: FileOptions) -> Handled {
        if let Some(sync) = call.sync {
            // The bytes are written, and the call only waits for the disk.
            return self.finish_sync(call, sync);
        }
        let file = self.original_file(call, fd)?;
        if !layout.suits(&file, options.has_offset) {
            return Ok(Action::Pass);
        }
        let transfer = Transfer::load(call.memory, layout)?;
        if self.socket_of(&file).is_some() {
            // Unlike the other calls, an empty writev(2) does not reach the socket.
            if matches!(layout, Layout::Vector { .. }) && transfer.buffers.len() == 0 {
                return Ok(Action::Return(0));
            }
            return self.write_in_parts(call, file, &transfer);
        }
        if self.timer_of(&file).is_some() {
            return Err(Errno::EINVAL);
        }
        // The first process writes paths of the machine to its files.
        let depends_on_machine = call.process == self.first && file.is_always_ready();
        if !call.has_waited && !depends_on_machine {
            let bytes = call.memory.gather(&transfer.buffers, MAX_BYTES)?;
            self.trace.record_bytes(&bytes);
            self.note_output(call.host, fd, &file, &bytes);
        }
        if file.is_always_ready() {
            self.count_written_bytes(call.host, transfer.buffers.len());
            self.write_file(call, &file, options.flags)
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
        let needs_kernel = transfer.has_control_data || !transfer.address.is_null();
        let is_atomic = len <= libc::PIPE_BUF || needs_kernel;
        if !is_atomic || self.is_replaced(call, &file) {
            return self.write_in_parts(call, file, transfer);
        }
        if file.is_ready(PollFlags::POLLOUT) {
            return Ok(Action::Pass);
        }
        if needs_kernel {
            return self.wait_if_blocking(call, file, transfer.flags, PollFlags::POLLOUT);
        }
        // A file that is not ready may still have space, or fail at once.
        self.write_in_parts(call, file, transfer)
    }

    /// The supervisor writes as much as fits. The thread waits between the parts.
    fn write_in_parts(&mut self, call: &mut Call, file: File, transfer: &Transfer) -> Handled {
        let socket = self.socket_of(&file);
        let is_datagram = socket.is_some_and(|socket| self.network.socket(socket).is_datagram);
        loop {
            let max = socket.map_or(MAX_BYTES, |socket| self.network.max_send_len(socket));
            let bytes = call.memory.gather(&transfer.buffers.after(call.done), max)?;
            if socket.is_some_and(|socket| self.stop_before_request(call.host, socket, &bytes)) {
                return Ok(Action::Wait(Wait::until(self.clock.now(), OnSignal::Continue)));
            }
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
                    return self.fail_with_sigpipe(call);
                }
                Err(errno) => return Err(errno),
            }
            if call.done == transfer.buffers.len() {
                break;
            }
        }
        Ok(Action::Return(call.done as i64))
    }

    pub(super) fn fail_with_sigpipe(&mut self, call: &Call) -> Handled {
        // The worker of io_uring takes no signals.
        if self.is_of_worker(call) {
            sys::queue_signal(call.process, None, libc::SIGPIPE)?;
            self.notify_process(call.process);
        } else {
            sys::queue_signal(call.process, Some(call.thread), libc::SIGPIPE)?;
            self.notify(call.thread, Duration::ZERO);
        }
        Err(Errno::EPIPE)
    }

    /// Writes to a simulated socket, and returns how many bytes it has taken.
    pub(super) fn send(
        &mut self,
        call: &Call,
        id: SocketId,
        file: &File,
        transfer: Option<&Transfer>,
        bytes: &[u8],
    ) -> Result<usize> {
        let socket = self.network.socket(id);
        socket.last_reader = None;
        let options = match transfer {
            Some(transfer) if socket.is_datagram => call.read_datagram_options(transfer, socket.peer)?,
            _ => DatagramOptions::default(),
        };
        let outgoing = Outgoing { bytes, options, is_continuation: call.done > 0 };
        let Sent { len, receiver, call: progress } = self.network.send(id, file.fd.as_fd(), &outgoing)?;
        self.trace.record_bytes(&bytes[..len]);
        self.note_progress(call.thread);
        if let Some(progress) = progress {
            self.note_call(progress);
        }
        if receiver != call.host && call.host != HostId::FIRST && !outgoing.is_continuation {
            let now = self.clock.now();
            self.host_mut(call.host).note_message(receiver, now);
            self.sample_normal_behavior(call.host);
        }
        Ok(len)
    }
}

/// Writes to a pipe or a socket of the kernel.
pub(super) fn write_without_waiting(file: &File, bytes: &[u8]) -> Result<usize> {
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
