//! One run of a campaign, in a child process.

use std::fs::{self, File};
use std::io::{self, Read, Seek};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, ExitStatus, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use nix::sys::memfd::{MFdFlags, memfd_create};
use rashomon_campaign::{Combination, LostWrites, RunOutcome, RunRecord, elapsed};
use rashomon_report::describe::clip;
use rashomon_report::{Verdict, VerdictFile, checked_guarantees};

use super::Store;
use super::arguments::{arguments, command};
use crate::child_runs::ChildRuns;

/// The maximum length of an error message, in characters.
const ERROR_CHARS: usize = 1000;
/// How long processes of a killed campaign may take to disappear.
const LEFTOVERS: Duration = Duration::from_secs(10);

/// A run that is not finished yet.
#[derive(Clone, Copy)]
pub(crate) struct PendingRun<'a> {
    pub(super) combination: &'a Combination,
    pub(super) seed: u64,
}

/// Where runs take place, and how long each may take.
#[derive(Clone, Copy)]
pub(super) struct Place<'a> {
    /// The folder of the campaign.
    pub(super) folder: &'a Path,
    /// The folder of the campaign file.
    pub(super) home: &'a Path,
    pub(super) timeout: Duration,
    /// Where other machines find the results.
    pub(super) store: Option<&'a Store>,
}

impl PendingRun<'_> {
    /// Runs it. `None` if it was interrupted. The time since the start of the campaign is not set.
    pub(super) fn run(self, place: Place<'_>, children: &ChildRuns) -> Result<Option<RunRecord>> {
        let Self { combination, seed } = self;
        let relative = format!("runs/{}/{seed}", combination.id);
        let folder = place.folder.join(&relative);
        remove(&folder)?;
        let mut messages = Messages::new().context("starting a run")?;
        let mut child = Command::new("/proc/self/exe");
        child.arg("test").args(arguments(combination, usize::MAX, place.home));
        child.args(["--seed", &seed.to_string(), "--quiet", "--run-folder"]).arg(&folder);
        child.stdin(Stdio::null()).stdout(Stdio::null()).stderr(messages.writer().context("starting a run")?);
        // Ctrl-C only reaches this process, which then decides what happens to its runs.
        child.process_group(0);
        let began = Instant::now();
        let status = children.run_within(&mut child, place.timeout).context("starting a run")?;
        let took = began.elapsed();

        let verdict = fs::read(folder.join("verdict.json")).ok();
        let verdict: Option<VerdictFile> = verdict.and_then(|text| serde_json::from_slice(&text).ok());
        let is_idle = combination.is_simulated() && verdict.as_ref().is_some_and(did_nothing);
        let mut result = RunRecord {
            combination: combination.id.clone(),
            version: combination.version.clone(),
            seed,
            folder: folder.exists().then_some(relative),
            seconds: took.as_secs_f64(),
            ..result(status, verdict, &messages.read(), || command(combination, seed, place.home))
        };
        if is_idle {
            result.outcome = RunOutcome::Idle;
        }
        match result.outcome {
            RunOutcome::Unknown | RunOutcome::Error if children.is_stopped() => Ok(None),
            RunOutcome::Unknown | RunOutcome::Error if took >= place.timeout => {
                let limit = elapsed(place.timeout.as_secs_f64());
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

fn did_nothing(verdict: &VerdictFile) -> bool {
    verdict.verdict == Verdict::Unknown && verdict.statistics.operations.ok == 0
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
            let first =
                messages.lines().find(|line| !line.is_empty()).map(|line| line.trim_start_matches("rashomon: "));
            let summary = first.map_or_else(|| format!("the run ended with {status}"), str::to_owned);
            record(RunOutcome::Error, summary, messages.into())
        }
    }
}

/// Removes the folder of a run. Processes of a killed campaign may still write to it for a moment.
fn remove(folder: &Path) -> Result<()> {
    let began = Instant::now();
    loop {
        match fs::remove_dir_all(folder) {
            Ok(()) => return Ok(()),
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            Err(error) if began.elapsed() > LEFTOVERS => {
                return Err(error).with_context(|| format!("removing the incomplete run {}", folder.display()));
            }
            Err(_) => thread::sleep(Duration::from_millis(50)),
        }
    }
}

/// The messages of a run. They are kept in memory, so that they are complete even if the disk is full.
struct Messages(File);

impl Messages {
    fn new() -> io::Result<Self> {
        Ok(Self(memfd_create("messages", MFdFlags::MFD_CLOEXEC)?.into()))
    }

    fn writer(&self) -> io::Result<File> {
        self.0.try_clone()
    }

    fn read(&mut self) -> String {
        let mut text = Vec::new();
        let read = self.0.rewind().and_then(|()| self.0.read_to_end(&mut text));
        read.map_or(String::new(), |_| clip(String::from_utf8_lossy(&text).trim(), ERROR_CHARS).into_owned())
    }
}
