//! The record of a finished run: one line of `runs.jsonl`.

use rashomon_report::{LostWrites, Verdict};
use serde::{Deserialize, Serialize};

/// A finished run.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct RunRecord {
    /// The id of its combination.
    pub combination: String,
    /// The version of the system under test.
    pub version: String,
    /// The value of `--seed` that repeats the run.
    pub seed: u64,
    /// The verdict, or that there is none.
    pub outcome: RunOutcome,
    /// The result in one sentence.
    pub summary: String,
    /// The reason for the verdict, in one paragraph.
    pub reason: String,
    /// The consistency levels and properties that were checked: `read-committed`, `bank`, ...
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub checked: Vec<String>,
    /// The kind of the first violation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<String>,
    /// How many acknowledged writes were lost, if that is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lost_writes: Option<LostWrites>,
    /// The shell command that repeats the run.
    pub command: String,
    /// The folder of the run, relative to that of the campaign. `None` if it was removed: a simulated run can be repeated exactly.
    pub folder: Option<String>,
    /// How long the run took.
    pub seconds: f64,
    /// How long the campaign had been running at the end of the run, without interruptions.
    pub elapsed_seconds: f64,
}

/// The result of a run.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum RunOutcome {
    /// No violation was found.
    Valid,
    /// A violation was found.
    Invalid,
    /// The run shows too little.
    Unknown,
    /// Too little happened in a simulated run, for example because its faults left no server that could respond. One such run says
    /// nothing, but it does no harm among others.
    Idle,
    /// There is no verdict: a server did not start, the disk was full, the run took too long, ...
    Error,
}

impl From<Verdict> for RunOutcome {
    fn from(verdict: Verdict) -> Self {
        match verdict {
            Verdict::Valid => Self::Valid,
            Verdict::Invalid => Self::Invalid,
            Verdict::Unknown => Self::Unknown,
        }
    }
}
