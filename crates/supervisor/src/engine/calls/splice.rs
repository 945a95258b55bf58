//! splice(2) between pipes and regular files.

use std::os::fd::RawFd;

use nix::errno::Errno;
use nix::libc;
use nix::poll::PollFlags;

use super::descriptors::NO_FLAGS;
use super::storage::is_synchronous;
use super::{Action, Call, File, Handled, Ptr, Supervisor, nr};

impl Supervisor {
    pub(super) fn splice(
        &mut self,
        call: &mut Call,
        source_fd: RawFd,
        source_offset: Ptr<u64>,
        target_fd: RawFd,
        target_offset: Ptr<u64>,
        max: u64,
        flags: u32,
    ) -> Handled {
        let source = self.file(call, source_fd)?;
        let target = self.file(call, target_fd)?;
        // The kernel does not have the bytes of simulated sockets, of `/dev/urandom` and of `/proc`.
        let is_in_kernel = |file: &File| {
            matches!(file.kind, libc::S_IFIFO | libc::S_IFREG) && file.id.device != self.metadata.proc_device
        };
        if !is_in_kernel(&source) || !is_in_kernel(&target) || is_synchronous(&target, NO_FLAGS) {
            // Programs fall back to `read` and `write`.
            return self.reject(call, Errno::EINVAL);
        }

        let without_waiting = u64::from(flags | libc::SPLICE_F_NONBLOCK);
        let arguments =
            [source_fd as u64, source_offset.address, target_fd as u64, target_offset.address, max, without_waiting];
        let may_wait =
            flags & libc::SPLICE_F_NONBLOCK == 0 && source.is_blocking(NO_FLAGS) && target.is_blocking(NO_FLAGS);
        match self.execute_checked(call, nr::splice, &arguments) {
            Err(Errno::EAGAIN) if may_wait && source.is_ready(PollFlags::POLLIN) => {
                self.wait_if_blocking(call, target, NO_FLAGS, PollFlags::POLLOUT)
            }
            Err(Errno::EAGAIN) if may_wait => self.wait_if_blocking(call, source, NO_FLAGS, PollFlags::POLLIN),
            Ok(len @ 1..) if target.kind == libc::S_IFREG => {
                self.metadata.note_write(target.id, self.wall_time(call.host));
                Ok(Action::Return(len))
            }
            result => result.map(Action::Return),
        }
    }
}
