//! What the tests of all crates share: the list of tests that could not run, seeds, and the paths of test data.
//!
//! A test that lacks something on this machine calls [`not_run`] before it returns. `make test` ends with the list of
//! these tests, and `.ci/run` fails if there are any.

use std::env;
use std::fmt::Display;
use std::fs::OpenOptions;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

const REPOSITORY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");

/// Records that the current test, or a part of it, can't run on this machine.
///
/// Appends one line to the file in `RASHOMON_NOT_RUN`. Without that variable, the line goes to the standard error.
///
/// # Panics
/// If the line can't be written: the test would pass silently.
pub fn not_run(reason: impl Display) {
    let reason = reason.to_string().split_whitespace().collect::<Vec<_>>().join(" ");
    // The test harness names each thread after its test.
    let line = format!("{}: {reason}\n", std::thread::current().name().unwrap_or("a thread of a test"));
    let written = match env::var_os("RASHOMON_NOT_RUN") {
        Some(list) => {
            OpenOptions::new().create(true).append(true).open(list).and_then(|mut list| list.write_all(line.as_bytes()))
        }
        // The test harness hides what a passing test prints with `eprintln!`.
        None => io::stderr().write_all(format!("not run: {line}").as_bytes()),
    };
    written.expect("the list of tests that did not run is writable");
}

/// The value, or `None` after recording the error with [`not_run`].
pub fn or_not_run<T>(prerequisite: Result<T, impl Display>) -> Option<T> {
    prerequisite.map_err(not_run).ok()
}

/// A seed for a run in virtual time: this one plus `RASHOMON_SEED_SHIFT` (default: 0).
///
/// On another machine, a seed gives another run, because programs and libraries differ. So a test must pass with every shift.
///
/// # Panics
/// If the variable is not a number.
#[must_use]
pub fn shifted_seed(seed: u64) -> u64 {
    let shift = env::var("RASHOMON_SEED_SHIFT").map_or(Ok(0), |shift| shift.parse());
    seed + shift.expect("RASHOMON_SEED_SHIFT is a number")
}

/// The path of a file or folder in `tests/histories`.
#[must_use]
pub fn histories(path: &str) -> PathBuf {
    Path::new(REPOSITORY).join("tests/histories").join(path)
}

/// The path of a file or folder of other people's data, which `tests/histories/README.md` describes. If it is missing,
/// records that with [`not_run`].
#[must_use]
pub fn external_data(path: &str) -> Option<PathBuf> {
    let root = env::var_os("RASHOMON_DATA").map_or_else(|| Path::new(REPOSITORY).join("../shared/data"), PathBuf::from);
    let found = Some(root.join(path)).filter(|found| found.exists());
    or_not_run(found.ok_or(format!("{path} is not in RASHOMON_DATA or ../shared/data; see tests/histories/README.md")))
}
