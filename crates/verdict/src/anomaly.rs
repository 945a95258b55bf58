//! One violation in `verdict.json`, with its proof.

use rashomon_core::Time;
use serde::{Deserialize, Serialize};

use crate::known_kind::can_follow_from_loss;
use crate::{KnownKind, OperationRecord, OutcomeKind, Verdict, VerdictFile};

/// One violation in a history.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Anomaly {
    /// The kind of violation: `stale read`, `lost-update`, `not-linearizable`, ...
    pub kind: String,
    /// What happened, in one sentence for everyone. It names the faults at that time.
    pub summary: String,
    /// The faults that concern the nodes of the operations, and were active at or between the operations. They need not be the cause.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub faults: Vec<RelatedFault>,
    /// The acknowledged change that is missing, if the violation is a lost write or a stale read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub missing: Option<Missing>,
    /// How many acknowledged writes the check found lost in the whole history. Only the first anomaly of a check has it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lost_writes: Option<LostWrites>,
    /// When it was observed, if no operations prove it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at_ns: Option<Time>,
    /// The node that has crashed or logged the error.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// The affected object, if there is exactly one.
    pub key: Option<String>,
    /// An explanation that needs no knowledge of the checker.
    pub explanation: String,
    /// The operations that prove the violation, in an order that is easy to follow.
    pub operations: Vec<OperationRecord>,
    /// The cycle of transactions, if the violation is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cycle: Option<Cycle>,
    /// What became of its value. Only the first violations of a saved run of real servers have one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trail: Option<Trail>,
}

impl Anomaly {
    /// The time by which it had occurred: when it was observed, or the last response to its operations.
    #[must_use]
    pub fn occurred_by(&self) -> Option<Time> {
        let with_response = self.operations.iter().filter(|operation| operation.outcome != OutcomeKind::Info);
        self.at_ns.or_else(|| with_response.filter_map(|operation| operation.completed_ns).max())
    }

    /// The meaning of [`Anomaly::kind`], if remarks or campaigns depend on it.
    #[must_use]
    pub fn known_kind(&self) -> Option<KnownKind> {
        KnownKind::named(&self.kind)
    }

    /// Whether the missing change is in other results, so that a node was only behind.
    #[must_use]
    pub fn is_behind(&self) -> bool {
        self.missing.as_ref().is_some_and(|missing| missing.status == MissingStatus::Behind)
    }

    /// Whether writes were lost, or a loss of the newest writes would look like this violation.
    #[must_use]
    pub fn may_be_loss(&self) -> bool {
        self.lost_writes.is_some() || self.proves_missing_write()
    }

    /// The same for its own operations. [`Anomaly::lost_writes`] is about the whole history.
    #[must_use]
    pub fn proves_missing_write(&self) -> bool {
        can_follow_from_loss(&self.kind) && !self.is_behind()
    }
}

/// The few events that carried the value of a violation, or that came before a crash.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Trail {
    /// `the trail of value 3 of key r1`.
    pub title: String,
    /// What the events show, and what they can't show, in a few sentences.
    pub summary: String,
    /// In order of time.
    pub steps: Vec<TrailStep>,
    /// The numbers of the faults among the steps.
    #[serde(default)]
    pub faults: Vec<u64>,
}

/// An event of a [`Trail`].
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct TrailStep {
    /// When it began.
    pub time_ns: Time,
    /// `worker n4`, `clients` or `nemesis`.
    pub origin: String,
    /// What happened.
    pub text: String,
    /// The bytes around the value, as printable text. Empty if the event has no bytes.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub excerpt: String,
    /// Whether it is a fault, or something was lost or has failed.
    pub is_unusual: bool,
}

/// How many acknowledged writes were lost.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct LostWrites {
    /// The number of lost writes.
    pub lost: u64,
    /// The number of acknowledged writes, including the lost ones.
    pub acknowledged: u64,
}

impl LostWrites {
    /// The lost writes of a run, if their number is known. A valid run lost none.
    #[must_use]
    pub fn of(verdict: &VerdictFile) -> Option<Self> {
        if verdict.verdict != Verdict::Valid {
            return verdict.anomalies.first()?.lost_writes;
        }
        let calls = ["add", "append", "increment", "enqueue"];
        let calls = calls.iter().filter_map(|name| verdict.statistics.by_f.get(*name));
        let acknowledged: u64 = calls.map(|calls| calls.operations.ok).sum();
        (acknowledged > 0).then_some(Self { lost: 0, acknowledged })
    }

    /// The lost writes of two runs together.
    #[must_use]
    pub fn plus(self, other: Self) -> Self {
        Self { lost: self.lost + other.lost, acknowledged: self.acknowledged + other.acknowledged }
    }

    /// The share of lost writes in percent.
    #[must_use]
    #[expect(clippy::cast_precision_loss, reason = "for people")]
    pub fn percent(self) -> f64 {
        100.0 * self.lost as f64 / self.acknowledged.max(1) as f64
    }
}

/// A fault at the time of a violation.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct RelatedFault {
    /// The number of the fault, as in the history.
    pub fault: u64,
    /// Its name in explanations: `partition #4`.
    pub name: String,
    /// Its effect on the nodes of the operations: `n5 was cut off from n1 and n2`.
    pub effect: String,
    /// The nodes of the violation that it affected.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<String>,
    /// When it began.
    pub from_ns: Time,
    /// When it ended; `None` if it did not end before the history does.
    pub to_ns: Option<Time>,
}

/// An acknowledged change that is missing from a later result.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Missing {
    /// What became of the change.
    #[serde(rename = "fate")]
    pub status: MissingStatus,
    /// When an operation completed that proves the change: for a lost change the last one, otherwise the first.
    #[serde(rename = "seen_ns")]
    pub observed_ns: Time,
    /// The node that responded to this operation.
    #[serde(rename = "seen_at")]
    pub observed_at: Option<String>,
    /// When an operation was invoked whose result lacks the change.
    pub missed_ns: Time,
    /// When this operation completed.
    pub missed_until_ns: Time,
    /// The node that responded to it.
    pub missed_at: Option<String>,
}

/// What became of a change that is missing from a result.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum MissingStatus {
    /// No later result contains it.
    Lost,
    /// Other results contain it, at the same time or later: one node was behind.
    Behind,
    /// The history does not show it.
    Unknown,
}

/// A cycle of transactions: each must come before the next one, and the last before the first.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Cycle {
    /// The transactions, in the order of the edges.
    pub transactions: Vec<OperationRecord>,
    /// The reasons for the order. The last edge leads back to the first transaction.
    pub edges: Vec<CycleEdge>,
}

/// The reason why one transaction must come before another.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct CycleEdge {
    /// Index of the earlier transaction in [`Cycle::transactions`].
    pub from: usize,
    /// Index of the later transaction.
    pub to: usize,
    /// The kind of dependency: `ww`, `wr`, `rw`, `process`, `realtime`.
    pub kind: String,
    /// The object on which the transactions depend, if there is one.
    pub key: Option<String>,
    /// The reason in one sentence.
    #[serde(rename = "why")]
    pub reason: String,
}
