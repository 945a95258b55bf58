//! Decides which campaign a command begins or continues, and which shard of it.

use std::env;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, anyhow};
use jiff::Timestamp;
use rashomon_campaign::{CampaignFile, Plan, Shard, detect_shard, group_seed};

use super::RunArgs;
use crate::campaign::{Store, set_versions, unfinished};
use crate::cli::Failure;
use crate::cli::test::random_seed;
use rashomon_run::process::ChildRuns;

/// What a command runs.
pub(super) struct Start {
    pub(super) file: CampaignFile,
    /// With the runs of all shards.
    pub(super) plan: Plan,
    /// The folder of an interrupted campaign.
    pub(super) folder: Option<PathBuf>,
    /// Where the other machines find the results.
    pub(super) store: Option<Store>,
}

impl Start {
    /// Continues the last campaign if it was interrupted, and else begins a new one. `campaigns` has the folders of all campaigns with this
    /// name.
    pub(super) fn new(args: &RunArgs, name: &str, campaigns: &Path, children: &ChildRuns) -> Result<Self, Failure> {
        let shard = args.shard().map_err(Failure::Input)?;
        let location = args.store.as_ref().filter(|_| !args.dry_run);
        let store = location.map(|location| Store::create(location)).transpose().map_err(Failure::Input)?;
        let shared = store.as_ref().map(Store::plan).transpose().map_err(Failure::Input)?.flatten();

        let path = args.file.canonicalize().unwrap_or_else(|_| args.file.clone());
        let group = shard.and_then(|_| group_seed(variable));
        let is_ours = |plan: &Plan| shard.is_none() || args.seed.or(group).is_none_or(|seed| seed == plan.seed);
        let last = if args.restart || store.is_some() { None } else { unfinished(campaigns, &path, shard) };
        let last = last.filter(|(_, plan)| is_ours(plan));

        let known = shared.as_ref().or(last.as_ref().map(|(_, plan)| plan));
        let seed = match args.seed.or(known.map(|plan| plan.seed)) {
            Some(seed) => seed,
            None if shard.is_none() || store.is_some() || args.dry_run => random_seed(),
            None => group.context(
                "all shards need the same seed: use --seed with a number that all of them know, such as that of the pipeline, or --store",
            ).map_err(Failure::Input)?,
        };
        let mut file = args.read(seed).map_err(Failure::Input)?;
        if !args.dry_run {
            set_versions(&mut file, args.file_folder(), args.tested_version.as_deref(), children)
                .map_err(Failure::Internal)?;
        }
        // After an interruption the versions may be unknown, and they must not get into the store.
        let store = store.filter(|_| !children.is_stopped());
        let plan = Plan {
            schema_version: Plan::SCHEMA_VERSION,
            rashomon_version: env!("CARGO_PKG_VERSION").into(),
            name: name.into(),
            file: path,
            started_at: match known {
                Some(plan) => plan.started_at.clone(),
                None => Timestamp::now().strftime("%Y-%m-%dT%H:%M:%S%.3fZ").to_string(),
            },
            seed,
            shard,
            combinations: file.combinations.clone(),
        };
        if let Some(store) = &store {
            let difference = shared.as_ref().and_then(|shared| plan.difference(shared));
            if let Some(difference) = difference {
                let location = store.name();
                let problem =
                    anyhow!("{location} has the results of another campaign: {difference}; choose another --store");
                return Err(Failure::Input(problem));
            }
            if shared.is_none() && !store.begin(&plan).map_err(Failure::Internal)? {
                // Another machine was faster, so this one joins its campaign.
                return Self::new(args, name, campaigns, children);
            }
        }
        Ok(Self { file, plan, folder: last.map(|(folder, _)| folder), store })
    }
}

impl RunArgs {
    /// The shard to run. `None` for all runs.
    fn shard(&self) -> Result<Option<Shard>> {
        let shard = match self.shard {
            Some(shard) => Some(shard),
            None if self.no_shard => None,
            None => {
                let hint =
                    "finding out which shard to run; choose it with --shard I/N, or run everything with --no-shard";
                let detected = detect_shard(variable).context(hint)?;
                if let Some((shard, source)) = detected.as_ref().filter(|(shard, _)| !shard.is_all()) {
                    errln!("{shard}, because of {source}; --no-shard runs everything");
                }
                detected.map(|(shard, _)| shard)
            }
        };
        Ok(shard.filter(|shard| !shard.is_all()))
    }
}

fn variable(name: &str) -> Option<String> {
    env::var(name).ok()
}
