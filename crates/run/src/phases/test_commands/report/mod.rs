//! The results of the single tests of a command, from its JUnit files and its output.

mod junit;
mod output;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io;
use std::path::Path;

use rashomon_command::masked;
use rashomon_history::shortened;

use crate::results::no_links;

const MAX_NAME_CHARS: usize = 200;

#[derive(Clone, Default, Debug)]
pub(super) struct TestReport {
    /// The names of the tests.
    pub(super) passed: BTreeSet<String>,
    pub(super) skipped: BTreeSet<String>,
    /// Whether the runner may have stopped before its last test.
    pub(super) has_ended_early: bool,
    /// The failed tests that would be in `passed` after a fix. Headings only name failures.
    pub(super) listed_failures: BTreeSet<String>,
    /// Whether the runner also reports results from its cache as passed, as Go does.
    may_be_cached: bool,
    /// By the name of the test.
    pub(super) failures: BTreeMap<String, TestFailure>,
    /// Why a JUnit file could not be read. It may have listed a failure.
    pub(super) error: Option<String>,
}

#[derive(Clone, Default, Debug)]
pub(super) struct TestFailure {
    /// Empty if the format has none.
    pub(super) message: String,
    /// False for other errors, such as a missing module.
    pub(super) is_assertion: bool,
}

impl TestReport {
    /// `folder` has the JUnit files of one execution.
    pub(super) fn read(folder: &Path, output: &str, has_failed: bool) -> Self {
        let mut report = Self::default();
        report.error = report.add_files(folder).err().map(|error| error.to_string());
        report.add_tap(output);
        report.add_go_events(output);
        report.listed_failures = report.failures.keys().cloned().collect();
        report.add_bail_out(output);
        if has_failed || !report.failures.is_empty() {
            report.has_ended_early |= output.lines().any(output::is_abort_notice);
        }
        if has_failed {
            report.add_failure_headings(output);
            report.has_ended_early |= report.failures.len() == 1 && output::ends_with_failed_unittest(output);
        }
        report
    }

    /// Whether it proves that the command has tested something. If tests were skipped, they may be those that need a server.
    pub(super) fn is_evidence(&self) -> bool {
        let has_passed =
            !self.passed.is_empty() && self.skipped.is_empty() && self.failures.is_empty() && !self.may_be_cached;
        has_passed || self.failures.values().any(|failure| failure.is_assertion)
    }

    pub(super) fn has_skipped_all(&self) -> bool {
        !self.skipped.is_empty() && self.passed.is_empty() && self.failures.is_empty()
    }

    fn add_files(&mut self, folder: &Path) -> io::Result<()> {
        let mut paths = Vec::from_iter(fs::read_dir(folder)?.flatten().map(|entry| entry.path()));
        paths.retain(|path| path.extension().is_some_and(|extension| extension == "xml"));
        paths.sort();
        for path in paths {
            let xml = io::read_to_string(no_links::open_file(&path)?)?;
            self.add_junit(&xml).map_err(io::Error::other)?;
        }
        Ok(())
    }

    fn add_pass(&mut self, name: &str) {
        self.passed.insert(test_name(name));
    }

    fn add_skip(&mut self, name: &str) {
        self.skipped.insert(test_name(name));
    }

    fn add_failure(&mut self, name: &str, message: &str, is_assertion: bool) {
        let message = masked(message.lines().next().unwrap_or_default()).into();
        self.failures.entry(test_name(name)).or_insert(TestFailure { message, is_assertion });
    }
}

fn test_name(text: &str) -> String {
    shortened(masked(text.trim()), MAX_NAME_CHARS)
}

/// Whether a failure such as `KeyError: 'id'` begins with the class of an exception that is no assertion.
fn is_other_exception(message: &str) -> bool {
    let class = message.split([':', ' ']).next().unwrap_or_default();
    (class.ends_with("Error") || class.ends_with("Exception")) && !class.contains("Assert")
}
