//! The signatures of crashes and of errors in logs. One bug gets one signature, however many checks notice it.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::path::Path;

use rashomon_command::masked;
use rashomon_crash::{Crash, LoggedError};
use rashomon_description::logs::LogMatch;
use rashomon_plan::CheckResult;
use rashomon_report::{KnownKind, Signature};

/// How much is read after an error in a log, to find its frames.
const MAX_TRACE_BYTES: u64 = 32 << 10;

pub(super) fn of_crash(cause: &str) -> Signature {
    Signature::new(format!("{}: {cause}", KnownKind::CRASH))
}

/// One signature for each match in the log of a node. `crashes` are those of this node.
pub(super) fn of_log_matches(log: &Path, matches: &[LogMatch], crashes: &[&Crash]) -> Vec<Signature> {
    let mut signatures: Vec<Signature> = Vec::new();
    for found in matches {
        let text = read_from(log, found.offset).unwrap_or_else(|_| found.text.clone());
        let line = text.lines().next().unwrap_or_default();
        if let Some(crash) = crashes.iter().find(|crash| crash.includes(line)) {
            signatures.push(of_crash(&crash.cause));
            continue;
        }
        signatures.push(match (LoggedError::at_start_of(&text), signatures.last()) {
            (LoggedError::Trace { is_consequence: true, .. }, Some(origin)) => origin.clone(),
            // Whether the process exits after a panic may depend on the thread, or on a kill that comes first.
            (LoggedError::Trace { cause, .. }, _) => of_crash(&cause),
            (LoggedError::Message(message), _) => Signature::new(format!("log: {message}")),
        });
    }
    signatures
}

/// The first panic in the logs. A server that has lost a thread to it may still run, but not work.
pub(super) fn logged_panic(log_check: &CheckResult) -> Option<Signature> {
    let prefix = of_crash("panic");
    let mut signatures = log_check.failures.iter().map(|failure| &failure.signature);
    signatures.find(|signature| signature.as_str().starts_with(prefix.as_str())).cloned()
}

fn read_from(log: &Path, offset: u64) -> io::Result<String> {
    let mut file = File::open(log)?;
    file.seek(SeekFrom::Start(offset))?;
    let mut bytes = Vec::new();
    file.take(MAX_TRACE_BYTES).read_to_end(&mut bytes)?;
    Ok(masked(&String::from_utf8_lossy(&bytes)).to_string())
}
