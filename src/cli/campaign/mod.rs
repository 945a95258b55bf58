//! `rashomon campaign`: a matrix of runs.

mod files;
mod merge;
mod print;
mod start;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use clap::{Args, Subcommand};
use rashomon_campaign::{CampaignFile, FileError, Records, Shard, Stopped};

use crate::campaign::{CampaignFolder, Limits, PendingRuns, Runner, version};
use crate::cli::Failure;
use files::Files;
use print::Printer;
use rashomon_run::process::{ChildRuns, receive_plan};
use start::Start;

const EXAMPLES: &str = "\
Examples:
  rashomon campaign examples/campaigns/smoke.toml              a few minutes, for every change
  rashomon campaign examples/campaigns/nightly.toml --dry-run  lists the runs
  rashomon campaign examples/campaigns/nightly.toml --shard 2/5 --store s3://bucket/nightly/7    runs a fifth
  rashomon campaign merge s3://bucket/nightly/7       combines the results of all machines

The same command continues a campaign that was interrupted, even by kill -9. The results are in results/campaigns/<name>/latest/:
report.html, summary.json, summary.md and junit.xml.

Exit codes: 1 if a violation was found that the file does not expect, or if an expected one was not found; 2 if a result is unknown, or if
a run is missing or has no verdict.";

#[derive(Args)]
#[command(after_help = EXAMPLES, args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
pub(crate) struct CampaignArgs {
    #[command(subcommand)]
    command: Option<CampaignCommand>,
    #[command(flatten)]
    run: Option<RunArgs>,
}

#[derive(Subcommand)]
enum CampaignCommand {
    /// Combine the results of several machines
    Merge(merge::MergeArgs),
    /// Build the system of the plan on standard input, and print its version. A campaign runs this in a child process, which it can stop
    #[command(hide = true)]
    PrintVersion,
}

#[derive(Args)]
struct RunArgs {
    /// TOML file that lists the runs (docs/guides/campaigns.md)
    file: PathBuf,
    /// List the runs without starting any program
    #[arg(long)]
    dry_run: bool,
    /// Number of concurrent runs [default: all cores for simulated runs, 1 for real ones]
    #[arg(long, short, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    jobs: Option<u16>,
    /// Seed of all blocks that have none in the file [default: random]
    #[arg(long, value_name = "N")]
    seed: Option<u64>,
    /// Start again instead of continuing an interrupted campaign
    #[arg(long, conflicts_with = "store")]
    restart: bool,
    /// Run only part I of N equal parts, such as 2/5 [default: as the variables of Slurm, Kubernetes or the CI server say]
    #[arg(long, value_name = "I/N")]
    shard: Option<Shard>,
    /// Run everything, whatever the variables of Slurm, Kubernetes or the CI server say
    #[arg(long, conflicts_with = "shard")]
    no_shard: bool,
    /// Save each finished run in a folder that all machines can reach, or in s3://BUCKET/FOLDER, and continue from there
    #[arg(long, value_name = "PLACE")]
    store: Option<String>,
    /// File that keeps the failures of all campaigns [default: history.json, in the folder of the campaigns]
    #[arg(long, value_name = "FILE")]
    history: Option<PathBuf>,
    /// Version of your own systems for the history, such as a commit [default: a checksum of the description, the files that it names, and the code beside them]
    #[arg(long, value_name = "TEXT")]
    tested_version: Option<String>,
    /// Folder for the results
    #[arg(long, value_name = "FOLDER", default_value = "results")]
    out: PathBuf,
    /// Whether an unknown result exits with 2 instead of 0. Missing runs and runs without a verdict always do
    #[arg(long, value_name = "BOOL", default_value_t = true, action = clap::ArgAction::Set)]
    fail_on_unknown: bool,
}

/// Runs what is left of the campaign, and returns the exit code of the worst outcome.
pub(crate) fn run(args: &CampaignArgs) -> Result<ExitCode, Failure> {
    match (&args.command, &args.run) {
        (Some(CampaignCommand::Merge(args)), _) => merge::run(args),
        (Some(CampaignCommand::PrintVersion), _) => {
            let (plan, ()) = receive_plan(&crate::BuiltInSystems).map_err(Failure::Internal)?;
            outln!("{}", version(&plan));
            Ok(ExitCode::SUCCESS)
        }
        (None, Some(args)) => args.run(),
        (None, None) => Err(Failure::Input(anyhow!("name a campaign file"))),
    }
}

impl RunArgs {
    fn run(&self) -> Result<ExitCode, Failure> {
        let name = self.file.file_stem().unwrap_or_default().to_string_lossy().into_owned();
        let campaigns = self.out.join("campaigns").join(&name);
        let children = ChildRuns::new().map_err(Failure::Internal)?;
        let start = Start::new(self, &name, &campaigns, &children)?;
        let Start { plan, folder, store, .. } = &start;
        let own = plan.own();
        if self.dry_run {
            print::list(&own);
            return Ok(ExitCode::SUCCESS);
        }
        let mut files =
            Files::new(&campaigns, self.history.as_deref(), self.fail_on_unknown).map_err(Failure::Input)?;
        let opened = match folder {
            Some(path) => CampaignFolder::open(path.clone(), plan),
            None => CampaignFolder::create(&campaigns, plan).map(|folder| (folder, Records::default())),
        };
        let (mut folder, mut records) = opened.map_err(Failure::Internal)?;
        let ran = self.run_pending(&start, &children, &mut folder, &mut files, &mut records);
        let (ran, stopped) = match ran {
            Ok(stopped) => (Ok(()), stopped),
            Err(error) => (Err(error), Some(Stopped::Interrupted)),
        };
        let summary = files.summarize(&own, &records, stopped);
        print::summary(&summary, folder.path());
        let written = files.finish(&summary, &folder).and_then(|()| match store {
            Some(store) => store.finish(&summary),
            None => Ok(()),
        });
        files.exit_code(&summary, ran.and(written))
    }

    /// Reads the file, and checks every combination.
    fn read(&self, seed: u64) -> Result<CampaignFile> {
        let path = self.file.display().to_string();
        let text = fs::read_to_string(&self.file).with_context(|| format!("reading the campaign {path}"))?;
        let mut file = CampaignFile::parse(&text, &path, seed)?;
        let problems = rashomon_campaign::check(&mut file.combinations, self.file_folder(), &crate::BuiltInSystems);
        if problems.is_empty() { Ok(file) } else { Err(anyhow!(FileError::new(&path, &text, problems))) }
    }

    fn file_folder(&self) -> &Path {
        self.file.parent().unwrap_or(Path::new(""))
    }

    /// Runs what is not finished, and returns why some runs are missing.
    fn run_pending(
        &self,
        start: &Start,
        children: &ChildRuns,
        folder: &mut CampaignFolder,
        files: &mut Files,
        records: &mut Records,
    ) -> Result<Option<Stopped>> {
        let (plan, store) = (&start.plan.own(), start.store.as_ref());
        files.update(plan, records, folder);
        if let Some(store) = store {
            *records = store.records(plan)?;
            records.forget_errors();
        }
        print::start(plan, records, folder.path(), store);
        let CampaignFile { time_budget, run_timeout, .. } = start.file;
        let limits = Limits { time_budget, run_timeout, jobs: self.jobs.map(usize::from) };
        let before = Duration::try_from_secs_f64(records.elapsed_seconds()).unwrap_or_default();
        let path = folder.path().canonicalize().with_context(|| format!("finding {}", folder.path().display()))?;
        let runner = Runner::new(&path, self.file_folder(), store, children, limits, before);
        let mut printer = Printer::new(plan, records);
        let mut is_up_to_date = store.is_none();
        runner.run(PendingRuns::of(plan, records), |finished| {
            if let Some(record) = finished {
                // It counts even if it can't be saved.
                records.add(record.clone());
                folder.add([&record])?;
                printer.finished(&record, records);
                is_up_to_date = false;
            }
            is_up_to_date = is_up_to_date || files.update(plan, records, folder);
            Ok(())
        })
    }
}
