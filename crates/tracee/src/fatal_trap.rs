//! Whether a trap has ended a process. Its exit status does not show that: a crash handler may exit or abort, and any process can
//! send SIGSEGV.

use std::path::Path;

use nix::libc::{self, SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGSEGV, SIGSYS, SIGTRAP};
use nix::unistd::Pid;

use crate::Tracee;

const TRAP_SIGNALS: [i32; 6] = [SIGBUS, SIGFPE, SIGILL, SIGSEGV, SIGSYS, SIGTRAP];

/// Watches the signals and the exit of one traced process, in virtual or real time.
#[derive(Default)]
pub struct FatalTrap {
    /// The thread and the signal of the last trap.
    last: Option<(Pid, i32)>,
    /// Whether another process has sent the last signal that a trap could have caused.
    is_from_outside: bool,
    /// Whether that thread was still in its handler when it exited or aborted.
    has_ended_in_handler: bool,
}

impl FatalTrap {
    /// The thread must be stopped for the caller, just before it gets the signal.
    pub fn note_signal(&mut self, thread: Pid, signal: i32) {
        if signal == SIGABRT {
            return self.note_exit(thread);
        }
        if !TRAP_SIGNALS.contains(&signal) {
            return;
        }
        match Tracee(thread).signal_sender() {
            None => {
                self.last = Some((thread, signal));
                self.is_from_outside = false;
            }
            // A handler may raise the signal again.
            Some(sender) => self.is_from_outside |= !Path::new(&format!("/proc/{sender}/task/{thread}")).exists(),
        }
    }

    /// The thread must be stopped for the caller, at the start of `exit_group`.
    pub fn note_exit(&mut self, thread: Pid) {
        let Some((_, signal)) = self.last.filter(|(trapped, _)| *trapped == thread) else { return };
        // Runtimes survive traps all the time. The kernel blocks the signal until its handler returns.
        let blocked = Tracee(thread).signal_mask().unwrap_or_default();
        self.has_ended_in_handler |= blocked & (1 << (signal - 1)) != 0;
    }

    /// The signal of the trap that has ended the process, after an end with this status of waitpid(2).
    #[must_use]
    pub fn signal(&self, status: i32) -> Option<i32> {
        let fatal = libc::WIFSIGNALED(status).then(|| libc::WTERMSIG(status));
        match fatal {
            Some(signal) if TRAP_SIGNALS.contains(&signal) => (!self.is_from_outside).then_some(signal),
            _ => self.last.filter(|_| self.has_ended_in_handler).map(|(_, signal)| signal),
        }
    }
}
