//! Where a process has crashed. After a plain segfault, abort or `exit(1)`, no log says that.

use std::fs::{self, File};

use nix::libc::{self, SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGPIPE, SIGSEGV, SIGSYS, SIGTRAP, SIGXFSZ};
use nix::unistd::Pid;
use rashomon_binary::{has_symbol_table, is_language_runtime};

use super::stack::{CallStack, StackReader};
use crate::engine::procfs;
use crate::sys::Tracee;

/// A handler of these signals often only logs the crash.
const CRASH_SIGNALS: [i32; 6] = [SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGSEGV, SIGTRAP];
/// A system call causes these signals. They only show a bug if the process does not handle them.
const CALL_SIGNALS: [i32; 3] = [SIGPIPE, SIGSYS, SIGXFSZ];
/// A process that survives more traps uses them on purpose, as the JVM does. Reading each stack would slow it down.
const MAX_TRAPS: u32 = 4;

/// Watches the signals and the exit of one traced process, in virtual or real time.
#[derive(Default)]
pub struct CrashSite {
    reader: StackReader,
    traps: u32,
    /// A signal, and the stack of the thread that got it.
    last: Option<(i32, CallStack)>,
    /// The stack of the thread that has exited with an error.
    at_exit: Option<CallStack>,
    pending_status: Option<i32>,
}

impl CrashSite {
    /// The thread must be stopped for the caller, just before it gets the signal.
    pub fn note_signal(&mut self, thread: Pid, signal: i32) {
        let is_crash = CRASH_SIGNALS.contains(&signal);
        if !is_crash && !CALL_SIGNALS.contains(&signal) {
            return;
        }
        let is_fatal = !is_handled(thread, signal);
        if is_fatal {
            self.pending_status = Some(signal);
        }
        if !cfg!(target_arch = "x86_64") || !(is_crash || is_fatal) {
            return;
        }
        // The code is positive if an instruction has caused the signal, and not a call such as `raise`.
        let is_trap = Tracee(thread).signal_code().is_ok_and(|code| code > 0);
        // A crash handler ends by raising a signal, at the same place for all bugs.
        if is_crash && !is_trap && self.stack_for(Some(signal)).is_some() {
            return;
        }
        self.traps = self.traps.saturating_add(u32::from(is_trap));
        let is_routine = is_trap && !is_fatal && self.traps > MAX_TRAPS;
        self.last = if is_routine { None } else { self.reader.read(thread).map(|stack| (signal, stack)) };
    }

    /// The thread must be stopped for the caller, at the start of `exit_group`.
    ///
    /// Servers often exit on purpose, so this skips those whose stack has no stable names: interpreters and stripped programs.
    pub fn note_exit(&mut self, thread: Pid, code: u8) {
        if code == 0 {
            return;
        }
        self.pending_status = Some(libc::W_EXITCODE(code.into(), 0));
        let program = format!("/proc/{thread}/exe");
        let is_interpreter = fs::read_link(&program).is_ok_and(|path| is_language_runtime(&path.to_string_lossy()));
        let has_names = !is_interpreter && File::open(&program).is_ok_and(|file| has_symbol_table(&file));
        if has_names && cfg!(target_arch = "x86_64") {
            self.at_exit = self.reader.read(thread).filter(|stack| stack.starts_in_native_code);
        }
    }

    /// The failure with which the process is about to end, as a status of waitpid(2).
    #[must_use]
    pub fn pending_status(&self) -> Option<i32> {
        self.pending_status
    }

    /// The value of [`Exit::crash_frames`](crate::Exit::crash_frames), after an end with this status of waitpid(2).
    #[must_use]
    pub fn frames(&self, status: i32) -> Vec<String> {
        let signal = libc::WIFSIGNALED(status).then(|| libc::WTERMSIG(status));
        if status == 0 || signal == Some(libc::SIGKILL) {
            return Vec::new();
        }
        let Some(stack) = self.stack_for(signal).or(self.at_exit.as_ref()) else { return Vec::new() };
        self.reader.names().own_frames(stack).into_iter().map(|frame| frame.function).collect()
    }

    /// Runtimes turn traps into exceptions, so those don't explain a later end of another kind.
    fn stack_for(&self, fatal_signal: Option<i32>) -> Option<&CallStack> {
        let (signal, stack) = self.last.as_ref()?;
        (stack.starts_in_native_code || fatal_signal == Some(*signal)).then_some(stack)
    }
}

/// Whether the thread catches or ignores the signal. True if the thread is gone.
fn is_handled(thread: Pid, signal: i32) -> bool {
    let status = procfs::read(format!("/proc/{thread}/status"));
    let set = |name| procfs::value(&status, name).and_then(|digits| u64::from_str_radix(digits, 16).ok());
    let handled = set("SigCgt").unwrap_or(u64::MAX) | set("SigIgn").unwrap_or(u64::MAX);
    handled & (1 << (signal - 1)) != 0
}
