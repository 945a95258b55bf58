//! The kinds of violations that have a meaning outside of their check.

/// The kinds of violations that remarks and campaigns treat specially. In files a kind is a name, since each check has its own.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum KnownKind {
    /// A server ended although no fault killed it.
    Crash,
    /// A cluster of real servers stalled without a fault, or did not work again after all faults had ended.
    NoRecovery,
    /// A server looped or grew without end.
    Runaway,
    /// Replicas kept returning different data after all faults and writes had ended.
    Divergence,
    /// A server logged a line that `fail_on_log` forbids.
    ErrorInLog,
    /// A response made no sense, although earlier ones did.
    GarbledResponse,
    /// An acknowledged write is missing from a history that is checked for linearizability.
    LostWrite,
    /// An acknowledged change is missing from a history that is checked for a property.
    LostChange,
    /// A read returned a value that had been replaced.
    StaleRead,
    /// A fencing token was reused, fell or changed, or the guarded store accepted an old one.
    WrongToken,
    /// Two reads returned two writes in opposite orders.
    LongFork,
    /// An invariant of the simulation found two different decisions.
    DifferentDecisions,
    /// Clients read that one transaction was both committed and aborted.
    CommittedAndAborted,
}

impl KnownKind {
    /// The name of [`KnownKind::Crash`].
    pub const CRASH: &str = "crash";
    /// The name of [`KnownKind::NoRecovery`].
    pub const NO_RECOVERY: &str = "no recovery";
    /// Its other name, for requests that made no progress during the workload.
    pub const STALL: &str = "stall";
    /// The name of [`KnownKind::Runaway`].
    pub const RUNAWAY: &str = "runaway";
    /// The name of [`KnownKind::Divergence`].
    pub const DIVERGENCE: &str = "divergence";
    /// The name of [`KnownKind::ErrorInLog`].
    pub const ERROR_IN_LOG: &str = "error in the log";
    /// The name of [`KnownKind::GarbledResponse`].
    pub const GARBLED_RESPONSE: &str = "garbled response";
    /// The name of [`KnownKind::LostWrite`].
    pub const LOST_WRITE: &str = "lost write";

    /// Parses the `kind` of an anomaly. No other code compares these names.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Some(match name {
            Self::CRASH => Self::Crash,
            Self::NO_RECOVERY | Self::STALL => Self::NoRecovery,
            Self::RUNAWAY => Self::Runaway,
            Self::DIVERGENCE => Self::Divergence,
            Self::ERROR_IN_LOG => Self::ErrorInLog,
            Self::GARBLED_RESPONSE => Self::GarbledResponse,
            Self::LOST_WRITE => Self::LostWrite,
            "lost" => Self::LostChange,
            "stale read" => Self::StaleRead,
            "fencing token given twice" | "fencing tokens not in order" | "fencing token changed while held" => {
                Self::WrongToken
            }
            "token-reused" | "token-fell" | "token-changed" | "stale-token" => Self::WrongToken,
            "long-fork" => Self::LongFork,
            "agreement" => Self::DifferentDecisions,
            "disagreement" => Self::CommittedAndAborted,
            _ => return None,
        })
    }
}

/// Whether a server that forgets its newest writes can cause an anomaly of this kind. It can't invent or repeat a value, or
/// break the isolation of concurrent transactions.
pub(crate) fn can_follow_from_loss(name: &str) -> bool {
    const UNDONE_CHANGES: [&str; 13] = [
        "missing change",
        "not-replicated",
        "lost update",
        "lost-update",
        "order violation",
        "incompatible reads",
        "incompatible-order",
        "not linearizable",
        "not sequentially consistent",
        "phantom",
        "inconsistent-offset",
        "nonmonotonic-send",
        "lost-hold",
    ];
    let is_missing_change = matches!(
        KnownKind::named(name),
        Some(KnownKind::LostWrite | KnownKind::LostChange | KnownKind::StaleRead | KnownKind::WrongToken)
    );
    let is_cycle_in_time = name.ends_with("-realtime") || name.ends_with("-process");
    is_missing_change || is_cycle_in_time || UNDONE_CHANGES.contains(&name)
}
