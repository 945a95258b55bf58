//! Violations that are found in the servers instead of the history.

use rashomon_core::Time;

/// A violation that clients can't see.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Violation {
    /// The check that found it.
    pub check: Check,
    /// The violated property: `election-safety`, `no-leader`, ...
    pub kind: String,
    /// What happened.
    pub text: String,
    /// The time of the violation.
    pub at: Time,
}

impl Violation {
    /// The kind if simulated code has panicked.
    pub const PANIC: &str = "panic";
}

/// The checks of a run, besides that of the history.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Check {
    /// Properties that must hold inside the servers at every moment.
    Invariants,
    /// What must happen after the faults.
    Liveness,
    /// The responses to a client that uses the whole API.
    Api,
    /// What real servers have on their disks after the run.
    StoredData,
    /// What real servers report about themselves.
    Status,
}

impl Check {
    /// The name in verdicts and tables.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Invariants => "invariants",
            Self::Liveness => "liveness",
            Self::Api => "api",
            Self::StoredData => "stored data",
            Self::Status => "status",
        }
    }

    /// The method of the check, in a few words.
    #[must_use]
    pub fn method(self) -> &'static str {
        match self {
            Self::Invariants => "checked after every step of every server",
            Self::Liveness => "checked after all faults have ended",
            Self::Api => "responses compared with a model of the API",
            Self::StoredData => "logs and snapshots of all nodes compared after the run",
            Self::Status => "status of all nodes polled during the run",
        }
    }
}
