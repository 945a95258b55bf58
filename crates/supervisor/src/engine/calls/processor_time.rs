//! The clocks of processor time. Computing takes no time, so they only count the pauses that the scheduler gives to a
//! thread that never waits, and their own reads.

use std::time::Duration;

use nix::Result;
use nix::errno::Errno;
use nix::libc::{self, clockid_t};
use nix::unistd::Pid;
use rashomon_core::Time;

use super::{Call, Supervisor};
use crate::engine::clock::after;

// A negative clock has the inverted id of a process or thread above these bits. From `linux/posix-timers_types.h`.
const CPUCLOCK_BITS: u32 = 3;
const CPUCLOCK_PERTHREAD_MASK: clockid_t = 4;
/// With both bits, the clock is that of a device.
const CLOCKFD: clockid_t = 3;

#[derive(Clone, Copy)]
pub(super) enum ProcessorClock {
    Process(Pid),
    Thread(Pid),
}

impl Supervisor {
    /// `None` if the clock measures elapsed time. Fails if there is no such clock.
    pub(super) fn processor_clock(&self, call: &Call, clock: clockid_t) -> Result<Option<ProcessorClock>> {
        let (id, is_thread) = match clock {
            libc::CLOCK_PROCESS_CPUTIME_ID => (0, false),
            libc::CLOCK_THREAD_CPUTIME_ID => (0, true),
            libc::CLOCK_REALTIME..=libc::CLOCK_BOOTTIME_ALARM | libc::CLOCK_TAI => return Ok(None),
            ..0 if clock & CLOCKFD != CLOCKFD => (!(clock >> CPUCLOCK_BITS), clock & CPUCLOCK_PERTHREAD_MASK != 0),
            _ => return Err(Errno::EINVAL),
        };
        let id = call.thread_or_caller(id);
        let thread = self.threads.get(&id).ok_or(Errno::EINVAL)?;
        Ok(Some(if is_thread { ProcessorClock::Thread(id) } else { ProcessorClock::Process(thread.process) }))
    }

    /// Zero after the end of the process or thread.
    pub(super) fn processor_time(&self, clock: ProcessorClock) -> Time {
        match clock {
            ProcessorClock::Process(id) => self.processes.get(&id).map_or(Time::ZERO, |process| process.processor_time),
            ProcessorClock::Thread(id) => self.threads.get(&id).map_or(Time::ZERO, |thread| thread.processor_time),
        }
    }

    pub(in crate::engine) fn add_processor_time(&mut self, id: Pid, duration: Duration) {
        let Some(thread) = self.threads.get_mut(&id) else { return };
        thread.processor_time = after(thread.processor_time, duration);
        if let Some(process) = self.processes.get_mut(&thread.process) {
            process.processor_time = after(process.processor_time, duration);
        }
    }
}
