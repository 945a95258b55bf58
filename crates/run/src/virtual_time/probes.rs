//! Makes sure that no failure is caused by the breakpoints for coverage and holds.
//!
//! A program can notice them: it may verify a checksum of its code, or handle SIGTRAP. So a failure only counts as it is if
//! it also happens with very different breakpoints. Otherwise the plan runs without any.

use std::sync::Arc;

use anyhow::Result;
use rashomon_plan::Plan;
use rashomon_report::Verdict;

use super::{RunOptions, VirtualRun, remove_run_files, simulate};
use crate::process::ChildRuns;
use crate::results::RunFolder;

/// The folder of a third run, below that of the first.
const CONTROL: &str = "control";

/// Like [`simulate`]. A failure with breakpoints is also [repeated](VirtualRun::repeat_if_invalid).
pub(crate) fn simulate_and_rule_out_probes(
    children: &ChildRuns,
    plan: &Plan,
    options: &RunOptions,
    folder: &RunFolder,
) -> Result<VirtualRun> {
    let without_probes = || {
        remove_run_files(folder);
        simulate(children, plan, &RunOptions { avoids_probes: true, ..options.clone() }, folder)
    };
    let run = match simulate(children, plan, options, folder) {
        // Perhaps a server has refused to start.
        Err(_) if options.coverage.is_some() && !children.is_stopped() => return without_probes(),
        result => result?,
    };
    if !run.has_probes || run.checked.verdict.verdict != Verdict::Invalid {
        return Ok(run);
    }
    // With coverage from scratch, each block has a breakpoint. Without coverage, almost none has.
    let other_coverage = options.coverage.is_none().then(Arc::default);
    let run = run.repeat_if_invalid(children, other_coverage, folder);
    if children.is_stopped() || run.checked.verdict.replay.as_ref().is_some_and(|replay| replay.is_exact()) {
        return Ok(run);
    }
    // If even the same breakpoints give another run, they are not the reason.
    let control = RunFolder::create_at(&folder.path().join(CONTROL))?;
    let same = simulate(children, &run.checked.run.plan, options, &control);
    control.remove()?;
    if same.is_ok_and(|same| same.hash == run.hash) { without_probes() } else { Ok(run) }
}
