//! The log of a server that forks for each connection, with Python's `socketserver`.
//!
//! After a pause, many children fail at once. Their tracebacks are mixed line by line, so they can't be parsed.

use std::sync::LazyLock;

use regex_lite::Regex;

use crate::normalize::regex;

/// The frame in which a child catches the exception, before it exits with 1.
const FRAME_OF_CHILD: &str = ", in process_request\n";
/// A server that does not fork catches it one frame further up, and goes on.
const FRAME_OF_SURVIVOR: &str = ", in _handle_request_noblock\n";

/// The last line of a traceback starts with the name of a class.
static EXCEPTION: LazyLock<Regex> = LazyLock::new(|| regex(r"^[\w.]*[A-Z][a-z]\w*(:|$)"));

/// The most recent exception that has ended the process of a connection. `None` for the logs of other servers.
#[must_use]
pub fn last_exception_of_forking_server(log: &str) -> Option<&str> {
    let has_failed_child =
        log.split_inclusive('\n').any(|line| line.ends_with(FRAME_OF_CHILD) && line.contains("socketserver.py"));
    if !has_failed_child || log.contains(FRAME_OF_SURVIVOR) {
        return None;
    }
    log.lines().rfind(|line| EXCEPTION.is_match(line))
}

#[cfg(test)]
mod tests {
    use super::*;

    const TWO_CHILDREN: &str = r#"Traceback (most recent call last):
  File "/usr/lib/python3.11/socketserver.py", line 624, in process_request
----------------------------------------
BrokenPipeError: [Errno 32] Broken pipe
Exception occurred during processing of request from ('10.77.0.1', 34906)
INFO: GET /s0
Traceback (most recent call last):
"#;

    #[test]
    fn the_last_complete_traceback_counts() {
        assert_eq!(last_exception_of_forking_server(TWO_CHILDREN), Some("BrokenPipeError: [Errno 32] Broken pipe"));
        let with_bug = format!("{TWO_CHILDREN}AssertionError\n");
        assert_eq!(last_exception_of_forking_server(&with_bug), Some("AssertionError"));
    }

    #[test]
    fn exceptions_that_a_server_survives_do_not_count() {
        let with_threads = TWO_CHILDREN.replace("process_request", "process_request_thread");
        assert_eq!(last_exception_of_forking_server(&with_threads), None);
        let without_fork = format!("  File \"socketserver.py\", line 317{FRAME_OF_SURVIVOR}{TWO_CHILDREN}");
        assert_eq!(last_exception_of_forking_server(&without_fork), None);
    }
}
