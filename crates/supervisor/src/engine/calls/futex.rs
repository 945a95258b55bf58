//! futex(2), with which threads wait for each other.

use nix::errno::Errno;
use nix::libc;
use nix::unistd::Pid;
use rashomon_core::Time;

use super::{Action, Call, DONE, Handled, OnSignal, Wait};
use crate::HostId;
use crate::engine::Supervisor;

const PAGE: u64 = 4096;

pub(in crate::engine) struct FutexWaiter {
    pub(in crate::engine) thread: Pid,
    process: Pid,
    address: u64,
    bits: u32,
    /// The host, if other processes may have the word.
    shared_on: Option<HostId>,
}

impl Supervisor {
    pub(super) fn futex(&mut self, call: &mut Call) -> Handled {
        let [address, _, value, timeout, other_address, third] = call.args;
        let command = call.int(1) & !(libc::FUTEX_PRIVATE_FLAG | libc::FUTEX_CLOCK_REALTIME);
        let bits =
            if matches!(command, libc::FUTEX_WAIT_BITSET | libc::FUTEX_WAKE_BITSET) { third as u32 } else { u32::MAX };
        match command {
            libc::FUTEX_WAIT => self.wait_at_futex(call, bits, call.deadline(timeout, 1)?),
            libc::FUTEX_WAIT_BITSET if timeout == 0 => self.wait_at_futex(call, bits, Time::MAX),
            libc::FUTEX_WAIT_BITSET => {
                let is_wall = call.int(1) & libc::FUTEX_CLOCK_REALTIME != 0;
                self.wait_at_futex(call, bits, self.monotonic(call, call.duration(timeout, 1)?, is_wall))
            }
            libc::FUTEX_WAKE | libc::FUTEX_WAKE_BITSET => {
                Ok(Action::Return(self.wake_futex(call, bits, value as u32) as i64))
            }
            libc::FUTEX_CMP_REQUEUE if call.memory.int(address)? != third as i32 => Err(Errno::EAGAIN),
            libc::FUTEX_REQUEUE | libc::FUTEX_CMP_REQUEUE => {
                let woken = self.wake_futex(call, bits, value as u32);
                let waiting = self
                    .futexes
                    .iter_mut()
                    .filter(|waiter| (waiter.process, waiter.address) == (call.process, address));
                let moved = waiting.take(timeout as u32 as usize).map(|waiter| waiter.address = other_address).count();
                Ok(Action::Return((woken + moved) as i64))
            }
            // The C library tries this to learn whether there is priority inheritance.
            libc::FUTEX_UNLOCK_PI => Err(Errno::ENOSYS),
            _ => self.unsupported(call, &format!("the operation {command} of futex")),
        }
    }

    fn wait_at_futex(&mut self, call: &Call, bits: u32, until: Time) -> Handled {
        let Call { thread, process, args: [address, ..], .. } = *call;
        if !call.has_waited {
            if call.memory.int(address)? != call.int(2) {
                return Err(Errno::EAGAIN);
            }
            let shared_on = (call.int(1) & libc::FUTEX_PRIVATE_FLAG == 0).then_some(call.host);
            self.futexes.push(FutexWaiter { thread, process, address, bits, shared_on });
        }
        let Some(index) = self.futexes.iter().rposition(|waiter| waiter.thread == thread) else { return DONE };
        if self.clock.now() >= until {
            self.futexes.remove(index);
            return Err(Errno::ETIMEDOUT);
        }
        Ok(Action::Wait(Wait::until(until, if until == Time::MAX { OnSignal::Restart } else { OnSignal::Fail })))
    }

    /// Other processes may have the word at another address, but not elsewhere in its page. All of them are woken: programs must expect
    /// wake-ups without a reason.
    fn wake_futex(&mut self, call: &Call, bits: u32, max: u32) -> usize {
        let (address, is_shared, mut count) = (call.args[0], call.int(1) & libc::FUTEX_PRIVATE_FLAG == 0, 0);
        self.wake_waiters(|waiter| {
            if waiter.process != call.process {
                return is_shared && waiter.shared_on == Some(call.host) && waiter.address % PAGE == address % PAGE;
            }
            let is_woken = waiter.address == address && waiter.bits & bits != 0 && count < max.max(1) as usize;
            count += usize::from(is_woken);
            is_woken
        });
        count
    }

    /// When a thread ends, the kernel changes its id word and its robust mutexes. It does not know who waits for them.
    pub(in crate::engine) fn wake_shared_futexes(&mut self, host: HostId) {
        self.wake_waiters(|waiter| waiter.shared_on == Some(host));
    }

    fn wake_waiters(&mut self, mut is_woken: impl FnMut(&FutexWaiter) -> bool) {
        for waiter in Vec::from_iter(self.futexes.extract_if(.., |waiter| is_woken(waiter))) {
            self.wake(waiter.thread);
        }
    }
}
