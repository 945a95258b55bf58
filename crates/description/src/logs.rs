//! Lines in the logs of servers that show a bug, such as a panic.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom};
use std::ops::Range;
use std::path::Path;

use rashomon_command::masked;
use rashomon_crash::Defect;
use rashomon_history::shortened;

/// The longest part of a line that is searched, in bytes. Servers are under test and may write without an end.
const LINE_BYTES_MAX: u64 = 64 << 10;
/// Matches that are returned for one log.
const MATCHES_MAX: usize = 40;
/// After this many matches, only lines with new words count. Otherwise a frequent error would hide all later ones.
const REPEATED_MATCHES_MAX: usize = 20;
/// How many matches in the skipped bytes of one log are examined for defects, and how many bytes of each.
const EXAMINED_MAX: usize = 1000;
const REPORT_BYTES_MAX: u64 = 8 << 10;

/// What runtimes, sanitizers and PostgreSQL write when a program crashes. Log levels such as FATAL are no crashes: servers also
/// use them for rejected connections.
const PATTERNS: [&str; 16] = [
    "^panic: ",
    "^fatal error: ",
    "http: panic serving ",
    "^WARNING: DATA RACE",
    "^Exception in thread ",
    "^Fatal Python error: ",
    "^# A fatal error has been detected by the Java Runtime",
    "' panicked at ",
    ") panicked at ",
    "ERROR: AddressSanitizer: ",
    "WARNING: ThreadSanitizer: ",
    "WARNING: MemorySanitizer: ",
    "ERROR: LeakSanitizer: ",
    UNDEFINED_BEHAVIOR,
    ": Assertion `",
    " PANIC:  ",
];
/// It only counts after a position such as `kv.c:3:5`. Go has the same words for panics from which a server recovers.
const UNDEFINED_BEHAVIOR: &str = ": runtime error: ";

/// A line that contains one of the texts.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LogMatch {
    /// The number of the line, from 1.
    pub line: u64,
    /// The number of bytes before the line.
    pub offset: u64,
    /// The beginning of the line.
    pub text: String,
}

/// The texts that fail a run by default.
#[must_use]
pub fn default_patterns() -> Vec<String> {
    PATTERNS.map(str::to_owned).into()
}

/// Finds the lines in the first `size` bytes of a log that contain one of the texts: the first ones, if there are many. A text that
/// begins with `^` must be at the beginning of the line. Lines that begin in a range of `skipped` bytes only count if they
/// report a [`Defect`] that no fault explains.
///
/// # Errors
/// The file can't be read.
pub fn scan(log: &Path, size: u64, skipped: &[Range<u64>], patterns: &[String]) -> io::Result<Vec<LogMatch>> {
    scan_with(log, size, skipped, patterns, |_| false)
}

/// Like [`scan`]. A repeated line also counts if `is_new_error` says so: errors with the same first line may differ in their frames.
///
/// # Errors
/// The file can't be read.
pub fn scan_with(
    log: &Path,
    size: u64,
    skipped: &[Range<u64>],
    patterns: &[String],
    mut is_new_error: impl FnMut(&LogMatch) -> bool,
) -> io::Result<Vec<LogMatch>> {
    let mut reports = File::open(log)?;
    let mut examined = 0;
    let mut log = BufReader::new(File::open(log)?.take(size));
    let mut matches = Vec::new();
    let mut bytes = Vec::new();
    let mut line = 0;
    while matches.len() < MATCHES_MAX {
        bytes.clear();
        let at = size - log.get_ref().limit() - log.buffer().len() as u64;
        if log.by_ref().take(LINE_BYTES_MAX).read_until(b'\n', &mut bytes)? == 0 {
            break;
        }
        line += 1;
        let text = String::from_utf8_lossy(&bytes);
        let mut counts = patterns.iter().any(|pattern| is_match(&text, pattern));
        if counts && skipped.iter().any(|range| range.contains(&at)) {
            examined += 1;
            counts = examined <= EXAMINED_MAX && reports_defect(&mut reports, at)?;
        }
        if counts {
            let text = shortened(masked(text.trim_end()), 500);
            let found = LogMatch { line, offset: at, text };
            let is_repeated = |earlier: &LogMatch| words(&earlier.text).eq(words(&found.text));
            if is_new_error(&found) || matches.len() < REPEATED_MATCHES_MAX || !matches.iter().any(is_repeated) {
                matches.push(found);
            }
        }
        if !bytes.ends_with(b"\n") {
            log.skip_until(b'\n')?;
        }
    }
    Ok(matches)
}

fn reports_defect(log: &mut File, offset: u64) -> io::Result<bool> {
    log.seek(SeekFrom::Start(offset))?;
    let mut report = Vec::new();
    log.take(REPORT_BYTES_MAX).read_to_end(&mut report)?;
    let defect = Defect::at_start_of(&String::from_utf8_lossy(&report));
    Ok(defect.is_some_and(|defect| defect != Defect::BusError))
}

fn is_match(line: &str, pattern: &str) -> bool {
    if pattern == UNDEFINED_BEHAVIOR {
        return line.split_once(pattern).is_some_and(|(start, _)| is_source_position(start));
    }
    pattern.strip_prefix('^').map_or_else(|| line.contains(pattern), |start| line.starts_with(start))
}

fn is_source_position(text: &str) -> bool {
    let [file, line, column] = Vec::from_iter(text.split(':'))[..] else { return false };
    file.contains('.') && !file.contains(' ') && line.parse::<u32>().is_ok() && column.parse::<u32>().is_ok()
}

/// The words of a line that are no numbers or ids.
fn words(line: &str) -> impl Iterator<Item = &str> {
    line.split_whitespace().filter(|word| !word.contains(|letter: char| letter.is_ascii_digit()))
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
        let found = scan(&log, u64::MAX, &[], &default_patterns()).unwrap();
        let expected = [(3, 300_024, "panic: boom"), (5, 300_037, "WARNING: DATA RACE")];
        assert_eq!(found, expected.map(|(line, offset, text)| LogMatch { line, offset, text: text.into() }));
        assert_eq!(scan(&log, u64::MAX, &[0..5, 100..300_030], &default_patterns()).unwrap(), found[1..]);
        assert_eq!(scan(&log, u64::MAX, &[], &[]).unwrap(), []);
        assert!(scan(&folder.path().join("none"), u64::MAX, &[], &[]).is_err());
    }

    #[test]
    fn a_fault_excuses_a_panic_but_no_defect() {
        let log = tempfile::NamedTempFile::new().unwrap();
        let stack = "goroutine 8 [running]:\nmain.add(0x11)\n\t/src/kv.go:31 +0x1d\n";
        let lines = [
            format!("panic: no space left on device\n\n{stack}"),
            format!("fatal error: fault\n[signal SIGBUS: bus error code=0x2]\n\n{stack}"),
            format!(
                "2026/01/01 10:00:00 http: panic serving 10.0.0.1:4711: runtime error: index out of range\n{stack}"
            ),
            "src/kv.c:3:5: runtime error: division by zero\n".into(),
        ];
        std::fs::write(&log, lines.concat()).unwrap();
        let found = scan(log.path(), u64::MAX, &[0..10, 10..u64::MAX], &default_patterns()).unwrap();
        assert_eq!(Vec::from_iter(found.iter().map(|found| found.line)), [12, 16]);
    }

    #[test]
    fn a_frequent_error_does_not_hide_a_later_one() {
        let log = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&log, "panic: frequent\n".repeat(100) + "panic: rare\n").unwrap();
        let found = scan(log.path(), u64::MAX, &[], &default_patterns()).unwrap();
        assert_eq!(found.last().unwrap().text, "panic: rare");
    }

    #[test]
    fn the_default_patterns_match_crashes_and_no_log_levels() {
        let crashes = [
            "thread 'main' panicked at src/main.rs:2:5:",
            "thread 'main' (4711) panicked at src/main.rs:2:5:",
            "fatal error: concurrent map writes",
            "2026/01/01 10:00:00 http: panic serving 10.0.0.1:4711: assignment to entry in nil map",
            "server: db.c:7: put: Assertion `size > 0' failed.",
            "==7==ERROR: AddressSanitizer: heap-use-after-free",
            "==7==WARNING: MemorySanitizer: use-of-uninitialized-value",
            "==7==ERROR: LeakSanitizer: detected memory leaks",
            "src/kv.c:3:5: runtime error: division by zero",
            "2026-01-01 10:00:00.000 UTC [7] PANIC:  could not locate a valid checkpoint record",
        ];
        let harmless = [
            "2026-01-01 10:00:00.000 UTC [7] FATAL:  the database system is starting up",
            "log levels: DEBUG INFO WARN ERROR FATAL PANIC",
            "config on_panic: abort",
            "http: TLS handshake error from 10.0.0.1:4711: EOF",
            "non-fatal error: connection reset",
            "built with AddressSanitizer, and without data race detection",
            "installing a handler for Segmentation fault",
            "==7==LeakSanitizer has encountered a fatal error.",
            "kv.go:12: recovered: runtime error: index out of range [1] with length 1",
            "10:00:00: runtime error: the script of a client failed",
        ];
        let log = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&log, [harmless, crashes].concat().join("\n")).unwrap();
        let found = scan(log.path(), u64::MAX, &[], &default_patterns()).unwrap();
        assert_eq!(found.iter().map(|found| found.text.as_str()).collect::<Vec<_>>(), crashes);
    }
}
