//! The calls that receive or send several messages.

use std::mem::offset_of;
use std::os::fd::RawFd;

use nix::Result;
use nix::errno::Errno;
use nix::libc::{self, mmsghdr, timespec};
use nix::poll::PollFlags;
use rashomon_core::Time;

use super::transfer::{Layout, Transfer};
use super::{Action, Call, File, Handled, Ptr, Supervisor, nr};
use crate::engine::memory::MAX_BYTES;

#[derive(Clone, Copy)]
struct Batch {
    fd: RawFd,
    messages: Ptr<mmsghdr>,
    count: u32,
    flags: i32,
    /// `POLLIN` to receive, `POLLOUT` to send.
    direction: PollFlags,
    /// As in Linux, it is only checked after each message.
    deadline: Time,
}

impl Supervisor {
    pub(super) fn recvmmsg(
        &mut self,
        call: &mut Call,
        fd: RawFd,
        messages: Ptr<mmsghdr>,
        count: u32,
        flags: i32,
        timeout: Ptr<timespec>,
    ) -> Handled {
        let deadline = call.deadline(timeout)?;
        self.transfer_batch(call, Batch { fd, messages, count, flags, direction: PollFlags::POLLIN, deadline })
    }

    pub(super) fn sendmmsg(
        &mut self,
        call: &mut Call,
        fd: RawFd,
        messages: Ptr<mmsghdr>,
        count: u32,
        flags: i32,
    ) -> Handled {
        self.transfer_batch(
            call,
            Batch { fd, messages, count, flags, direction: PollFlags::POLLOUT, deadline: Time::MAX },
        )
    }

    fn transfer_batch(&mut self, call: &mut Call, batch: Batch) -> Handled {
        let file = self.original_file(call, batch.fd)?;
        let socket = self.socket_of(&file);
        let is_stream = socket.map_or_else(|| file.is_stream_socket(), |id| !self.network.socket(id).is_datagram);
        if is_stream && (batch.direction == PollFlags::POLLOUT || batch.flags & libc::MSG_WAITALL != 0) {
            // It could wait in the middle of a message. Programs fall back to the calls for single ones.
            return self.reject(call, Errno::ENOSYS);
        }
        while call.done < batch.count.min(libc::UIO_MAXIOV as u32) as usize {
            // During a message, the field counts its bytes.
            let index = std::mem::take(&mut call.done);
            let result = self.transfer_message(call, &file, batch, index);
            call.done = index;
            match result {
                Ok(()) => call.done += 1,
                Err(Errno::EAGAIN) if index > 0 && batch.flags & libc::MSG_WAITFORONE != 0 => break,
                Err(Errno::EAGAIN) => return self.wait_if_blocking(call, file, batch.flags, batch.direction),
                // The call only fails if nothing was transferred.
                Err(errno) if index == 0 => return Err(errno),
                Err(errno) => {
                    if let Some(socket) = socket
                        && batch.direction == PollFlags::POLLIN
                    {
                        self.network.socket(socket).postpone(errno);
                    }
                    break;
                }
            }
            if self.clock.now() >= batch.deadline {
                break;
            }
        }
        Ok(Action::Return(call.done as i64))
    }

    /// Fails with EAGAIN instead of waiting.
    fn transfer_message(&mut self, call: &mut Call, file: &File, batch: Batch, index: usize) -> Result<()> {
        let message = batch.messages.element(index);
        let header = message.field(offset_of!(mmsghdr, msg_hdr));
        let flags = (batch.flags | libc::MSG_DONTWAIT) & !libc::MSG_WAITFORONE;
        let transfer = Transfer::load(call.memory, Layout::Message { header, flags })?;
        let is_read = batch.direction == PollFlags::POLLIN;
        let len = match self.socket_of(file) {
            Some(socket) if is_read => self.receive(call, socket, file, &transfer)?,
            Some(socket) => {
                let bytes = call.memory.gather(&transfer.buffers, MAX_BYTES)?;
                self.send(call, socket, file, Some(&transfer), &bytes)?
            }
            None => {
                let number = if is_read { nr::recvmsg } else { nr::sendmsg };
                self.execute_checked(call, number, &[batch.fd as u64, header.address, flags as u64])? as usize
            }
        };
        call.memory.write(message.field(offset_of!(mmsghdr, msg_len)), len as u32)
    }
}
