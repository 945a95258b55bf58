//! `rashomon replay` for real servers in virtual time: runs the plan again, and compares the hashes.

use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Result, anyhow};
use rashomon_core::Time;
use rashomon_plan::{Environment, Plan};
use rashomon_report::{Verdict, printable};
use serde_json::json;

use crate::cli::output::{Output, OutputArgs, print_json};
use crate::cli::virtual_run::{finish, prepare, simulate_in};
use crate::cli::{Failure, exit};
use rashomon_run::plan_file::PlanFile;
use rashomon_run::results::RunFolder;
use rashomon_run::virtual_time::replay::{Fingerprint, TRACE_FILE, read_trace};
use rashomon_run::virtual_time::{self, VirtualRun};

/// Runs the plan once. If no hash is saved beside it, a failure is repeated as in a new run.
pub(super) fn run(file: &PlanFile, output: &Output) -> Result<ExitCode, Failure> {
    let (plan, original) = (&file.plan, saved_fingerprint(file).map_err(Failure::Input)?);
    let children = prepare(plan)?;
    let folder = output.create_folder(plan).map_err(Failure::Internal)?;
    let mut run = simulate_in(&children, plan, &folder, true).map_err(Failure::Internal)?;
    warn_about_binaries(file, &run);
    match original {
        Some(original) => run.checked.verdict.replay = Some(run.compare(&original)),
        None => run = run.repeat_if_invalid(&children, plan, &folder),
    }
    finish(run, &folder, output)
}

/// Runs the plan `count` times, and counts the tries with the saved hash, or else with that of the first try. Tries with another hash keep
/// their files, and make a valid result unknown.
pub(super) fn repeat(file: &PlanFile, count: u64, keep_all: bool, args: &OutputArgs) -> Result<ExitCode, Failure> {
    let (plan, mut original) = (&file.plan, saved_fingerprint(file).map_err(Failure::Input)?);
    let children = prepare(plan)?;
    let (mut tries, mut equal, mut invalid, mut worst) = (0, 0, 0, Verdict::Valid);
    let mut try_all = || -> Result<()> {
        let all = RunFolder::of_tries(&args.out, plan)?;
        while tries < count && !children.is_stopped() {
            let folder = RunFolder::create_at(&all.path().join((tries + 1).to_string()))?;
            let run = simulate_in(&children, plan, &folder, keep_all);
            if children.is_stopped() {
                return folder.remove();
            }
            let mut run = run?;
            if tries == 0 {
                warn_about_binaries(file, &run);
            }
            let first = || Fingerprint { hash: run.hash.to_string(), trace: Some(run.trace.clone()) };
            let (replay, verdict) = (run.compare(original.get_or_insert_with(first)), run.checked.verdict.verdict);
            (tries, worst) = (tries + 1, worst.worse(verdict));
            equal += u64::from(replay.is_exact());
            invalid += u64::from(verdict == Verdict::Invalid);
            if replay.is_exact() && !keep_all {
                folder.remove()?;
                continue;
            }
            errln!("try {tries}: {verdict}, hash {}\n  {}", printable(&replay.to_string()), folder.path().display());
            run.checked.verdict.replay = Some(replay);
            run.save(&folder)?;
        }
        if equal == tries && !keep_all { all.remove() } else { Ok(()) }
    };
    let result = try_all();
    let hash = original.map(|original| printable(&original.hash).to_string()).unwrap_or_default();
    if args.json {
        print_json(&json!({ "tries": tries, "same_hash": equal, "invalid": invalid, "hash": hash }));
    } else if tries > 0 {
        outln!("{equal} of {tries} tries had the hash {hash}; {invalid} were invalid");
    }
    // Missing tries never give 0.
    let verdict = if equal < count { worst.worse(Verdict::Unknown) } else { worst };
    exit::of_run(verdict, result, args.fail_on_unknown || tries < count)
}

/// Runs the plan up to this time, and keeps its stopped processes until Ctrl-C.
pub(super) fn stop_at(plan: &Plan, until: Duration, args: &OutputArgs) -> Result<ExitCode, Failure> {
    if plan.environment != Environment::VirtualTime {
        return Err(Failure::Input(anyhow!("--until needs a run of real servers with --simulate")));
    }
    let (children, time) = (prepare(plan)?, Time(until.as_nanos().try_into().unwrap_or(u64::MAX)));
    let folder = RunFolder::of_tries(&args.out, plan).map_err(Failure::Internal)?;
    if virtual_time::stop_at(&children, plan, time, &folder).map_err(Failure::Internal)? {
        outln!("the history and the logs up to {time} are in {}", folder.path().display());
        return Ok(ExitCode::SUCCESS);
    }
    folder.remove().map_err(Failure::Internal)?;
    Err(Failure::Input(anyhow!("the run ends before {time}: use an earlier time for --until")))
}

/// The hash and the trace of the run that created the plan, if they are still beside it.
fn saved_fingerprint(file: &PlanFile) -> Result<Option<Fingerprint>> {
    let Some(replay) = file.verdict()?.and_then(|verdict| verdict.replay) else { return Ok(None) };
    let path = file.beside(TRACE_FILE);
    Ok(Some(Fingerprint { hash: replay.hash, trace: path.exists().then(|| read_trace(&path)).transpose()? }))
}

fn warn_about_binaries(file: &PlanFile, run: &VirtualRun) {
    let mut changed = run.binaries();
    changed.retain(|name, hash| file.binaries.get(name).is_some_and(|saved| saved != hash));
    if !changed.is_empty() {
        let names = Vec::from_iter(changed.into_keys()).join(", ");
        errln!("warning: these programs differ from those of the original run, so the run may differ: {names}");
    }
}
