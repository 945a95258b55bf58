//! Errors that a process has logged, whether or not it has survived them.

use crate::error_line::message_of;
use crate::fingerprint;
use crate::normalize::clean_lines;
use crate::trace::find_traces;

/// Java and Python print this before an exception that has ended a thread.
pub(crate) const THREAD_EXIT: &str = "Exception in thread ";
/// The exceptions of C++, Java, JavaScript and Python that no fault explains.
const PROGRAMMING_ERRORS: [&str; 17] = [
    "AssertionError",
    "AttributeError",
    "ClassCastException",
    "ConcurrentModificationException",
    "IndexError",
    "IndexOutOfBoundsException",
    "KeyError",
    "NameError",
    "NullPointerException",
    "ReferenceError",
    "TypeError",
    "UnboundLocalError",
    "ZeroDivisionError",
    "std::bad_function_call",
    "std::bad_optional_access",
    "std::bad_variant_access",
    "std::out_of_range",
];

/// Whether `log` begins with the end of a thread that a fault may have caused. Many servers let the thread of a broken connection die.
#[must_use]
pub fn is_tolerable_thread_exit(log: &str) -> bool {
    if !log.starts_with(THREAD_EXIT) {
        return false;
    }
    let LoggedError::Trace { cause, .. } = LoggedError::at_start_of(log) else { return true };
    !is_programming_error(&cause)
}

/// Whether the [cause](crate::Crash::cause) of a stack trace is an exception that no fault explains.
#[must_use]
pub fn is_programming_error(cause: &str) -> bool {
    let exception = cause.split(' ').next().unwrap_or_default().trim_end_matches(':');
    PROGRAMMING_ERRORS.iter().any(|error| exception.ends_with(error))
}

/// What a line of a log reports.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum LoggedError {
    /// The line begins a stack trace or is a failed assertion.
    Trace {
        /// The same as [`Crash::cause`](crate::Crash::cause) if the process had died of it.
        cause: String,
        /// See [`Crash::fingerprint`](crate::Crash::fingerprint).
        fingerprint: Option<String>,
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
        // Python names the thread in a line of its own.
        let max_start = usize::from(log.starts_with(THREAD_EXIT));
        match find_traces(&lines).first().filter(|trace| trace.lines.start <= max_start) {
            Some(trace) => {
                let cause = trace.to_string();
                let fingerprint = Some(fingerprint::of_trace(trace, &[], &[])).filter(|it| *it != cause);
                Self::Trace { cause, fingerprint, is_consequence: trace.is_consequence }
            }
            None => Self::Message(lines.first().map(|line| message_of(line)).unwrap_or_default()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_thread_may_die_of_a_broken_connection_but_not_of_a_bug() {
        let python = "Exception in thread T:\nTraceback (most recent call last):\n  File \"kv.py\", line 3, in run\n    f()\nERROR: x\n";
        let java = "Exception in thread \"T\" java.lang.ERROR: x\n\tat Kv.run(Kv.java:3)\n";
        for (log, tolerable, bug) in
            [(python, "ConnectionResetError", "KeyError"), (java, "RuntimeException", "NullPointerException")]
        {
            assert!(is_tolerable_thread_exit(&log.replace("ERROR", tolerable)));
            assert!(!is_tolerable_thread_exit(&log.replace("ERROR", bug)));
        }
        assert!(!is_tolerable_thread_exit("panic: full\n"));
    }
}
