//! The many calls that read and write, for all kinds of files.

use std::os::fd::AsFd;
use std::time::Duration;

use nix::errno::Errno;
use nix::libc;
use nix::poll::PollFlags;
use nix::sys::socket::{MsgFlags, getsockopt, sockopt};
use rashomon_core::Time;
use rustix::fs::{OFlags, SeekFrom};

use super::poll::SIGNALFD;
use super::{Action, Call, File, Handled, OnSignal, Wait, errno_of, nr};
use crate::engine::Supervisor;
use crate::engine::clock::after;
use crate::engine::memory::{Buffers, MAX_BYTES};
use crate::engine::network::SocketId;
use crate::{HostId, sys};

/// The size of `struct mmsghdr`, and the offset of its result.
const MESSAGE_BYTES: u64 = 64;
const MESSAGE_LEN: u64 = 56;

/// The arguments of any of these calls.
struct Transfer {
    buffers: Buffers,
    flags: i32,
    /// Where a socket address is, and its length. For a read, that is where the length is.
    address: (u64, u64),
    /// Where the `struct msghdr` is, or 0.
    header: u64,
    has_control_data: bool,
}

impl Transfer {
    fn of(call: &Call) -> Result<Self, Errno> {
        let [_, start, len, _, address, address_len] = call.args;
        let plain = |buffers| Self { buffers, flags: 0, address: (0, 0), header: 0, has_control_data: false };
        Ok(match call.number {
            nr::read | nr::write | nr::pread64 | nr::pwrite64 => plain(Buffers::one(start, len)),
            nr::recvfrom | nr::sendto => {
                Self { flags: call.int(3), address: (address, address_len), ..plain(Buffers::one(start, len)) }
            }
            nr::recvmsg | nr::sendmsg => Self::of_header(call, start, call.int(2))?,
            _ => plain(call.memory.buffers(start, len)?),
        })
    }

    fn of_header(call: &Call, header: u64, flags: i32) -> Result<Self, Errno> {
        let [address, address_len, parts, count, _, control_len] = call.memory.words(header)?;
        let address_len = if matches!(call.number, nr::recvmsg | nr::recvmmsg) { header + 8 } else { address_len };
        let buffers = call.memory.buffers(parts, count)?;
        Ok(Self { buffers, flags, address: (address, address_len), header, has_control_data: control_len != 0 })
    }
}

impl Supervisor {
    pub(super) fn read(&mut self, call: &mut Call) -> Handled {
        let (file, transfer) = (self.first_file(call)?, Transfer::of(call)?);
        if let Some(socket) = self.simulated(&file) {
            return match self.receive(call, socket, &file, &transfer) {
                Err(Errno::EAGAIN) => self.wait_if_blocking(call, file, transfer.flags, PollFlags::POLLIN),
                result => result.map(|len| Action::Return(len as i64)),
            };
        }
        if let Some(timer) = self.timer_of(&file) {
            return self.read_timer(call, timer, file, &transfer.buffers);
        }
        match file.kind {
            libc::S_IFREG | libc::S_IFCHR => match self.read_machine_file(call, &file, transfer.buffers.len())? {
                Some(bytes) => {
                    call.memory.scatter(&transfer.buffers, &bytes).map(|()| Action::Return(bytes.len() as i64))
                }
                None => Ok(Action::Pass),
            },
            _ if self.is_replaced(call, &file) && file.is_ready(PollFlags::POLLIN) => {
                let mut bytes = vec![0; transfer.buffers.len().min(MAX_BYTES)];
                let len = nix::unistd::read(&file.fd, &mut bytes)?;
                call.memory.scatter(&transfer.buffers, &bytes[..len]).map(|()| Action::Return(len as i64))
            }
            _ if !is_blocking(&file, transfer.flags)
                || transfer.buffers.len() == 0
                || file.is_ready(PollFlags::POLLIN) =>
            {
                Ok(Action::Pass)
            }
            _ if self.has_signalfd_input(call) && File::path(&file.fd) == SIGNALFD => Ok(Action::Pass),
            _ => self.wait_if_blocking(call, file, transfer.flags, PollFlags::POLLIN),
        }
    }

    pub(super) fn write(&mut self, call: &mut Call) -> Handled {
        if call.sync.is_some() {
            return self.sync(call);
        }
        let (file, transfer) = (self.first_file(call)?, Transfer::of(call)?);
        let (socket, len) = (self.simulated(&file), transfer.buffers.len());
        if socket.is_none() {
            let is_stored = matches!(file.kind, libc::S_IFREG | libc::S_IFCHR);
            // The first process writes down paths of the machine.
            if !call.has_waited && (call.process != self.first || !is_stored) {
                self.trace.record_bytes(&call.memory.gather(&transfer.buffers, MAX_BYTES)?);
            }
            if is_stored {
                return self.write_file(call, &file);
            }
            let is_atomic = (len <= libc::PIPE_BUF || transfer.has_control_data || transfer.address.0 != 0)
                && !self.is_replaced(call, &file);
            if len == 0 || !is_blocking(&file, transfer.flags) || is_atomic && file.is_ready(PollFlags::POLLOUT) {
                return Ok(Action::Pass);
            }
            if is_atomic {
                return self.wait_if_blocking(call, file, transfer.flags, PollFlags::POLLOUT);
            }
        }
        loop {
            let bytes = call.memory.gather(&transfer.buffers.after(call.done), MAX_BYTES)?;
            let written = match socket {
                Some(socket) => self.send(call, socket, &file, &transfer, &bytes),
                None => write_without_waiting(&file, &bytes),
            };
            match written {
                Ok(written) => call.done += written,
                Err(Errno::EAGAIN) => return self.wait_if_blocking(call, file, transfer.flags, PollFlags::POLLOUT),
                Err(errno) if call.done > 0 => {
                    socket.into_iter().for_each(|id| self.network.socket(id).postpone(errno));
                    break;
                }
                Err(Errno::EPIPE) if transfer.flags & libc::MSG_NOSIGNAL == 0 => {
                    sys::queue_signal(call.process, Some(call.thread), libc::SIGPIPE, libc::SI_QUEUE, [0; 2])?;
                    self.notify(call.thread, Duration::ZERO);
                    return Err(Errno::EPIPE);
                }
                Err(errno) => return Err(errno),
            }
            if call.done == len {
                break;
            }
        }
        Ok(Action::Return(call.done as i64))
    }

    /// It may return fewer messages than requested; here it is always one.
    pub(super) fn receive_many(&mut self, call: &mut Call) -> Handled {
        let (file, transfer) = (self.first_file(call)?, Transfer::of_header(call, call.args[1], call.int(3))?);
        let Some(socket) = self.simulated(&file) else { return Err(Errno::ENOSYS) };
        match self.receive(call, socket, &file, &transfer) {
            Err(Errno::EAGAIN) => self.wait_if_blocking(call, file, transfer.flags, PollFlags::POLLIN),
            len => {
                call.memory.write(call.args[1] + MESSAGE_LEN, &(len? as u32).to_le_bytes()).map(|()| Action::Return(1))
            }
        }
    }

    pub(super) fn send_many(&mut self, call: &mut Call) -> Handled {
        let file = self.file(call, call.int(0))?;
        let Some(socket) = self.simulated(&file).filter(|id| self.network.socket(*id).is_datagram) else {
            return Err(Errno::ENOSYS);
        };
        let count = call.int(2).clamp(0, 1024);
        for index in 0..count {
            let header = call.args[1].wrapping_add(index as u64 * MESSAGE_BYTES);
            let transfer = Transfer::of_header(call, header, call.int(3))?;
            match self.send(call, socket, &file, &transfer, &call.memory.gather(&transfer.buffers, MAX_BYTES)?) {
                Err(_) if index > 0 => return Ok(Action::Return(index.into())),
                len => call.memory.write(header + MESSAGE_LEN, &(len? as u32).to_le_bytes())?,
            }
        }
        Ok(Action::Return(count.into()))
    }

    pub(super) fn send_file(&mut self, call: &mut Call) -> Handled {
        let (target, source, offset_address) =
            (self.first_file(call)?, self.descriptor(call, call.int(1))?, call.args[2]);
        let Some(socket) = self.simulated(&target) else {
            return if target.kind == libc::S_IFREG { Ok(Action::Pass) } else { Err(Errno::EINVAL) };
        };
        let [offset] = if offset_address == 0 {
            [rustix::fs::tell(&source).map_err(errno_of)?]
        } else {
            call.memory.words(offset_address)?
        };
        let mut bytes = vec![0; (call.args[3] as usize).min(MAX_BYTES)];
        let len = rustix::io::pread(&source, bytes.as_mut_slice(), offset).map_err(errno_of)?;
        let transfer =
            Transfer { buffers: Buffers::one(0, 0), flags: 0, address: (0, 0), header: 0, has_control_data: false };
        let sent = match self.send(call, socket, &target, &transfer, &bytes[..len]) {
            Err(Errno::EAGAIN) => return self.wait_if_blocking(call, target, 0, PollFlags::POLLOUT),
            sent => sent? as u64,
        };
        if offset_address == 0 {
            rustix::fs::seek(&source, SeekFrom::Start(offset + sent)).map_err(errno_of)?;
        }
        call.memory.write_words(offset_address, &[offset + sent]).map(|()| Action::Return(sent.cast_signed()))
    }

    fn send(
        &mut self,
        call: &Call,
        socket: SocketId,
        file: &File,
        transfer: &Transfer,
        bytes: &[u8],
    ) -> Result<usize, Errno> {
        let to = (transfer.address.0 != 0).then(|| call.socket_address(transfer.address.0)).transpose()?;
        let (len, receiver) = self.network.send(socket, file.fd.as_fd(), bytes, to)?;
        self.trace.record_bytes(&bytes[..len]);
        if receiver != call.host && call.host != HostId::FIRST {
            let now = self.clock.now();
            self.host_mut(call.host).note_message(receiver, now);
        }
        Ok(len)
    }

    /// Fails with EAGAIN until the call is complete.
    fn receive(&mut self, call: &mut Call, id: SocketId, file: &File, transfer: &Transfer) -> Result<usize, Errno> {
        let Transfer { buffers, flags, address: (address, address_len), header, .. } = transfer;
        if flags & (libc::MSG_OOB | libc::MSG_ERRQUEUE) != 0 {
            return Err(Errno::EINVAL);
        }
        let (is_peek, mut truncation) = (flags & libc::MSG_PEEK != 0, 0);
        let from = loop {
            let rest = buffers.after(call.done);
            let (from, bytes) = match self.network.receive(id, file.fd.as_fd(), rest.len(), is_peek) {
                Err(errno) if errno != Errno::EAGAIN && call.done > 0 => {
                    self.network.socket(id).postpone(errno);
                    break None;
                }
                result => result?,
            };
            let len = bytes.len().min(rest.len());
            call.memory.scatter(&rest, &bytes[..len])?;
            call.done += if flags & libc::MSG_TRUNC == 0 { len } else { bytes.len() };
            if len < bytes.len() {
                truncation = libc::MSG_TRUNC;
            }
            if flags & libc::MSG_WAITALL == 0 || from.is_some() || is_peek || len == 0 || len == rest.len() {
                break from;
            }
        };
        call.write_socket_address(*address, *address_len, from, self.network.socket(id).is_ipv6)?;
        if *header != 0 {
            // The length of the control data, and the flags.
            call.memory.write(header + 40, &[&[0; 8], truncation.to_le_bytes().as_slice()].concat())?;
        }
        Ok(call.done)
    }

    /// For a call that can't continue now.
    pub(super) fn wait_if_blocking(&self, call: &mut Call, file: File, flags: i32, events: PollFlags) -> Handled {
        let give_up = if call.done > 0 { Ok(Action::Return(call.done as i64)) } else { Err(Errno::EAGAIN) };
        if !is_blocking(&file, flags) {
            return give_up;
        }
        let timeout = if events == PollFlags::POLLIN {
            getsockopt(&file.fd, sockopt::ReceiveTimeout)
        } else {
            getsockopt(&file.fd, sockopt::SendTimeout)
        };
        let timeout =
            timeout.map_or(Duration::ZERO, |time| Duration::new(time.tv_sec() as u64, time.tv_usec() as u32 * 1000));
        let (until, on_signal) = if timeout.is_zero() {
            (Time::MAX, OnSignal::Restart)
        } else {
            (after(call.started_at, timeout), OnSignal::Fail)
        };
        if self.clock.now() >= until {
            return give_up;
        }
        let files = vec![(file.fd.try_clone().map_err(|_| Errno::ENFILE)?, events)];
        call.file = Some(file);
        Ok(Action::Wait(Wait { files, ..Wait::until(until, on_signal) }))
    }
}

pub(super) fn is_blocking(file: &File, flags: i32) -> bool {
    flags & libc::MSG_DONTWAIT == 0 && !file.flags().contains(OFlags::NONBLOCK)
}

/// Writes to a pipe or a socket of the kernel. No thread runs meanwhile, so none sees that its flags change.
fn write_without_waiting(file: &File, bytes: &[u8]) -> Result<usize, Errno> {
    if file.kind == libc::S_IFSOCK {
        return nix::sys::socket::send(
            std::os::fd::AsRawFd::as_raw_fd(&file.fd),
            bytes,
            MsgFlags::MSG_DONTWAIT | MsgFlags::MSG_NOSIGNAL,
        );
    }
    let flags = file.flags();
    rustix::fs::fcntl_setfl(&file.fd, flags | OFlags::NONBLOCK).map_err(errno_of)?;
    let written = nix::unistd::write(&file.fd, bytes);
    rustix::fs::fcntl_setfl(&file.fd, flags).map_err(errno_of).and(written)
}
