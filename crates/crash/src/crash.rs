//! Decides which part of a log explains the end of its process.

use crate::error_line::{INIT_NOTICE, is_exit_notice, last_error, message_of, only_announce_exit};
use crate::exit::Exit;
use crate::fingerprint::{self, NativeFrame};
use crate::normalize::{clean_line, clean_lines};
use crate::trace::{Trace, find_traces, native_location};

const MAX_REPORT_LINES: usize = 100;

/// Why a process has ended.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Crash {
    /// The message and the top frames, or else the exit status and the last error: `AssertionError: full at add < serve`.
    pub cause: String,
    /// The place in the code, and for a deliberate exit its message without data: `SIGSEGV at add+3`. `None` if that is the cause.
    pub fingerprint: Option<String>,
    exit: Exit,
    reason: Reason,
    /// Whether the cause is from a stack trace or a failed assertion.
    pub has_trace: bool,
    /// Whether the cause ends with the names of functions.
    has_frames: bool,
    /// Set if the log names only one function, as after `assert` in C.
    only_function: Option<String>,
    /// The lines of the log from the beginning of this crash on.
    report: Vec<String>,
}

/// What a log says about the end of its process.
#[derive(Clone, PartialEq, Eq, Debug)]
enum Reason {
    Trace(Trace),
    /// Normalized; empty if no line explains the end.
    Message(String),
}

impl Crash {
    /// `log` is the end of what was logged between the start of the process and its exit.
    #[must_use]
    pub fn find(log: &str, exit: Exit) -> Self {
        let lines = clean_lines(log);
        let traces = find_traces(&lines);
        let report_from = |start: usize| lines[start..].iter().take(MAX_REPORT_LINES).cloned().collect();
        if let Some(trace) = fatal_trace(&traces, &lines, exit) {
            return Self {
                cause: trace.to_string(),
                fingerprint: None,
                exit,
                reason: Reason::Trace(trace.clone()),
                has_trace: true,
                has_frames: trace.has_frames(),
                only_function: trace.only_function().map(Into::into),
                report: report_from(trace.lines.start),
            };
        }
        // The process has survived all traces, so only later lines can explain its end.
        let start = traces.last().map_or(0, |trace| trace.lines.end);
        let error_line = last_error(&lines, start, exit);
        let message = error_line.map(|index| message_of(&lines[index]));
        let cause = match &message {
            Some(message) => format!("{exit}: {message}"),
            None => exit.to_string(),
        };
        let report = error_line.map(report_from).unwrap_or_default();
        // All failed starts of a server may end with the same line. Only the trace before it tells them apart.
        let caught = traces.last().filter(|_| exit.is_deliberate() && only_announce_exit(&lines[start..]));
        let reason = caught.cloned().map_or_else(|| Reason::Message(message.unwrap_or_default()), Reason::Trace);
        Self {
            cause,
            fingerprint: None,
            exit,
            reason,
            has_trace: false,
            has_frames: false,
            only_function: None,
            report,
        }
    }

    /// Adds the functions that a tracer has found on the stack, the innermost first, unless the log has a stack trace.
    #[must_use]
    pub fn with_native_frames(mut self, functions: &[String]) -> Self {
        let exit = self.exit;
        if !self.has_frames && !functions.is_empty() {
            self.cause = format!("{} at {}", self.cause, clean_line(&native_location(functions, exit)));
            self.has_frames = true;
        } else if let Some(named) = self.only_function.take() {
            // It may be a helper such as `must`.
            let mut from_named = functions.iter().skip_while(|function| **function != named);
            if let Some(caller) = from_named.find(|function| **function != named) {
                self.cause =
                    format!("{} < {}", self.cause, clean_line(&native_location(std::slice::from_ref(caller), exit)));
            }
        }
        self
    }

    /// Sets [`Crash::fingerprint`]. `constants` are the parts of the program and of its libraries that have string literals.
    #[must_use]
    pub fn with_fingerprint(mut self, frames: &[NativeFrame], constants: &[Vec<u8>]) -> Self {
        let fingerprint = match &self.reason {
            Reason::Trace(trace) => fingerprint::of_trace(trace, frames, constants),
            Reason::Message(message) => fingerprint::of_exit(self.exit, message, frames, constants),
        };
        self.fingerprint = Some(clean_line(&fingerprint)).filter(|fingerprint| *fingerprint != self.cause);
        self
    }

    /// The cause without the names of functions, which say nothing about the kind of error: `AssertionError: full`.
    #[must_use]
    pub fn error(&self) -> &str {
        let with_frames = self.cause.rsplit_once(" at ").filter(|_| self.has_frames);
        with_frames.map_or(&self.cause, |(error, _)| error)
    }

    /// Whether the error is a failed assertion. Its message may mention anything, also connections.
    #[must_use]
    pub fn is_assertion(&self) -> bool {
        let error = self.error().to_lowercase();
        ["assertionerror", "assertion "].iter().any(|text| error.contains(text))
    }

    /// Whether the process logged this line as a part of its crash.
    #[must_use]
    pub fn includes(&self, line: &str) -> bool {
        self.report.contains(&clean_line(line))
    }
}

fn fatal_trace<'a>(traces: &'a [Trace], lines: &[String], exit: Exit) -> Option<&'a Trace> {
    let is_notice = |line: &String| is_exit_notice(line) || line.starts_with(INIT_NOTICE);
    // A program may catch an error, print its trace, and exit by itself.
    let is_last_output = |trace: &Trace| exit.is_deliberate() && lines[trace.lines.end..].iter().all(is_notice);
    let uncaught = traces.iter().rposition(|trace| trace.explains(exit));
    let index = uncaught.or_else(|| traces.iter().rposition(is_last_output))?;
    let origin = traces[..=index].iter().rfind(|trace| !trace.is_consequence);
    origin.or(traces.get(index))
}
