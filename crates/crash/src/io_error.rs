//! Recognizes the errors that a program gets if another one is down or cut off.

use std::sync::LazyLock;

use regex_lite::Regex;

use crate::normalize::regex;

/// Parts of the names and messages of I/O errors in common languages and libraries, in lower case.
const IO_ERRORS: [&str; 20] = [
    "broken pipe",
    "connect",
    "deadline",
    "econn",
    "eof",
    "epipe",
    "fetch failed",
    "httperror",
    "incompleteread",
    "ioexception",
    "operationalerror",
    "os error",
    "os {",
    "oserror",
    "socket",
    "timed out",
    "timeout",
    "unavailable",
    "unreach",
    "urlerror",
];

/// Whether the text names a failed connection, a timeout or a similar error.
#[must_use]
pub fn mentions_io_error(text: &str) -> bool {
    let text = text.to_lowercase();
    IO_ERRORS.iter().any(|error| text.contains(error))
}

/// The phrases with which systems and libraries report I/O errors. Unlike [`IO_ERRORS`], they are no names of variables.
static IO_ERROR_PHRASE: LazyLock<Regex> = LazyLock::new(|| {
    regex(concat!(
        r"\b(EOF|ECONN[A-Z]+|EPIPE|E[A-Z]+UNREACH|ETIMEDOUT)\b|\bOs \{|",
        r"(?i:connection ?(refused|reset|closed|aborted|lost|failed|error)|(\bto|not|n't) connect\b|broken ?pipe|",
        r"timed ?out|\btime-?out\b|deadline ?exceeded|unavailable|is unreachable|os error|fetch failed|socket hang up|",
        r"(io|os|http|url|socket|operational|timeout)(error|exception))",
    ))
});

/// Whether the text quotes an I/O error. This is stricter than [`mentions_io_error`], for texts that may be code or prose.
#[must_use]
pub fn quotes_io_error(text: &str) -> bool {
    IO_ERROR_PHRASE.is_match(text)
}

/// Whether the text says that a time limit was reached.
#[must_use]
pub fn mentions_timeout(text: &str) -> bool {
    let text = text.to_lowercase();
    ["timeout", "time-out", "timed out"].iter().any(|error| text.contains(error))
}

/// Whether the text says that a connection has failed. Unlike a timeout or an early end of a file, that can't come from a disk.
#[must_use]
pub fn mentions_unreachable_peer(text: &str) -> bool {
    let text = text.to_lowercase().replace(' ', "");
    let errors =
        ["connectionrefused", "econnrefused", "connectionreset", "econnreset", "noroutetohost", "isunreachable"];
    errors.iter().any(|error| text.contains(error))
}

/// Whether the text says that the other side has closed a connection.
#[must_use]
pub fn mentions_closed_connection(text: &str) -> bool {
    let text = text.to_lowercase();
    ["broken pipe", "epipe", "connection reset", "econnreset"].iter().any(|error| text.contains(error))
}
