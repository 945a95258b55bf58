//! The failures of earlier campaigns: when each was seen first and last.

use rashomon_report::{Failure, Signature};
use serde::{Deserialize, Serialize};

use crate::{CampaignPlan, CampaignRun, Combination, PastCampaign, Records};

/// How many seeds are kept for each failure: the most recent ones.
const SEEDS: usize = 20;
/// The same for versions.
const VERSIONS: usize = 100;

/// The failures of all campaigns so far.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct FailureHistory {
    /// [`FailureHistory::SCHEMA_VERSION`] of the writer.
    pub schema_version: u32,
    /// The failures, in the order in which they were first seen.
    pub failures: Vec<PastFailure>,
    /// The verdicts of the last campaigns, the oldest first.
    pub campaigns: Vec<PastCampaign>,
}

/// Failures with one signature in one combination.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct PastFailure {
    /// The id of the combination.
    pub combination: String,
    /// The name of the combination.
    pub name: String,
    /// What failed. Older files only have the kind of violation.
    #[serde(alias = "kind")]
    pub signature: Signature,
    /// The most recent violation in one sentence.
    pub summary: String,
    /// The first campaign with this violation.
    pub first_seen: Occurrence,
    /// The last campaign with this violation.
    pub last_seen: Occurrence,
    /// The most recent seeds with this violation.
    pub seeds: Vec<u64>,
    /// The most recent other versions with this violation. Branches may share the file.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub other_versions: Vec<String>,
}

/// A campaign in which a violation was found.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Occurrence {
    /// When the campaign began.
    #[serde(rename = "began")]
    pub started_at: String,
    /// The version of the system under test.
    pub version: String,
}

impl Default for FailureHistory {
    fn default() -> Self {
        Self { schema_version: Self::SCHEMA_VERSION, failures: Vec::new(), campaigns: Vec::new() }
    }
}

impl FailureHistory {
    /// The version of the format. It increases if a field is removed or changes its meaning.
    pub const SCHEMA_VERSION: u32 = 1;

    /// Adds the violations of a campaign. Adding them again changes nothing.
    pub fn add(&mut self, plan: &CampaignPlan, records: &Records) {
        for combination in &plan.combinations {
            for run in records.of(combination) {
                for failure in run.violations() {
                    self.add_failure(&plan.started_at, combination, run, failure);
                }
            }
        }
    }

    fn add_failure(&mut self, started_at: &str, combination: &Combination, run: &CampaignRun, failure: Failure) {
        let occurrence = Occurrence { started_at: started_at.into(), version: run.version.clone() };
        let position = self.failures.iter().position(|past| past.is(&combination.id, &failure.signature));
        let position = position.unwrap_or(self.failures.len());
        if position == self.failures.len() {
            self.failures.push(PastFailure {
                combination: combination.id.clone(),
                name: combination.name.clone(),
                signature: failure.signature,
                summary: String::new(),
                first_seen: occurrence.clone(),
                last_seen: occurrence.clone(),
                seeds: Vec::new(),
                other_versions: Vec::new(),
            });
        }
        let past = &mut self.failures[position];
        past.summary = failure.description;
        let previous = std::mem::replace(&mut past.last_seen, occurrence);
        past.other_versions.push(previous.version);
        past.other_versions.retain(|version| *version != run.version);
        past.other_versions.drain(..past.other_versions.len().saturating_sub(VERSIONS));
        past.seeds.retain(|seed| *seed != run.seed);
        past.seeds.push(run.seed);
        past.seeds.drain(..past.seeds.len().saturating_sub(SEEDS));
    }

    /// The violations of a combination.
    pub(crate) fn of<'a>(&'a self, combination: &'a str) -> impl Iterator<Item = &'a PastFailure> {
        self.failures.iter().filter(move |past| past.combination == combination)
    }

    /// The violations of the combination in the version that is tested now.
    pub(crate) fn in_version<'a>(&'a self, combination: &'a Combination) -> impl Iterator<Item = &'a PastFailure> {
        let version = &combination.version;
        self.of(&combination.id)
            .filter(move |past| past.last_seen.version == *version || past.other_versions.contains(version))
    }

    /// The first campaign that found this signature in the combination with this id.
    pub(crate) fn first_seen(&self, combination: &str, signature: &Signature) -> Option<&Occurrence> {
        self.failures.iter().find(|past| past.is(combination, signature)).map(|past| &past.first_seen)
    }
}

impl PastFailure {
    fn is(&self, combination: &str, signature: &Signature) -> bool {
        self.combination == combination && self.signature == *signature
    }
}
