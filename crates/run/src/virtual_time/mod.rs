//! A run of unmodified servers in virtual time.
//!
//! ```text
//! this process          prepares the programs, and checks the history in real time
//!   └─ supervisor       in a sandbox with private files, on one core
//!        └─ controller  the clients and the nemesis of a real run
//!             └─ n1, n2, ...
//! ```

mod controller;
mod machine;
mod messages;
mod replay;
mod supervisor;

use std::ffi::OsStr;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use jiff::Timestamp;
use rashomon_command::{OpenedFiles, OpenedPath, observe_children};
use rashomon_core::Time;
use rashomon_plan::Plan;
use rashomon_supervisor::{Branch, Ending, Message, Options, Report, RunHash, Trace};

use crate::phases::{Observations, ObservedRun};
use crate::process::{ChildRuns, command_with_input};
use crate::results::{RunFolder, no_links};
pub use controller::control;
pub(crate) use controller::control_plan;
pub use replay::Reference;
use supervisor::Job;
pub use supervisor::supervise;

/// The folder of the run, as its processes see it.
const RUN_FOLDER: &str = "/tmp/.rashomon/run";
/// The files with which the other two processes report to this one.
const REPORT_FILE: &str = ".supervisor";
const OBSERVATIONS_FILE: &str = ".observations";
const CONTROLLER_LOG: &str = ".controller";
/// Each phase has a deadline of its own. This one only ends a run if the harness has a bug.
const EXTRA_TIME: Duration = Duration::from_secs(2 * 3600);
/// A run is started again for each new spin loop, up to this number.
const MAX_SPIN_LOOPS: usize = 16;

/// How a plan is simulated. Times are those of the history.
#[derive(Default)]
pub(crate) struct RunOptions {
    /// Other random choices from some time on.
    pub(crate) branch: Option<Branch>,
    /// When to pause the processes for a debugger.
    pub(crate) until: Option<Time>,
    /// Whether to record the messages, and to keep the data of the servers. It does not change the run.
    pub(crate) keeps_details: bool,
}

/// A finished run, with its verdict.
pub(crate) struct VirtualRun {
    /// The history, the verdict and the logs.
    pub(crate) checked: ObservedRun,
    /// It covers every step of the supervisor, and the history.
    pub(crate) hash: RunHash,
    /// The steps, to find where two runs begin to differ.
    pub(crate) trace: Trace,
    /// When the run ended.
    pub(crate) ended_at: Time,
    /// See [`Report::has_cpuid_faults`].
    has_cpuid_faults: bool,
}

/// Simulates a [prepared](Plan::prepare) plan in a child process, on one core, and checks it. The history and the logs go to `folder`.
/// The plan of the result also has the spin loops that were found.
/// Several threads may call this at the same time.
pub(crate) fn simulate(
    children: &ChildRuns,
    plan: &Plan,
    options: &RunOptions,
    folder: &RunFolder,
) -> Result<VirtualRun> {
    let started_at = Timestamp::now();
    let status =
        children.run(&mut supervisor_command(children, plan, options, folder)?).context("starting the supervisor")?;
    folder.mask_secrets(usize::MAX);
    let take = |name| {
        let path = folder.path().join(name);
        fs::read(&path).and_then(|bytes| fs::remove_file(&path).map(|()| bytes)).unwrap_or_default()
    };
    // Messages must name the files that the user has.
    let text = |name| {
        String::from_utf8_lossy(&take(name))
            .replace(RUN_FOLDER, &folder.path().to_string_lossy().replace(['"', '\\'], "?"))
    };
    let observations = text(OBSERVATIONS_FILE);
    let log = text(CONTROLLER_LOG);
    let report = take(REPORT_FILE);
    ensure!(!children.is_stopped() || status.success(), "the run was stopped");
    let Some(Report { ending, ended_at, hash, trace, messages, opened, rejected, ignored_options, has_cpuid_faults }) =
        Report::from_bytes(&report)
    else {
        bail!("the supervisor failed ({status})");
    };
    let rejected = Some(rejected.join(", ")).filter(|calls| !calls.is_empty());
    let hint = rejected.iter().map(|calls| format!("\nthese system calls failed because of virtual time: {calls}"));
    let hint = String::from_iter(hint);
    let mut observations = match ending {
        Ending::Exited { status: 0 } => {
            serde_json::from_str(&observations).context("reading the results of the controller")?
        }
        Ending::Exited { .. } if !log.is_empty() => bail!("{}{hint}", log.trim().trim_start_matches("rashomon: ")),
        Ending::Exited { .. } => bail!("{ending}"),
        Ending::NewSpinLoop { site, .. } if plan.spin_loops.len() < MAX_SPIN_LOOPS => {
            let mut plan = plan.clone();
            plan.spin_loops.push(site.to_string());
            // They may not exist. The next run overwrites all other files.
            let _ = no_links::remove_folder(&folder.nodes());
            let _ = no_links::remove_file(&folder.history());
            return simulate(children, &plan, options, folder);
        }
        _ => Observations::of_aborted(format!("{ending}; leave out --simulate")),
    };
    observations.ignored_options = ignored_options;
    let history = fs::OpenOptions::new()
        .append(true)
        .create(true)
        .open(folder.history())
        .and_then(|_| fs::read(folder.history()));
    let hash = hash.with(&history.context("reading back what was recorded")?);
    observe_children(folder.path(), false);
    let mut checked = observations.check(plan, folder, started_at)?;
    checked.run.lamport = messages::diagram(&checked, &messages);
    checked.rows.push(("virtual time".into(), ended_at.to_string()));
    checked.rows.extend(rejected.map(|calls| ("rejected system calls".into(), calls)));
    checked.add_opened_files(&all_opened(opened), Path::new(RUN_FOLDER), started_at);
    Ok(VirtualRun { checked, hash, trace, ended_at, has_cpuid_faults })
}

/// The files that were opened below the supervisor, with the paths that they have here, and those of the models.
fn all_opened(supervised: OpenedFiles) -> OpenedFiles {
    let moved = supervisor::moved_folders();
    let outside = |file: OpenedPath| {
        let real = moved.iter().find_map(|(real, inside)| Some(real.join(file.path.strip_prefix(inside).ok()?)));
        OpenedPath { path: real.unwrap_or(file.path), ..file }
    };
    let mut all = OpenedFiles::of_children();
    all.read.extend(supervised.read.into_iter().map(outside));
    all.listed_by_python.extend(supervised.listed_by_python.into_iter().map(outside));
    all.written.extend(supervised.written.into_iter().map(outside));
    all.written_by_several_nodes.extend(supervised.written_by_several_nodes.into_iter().map(outside));
    all.looked_up.extend(supervised.looked_up.into_iter().map(outside));
    all.created_names.extend(supervised.created_names.into_iter().map(outside));
    all.is_incomplete |= supervised.is_incomplete;
    all
}

fn supervisor_command(children: &ChildRuns, plan: &Plan, options: &RunOptions, folder: &RunFolder) -> Result<Command> {
    // This writes the package to the cache, which is read-only for the run.
    rashomon_description::provide_python_package(&mut Command::new("python3"));
    let spin_loops: Result<_, String> = plan.spin_loops.iter().map(|site| site.parse()).collect();
    let spin_loops = spin_loops.map_err(anyhow::Error::msg).context("reading spin_loops of the plan")?;
    let job = Job {
        plan: match &children.restart {
            Some(restart) => serde_json::to_string(&(plan, OsStr::new(RUN_FOLDER), &restart.state))?,
            None => serde_json::to_string(&(plan, ()))?,
        },
        restart: children.restart.clone(),
        options: Options {
            kernel: plan.kernel.clone(),
            branch: options.branch,
            until: options.until,
            time_limit: Duration::from_millis(plan.time_limit_ms) * 2 + EXTRA_TIME,
            spin_loops,
            records_messages: options.keeps_details,
            ..Options::new(plan.seed)
        },
        has_images: !plan.images().is_empty(),
        keeps_data: options.keeps_details,
        folder: folder.path().into(),
    };
    Ok(command_with_input(&["supervise"], &serde_json::to_vec(&job)?)?)
}
