//! Outcomes of calls.

use std::fmt;

use borsh::{BorshDeserialize, BorshSerialize};

use crate::call::Joined;
use crate::{Key, MicroOp, Value};

/// The result of a successful call.
#[derive(Clone, PartialEq, Eq, Hash, Debug, BorshSerialize, BorshDeserialize)]
pub enum Returned {
    /// The call succeeded without a result.
    Done,
    /// The value that a read, a dequeue or a generator returned, or the new value of an incremented counter.
    /// [`Value::Nil`] if there was no value.
    Value(Value),
    /// The elements that a read returned, in order, or that a drain removed.
    List(Vec<Value>),
    /// The compare-and-set found the expected value and replaced it.
    Swapped,
    /// The compare-and-set found another value and changed nothing.
    NotSwapped {
        /// The value that it found, if the system reports it. It counts as the result of a read.
        current: Option<Value>,
    },
    /// For contains: whether the element is in the set. For add and remove: whether the set changed, if the system
    /// reports it.
    Flag(bool),
    /// The fencing token of an acquired lock, or of the lock under which an element was added to a guarded set.
    Token(u64),
    /// The values of all objects by key, as returned by a read with the empty key.
    Map(Vec<(Key, Value)>),
    /// The offset at which a record was appended to its log.
    Offset(u64),
    /// The records that a poll returned.
    Records(Vec<Record>),
    /// The transaction on logs committed: the result of each of its steps.
    Steps(Vec<Returned>),
    /// The transaction committed. The steps contain the results of its reads.
    Txn(Vec<MicroOp>),
    /// One of the other results, with the version (revision) of the object that the system reported.
    Versioned {
        /// The version.
        version: u64,
        /// The result.
        returned: Box<Returned>,
    },
}

impl Returned {
    /// The result together with the version of the object that the system reported.
    #[must_use]
    pub fn with_version(self, version: u64) -> Self {
        Self::Versioned { version, returned: Box::new(self) }
    }

    /// The result without the version that the system may have added.
    #[must_use]
    pub fn without_version(&self) -> &Self {
        if let Self::Versioned { returned, .. } = self { returned } else { self }
    }
}

/// One record of a log.
#[derive(Clone, PartialEq, Eq, Hash, Debug, BorshSerialize, BorshDeserialize)]
pub struct Record {
    /// The log.
    pub key: Key,
    /// The offset in the log, from 0; some offsets may be unused.
    pub offset: u64,
    /// The value that was sent.
    pub value: Value,
}

impl fmt::Display for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}: {}", self.key, self.offset, self.value)
    }
}

/// A short form for people: `12`, `ok`, `not swapped, found 3`.
impl fmt::Display for Returned {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Done => f.write_str("ok"),
            Self::Value(value) => value.fmt(f),
            Self::List(values) => write!(f, "[{}]", Joined(values)),
            Self::Swapped => f.write_str("swapped"),
            Self::NotSwapped { current: None } => f.write_str("not swapped"),
            Self::NotSwapped { current: Some(current) } => write!(f, "not swapped, found {current}"),
            Self::Flag(flag) => f.write_str(if *flag { "yes" } else { "no" }),
            Self::Token(token) => write!(f, "token {token}"),
            Self::Map(entries) => {
                f.write_str("{")?;
                for (position, (key, value)) in entries.iter().enumerate() {
                    write!(f, "{}{key}: {value}", if position == 0 { "" } else { ", " })?;
                }
                f.write_str("}")
            }
            Self::Offset(offset) => write!(f, "offset {offset}"),
            Self::Records(records) => write!(f, "[{}]", Joined(records)),
            Self::Steps(results) => Joined(results).fmt(f),
            Self::Txn(ops) => Joined(ops).fmt(f),
            Self::Versioned { version, returned } => write!(f, "{returned} (version {version})"),
        }
    }
}

/// The outcome of an operation.
#[derive(Clone, PartialEq, Eq, Hash, Debug, BorshSerialize, BorshDeserialize)]
pub enum Outcome {
    /// The operation took effect between its invocation and its completion.
    Ok(Returned),
    /// The operation did not take effect and never will; with the reason.
    Fail(String),
    /// Unknown: the operation may have taken effect, may still take effect, or never will; with the reason.
    Info(String),
}

impl Outcome {
    /// The result without its version, if the operation succeeded.
    #[must_use]
    pub fn returned(&self) -> Option<&Returned> {
        if let Self::Ok(returned) = self { Some(returned.without_version()) } else { None }
    }

    /// The reason of a `fail` or an `info`, for people. Programs use [`Outcome::error_code`].
    #[must_use]
    pub fn reason(&self) -> Option<&str> {
        match self {
            Self::Ok(_) => None,
            Self::Fail(reason) | Self::Info(reason) => Some(reason),
        }
    }

    /// The meaning of the reason, if checks or workloads depend on it. No other code parses reasons.
    #[must_use]
    pub fn error_code(&self) -> Option<ErrorCode> {
        let prefix = self.reason()?.split(':').next()?.trim();
        let codes = if matches!(self, Self::Fail(_)) { &ErrorCode::OF_FAILURES[..] } else { &ErrorCode::OF_DEFECTS };
        codes.iter().copied().chain([ErrorCode::Timeout]).find(|code| code.as_str() == prefix)
    }

    /// Whether the request never reached its node. Client programs pass on the error of their library instead of a code.
    #[must_use]
    pub fn was_not_sent(&self) -> bool {
        let Self::Fail(reason) = self else { return false };
        self.error_code() == Some(ErrorCode::NotSent)
            || reason.contains("ECONNREFUSED")
            || reason.to_ascii_lowercase().contains("connection refused")
    }
}

/// Why an operation did not succeed. In a history, the code is the part of the reason before the first colon:
/// `not-held: another owner has it`.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum ErrorCode {
    /// The request never left the client.
    NotSent,
    /// Another session holds the lock.
    Busy,
    /// The session does not hold the lock.
    NotHeld,
    /// The session has expired, and with it all its locks.
    SessionExpired,
    /// The lock service does not know the session.
    UnknownSession,
    /// The guarded store has accepted a newer fencing token.
    StaleToken,
    /// The client did not send a write, because its lease may have ended.
    LeaseOver,
    /// The response makes no sense, so the outcome is `info`.
    InvalidResponse,
    /// An assertion of a client program failed, which is a violation. The outcome is `info`.
    FailedAssertion,
    /// A client program has a bug. The outcome is `info`.
    ClientError,
    /// The client can't send this type of operation.
    Unsupported,
    /// The deadline of the operation passed. The outcome is `fail` or `info`.
    Timeout,
}

impl ErrorCode {
    /// The codes that say that an operation did not happen. An `info` never has them, whatever its reason says.
    const OF_FAILURES: [Self; 8] = [
        Self::Unsupported,
        Self::NotSent,
        Self::Busy,
        Self::NotHeld,
        Self::SessionExpired,
        Self::UnknownSession,
        Self::StaleToken,
        Self::LeaseOver,
    ];

    const OF_DEFECTS: [Self; 3] = [Self::InvalidResponse, Self::FailedAssertion, Self::ClientError];

    /// Whether it shows a bug of the server or of the client. No fault excuses it, so the run can't be valid.
    #[must_use]
    pub fn is_defect(self) -> bool {
        Self::OF_DEFECTS.contains(&self)
    }

    /// The text in reasons.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::NotSent => "not sent",
            Self::Busy => "busy",
            Self::NotHeld => "not-held",
            Self::SessionExpired => "session-expired",
            Self::UnknownSession => "unknown-session",
            Self::StaleToken => "stale-token",
            Self::LeaseOver => "lease-over",
            Self::InvalidResponse => "invalid-response",
            Self::FailedAssertion => "failed-assertion",
            Self::ClientError => "client-error",
            Self::Unsupported => "unsupported-call",
            Self::Timeout => "timeout",
        }
    }
}

impl fmt::Display for ErrorCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_codes_are_read_from_reasons() {
        let fail = |reason: &str| Outcome::Fail(reason.into()).error_code();
        let info = |reason: &str| Outcome::Info(reason.into()).error_code();
        assert_eq!(fail("not-held"), Some(ErrorCode::NotHeld));
        assert_eq!(fail(" session-expired : after 2 s"), Some(ErrorCode::SessionExpired));
        assert_eq!(fail("HTTP 409: not-held"), None);
        assert_eq!(info("session-expired: or maybe not"), None, "only a `fail` proves it");
        assert_eq!(info("invalid-response: from n1 to read: <html>"), Some(ErrorCode::InvalidResponse));
        assert_eq!(info("timeout: no response"), Some(ErrorCode::Timeout));
        assert_eq!(fail("timeout: can't connect"), Some(ErrorCode::Timeout));
    }
}
