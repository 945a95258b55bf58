//! Errors that a process has logged, whether or not it has survived them.

use crate::error_line::message_of;
use crate::normalize::clean_lines;
use crate::trace::find_traces;

/// What a line of a log reports.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum LoggedError {
    /// The line begins a stack trace or is a failed assertion.
    Trace {
        /// The same as [`Crash::cause`](crate::Crash::cause) if the process had died of it.
        cause: String,
        /// Whether it only reports an earlier error of another thread, as a poisoned mutex does.
        is_consequence: bool,
    },
    /// The normalized message of any other line.
    Message(String),
}

impl LoggedError {
    /// Describes the first line of `log`. The following lines may contain its frames.
    #[must_use]
    pub fn at_start_of(log: &str) -> Self {
        let lines = clean_lines(log);
        match find_traces(&lines).first().filter(|trace| trace.lines.start == 0) {
            Some(trace) => Self::Trace { cause: trace.to_string(), is_consequence: trace.is_consequence },
            None => Self::Message(lines.first().map(|line| message_of(line)).unwrap_or_default()),
        }
    }
}
