//! The summary of a campaign in all formats, and the history of failures.

use std::env;
use std::fs::{self, OpenOptions};
use std::io::{ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use rashomon_campaign::{KnownFailures, Plan, Records, Stopped, Summary, annotations, junit, markdown, page};

use crate::campaign::CampaignFolder;
use crate::cli::{Failure, exit};
use rashomon_run::results::{write_file, write_json};

/// While a campaign runs, it waits this many times as long as the last update of its files took before it updates them again.
const UPDATE_PAUSE: u32 = 50;

/// The history, and where it is saved.
pub(super) struct Files {
    /// The folder of all campaigns with this name.
    campaigns: PathBuf,
    history: PathBuf,
    known: KnownFailures,
    /// The page for people.
    report: String,
    fail_on_unknown: bool,
    next_update: Instant,
}

impl Files {
    /// Reads the history. By default it is in the folder of the campaigns.
    pub(super) fn new(campaigns: &Path, history: Option<&Path>, fail_on_unknown: bool) -> Result<Self> {
        let history = history.map_or_else(|| campaigns.join("history.json"), Path::to_owned);
        let known = read_history(&history)?;
        Ok(Self {
            campaigns: campaigns.into(),
            history,
            known,
            report: String::new(),
            fail_on_unknown,
            next_update: Instant::now(),
        })
    }

    /// Adds the violations of a campaign to the history. Adding them again changes nothing.
    pub(super) fn add_violations(&mut self, plan: &Plan, records: &Records) -> Result<()> {
        add_violations(&self.history, &mut self.known, plan, records)
    }

    /// Writes the summary of a campaign that is still running, so that it is there after `kill -9`. Does nothing and returns `false` if the
    /// last update was too recent.
    pub(super) fn update(&mut self, plan: &Plan, records: &Records, folder: &CampaignFolder) -> bool {
        let start = Instant::now();
        if start < self.next_update {
            return false;
        }
        let summary = self.summary(plan, records, Some(Stopped::Unfinished));
        // `finish` writes the same files, and reports errors.
        let _ = self.write_summary(&summary, folder);
        self.next_update = Instant::now() + start.elapsed() * UPDATE_PAUSE;
        true
    }

    fn summary(&mut self, plan: &Plan, records: &Records, stopped: Option<Stopped>) -> Summary {
        let Some(shard) = plan.shard else {
            // `finish` writes the history again, and reports errors.
            let _ = self.add_violations(plan, records);
            return Summary::new(plan, records, &self.known, stopped);
        };
        // A shard can't know whether a failure is new, so it leaves the history to the merge. It has its own for its retries.
        let (path, mut own) =
            (self.campaigns.join(format!("history-{}.json", shard.file_name())), KnownFailures::default());
        // If this fails, the merge still finds the violations in the folder of the shard.
        let _ = add_violations(&path, &mut own, plan, records);
        let mut known = self.known.clone();
        known
            .failures
            .extend(own.failures.into_iter().filter(|failure| failure.first_seen.started_at != plan.started_at));
        Summary::new(plan, records, &known, stopped)
    }

    /// Sums up the campaign, and adds its failures and verdicts to the history.
    pub(super) fn summarize(&mut self, plan: &Plan, records: &Records, stopped: Option<Stopped>) -> Summary {
        let summary = self.summary(plan, records, stopped);
        self.known.add_verdicts(&summary);
        self.report = page(&summary, records, &self.known);
        summary
    }

    /// The exit code. Only `unknown` can be tolerated: missing runs and runs without a verdict never give 0.
    pub(super) fn exit_code(&self, summary: &Summary, written: Result<()>) -> Result<ExitCode, Failure> {
        exit::of_run(summary.outcome.verdict(), written, self.fail_on_unknown || !summary.is_complete())
    }

    /// `summary.json` comes last, because it ends the campaign.
    fn write_summary(&self, summary: &Summary, folder: &CampaignFolder) -> Result<()> {
        write_file(&folder.path().join("junit.xml"), &junit(summary, self.fail_on_unknown)?)?;
        write_file(&folder.path().join("summary.md"), &markdown(summary))?;
        folder.write_summary(summary)
    }

    /// Writes all files. What concerns the whole campaign is left to the merge of its shards.
    pub(super) fn finish(&self, summary: &Summary, folder: &CampaignFolder) -> Result<()> {
        let is_shard = summary.shard.is_some();
        let kept = if is_shard { Ok(()) } else { write_json(&self.history, &self.known) };
        // Another campaign with this name may have started in the meantime.
        folder.make_latest();
        let reported = write_file(&folder.path().join("report.html"), &self.report);
        self.write_summary(summary, folder).and(reported)?;
        if is_shard {
            return Ok(());
        }
        if env::var_os("GITHUB_ACTIONS").is_some() {
            out!("{}", annotations(summary));
        }
        if let Some(path) = env::var_os("GITHUB_STEP_SUMMARY").filter(|path| !path.is_empty()) {
            append(Path::new(&path), &markdown(summary))?;
        }
        kept
    }
}

fn add_violations(history: &Path, known: &mut KnownFailures, plan: &Plan, records: &Records) -> Result<()> {
    // Another campaign may have changed the file in the meantime.
    if let Some(saved) = read_history(history).ok().filter(|_| history.exists()) {
        *known = saved;
    }
    let before = known.failures.clone();
    known.add(plan, records);
    if known.failures == before { Ok(()) } else { write_json(history, known) }
}

fn read_history(history: &Path) -> Result<KnownFailures> {
    let path = history.display();
    let text = match fs::read(history) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(KnownFailures::default()),
        text => text.with_context(|| format!("reading the history {path}"))?,
    };
    let hint = || format!("{path} is not the history of a campaign: choose another file with --history");
    let known: KnownFailures = serde_json::from_slice(&text).with_context(hint)?;
    let (version, ours) = (known.schema_version, KnownFailures::SCHEMA_VERSION);
    ensure!(version == ours, "{path} has schema_version {version}, and this version of rashomon reads {ours}");
    Ok(known)
}

fn append(path: &Path, text: &str) -> Result<()> {
    let written =
        OpenOptions::new().create(true).append(true).open(path).and_then(|mut file| file.write_all(text.as_bytes()));
    written.with_context(|| format!("adding the summary to {}, the value of GITHUB_STEP_SUMMARY", path.display()))
}
