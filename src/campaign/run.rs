//! One run of a campaign, in a child process.

use std::fs::{self, File};
use std::io::{self, Read, Seek, Write};
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::Path;
use std::process::{ExitStatus, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use nix::sys::memfd::{MFdFlags, memfd_create};
use rashomon_campaign::{Combination, Plan, Records, RunOutcome, RunRecord, elapsed};
use rashomon_command::masked;
use rashomon_report::describe::clip;
use rashomon_report::{LostWrites, Verdict, VerdictFile, checked_guarantees};

use super::Store;
use crate::cli::Output;
use rashomon_run::process::{ChildRuns, run_command};
use rashomon_run::results::{no_links, read_verdict};

/// The maximum length of an error message, in characters.
const ERROR_CHARS: usize = 1000;
/// The beginning of an error of `rashomon test`. The output of a build may come before it.
const ERROR_PREFIX: &str = "rashomon: ";
/// How long processes of a killed campaign may take to disappear.
const LEFTOVERS: Duration = Duration::from_secs(10);

/// A run that is not finished yet.
#[derive(Clone, Copy)]
pub(super) struct PendingRun<'a> {
    pub(super) combination: &'a Combination,
    pub(super) seed: u64,
}

/// Where runs take place, and how long each may take.
#[derive(Clone, Copy)]
pub(super) struct RunContext<'a> {
    /// The folder of the campaign.
    pub(super) folder: &'a Path,
    /// The folder of the campaign file.
    pub(super) file_folder: &'a Path,
    pub(super) timeout: Duration,
    /// Where other machines find the results.
    pub(super) store: Option<&'a Store>,
}

impl PendingRun<'_> {
    /// Runs it. `None` if it was interrupted. The time since the start of the campaign is not set.
    pub(super) fn run(self, context: RunContext<'_>, children: &ChildRuns) -> Result<Option<RunRecord>> {
        let Self { combination, seed } = self;
        let relative = format!("runs/{}/{seed}", combination.id);
        let folder = context.folder.join(&relative);
        remove(&folder)?;
        let mut messages = Messages::new().context("starting a run")?;
        let start = Instant::now();
        let options = combination.test_options(context.file_folder, &crate::BuiltInSystems);
        let plan = options
            .clone()
            .and_then(|options| rashomon_search::random_plan(&options, seed).map_err(|error| error.to_string()));
        let status = match plan {
            Ok(plan) => {
                let mut child = run_command(&plan, &Output::at(&folder).quiet()).context("starting a run")?;
                child.stdout(Stdio::null()).stderr(messages.writer().context("starting a run")?);
                // Ctrl-C only reaches this process, which then decides what happens to its runs.
                child.process_group(0);
                children.run_within(&mut child, context.timeout).context("starting a run")?
            }
            // The file of the system has changed since the campaign was checked, or only this seed is impossible.
            Err(reason) => {
                writeln!(messages.0, "{ERROR_PREFIX}{}", masked(&reason))?;
                ExitStatus::from_raw(254 << 8)
            }
        };
        let took = start.elapsed();

        let verdict = read_verdict(&folder).ok();
        let is_idle = combination.is_simulated() && verdict.as_ref().is_some_and(VerdictFile::shows_too_little);
        let mut result = RunRecord {
            combination: combination.id.clone(),
            version: combination.version.clone(),
            seed,
            folder: folder.exists().then_some(relative),
            seconds: took.as_secs_f64(),
            ..result(status, verdict, &messages.read(), || {
                options.as_ref().map(|options| options.command(seed)).unwrap_or_default()
            })
        };
        if is_idle {
            result.outcome = RunOutcome::Idle;
        }
        match result.outcome {
            RunOutcome::Unknown | RunOutcome::Error if children.is_stopped() => Ok(None),
            RunOutcome::Unknown | RunOutcome::Error if took >= context.timeout => {
                let limit = elapsed(context.timeout.as_secs_f64());
                let summary = format!("the run was stopped because it took longer than the run-timeout of {limit}");
                Ok(Some(RunRecord { outcome: RunOutcome::Error, summary, ..result }))
            }
            RunOutcome::Valid | RunOutcome::Idle if combination.is_simulated() => {
                // Its seed repeats it exactly, and thousands of them would fill the disk.
                remove(&folder)?;
                Ok(Some(RunRecord { folder: None, ..result }))
            }
            _ => Ok(Some(result)),
        }
    }
}

/// The violations that runs of this plan saved in the folder of the campaign, but that the campaign did not record before it was killed.
pub(super) fn unrecorded_violations(campaign: &Path, plan: &Plan, records: &Records) -> Vec<RunRecord> {
    let of_run = |combination: &Combination, seed: u64| {
        let relative = format!("runs/{}/{seed}", combination.id);
        let verdict = read_verdict(&campaign.join(&relative)).ok().filter(|run| run.verdict == Verdict::Invalid)?;
        Some(RunRecord {
            combination: combination.id.clone(),
            version: combination.version.clone(),
            seed,
            folder: Some(relative),
            ..result(ExitStatus::default(), Some(verdict), "", String::new)
        })
    };
    let mut found = Vec::new();
    for combination in &plan.combinations {
        let folders = fs::read_dir(campaign.join("runs").join(&combination.id)).into_iter().flatten().flatten();
        let seeds = folders.filter_map(|folder| folder.file_name().to_str()?.parse().ok());
        let seeds = seeds.filter(|seed| !records.has_violation(&combination.id, *seed));
        found.extend(seeds.filter_map(|seed| of_run(combination, seed)));
    }
    found
}

/// The result of a run that ended with this status, verdict and messages.
fn result(status: ExitStatus, verdict: Option<VerdictFile>, messages: &str, command: impl Fn() -> String) -> RunRecord {
    let record = |outcome, summary, reason| RunRecord {
        combination: String::new(),
        version: String::new(),
        seed: 0,
        outcome,
        summary,
        reason,
        checked: Vec::new(),
        kind: None,
        lost_writes: None,
        command: command(),
        folder: None,
        seconds: 0.0,
        elapsed_seconds: 0.0,
    };
    match (status.code(), verdict) {
        // A violation counts even if the run was killed after it had been saved.
        (code, Some(verdict)) if matches!(code, Some(0..=2)) || verdict.verdict == Verdict::Invalid => RunRecord {
            lost_writes: LostWrites::of(&verdict),
            checked: checked_guarantees(&verdict.checkers),
            kind: verdict.anomalies.first().map(|anomaly| anomaly.kind.clone()),
            command: verdict.command,
            ..record(verdict.verdict.into(), verdict.summary, verdict.reason)
        },
        (Some(1), None) => {
            let summary = "a violation was found, but the files of the run are incomplete".into();
            record(RunOutcome::Invalid, summary, messages.into())
        }
        _ => {
            let error = messages.lines().find_map(|line| line.strip_prefix(ERROR_PREFIX));
            let summary = match (status.signal(), error) {
                (Some(signal), _) => format!("the run was killed by signal {signal}"),
                (None, Some(error)) => error.to_owned(),
                (None, None) => format!("the run ended without a verdict ({status})"),
            };
            record(RunOutcome::Error, summary, messages.into())
        }
    }
}

/// Removes the folder of a run. Processes of a killed campaign may still write to it for a moment.
fn remove(folder: &Path) -> Result<()> {
    let start = Instant::now();
    loop {
        match no_links::remove_folder(folder) {
            Ok(()) => return Ok(()),
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            Err(error) if start.elapsed() > LEFTOVERS => {
                return Err(error).with_context(|| format!("removing the incomplete run {}", folder.display()));
            }
            Err(_) => thread::sleep(Duration::from_millis(50)),
        }
    }
}

/// The messages of a run. They are kept in memory, so that they are complete even if the disk is full.
pub(super) struct Messages(File);

impl Messages {
    pub(super) fn new() -> io::Result<Self> {
        Ok(Self(memfd_create("messages", MFdFlags::MFD_CLOEXEC)?.into()))
    }

    pub(super) fn writer(&self) -> io::Result<File> {
        self.0.try_clone()
    }

    /// The messages from the first error on, or all of them if there is none.
    pub(super) fn read(&mut self) -> String {
        let mut bytes = Vec::new();
        // What was read before an error is still useful.
        let _ = self.0.rewind().and_then(|()| self.0.read_to_end(&mut bytes));
        let text = format!("\n{}", String::from_utf8_lossy(&bytes));
        let start = text.find(&format!("\n{ERROR_PREFIX}")).unwrap_or(0);
        clip(text[start..].trim(), ERROR_CHARS).into_owned()
    }
}
