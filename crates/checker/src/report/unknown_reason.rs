//! Why a check has no verdict.

use std::fmt;

use serde::Serialize;

use crate::budget::Stopped;

/// Why there is no verdict.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum UnknownReason {
    /// The time budget ran out.
    TimeBudget,
    /// The memory budget ran out.
    MemoryBudget,
    /// Only fast paths were allowed, and none applies to this history.
    NoFastPath {
        /// Why no fast path applies.
        reason: &'static str,
    },
    /// Too many operations are open at once for the search.
    TooConcurrent {
        /// The number of open operations.
        open: usize,
    },
    /// The memory budget is too small to begin.
    #[serde(rename = "memory-budget")]
    NeedsMemory {
        /// An estimate of the memory that the check needs, in bytes.
        needed_bytes: usize,
    },
    /// Several transactions wrote the same value to a key, so it is unknown which of these writes was read.
    ValueNotUnique {
        /// The name of the key.
        key: String,
        /// The value, as explanations show it.
        value: String,
    },
    /// No operation could have violated the property.
    NothingToDecide {
        /// What was missing.
        reason: String,
    },
    /// It is unknown whether some operation violates the property.
    Undecided {
        /// What the history does not show.
        reason: String,
    },
}

impl UnknownReason {
    pub(crate) fn nothing(reason: impl Into<String>) -> Self {
        Self::NothingToDecide { reason: reason.into() }
    }

    pub(crate) fn undecided(reason: impl Into<String>) -> Self {
        Self::Undecided { reason: reason.into() }
    }

    /// The reason and what to do about it, for a verdict that has no list of what would help.
    #[must_use]
    pub fn with_advice(&self) -> String {
        match self {
            Self::TimeBudget | Self::MemoryBudget => format!("{self}; increase it"),
            _ => self.to_string(),
        }
    }
}

impl From<Stopped> for UnknownReason {
    fn from(stopped: Stopped) -> Self {
        match stopped {
            Stopped::Late | Stopped::StepsSpent => Self::TimeBudget,
            Stopped::OutOfMemory => Self::MemoryBudget,
            Stopped::TooConcurrent { open } => Self::TooConcurrent { open },
        }
    }
}

impl fmt::Display for UnknownReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::TimeBudget => f.write_str("the time budget ran out"),
            Self::MemoryBudget => f.write_str("the memory budget ran out"),
            Self::NoFastPath { reason } => write!(f, "no fast path: {reason}"),
            Self::TooConcurrent { open } => {
                write!(f, "{open} operations are open at once, which is too many to search")
            }
            Self::NeedsMemory { needed_bytes } => {
                write!(f, "the memory budget is too small; {} MB would do", needed_bytes.div_ceil(1_000_000))
            }
            Self::ValueNotUnique { key, value } => write!(
                f,
                "several transactions wrote {value} to {key}, so it is unclear which write was read; use unique values"
            ),
            Self::NothingToDecide { reason } => write!(f, "nothing to decide on: {reason}"),
            Self::Undecided { reason } => f.write_str(reason),
        }
    }
}
