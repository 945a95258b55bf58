//! `rashomon detect`: measures how fast the simulation finds each planted bug.

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result};
use clap::Args;
use indicatif::{ProgressBar, ProgressStyle};
use rashomon_plan::{Environment, SystemRef, parse_duration};
use rashomon_run::process::ChildRuns;
use rashomon_run::{Backend, backend};
use rashomon_search::detect::{Budget, Detected, Measured, Row, Trial, control_trials, detect, markdown, put_into};
use rashomon_server::BugDescription;

use crate::cli::Failure;
use crate::systems;

const EXAMPLES: &str = "\
Examples:
  rashomon detect                                  every planted bug, 20 trials each
  rashomon detect --bug RC-01,RR-05 --trials 5
  rashomon detect --markdown bugs.md               also write the table to that page

A trial makes random simulated runs, without knowing the bug, until one fails. Every run that found a bug is then repeated without the \
bug, and must be valid. The number of runs only depends on the seed, unless the time budget ends a trial.";

#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct DetectArgs {
    /// Bugs to look for, separated by commas (`rashomon list bugs`) [default: all]
    #[arg(long, value_delimiter = ',')]
    bug: Vec<String>,
    /// Number of trials per bug, each with its own seeds
    #[arg(long, value_name = "N", default_value_t = 20, value_parser = clap::value_parser!(u64).range(1..))]
    trials: u64,
    /// The first seed of the first trial
    #[arg(long, value_name = "N", default_value_t = 1)]
    seed: u64,
    /// Time limit of a trial
    #[arg(long, value_name = "DURATION", default_value = "60s", value_parser = parse_duration)]
    time_budget: Duration,
    /// Largest number of runs of a trial
    #[arg(long, value_name = "N", default_value_t = 5_000, value_parser = clap::value_parser!(u64).range(1..))]
    count: u64,
    /// Write the table to this Markdown file, between its two markers
    #[arg(long, value_name = "FILE")]
    markdown: Option<PathBuf>,
}

/// Exit code 0 if every bug was found in some trial and nothing was found in the correct systems, 1 if something was
/// found there, 2 if a bug was missed or the measurement was stopped.
pub(crate) fn run(args: &DetectArgs) -> Result<ExitCode, Failure> {
    let backend = backend(Environment::Simulation, &ChildRuns::new().map_err(Failure::Internal)?);
    let measured = measure(&args.bugs().map_err(Failure::Input)?, args, &*backend).map_err(Failure::Internal)?;
    let rows = Row::all(&measured);
    let text = markdown(&rows, args.per_trial());
    outln!("{text}");
    if let Some(file) = &args.markdown {
        write_page(file, &text).map_err(Failure::Input)?;
    }
    let right_is_right = rows.iter().all(|row| row.bug.is_some() || row.found == 0);
    let all_found = rows.iter().all(|row| row.bug.is_none() || row.found > 0) && !backend.is_stopped();
    Ok(match (right_is_right, all_found) {
        (true, true) => ExitCode::SUCCESS,
        (true, false) => ExitCode::from(2),
        (false, _) => ExitCode::from(1),
    })
}

impl DetectArgs {
    fn per_trial(&self) -> Budget {
        Budget { runs: self.count, time: self.time_budget }
    }

    fn bugs(&self) -> Result<Vec<(SystemRef, BugDescription)>> {
        if !self.bug.is_empty() {
            return self.bug.iter().map(|id| systems::find_bug(id)).collect();
        }
        let bugs = |system: SystemRef| system.bugs().into_iter().map(move |bug| (system.clone(), bug));
        Ok(systems::built_in().into_iter().flat_map(bugs).collect())
    }
}

/// Runs the trials of the bugs, and then the same runs of the correct systems.
fn measure(bugs: &[(SystemRef, BugDescription)], args: &DetectArgs, backend: &dyn Backend) -> Result<Measured> {
    let trials = bugs.iter().flat_map(|(system, bug)| {
        (0..args.trials).map(|number| (Trial { system: system.clone(), bug: Some(*bug), number }, args.per_trial()))
    });
    let mut measured = with_progress(&trials.collect::<Vec<_>>(), args.seed, backend)?;
    measured.extend(with_progress(&control_trials(&measured), args.seed, backend)?);
    Ok(measured)
}

fn with_progress(trials: &[(Trial, Budget)], first_seed: u64, backend: &dyn Backend) -> Result<Measured> {
    let bar = ProgressBar::new(trials.len() as u64);
    let style = ProgressStyle::with_template("{bar:30} {human_pos} of {human_len} trials, {msg}");
    bar.set_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()));
    bar.enable_steady_tick(Duration::from_millis(200));
    let measured = detect(backend, trials, first_seed, |trial: &Trial, detected: &Detected| {
        bar.inc(1);
        let what = trial.bug.map_or_else(|| format!("{} without bugs", trial.system.name()), |bug| bug.id.to_owned());
        let how = detected.found.as_ref().map_or("nothing".to_owned(), |(_, signature)| signature.to_string());
        bar.set_message(format!("{what}: {how} in {} runs", detected.runs));
    });
    bar.finish_and_clear();
    measured
}

fn write_page(file: &Path, text: &str) -> Result<()> {
    let page = if file.exists() {
        let page = std::fs::read_to_string(file).with_context(|| format!("reading {}", file.display()))?;
        put_into(&page, text).with_context(|| file.display().to_string())?
    } else {
        text.to_owned()
    };
    std::fs::write(file, page).with_context(|| format!("writing {}", file.display()))
}
