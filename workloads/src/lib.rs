//! Workloads: what clients do, and how their history is checked.
//!
//! A [`Workload`] has a [`Generator`] of calls and a list of [`Check`]s. The calls depend only on the random seed and on the
//! results of earlier calls, so real and simulated runs use the same workloads. [`ALL`] lists the built-in ones.
//!
//! ```
//! use rashomon_workloads::{REGISTER, Role};
//!
//! let mut generator = REGISTER.generator(7);
//! assert!(generator.next_call(0, Role::Reader).only_reads());
//! assert_eq!(generator.final_reads().len(), 5);
//! ```

#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

mod bank;
mod check;
mod clients;
mod counter;
mod discovery;
mod elements;
mod files;
mod keys;
mod locks;
mod log;
mod mixed;
mod queue;
mod ranges;
mod register;
mod response;
#[cfg(test)]
mod test_store;
#[cfg(test)]
mod tests;
mod transactions;
mod watch;
mod workload;

pub use bank::BANK;
pub use check::Check;
pub use clients::{Pace, Role};
pub use counter::COUNTER;
pub use discovery::DISCOVERY;
pub use elements::{APPEND, SET};
pub use files::FILES;
pub use keys::KeyRotation;
pub use locks::{FENCED_LOCK, LOCK, LOCK_SET, SEMAPHORE};
pub use log::{LOG, LOG_TXN};
pub use mixed::MIXED;
pub use queue::{QUEUE, TOTAL_QUEUE};
pub use ranges::{RANGE, RANGE_TXN};
pub use rashomon_checker::catalog::{
    Alternative, AlternativeVerdict, Checked, KeyedModel, Model, ModelError, ModelReport, Parameters,
    RequestedConsistency, UnknownModel,
};
pub use register::{DELETE, REGISTER};
pub use transactions::{APPEND_TXN, COMMIT, LONG_FORK, RW_TXN, WRITE_SKEW};
pub use watch::WATCH;
pub use workload::{Generator, Interface, Requirements, UnknownWorkload, Workload, WorkloadRef, find};

/// All built-in workloads.
pub const ALL: &[WorkloadRef] = &[
    REGISTER,
    APPEND,
    SET,
    DELETE,
    COUNTER,
    QUEUE,
    TOTAL_QUEUE,
    LOCK,
    FENCED_LOCK,
    SEMAPHORE,
    LOCK_SET,
    BANK,
    APPEND_TXN,
    RW_TXN,
    WRITE_SKEW,
    LONG_FORK,
    COMMIT,
    WATCH,
    FILES,
    LOG,
    LOG_TXN,
    DISCOVERY,
    RANGE,
    RANGE_TXN,
    MIXED,
];

/// The workloads that the built-in key-value stores support. Simulated runs choose by position in these lists.
pub const KEY_VALUE: &[WorkloadRef] = &[REGISTER, APPEND, SET, DELETE];
/// The workloads that the built-in lock service supports.
pub const LOCKS: &[WorkloadRef] = &[LOCK, FENCED_LOCK, SEMAPHORE, LOCK_SET];
/// The workloads that the built-in stores with transactions support.
pub const TRANSACTIONS: &[WorkloadRef] = &[BANK, APPEND_TXN, RW_TXN, WRITE_SKEW, LONG_FORK, COMMIT];
