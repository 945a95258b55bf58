//! The log entries of the lock service, and the responses to them.

use std::fmt;

use bytes::Bytes;
use rashomon_history::Key;
use serde::{Deserialize, Serialize};

use super::session::SessionId;

/// One entry of the log.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Entry {
    /// How much time has passed since the previous entry, by the clock of the leader that proposed this one.
    pub by_us: u64,
    /// The command to apply after that time.
    pub command: Command,
}

impl Entry {
    /// The encoding in the log.
    ///
    /// # Panics
    /// Never: strings and numbers can always be encoded.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        postcard::to_extend(self, Vec::with_capacity(48)).expect("texts and numbers encode in memory").into()
    }
}

/// A command that changes the locks.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Command {
    /// Only advances the time.
    Advance,
    /// Open a session.
    Open {
        /// The length of its lease; `None` for the default, which is also the shortest.
        ttl_ms: Option<u64>,
    },
    /// Renew the lease of a session.
    KeepAlive {
        /// The session.
        session: SessionId,
    },
    /// End a session, and free everything that it holds.
    Close {
        /// The session.
        session: SessionId,
    },
    /// Apply this action once.
    InSession {
        /// The session.
        session: SessionId,
        /// The sequence number of the command. A retry has the same one.
        sequence: u64,
        /// The lowest sequence number whose response the client still waits for.
        awaiting: u64,
        /// The action.
        action: Action,
    },
    /// End a session regardless of its lease. Only planted bugs propose this.
    Revoke {
        /// The session.
        session: SessionId,
    },
    /// Restart all leases. Only planted bugs propose this.
    RenewAll,
}

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Advance => f.write_str("advance the time"),
            Self::Open { .. } => f.write_str("open a session"),
            Self::KeepAlive { session } => write!(f, "renew {session}"),
            Self::Close { session } => write!(f, "close {session}"),
            Self::Revoke { session } => write!(f, "revoke {session}"),
            Self::RenewAll => f.write_str("renew all sessions"),
            Self::InSession { session, sequence, action, .. } => {
                write!(f, "command {sequence} of {session}: ")?;
                match action {
                    Action::Acquire { key, permits, capacity, .. } => {
                        write!(f, "acquire {key}, permits: {permits} of {capacity}")
                    }
                    Action::Release { key, permits } => write!(f, "release {key}, permits: {permits}"),
                }
            }
        }
    }
}

impl Command {
    /// The session whose lease is renewed, if it still exists.
    #[must_use]
    pub fn renews(&self) -> Option<SessionId> {
        match self {
            Self::KeepAlive { session } | Self::InSession { session, .. } => Some(*session),
            Self::Advance | Self::Open { .. } | Self::Close { .. } | Self::Revoke { .. } | Self::RenewAll => None,
        }
    }
}

/// An action of a session on a lock. A lock with one permit is re-entrant: its holder may acquire it again, and must
/// release it as often. A lock with several permits is a semaphore.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Action {
    /// Acquire permits, and wait in the queue if they are not free.
    Acquire {
        /// The lock.
        key: Key,
        /// The number of permits.
        permits: u32,
        /// The permits of the lock. All its users must agree on the number.
        capacity: u32,
        /// How long to wait, in the time of the log; 0 to only try once.
        wait_us: u64,
    },
    /// Release permits.
    Release {
        /// The lock.
        key: Key,
        /// The number of permits.
        permits: u32,
    },
}

/// A query that changes nothing.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Query {
    /// Reads the holders of a lock and its queue.
    Lock { key: Key },
    /// Reads the state of a session.
    Session { session: SessionId },
}

/// The response to a command or a query.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum LockOutput {
    /// Time has passed, or another command of the servers themselves was applied.
    Advanced,
    /// The session is open.
    Opened {
        session: SessionId,
        /// The length of its lease for the client.
        ttl_ms: u64,
    },
    /// The lease was renewed.
    Renewed {
        /// The length of the lease for the client.
        ttl_ms: u64,
    },
    /// The session has ended.
    Closed,
    /// The permits were granted.
    Granted {
        /// The fencing token of the hold. It is the same for everything that is acquired until the hold ends.
        token: u64,
    },
    /// The acquire waits in the queue. This is never sent to a client.
    Waiting { session: SessionId, sequence: u64 },
    /// The permits were not free in time. The acquire has left the queue.
    TimedOut,
    /// The permits are not free, and the client did not want to wait.
    Busy,
    /// The permits were released.
    Released,
    /// The holders of a lock and its queue.
    Lock(LockView),
    /// The state of a session.
    Session(SessionView),
    /// Nothing was changed.
    Rejected(LockError),
}

/// The holders of a lock and its queue, in order.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct LockView {
    /// The log index of the last change; 0 if the lock is not used.
    pub version: u64,
    /// The permits of the lock; 0 if the lock is not used.
    #[serde(rename = "of")]
    pub capacity: u32,
    /// The holders, by session.
    pub holders: Vec<HolderView>,
    /// The waiting sessions, in order.
    pub queue: Vec<WaiterView>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct HolderView {
    pub session: SessionId,
    /// The fencing token of the hold.
    pub token: u64,
    /// The permits held. For a re-entrant lock, how often it was acquired.
    pub permits: u32,
}

/// A session that waits for a lock.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct WaiterView {
    pub session: SessionId,
    /// The permits that it waits for.
    pub permits: u32,
}

/// The state of a session.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct SessionView {
    pub session: SessionId,
    /// The remaining time of its lease for the service, in the time of the log.
    pub remaining_ms: u64,
    /// The locks that it holds or waits for.
    pub locks: Vec<Key>,
}

/// Why a command changed nothing.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, thiserror::Error)]
pub enum LockError {
    /// No session was opened under this number.
    #[error("no session was opened under this number")]
    UnknownSession,
    /// The session was closed, or its lease ended.
    #[error("the session is over: it was closed, or its lease ended; what it held is free")]
    SessionExpired,
    /// The client no longer waits for this sequence number.
    #[error("the session no longer waits for this sequence number")]
    StaleSequence,
    /// The client waits for too many responses.
    #[error("the session waits for too many answers; raise `awaiting`")]
    TooManyAwaited,
    /// There are too many sessions.
    #[error("{max} sessions are open, and no more may be; ask later")]
    TooManySessions { max: u64 },
    /// The session holds fewer permits.
    #[error("the session holds {held} of it; nothing was released")]
    NotHeld { held: u32 },
    /// The lock will never have this many permits, or the holder has acquired it too often.
    #[error("at most {max} permits can be held; nothing was acquired")]
    TooManyPermits { max: u32 },
    /// Other sessions use the lock with another number of permits.
    #[error("others use it as one of {capacity} permits; nothing was acquired")]
    OtherSize { capacity: u32 },
    /// The command is invalid.
    #[error("the command makes no sense; nothing was changed")]
    Malformed,
}
