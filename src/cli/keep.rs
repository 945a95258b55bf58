//! `rashomon keep`: saves a failure as a regression test.

use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Instant;

use anyhow::{Context, anyhow};
use clap::Args;
use rashomon_campaign::elapsed;
use rashomon_command::masked;
use rashomon_plan::{Plan, Rate, quote};
use rashomon_report::describe::counted;
use rashomon_report::{Signature, printable, printable_lines};
use rashomon_run::plan_file::PlanFile;
use rashomon_run::prepared_backend;
use rashomon_run::regression_file::default_path;
use rashomon_search::VariationOptions;
use rashomon_search::keep::{KeepEvent, Keeper, Kept};
use rashomon_search::shrink::{SHRUNK_SUFFIX, Shrunk, shrink};

use crate::BuiltInSystems;
use crate::cli::Failure;
use crate::cli::shrink::print_event;
use crate::cli::variation::VariationArgs;

/// Shrinking may take this part of the time. Measuring the variations takes the rest.
const SHRINK_PART: u32 = 3;

const EXAMPLES: &str = "\
Examples:
  rashomon keep results/latest                               writes a file to regressions/
  rashomon keep results/latest regressions/lost-order.toml
  rashomon test regressions/lost-order.toml                  invalid until the bug is fixed

Run it before you fix the bug. It shrinks the run, and measures how often variations of it fail. The test then makes so many \
variations that it misses the bug with a probability of at most 1%. It uses the description and the code of the checkout that it is in.";

#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct KeepArgs {
    #[command(flatten)]
    variation: VariationArgs,
    /// New TOML file for the test [default: in regressions/, named after the failure]
    file: Option<PathBuf>,
}

/// Shrinks the run, measures its variations, and writes the file.
pub(crate) fn run(args: &KeepArgs) -> Result<ExitCode, Failure> {
    let file = args.variation.read_plan()?;
    let saved = file.verdict().map_err(Failure::Input)?;
    let saved = saved
        .ok_or_else(|| Failure::Input(anyhow!("the plan has no verdict.json beside it: use the folder of a run")))?;
    if let Some(path) = &args.file {
        check_new_file(path).map_err(Failure::Input)?;
    }
    args.variation.confirm_current_description(&file)?;
    let (backend, _) = prepared_backend(&file.plan).map_err(Failure::Internal)?;
    args.variation.in_new_folder("variations", |options| {
        let signature = options.target(&saved)?;
        let failure =
            saved.failures.iter().find(|failure| failure.signature == signature).context("finding the failure")?;
        let path = args.file.clone().unwrap_or_else(|| default_path(&file.plan, &signature));
        let folder = path.parent().unwrap_or(Path::new(""));
        fs::create_dir_all(folder).with_context(|| format!("making the folder {}", folder.display()))?;

        let start = Instant::now();
        let budget = options.budget(backend.capabilities());
        let shrunk = if let Some(plan) = shrunk_before(&file, &signature) {
            errln!("step 1 of 3: the run has been shrunk before");
            plan
        } else {
            errln!("step 1 of 3: shrinking the run for up to {}", elapsed((budget / SHRINK_PART).as_secs_f64()));
            // It has a folder of its own, which stays if a later step fails.
            let shrunk = args.variation.in_new_folder(SHRUNK_SUFFIX, |options| {
                let options = VariationOptions {
                    budget: Some(budget / SHRINK_PART),
                    signature: Some(signature.as_str()),
                    ..options
                };
                let shrunk = shrink(&*backend, &file.plan, Some(&saved), options, print_event)?;
                print_shrunk(&shrunk, options.folder.path());
                Ok(shrunk.plan)
            });
            // After an edit the seed makes another run, but its variations may still fail.
            shrunk.unwrap_or_else(|failure| {
                errln!("{}", printable(&format!("the run was not shrunk: {}", failure.error())));
                file.plan.clone()
            })
        };
        let options = VariationOptions { budget: Some(budget.saturating_sub(start.elapsed())), ..options };
        let keeper = Keeper {
            backend: &*backend,
            systems: &BuiltInSystems,
            failure,
            path: &path,
            options,
            on_event: &print_progress,
        };
        let kept = keeper.keep(&file.plan, &shrunk)?;
        write_new_file(&path, &kept.text)?;
        print_result(&kept, &signature);
        options.folder.remove()?;
        Ok(ExitCode::SUCCESS)
    })
}

fn check_new_file(path: &Path) -> anyhow::Result<()> {
    let name = path.display();
    anyhow::ensure!(path.extension().is_some_and(|extension| extension == "toml"), "{name} must end with .toml");
    anyhow::ensure!(path.symlink_metadata().is_err(), "{name} exists: remove it, or choose another name");
    Ok(())
}

/// The file may have appeared during the measurement. Then the test is printed, so that neither is lost.
fn write_new_file(path: &Path, text: &str) -> anyhow::Result<()> {
    let text = masked(text);
    let written = File::create_new(path).and_then(|mut file| file.write_all(text.as_bytes()));
    if written.is_err() {
        outln!("{}", printable_lines(&text));
    }
    written.with_context(|| format!("writing {}; save the test above in its folder", path.display()))
}

/// The result of an earlier `rashomon shrink` or `keep`, or of the series that has found the failure.
fn shrunk_before(file: &PlanFile, signature: &Signature) -> Option<Plan> {
    let plan_path = file.beside("plan.json");
    let folder = plan_path.parent()?;
    if folder.to_str()?.ends_with(SHRUNK_SUFFIX) {
        return Some(file.plan.clone());
    }
    let shrunk = PlanFile::read(Path::new(&format!("{}-{SHRUNK_SUFFIX}", folder.to_str()?)), &BuiltInSystems).ok()?;
    // A plan in real time has several tries instead of a verdict. If it has another failure, its variations show that.
    let verdict = shrunk.verdict().ok()?;
    let has_failure = verdict.is_none_or(|verdict| verdict.failures.iter().any(|it| it.signature == *signature));
    // The user has only agreed to the commands of the first plan.
    let has_same_commands = shrunk.plan.system == file.plan.system
        && shrunk.plan.programs == file.plan.programs
        && shrunk.plan.faults == file.plan.faults
        && shrunk.plan.changed_settings().iter().all(|setting| file.plan.changed_settings().contains(setting));
    (has_failure && has_same_commands).then_some(shrunk.plan)
}

fn print_shrunk(shrunk: &Shrunk, folder: &Path) {
    errln!("the result is in {}; another `keep` of this run starts from it", folder.display());
    if shrunk.is_cut_short {
        errln!("shrinking ended early; for a smaller test, remove that folder and use a longer --time-budget");
    }
}

fn print_progress(event: KeepEvent<'_>) {
    let line = match event {
        KeepEvent::Choosing => "step 2 of 3: choosing the smallest plan whose variations fail".into(),
        KeepEvent::Measuring(failures) => {
            format!("step 3 of 3: measuring how often it fails, until {failures} failures")
        }
        KeepEvent::Ran(size, rate) => format!("{} of {} variations failed with {size}", rate.failed, rate.runs),
    };
    errln!("{}", printable(&line));
}

fn print_result(Kept { test, size, .. }: &Kept, signature: &Signature) {
    let Rate { failed, runs } = test.reproduced;
    outln!("kept        {signature}");
    outln!("  plan      {}", printable(&size.to_string()));
    outln!("  failed    in {failed} of {runs} variations, so the test makes {}", counted(test.runs() as usize, "run"));
    outln!("run it      rashomon test {}", quote(&test.argument));
}
