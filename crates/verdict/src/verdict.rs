//! `verdict.json`, the result of a run for programs. `docs/reference/verdict.md` describes every field.

use std::collections::BTreeMap;
use std::collections::BTreeSet;
use std::fmt;

use rashomon_core::Time;
use rashomon_history::{Operation, Outcome, ProcessId};
use serde::{Deserialize, Serialize};

use crate::describe;
use crate::failure::Failure;
use crate::statistics::Statistics;
use crate::text::clipped;

/// The schema version of `verdict.json`. It increases when a field is removed or changes its meaning. New fields don't change
/// it, so readers must ignore unknown fields.
pub const SCHEMA_VERSION: u32 = 2;

/// The result of a check or a run.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Verdict {
    /// No violation was found.
    Valid,
    /// A violation was found: the history is not linearizable, not serializable, ...
    Invalid,
    /// The run did too little, or the check exceeded its budget.
    Unknown,
}

impl Verdict {
    /// The exit code of a command with this verdict: 0, 1 or 2.
    #[must_use]
    pub fn exit_code(self) -> u8 {
        match self {
            Self::Valid => 0,
            Self::Invalid => 1,
            Self::Unknown => 2,
        }
    }

    /// The combined verdict: `invalid` overrides `unknown`, and `unknown` overrides `valid`.
    #[must_use]
    pub fn worse(self, other: Self) -> Self {
        match (self, other) {
            (Self::Invalid, _) | (_, Self::Invalid) => Self::Invalid,
            (Self::Unknown, _) | (_, Self::Unknown) => Self::Unknown,
            (Self::Valid, Self::Valid) => Self::Valid,
        }
    }

    /// `valid`, `invalid` or `unknown`.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Valid => "valid",
            Self::Invalid => "invalid",
            Self::Unknown => "unknown",
        }
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// An [`Outcome`] without its result.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum OutcomeKind {
    /// The operation took effect.
    Ok,
    /// The operation did not take effect.
    Fail,
    /// The operation may have taken effect or not.
    Info,
}

impl OutcomeKind {
    /// The name in histories: `ok`, `fail`, `info`.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Fail => "fail",
            Self::Info => "info",
        }
    }
}

impl From<&Outcome> for OutcomeKind {
    fn from(outcome: &Outcome) -> Self {
        match outcome {
            Outcome::Ok(_) => Self::Ok,
            Outcome::Fail(_) => Self::Fail,
            Outcome::Info(_) => Self::Info,
        }
    }
}

/// The contents of `verdict.json`.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct VerdictFile {
    /// [`SCHEMA_VERSION`] at the time of writing.
    pub schema_version: u32,
    /// The version of Rashomon that wrote the file.
    pub rashomon_version: String,
    /// The version of the system under test, if it is known: `15.4`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub system_version: Option<String>,
    /// The library that the clients used, if it is known: `kafka-clients 4.4.0`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client_library: Option<String>,
    /// The digest of each container image that nodes ran from, by its name in the description.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub images: BTreeMap<String, String>,
    /// The verdict of the run.
    pub verdict: Verdict,
    /// The result in one sentence that needs no background: `6,507 of 10,096 acknowledged elements were lost`.
    pub summary: String,
    /// The reason for the verdict, in one paragraph.
    pub reason: String,
    /// Every violated property once, the main one first. Empty unless the run is invalid.
    #[serde(default)]
    pub failures: Vec<Failure>,
    /// Background that is needed to interpret the verdict.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub remarks: Vec<Remark>,
    /// The start time of the run: UTC, RFC 3339. `None` if a recorded history was checked.
    #[serde(rename = "began")]
    pub started_at: Option<String>,
    /// The shell command that repeats the run.
    pub command: String,
    /// The hash of a run in virtual time, and whether a second run had the same one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replay: Option<Replay>,
    /// The result of each check.
    pub checkers: Vec<CheckerReport>,
    /// The smallest set of operations found that proves the first violation: those of the first anomaly. Empty if there is none.
    pub witness: Vec<OperationRecord>,
    /// The violations found, in order of time.
    pub anomalies: Vec<Anomaly>,
    /// What the servers logged around the operations of the witness, in order of time.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub log_lines: Vec<LogLine>,
    /// When the violation became likely. Only `rashomon bisect` measures it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bisection: Option<Bisection>,
    /// Conditions that a run must meet to be called `valid`.
    pub guards: Vec<Guard>,
    /// What the run did not test, one sentence each: `the leader was never killed`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub not_tested: Vec<String>,
    /// Counts, rates and latencies.
    pub statistics: Statistics,
}

impl VerdictFile {
    /// Whether the run is only `unknown` because too little happened in it. Among many random runs, some are like that.
    #[must_use]
    pub fn shows_too_little(&self) -> bool {
        let is_checked = self.checkers.iter().all(|checker| checker.verdict == Verdict::Valid);
        self.verdict == Verdict::Unknown
            && (is_checked || self.statistics.operations.ok == 0)
            && self.guards.iter().all(|guard| guard.held || guard.is_coverage)
    }
}

/// The evidence that a run in virtual time repeats exactly.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Replay {
    /// Covers every step of the run, and all bytes that programs wrote or sent: 16 hexadecimal digits.
    pub hash: String,
    /// The hash of another run of the same plan; `None` if there was only one run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub other_hash: Option<String>,
    /// A sentence about the first step in which the two runs differ.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_difference: Option<String>,
}

impl Replay {
    /// Whether two runs had the same hash.
    #[must_use]
    pub fn is_exact(&self) -> bool {
        self.other_hash.as_ref() == Some(&self.hash)
    }
}

impl fmt::Display for Replay {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.hash)?;
        match &self.other_hash {
            None => Ok(()),
            Some(_) if self.is_exact() => f.write_str(", exactly reproducible: two runs had this hash"),
            Some(other) => write!(f, ", NOT exactly reproducible: another run had the hash {other}"),
        }?;
        self.first_difference.iter().try_for_each(|difference| write!(f, "; {difference}"))
    }
}

/// Background that is needed to interpret a verdict, such as a known limitation of the tested protocol. Remarks don't change the
/// verdict.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Remark {
    /// A short title: `a known limit of three-phase commit`.
    pub title: String,
    /// The explanation.
    pub text: String,
    /// A reference, such as a paper and its section.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<String>,
}

/// The result of one check.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct CheckerReport {
    /// The model or property: `cas-register`, `set`, ...
    pub name: String,
    /// The consistency level that was checked: `linearizable`, `read-committed`, ... `None` for properties, which have no levels.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub consistency: Option<String>,
    /// The verdict of this check.
    pub verdict: Verdict,
    /// The algorithm that found the result.
    pub algorithm: String,
    /// How long the check took, without reading the history.
    pub seconds: f64,
    /// The number of checked operations.
    pub operations: u64,
    /// The peak memory usage of the check, if it was measured.
    pub peak_memory_bytes: Option<u64>,
    /// Whether an independent verifier confirmed the verdict. `None` if the check found no result, or did not check the
    /// history.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verified: Option<bool>,
    /// The reason for the verdict. Empty if `valid` needs no explanation.
    pub reason: String,
}

/// What the checks with a result have checked, each once: consistency levels first, then the names of properties.
#[must_use]
pub fn checked_guarantees(checkers: &[CheckerReport]) -> Vec<String> {
    let decided = || checkers.iter().filter(|checker| checker.verdict != Verdict::Unknown);
    let levels = decided().filter_map(|checker| checker.consistency.as_ref());
    let properties = decided().filter(|checker| checker.consistency.is_none()).map(|checker| &checker.name);
    let mut listed = BTreeSet::new();
    levels.chain(properties).filter(|name| listed.insert(*name)).cloned().collect()
}

/// How often a violation comes back if a run is repeated up to some time, and continues with other random choices.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Bisection {
    /// The result in one sentence.
    pub summary: String,
    /// The measurements, in order of time.
    pub points: Vec<BranchPoint>,
    /// The two neighboring points between which the share of failures rises most; `None` if chance can explain the rise.
    pub rise_ns: Option<(Time, Time)>,
    /// What the servers logged around the rise, in order of time.
    pub log_lines: Vec<LogLine>,
}

/// The runs that share their past up to one time.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct BranchPoint {
    /// The end of the shared past.
    pub time_ns: Time,
    /// How many of the runs had the same kind of violation.
    pub failed: u64,
    /// How many runs there were, at least one.
    pub runs: u64,
}

/// A line that a server logged.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct LogLine {
    /// The node that logged the line: `n2`.
    pub node: String,
    /// When the line appeared in the log, up to 20 ms late.
    pub time_ns: Time,
    /// The line, shortened if it is long.
    pub text: String,
}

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
    /// The affected object, if there is exactly one.
    pub key: Option<String>,
    /// An explanation that needs no knowledge of the checker.
    pub explanation: String,
    /// The operations that prove the violation, in an order that is easy to follow.
    pub operations: Vec<OperationRecord>,
    /// The cycle of transactions, if the violation is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cycle: Option<Cycle>,
}

impl Anomaly {
    /// The meaning of [`Anomaly::kind`], if remarks or campaigns depend on it.
    #[must_use]
    pub fn known_kind(&self) -> Option<KnownKind> {
        KnownKind::named(&self.kind)
    }
}

/// The kinds of violations that remarks and campaigns treat specially. In files a kind is a name, since each check has its own.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum KnownKind {
    /// A server ended although no fault killed it.
    Crash,
    /// A cluster of real servers did not work again after all faults had ended.
    NoRecovery,
    /// A server logged a line that `fail_on_log` forbids.
    ErrorInLog,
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
    /// The name of [`KnownKind::ErrorInLog`].
    pub const ERROR_IN_LOG: &str = "error in the log";
    /// The name of [`KnownKind::LostWrite`].
    pub const LOST_WRITE: &str = "lost write";

    /// Parses the `kind` of an anomaly. No other code compares these names.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Some(match name {
            Self::CRASH => Self::Crash,
            Self::NO_RECOVERY => Self::NoRecovery,
            Self::ERROR_IN_LOG => Self::ErrorInLog,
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

/// One operation of a history.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct OperationRecord {
    /// The `index` of the invocation in the history.
    pub index: u64,
    /// The process that invoked the operation.
    pub process: ProcessId,
    /// The node that the client is assigned to, if known.
    pub node: Option<String>,
    /// The node that responded, if it is another one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "answered_by")]
    pub responding_node: Option<String>,
    /// The call with its result: `read x: 12`. Texts of more than 10,000 characters are shortened.
    pub text: String,
    /// `ok`, `fail` or `info`.
    pub outcome: OutcomeKind,
    /// The time of the invocation.
    pub invoked_ns: Time,
    /// The time of the completion; `None` if there was no response.
    pub completed_ns: Option<Time>,
}

impl OperationRecord {
    /// The node that responded, or else the one that the client is assigned to, if known.
    #[must_use]
    pub fn responder(&self) -> Option<&str> {
        self.responding_node.as_deref().or(self.node.as_deref())
    }
}

/// Reads of whole databases made verdicts larger than histories. The history contains them in full.
const TEXT_MAX: usize = 10_000;

impl From<&Operation> for OperationRecord {
    fn from(operation: &Operation) -> Self {
        Self {
            index: operation.invoke_index,
            process: operation.process,
            node: operation.node.as_deref().map(Into::into),
            responding_node: operation
                .responding_node
                .as_deref()
                .filter(|_| operation.responding_node != operation.node)
                .map(Into::into),
            text: clipped(&describe::operation(operation), TEXT_MAX).into_owned(),
            outcome: (&operation.outcome).into(),
            invoked_ns: operation.invoked,
            completed_ns: operation.completed,
        }
    }
}

/// One condition that a run must meet to be called `valid`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Guard {
    /// The condition: `every kill took effect`.
    pub name: String,
    /// Whether the run met it.
    pub held: bool,
    /// The numbers behind it: `6 of 6`.
    pub detail: String,
    /// Whether it only asks that enough has happened. Otherwise its failure means that something went wrong.
    #[serde(rename = "coverage", default, skip_serializing_if = "std::ops::Not::not")]
    pub is_coverage: bool,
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

#[cfg(test)]
mod tests {
    use super::*;

    const ALL: [Verdict; 3] = [Verdict::Valid, Verdict::Invalid, Verdict::Unknown];

    #[test]
    fn long_values_are_only_in_the_history() {
        let mut history = crate::testing::TestHistory::default();
        history.ok(0, "n1", 0, 1, "read", "x", &format!("[{}1]", "1, ".repeat(100_000)));
        let record = OperationRecord::from(&history.build().operations()[0]);
        assert!(record.text.starts_with("read x: [1, 1") && record.text.len() < 10_100, "{}", record.text.len());
    }

    #[test]
    fn only_checks_with_a_result_count_as_checked() {
        let checker = |name: &str, consistency: Option<&str>, verdict| CheckerReport {
            name: name.into(),
            consistency: consistency.map(Into::into),
            verdict,
            ..crate::testing::stale_read().0.checkers.remove(0)
        };
        let checkers = [
            checker("bank", None, Verdict::Valid),
            checker("fencing", None, Verdict::Unknown),
            checker("rw-register", Some("read-committed"), Verdict::Valid),
            checker("list-append", Some("read-committed"), Verdict::Invalid),
        ];
        assert_eq!(checked_guarantees(&checkers), ["read-committed", "bank"]);
    }

    #[test]
    fn exit_codes_follow_the_documentation() {
        assert_eq!(ALL.map(Verdict::exit_code), [0, 1, 2]);
    }

    #[test]
    fn invalid_overrides_unknown_and_unknown_overrides_valid() {
        for verdict in ALL {
            assert_eq!(verdict.worse(verdict), verdict);
            assert_eq!(Verdict::Invalid.worse(verdict), Verdict::Invalid);
            assert_eq!(verdict.worse(Verdict::Invalid), Verdict::Invalid);
            assert_eq!(Verdict::Valid.worse(verdict), verdict);
            assert_eq!(verdict.worse(Verdict::Valid), verdict);
        }
    }

    /// If this fails, the schema changed. New fields are fine: add them here and in `docs/reference/verdict.md`. For other changes increase
    /// [`SCHEMA_VERSION`].
    #[test]
    fn the_schema_is_stable() {
        let (file, _) = crate::testing::stale_read();
        let text = serde_json::to_string_pretty(&file).unwrap() + "\n";
        if std::env::var_os("RASHOMON_BLESS").is_some() {
            std::fs::write(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/verdict.json"), &text).unwrap();
        }
        let golden = include_str!("../tests/verdict.json");
        assert_eq!(text, golden, "the schema of verdict.json changed");
        assert_eq!(serde_json::from_str::<VerdictFile>(golden).unwrap(), file);
    }

    #[test]
    fn unknown_fields_of_newer_files_are_ignored() {
        let mut newer: serde_json::Value = serde_json::from_str(include_str!("../tests/verdict.json")).unwrap();
        newer["added_later"] = "whatever".into();
        newer["statistics"]["added_later"] = 7.into();
        let file: VerdictFile = serde_json::from_value(newer).unwrap();
        assert_eq!(file.verdict, Verdict::Invalid);
    }
}
