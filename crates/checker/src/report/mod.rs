//! The result of a check.

pub(crate) mod claim;
pub(crate) mod damage;
mod kind;
mod unknown_reason;
mod verdict;
mod witness;

pub use claim::{Claim, ClaimScope};
pub use damage::Damage;
pub use kind::{AnomalyKind, Kind};
pub use unknown_reason::UnknownReason;
pub use verdict::Verdict;
pub use witness::{ChangeStatus, LegalPrefix, Missing, Witness, WitnessOperation};

use std::fmt;

use serde::Serialize;

/// The verdict of a check, with the algorithm and statistics.
#[derive(Clone, PartialEq, Debug, Serialize)]
pub struct Report {
    /// The verdict.
    #[serde(flatten)]
    pub verdict: Verdict,
    /// The algorithm that reached the verdict.
    pub algorithm: Used,
    /// The size and the cost of the check.
    pub statistics: Statistics,
}

/// A legal order of the operations on one object.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Linearization {
    /// The name of the object.
    pub object: String,
    /// Positions in the checked history. Operations with unknown outcome are included only if they must have taken
    /// effect.
    pub order: Vec<usize>,
}

/// What was proven although there is no verdict.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize)]
pub struct Proven {
    /// Number of objects found to be linearizable.
    pub objects_valid: usize,
    /// Number of all objects.
    pub objects: usize,
    /// Number of operations on the objects found to be linearizable.
    pub operations_valid: usize,
    /// How far the search got on an undecided object.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub prefix: Option<ProvenPrefix>,
}

/// A prefix of one object's history that was found to be linearizable.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct ProvenPrefix {
    /// The name of the object.
    pub object: String,
    /// Number of operations that completed in the prefix.
    pub operations: usize,
    /// The position of the first operation that completed after the prefix.
    pub until: usize,
}

/// The algorithm that reached the verdict.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Used {
    /// The general search.
    Search,
    /// A fast path.
    Fast,
    /// A fast path for some objects, the search for others.
    FastAndSearch,
}

impl fmt::Display for Used {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Search => "search",
            Self::Fast => "fast",
            Self::FastAndSearch => "fast-and-search",
        })
    }
}

/// The size and the cost of a check. If an object is invalid, the steps depend on the timing of the other threads.
#[derive(Clone, Copy, PartialEq, Debug, Default, Serialize)]
pub struct Statistics {
    /// Number of checked operations.
    pub operations: usize,
    /// Number of objects.
    pub objects: usize,
    /// Number of steps of all searches.
    pub steps: u64,
    /// Number of configurations that all searches remembered.
    pub configurations: u64,
    /// Estimated peak memory of the check in bytes, without the history itself.
    pub peak_memory_bytes: usize,
    /// Wall time until the verdict.
    pub check_seconds: f64,
    /// Wall time spent on the witness after the verdict.
    pub explain_seconds: f64,
}
