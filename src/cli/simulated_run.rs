//! Simulated runs: a single run with all its files, or thousands of runs.

use std::process::ExitCode;
use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::Context;
use indicatif::{ProgressBar, ProgressStyle};
use rashomon_plan::{Plan, TestOptions};
use rashomon_report::{Verdict, VerdictFile};
use rashomon_search::old_swarm::{SwarmOptions, SwarmReport, random_plan, run_all, seed_of, simulate};

use serde_json::json;

use crate::cli::output::{Output, print_json};
use crate::cli::{Failure, exit};
use rashomon_run::check_and_save_simulated;
use rashomon_run::process::interrupt::on_interrupt;
use rashomon_run::results::RunFolder;

/// How many commands are printed to repeat runs that are not valid.
const PRINTED_SEEDS: usize = 10;

/// Simulates the plan, and writes its files.
pub(crate) fn run(plan: &Plan, output: &Output) -> Result<ExitCode, Failure> {
    let (verdict, folder) = write_run(plan, output).map_err(Failure::Internal)?;
    output.exit(verdict.verdict, folder.map(drop))
}

/// Simulates the plan, prints its summary and writes its files. Returns the verdict even if they can't be written.
pub(crate) fn write_run(plan: &Plan, output: &Output) -> anyhow::Result<(VerdictFile, anyhow::Result<RunFolder>)> {
    let (verdict, folder) = check_and_save_simulated(&simulate(plan)?, || output.create_folder(plan))?;
    output.print(&verdict, folder.as_ref().ok());
    Ok((verdict, folder))
}

/// Simulates many runs, and writes the files of the first one that is not valid.
pub(crate) fn run_many(
    options: &TestOptions,
    first_seed: u64,
    swarm: &SwarmOptions,
    output: &Output,
) -> Result<ExitCode, Failure> {
    // Report impossible choices before anything runs.
    random_plan(options, first_seed).map_err(|error| Failure::Input(error.into()))?;
    let stop = on_interrupt().map_err(Failure::Internal)?;
    let (bar, show) = progress_bar(swarm.count, speed);
    let report = run_all(options, first_seed, swarm, &stop, show).map_err(Failure::Internal)?;
    bar.finish_and_clear();
    if !output.json {
        print_report(options, first_seed, &report, &speed(&report));
    }
    let write_first = |seed| {
        let plan = random_plan(options, seed).context("creating the plan again")?;
        write_run(&plan, output).and_then(|(_, folder)| folder).map(drop)
    };
    conclude(options, first_seed, swarm, &report, stop.load(Ordering::Relaxed), output, write_first)
}

/// Ends a swarm with its exit code. `show_first` shows the first run that is not valid; without one, the summary is written.
pub(super) fn conclude(
    options: &TestOptions,
    first_seed: u64,
    swarm: &SwarmOptions,
    report: &SwarmReport,
    is_interrupted: bool,
    output: &Output,
    show_first: impl FnOnce(u64) -> anyhow::Result<()>,
) -> Result<ExitCode, Failure> {
    let is_stopped = is_interrupted && report.done_in_order < swarm.count;
    if is_stopped && !output.json {
        outln!(
            "stopped; continue with --seed {} --count {}",
            seed_of(first_seed, report.done_in_order),
            swarm.count - report.done_in_order
        );
    }
    let first = report.violations.first().map(|(seed, _)| seed).or(report.unknown.first().map(|(seed, _)| seed));
    let mut files = Ok(());
    if let Some(seed) = first {
        if !output.json {
            outln!("\nThe first one, seed {seed}:\n");
        }
        files = show_first(*seed);
    }
    let verdict = verdict(options, report, is_stopped);
    let command = options.command(first_seed) + &format!(" --count {}", swarm.count);
    let summary = json!({
        "verdict": verdict,
        "runs": report.runs,
        "first_seed": first_seed,
        "command": command,
        "invalid_seeds": Vec::from_iter(report.violations.iter().map(|(seed, _)| seed)),
        "unknown_seeds": Vec::from_iter(report.unknown.iter().map(|(seed, _)| seed)),
        "idle": report.idle,
    });
    if output.json {
        print_json(&summary);
    }
    if first.is_none() {
        files = RunFolder::of_many(output.folder(), options.system.name(), first_seed, &summary).map(drop);
    }
    // Missing runs never give 0.
    if is_stopped { exit::of_run(verdict, files, true) } else { output.exit(verdict, files) }
}

/// Invalid takes precedence over unknown. The result is also unknown if the runs were stopped, if no operation
/// succeeded, if most runs showed too little, or if a kind of fault never took effect.
fn verdict(options: &TestOptions, report: &SwarmReport, is_stopped: bool) -> Verdict {
    let [acknowledged, ..] = report.coverage.operations();
    let unconfirmed = options
        .nemesis
        .iter()
        .flatten()
        .any(|kind| report.faults.kinds.get(kind).is_none_or(|summary| summary.confirmed == 0));
    if !report.violations.is_empty() {
        Verdict::Invalid
    } else if is_stopped
        || !report.unknown.is_empty()
        || acknowledged == 0
        || report.idle * 2 > report.runs
        || unconfirmed
    {
        Verdict::Unknown
    } else {
        Verdict::Valid
    }
}

/// A progress bar, and the function that updates it.
pub(super) fn progress_bar(
    count: u64,
    speed: fn(&SwarmReport) -> String,
) -> (ProgressBar, impl Fn(&SwarmReport) + Sync) {
    let bar = ProgressBar::new(count);
    let style = ProgressStyle::with_template("{bar:30} {human_pos} of {human_len} runs, {msg}, {eta} left");
    bar.set_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()));
    bar.enable_steady_tick(Duration::from_millis(200));
    (bar.clone(), move |report: &SwarmReport| {
        bar.set_position(report.runs);
        bar.set_message(speed(report));
    })
}

pub(super) fn print_report(options: &TestOptions, first_seed: u64, report: &SwarmReport, speed: &str) {
    let [ok, fail, info] = report.coverage.operations();
    let valid = report.runs - report.idle - (report.violations.len() + report.unknown.len()) as u64;
    outln!(
        "{valid} valid, {} invalid, {} unknown of {} runs",
        report.violations.len(),
        report.unknown.len() as u64 + report.idle,
        report.runs
    );
    if report.idle > 0 {
        outln!("idle        {} of them had too few successful operations or no fault that took effect", report.idle);
    }
    outln!("seeds       from {first_seed}");
    outln!("operations  {ok} ok, {fail} fail, {info} info");
    outln!("faults      {}", report.faults);
    let missing = options.system.simulator().map(|simulator| report.coverage.missing(simulator)).unwrap_or_default();
    if !missing.is_empty() && report.violations.is_empty() {
        outln!("never seen  {}", missing.join(", "));
    }
    outln!("speed       {speed}");
    for (seed, finding) in report.violations.iter().take(PRINTED_SEEDS) {
        outln!("seed {seed}: {finding}\n  {}", options.command(*seed));
    }
    for (seed, reason) in report.unknown.iter().take(PRINTED_SEEDS) {
        outln!("seed {seed}: unknown: {reason}\n  {}", options.command(*seed));
    }
}

/// `120.3 runs/s, 840 simulated s/s, 163 k operations/s`.
#[expect(clippy::cast_precision_loss, reason = "for people")]
fn speed(report: &SwarmReport) -> String {
    let seconds = report.seconds.max(1e-9);
    let operations: u64 = report.coverage.operations().iter().sum();
    format!(
        "{:.1} runs/s, {:.0} simulated s/s, {:.1} k operations/s",
        report.runs as f64 / seconds,
        report.virtual_us as f64 / 1e6 / seconds,
        operations as f64 / 1e3 / seconds
    )
}
