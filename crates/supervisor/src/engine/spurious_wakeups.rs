//! Waits that end for no reason that the program can see.

use nix::errno::Errno;
use rashomon_core::KernelBehavior;

use super::Supervisor;
use super::calls::{Call, OnSignal, Wait, nr, raw_error};
use super::random::Purpose;

/// The waits per 1,000 that end early.
const SPURIOUS_PER_MILLE: u32 = 20;

impl Supervisor {
    /// The result of a call that ends now although it would wait; `None` if it does wait.
    pub(super) fn spurious_wakeup(&mut self, call: &Call, wait: &Wait) -> Option<i64> {
        if !self.options.kernel.has(KernelBehavior::SpuriousWakeups) || !self.is_under_test(call.host) {
            return None;
        }
        let result = match call.number {
            // futex(2): an earlier user of the same memory may wake the thread.
            nr::futex if wait.on_signal != OnSignal::AlwaysRestart => 0,
            // signal(7): these fail even without a signal handler, if the process was stopped for an instant.
            nr::epoll_wait | nr::epoll_pwait | nr::epoll_pwait2 => raw_error(Errno::EINTR),
            _ => return None,
        };
        if !self.random.stream(call.host, Purpose::Wakeups).per_mille(SPURIOUS_PER_MILLE) {
            return None;
        }
        self.leave_futex(call.thread);
        Some(result)
    }
}
