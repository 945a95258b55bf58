//! The report of a check of transactions.

use std::fmt;

use serde::Serialize;

use super::certificate::TransactionCertificate;
use super::consistency::Consistency;
use super::kind::AnomalyKind;
use crate::report::{Claim, Verdict, WitnessOperation};

/// The result of a check, with its statistics.
#[derive(Clone, PartialEq, Debug, Serialize)]
pub struct TransactionReport {
    /// The verdict.
    #[serde(flatten, serialize_with = "Verdict::serialize_briefly")]
    pub verdict: Verdict<TransactionProven, (), ()>,
    /// The level that was checked.
    pub consistency: Consistency,
    /// The anomalies, the worst first, with the first few of each kind. The checked level may allow some of them.
    pub anomalies: Vec<TransactionAnomaly>,
    /// The number of anomalies of each kind, the worst first. In one component of the dependency graph, only the
    /// clearest cycle of a class counts, and none that a worse one implies.
    pub counts: Vec<AnomalyCount>,
    /// The weakest levels that the history violates.
    pub ruled_out: Vec<Consistency>,
    /// All stronger levels, which the history also violates.
    pub also_ruled_out: Vec<Consistency>,
    /// What the search skipped because it would have taken too long. The verdict does not depend on it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unsearched: Option<Unsearched>,
    /// The proof of the verdict; `None` if the verdict is unknown.
    #[serde(skip)]
    pub certificate: Option<TransactionCertificate>,
    /// Statistics of the check.
    pub statistics: TransactionStatistics,
}

/// What is proven although the verdict is unknown.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum TransactionProven {
    /// Nothing.
    #[default]
    Nothing,
    /// No read violates the level by itself or together with the writer of its value. Cycles were not searched.
    EveryReadAlone,
    /// The same, and the certain dependencies have no forbidden cycle.
    CertainDependencies,
}

impl fmt::Display for TransactionProven {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Nothing => "nothing is proven",
            Self::EveryReadAlone => "every read by itself is right, but cycles of transactions were not looked for",
            Self::CertainDependencies => "every read by itself is right, and certain dependencies have no cycle",
        })
    }
}

/// The number of anomalies of one kind.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
pub struct AnomalyCount {
    /// The kind.
    pub kind: AnomalyKind,
    /// The number of anomalies.
    pub count: usize,
}

/// A part of the search that was skipped.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Unsearched {
    /// The number of components of the dependency graph.
    pub components: usize,
    /// The number of transactions in these components.
    pub transactions: usize,
    /// The kinds of cycles that these components may have.
    pub kinds: Vec<AnomalyKind>,
}

/// An anomaly, which some level forbids.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct TransactionAnomaly {
    /// The kind.
    pub kind: AnomalyKind,
    /// Whether the checked level forbids the anomaly.
    pub is_forbidden: bool,
    /// The key, if the anomaly is about a single one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// If the anomaly is a phantom: one sentence about the key that appeared in a range, or was missing from it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub phantom: Option<String>,
    /// The transactions that take part in the anomaly.
    pub operations: Vec<WitnessOperation>,
    /// The explanation in plain sentences.
    pub explanation: String,
    /// What the explanation states about the whole history.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub claims: Vec<Claim>,
    /// The cycle, if the anomaly is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cycle: Option<Cycle>,
}

/// A cycle: each transaction must come before the next one, and the last one before the first.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Cycle {
    /// The transactions, in the order of the cycle.
    pub transactions: Vec<WitnessOperation>,
    /// The edges: one from each transaction to the next, and one from the last to the first.
    pub edges: Vec<CycleEdge>,
}

/// An edge of a cycle: one transaction must come before another.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct CycleEdge {
    /// The index of the earlier transaction in the cycle's transactions.
    pub from: usize,
    /// The index of the later transaction in the cycle's transactions.
    pub to: usize,
    /// The kind of dependency.
    pub kind: EdgeKind,
    /// The key, if the dependency is about one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// The reason, as in "T2 read \[1, 2\] from x, without 3, which T1 appended".
    #[serde(rename = "why")]
    pub reason: String,
}

/// The kind of dependency between two transactions.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum EdgeKind {
    /// The later transaction replaced what the earlier one wrote.
    Ww,
    /// The later transaction read what the earlier one wrote.
    Wr,
    /// The later transaction replaced what the earlier one read.
    Rw,
    /// The same process ran both transactions, one after the other.
    Process,
    /// The earlier transaction completed before the later one was invoked.
    Realtime,
}

impl fmt::Display for EdgeKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Ww => "ww",
            Self::Wr => "wr",
            Self::Rw => "rw",
            Self::Process => "process",
            Self::Realtime => "realtime",
        })
    }
}

/// Statistics of a check.
#[derive(Clone, Copy, PartialEq, Debug, Default, Serialize)]
pub struct TransactionStatistics {
    /// The number of transactions.
    pub transactions: usize,
    /// The number of committed transactions.
    pub committed: usize,
    /// The number of transactions with an unknown outcome.
    pub unknown: usize,
    /// The number of transactions with an unknown outcome whose writes were read.
    #[serde(rename = "unknown_seen")]
    pub unknown_observed: usize,
    /// The number of keys.
    pub keys: usize,
    /// The number of edges in the dependency graph.
    pub edges: usize,
    /// The number of components of the dependency graph that have a cycle.
    pub components: usize,
    /// The number of transactions in the largest of these components.
    pub largest_component: usize,
    /// An estimate of the peak memory of the check in bytes, without the history itself.
    pub peak_memory_bytes: usize,
    /// The wall time until the verdict was known, in seconds.
    pub check_seconds: f64,
    /// The wall time spent on explanations after that, in seconds.
    pub explain_seconds: f64,
}
