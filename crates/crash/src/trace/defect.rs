//! Separates the errors that no program chooses from the ways in which a program gives up.

use super::{Trace, find_traces, starts_with_any};
use crate::error_line::is_exit_notice;
use crate::exit::Exit;
use crate::io_error::quotes_io_error;
use crate::logged_error::{THREAD_EXIT, is_programming_error};
use crate::normalize::clean_lines;

const SIGBUS: i32 = 7;
/// Go's replacement of a trap. If its HTTP server recovers from one, the address of the client comes first.
const GO_PANIC: &str = "runtime error: ";
/// The beginnings of the panics with which Rust replaces a trap.
const RUST_PANICS: [&str; 10] = [
    "attempt to add with",
    "attempt to calculate the remainder",
    "attempt to divide",
    "attempt to multiply with",
    "attempt to subtract with",
    "index out of bounds: ",
    "range end index ",
    "range start index ",
    "slice index starts at ",
    "null pointer dereference",
];
/// Go's runtime uses these instead of `panic` if the program can't recover.
const FATAL_KINDS: [&str; 4] = ["fatal error", "SIGSEGV", "SIGBUS", "data race"];
/// The JVM writes this after a trap. The signal follows a few lines later.
const JVM_REPORT: &str = "# A fatal error has been detected by the Java Runtime";
/// glibc writes one of these before it aborts a program with corrupt memory.
const CORRUPT_MEMORY: [&str; 9] = [
    "*** buffer overflow detected",
    "*** stack smashing detected",
    "corrupted double-linked list",
    "corrupted size vs. prev_size",
    "double free or corruption",
    "free(): ",
    "malloc(): ",
    "munmap_chunk(): ",
    "realloc(): ",
];
/// A report names its signal within this many lines.
const MAX_SIGNAL_LINES: usize = 4;

/// An error that no program chooses, unlike an exit, an abort, a failed assertion or a panic with a message of its own.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Defect {
    /// A signal such as SIGSEGV, corrupt memory, or the report of a sanitizer.
    Trap,
    /// What a safe language has instead: a null pointer exception, an index out of range, or the like.
    RuntimeError,
    /// SIGBUS. A correct program gets it, too, if a mapped file can't be read or was truncated.
    BusError,
}

impl Defect {
    /// For a trap with this signal.
    #[must_use]
    pub fn of_trap(signal: i32) -> Self {
        if signal == SIGBUS { Self::BusError } else { Self::Trap }
    }

    /// The defect that has ended a process, according to its log. Errors that it may have survived don't count.
    #[must_use]
    pub fn of_exit(log: &str, exit: Exit) -> Option<Self> {
        let lines = clean_lines(log);
        if exit == Exit::ABORT && lines.last().is_some_and(|line| is_corrupt_memory(line)) {
            return Some(Self::Trap);
        }
        if let Some(start) = lines.iter().rposition(|line| line.starts_with(JVM_REPORT)) {
            return Some(Self::Trap.or_bus_error(&lines[start..]));
        }
        let traces = find_traces(&lines);
        // A handler of Go may log the panic and exit. Other runtimes print the same trace for an exception that is harmless.
        let is_last_output = |trace: &Trace| lines[trace.lines.end..].iter().all(|line| is_exit_notice(line));
        let is_fatal = |trace: &Trace| trace.explains(exit) || (is_runtime_panic(trace) && is_last_output(trace));
        let fatal = traces.iter().rfind(|trace| is_fatal(trace) && !trace.is_consequence)?;
        Self::of_trace(fatal, &lines)
    }

    /// The defect whose report begins in the first line of `log`, whether or not the process has survived it.
    #[must_use]
    pub fn at_start_of(log: &str) -> Option<Self> {
        let lines = clean_lines(log);
        if lines.first()?.starts_with(JVM_REPORT) {
            return Some(Self::Trap.or_bus_error(&lines));
        }
        // Python names the thread in a line of its own.
        let max_start = usize::from(log.starts_with(THREAD_EXIT));
        let traces = find_traces(&lines);
        Self::of_trace(traces.first().filter(|trace| trace.lines.start <= max_start)?, &lines)
    }

    fn of_trace(trace: &Trace, lines: &[String]) -> Option<Self> {
        let kind = trace.kind.as_str();
        let defect = if kind.ends_with("Sanitizer") || kind == "undefined behavior" {
            Self::Trap
        } else if FATAL_KINDS.contains(&kind) || is_runtime_panic(trace) || is_runtime_exception(trace) {
            Self::RuntimeError
        } else {
            return None;
        };
        Some(defect.or_bus_error(&lines[trace.lines.start..]))
    }

    /// Runtimes and sanitizers report all signals in the same way.
    fn or_bus_error(self, report: &[String]) -> Self {
        let names_bus_error = |line: &String| line.contains("SIGBUS") || line.contains("Sanitizer: BUS ");
        if report.iter().take(MAX_SIGNAL_LINES).any(names_bus_error) { Self::BusError } else { self }
    }
}

fn is_runtime_panic(trace: &Trace) -> bool {
    let is_of_go = trace.message.starts_with(GO_PANIC) || (trace.kind == "http" && trace.message.contains(GO_PANIC));
    let is_of_rust = trace.kind == "panic" && starts_with_any(&trace.message, &RUST_PANICS);
    is_of_go || is_of_rust
}

/// Programs assert that a call has succeeded, and JavaScript reports a failed `fetch` as a `TypeError`.
fn is_runtime_exception(trace: &Trace) -> bool {
    let is_failed_request = trace.kind == "TypeError" && quotes_io_error(&trace.message);
    is_programming_error(&trace.kind) && !trace.kind.ends_with("AssertionError") && !is_failed_request
}

fn is_corrupt_memory(line: &str) -> bool {
    starts_with_any(line, &CORRUPT_MEMORY)
}
