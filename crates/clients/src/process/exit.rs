//! What it means if a client program exits during an operation: an I/O error, a failed assertion, or a bug of the program.

use std::process::ExitStatus;

use rashomon_command::masked;
use rashomon_crash::{Crash, Exit, is_programming_error, mentions_io_error};
use rashomon_history::ErrorCode::{ClientError, FailedAssertion};
use rashomon_history::Outcome;

use crate::outcome::short_reason;

/// Shell scripts may end silently: with curl's codes for failed connections and responses, with that of `timeout`, or by SIGPIPE.
pub const EXIT_CODES_OF_IO: [i32; 9] = [7, 18, 22, 28, 52, 55, 56, 124, 141];
/// Clients share their log. If it has one of these but no complete trace, the traces of several clients are mixed.
const TRACE_MARKS: [&str; 4] = ["Traceback (", "goroutine ", "\n    at ", "\n\tat "];
/// Most languages report these like errors of the network, but no fault touches the files of a client.
const FILE_ERRORS: [&str; 5] = ["no such file", "nosuchfile", "filenotfound", "is a directory", "not a directory"];

/// `reason` says that the program has exited, and `log` is the end of its standard error.
pub(super) fn outcome(reason: String, status: Option<ExitStatus>, log: &str) -> Outcome {
    let Some(status) = status else { return outcome_without_failure(reason, log) };
    let crash = Crash::find(&masked(log), status.into());
    // Node.js ends like this if a connection closes while it waits for a response. The log may have errors that it has handled.
    if status.success() && !is_programming_error(&crash.cause) {
        return outcome_without_failure(reason, log);
    }
    let is_mixed = !crash.has_trace && TRACE_MARKS.iter().any(|mark| log.contains(mark));
    let error = if crash.has_trace {
        crash.error().to_lowercase()
    } else if is_mixed {
        log.to_lowercase()
    } else {
        // The program has ended itself. It has survived the errors that it logged before.
        let last_line = log.lines().rfind(|line| !line.trim().is_empty()).unwrap_or_default();
        format!("{} {last_line}", crash.cause).to_lowercase()
    };
    let is_assertion = crash.is_assertion();
    let Crash { cause, has_trace, .. } = crash;
    let has_code_of_io = status.code().is_some_and(|code| EXIT_CODES_OF_IO.contains(&code));
    let is_file_error = FILE_ERRORS.iter().any(|text| error.contains(text));
    let reason = if !is_mixed && is_assertion && !is_in_python_library(log) {
        format!("{FailedAssertion}: {cause}")
    } else if (mentions_io_error(&error) && !is_file_error) || (has_code_of_io && !has_trace) {
        reason
    } else {
        format!("{ClientError}: {reason}: {cause}")
    };
    Outcome::Info(short_reason(reason))
}

/// The program has exited with 0, or is late. It may have printed a failed assertion instead of an answer, as with `catch(console.error)`.
pub(super) fn outcome_without_failure(reason: String, log: &str) -> Outcome {
    let crash = Crash::find(&masked(log), Exit::Code(0));
    if crash.has_trace && crash.is_assertion() && !is_in_python_library(log) {
        return Outcome::Info(short_reason(format!("{FailedAssertion}: {}", crash.cause)));
    }
    Outcome::Info(reason)
}

/// An assertion inside of a client library says nothing about the server.
fn is_in_python_library(log: &str) -> bool {
    let innermost_frame = log.lines().rfind(|line| line.trim_start().starts_with("File \""));
    innermost_frame.is_some_and(|frame| frame.contains("/lib/python") && !frame.contains("/unittest/"))
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::ExitStatusExt;

    use super::*;

    #[test]
    fn only_an_io_error_excuses_a_crash() {
        let python = |file: &str, error: &str| {
            format!("Traceback (most recent call last):\n  File \"{file}\", line 3, in <module>\n    run()\n{error}\n")
        };
        let rust = |message: &str| format!("thread 'main' panicked at src/main.rs:4:5:\n{message}\n");
        for (code, log, expected) in [
            (1, python("client.py", "AssertionError: no connection between order and payment"), Some(FailedAssertion)),
            (1, python("/usr/lib/python3/dist-packages/pika/channel.py", "AssertionError"), Some(ClientError)),
            (1, python("client.py", "KeyError: 'id'"), Some(ClientError)),
            (1, python("client.py", "redis.exceptions.ConnectionError: closed by server"), None),
            (101, rust("assertion `left == right` failed"), Some(FailedAssertion)),
            (101, rust("called `Result::unwrap()` on an `Err` value: Os { code: 111 }"), None),
            (1, "dial tcp: connection refused\n".into(), None),
            (1, "connection refused\norder 7 is missing\n".into(), Some(ClientError)),
            (1, "connection refused\nassertion failed: order 7 is missing\n".into(), Some(FailedAssertion)),
            (1, String::new(), Some(ClientError)),
            (7, String::new(), None),
            (101, rust("config: No such file or directory (os error 2)"), Some(ClientError)),
            (0, String::new(), None),
            (0, python("client.py", "KeyError: 'id'"), Some(ClientError)),
            (0, python("client.py", "RuntimeError: HTTP 503"), None),
            (0, python("client.py", "AssertionError: order 7 is missing"), Some(FailedAssertion)),
        ] {
            let outcome = outcome("exited".into(), Some(ExitStatus::from_raw(code << 8)), &log);
            assert_eq!(outcome.error_code(), expected, "{outcome:?}");
        }
    }
}
