//! The findings of all combinations, as one list.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::ops::Deref;
use std::path::PathBuf;

use rashomon_report::describe::{count, counted};
use rashomon_search::Finding;
use serde::{Deserialize, Serialize};

use crate::{CampaignPlan, CombinationSummary, Expectation, FailureHistory, Occurrence};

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
    /// The path of the regression test that has failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub test: Option<String>,
    /// The number of finished runs of these combinations.
    pub of_runs: u64,
    /// Whether a `[[known]]` block has its signature, even if that block is for other faults or another test.
    #[serde(default)]
    pub has_known_signature: bool,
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
    /// The fault kinds that remain.
    #[serde(default)]
    pub faults: BTreeSet<String>,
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
        let block = |faults: &BTreeSet<String>| {
            let mut lines = vec![format!("signature = {}", toml::Value::from(self.signature.as_str()))];
            if !faults.is_empty() {
                lines.push(format!("faults = {}", toml::Value::from(Vec::from_iter(faults.iter().cloned()))));
            }
            lines.extend(self.test.as_deref().map(|path| format!("test = {}", toml::Value::from(path))));
            format!("[[known]]\n{}\nlink = \"\"", lines.join("\n"))
        };
        Vec::from_iter(self.needed_faults().into_iter().map(block)).join("\n\n")
    }

    /// Sets of fault kinds, so that each of its runs has one of them. A set is only empty if a run failed without faults.
    fn needed_faults(&self) -> Vec<&BTreeSet<String>> {
        match &self.shrunk {
            Some(shrunk) if shrunk.faults.is_subset(&self.common_faults) => vec![&shrunk.faults],
            _ if !self.common_faults.is_empty() => vec![&self.common_faults],
            // For example, either a kill or a power loss triggers the bug.
            _ => self.fault_sets.0.iter().collect(),
        }
    }

    fn is_same(&self, other: &Self) -> bool {
        self.system == other.system && self.finding.is_same(other) && self.is_expected == other.is_expected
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

/// The findings of a campaign: first those that fail it, the new and the frequent ones before the others.
pub(crate) fn findings(
    combinations: &[CombinationSummary],
    history: &FailureHistory,
    plan: &CampaignPlan,
) -> Vec<CampaignFinding> {
    let started_at = plan.started_at.as_str();
    let mut all: Vec<CampaignFinding> = Vec::new();
    for summary in combinations {
        let combination = &summary.combination;
        for finding in &summary.findings {
            let first_seen = history.first_seen(&combination.id, &finding.signature);
            let found = CampaignFinding {
                system: combination.system_name().into(),
                finding: finding.clone(),
                combinations: vec![combination.id.clone()],
                test: combination.regression_test().map(Into::into),
                of_runs: summary.finished_runs(),
                is_expected: combination.expect != Expectation::Valid,
                is_new: first_seen.is_some_and(|first| first.started_at == started_at),
                seen_since: first_seen.filter(|first| first.started_at != started_at).cloned(),
                has_known_signature: plan.known.0.iter().any(|known| known.matches(&finding.signature)),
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
