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
