//! Runs tests from other programs, especially from `#[test]` functions.

use std::path::Path;

use anyhow::{Result, bail};
use rashomon_plan::{Plan, TestOptions};
use rashomon_report::{Verdict, VerdictFile};
use rashomon_run::process::ChildRuns;
use rashomon_run::{Backend, Location, RunRequest, embedded_backend};
use rashomon_search::random_plan;

use crate::systems;

/// Makes the run of `rashomon test` with these options and this seed, and returns its verdict. Its files go to a new folder below `out`.
///
/// # Errors
/// Those of [`backend`], the cluster did not become ready, or the files of a run without a violation can't be written.
pub fn run(options: &TestOptions, seed: u64, out: &Path) -> Result<VerdictFile> {
    let plan = random_plan(options, seed)?;
    let run = prepared_for(&plan)?.run(&plan, &RunRequest::saved(Location::Below(out.into()))).into_result()?;
    match run.file_error {
        Some(error) if run.verdict.verdict != Verdict::Invalid => bail!(error),
        Some(_) | None => Ok(run.verdict),
    }
}

/// The prepared backend for the system and the environment of these options, for [`run_series`](crate::search::run_series).
///
/// It installs no signal handlers. The processes of its runs end with this one.
///
/// Real servers need the program `rashomon` of the same version: in the `PATH`, or named by the variable `RASHOMON_PROGRAM`. A
/// [`System`](crate::System) of your own only needs it in virtual time. For each run of such a system, the calling `#[test]` or `main`
/// function runs once more in a sandbox, up to this call. Do nothing before the call that must not happen twice.
///
/// # Errors
/// The options can't be combined, a program is missing, or this machine can't run them.
pub fn backend(options: &TestOptions) -> Result<Box<dyn Backend>> {
    // All seeds need the same programs.
    prepared_for(&random_plan(options, 1)?)
}

fn prepared_for(plan: &Plan) -> Result<Box<dyn Backend>> {
    // The name is not enough: a user may call a system `raft`, too.
    let is_built_in = systems::restore(&plan.system.saved()).is_ok_and(|system| system.has_type_of(&plan.system));
    let backend = if is_built_in {
        rashomon_run::backend(plan.environment, &ChildRuns::default())
    } else {
        embedded_backend(&plan.system, plan.environment)?
    };
    backend.prepare(plan)?;
    Ok(backend)
}
