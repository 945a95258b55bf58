//! Why a test command has failed. A fault excuses a missing response, but no wrong one.

use rashomon_clients::process::EXIT_CODES_OF_IO;
use rashomon_control::Responses;
use rashomon_core::counted;
use rashomon_crash::{Crash, mentions_io_error, mentions_timeout, normalize, quotes_io_error};

use super::execution::{Ending, Execution};

/// The exit codes after failed tests: of most runners, of make, and of Cargo.
const CODES_OF_RUNNERS: [i32; 3] = [1, 2, 101];
/// The words of the messages that test frameworks make up, such as `assertion left == right failed`.
const GENERIC_WORDS: &str = "a an assert assertion be but called deep differ equal err error expected failed false found in is left \
    lists none not on option result right strictly to trace true unwrap value values was";

/// One failed test, or the whole command if it names no tests.
#[derive(Default)]
pub(super) struct Failure {
    pub(super) test: Option<String>,
    /// One line, which may be empty.
    pub(super) message: String,
    pub(super) is_assertion: bool,
    /// These two are as in [`TestFailure`](super::report::TestFailure).
    source: String,
    other_messages: usize,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum FailureCause {
    /// A timeout, a broken connection, or a server that reports that it can't serve the request.
    Unavailable,
    /// Every request got a response, and the test rejected one.
    WrongResponse,
    /// An assertion has failed, and has a word such as `connection`. That may be an I/O error, or just a name.
    Ambiguous,
    Unclear,
}

impl Failure {
    /// What distinguishes it from other failures of its command, in every run.
    pub(super) fn identity(&self) -> String {
        let Some(test) = &self.test else { return normalize(&self.message) };
        // Whether pytest prints this class depends on the compared values.
        let mut message = normalize(self.message.trim_start_matches("AssertionError: "));
        if is_generic(&message) && !self.source.is_empty() {
            message = format!("{message} at {}", self.source).trim_start().into();
        }
        if self.other_messages > 0 {
            message += &format!(" (after {})", counted(self.other_messages, "other message"));
        }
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
            source: failure.source.clone(),
            other_messages: failure.other_messages,
        }));
        // After the failed tests, the runner may have crashed, or a script may have checked something else.
        let is_explained = !failures.is_empty() && (self.has_code(&[0]) || self.has_code(&CODES_OF_RUNNERS));
        if self.has_failed() && !is_explained {
            failures.push(self.failure_of_command());
        }
        failures
    }

    pub(super) fn cause_of(&self, failure: &Failure) -> FailureCause {
        let error = if failure.message.is_empty() { &self.output } else { &failure.message };
        let error = &without_timeout_arguments(error);
        // Only the command understands the errors of other protocols than HTTP.
        let is_certain = self.has_code(&EXIT_CODES_OF_IO) || quotes_io_error(error);
        let is_io_error = is_certain || mentions_io_error(error) || mentions_timeout(error);
        let is_ambiguous = is_io_error && !is_certain && failure.is_assertion;
        match self.responses {
            _ if self.was_killed() => FailureCause::Unavailable,
            // A test that polls for a result can time out although each request is served.
            Some(Responses::AllServed) if error.lines().any(reports_own_timeout) => FailureCause::Unavailable,
            Some(Responses::LastFailed) => FailureCause::Unavailable,
            Some(Responses::AllServed) => FailureCause::WrongResponse,
            Some(Responses::AllReceived) | None if is_ambiguous => FailureCause::Ambiguous,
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

    pub(super) fn has_ambiguous_failure(&self) -> bool {
        self.failures().iter().any(|failure| self.cause_of(failure) == FailureCause::Ambiguous)
    }

    pub(super) fn found_system_unavailable(&self) -> bool {
        self.has_failed() && self.failures().iter().all(|failure| self.cause_of(failure) == FailureCause::Unavailable)
    }

    fn failure_of_command(&self) -> Failure {
        let last_line = self.output.lines().map(str::trim).rfind(|line| !line.is_empty()).unwrap_or_default();
        let mut failure = Failure { message: last_line.into(), ..Failure::default() };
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

/// Whether any other assertion of the same test could have this message.
fn is_generic(message: &str) -> bool {
    let mut words = message.split(|letter: char| !letter.is_alphabetic()).filter(|word| !word.is_empty());
    words.all(|word| GENERIC_WORDS.split(' ').any(|generic| generic.eq_ignore_ascii_case(word)))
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
