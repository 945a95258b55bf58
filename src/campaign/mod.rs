//! Campaigns: checks their combinations, and runs each one in child processes. The crate `rashomon-campaign` has everything that needs no
//! processes and files.

mod code_files;
mod folder;
mod run;
mod runner;
mod store;
mod version;

pub(crate) use folder::{CampaignFolder, unfinished};
pub(crate) use runner::{Limits, PendingRuns, Runner};
pub(crate) use store::Store;
pub(crate) use version::{set_versions, version};
