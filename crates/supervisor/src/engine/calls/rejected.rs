//! Fails the calls that can't be simulated, and records them: a server that then fails may be correct.

use std::mem::offset_of;
use std::ops::RangeInclusive;
use std::os::fd::RawFd;

use nix::Result;
use nix::errno::Errno;
use nix::libc::{S_IFREG, clone_args};
use rashomon_control::HostId;
use rashomon_core::RejectedCall;
use rashomon_disk::{unsupported_attribute, unsupported_transfer};

use super::{Action, Call, Handled, Supervisor, name, nr, raw_error};
use crate::engine::memory::Ptr;

/// The numbers of the calls of recent kernels, most of which the table lacks. Later kernels continue in this range.
const RECENT_CALLS: RangeInclusive<u64> = 451..=511;

impl Supervisor {
    pub(super) fn reject(&mut self, call: &Call, errno: Errno) -> Handled {
        if has_fallback_in_libc(call) {
            return Err(errno);
        }
        self.reject_as(call, name(call.number), errno)
    }

    pub(super) fn reject_unlisted(&mut self, call: &Call) -> Handled {
        if !RECENT_CALLS.contains(&call.number) {
            return Err(Errno::ENOSYS);
        }
        self.reject_as(call, format!("system call {}", call.number), Errno::ENOSYS)
    }

    pub(super) fn access_attribute(&mut self, call: &mut Call) -> Handled {
        let [_, name, ..] = call.registers.arguments();
        match unsupported_attribute(&call.memory.read_string(Ptr::new(name))) {
            Some(feature) => self.try_file_feature(call, feature),
            None => Ok(Action::Pass),
        }
    }

    /// For the flags of `preadv2` and `pwritev2`.
    pub(super) fn check_transfer_flags(&mut self, call: &mut Call, fd: RawFd, flags: i32) -> Result<()> {
        if let Some(feature) = unsupported_transfer(flags)
            && self.original_file(call, fd)?.kind == S_IFREG
        {
            self.reject_as(call, feature.into(), Errno::EOPNOTSUPP)?;
        }
        Ok(())
    }

    /// Lets the kernel make the call, and records it if the file system lacks the feature.
    pub(super) fn try_file_feature(&mut self, call: &mut Call, feature: &str) -> Handled {
        let result = self.execute_unchanged(call)?;
        match [Errno::EOPNOTSUPP, Errno::ENOTTY, Errno::ENOSYS].into_iter().find(|errno| raw_error(*errno) == result) {
            Some(errno) => self.reject_as(call, feature.into(), errno),
            None => Ok(Action::Return(result)),
        }
    }

    /// `description` also names the argument that is not supported.
    pub(super) fn reject_as(&mut self, call: &Call, description: String, errno: Errno) -> Handled {
        self.note_rejection(call, description);
        Err(errno)
    }

    pub(super) fn note_rejection(&mut self, call: &Call, description: String) {
        if call.host != HostId::FIRST {
            let node = self.trace.hosts[usize::from(call.host.0)].parse().ok();
            let program = self.processes[&call.process].name.clone();
            self.rejected.add(call.process, RejectedCall::new(node, program, description, self.clock.now()));
        }
    }
}

/// The C library tries these calls in each process, and works without them. So they must not excuse a crash.
fn has_fallback_in_libc(call: &Call) -> bool {
    match call.number {
        // A program's own call also fails on Linux, once the C library has registered the thread.
        nr::rseq => true,
        // The C library always passes a stack. A program that makes the call itself uses it like `fork`.
        nr::clone3 => {
            let arguments = Ptr::<clone_args>::new(call.registers.arguments()[0]);
            call.memory.read::<u64>(arguments.field(offset_of!(clone_args, stack))) != Ok(0)
        }
        _ => false,
    }
}
