//! `rashomon replay`: repeats a run.

use std::fs;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, Result, anyhow};
use clap::Args;
use flate2::read::MultiGzDecoder;
use rashomon_plan::{Environment, Finding};
use rashomon_run::with_new_keys;

use crate::cli::foreign_commands::confirm_plan;
use crate::cli::output::{Output, OutputArgs, print_json};
use crate::cli::tries::Tries;
use crate::cli::{Failure, real_run, simulated_run, virtual_replay};
use rashomon_run::plan_file::PlanFile;
use rashomon_run::process::ChildRuns;
use rashomon_run::results::{RunFolder, write_json};

const EXAMPLES: &str = "\
Examples:
  rashomon replay results/latest
  rashomon replay results/latest --tries 20     how often does the failure come back?
  rashomon replay results/latest --until 12.5s  stop there, for gdb (virtual time only)

A simulated run is repeated exactly, and the command checks that its history is the same, byte for byte; for real servers in
virtual time it compares the hash of the run. A run in real time gets the same requests and the same faults at the same times, but
their timing differs. So the failure may come back or not: --tries shows how often. A failure is the same if the same check finds
the same kind of violation.";

#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct ReplayArgs {
    /// Folder of the run, or its plan.json
    run: PathBuf,
    /// Run the commands of plans and descriptions that are not built in without asking
    #[arg(long)]
    allow_commands: bool,
    /// Repeat a run of real servers this often, and report how often the same failure comes back; in virtual time, the same hash
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    tries: Option<u64>,
    /// Stop a run in virtual time at this time of its history, such as 12.5s, and leave its processes for a debugger
    #[arg(long, value_name = "TIME", value_parser = rashomon_plan::parse_duration, conflicts_with = "tries")]
    until: Option<std::time::Duration>,
    /// Also keep the files of tries that are valid or unknown
    #[arg(long, requires = "tries")]
    keep_all: bool,
    #[command(flatten)]
    output: OutputArgs,
}

/// Runs the plan again. The verdict determines the exit code.
pub(crate) fn run(args: &ReplayArgs) -> Result<ExitCode, Failure> {
    let mut file = PlanFile::read(&args.run, &crate::BuiltInSystems).map_err(Failure::Input)?;
    let output = Output::new(&args.output);
    if let Some(version) = file.other_version().filter(|_| !output.quiet) {
        errln!(
            "this plan was created by rashomon {version}, and this is {}: the run may differ",
            env!("CARGO_PKG_VERSION")
        );
    }
    confirm_plan(&file.plan, args.allow_commands)?;
    file.plan = with_new_keys(file.plan);
    if let Some(until) = args.until {
        return virtual_replay::stop_at(&file.plan, until, &args.output);
    }
    match (file.plan.environment, args.tries) {
        (Environment::Sandbox | Environment::Hosts, Some(count)) => repeat(&file, count, args),
        (Environment::VirtualTime, Some(count)) => virtual_replay::repeat(&file, count, args.keep_all, &args.output),
        (Environment::Simulation, Some(_)) => {
            Err(Failure::Input(anyhow!("a simulated run is repeated exactly: leave out --tries")))
        }
        (Environment::Sandbox | Environment::Hosts, None) => {
            if !output.quiet {
                errln!("repeating the same requests and faults; the timing of real servers will differ");
            }
            real_run::run(&file.plan, &output)
        }
        (Environment::VirtualTime, None) => virtual_replay::run(&file, &output),
        (Environment::Simulation, None) => {
            let (verdict, folder) = simulated_run::write_run(&file.plan, &output).map_err(Failure::Internal)?;
            match (file.history(), &folder) {
                (Some(before), Ok(folder)) => {
                    outln!("{}", compare(&before, &folder.history()).map_err(Failure::Internal)?);
                }
                (Some(_), Err(_)) => {}
                (None, _) => outln!("no history to compare with"),
            }
            output.exit(verdict.verdict, folder.map(drop))
        }
    }
}

/// Runs the plan several times, and reports how often it fails in the same way.
fn repeat(file: &PlanFile, count: u64, args: &ReplayArgs) -> Result<ExitCode, Failure> {
    let OutputArgs { out, fail_on_unknown, json, quiet, .. } = &args.output;
    let target = file.verdict().map_err(Failure::Input)?.as_ref().and_then(Finding::first_of);
    let run = || -> Result<_> {
        let children = ChildRuns::new()?;
        let folder = RunFolder::of_tries(out, &file.plan)?;
        write_json(&folder.plan(), &file.plan)?;
        let (is_quiet, keep_all) = (*quiet || *json, args.keep_all);
        Tries {
            children: &children,
            plan: &file.plan,
            folder: &folder,
            target,
            count,
            deadline: None,
            keep_all,
            is_quiet,
        }
        .run()
    };
    let tried = run().map_err(Failure::Internal)?;
    if *json {
        print_json(&tried.to_json());
    } else {
        outln!("{}", tried.summary());
    }
    if !*json && !*quiet {
        tried.print_details();
    }
    Ok(ExitCode::from(tried.exit_code(*fail_on_unknown)))
}

/// Reports in a sentence whether both histories are identical.
fn compare(before: &Path, now: &Path) -> Result<String> {
    let read = |path: &Path| -> Result<Vec<u8>> {
        let mut bytes = fs::read(path).with_context(|| format!("reading {}", path.display()))?;
        if path.extension().is_some_and(|extension| extension == "gz") {
            let packed = std::mem::take(&mut bytes);
            let read = MultiGzDecoder::new(&packed[..]).read_to_end(&mut bytes);
            read.with_context(|| format!("unpacking {}", path.display()))?;
        }
        Ok(bytes)
    };
    let name = before.display();
    let (before, now) = (read(before)?, read(now)?);
    if before == now {
        return Ok(format!("the history is identical to {name}"));
    }
    let same = before.split(|byte| *byte == b'\n').zip(now.split(|byte| *byte == b'\n')).take_while(|(a, b)| a == b);
    Ok(format!("the history differs from {name} from line {} on", same.count() + 1))
}
