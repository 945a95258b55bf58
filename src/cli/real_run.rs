//! A run with real processes: from a plan to a verdict on the terminal.

use std::process::ExitCode;

use anyhow::{Context, Result};
use rashomon_plan::Plan;
use rashomon_run::system_error;
use rashomon_sandbox::{Entered, Inside, enter, enter_with_subordinate_ids};

use crate::cli::Failure;
use crate::cli::output::Output;
use rashomon_run::{Progress, run_in};

/// Runs the plan in a new sandbox, or on hosts of the user. Must be called while this process has one thread.
///
/// Returns in two processes, see [`enter`]. Both end with the same exit code.
pub(crate) fn run(plan: &Plan, output: &Output) -> Result<ExitCode, Failure> {
    if plan.hosts.is_some() {
        return run_on(plan, output, None);
    }
    plan.prepare().map_err(|error| Failure::Internal(system_error(&error)))?;
    let entered = if plan.images().is_empty() { enter() } else { enter_with_subordinate_ids() };
    match entered.context("creating a sandbox").map_err(Failure::Internal)? {
        Entered::Finished(code) => Ok(ExitCode::from(code)),
        Entered::Inside(inside) => run_on(plan, output, Some(&inside)),
    }
}

fn run_on(plan: &Plan, output: &Output, inside: Option<&Inside>) -> Result<ExitCode, Failure> {
    let progress = if output.quiet { Progress::quiet() } else { Progress::visible() };
    let run = || -> Result<_> {
        let folder = output.create_folder(plan)?;
        let runtime = tokio::runtime::Runtime::new().context("starting the controller's threads")?;
        let result = runtime
            .block_on(run_in(plan, &folder, inside, progress))
            .with_context(|| format!("the run has no verdict; its files are in {}", folder.path().display()))?;
        Ok((result, folder))
    };
    let ((verdict, files), folder) = run().map_err(Failure::Internal)?;
    let verdict = verdict.verdict;
    output.print(&verdict, Some(&folder));
    output.exit(verdict.verdict, files)
}
