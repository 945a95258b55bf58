//! The folder of a campaign. After `kill -9` at any moment, it contains all finished runs.

use std::fs::{self, File, OpenOptions};
use std::io::{Read, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, anyhow};
use jiff::Timestamp;
use nix::fcntl::{Flock, FlockArg, OFlag};
use rashomon_campaign::{Plan, Records, RunRecord, Shard, Stopped, Summary};
use serde::de::DeserializeOwned;

use super::run::unrecorded_violations;
use rashomon_run::results::{point_latest, unused_folder, write_json};

pub(super) const PLAN: &str = "campaign.json";
pub(super) const RUNS: &str = "runs.jsonl";
pub(super) const SUMMARY: &str = "summary.json";

/// The folder of a campaign that is running: `OUT/campaigns/<name>/<UTC time>/`.
pub(crate) struct CampaignFolder {
    path: PathBuf,
    /// One line per finished run. It is locked, so that no other process continues the campaign at the same time.
    runs: Flock<File>,
}

/// The last campaign in `parent` of this file and shard, if it was interrupted.
pub(crate) fn unfinished(parent: &Path, file: &Path, shard: Option<Shard>) -> Option<(PathBuf, Plan)> {
    let folders = fs::read_dir(parent).ok()?.flatten().map(|entry| entry.path()).filter(|path| !path.is_symlink());
    // Other folders, and those of other versions, are skipped.
    let campaigns = folders.filter_map(|path| {
        let plan: Plan = read_json(&path.join(PLAN))?;
        (plan.schema_version == Plan::SCHEMA_VERSION && plan.shard == shard && plan.file == file)
            .then_some((path, plan))
    });
    let (path, plan) = campaigns.max_by_key(|(path, plan)| (plan.started_at.clone(), path.clone()))?;
    let summary: Option<Summary> = read_json(&path.join(SUMMARY));
    summary.is_none_or(|summary| summary.stopped.is_some_and(Stopped::is_resumable)).then_some((path, plan))
}

fn read_json<T: DeserializeOwned>(path: &Path) -> Option<T> {
    serde_json::from_slice(&fs::read(path).ok()?).ok()
}

impl CampaignFolder {
    /// Creates the folder of a new campaign in `parent`.
    pub(crate) fn create(parent: &Path, plan: &Plan) -> Result<Self> {
        fs::create_dir_all(parent).with_context(|| format!("creating {}", parent.display()))?;
        let started_at: Timestamp =
            plan.started_at.parse().with_context(|| format!("the campaign began at {:?}", plan.started_at))?;
        let shard = plan.shard.map_or(String::new(), |shard| format!("-{}", shard.file_name()));
        let path = unused_folder(parent, &format!("{}{shard}", started_at.strftime("%Y%m%dT%H%M%SZ")))?;
        Self::open(path, plan).map(|(folder, _)| folder)
    }

    /// Opens the folder of an interrupted campaign, and points `latest` to it. Returns its finished runs, too.
    pub(crate) fn open(path: PathBuf, plan: &Plan) -> Result<(Self, Records)> {
        let file = path.join(RUNS);
        let opened =
            OpenOptions::new().create(true).read(true).append(true).custom_flags(OFlag::O_NOFOLLOW.bits()).open(&file);
        let opened = opened.with_context(|| format!("opening {}", file.display()))?;
        let mut runs = Flock::lock(opened, FlockArg::LockExclusiveNonblock)
            .map_err(|(_, error)| anyhow!("the campaign in {} is already running ({error})", path.display()))?;
        let mut text = Vec::new();
        runs.read_to_end(&mut text).with_context(|| format!("reading {}", file.display()))?;
        let (mut records, complete) = Records::read(&text);
        records.forget_errors();
        runs.set_len(complete as u64).with_context(|| format!("repairing {}", file.display()))?;
        let mut folder = Self { path, runs };
        if let Some(previous) = read_json(&folder.path.join(PLAN)) {
            let violations = unrecorded_violations(&folder.path, &previous, &records);
            folder.add(&violations)?;
            violations.into_iter().for_each(|run| records.add(run));
        }
        write_json(&folder.path.join(PLAN), plan)?;
        folder.make_latest();
        Ok((folder, records))
    }

    /// Points `latest` to this campaign.
    pub(crate) fn make_latest(&self) {
        if let (Some(parent), Ok(path)) = (self.path.parent(), self.path.canonicalize()) {
            point_latest(parent, &path);
        }
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// Adds finished runs. They survive a crash of the machine.
    pub(crate) fn add<'a>(&mut self, records: impl IntoIterator<Item = &'a RunRecord>) -> Result<()> {
        let mut lines = Vec::new();
        for record in records {
            serde_json::to_writer(&mut lines, record).context("recording a run")?;
            lines.push(b'\n');
        }
        let written = self.runs.write_all(&lines).and_then(|()| self.runs.sync_data());
        written.with_context(|| format!("recording a run in {}", self.path.join(RUNS).display()))
    }

    /// Writes the summary. This ends the campaign, unless the summary says that it can be resumed.
    pub(crate) fn write_summary(&self, summary: &Summary) -> Result<()> {
        write_json(&self.path.join(SUMMARY), summary)
    }
}
