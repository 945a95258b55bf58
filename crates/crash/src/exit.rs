//! How a process has ended.

use std::fmt;
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;

const SIGABRT: i32 = 6;
const SIGSEGV: i32 = 11;
/// The signals that mean a bug, with their numbers on Linux.
const SIGNALS: [(i32, &str); 9] = [
    (4, "SIGILL"),
    (5, "SIGTRAP"),
    (SIGABRT, "SIGABRT"),
    (7, "SIGBUS"),
    (8, "SIGFPE"),
    (SIGSEGV, "SIGSEGV"),
    (13, "SIGPIPE"),
    (25, "SIGXFSZ"),
    (31, "SIGSYS"),
];
/// A shell exits with this plus the number of the signal that has killed its child.
const SHELL_SIGNAL_BASE: i32 = 128;

/// How a process has ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Exit {
    /// It exited with this code.
    Code(i32),
    /// The signal with this number killed it.
    Signal(i32),
}

impl Exit {
    pub(crate) const ABORT: Self = Self::Signal(SIGABRT);
    pub(crate) const SEGFAULT: Self = Self::Signal(SIGSEGV);

    /// Whether the process chose to end, so that it had the chance to log why.
    pub(crate) fn is_deliberate(self) -> bool {
        matches!(self, Self::Code(_) | Self::ABORT)
    }
}

fn signal_name(signal: i32) -> Option<&'static str> {
    SIGNALS.iter().find(|(number, _)| *number == signal).map(|(_, name)| *name)
}

impl From<ExitStatus> for Exit {
    fn from(status: ExitStatus) -> Self {
        match status.code() {
            Some(code) if signal_name(code - SHELL_SIGNAL_BASE).is_some() => Self::Signal(code - SHELL_SIGNAL_BASE),
            Some(code) => Self::Code(code),
            None => Self::Signal(status.signal().unwrap_or_default()),
        }
    }
}

impl fmt::Display for Exit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Code(code) => write!(f, "exit status {code}"),
            Self::Signal(signal) => match signal_name(signal) {
                Some(name) => f.write_str(name),
                None => write!(f, "signal {signal}"),
            },
        }
    }
}
