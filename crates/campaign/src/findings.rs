//! The findings of all combinations, as one list.

use std::cmp::Reverse;
use std::ops::Deref;
use std::path::PathBuf;

use rashomon_report::describe::{count, counted};
use rashomon_search::Finding;
use serde::{Deserialize, Serialize};

use crate::{CombinationSummary, Expectation, FailureHistory, Occurrence};

/// All failures of one system with the same signature.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct CampaignFinding {
    /// The name of the system.
    pub system: String,
    /// The signature, what the runs have in common, and the smallest one.
    #[serde(flatten)]
    pub finding: Finding,
    /// The ids of the combinations that have it.
    pub combinations: Vec<String>,
    /// The number of finished runs of these combinations.
    pub of_runs: u64,
    /// Whether they expect or allow violations.
    pub is_expected: bool,
    /// The first campaign that found it in the last of these combinations. `None` if that is this campaign.
    pub seen_since: Option<Occurrence>,
    /// Whether this campaign is the first one. Always false in a shard, which can't know it.
    pub is_new: bool,
    /// Its smallest run after shrinking. Only new findings of simulated runs have one, if the time was enough.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shrunk: Option<ShrunkRun>,
}

/// The result of shrinking a finding.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ShrunkRun {
    /// Relative to the folder of the campaign.
    pub folder: PathBuf,
    /// For people: `2 operations, 1 node, 1 client, 1 fault, 1.20 s`.
    pub size: String,
}

impl CampaignFinding {
    /// Whether it makes the exit code 1.
    #[must_use]
    pub fn fails(&self) -> bool {
        !self.is_expected && self.known.is_none()
    }

    /// `3 of 20 runs`.
    #[must_use]
    pub fn frequency(&self) -> String {
        format!("{} of {}", count(self.runs), counted(self.of_runs as usize, "run"))
    }

    /// `new`, `known: LINK`, `expected`, or since when it was seen.
    #[must_use]
    pub fn status(&self) -> String {
        match (&self.known, &self.seen_since) {
            (Some(link), _) => format!("known: {link}"),
            _ if self.is_expected => "expected".into(),
            (None, Some(first)) => format!("seen since {}, version {}", first.started_at, first.version),
            (None, None) if self.is_new => "new".into(),
            (None, None) => "in this shard".into(),
        }
    }

    /// The lines of TOML that mark it as known, once they have a link.
    #[must_use]
    pub fn known_block(&self) -> String {
        format!("[[known]]\nsignature = {}\nlink = \"\"", toml::Value::from(self.signature.as_str()))
    }

    fn is_same(&self, other: &Self) -> bool {
        self.system == other.system && self.signature == other.signature && self.is_expected == other.is_expected
    }

    fn merge(&mut self, other: Self) {
        self.finding.merge(other.finding);
        self.combinations.extend(other.combinations);
        self.of_runs += other.of_runs;
        // It is news if a finding spreads to another combination.
        self.is_new |= other.is_new;
        self.seen_since = self.seen_since.take().and(other.seen_since);
    }
}

impl Deref for CampaignFinding {
    type Target = Finding;

    fn deref(&self) -> &Finding {
        &self.finding
    }
}

/// The findings of the campaign that began at `started_at`: first those that fail it, the new and the frequent ones before the others.
pub(crate) fn findings(
    combinations: &[CombinationSummary],
    history: &FailureHistory,
    started_at: &str,
) -> Vec<CampaignFinding> {
    let mut all: Vec<CampaignFinding> = Vec::new();
    for summary in combinations {
        let combination = &summary.combination;
        for finding in &summary.findings {
            let first_seen = history.first_seen(&combination.id, &finding.signature);
            let found = CampaignFinding {
                system: combination.system_name().into(),
                finding: finding.clone(),
                combinations: vec![combination.id.clone()],
                of_runs: summary.finished_runs(),
                is_expected: combination.expect != Expectation::Valid,
                is_new: first_seen.is_some_and(|first| first.started_at == started_at),
                seen_since: first_seen.filter(|first| first.started_at != started_at).cloned(),
                shrunk: None,
            };
            match all.iter_mut().find(|other| other.is_same(&found)) {
                Some(same) => same.merge(found),
                None => all.push(found),
            }
        }
    }
    all.sort_by_key(|found| (!found.fails(), found.is_expected, found.seen_since.is_some(), Reverse(found.runs)));
    all
}
