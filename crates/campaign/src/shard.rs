//! A campaign on several machines: each one runs a shard.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::{CampaignPlan, Combination};

/// The maximum number of shards. `merge` looks for each one.
const MAX_SHARDS: u64 = 10_000;

/// One of several parts of a campaign that have the same size.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct Shard {
    /// From 1 on.
    number: u64,
    count: u64,
}

/// A text is not a shard.
#[derive(Debug, thiserror::Error)]
#[error("must look like 2/5, which is the second of five shards; there can be up to {MAX_SHARDS}")]
pub struct ShardError;

impl Shard {
    /// Shard `number`, from 1 on, of `count`. `None` if there is no such shard.
    #[must_use]
    pub fn new(number: u64, count: u64) -> Option<Self> {
        ((1..=count).contains(&number) && count <= MAX_SHARDS).then_some(Self { number, count })
    }

    /// All shards of the campaign that this one belongs to.
    pub fn all(self) -> impl Iterator<Item = Self> {
        (1..=self.count).map(move |number| Self { number, ..self })
    }

    /// The shard in names of files: `2-of-5`.
    #[must_use]
    pub fn file_name(self) -> String {
        format!("{}-of-{}", self.number, self.count)
    }

    /// Whether this is the whole campaign.
    #[must_use]
    pub fn is_all(self) -> bool {
        self.count == 1
    }

    /// How many of the first `runs` runs belong to this shard and those before it, if the runs are dealt out like cards.
    fn up_to_this(self, runs: u64) -> u64 {
        runs / self.count * self.number + (runs % self.count).min(self.number)
    }

    /// How many of them belong to the shards before it.
    fn before_this(self, runs: u64) -> u64 {
        Self { number: self.number - 1, ..self }.up_to_this(runs)
    }
}

impl CampaignPlan {
    /// The runs of this plan's shard. Each combination is spread over all shards. No shard has more than one simulated and one real run more
    /// than another.
    #[must_use]
    pub fn own(&self) -> Self {
        let Some(shard) = self.shard else { return self.clone() };
        // Of simulated and of real runs.
        let mut dealt = [0, 0];
        let own = |combination: &Combination| {
            let begin = &mut dealt[usize::from(combination.is_simulated())];
            let end = *begin + combination.count;
            let skipped = shard.before_this(end) - shard.before_this(*begin);
            let count = shard.up_to_this(end) - shard.up_to_this(*begin) - skipped;
            *begin = end;
            Combination {
                first_seed: combination.first_seed.wrapping_add(skipped),
                count,
                in_other_shards: combination.count - count,
                ..combination.clone()
            }
        };
        let combinations = self.combinations.iter().map(own).filter(|combination| combination.count > 0).collect();
        Self { combinations, ..self.clone() }
    }
}

impl FromStr for Shard {
    type Err = ShardError;

    fn from_str(text: &str) -> Result<Self, ShardError> {
        let numbers =
            text.split_once('/').and_then(|(number, count)| Some((number.parse().ok()?, count.parse().ok()?)));
        numbers.and_then(|(number, count)| Self::new(number, count)).ok_or(ShardError)
    }
}

impl TryFrom<String> for Shard {
    type Error = ShardError;

    fn try_from(text: String) -> Result<Self, ShardError> {
        text.parse()
    }
}

impl From<Shard> for String {
    fn from(shard: Shard) -> Self {
        format!("{}/{}", shard.number, shard.count)
    }
}

impl fmt::Display for Shard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "shard {} of {}", self.number, self.count)
    }
}
