//! Follows a running test through the files that it writes.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader};
use std::path::PathBuf;
use std::time::{Duration, Instant};

use rashomon_history::segments::{self, SegmentReader};
use rashomon_history::{FaultPhase, ReadBudget, ReadOptions};
use rashomon_report::Verdict;
use rashomon_report::describe::clip;
use serde::{Deserialize, Serialize};

use rashomon_run::VerdictSoFar;
use rashomon_run::results::saved_runs::{read_run_history, read_run_plan};
use rashomon_run::results::{FoundRun, RunState, no_links};

/// The chart shows this many seconds.
const SHOWN_SECONDS: usize = 300;
const SHOWN_FAULTS: usize = 10;
const SHOWN_ERRORS: usize = 5;
/// Different errors beyond this number are not counted.
const MAX_ERRORS: usize = 1000;
/// A check must not disturb the test.
const CHECK_TIME: Duration = Duration::from_secs(5);
/// The clients may write faster than this reads.
const READ_TIME: Duration = Duration::from_secs(1);
/// The full segments that are read, by their size on disk.
const MAX_BACKLOG_BYTES: u64 = 4 << 20;
const CHECK_MEMORY_BYTES: usize = 1 << 30;

/// Reads the history of one run as it grows.
pub(super) struct Follower {
    folder: PathBuf,
    history: Option<BufReader<SegmentReader>>,
    /// The newest segment when the reader last had no lines left.
    segment: u64,
    /// The last line, if its end is not written yet.
    line: Vec<u8>,
    read_bytes: u64,
    checked_bytes: u64,
    seconds: Vec<[u32; 3]>,
    faults: BTreeMap<u64, Fault>,
    errors: BTreeMap<String, u64>,
    has_final_reads: bool,
    finding: Option<String>,
    /// What a long run reports itself.
    so_far: Option<VerdictSoFar>,
}

/// What browsers show about a running test.
#[derive(Serialize)]
pub(super) struct Progress<'a> {
    phase: &'a str,
    /// Whether the run has ended.
    pub(super) is_over: bool,
    /// Successful, failed and unknown operations.
    total: [u64; 3],
    /// The same for each of the last seconds; the last one is incomplete.
    seconds: &'a [[u32; 3]],
    /// The time of the first of these seconds.
    first_second: usize,
    faults: Vec<&'a Fault>,
    errors: Vec<(&'a str, u64)>,
    /// The first violation.
    finding: Option<&'a str>,
    /// How far the history of a long run is known to be valid.
    valid_until_s: Option<f64>,
}

#[derive(Serialize)]
struct Fault {
    kind: String,
    phase: FaultPhase,
    detail: String,
    from_s: f64,
    to_s: Option<f64>,
}

/// The fields of a line that are shown. `docs/reference/history.md` describes them.
#[derive(Deserialize)]
struct Line {
    time: u64,
    #[serde(rename = "type")]
    kind: Kind,
    #[serde(default, rename = "final")]
    is_final: bool,
    f: String,
    error: Option<String>,
    fault: Option<u64>,
    phase: Option<FaultPhase>,
    #[serde(default)]
    detail: String,
}

#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Kind {
    Ok,
    Fail,
    Info,
    Invoke,
}

impl Follower {
    pub(super) fn new(folder: PathBuf) -> Self {
        Self {
            folder,
            history: None,
            segment: 1,
            line: Vec::new(),
            read_bytes: 0,
            checked_bytes: 0,
            seconds: Vec::new(),
            faults: BTreeMap::new(),
            errors: BTreeMap::new(),
            has_final_reads: false,
            finding: None,
            so_far: None,
        }
    }

    /// Reads what was written since the last call.
    pub(super) fn poll(&mut self) -> Progress<'_> {
        let state = FoundRun::read(&self.folder).map_or(RunState::Aborted, |run| run.state);
        self.read_lines();
        // All checks together take about twice as long as the last one.
        let is_due = self.read_bytes > 2 * self.checked_bytes;
        if let Ok(json) = no_links::read(&self.folder.join(VerdictSoFar::FILE)) {
            self.so_far = serde_json::from_slice(&json).ok().or(self.so_far.take());
            self.finding = self.so_far.as_ref().and_then(|so_far| so_far.reason.clone());
        } else if is_due && self.finding.is_none() && matches!(state, RunState::Running) {
            self.checked_bytes = self.read_bytes;
            self.finding = self.find_violation();
        }
        self.progress(&state)
    }

    fn read_lines(&mut self) {
        // Of a long run, only the newest lines are read.
        let newest = segments::numbers(&self.folder).max();
        let mut bytes = 0;
        let fits = |number: &u64| {
            let plain = segments::path(&self.folder, *number);
            let file = plain.metadata().or_else(|_| plain.with_extension("jsonl.gz").metadata());
            bytes += file.map_or(MAX_BACKLOG_BYTES, |file| file.len());
            bytes < MAX_BACKLOG_BYTES
        };
        let first = newest.map_or(1, |newest| (1..newest).rev().take_while(fits).last().unwrap_or(newest));
        let is_behind = first > self.segment + 1;
        if is_behind || self.history.is_none() && (newest.is_some() || self.folder.join("history.jsonl").exists()) {
            let mut history = SegmentReader::opening_with(&self.folder, no_links::open_file);
            self.segment = first;
            history.start_at(self.segment);
            (self.history, self.line) = (Some(BufReader::new(history)), Vec::new());
        }
        let started_at = Instant::now();
        while let Some(history) = self.history.as_mut().filter(|_| started_at.elapsed() < READ_TIME) {
            match history.read_until(b'\n', &mut self.line) {
                Ok(bytes) if bytes > 0 => self.read_bytes += bytes as u64,
                Ok(_) => return self.segment = newest.unwrap_or(1),
                // The segment may have been removed.
                Err(_) => self.history = None,
            }
            if self.line.ends_with(b"\n") {
                if let Ok(line) = serde_json::from_slice(&self.line) {
                    self.add(line);
                }
                self.line.clear();
            }
        }
    }

    fn add(&mut self, line: Line) {
        let seconds = Duration::from_nanos(line.time);
        if let (Some(number), Some(phase)) = (line.fault, line.phase) {
            let at = seconds.as_secs_f64();
            let new = || Fault { kind: line.f, phase, detail: String::new(), from_s: at, to_s: None };
            let fault = self.faults.entry(number).or_insert_with(new);
            fault.phase = phase;
            fault.to_s = matches!(phase, FaultPhase::End | FaultPhase::Failed).then_some(at);
            if phase != FaultPhase::End {
                fault.detail = clip(&line.detail, 300).into_owned();
            }
            return;
        }
        self.has_final_reads |= line.is_final;
        let outcome = match line.kind {
            Kind::Ok => 0,
            Kind::Fail => 1,
            Kind::Info => 2,
            Kind::Invoke => return,
        };
        // Without a limit, one line with a wrong time could take all memory.
        let second = usize::try_from(seconds.as_secs()).unwrap_or(usize::MAX).min(self.seconds.len() + SHOWN_SECONDS);
        if second >= self.seconds.len() {
            self.seconds.resize(second + 1, [0; 3]);
        }
        self.seconds[second][outcome] += 1;
        if let Some(error) = line.error {
            let error = clip(&error, 200).into_owned();
            if self.errors.len() < MAX_ERRORS || self.errors.contains_key(&error) {
                *self.errors.entry(error).or_default() += 1;
            }
        }
    }

    /// Checks the history so far. A violation in it is also one of the complete history.
    fn find_violation(&self) -> Option<String> {
        let plan = read_run_plan(&self.folder, &crate::BuiltInSystems).ok()?;
        if plan.workload.runs_programs() {
            // The plan may be that of someone else.
            return None;
        }
        let budget = ReadBudget { time: Some(CHECK_TIME), memory_bytes: Some(CHECK_MEMORY_BYTES) };
        let history = read_run_history(&self.folder, &ReadOptions { budget, ..ReadOptions::default() }).ok()?;
        let (results, _) = rashomon_plan::check_history(&plan, history.operations(), CHECK_TIME).ok()?;
        let violated = results.into_iter().find(|result| result.checker.verdict == Verdict::Invalid)?;
        let explanation = violated.anomalies.first().map_or("", |anomaly| &anomaly.explanation);
        Some(format!("{}. {}", violated.summary, clip(explanation, 1000)))
    }

    fn progress(&self, state: &RunState) -> Progress<'_> {
        let mut errors: Vec<(&str, u64)> = self.errors.iter().map(|(error, count)| (error.as_str(), *count)).collect();
        errors.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
        errors.truncate(SHOWN_ERRORS);
        let first_second = self.seconds.len().saturating_sub(SHOWN_SECONDS);
        let total = |outcome: usize| self.seconds.iter().map(|second| u64::from(second[outcome])).sum();
        Progress {
            phase: match state {
                RunState::Finished(found) => found.verdict.as_str(),
                RunState::Aborted => "ended without a verdict",
                RunState::Running if self.history.is_none() => "setting up",
                RunState::Running if self.has_final_reads => "final reads and check",
                RunState::Running => "running",
            },
            is_over: !matches!(state, RunState::Running),
            total: self
                .so_far
                .as_ref()
                .map_or([total(0), total(1), total(2)], |so_far| [so_far.ok, so_far.fail, so_far.info]),
            valid_until_s: self.so_far.as_ref().map(|so_far| so_far.valid_until_ns.as_secs_f64()),
            seconds: &self.seconds[first_second..],
            first_second,
            faults: self.faults.values().rev().take(SHOWN_FAULTS).collect(),
            errors,
            finding: self.finding.as_deref(),
        }
    }
}
