//! Fails the calls that can't be simulated, and records them: a server that then fails may be correct.

use std::ops::RangeInclusive;

use nix::errno::Errno;
use rashomon_core::RejectedCall;

use super::{Call, Handled, Supervisor, name, nr};
use crate::HostId;

/// The numbers of the calls of recent kernels, most of which the table lacks. Later kernels continue in this range.
const RECENT_CALLS: RangeInclusive<u64> = 451..=511;

impl Supervisor {
    pub(super) fn reject(&mut self, call: &Call, errno: Errno) -> Handled {
        // The C library tries these in each process, and works without them.
        if matches!(call.number, nr::clone3 | nr::rseq) {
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

    /// `description` also names the argument that is not supported.
    pub(super) fn reject_as(&mut self, call: &Call, description: String, errno: Errno) -> Handled {
        if call.host != HostId::FIRST {
            let node = self.trace.hosts[usize::from(call.host.0)].parse().ok();
            let program = self.processes[&call.process].name.clone();
            self.rejected.add(call.process, RejectedCall::new(node, program, description, self.clock.now()));
        }
        Err(errno)
    }
}
