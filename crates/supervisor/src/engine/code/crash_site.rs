//! Where a process has crashed. After a plain segfault or abort, no log says that.

use nix::libc::{self, SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGSEGV, SIGTRAP};
use nix::unistd::Pid;

use super::stack::CallStack;
use crate::sys::Tracee;

/// A process that survives more traps uses them on purpose, as the JVM does. Reading each stack would slow it down.
const MAX_TRAPS: u32 = 4;

/// Watches the signals of one traced process, in virtual or real time.
#[derive(Default)]
pub struct CrashSite {
    traps: u32,
    /// A signal, and the stack of the thread that got it.
    last: Option<(i32, CallStack)>,
}

impl CrashSite {
    /// The thread must be stopped for the caller, just before it gets the signal.
    pub fn note_signal(&mut self, thread: Pid, signal: i32) {
        if !cfg!(target_arch = "x86_64") || !matches!(signal, SIGABRT | SIGBUS | SIGFPE | SIGILL | SIGSEGV | SIGTRAP) {
            return;
        }
        // The code is positive if an instruction has caused the signal, and not a call such as `raise`.
        let is_trap = Tracee(thread).signal_code().is_ok_and(|code| code > 0);
        // A crash handler ends by raising a signal, at the same place for all bugs.
        if !is_trap && self.stack_for(Some(signal)).is_some() {
            return;
        }
        self.traps = self.traps.saturating_add(u32::from(is_trap));
        let is_routine = is_trap && self.traps > MAX_TRAPS;
        self.last = if is_routine { None } else { CallStack::read(thread).map(|stack| (signal, stack)) };
    }

    /// The value of [`Exit::crash_frames`](crate::Exit::crash_frames), after an end with this status of waitpid(2).
    #[must_use]
    pub fn frames(&self, status: i32) -> Vec<String> {
        let signal = libc::WIFSIGNALED(status).then(|| libc::WTERMSIG(status));
        let has_failed = status != 0 && signal != Some(libc::SIGKILL);
        self.stack_for(signal).filter(|_| has_failed).map(CallStack::own_functions).unwrap_or_default()
    }

    /// Runtimes turn traps into exceptions, so those don't explain a later end of another kind.
    fn stack_for(&self, fatal_signal: Option<i32>) -> Option<&CallStack> {
        let (signal, stack) = self.last.as_ref()?;
        (stack.starts_in_native_code || fatal_signal == Some(*signal)).then_some(stack)
    }
}
