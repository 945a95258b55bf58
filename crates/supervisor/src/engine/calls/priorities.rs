//! Priorities of threads. They have no effect, since the supervisor chooses which thread runs. The kernel does not get
//! them: a low one would make a run slow on a busy machine, and the right to a high one depends on the user.

use nix::Result;
use nix::errno::Errno;
use nix::libc;
use nix::unistd::{Pid, getpgid};

use super::{Action, Call, DONE, Handled, Ptr, Supervisor};

const MIN_NICE: i32 = -20;
const MAX_NICE: i32 = 19;
const MAX_REAL_TIME_PRIORITY: i32 = 99;

// Their type in `libc` depends on the C library.
const PRIO_PROCESS: i32 = 0;
const PRIO_PGRP: i32 = 1;
const PRIO_USER: i32 = 2;

impl Supervisor {
    pub(super) fn setpriority(&mut self, call: &mut Call, kind: i32, id: i32, nice: i32) -> Handled {
        for id in self.selected_threads(call, kind, id)? {
            if let Some(thread) = self.threads.get_mut(&id) {
                thread.nice = nice.clamp(MIN_NICE, MAX_NICE);
            }
        }
        DONE
    }

    pub(super) fn getpriority(&mut self, call: &mut Call, kind: i32, id: i32) -> Handled {
        let threads = self.selected_threads(call, kind, id)?;
        let nice = threads.iter().map(|id| self.threads[id].nice).fold(MAX_NICE, i32::min);
        // A negative result would be an error.
        Ok(Action::Return((MAX_NICE + 1 - nice).into()))
    }

    /// It only checks the arguments.
    pub(super) fn sched_setscheduler(&mut self, call: &mut Call, id: i32, policy: i32, priority: Ptr<i32>) -> Handled {
        if id < 0 {
            return Err(Errno::EINVAL);
        }
        let priority = call.memory.read_optional(priority)?.ok_or(Errno::EINVAL)?;
        self.selected_threads(call, PRIO_PROCESS, id)?;
        match (policy & !libc::SCHED_RESET_ON_FORK, priority) {
            (libc::SCHED_OTHER | libc::SCHED_BATCH | libc::SCHED_IDLE, 0)
            | (libc::SCHED_FIFO | libc::SCHED_RR, 1..=MAX_REAL_TIME_PRIORITY) => DONE,
            _ => Err(Errno::EINVAL),
        }
    }

    /// Fails if there are none. All threads of a host count as those of one user.
    fn selected_threads(&self, call: &Call, kind: i32, id: i32) -> Result<Vec<Pid>> {
        let group_of = |thread: Pid| getpgid(Some(thread)).ok();
        let mut threads: Vec<Pid> = self.threads.keys().copied().collect();
        match kind {
            PRIO_PROCESS => threads.retain(|thread| *thread == call.thread_or_caller(id)),
            PRIO_PGRP if id == 0 => threads.retain(|thread| group_of(*thread) == group_of(call.thread)),
            PRIO_PGRP => threads.retain(|thread| group_of(*thread) == Some(Pid::from_raw(id))),
            PRIO_USER => threads.retain(|thread| self.threads[thread].host == call.host),
            _ => return Err(Errno::EINVAL),
        }
        if threads.is_empty() { Err(Errno::ESRCH) } else { Ok(threads) }
    }
}
