//! Why a test command has failed. A fault excuses a missing response, but no wrong one.

use rashomon_crash::{Crash, mentions_io_error, mentions_timeout, normalize};
use rashomon_description::EXIT_CODES_OF_IO;
use rashomon_supervisor::Responses;

use super::execution::{Ending, Execution};

/// One failed test, or the whole command if it names no tests.
pub(super) struct Failure {
    pub(super) test: Option<String>,
    /// One line, which may be empty.
    pub(super) message: String,
    pub(super) is_assertion: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum FailureCause {
    /// A timeout, a broken connection, or a server that reports that it can't serve the request.
    Unavailable,
    /// Every request got a response, and the test rejected one.
    WrongResponse,
    Unclear,
}

impl Failure {
    /// What distinguishes it from other failures of its command, in every run.
    pub(super) fn identity(&self) -> String {
        let Some(test) = &self.test else { return normalize(&self.message) };
        // Whether pytest prints this class depends on the compared values.
        let message = normalize(self.message.trim_start_matches("AssertionError: "));
        if message.is_empty() { test.clone() } else { format!("{test}: {message}") }
    }
}

impl Execution {
    /// Empty if it has not failed.
    pub(super) fn failures(&self) -> Vec<Failure> {
        let mut failures = Vec::from_iter(self.report.failures.iter().map(|(name, failure)| Failure {
            test: Some(name.clone()),
            message: failure.message.clone(),
            is_assertion: failure.is_assertion,
        }));
        if failures.is_empty() && self.has_failed() {
            failures.push(self.failure_of_command());
        }
        failures
    }

    pub(super) fn cause_of(&self, failure: &Failure) -> FailureCause {
        let error = if failure.message.is_empty() { &self.output } else { &failure.message };
        let error = &without_timeout_arguments(error);
        // Only the command understands the errors of other protocols than HTTP.
        let is_io_error = self.has_code(&EXIT_CODES_OF_IO) || mentions_io_error(error) || mentions_timeout(error);
        match self.responses {
            _ if self.was_killed() => FailureCause::Unavailable,
            // A test that polls for a result can time out although each request is served.
            Some(Responses::AllServed) if error.lines().any(reports_own_timeout) => FailureCause::Unavailable,
            Some(Responses::LastFailed) => FailureCause::Unavailable,
            Some(Responses::AllServed) => FailureCause::WrongResponse,
            _ if is_io_error => FailureCause::Unavailable,
            Some(Responses::AllReceived) => FailureCause::WrongResponse,
            Some(Responses::EarlierFailed) | None => FailureCause::Unclear,
        }
    }

    pub(super) fn wrong_responses(&self) -> Vec<Failure> {
        let mut failures = self.failures();
        failures.retain(|failure| self.cause_of(failure) == FailureCause::WrongResponse);
        failures
    }

    pub(super) fn found_system_unavailable(&self) -> bool {
        self.has_failed() && self.failures().iter().all(|failure| self.cause_of(failure) == FailureCause::Unavailable)
    }

    fn failure_of_command(&self) -> Failure {
        let last_line = self.output.lines().map(str::trim).rfind(|line| !line.is_empty()).unwrap_or_default();
        let mut failure = Failure { test: None, message: last_line.into(), is_assertion: false };
        if let Ending::Exited(status) = self.ending {
            let crash = Crash::find(&self.output, status.into());
            failure.is_assertion = crash.is_assertion();
            // Most runtimes print the frames last. Python ends with the error, and that line still has the values.
            if crash.has_trace && crash.error() != normalize(last_line) {
                failure.message = crash.error().into();
            }
        }
        failure
    }
}

/// An assertion may quote code such as `get(url, timeout=5)`.
fn without_timeout_arguments(error: &str) -> String {
    let words = error.split_inclusive(|letter: char| !letter.is_alphanumeric());
    words.filter(|word| !(word.ends_with('=') && mentions_timeout(word))).collect()
}

/// Whether the line mentions a timeout outside of asserted expressions, maps, identifiers and paths.
fn reports_own_timeout(line: &str) -> bool {
    let prose = line.split_whitespace().take_while(|word| *word != "assert" && !word.contains('{'));
    let words = Vec::from_iter(prose.filter(|word| word.ends_with("Error:") || !word.contains(['_', '/'])));
    mentions_timeout(&words.join(" "))
}
