//! Shrinks a failing run of real servers, and prints the result.

use std::fs;
use std::path::Path;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow};
use rashomon_plan::{Finding, Plan, quote};
use rashomon_report::Verdict;

use super::in_folder_beside;
use crate::cli::Failure;
use crate::cli::tries::{Tries, TryResults};
use crate::repeat::{Rate, Search, find_simulated, shrink, size};
use rashomon_run::plan_file::PlanFile;
use rashomon_run::process::ChildRuns;
use rashomon_run::results::{RunFolder, write_json};

/// How often the smallest plan is repeated at the end, in new runs.
const FINAL_TRIES: u64 = 10;
/// The time limit for the search of a simulated run, unless a tenth of the time is less.
const SIMULATION_TIME: Duration = Duration::from_secs(15);

/// The result of shrinking.
struct Shrunk {
    plan: Plan,
    target: Finding,
    from: Rate,
    tried: TryResults,
    /// The command of a simulated run that fails in the same way.
    simulated: Option<String>,
    is_cut_short: bool,
}

/// Shrinks the run, and writes the smallest plan to a folder beside the original run.
pub(super) fn run(run: &Path, file: &PlanFile, budget: Duration) -> Result<ExitCode, Failure> {
    let verdict = file.verdict().map_err(Failure::Input)?;
    if let Some(verdict) = verdict.as_ref().map(|verdict| verdict.verdict).filter(|found| *found != Verdict::Invalid) {
        return Err(Failure::Input(anyhow!("the run is {verdict}: there is nothing to shrink")));
    }
    let target = verdict.as_ref().and_then(Finding::first_of);
    in_folder_beside(run, "shrunk", |children, folder| {
        find(file, target, budget, children, folder).map(|shrunk| print(&file.plan, &shrunk))
    })
}

fn find(
    file: &PlanFile,
    target: Option<Finding>,
    budget: Duration,
    children: &ChildRuns,
    folder: &RunFolder,
) -> Result<Shrunk, Failure> {
    let end = Instant::now() + budget;
    let runs = folder.path().join("search");
    let mut search = Search::new(children, runs.clone(), target, end - budget / 5);
    errln!("repeating the run, to measure how often it fails");
    let from = search.measure(&file.plan).map_err(Failure::Internal)?;
    let Some(target) = search.target().filter(|_| from.failed > 0).cloned() else {
        return Err(Failure::Input(anyhow!(
            "the failure did not come back in {} runs, so nothing can be compared with it: use a longer --time-budget",
            from.runs
        )));
    };
    errln!("{} of {} runs failed in the same way: {target}", from.failed, from.runs);
    let search_all = || -> Result<Shrunk> {
        let simulated =
            find_simulated(&file.plan, &target, SIMULATION_TIME.min(budget / 10), || children.is_stopped())?;
        if let Some(command) = &simulated {
            errln!(
                "a simulated run fails in the same way. It repeats exactly, and `rashomon shrink` shrinks it further:"
            );
            errln!("  {command}");
        }
        let mut plan = shrink(file.plan.clone(), &mut search)?;
        let is_cut_short = search.is_cut_short();
        fs::remove_dir_all(&runs).with_context(|| format!("removing {}", runs.display()))?;
        plan.command = Some(format!("rashomon replay {}", quote(&folder.path().to_string_lossy())));
        write_json(&folder.plan(), &plan)?;
        errln!("repeating the smallest run");
        let tries = Tries {
            children,
            plan: &plan,
            folder,
            target: Some(target.clone()),
            count: FINAL_TRIES,
            deadline: Some(end),
            keep_all: false,
            is_quiet: false,
        };
        let tried = tries.run()?;
        Ok(Shrunk { plan, target, from, tried, simulated, is_cut_short })
    };
    search_all().map_err(Failure::Internal)
}

fn print(original: &Plan, shrunk: &Shrunk) {
    let Shrunk { plan, target, from, tried, simulated, is_cut_short } = shrunk;
    let is_shrunk = Plan { command: original.command.clone(), ..plan.clone() } != *original;
    outln!("{:<11} {target}", if is_shrunk { "shrunk" } else { "not shrunk" });
    for (name, plan, rate) in [("from", original, *from), ("to", plan, tried.rate())] {
        outln!("  {name:<9} {}", size(plan));
        outln!("            failed in {} of {} runs: {rate}", rate.failed, rate.runs);
    }
    if *is_cut_short {
        outln!("  The search ended early. A longer --time-budget may find a smaller run.");
    }
    if let Some(report) = tried.reports().next() {
        outln!("report      {}", report.display());
    }
    outln!("replay      {} --tries {FINAL_TRIES}", plan.command());
    if let Some(command) = simulated {
        outln!("simulated   {command}");
    }
}
