//! Real servers in virtual time: a single run with all its files, or a swarm.

use std::collections::BTreeMap;
use std::fs::File;
use std::process::ExitCode;
use std::sync::{Mutex, PoisonError};

use anyhow::{Context, Result, anyhow};
use nix::sys::resource::{UsageWho, getrusage};
use nix::sys::time::TimeValLike;
use rashomon_nemesis::{FaultKind, KindSummary, Selection, Summary};
use rashomon_plan::{Finding, FinishedRun, Plan, TestOptions};
use rashomon_report::{Verdict, VerdictFile};
use rashomon_run::system_error;
use rashomon_search::old_swarm::{RunResult, SwarmOptions, SwarmReport, random_plan, run_seeds};

use crate::cli::Failure;
use crate::cli::output::Output;
use rashomon_run::process::ChildRuns;
use rashomon_run::results::{RunFolder, point_latest};
use rashomon_run::virtual_time::{RunOptions, VirtualRun, simulate};

/// A swarm checks this many plans before it starts. They have all kinds of faults that later ones have.
const PREPARED_PLANS: u64 = 50;

/// Simulates the plan, and writes its files. A failure is repeated once.
pub(crate) fn run(plan: &Plan, output: &Output) -> Result<ExitCode, Failure> {
    let children = prepare(plan)?;
    let folder = output.create_folder(plan).map_err(Failure::Internal)?;
    let run = simulate_in(&children, plan, &folder, true).map_err(Failure::Internal)?;
    finish(run.repeat_if_invalid(&children, plan, &folder), &folder, output)
}

/// Finds or builds the programs of the plan, and checks that this machine can run it.
pub(super) fn prepare(plan: &Plan) -> Result<ChildRuns, Failure> {
    check_disks(plan)?;
    plan.prepare().map_err(|error| Failure::Internal(system_error(&error)))?;
    ChildRuns::new().map_err(Failure::Internal)
}

/// A seed has the same plan on every machine, so faults that this one lacks are not left out silently.
fn check_disks(plan: &Plan) -> Result<(), Failure> {
    let needs_disk = plan.schedule.entries.iter().any(|entry| entry.fault.needs_disk());
    let (true, Err(error)) = (needs_disk, File::options().read(true).write(true).open("/dev/fuse")) else {
        return Ok(());
    };
    let mut kinds = plan.system.abilities().configuration.faults(plan.workload, plan.environment);
    kinds.retain(|kind| !kind.info().is_opt_in && kind.min_nodes(plan.environment) <= plan.layout().servers);
    kinds.retain(|kind| ![FaultKind::Power, FaultKind::Disk].contains(kind));
    Err(Failure::Internal(anyhow!(
        "seed {} has power or disk faults, but opening /dev/fuse failed: {error}; run `sudo chmod 666 /dev/fuse`, or test without \
         them: --nemesis {}",
        plan.seed,
        Selection { kinds, variants: Vec::new() }
    )))
}

pub(super) fn simulate_in(
    children: &ChildRuns,
    plan: &Plan,
    folder: &RunFolder,
    keeps_details: bool,
) -> Result<VirtualRun> {
    simulate(children, plan, &RunOptions { keeps_details, ..RunOptions::default() }, folder)
        .with_context(|| format!("the run has no verdict; its files are in {}", folder.path().display()))
}

/// Writes the files of a run, and prints its verdict.
pub(super) fn finish(mut run: VirtualRun, folder: &RunFolder, output: &Output) -> Result<ExitCode, Failure> {
    let saved = run.save(folder);
    output.print(&run.checked.verdict, Some(folder));
    output.exit(run.checked.verdict.verdict, saved)
}
