//! `rashomon shrink`: finds the smallest plan that still fails in the same way.

mod real;
mod virtual_time;

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::Context;
use clap::Args;
use indicatif::ProgressBar;
use rashomon_plan::{Environment, parse_duration};
use rashomon_report::{TerminalOptions, VerdictFile, terminal_summary};
use rashomon_search::old_swarm::{all_cores, simulate_traced};
use rashomon_search::shrink::{ShrinkOptions, Shrunk, shrink};

use crate::cli::Failure;
use crate::cli::foreign_commands::confirm_plan;
use crate::cli::output::{columns, has_colors};
use rashomon_run::check_and_save_simulated;
use rashomon_run::plan_file::PlanFile;
use rashomon_run::process::ChildRuns;
use rashomon_run::process::interrupt::on_interrupt;
use rashomon_run::results::{RunFolder, no_links};
pub(crate) use virtual_time::{BisectArgs, run_bisect};

const EXAMPLES: &str = "\
Examples:
  rashomon test raft --simulate --bug RR-01 --count 1000     stops at the first run that is not valid
  rashomon shrink results/latest                             finds the smallest run that fails in the same way

Operations, clients, faults, nodes and network delays that the violation does not need are removed, and times are shortened. The
same check must still find the same kind of violation. A smaller run is a different run, so other seeds are tried, too.

Runs of real servers in real time are repeated, since a failure may come back only sometimes. A smaller run is accepted if it fails about as often as
the original one. If the system can run in the simulation, a simulated run that fails in the same way is searched for, too.";

/// The default time limits.
const SIMULATED_TIME: Duration = Duration::from_secs(60);
const REAL_TIME: Duration = Duration::from_secs(600);

#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct ShrinkArgs {
    /// Folder of a run that failed, or its plan.json
    run: PathBuf,
    /// Time limit [default: 10m; for servers without I/O in the simulation 60s]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    time_budget: Option<Duration>,
    /// Run the commands of plans and descriptions that are not built in without asking
    #[arg(long)]
    allow_commands: bool,
    /// Number of threads (only for runs with --simulate) [default: all cores]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    threads: Option<u16>,
}

/// Shrinks the run, and writes the result to a folder beside it.
pub(crate) fn run(args: &ShrinkArgs) -> Result<ExitCode, Failure> {
    let file = PlanFile::read(&args.run, &crate::BuiltInSystems).map_err(Failure::Input)?;
    if file.plan.environment == Environment::VirtualTime {
        return virtual_time::run_shrink(args, &file.plan);
    }
    if file.plan.environment != Environment::Simulation {
        confirm_plan(&file.plan, args.allow_commands)?;
        return real::run(&args.run, &file, args.time_budget.unwrap_or(REAL_TIME));
    }
    let stop = on_interrupt().map_err(Failure::Internal)?;
    let threads = args.threads.map_or_else(all_cores, usize::from);
    let options = ShrinkOptions { budget: args.time_budget.unwrap_or(SIMULATED_TIME), threads, stop: &stop };
    let bar = ProgressBar::new_spinner();
    bar.enable_steady_tick(Duration::from_millis(200));
    let shrunk = shrink(&file.plan, &options, |size, runs| bar.set_message(format!("{size} after {runs} runs")));
    bar.finish_and_clear();
    let shrunk = shrunk.map_err(Failure::Input)?;
    write(&args.run, shrunk).map_err(Failure::Internal)?;
    Ok(ExitCode::SUCCESS)
}

/// Writes the files of the shrunk run beside the original run, and prints a summary.
fn write(run: &Path, shrunk: Shrunk) -> anyhow::Result<()> {
    let Shrunk { mut plan, finding, from, to, runs } = shrunk;
    let folder = RunFolder::create_next_to(run, "shrunk")?;
    let folder_text = folder.path().display().to_string();
    plan.command = Some(format!("rashomon replay {folder_text}"));
    let run = simulate_traced(&plan).context("running the shrunk plan")?;
    let (verdict, folder) = check_and_save_simulated(&run, || Ok(folder))?;
    print_summary(&verdict, &folder?);
    outln!("\nshrunk      {finding} ({runs} runs)");
    outln!("  from      {from}");
    outln!("  to        {to}");
    Ok(())
}

fn print_summary(verdict: &VerdictFile, folder: &RunFolder) {
    let (report, folder) = (folder.report().display().to_string(), folder.path().display().to_string());
    let options =
        TerminalOptions { color: has_colors(), columns: columns(), paths: &[("report", &report), ("folder", &folder)] };
    out!("{}", terminal_summary(verdict, &options));
}

/// Does the work in a new folder `RUN-<suffix>`. The folder is removed if the work fails.
fn in_folder_beside(
    run: &Path,
    suffix: &str,
    work: impl FnOnce(&ChildRuns, &RunFolder) -> Result<(), Failure>,
) -> Result<ExitCode, Failure> {
    let children = ChildRuns::new().map_err(Failure::Internal)?;
    let folder = RunFolder::create_next_to(run, suffix).map_err(Failure::Internal)?;
    work(&children, &folder).inspect_err(|_| drop(no_links::remove_folder(folder.path())))?;
    Ok(ExitCode::SUCCESS)
}
