//! Stops a running thread at some moment of real time, without any effect on the run.

use std::time::Duration;

use nix::Result;
use nix::errno::Errno;
use nix::libc;
use nix::time::ClockId;
use nix::unistd::Pid;
use rashomon_tracee::Tracee;

use crate::engine::Supervisor;
use crate::engine::stops::{NO_SIGNAL, Stop, Watch};
use crate::sys;

// The id of a clock for processor time, as in `linux/posix-timers.h`.
const PROCESS_SHIFT: u32 = 3;
const CPUCLOCK_VIRT: i32 = 1;

impl Supervisor {
    /// For how long the process of a thread has executed its own code. The figure in `/proc` is an estimate, which may
    /// also grow during a system call.
    pub(super) fn user_time(&self, id: Pid) -> Option<Duration> {
        let process = self.threads.get(&id)?.process;
        let clock = ClockId::from_raw((!process.as_raw() << PROCESS_SHIFT) | CPUCLOCK_VIRT);
        clock.now().ok().map(Duration::from)
    }

    /// Calls `examine` unless the thread stops for another reason. It then runs on, unless a stop is returned.
    pub(super) fn while_interrupted(
        &mut self,
        id: Pid,
        examine: impl FnOnce(&mut Self) -> Result<Option<Stop>>,
    ) -> Result<Option<Stop>> {
        let tracee = Tracee(id);
        let process = self.threads.get(&id).ok_or(Errno::ESRCH)?.process;
        sys::queue_signal(process, Some(id), libc::SIGSTOP)?;
        let stop = match self.wait_for_stop(id, Watch::AllThreads)? {
            Stop::Signal(libc::SIGSTOP) => examine(self)?,
            // The pending signal would interrupt this call. So the thread takes it first, and then starts the call again.
            Stop::Call => {
                let mut registers = tracee.registers()?;
                registers.rewind_to_call(registers.call_number());
                tracee.set_registers(registers)?;
                None
            }
            // It takes the signal before its next instruction, and the supervisor ignores that stop.
            other => Some(other),
        };
        if stop.is_none() {
            tracee.resume(NO_SIGNAL)?;
        }
        Ok(stop)
    }
}
