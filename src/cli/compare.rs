//! `rashomon compare`: compares systems or runs.

use std::path::{Component, Path, PathBuf};
use std::process::{ExitCode, Stdio};

use anyhow::{Context, Result, anyhow};
use clap::Args;
use jiff::Timestamp;
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use rashomon_nemesis::FaultKind;
use rashomon_plan::{FaultTarget, Plan};
use rashomon_report::{comparison_page, comparison_table};
use rashomon_run::args::{Length, Millis, RunArgs};
use rashomon_search::random_plan;

use crate::cli::{Failure, Output, exit, install};
use rashomon_campaign::random_seed;
use rashomon_run::process::{ChildRuns, run_command};
use rashomon_run::results::saved_runs::SavedRuns;
use rashomon_run::results::{check_page, write_page};

const EXAMPLES: &str = "\
Examples:
  rashomon compare results/raft-register/20260101T000000Z-7 results/etcd-register/20260101T000100Z-7
  rashomon compare raft etcd zookeeper+reads=plain --workload register --nemesis partition,kill
  rashomon compare etcd@3.6 etcd@3.7
  rashomon compare --cap raft etcd+reads=serializable redis-sentinel

Systems are run one after the other with the same workload, faults, sizes and seed: the same requests, and faults of the same kinds at
the same times. Add settings to the name of a system with a plus sign. Folders of runs are compared without running anything.

Prints a table and writes a page with diagrams (comparison.html, or --page).";

#[derive(Args)]
// The help lists the options of a run first.
#[command(after_help = EXAMPLES, next_display_order = 100)]
pub(crate) struct CompareArgs {
    /// Systems with their settings, such as `etcd+reads=serializable`, or folders of runs
    #[arg(required = true, value_name = "SYSTEM|RUN")]
    what: Vec<String>,
    /// Measure what the systems keep during long partitions: consistency, availability, or neither
    #[arg(long)]
    cap: bool,
    /// Random seed of all runs [default: random]
    #[arg(long)]
    seed: Option<u64>,
    /// File for the page [default: comparison.html in the folder of the results]
    #[arg(long)]
    page: Option<PathBuf>,
    /// Replace the file at --page even if this command did not create it
    #[arg(long)]
    force: bool,
    /// Folder for the results
    #[arg(long, default_value = "results")]
    out: PathBuf,
    /// Whether the verdict `unknown` exits with 2 instead of 0
    #[arg(long, default_value_t = true, action = clap::ArgAction::Set)]
    fail_on_unknown: bool,
    #[command(flatten)]
    run: RunArgs,
}

/// Compares the runs. The worst verdict determines the exit code.
pub(crate) fn run(args: &CompareArgs) -> Result<ExitCode, Failure> {
    if let Some(page) = &args.page {
        check_page(page, "compare", args.force).map_err(Failure::Input)?;
    }
    let is_run = |what: &String| Path::new(what).join("plan.json").is_file();
    let ComparedRuns { folders, parent, missing } = if args.what.iter().all(is_run) {
        let folders =
            args.what.iter().map(|run| Path::new(run).canonicalize().with_context(|| format!("finding {run}")));
        let folders = folders.collect::<Result<_>>().map_err(Failure::Input)?;
        ComparedRuns { folders, parent: args.out.clone(), missing: Vec::new() }
    } else if let Some(mixed) = args.what.iter().find(|what| is_run(what)) {
        return Err(Failure::Input(anyhow!(
            "{mixed} is a run, but other arguments are not: use either runs or systems"
        )));
    } else {
        args.run_all()?
    };
    let runs = SavedRuns::read(&folders, &crate::BuiltInSystems).map_err(Failure::Input)?;
    let page = args.page.clone().unwrap_or_else(|| parent.join("comparison.html"));
    let compared = runs.compared(|folder| relative(&page, &folder.join("report.html")));
    write_page(&page, &comparison_page(&runs.title(), &compared), "compare", args.force).map_err(Failure::Input)?;
    out!("{}", comparison_table(&compared));
    outln!("\npage  {}", page.display());
    let worst = compared.iter().map(|run| run.verdict.verdict).reduce(rashomon_report::Verdict::worse);
    if !missing.is_empty() {
        errln!("rashomon: there is no result for {}", missing.join(", "));
        if worst != Some(rashomon_report::Verdict::Invalid) {
            return Ok(ExitCode::from(255));
        }
    }
    Ok(worst.map_or(ExitCode::SUCCESS, |worst| exit::of_verdict(worst, args.fail_on_unknown)))
}

/// The runs of the compared systems.
struct ComparedRuns {
    /// The folder of each run.
    folders: Vec<PathBuf>,
    /// The folder that contains all of them.
    parent: PathBuf,
    /// Systems whose run failed or was not started, with the reason.
    missing: Vec<String>,
}

impl CompareArgs {
    /// Runs each system in a separate process, and so in a separate sandbox.
    fn run_all(&self) -> Result<ComparedRuns, Failure> {
        let time = Timestamp::now().strftime("%Y%m%dT%H%M%SZ").to_string();
        let parent = self.out.join(format!("comparison-{time}"));
        let seed = self.seed.unwrap_or_else(random_seed);
        let plan = |system: &String| {
            self.plan(system, seed)
                .with_context(|| format!("{system} can't be run with these options"))
                .map_err(Failure::Input)
        };
        let plans = self.what.iter().map(plan).collect::<Result<Vec<_>, _>>()?;
        plans.iter().try_for_each(|plan| install::offer(&plan.system, &plan.programs))?;
        let runs = ChildRuns::new().map_err(Failure::Internal)?;
        let (mut folders, mut missing) = (Vec::new(), Vec::new());
        for (number, (system, plan)) in self.what.iter().zip(&plans).enumerate() {
            if runs.is_stopped() {
                missing.push(format!("{system} (stopped)"));
                continue;
            }
            errln!("run {} of {}: {system}", number + 1, self.what.len());
            let out = parent.join(format!("{}", number + 1));
            // The comparison prints the results at the end.
            let status =
                run_command(plan, &Output::below(&out)).and_then(|mut command| runs.run(command.stdout(Stdio::null())));
            let status = status.context("starting a run").map_err(Failure::Internal)?;
            if !matches!(status.code(), Some(0..=2)) {
                missing.push(format!("{system} ({status})"));
                continue;
            }
            let latest = out.join("latest");
            let folder = latest.canonicalize().with_context(|| format!("finding {}", latest.display()));
            folders.push(folder.map_err(Failure::Internal)?);
        }
        if folders.is_empty() {
            return Err(Failure::Internal(anyhow!("there is nothing to compare: {}", missing.join(", "))));
        }
        Ok(ComparedRuns { folders, parent, missing })
    }

    /// The plan for a system with its settings: `etcd+reads=serializable`.
    fn plan(&self, system_and_settings: &str, seed: u64) -> Result<Plan> {
        let mut parts = system_and_settings.split('+');
        let system = parts.next().unwrap_or_default();
        let mut run = self.run.clone();
        for setting in parts {
            run.set.push(setting.parse().map_err(|reason| anyhow!("invalid setting {setting:?}: {reason}"))?);
        }
        if self.cap {
            add_long_partitions(&mut run);
        }
        Ok(random_plan(&run.test_options(system, seed, &crate::BuiltInSystems)?, seed)?)
    }
}

/// The defaults of `--cap`: partitions that cut off the leader and its clients for longer than any election takes.
fn add_long_partitions(run: &mut RunArgs) {
    run.workload.get_or_insert_with(|| rashomon_workloads::REGISTER.to_string());
    run.rate.get_or_insert(200);
    run.time_limit.get_or_insert(Millis(50_000));
    run.faults.nemesis.get_or_insert_with(|| FaultKind::Partition.to_string());
    run.faults.fault_target.get_or_insert(FaultTarget::Leader);
    run.faults.fault_duration.get_or_insert(Length(12_000));
    run.faults.fault_gap.get_or_insert(Millis(4_000));
    run.faults.partition_clients = true;
}

/// The relative link from a page to a file; `None` if one of them can't be found.
fn relative(page: &Path, file: &Path) -> Option<String> {
    const RESERVED: AsciiSet = CONTROLS.add(b'%').add(b'#').add(b'?');
    let folder = std::path::absolute(page).ok()?.parent()?.canonicalize().ok()?;
    let file = file.canonicalize().ok()?;
    let common = folder.components().zip(file.components()).take_while(|(a, b)| a == b).count();
    let up = folder.components().skip(common).map(|_| "..".to_owned());
    let down = file.components().skip(common).filter_map(|part| match part {
        Component::Normal(name) => Some(utf8_percent_encode(&name.to_string_lossy(), &RESERVED).to_string()),
        Component::Prefix(_) | Component::RootDir | Component::CurDir | Component::ParentDir => None,
    });
    Some(up.chain(down).collect::<Vec<_>>().join("/"))
}
