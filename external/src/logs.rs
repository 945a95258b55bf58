//! Lines in the logs of servers that show a bug, such as a panic.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read};
use std::path::Path;

use rashomon_history::shortened;

/// The longest part of a line that is searched, in bytes. Servers are under test and may write without an end.
const LINE_BYTES_MAX: u64 = 64 << 10;
/// Matches that are returned for one log.
const MATCHES_MAX: usize = 20;

/// What Go, Rust, C, C++ and many servers write before they crash, and what race detectors write.
const PATTERNS: [&str; 9] = [
    "panic:",
    "panicked at",
    "fatal error:",
    "FATAL",
    "DATA RACE",
    "data race",
    "AddressSanitizer",
    "Assertion `",
    "Segmentation fault",
];

/// A line that contains one of the texts.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LogMatch {
    /// The number of the line, from 1.
    pub line: u64,
    /// The beginning of the line.
    pub text: String,
}

/// The texts that fail a run by default.
#[must_use]
pub fn default_patterns() -> Vec<String> {
    PATTERNS.map(str::to_owned).into()
}

/// Finds the lines in the first `size` bytes of a log that contain one of the texts: the first ones, if there are many.
///
/// # Errors
/// The file can't be read.
pub fn scan(log: &Path, size: u64, patterns: &[String]) -> io::Result<Vec<LogMatch>> {
    let mut log = BufReader::new(File::open(log)?.take(size));
    let (mut matches, mut bytes, mut line) = (Vec::new(), Vec::new(), 0);
    while matches.len() < MATCHES_MAX {
        bytes.clear();
        if log.by_ref().take(LINE_BYTES_MAX).read_until(b'\n', &mut bytes)? == 0 {
            break;
        }
        line += 1;
        let text = String::from_utf8_lossy(&bytes);
        if patterns.iter().any(|pattern| text.contains(pattern.as_str())) {
            matches.push(LogMatch { line, text: shortened(text.trim_end(), 500) });
        }
        if !bytes.ends_with(b"\n") {
            log.skip_until(b'\n')?;
        }
    }
    Ok(matches)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_that_show_a_bug_are_found_with_their_numbers() {
        let folder = tempfile::tempdir().unwrap();
        let log = folder.path().join("node.log");
        let long = "x".repeat(300_000);
        std::fs::write(&log, format!("started\n{long}panic: too late\npanic: boom\n\nWARNING: DATA RACE\nno panic"))
            .unwrap();
        let found = scan(&log, u64::MAX, &default_patterns()).unwrap();
        let expected = [(3, "panic: boom"), (5, "WARNING: DATA RACE")];
        assert_eq!(found, expected.map(|(line, text)| LogMatch { line, text: text.into() }));
        assert_eq!(scan(&log, u64::MAX, &[]).unwrap(), []);
        assert!(scan(&folder.path().join("none"), u64::MAX, &[]).is_err());
    }
}
