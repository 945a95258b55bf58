//! What a campaign runs, as it is saved in `campaign.json`.

use std::path::PathBuf;

use rashomon_search::KnownFindings;
use rashomon_store::format::{self, FormatError};
use rashomon_store::project::is_project_file;
use serde::{Deserialize, Serialize};

use crate::{Combination, Records, Shard};

/// What a campaign runs.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct CampaignPlan {
    /// The version of [`format::CAMPAIGN`].
    pub schema_version: u32,
    /// The version of Rashomon that began the campaign.
    pub rashomon_version: String,
    /// The name of the file, without its extension. For a search, its system and a checksum of its options.
    pub name: String,
    /// The absolute path of the file on the machine that began the campaign. `None` for a search.
    pub file: Option<PathBuf>,
    /// When the campaign began: UTC, RFC 3339. It identifies the campaign.
    #[serde(rename = "began")]
    pub started_at: String,
    /// The seed of all blocks that have none of their own.
    pub seed: u64,
    /// The shard that this machine runs. `None` for all runs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shard: Option<Shard>,
    /// The findings that don't fail the campaign.
    #[serde(default)]
    pub known: KnownFindings,
    /// The combinations, in the order of the file.
    pub combinations: Vec<Combination>,
}

impl CampaignPlan {
    /// Reads `campaign.json` of any released version.
    ///
    /// # Errors
    /// It is damaged, or of a newer version.
    pub fn read(json: &[u8]) -> Result<Self, FormatError> {
        format::CAMPAIGN.read(json)
    }

    /// Whether it is what `rashomon test` runs: one system, or a project. `latest` in the results then leads to its failure.
    pub(crate) fn is_test(&self) -> bool {
        self.file.as_deref().is_none_or(is_project_file)
    }

    /// The known findings that apply to the runs of a combination.
    #[must_use]
    pub fn known_in(&self, combination: &Combination) -> KnownFindings {
        self.known.for_test(&combination.plain_system_name, combination.regression_test())
    }

    /// The number of runs.
    #[must_use]
    pub fn runs(&self) -> u64 {
        self.combinations.iter().map(|combination| combination.count).fold(0, u64::saturating_add)
    }

    /// The shards with missing results: the number of missing runs, and of all runs. Without shards, the whole campaign is one.
    #[must_use]
    pub fn missing(&self, records: &Records) -> Vec<(Option<Shard>, u64, u64)> {
        let missing = |plan: &Self| plan.runs() - records.of_plan(plan).count() as u64;
        if missing(self) == 0 {
            return Vec::new();
        }
        let shards = self.shard.map_or_else(|| vec![None], |shard| shard.all().map(Some).collect());
        let of_shard = |shard| {
            let own = Self { shard, ..self.clone() }.own();
            (shard, missing(&own), own.runs())
        };
        shards.into_iter().map(of_shard).filter(|(_, missing, _)| *missing > 0).collect()
    }

    /// Why the results of another campaign can't be combined with those of this one.
    #[must_use]
    pub fn difference(&self, other: &Self) -> Option<String> {
        if self.name != other.name {
            return Some(format!("it is the campaign {}", other.name));
        }
        if self.seed != other.seed {
            return Some(format!("its seed is {} instead of {}", other.seed, self.seed));
        }
        let runs = |plan: &Self| {
            let key = |combination: &Combination| {
                let Combination { id, first_seed, count, expect, .. } = combination;
                (id.clone(), *first_seed, *count, *expect)
            };
            plan.combinations.iter().map(key).collect::<Vec<_>>()
        };
        if runs(self) != runs(other) {
            return Some("its campaign file was different".into());
        }
        let mut pairs = self.combinations.iter().zip(&other.combinations);
        let (ours, theirs) = pairs.find(|(ours, theirs)| ours.version != theirs.version)?;
        Some(format!("its version of {} is {:?} instead of {:?}", ours.system, theirs.version, ours.version))
    }
}
