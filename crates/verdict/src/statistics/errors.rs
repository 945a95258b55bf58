//! The most frequent errors of a run.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use rashomon_history::{Operation, Outcome};
use serde::{Deserialize, Serialize};

use crate::describe::{clip, count};

/// How often operations ended with the same kind of error.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct ErrorCount {
    /// The error, shortened if it is long. If the texts differ in their values, this is the most frequent one.
    pub error: String,
    /// The number of operations.
    pub count: u64,
    /// The number of different texts.
    #[serde(default = "one")]
    pub texts: u64,
}

impl ErrorCount {
    /// The end of a line about the error: ` (one of 12 similar texts)`, or nothing.
    pub fn similar(&self) -> String {
        if self.texts > 1 { format!(" (one of {} similar texts)", count(self.texts)) } else { String::new() }
    }
}

/// The number of errors that are listed.
const ERRORS_MAX: usize = 5;
const ERROR_CHARS: usize = 200;

/// A number after one of these words says what kind of error it is: `HTTP 409`.
const CODES: [&str; 5] = ["http", "status", "code", "error", "errno"];

fn one() -> u64 {
    1
}

/// The most frequent errors. Errors that only differ in values, such as keys and ports, are counted together.
#[must_use]
pub fn most_frequent_errors<'a>(operations: impl IntoIterator<Item = &'a Operation>) -> Vec<ErrorCount> {
    let mut counts: BTreeMap<&str, u64> = BTreeMap::new();
    for operation in operations {
        if let Outcome::Fail(error) | Outcome::Info(error) = &operation.outcome {
            *counts.entry(error).or_default() += 1;
        }
    }
    most_frequent(counts)
}

/// The same, from the number of operations for each text.
pub(super) fn most_frequent(mut counts: BTreeMap<&str, u64>) -> Vec<ErrorCount> {
    counts.remove("");
    let mut texts: Vec<(&str, u64)> = counts.into_iter().collect();
    texts.sort_by_key(|(_, times)| Reverse(*times));
    let mut kinds: BTreeMap<String, ErrorCount> = BTreeMap::new();
    for (error, times) in texts {
        let first = || ErrorCount { error: clip(error, ERROR_CHARS).into_owned(), ..ErrorCount::default() };
        let kind = kinds.entry(without_values(error)).or_insert_with(first);
        kind.count += times;
        kind.texts += 1;
    }
    let mut errors: Vec<ErrorCount> = kinds.into_values().collect();
    errors.sort_by_key(|error| Reverse(error.count));
    errors.truncate(ERRORS_MAX);
    errors
}

/// The error with a mark in place of each word that contains a digit.
pub(super) fn without_values(error: &str) -> String {
    let is_separator = |c: char| !c.is_alphanumeric();
    let mut kind = String::with_capacity(error.len());
    let mut before = "";
    for piece in error.split_inclusive(is_separator) {
        let word = piece.trim_end_matches(is_separator);
        let is_code = CODES.iter().any(|name| name.eq_ignore_ascii_case(before));
        if is_code || !word.contains(|c: char| c.is_ascii_digit()) {
            kind.push_str(piece);
        } else {
            kind.push('#');
            kind.push_str(&piece[word.len()..]);
        }
        if !word.is_empty() {
            before = word;
        }
    }
    kind
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{MS, TestHistory};

    #[test]
    fn errors_that_differ_in_values_are_counted_together() {
        let mut history = TestHistory::default();
        let errors = [
            "HTTP 409: 219",
            "HTTP 409: 220",
            "HTTP 409: 220",
            "HTTP 503: 7",
            "r12 is locked by c0-3",
            "r9 is locked by c1-4",
        ];
        for (index, error) in (1..).zip(errors) {
            history.fail(0, "n1", index * 10 * MS..index * 10 * MS + MS, ["write", "x", "1"], error);
        }
        let history = history.build();
        let errors = most_frequent_errors(history.operations());
        let found: Vec<(&str, u64, u64)> =
            errors.iter().map(|error| (error.error.as_str(), error.count, error.texts)).collect();
        assert_eq!(found, [("HTTP 409: 220", 3, 2), ("r12 is locked by c0-3", 2, 2), ("HTTP 503: 7", 1, 1)]);
    }
}
