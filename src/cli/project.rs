//! `rashomon test` without a system: runs the regression tests of a project, and then its searches.

use std::process::ExitCode;

use anyhow::{Result, anyhow, bail};
use rashomon_campaign::{FileSource, Source};
use rashomon_run::args::RunArgs;
use rashomon_store::project::{self, FILE};

use crate::BuiltInSystems;
use crate::cli::test::TestArgs;
use crate::cli::{Failure, Output, campaign};

const HOW_TO_START: &str = "\
To test your own system, create a project:   rashomon init my-system
To try Rashomon on a built-in system, run:   rashomon test raft";

pub(super) fn run(args: &TestArgs) -> Result<ExitCode, Failure> {
    let Some(folder) = project::current() else {
        let problem = format!("no system was named, and there is no {FILE} in this folder or its parents");
        return Err(Failure::Input(anyhow!("{problem}\n\n{HOW_TO_START}")));
    };
    reject_options_of_runs(args).map_err(Failure::Input)?;
    let mut output = Output::new(&args.output);
    if !args.given.contains("out") {
        // The history of findings must not depend on the subfolder that the user is in.
        output = output.below(&folder);
    }
    let path = folder.join(FILE);
    let file = FileSource {
        path: &path,
        systems: &BuiltInSystems,
        search_time: args.duration(),
        keep_going: args.run.keep_going,
    };
    let source = Source::File(file);
    let options = args.search.for_search().options(args.seed, args.threads, &output)?;
    campaign::offer_installations(&source, &options, &folder)?;
    campaign::run_source(&source, options, &output)
}

/// Each regression test has its own plan, and each search its own options.
fn reject_options_of_runs(args: &TestArgs) -> Result<()> {
    let name_a_system = "name a system, as in `rashomon test ./my-system.toml";
    if args.count.is_some() {
        bail!("--count does not apply to a project: use --for, or {name_a_system} --count 10`");
    }
    let mut options = RunArgs::names().into_iter().filter(|option| *option != "keep-going");
    if let Some(option) = options.find(|option| args.given.contains(option)) {
        bail!("--{option} does not apply to a project: set it in a [[search]] block of {FILE}, or {name_a_system}`");
    }
    Ok(())
}
