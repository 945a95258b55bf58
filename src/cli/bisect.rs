//! `rashomon bisect`: finds the time at which a run went wrong.

use std::process::ExitCode;

use clap::Args;
use rashomon_report::{BranchPoint, printable};
use rashomon_run::prepared_backend;
use rashomon_search::bisect;

use crate::cli::Failure;
use crate::cli::variation::{CUT_SHORT, VariationArgs};

const HELP: &str = "\
The run is repeated up to some time. It then continues with other latencies, thread schedules and faults. The report plots the share of \
these runs that fail in the same way, and shows the faults and the server logs at the time at which it rises.";

#[derive(Args)]
#[command(after_help = HELP)]
pub(crate) struct BisectArgs {
    #[command(flatten)]
    variation: VariationArgs,
    /// Number of runs for each point in time
    #[arg(long, value_name = "N", default_value_t = 8, value_parser = clap::value_parser!(u16).range(1..))]
    tries: u16,
}

/// Bisects the run, and writes the result to a folder beside it.
pub(crate) fn run(mut args: BisectArgs) -> Result<ExitCode, Failure> {
    args.variation.resolve()?;
    let plan = args.variation.read_plan()?.plan;
    let (backend, _) = prepared_backend(&plan).map_err(Failure::Internal)?;
    args.variation.in_new_folder("bisected", |options| {
        let bisected = bisect(&*backend, &plan, options, args.tries.into(), print_point)?;
        outln!("bisected    {} ({} runs)", bisected.signature, bisected.runs);
        outln!("  {}", printable(&bisected.bisection.summary));
        if bisected.is_cut_short {
            outln!("  {CUT_SHORT}");
        }
        outln!("report      {}", options.folder.report().display());
        Ok(ExitCode::SUCCESS)
    })
}

fn print_point(point: &BranchPoint) {
    let BranchPoint { time_ns, failed, runs } = point;
    if *runs == 0 {
        errln!("no branch at {time_ns} had the same history up to that time, so the search ends here");
    } else {
        errln!("from {time_ns} on: {failed} of {runs} runs fail");
    }
}
