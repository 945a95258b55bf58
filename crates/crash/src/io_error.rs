//! Recognizes the errors that a program gets if another one is down or cut off.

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

/// Whether the text says that a time limit was reached.
#[must_use]
pub fn mentions_timeout(text: &str) -> bool {
    let text = text.to_lowercase();
    ["timeout", "time-out", "timed out"].iter().any(|error| text.contains(error))
}

/// Whether the text says that the other side has closed a connection.
#[must_use]
pub fn mentions_closed_connection(text: &str) -> bool {
    let text = text.to_lowercase();
    ["broken pipe", "epipe", "connection reset", "econnreset"].iter().any(|error| text.contains(error))
}
