//! Runs a test command once, and finds out how it has failed.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::{Command, ExitStatus, Stdio};
use std::time::Duration;

use rashomon_command::{Guard, ObservedChild, masked};
use rashomon_crash::mentions_io_error;
use rashomon_description::EXIT_CODES_OF_IO;
use rashomon_history::shortened;
use rashomon_plan::TestCommand;
use tokio::time::{Instant, sleep};

use crate::clients::Stop;

/// The first and the longest interval between two checks for an exit.
const MIN_POLL: Duration = Duration::from_millis(1);
const MAX_POLL: Duration = Duration::from_millis(50);
/// So much of the end of the output is kept.
const KEPT_OUTPUT_BYTES: u64 = 32 << 10;
/// The file is emptied at this size, so that a flood does not fill the disk.
const MAX_OUTPUT_BYTES: u64 = 64 << 20;
const MAX_LINE_CHARS: usize = 200;
const QUOTED_LINES: usize = 10;
/// The codes of a shell for a program that can't be run.
const CODES_OF_SHELL: [i32; 2] = [126, 127];
/// pytest was interrupted, had an error of its own, got wrong arguments, or found no tests.
const CODES_OF_PYTEST: [i32; 4] = [2, 3, 4, 5];
/// Python, Go, Java, Node.js and Cargo print these if they can't load or build a program.
const LOAD_ERRORS: [&str; 10] = [
    "No module named",
    "ImportError: ",
    "NameError: ",
    ": can't open file ",
    "SyntaxError: invalid syntax",
    "[build failed]",
    "[setup failed]",
    "Could not find or load main class",
    "Cannot find module",
    "error: could not compile",
];
const NO_TESTS_OF_GO: &str = "no tests to run";
/// pytest, Go and unittest put these before the name of a test.
const FAILED_TEST_PREFIXES: [&str; 3] = ["FAILED ", "--- FAIL: ", "FAIL: "];

/// A command that has ended.
#[derive(Clone)]
pub(super) struct Execution {
    pub(super) ending: Ending,
    /// The end of its standard output and standard error, without secrets.
    pub(super) output: String,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Ending {
    Exited(ExitStatus),
    /// It was killed at its time limit, or after Ctrl-C.
    Timeout,
    NotStarted,
}

impl Execution {
    /// Kills the processes of the command when it has ended. `folder` gets a temporary file.
    pub(super) async fn of(mut command: Command, folder: &Path, timeout: Duration, stop: &Stop) -> io::Result<Self> {
        let output = tempfile::Builder::new().prefix(".output").append(true).tempfile_in(folder)?.into_file();
        command.stdin(Stdio::null()).stdout(output.try_clone()?).stderr(output.try_clone()?);
        let _group = Guard::new(&mut command)?;
        let mut child = match ObservedChild::spawn(command) {
            Ok(child) => child,
            Err(error) => return Ok(Self { ending: Ending::NotStarted, output: error.to_string() }),
        };
        let deadline = Instant::now() + timeout;
        let mut interval = MIN_POLL;
        let ending = loop {
            if let Some(status) = child.try_wait()? {
                break Ending::Exited(status);
            }
            if Instant::now() >= deadline || stop.is_requested() {
                // It may have just ended.
                let _ = child.kill();
                break Ending::Timeout;
            }
            if output.metadata()?.len() > MAX_OUTPUT_BYTES {
                output.set_len(0)?;
            }
            sleep(interval).await;
            interval = MAX_POLL.min(2 * interval);
        };
        Ok(Self { ending, output: end_of(&output)? })
    }

    pub(super) fn has_succeeded(&self) -> bool {
        self.has_code(&[0]) && !self.has_skipped_all_tests()
    }

    /// pytest and Go exit with 0 although they have tested nothing.
    fn has_skipped_all_tests(&self) -> bool {
        let mut lines = self.output.lines().filter(|line| !line.trim().is_empty());
        let summary = lines.clone().next_back().unwrap_or_default().trim_start_matches(['=', ' ']);
        // pytest lists the failed and the passed tests before the skipped ones: `2 skipped in 0.01s`.
        let after_count = summary.trim_start_matches(|character: char| character.is_ascii_digit());
        let of_pytest = after_count.starts_with(" skipped") && after_count.contains(" in ");
        let is_passed_package = |line: &str| line.starts_with("ok ") && !line.contains(NO_TESTS_OF_GO);
        let of_go = self.output.contains(NO_TESTS_OF_GO) && !lines.any(is_passed_package);
        self.has_code(&[0]) && (of_pytest || of_go)
    }

    /// Whether it had no chance to finish its work: a time limit, a fault or the machine has ended it.
    pub(super) fn was_killed(&self) -> bool {
        match self.ending {
            Ending::Exited(status) => status.signal() == Some(nix::libc::SIGKILL),
            Ending::Timeout => true,
            Ending::NotStarted => false,
        }
    }

    /// Whether the program could not be run at all, which says nothing about the system.
    pub(super) fn is_broken(&self, test: &TestCommand) -> bool {
        let is_pytest = test.argv.iter().any(|word| word.ends_with("pytest"));
        let mut errors = self.output.lines().filter(|line| !line.to_lowercase().contains("warn"));
        let has_load_error =
            !self.has_succeeded() && errors.any(|line| LOAD_ERRORS.iter().any(|error| line.contains(error)));
        self.ending == Ending::NotStarted
            || self.has_code(&CODES_OF_SHELL)
            || (is_pytest && self.has_code(&CODES_OF_PYTEST))
            || has_load_error
            || self.has_skipped_all_tests()
    }

    pub(super) fn may_be_io_error(&self) -> bool {
        self.has_code(&EXIT_CODES_OF_IO) || mentions_io_error(&self.output)
    }

    /// The first test of a suite that has failed, without its parameters.
    pub(super) fn failed_test(&self) -> Option<&str> {
        let mut lines = self.output.lines();
        let rest = lines.find_map(|line| FAILED_TEST_PREFIXES.iter().find_map(|prefix| line.strip_prefix(prefix)))?;
        rest.split([' ', '[']).next().filter(|name| name.to_lowercase().contains("test"))
    }

    /// How it ended, and its error, in one line.
    pub(super) fn describe(&self) -> String {
        let ending = match self.ending {
            Ending::Exited(_) if self.has_skipped_all_tests() => "no test ran".into(),
            Ending::Exited(status) => status.to_string(),
            Ending::Timeout => return "timeout; see --operation-deadline".into(),
            Ending::NotStarted => "it can't be started".into(),
        };
        match self.error_line() {
            "" => ending,
            line => format!("{} ({ending})", shortened(line, MAX_LINE_CHARS)),
        }
    }

    /// The last lines of the output, each after a line break.
    pub(super) fn quote(&self) -> String {
        let lines = Vec::from_iter(self.output.lines().filter(|line| !line.trim().is_empty()));
        let last = &lines[lines.len().saturating_sub(QUOTED_LINES)..];
        last.iter().map(|line| format!("\n| {}", shortened(line, MAX_LINE_CHARS))).collect()
    }

    /// pytest and Go end with a summary, and others with their error.
    fn error_line(&self) -> &str {
        let lines = || self.output.lines().map(str::trim);
        let of_pytest = lines().find_map(|line| line.strip_prefix("E  "));
        let of_go = || lines().rfind(|line| line.contains("_test.go:"));
        of_pytest.or_else(of_go).or_else(|| lines().rfind(|line| !line.is_empty())).unwrap_or_default().trim()
    }

    fn has_code(&self, codes: &[i32]) -> bool {
        matches!(self.ending, Ending::Exited(status) if status.code().is_some_and(|code| codes.contains(&code)))
    }
}

fn end_of(mut output: &File) -> io::Result<String> {
    output.seek(SeekFrom::Start(output.metadata()?.len().saturating_sub(KEPT_OUTPUT_BYTES)))?;
    let mut end = Vec::new();
    output.take(KEPT_OUTPUT_BYTES).read_to_end(&mut end)?;
    Ok(masked(&String::from_utf8_lossy(&end)).into())
}
