//! A run of real servers in virtual time: from a plan to a verdict on the terminal.

use std::process::ExitCode;

use rashomon_clients::system_error;
use rashomon_plan::Plan;

use crate::cli::Failure;
use crate::cli::output::Output;
use crate::process::ChildRuns;
use crate::virtual_time::{RunOptions, simulate};

/// Simulates the plan, and writes its files.
pub(crate) fn run(plan: &Plan, output: &Output) -> Result<ExitCode, Failure> {
    plan.prepare().map_err(|error| Failure::Internal(system_error(&error)))?;
    let run = || -> anyhow::Result<_> {
        let folder = output.create_folder(plan)?;
        let options = RunOptions { keeps_details: true, ..RunOptions::default() };
        Ok((simulate(&ChildRuns::new()?, plan, &options, &folder)?, folder))
    };
    let (run, folder) = run().map_err(Failure::Internal)?;
    let saved = run.checked.save(&folder);
    output.print(&run.checked.verdict, Some(&folder));
    output.exit(run.checked.verdict.verdict, saved)
}
