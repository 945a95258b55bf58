//! Why the observation of a run is broken or incomplete.

use std::fmt;

use serde::{Deserialize, Serialize};

/// A run with such a problem is never `valid`, and further runs don't make up for it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct TrustProblem {
    /// What went wrong.
    pub kind: Untrusted,
    /// The evidence, and what to do.
    pub detail: String,
}

/// The kinds of [`TrustProblem`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[expect(missing_docs, reason = "`Display` has a sentence for each")]
pub enum Untrusted {
    UndecidedCheck,
    Interrupted,
    OverBudget,
    RejectedCall,
    ClientError,
    InvalidResponse,
    UnreadableAssertions,
    TestCommand,
    DataOutOfReach,
    FailedFault,
    FailedAging,
    UnexpectedExit,
    PossibleStall,
    NoRecovery,
    PossibleDivergence,
    FailedFinalReads,
    UnreadWrites,
    MissingValues,
}

impl Untrusted {
    /// The problem of this kind with this detail.
    pub fn because(self, detail: impl Into<String>) -> TrustProblem {
        TrustProblem { kind: self, detail: detail.into() }
    }
}

impl fmt::Display for Untrusted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::UndecidedCheck => "the check has no result",
            Self::Interrupted => "the run was interrupted",
            Self::OverBudget => "the run was too expensive",
            Self::RejectedCall => "a server failed after a system call that Rashomon does not support",
            Self::ClientError => "the client had an error of its own",
            Self::InvalidResponse => "a response was invalid",
            Self::UnreadableAssertions => "some assertions could not be read",
            Self::TestCommand => "a test command has no result",
            Self::DataOutOfReach => "power losses did not reach the data",
            Self::FailedFault => "a fault failed",
            Self::FailedAging => "the data could not be aged",
            Self::UnexpectedExit => "a server ended by itself",
            Self::PossibleStall => "a server may have stalled",
            Self::NoRecovery => "the recovery was not confirmed",
            Self::PossibleDivergence => "the replicas still differ",
            Self::FailedFinalReads => "not all final reads succeeded",
            Self::UnreadWrites => "not all acknowledged writes were read at the end",
            Self::MissingValues => "values are missing",
        })
    }
}

impl fmt::Display for TrustProblem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.kind, self.detail)
    }
}
