//! Checks transactions over lists and registers: finds the anomalies of a history and the consistency levels that it
//! violates.
//!
//! The method is that of Elle (Kingsbury and Alvaro, VLDB 2020). The results of reads show which transactions must come
//! before which. A cycle of transactions that must each come before the next one is an anomaly, and it has a name.

mod certificate;
mod check;
mod component;
mod consistency;
mod contradiction;
mod describe;
mod direct;
mod exact;
mod explain;
mod explain_anomaly;
mod facts;
mod findings;
mod graph;
mod history;
mod kind;
mod operations;
mod repeated;
mod report;
mod search;
mod versions;
mod walk;
mod within;

pub use certificate::{
    Event, LinkReason, Precedes, ProofLink, ProofReason, ProofStep, ReadSource, TransactionCertificate,
};
pub use check::{TransactionOptions, check};
pub use consistency::{Consistency, UnknownConsistency};
pub use history::{Transaction, TransactionError, TransactionHistory, TransactionOutcome};
pub use kind::{AnomalyKind, CycleClass, Order};
pub use operations::check_transactions;
pub use report::{
    AnomalyCount, Cycle, CycleEdge, EdgeKind, TransactionAnomaly, TransactionProven, TransactionReport,
    TransactionStatistics, Unsearched,
};
