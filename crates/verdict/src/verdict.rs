//! `verdict.json`, the result of a run for programs. `docs/reference/verdict.md` describes every field.

use std::collections::BTreeMap;
use std::collections::BTreeSet;
use std::fmt;

use rashomon_core::Time;
use serde::{Deserialize, Serialize};

use crate::failure::{Failure, Signature};
use crate::statistics::Statistics;
use crate::{Anomaly, Goal, NodeEvent, OperationRecord, PropertyResult, TrustProblem};

/// The version of the format of `verdict.json`. `rashomon-store` migrates the older ones.
pub const SCHEMA_VERSION: u32 = 6;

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
    /// The role or service of each node, by names such as `n4`. Empty if all nodes are alike.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub roles: BTreeMap<String, String>,
    /// The verdict of the run.
    pub verdict: Verdict,
    /// The result in one sentence that needs no background: `6,507 of 10,096 acknowledged elements were lost`.
    pub summary: String,
    /// The reason for the verdict, in one paragraph.
    pub reason: String,
    /// Every violated property once for each of its causes, the main one first. Empty unless the run is invalid.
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
    /// The models, and the invariants, guards, test commands and assertions of the user.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub properties: Vec<PropertyResult>,
    /// The smallest set of operations found that proves the first violation: those of the first anomaly. Empty if there is none.
    pub witness: Vec<OperationRecord>,
    /// The violations found, in order of time.
    pub anomalies: Vec<Anomaly>,
    /// What the servers logged around the operations of the witness, in order of time.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub log_lines: Vec<LogLine>,
    /// What the run set out to do, and how often it did.
    #[serde(default)]
    pub goals: Vec<Goal>,
    /// Why its observation is broken or incomplete.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub trust_problems: Vec<TrustProblem>,
    /// Whether a check rejects the history, but data of earlier runs on hosts of the user may explain that.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub may_have_earlier_data: bool,
    /// What the run did not test, one sentence each: `the leader was never killed`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub not_tested: Vec<String>,
    /// The exits that are not reported as crashes, and the restarts that Rashomon made.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub exits_and_restarts: Vec<NodeEvent>,
    /// Counts, rates and latencies.
    pub statistics: Statistics,
}

impl VerdictFile {
    /// Whether the run is only `unknown` because too little happened in it. Among many random runs, some are like that.
    #[must_use]
    pub fn shows_too_little(&self) -> bool {
        self.verdict == Verdict::Unknown && self.trust_problems.is_empty()
    }

    /// The violation that proves the failure with this cause or signature. `None` if the run lacks that failure, or only knows that it exists.
    #[must_use]
    pub fn anomaly_of(&self, name: &Signature) -> Option<&Anomaly> {
        let position = self.failures.iter().position(|failure| failure.is_named(name))?;
        let Failure { signature, description, .. } = &self.failures[position];
        let by_kind = self.anomalies.iter().find(|anomaly| signature.as_str().ends_with(&anomaly.kind));
        let by_description = || self.anomalies.iter().find(|anomaly| anomaly.summary.contains(description));
        let main = self.anomalies.first().filter(|_| position == 0);
        by_kind.or_else(by_description).or(main)
    }

    /// One sentence for each trust problem, and for each required goal that was missed.
    #[must_use]
    pub fn reasons_for_unknown(&self) -> Vec<String> {
        let missed = self.goals.iter().filter(|goal| goal.prevents_pass());
        self.trust_problems.iter().map(ToString::to_string).chain(missed.map(Goal::shortfall)).collect()
    }
}

/// The evidence that a run in virtual time repeats exactly.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Replay {
    /// Covers every step of the run, and all bytes that programs wrote or sent: 16 hexadecimal digits.
    pub hash: String,
    /// The hash of another run of the same plan; `None` if there was only one run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub other_hash: Option<String>,
    /// A sentence about the first step in which the two runs differ.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_difference: Option<String>,
    /// What may give the plan another hash on another machine, by names such as `kernel`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub machine: BTreeMap<String, String>,
    /// If the hashes differ: a phrase for each entry of `machine` that differs, too.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub machine_differences: Vec<String>,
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
        let mut differences = self.machine_differences.iter().chain(&self.first_difference);
        differences.try_for_each(|difference| write!(f, "; {difference}"))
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

impl Remark {
    /// The title of the remark that shows where threads were held in a shrunk race.
    pub const INTERLEAVING: &str = "interleaving";
    /// The title of the remark with the call stacks of a server that hangs.
    pub const BLOCKED_THREADS: &str = "threads that wait for a lock or a condition variable";
    /// The title of the remark that lists settings which the description says nothing about.
    pub const UNEXPLAINED_SETTINGS: &str = "if the system is correct, check the settings";

    /// Whether it shows code of the server. Only a run that records details has call stacks.
    #[must_use]
    pub fn has_call_stacks(&self) -> bool {
        [Self::INTERLEAVING, Self::BLOCKED_THREADS].contains(&self.title.as_str())
    }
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

#[cfg(test)]
mod tests {
    use super::*;

    const ALL: [Verdict; 3] = [Verdict::Valid, Verdict::Invalid, Verdict::Unknown];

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

    /// If this fails, the schema changed. That needs a new [`SCHEMA_VERSION`], and an update of `docs/reference/verdict.md`.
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
    fn a_file_of_version_3_opens_whole() {
        let text = include_str!("../tests/verdict-3.json");
        let file: VerdictFile = serde_json::from_str(text).unwrap();
        assert_eq!(serde_json::to_string_pretty(&file).unwrap() + "\n", text);
    }
}
