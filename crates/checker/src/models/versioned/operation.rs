//! Operations on a register with versions, and contradictions between them.

use std::hash::Hash;

use crate::model::FastPath;
use crate::models::counter::{CounterOperation, CounterStep};
use crate::models::register::RegisterStep;

/// One operation on a register with versions.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct VersionedOperation<V> {
    /// What the operation did, or would have done.
    pub step: RegisterStep<V>,
    /// The version of the register after the operation, if it was returned.
    pub version: Option<u64>,
    /// Whether the outcome is known. Otherwise the operation can take effect at any time after its invocation, or
    /// never.
    pub is_known: bool,
    /// The invocation time.
    pub invoked: u64,
    /// The completion time. Ignored if the outcome is unknown.
    pub completed: u64,
}

/// How much a write increases the version.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub enum VersionIncrement {
    /// By one.
    #[default]
    One,
    /// By at least one, as etcd's `mod_revision` does.
    AtLeastOne,
}

/// The result of [`check_versions`](super::check_versions). Numbers are indices of operations.
pub type VersionsResult = FastPath<VersionsViolation>;

pub(super) fn counter_operation<V>(operation: &VersionedOperation<V>, step: CounterStep) -> CounterOperation {
    let invoked = operation.invoked;
    let completed = operation.completed;
    CounterOperation { step, is_known: operation.is_known, invoked, completed }
}

/// Why the operations on a register with versions are not linearizable. Numbers are indices of operations.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct VersionsViolation {
    /// The contradiction.
    pub contradiction: VersionsContradiction,
    /// All operations of the contradiction, without duplicates. This includes those that prove the version of an
    /// operation that did not return it.
    pub operations: Vec<u32>,
}

/// A contradiction between operations on a register with versions. Numbers are indices of operations.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum VersionsContradiction {
    /// An operation returned a version from before the first write.
    BelowFirst {
        /// The operation.
        operation: u32,
    },
    /// Two writes returned the same version.
    SameVersion {
        /// The first write.
        left: u32,
        /// The second write.
        right: u32,
    },
    /// Two operations returned different values with the same version.
    TwoValues {
        /// The first operation; `None` for the initial value.
        left: Option<u32>,
        /// The second operation.
        right: u32,
        /// The version.
        version: u64,
    },
    /// A value was written once, but observed with two versions.
    TwoVersions {
        /// The write.
        write: u32,
        /// The operation that observed the first version.
        left: u32,
        /// The operation that observed the second version.
        right: u32,
    },
    /// An operation observed a value that was never written, or only with other versions.
    NeverWritten {
        /// The operation that observed the value.
        observer: u32,
        /// The operations that wrote the value with other versions.
        others: Vec<u32>,
    },
    /// An operation returned a lower version than another one that had completed before.
    Backwards {
        /// The operation that completed before the other was invoked.
        earlier: u32,
        /// The other operation.
        later: u32,
    },
    /// More writes completed between two operations than their versions allow.
    TooFewVersions {
        /// An operation that completed before the writes. `None` stands for the first version.
        earlier: Option<u32>,
        /// An operation that was invoked after the writes.
        later: u32,
        /// The writes.
        writes: Vec<u32>,
    },
}

impl VersionsContradiction {
    pub(super) fn operations(&self) -> Vec<u32> {
        let mut all = match self {
            Self::BelowFirst { operation } => vec![*operation],
            Self::SameVersion { left, right } | Self::Backwards { earlier: left, later: right } => vec![*left, *right],
            Self::TwoValues { left, right, .. } => left.iter().copied().chain([*right]).collect(),
            Self::TwoVersions { write, left, right } => vec![*write, *left, *right],
            Self::NeverWritten { observer, others } => others.iter().copied().chain([*observer]).collect(),
            Self::TooFewVersions { earlier, later, writes } => {
                earlier.iter().chain(writes).copied().chain([*later]).collect()
            }
        };
        all.sort_unstable();
        all.dedup();
        all
    }

    pub(super) fn into_violation(self, mut operations: Vec<u32>) -> VersionsViolation {
        operations.sort_unstable();
        operations.dedup();
        VersionsViolation { contradiction: self, operations }
    }
}
