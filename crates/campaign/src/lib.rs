//! Campaigns: many runs with one command.
//!
//! A [`CampaignFile`] describes a matrix of runs. The [`Plan`] lists its combinations, each finished run adds a [`RunRecord`], and the
//! [`Summary`] follows from both. `docs/guides/campaigns.md` describes the files. This crate starts no runs and touches no files.
//!
//! ```
//! use rashomon_campaign::CampaignFile;
//!
//! let text = "[[runs]]\nsystem = ['redis', 'etcd']\ncount = 10";
//! let file = CampaignFile::parse(text, "nightly.toml", 1)?;
//! assert_eq!(file.combinations.len(), 2);
//! # Ok::<(), rashomon_campaign::FileError>(())
//! ```

mod check;
mod combination;
mod file;
mod github;
mod junit;
mod known_failures;
mod markdown;
mod page;
mod past_campaigns;
mod plan;
mod record;
mod records;
mod scheduler;
mod shard;
mod summary;
mod test_options;

#[cfg(test)]
mod tests;

pub use check::check;
pub use combination::{Combination, Expectation, OptionValue, TestOption};
pub use file::{CampaignFile, FileError, Problem};
pub use github::annotations;
pub use junit::{JunitError, junit};
pub use known_failures::{KnownFailure, KnownFailures, Occurrence};
pub use markdown::markdown;
pub use page::page;
pub use past_campaigns::{PastCampaign, PastResult};
pub use plan::Plan;
pub use record::{RunOutcome, RunRecord};
pub use records::Records;
pub use scheduler::{SchedulerError, detect_shard, group_seed};
pub use shard::{Shard, ShardError};
pub use summary::{CombinationSummary, Counts, Outcome, RunCounts, Stopped, Summary, elapsed};
pub use test_options::is_file;
