//! The signatures and the causes of crashes and of errors in logs. One bug gets one signature, however many checks notice it.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::path::Path;

use rashomon_command::masked;
use rashomon_crash::{Crash, LoggedError};
use rashomon_description::logs::LogMatch;
use rashomon_verdict::{KnownKind, Signature};

/// How much is read after an error in a log, to find its frames.
const MAX_TRACE_BYTES: u64 = 32 << 10;
/// How many errors of one log are compared by their frames. Later ones are only compared by their first line.
const MAX_COMPARED_TRACES: usize = 1000;

/// A signature, and the [cause](rashomon_verdict::Failure::cause) if it is known.
type Names = (Signature, Option<Signature>);

pub(super) fn of_crash(crash: &Crash) -> Names {
    of_error(&crash.cause, crash.fingerprint.as_deref())
}

fn of_error(error: &str, fingerprint: Option<&str>) -> Names {
    let as_crash = |text| Signature::new(format!("{}: {text}", KnownKind::CRASH));
    (as_crash(error), fingerprint.map(as_crash))
}

/// One signature for each match in the log of a node. `crashes` are those of this node.
pub(super) fn of_log_matches(log: &Path, matches: &[LogMatch], crashes: &[&Crash]) -> Vec<Names> {
    let mut signatures: Vec<Names> = Vec::new();
    for found in matches {
        let text = read_from(log, found.offset).unwrap_or_else(|_| found.text.clone());
        let line = text.lines().next().unwrap_or_default();
        if let Some(crash) = crashes.iter().find(|crash| crash.includes(line)) {
            signatures.push(of_crash(crash));
            continue;
        }
        signatures.push(match (LoggedError::at_start_of(&text), signatures.last()) {
            (LoggedError::Trace { is_consequence: true, .. }, Some(origin)) => origin.clone(),
            // Whether the process exits after a panic may depend on the thread, or on a kill that comes first.
            (LoggedError::Trace { cause, fingerprint, .. }, _) => of_error(&cause, fingerprint.as_deref()),
            (LoggedError::Message(message), _) => (Signature::new(format!("log: {message}")), None),
        });
    }
    signatures
}

/// A function that accepts the first match with each stack trace.
pub(super) fn new_traces(log: &Path) -> impl FnMut(&LogMatch) -> bool {
    let mut causes = BTreeSet::new();
    let mut compared = 0;
    move |found| {
        compared += 1;
        if compared > MAX_COMPARED_TRACES {
            return false;
        }
        match LoggedError::at_start_of(&read_from(log, found.offset).unwrap_or_default()) {
            LoggedError::Trace { cause, fingerprint, .. } => causes.insert((cause, fingerprint)),
            LoggedError::Message(_) => false,
        }
    }
}

/// The log from this offset on, as far as a stack trace may reach.
pub(super) fn read_from(log: &Path, offset: u64) -> io::Result<String> {
    let mut file = File::open(log)?;
    file.seek(SeekFrom::Start(offset))?;
    let mut bytes = Vec::new();
    file.take(MAX_TRACE_BYTES).read_to_end(&mut bytes)?;
    Ok(masked(&String::from_utf8_lossy(&bytes)).to_string())
}
