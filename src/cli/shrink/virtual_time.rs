//! `rashomon shrink` and `rashomon bisect` for a run in virtual time.

use std::process::ExitCode;
use std::sync::atomic::Ordering;
use std::time::Instant;

use anyhow::{Context, Result, anyhow, ensure};
use clap::Args;
use rashomon_plan::{Environment, Finding, Plan, quote};
use rashomon_report::printable;
use rashomon_run::system_error;
use rashomon_search::old_swarm::all_cores;

use super::{REAL_TIME, ShrinkArgs, in_folder_beside, print_summary};
use crate::cli::Failure;
use crate::cli::foreign_commands::confirm_plan;
use crate::repeat::virtual_bisect::bisect;
use crate::repeat::virtual_shrink::{describe, shrink};
use crate::repeat::virtual_variations::Variations;
use rashomon_run::plan_file::PlanFile;
use rashomon_run::results::{no_links, write_json};
use rashomon_run::virtual_time::{RunOptions, VirtualRun, simulate};

const BISECT_HELP: &str = "\
The run is repeated up to some time. It then continues with other latencies, thread schedules and faults. The report plots the share of
these runs that fail in the same way, and shows the faults and the server logs at the time at which it rises.";

#[derive(Args)]
#[command(after_help = BISECT_HELP)]
pub(crate) struct BisectArgs {
    #[command(flatten)]
    search: ShrinkArgs,
    /// Number of runs for each point in time
    #[arg(long, value_name = "N", default_value_t = 8, value_parser = clap::value_parser!(u16).range(1..))]
    tries: u16,
}

/// Repeats the run in a folder beside it, and adds the time at which it went wrong to the verdict and the report there.
pub(crate) fn run_bisect(args: &BisectArgs) -> Result<ExitCode, Failure> {
    let plan = PlanFile::read(&args.search.run, &crate::BuiltInSystems).map_err(Failure::Input)?.plan;
    if plan.environment != Environment::VirtualTime {
        return Err(Failure::Input(anyhow!(
            "the run was not in virtual time: test a described system with --simulate"
        )));
    }
    vary(&args.search, &plan, "bisected", |mut original, variations| {
        let bisection = bisect(&original.checked, variations, args.tries.into())?;
        print_result("bisected", &printable(&bisection.summary), variations);
        original.checked.verdict.bisection = Some(bisection);
        original.save(variations.folder)?;
        outln!("report      {}", variations.folder.report().display());
        Ok(())
    })
}

/// Shrinks the run, and writes the smallest one to a folder beside it.
pub(super) fn run_shrink(args: &ShrinkArgs, plan: &Plan) -> Result<ExitCode, Failure> {
    vary(args, plan, "shrunk", |original, variations| {
        let (Variations { children, target, folder, .. }, from) = (variations, describe(&original.checked.run));
        no_links::remove_folder(&folder.nodes()).and(no_links::remove_file(&folder.history()))?;
        let command = Some(format!("rashomon replay {}", quote(&folder.path().to_string_lossy())));
        let plan = Plan { command, ..shrink(original.checked, variations) };
        write_json(&folder.plan(), &plan)?;
        if children.is_stopped() {
            outln!("stopped; the smallest run so far: {}", plan.command());
            return Ok(());
        }
        let run = simulate(children, &plan, &RunOptions::default(), folder).context("running the shrunk plan")?;
        ensure!(target.is_in(&run.checked.verdict), "the shrunk plan did not fail again: it does not repeat exactly");
        let mut run = run.repeat_if_invalid(children, &plan, folder);
        run.save(folder)?;
        print_summary(&run.checked.verdict, folder);
        print_result(
            "\nshrunk  ",
            &format!("from      {from}\n  to        {}", describe(&run.checked.run)),
            variations,
        );
        Ok(())
    })
}

/// Repeats the run in a new folder beside it. If it fails, `work` may run variations of it.
fn vary(
    args: &ShrinkArgs,
    plan: &Plan,
    suffix: &str,
    work: impl FnOnce(VirtualRun, &Variations<'_>) -> Result<()>,
) -> Result<ExitCode, Failure> {
    confirm_plan(plan, args.allow_commands)?;
    plan.prepare().map_err(|error| Failure::Internal(system_error(&error)))?;
    in_folder_beside(&args.run, suffix, |children, folder| {
        let start = Instant::now();
        let details = RunOptions { keeps_details: true, ..RunOptions::default() };
        let original = simulate(children, plan, &details, folder).map_err(Failure::Internal)?;
        let no_violation = || anyhow!("the run is {}: use a run that is invalid", original.checked.verdict.verdict);
        let target = Finding::first_of(&original.checked.verdict).ok_or_else(no_violation).map_err(Failure::Input)?;
        // The last variation and the result need time, too.
        let deadline = start + args.time_budget.unwrap_or(REAL_TIME).saturating_sub(2 * start.elapsed());
        let threads = args.threads.map_or_else(all_cores, usize::from);
        let variations = Variations { children, target, threads, folder, deadline, runs: 0.into() };
        work(original, &variations).map_err(Failure::Internal)
    })
}

fn print_result(label: &str, result: &str, variations: &Variations<'_>) {
    outln!("{label}    {} ({} runs)\n  {result}", variations.target, variations.runs.load(Ordering::Relaxed));
    if variations.is_over() {
        outln!("  The search ended early. A longer --time-budget may find a better result.");
    }
}
