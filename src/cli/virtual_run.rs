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
use crate::cli::simulated_run::{conclude, print_report, progress_bar};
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

/// A run of a swarm whose files are kept.
struct KeptRun {
    folder: RunFolder,
    verdict: Option<VerdictFile>,
    /// Why the run has no verdict, or why its files are incomplete.
    error: Option<anyhow::Error>,
}

/// Simulates many runs, one on each core. Only those that are invalid or inconclusive keep their files.
pub(crate) fn run_many(
    options: &TestOptions,
    first_seed: u64,
    swarm: &SwarmOptions,
    output: &Output,
) -> Result<ExitCode, Failure> {
    let plan = |seed| random_plan(options, seed).map_err(|error| Failure::Input(error.into()));
    (0..swarm.count.min(PREPARED_PLANS)).try_for_each(|number| check_disks(&plan(first_seed.wrapping_add(number))?))?;
    let children = prepare(&plan(first_seed)?)?;
    let kept = Mutex::new(BTreeMap::new());
    let run = |seed| {
        if children.is_stopped() {
            return Ok(None);
        }
        let plan = random_plan(options, seed)?;
        let (result, run) = run_one(&children, &plan, RunFolder::among_many(output.folder(), &plan)?)?;
        kept.lock().unwrap_or_else(PoisonError::into_inner).extend(run.map(|run| (seed, run)));
        Ok(result)
    };
    let (bar, show) = progress_bar(swarm.count, speed);
    let report = run_seeds(first_seed, swarm, run, show);
    bar.finish_and_clear();
    let report = report.map_err(Failure::Internal)?;
    let kept = kept.into_inner().unwrap_or_else(PoisonError::into_inner);
    if !output.json {
        print_report(options, first_seed, &report, &format!("{}, {}", speed(&report), cpu_time(&report)));
        print_repetitions(&kept, report.violations.len());
    }
    let show_first = |seed| {
        if let Some(KeptRun { folder, verdict, .. }) = kept.get(&seed) {
            point_latest(output.folder(), folder.path());
            verdict.iter().for_each(|verdict| output.print(verdict, Some(folder)));
        }
        kept.into_values().find_map(|run| run.error).map_or(Ok(()), Err)
    };
    conclude(options, first_seed, swarm, &report, children.is_stopped(), output, show_first)
}

/// The result is `None` if the run was interrupted.
fn run_one(children: &ChildRuns, plan: &Plan, folder: RunFolder) -> Result<(Option<RunResult>, Option<KeptRun>)> {
    let run = simulate_in(children, plan, &folder, false);
    if children.is_stopped() && !run.as_ref().is_ok_and(|run| run.checked.verdict.verdict == Verdict::Invalid) {
        return folder.remove().map(|()| (None, None));
    }
    let mut run = match run {
        Ok(run) => run.repeat_if_invalid(children, plan, &folder),
        Err(error) => {
            let result = RunResult { unknown: Some(format!("{error:#}")), ..RunResult::default() };
            return Ok((Some(result), Some(KeptRun { folder, verdict: None, error: Some(error) })));
        }
    };
    let verdict = &run.checked.verdict;
    let (finding, is_idle) = (Finding::first_of(verdict), verdict.shows_too_little());
    let unknown = (verdict.verdict == Verdict::Unknown && !is_idle).then(|| verdict.reason.clone());
    let faults = fault_summary(verdict);
    let kept = if finding.is_some() || unknown.is_some() {
        let error = run.save(&folder).err();
        Some(KeptRun { folder, verdict: Some(run.checked.verdict), error })
    } else {
        folder.remove().map(|()| None)?
    };
    let run = Some(FinishedRun { ended_at: run.ended_at, faults, ..run.checked.run });
    Ok((Some(RunResult { run, finding, unknown, is_idle }), kept))
}

fn fault_summary(verdict: &VerdictFile) -> Summary {
    let kinds = verdict.statistics.faults.iter().filter_map(|(kind, counts)| {
        let summary = KindSummary { injected: counts.injected, confirmed: counts.confirmed, failed: counts.failed };
        Some((kind.parse().ok()?, summary))
    });
    Summary { kinds: kinds.collect() }
}

fn print_repetitions(kept: &BTreeMap<u64, KeptRun>, failures: usize) {
    let replays = kept.iter().filter_map(|(seed, run)| Some((seed, run.verdict.as_ref()?.replay.as_ref()?)));
    let (exact, others): (Vec<_>, Vec<_>) =
        replays.filter(|(_, replay)| replay.other_hash.is_some()).partition(|(_, replay)| replay.is_exact());
    if failures > 0 {
        outln!("{} of {failures} failures had the same hash in a second run", exact.len());
    }
    for (seed, replay) in others {
        outln!("seed {seed}: hash {replay}");
    }
}

/// `118.2 runs/min`.
#[expect(clippy::cast_precision_loss, reason = "for people")]
fn speed(report: &SwarmReport) -> String {
    format!("{:.1} runs/min", report.runs as f64 * 60.0 / report.seconds.max(1e-9))
}

/// The CPU time of this process and of all runs that have ended.
#[expect(clippy::cast_precision_loss, reason = "for people")]
fn cpu_time(report: &SwarmReport) -> String {
    let usages = [UsageWho::RUSAGE_SELF, UsageWho::RUSAGE_CHILDREN].into_iter().filter_map(|who| getrusage(who).ok());
    let seconds =
        usages.map(|usage| (usage.user_time() + usage.system_time()).num_milliseconds() as f64 / 1e3).sum::<f64>();
    format!("{seconds:.1} CPU s, {:.2} per run", seconds / report.runs.max(1) as f64)
}
