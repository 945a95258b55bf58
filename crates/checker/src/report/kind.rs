//! The kinds of violations: of linearizability, and of properties.

use std::fmt;

use serde::Serialize;

/// The kind of contradiction that a witness shows.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Kind {
    /// A read returned a value that had certainly been replaced before the read was invoked.
    StaleRead,
    /// A write, append or add is missing from a result, and the rest of the history shows that it is lost.
    LostWrite,
    /// A change is missing from a result. It may be lost, or only late.
    MissingChange,
    /// An operation observed a value that no operation had written.
    NeverWritten,
    /// An operation observed a value whose write is known to have failed.
    #[serde(rename = "failed-write-seen")]
    FailedWriteObserved,
    /// An operation observed a value before its write was invoked.
    ReadBeforeWrite,
    /// Two updates were based on the same value, such as two compare-and-sets that both replaced it.
    LostUpdate,
    /// A compare-and-set failed although it found the expected value.
    WrongFailure,
    /// Compare-and-sets depend on each other in a cycle.
    Cycle,
    /// Values were observed in an order that the times of the operations rule out.
    OrderViolation,
    /// Two reads can't both be right, such as two reads of a set of which neither contains the other.
    IncompatibleReads,
    /// An element appears twice in a list or a set, although it was added once.
    Duplicate,
    /// A counter returned a sum that the increments can't have produced by then.
    WrongSum,
    /// A lock had two holders at once.
    DoubleGrant,
    /// More permits of a semaphore were held than exist, or a lock was held more times than allowed.
    TooManyPermits,
    /// A lock or a permit was released by an owner that did not hold it.
    ForeignRelease,
    /// An acquire returned the fencing token of an earlier hold.
    TokenReused,
    /// A later hold of a lock had a smaller fencing token.
    TokenNotMonotone,
    /// The fencing token changed while the lock was held.
    TokenChanged,
    /// A range read returned a key that was not in the range, or lacked one that was.
    Phantom,
    /// No order of the operations is legal. Found by the search.
    NotLinearizable,
    /// No legal order of the operations keeps the order of each process.
    NotSequential,
}

impl Kind {
    /// What happened, in one sentence for everyone.
    #[must_use]
    pub fn meaning(self) -> &'static str {
        match self {
            Self::StaleRead => "a client read an old value",
            Self::LostWrite => "an acknowledged change is missing from a later result",
            Self::MissingChange => "a result lacks an earlier change",
            Self::NeverWritten => "a client received a value that no client had written",
            Self::FailedWriteObserved => "a client received a value whose write had failed",
            Self::ReadBeforeWrite => "a client received a value before it was written",
            Self::LostUpdate => "two updates were based on the same value, so one of them was lost",
            Self::WrongFailure => "a compare-and-set failed although it found the expected value",
            Self::Cycle => "compare-and-sets depend on each other in a cycle",
            Self::OrderViolation => "operations took effect in an order that their times rule out",
            Self::IncompatibleReads => "two reads show changes in different orders",
            Self::Duplicate => "one change took effect twice",
            Self::WrongSum => "a counter returned a sum that its increments can't produce",
            Self::DoubleGrant => "two clients held a lock at the same time",
            Self::TooManyPermits => "clients held more permits than allowed",
            Self::ForeignRelease => "a client released a lock that it did not hold",
            Self::TokenReused => "two holds of a lock got the same fencing token",
            Self::TokenNotMonotone => "a later hold of a lock got a smaller fencing token",
            Self::TokenChanged => "the fencing token changed while the lock was held",
            Self::Phantom => "a key appeared in a range, or was missing from it",
            Self::NotLinearizable => "no order of the operations explains their results",
            Self::NotSequential => {
                "no order of the operations explains their results and keeps the order of each process"
            }
        }
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::StaleRead => "stale read",
            Self::LostWrite => "lost write",
            Self::MissingChange => "missing change",
            Self::NeverWritten => "never-written value",
            Self::FailedWriteObserved => "failed write seen",
            Self::ReadBeforeWrite => "read before write",
            Self::LostUpdate => "lost update",
            Self::WrongFailure => "wrong failure",
            Self::Cycle => "cycle",
            Self::OrderViolation => "order violation",
            Self::IncompatibleReads => "incompatible reads",
            Self::Duplicate => "duplicate",
            Self::WrongSum => "wrong sum",
            Self::DoubleGrant => "two holders at once",
            Self::TooManyPermits => "too many permits",
            Self::ForeignRelease => "release by an owner that does not hold the lock",
            Self::TokenReused => "fencing token given twice",
            Self::TokenNotMonotone => "fencing tokens not in order",
            Self::TokenChanged => "fencing token changed while held",
            Self::Phantom => "phantom",
            Self::NotLinearizable => "not linearizable",
            Self::NotSequential => "not sequentially consistent",
        })
    }
}

/// Declares the kinds with their names, so that each name occurs only once. The name and the meaning are also the
/// documentation; a doc comment adds to them.
macro_rules! kinds {
    ($($(#[$doc:meta])* $kind:ident = $name:literal, $meaning:literal;)*) => {
        /// The kind of an anomaly.
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize)]
        #[non_exhaustive]
        pub enum AnomalyKind {
            $(#[doc = concat!("`", $name, "`: ", $meaning, ".")] $(#[$doc])* #[serde(rename = $name)] $kind,)*
        }

        impl AnomalyKind {
            /// The name in reports, as in `poll-skip`.
            #[must_use]
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$kind => $name,)*
                }
            }

            /// A short description.
            #[must_use]
            pub fn meaning(self) -> &'static str {
                match self {
                    $(Self::$kind => $meaning,)*
                }
            }
        }
    };
}

kinds! {
    Lost = "lost", "an acknowledged change was lost";
    /// One final read returned an element, so it is not lost, but another one lacks it.
    NotReplicated = "not-replicated", "an element is missing from the last reads of some nodes: a node lost it, or never got it";
    /// An acknowledged value was missing from a read that was invoked late enough to return it.
    Stale = "stale", "a later read lacks an acknowledged change";
    Dubious = "dubious", "a read lacks an acknowledged change, which may be lost";
    Duplicated = "duplicated", "a value was returned more often than it was added";
    Unexpected = "unexpected", "a value was returned that no client had written by then";
    /// A value was returned although its write certainly failed (Adya's G1a).
    AbortedRead = "aborted-read", "a read returned the value of a failed write";
    /// A number was returned that is less or more than any selection of the operations can produce.
    OutOfBounds = "out-of-bounds", "a read returned a number that the increments can't produce";
    OrderConflict = "order-conflict", "reads show counters that grow in different orders";
    NonMonotonic = "non-monotonic", "a process read a smaller number than before";
    ReadYourWrites = "read-your-writes", "a process did not see its own earlier write";
    MonotonicReads = "monotonic-reads", "a process read something older than it had read before";
    MonotonicWrites = "monotonic-writes", "writes of one process took effect in another order";
    WritesFollowReads = "writes-follow-reads", "a write took effect before what its process had read";
    InconsistentOffset = "inconsistent-offset", "one offset of a log has two values";
    PollSkip = "poll-skip", "a poll skipped a record";
    /// A process that polled a log went back, or stayed at the same offset.
    NonmonotonicPoll = "nonmonotonic-poll", "a poll went back to earlier records";
    NonmonotonicSend = "nonmonotonic-send", "a later record has a smaller offset than an earlier one";
    Unseen = "unseen", "an acknowledged record was not polled";
    /// A poll returned a record of its own transaction, or of one that can't have committed by then.
    PrecommittedRead = "precommitted-read", "a poll returned a record before its transaction committed";
    CyclicRead = "cyclic-read", "transactions polled each other's records before they committed (G1c)";
    /// A subscriber skipped records or went back between two operations, as it may after a rebalance.
    SubscriberMoved = "subscriber-moved", "a subscriber continued at another offset";
    SendSkip = "send-skip", "the records of a transaction are not adjacent in their log";
    /// The offsets of records put transactions in a cycle (Adya's G0, or G1c if polls are part of it).
    WriteCycle = "write-cycle", "the offsets of records put transactions in a cycle";
    WrongTotal = "wrong-total", "a read returned a wrong total";
    NegativeValue = "negative-value", "an account is overdrawn";
    /// A read of a bank returned an unknown account, or the same account twice.
    UnexpectedKey = "unexpected-key", "a read returned an unknown account";
    MissingKey = "missing-key", "a read lacks an account";
    NilBalance = "nil-balance", "an account has no balance";
    LongFork = "long-fork", "two reads saw two writes in opposite orders";
    DoubleHold = "double-hold", "two clients held a lock at the same time";
    TooManyPermits = "too-many-permits", "clients held more permits than there are";
    ForeignRelease = "foreign-release", "a client released what it did not hold";
    LostHold = "lost-hold", "a client lost a lock before it released it and before its lease ended";
    ExpiredEarly = "expired-early", "a session ended before its lease";
    RevivedSession = "revived-session", "a session was used after it had ended";
    TokenReused = "token-reused", "two holds of a lock got the same fencing token";
    TokenFell = "token-fell", "a later hold of a lock got a smaller fencing token";
    TokenChanged = "token-changed", "the fencing token changed while the lock was held";
    GrantedWithoutHold = "granted-without-hold", "a lock was granted to a client that did not hold it";
    StaleToken = "stale-token", "the store accepted a write with an old fencing token";
    NumberReused = "number-reused", "two writes got the same number";
    NumberFell = "number-fell", "a later write got a smaller number";
    /// A request to etcd returned a revision that real time or another request rules out.
    OldRevision = "old-revision", "a request returned an old revision";
    /// A response of etcd differs from the store at its revision.
    WrongResponse = "wrong-response", "a response does not match the store at its revision";
    /// No request can have created a revision of etcd.
    UnexplainedRevision = "unexplained-revision", "the store changed without a request";
    ReusedRevision = "reused-revision", "a write got a revision that already existed";
    LostLease = "lost-lease", "a lease was gone although no client had revoked it";
    WatchUnordered = "watch-unordered", "a watch reported an older change after a newer one";
    WatchDuplicate = "watch-duplicate", "a watch reported a change twice";
    WatchMissedPut = "watch-missed-put", "a watch skipped a put";
    WatchMissedDelete = "watch-missed-delete", "a watch skipped a delete";
    WatchSplitRevision = "watch-split-revision", "a watch split the changes of one revision over several messages";
    WatchLateStart = "watch-late-start", "a watch skipped the first changes from its start revision on";
    WatchBeforeStart = "watch-before-start", "a watch reported a change from before its start revision";
    WatchEarlyProgress = "watch-early-progress", "a watch reported progress before it had reported all changes up to there";
    WatchOldProgress = "watch-old-progress", "the progress of a watch went back";
    WatchWrongEvent = "watch-wrong-event", "a watch reported a change that did not happen to its keys";
    WatchWrongPrevious = "watch-wrong-previous", "a watch was wrong about the state of a key before a change";
    WatchMissingPrevious = "watch-missing-previous", "an event lacks the previous value although it was not compacted";
    WatchWronglyCanceled = "watch-wrongly-canceled", "a watch was canceled although its next events were not compacted";
    Disagreement = "disagreement", "a transaction was committed at one node and aborted at another";
    /// A transaction was still waiting for its decision after all faults had healed.
    Undecided = "undecided", "a transaction was never decided";
    Partial = "partial", "a transaction took effect only in part";
    /// Two nodes hold data that can't be copies of one store.
    CopiesDiffer = "copies-differ", "nodes hold different data";
    NotListed = "not-listed", "a live instance of a service was missing from a list";
    DeadListed = "dead-listed", "an instance of a service was still listed long after its last heartbeat";
    DeregisteredListed = "deregistered-listed", "an instance of a service was still listed after it was deregistered";
}

impl fmt::Display for AnomalyKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
