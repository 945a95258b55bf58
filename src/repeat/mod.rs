//! Repeats runs of real servers, to measure how often a failure comes back, and to find a smaller run that fails as often.

mod rate;
mod shrink;
mod simulated;
pub(crate) mod virtual_bisect;
pub(crate) mod virtual_shrink;
pub(crate) mod virtual_variations;

use std::path::Path;
use std::process::{ExitStatus, Stdio};

use anyhow::{Context, Result};
use rashomon_plan::Plan;
use rashomon_report::describe::clip;
use rashomon_report::{VerdictFile, printable};
use rashomon_run::with_new_keys;

use crate::cli::Output;
use rashomon_run::process::{ChildRuns, run_command};
use rashomon_run::results::{RunFolder, read_verdict};

pub(crate) use rate::Rate;
pub(crate) use shrink::{Reducer, Search, reduce_load, shrink, size};
pub(crate) use simulated::find_simulated;

const SUMMARY_CHARS: usize = 200;

/// The result of a repeated run.
pub(crate) struct Repeated {
    pub(crate) status: ExitStatus,
    /// The folder of the run, if there is one.
    pub(crate) folder: Option<RunFolder>,
    /// `None` if the run failed.
    pub(crate) verdict: Option<VerdictFile>,
}

impl Repeated {
    /// The verdict and its summary, on one line.
    pub(crate) fn summary(&self) -> String {
        let line = |file: &VerdictFile| printable(&format!("{}: {}", file.verdict, clip(&file.summary, SUMMARY_CHARS)));
        self.verdict.as_ref().map_or_else(|| "no verdict".into(), line)
    }
}

/// Runs the plan once more in a separate process, and so in a separate sandbox. Its files go to the new folder `out`. The user must have
/// agreed to the commands of the plan.
pub(crate) fn repeat(children: &ChildRuns, plan: &Plan, out: &Path, errors: Stdio) -> Result<Repeated> {
    let mut command =
        run_command(&with_new_keys(plan.clone()), &Output::below(out).quiet()).context("starting a run")?;
    let status = children.run(command.stdout(Stdio::null()).stderr(errors)).context("starting a run")?;
    // A run that failed early has no folder.
    let folder = RunFolder::latest(out);
    let verdict = folder.as_ref().and_then(|folder| read_verdict(folder.path()).ok());
    Ok(Repeated { status, folder, verdict })
}
