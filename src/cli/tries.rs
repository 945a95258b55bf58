//! Repeats a plan of real servers, and reports how often the same failure comes back.

use std::fmt;
use std::fs;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use rashomon_plan::{Finding, Plan};
use rashomon_report::Verdict;
use serde::Serialize;
use serde_json::{Value, json};

use crate::cli::many::{Tally, is_cut_short};
use crate::repeat::{Rate, Repeated, repeat};
use rashomon_run::process::ChildRuns;
use rashomon_run::results::{RunFolder, write_json};

/// What to repeat, and how often.
pub(super) struct Tries<'a> {
    pub(super) children: &'a ChildRuns,
    pub(super) plan: &'a Plan,
    /// The folder for the files of all runs.
    pub(super) folder: &'a RunFolder,
    /// The violation to find again. If it is not known, that of the first run that fails.
    pub(super) target: Option<Finding>,
    pub(super) count: u64,
    /// When the last run must have ended.
    pub(super) deadline: Option<Instant>,
    /// Whether to keep the files of valid and unknown runs.
    pub(super) keep_all: bool,
    pub(super) is_quiet: bool,
}

/// The result of one run.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
enum TryResult {
    Same,
    Another,
    Unknown,
    Valid,
    NoVerdict,
}

#[derive(Serialize)]
struct Try {
    number: u64,
    result: TryResult,
    /// The first violation of the run.
    violation: Option<String>,
    /// The folder of the run, if it was kept.
    folder: Option<PathBuf>,
}

/// The results of all runs.
pub(super) struct TryResults {
    target: Option<Finding>,
    planned: u64,
    tries: Vec<Try>,
    tally: Tally,
}

impl fmt::Display for TryResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Same => "the same violation",
            Self::Another => "another violation",
            Self::Unknown => "unknown",
            Self::Valid => "valid",
            Self::NoVerdict => "no verdict",
        })
    }
}

impl Tries<'_> {
    /// Runs the plan as often as planned, unless the user stops it. Writes `tries.json`.
    pub(super) fn run(mut self) -> Result<TryResults> {
        let (mut tries, mut tally) = (Vec::new(), Tally::default());
        let mut longest = Duration::ZERO;
        for number in 1..=self.count {
            let is_late = self.deadline.is_some_and(|deadline| Instant::now() + longest >= deadline);
            if self.children.is_stopped() || is_late {
                break;
            }
            let start = Instant::now();
            let out = self.folder.path().join(number.to_string());
            let repeated = repeat(self.children, self.plan, &out, Stdio::inherit())?;
            longest = longest.max(start.elapsed());
            let is_invalid = repeated.verdict.as_ref().is_some_and(|verdict| verdict.verdict == Verdict::Invalid);
            if is_cut_short(self.children, repeated.status) && !is_invalid {
                break;
            }
            tally.add(number, repeated.status);
            let result = self.result(&repeated);
            if !self.is_quiet {
                let text = if result == TryResult::Unknown { repeated.summary() } else { result.to_string() };
                errln!("try {number} of {}: {text}", self.count);
            }
            let folder = if self.keep_all || !matches!(result, TryResult::Valid | TryResult::Unknown) {
                repeated.folder
            } else {
                fs::remove_dir_all(&out).with_context(|| format!("removing {}", out.display()))?;
                None
            };
            if let Some(folder) = folder.as_ref().filter(|_| tries.iter().any(|one: &Try| one.folder.is_some())) {
                // The data of one run is enough, and it may be large.
                folder.forget_data()?;
            }
            let violation = repeated.verdict.as_ref().and_then(Finding::first_of).map(|finding| finding.to_string());
            tries.push(Try { number, result, violation, folder: folder.map(|folder| folder.path().to_owned()) });
        }
        let tried = TryResults { target: self.target, planned: self.count, tries, tally };
        write_json(&self.folder.path().join("tries.json"), &tried.to_json())?;
        Ok(tried)
    }

    fn result(&mut self, repeated: &Repeated) -> TryResult {
        let Some(verdict) = &repeated.verdict else { return TryResult::NoVerdict };
        match verdict.verdict {
            Verdict::Valid => return TryResult::Valid,
            Verdict::Unknown => return TryResult::Unknown,
            Verdict::Invalid => {}
        }
        self.target = self.target.take().or_else(|| Finding::first_of(verdict));
        if self.target.as_ref().is_some_and(|target| target.is_in(verdict)) {
            TryResult::Same
        } else {
            TryResult::Another
        }
    }
}

impl TryResults {
    fn count(&self, result: TryResult) -> u64 {
        self.tries.iter().filter(|one| one.result == result).count() as u64
    }

    /// How often the same violation came back.
    pub(super) fn rate(&self) -> Rate {
        Rate { failed: self.count(TryResult::Same), runs: self.tries.len() as u64 }
    }

    /// The reports of the runs with the same violation.
    pub(super) fn reports(&self) -> impl Iterator<Item = PathBuf> {
        let same = self.tries.iter().filter(|one| one.result == TryResult::Same);
        same.filter_map(|one| Some(one.folder.as_ref()?.join("report.html")))
    }

    /// The exit code, as for many runs.
    pub(super) fn exit_code(&self, fail_on_unknown: bool) -> u8 {
        // A run may have been killed after it had saved its violation.
        let has_violation = self.count(TryResult::Same) + self.count(TryResult::Another) > 0;
        if has_violation { Verdict::Invalid.exit_code() } else { self.tally.exit_code(self.planned, fail_on_unknown) }
    }

    /// The contents of `tries.json`. `docs/reference/verdict.md` describes every field.
    pub(super) fn to_json(&self) -> Value {
        let rate = self.rate();
        json!({
            "check": self.target.as_ref().map(|target| &target.check),
            "kind": self.target.as_ref().map(|target| &target.kind),
            "planned": self.planned,
            "runs": rate.runs,
            "same": rate.failed,
            "another": self.count(TryResult::Another),
            "unknown": self.count(TryResult::Unknown),
            "valid": self.count(TryResult::Valid),
            "no_verdict": self.count(TryResult::NoVerdict),
            "rate": rate.share(),
            "confidence_95": rate.interval(),
            "tries": self.tries,
        })
    }

    /// The numbers in one line: `7 of 20: the same violation; 2 of 20: another one; 1 unknown`.
    pub(super) fn summary(&self) -> String {
        let runs = self.tries.len();
        let mut summary = format!("{} of {runs}: the same violation", self.count(TryResult::Same));
        if self.count(TryResult::Another) > 0 {
            summary += &format!("; {} of {runs}: another one", self.count(TryResult::Another));
        }
        for result in [TryResult::Unknown, TryResult::Valid, TryResult::NoVerdict] {
            if self.count(result) > 0 {
                summary += &format!("; {} {result}", self.count(result));
            }
        }
        if let missing @ 1.. = self.planned - runs as u64 {
            summary += &format!("; stopped: {missing} did not finish");
        }
        summary
    }

    /// Prints the violation, its rate, and the reports of the runs.
    pub(super) fn print_details(&self) {
        if let Some(target) = &self.target {
            outln!("violation   {target}");
        }
        outln!("rate        {}", self.rate());
        for one in &self.tries {
            let (Some(folder), violation) = (&one.folder, one.violation.iter()) else { continue };
            let other = violation.filter(|_| one.result == TryResult::Another).map(|kind| format!(" ({kind})"));
            let report = folder.join("report.html");
            let link = if report.exists() { &report } else { folder };
            outln!("try {:<7} {}: {}{}", one.number, one.result, link.display(), other.collect::<String>());
        }
    }
}
