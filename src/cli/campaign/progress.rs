//! What a campaign shows while it runs: a live status, each finding at once, and each combination when it is finished.

use std::collections::{HashMap, HashSet};
use std::time::Duration;

use indicatif::{ProgressBar, ProgressStyle};
use rashomon_campaign::{
    CampaignFinding, CampaignPlan, CampaignRun, CombinationSummary, Expectation, FailureHistory, Observer, Records,
    RunStatus, elapsed,
};
use rashomon_search::FindingId;
use rashomon_verdict::describe::{count, counted, ellipsis};
use rashomon_verdict::printable;

use super::print::{contents, print_line, runs};
use crate::cli::output::{GREEN, RED, YELLOW, colored, has_colors};

const REFRESH: Duration = Duration::from_millis(200);
/// Without a terminal, the first line of progress comes after this time. The pause then doubles, up to the maximum.
const FIRST_PAUSE: Duration = Duration::from_secs(10);
const MAX_PAUSE: Duration = Duration::from_secs(300);
const MAX_HEADLINE_CHARS: usize = 200;

pub(super) struct ProgressLine {
    bar: ProgressBar,
    has_store: bool,
    /// The number of unfinished runs by the id of their combination.
    left: HashMap<String, u64>,
    /// Of the main failures so far. Some may turn out to have the same cause.
    ids: HashSet<FindingId>,
    totals: Totals,
    /// When the progress is printed next if there is no terminal, as the time since the start.
    next_line_at: Duration,
}

/// Of the runs since this command has started.
#[derive(Default)]
struct Totals {
    valid: u64,
    invalid: u64,
    /// Including those without a verdict.
    unknown: u64,
    operations: u64,
    faults: u64,
}

impl Totals {
    fn add(&mut self, run: &CampaignRun) {
        match run.outcome {
            RunStatus::Valid => self.valid += 1,
            RunStatus::Invalid => self.invalid += 1,
            RunStatus::Unknown | RunStatus::Error => self.unknown += 1,
        }
        self.operations += run.operations.total;
        self.faults += run.faults.values().map(|counts| counts.confirmed).sum::<u64>();
    }

    fn describe(&self, has_colors: bool) -> String {
        let verdicts =
            [(self.valid, "valid", GREEN), (self.invalid, "invalid", RED), (self.unknown, "unknown", YELLOW)];
        let describe = |(runs, verdict, color)| {
            let text = format!("{} {verdict}", count(runs));
            if has_colors && runs > 0 { colored(&text, color) } else { text }
        };
        let verdicts = verdicts.map(describe).join(", ");
        format!("{verdicts}; {} operations, {} faults", count(self.operations), count(self.faults))
    }
}

impl ProgressLine {
    pub(super) fn new(has_store: bool) -> Self {
        let bar = ProgressBar::no_length();
        Self {
            bar,
            has_store,
            left: HashMap::new(),
            ids: HashSet::new(),
            totals: Totals::default(),
            next_line_at: FIRST_PAUSE,
        }
    }

    /// A pipe or the log of a CI job does not get the progress bar.
    fn print_progress_if_due(&mut self, plan: &CampaignPlan) {
        let now = self.bar.elapsed();
        if !self.bar.is_hidden() || now < self.next_line_at {
            return;
        }
        self.next_line_at = now + now.min(MAX_PAUSE);
        let finished = self.bar.position();
        let share = if is_timed(plan) { runs(finished) } else { format!("{finished} of {}", runs(plan.runs())) };
        errln!("{share} after {}: {}", elapsed(now.as_secs_f64()), self.totals.describe(false));
    }

    /// Prints what is going to be run, and what is already done.
    fn print_start(&self, plan: &CampaignPlan, records: &Records, location: &str) {
        if plan.file.is_some() {
            errln!("campaign {}: {}", plan.name, contents(plan));
        }
        if records.is_empty() {
            errln!("results in {location}");
            return;
        }
        let finished = records.of_plan(plan).count();
        let share =
            if is_timed(plan) { counted(finished, "run") } else { format!("{finished} of {}", runs(plan.runs())) };
        let again = if self.has_store { "choose another --store" } else { "use --restart" };
        errln!("continuing {location}: {share} finished; {again} to start again");
        if records.len() > finished {
            errln!(
                "ignored {} of before: the campaign file, the seeds or the versions of the systems have changed since then",
                counted(records.len() - finished, "run")
            );
        }
    }

    fn print_if_new_failure(&mut self, plan: &CampaignPlan, run: &CampaignRun) {
        let combination = plan.combinations.iter().find(|combination| combination.id == run.combination);
        let Some(combination) = combination.filter(|it| it.expect == Expectation::Valid) else { return };
        let known = plan.known_in(combination);
        // The further failures of a run are mostly symptoms of its first one.
        let Some(failure) = run.failures.iter().find(|failure| known.link_in(failure, run).is_none()) else { return };
        let id = combination.finding_id(failure.identity());
        if self.ids.insert(id.clone()) {
            let headline = printable(&ellipsis(&failure.description, MAX_HEADLINE_CHARS));
            self.bar.suspend(|| errln!("seed {} found {id}: {headline}", run.seed));
        }
    }

    fn print_if_finished(&mut self, plan: &CampaignPlan, id: &str, records: &Records) {
        let Some(left) = self.left.get_mut(id) else { return };
        *left = left.saturating_sub(1);
        if *left == 0
            && let Some(combination) = plan.combinations.iter().find(|combination| combination.id == id)
        {
            let summary = CombinationSummary::new(plan, combination, records, &FailureHistory::default(), None);
            self.bar.suspend(|| print_line(&summary));
        }
    }
}

impl Observer for ProgressLine {
    fn started(&mut self, plan: &CampaignPlan, records: &Records, location: &str) {
        self.print_start(plan, records, location);
        for combination in &plan.combinations {
            let finished = records.of(combination).count() as u64;
            self.left.insert(combination.id.clone(), combination.count.saturating_sub(finished));
        }
        let template = if is_timed(plan) {
            "{spinner:.cyan} {elapsed:.bold}  {wide_msg}"
        } else {
            "{bar:12.cyan} {elapsed:.bold}  {human_pos} of {human_len} runs: {wide_msg}"
        };
        if let Ok(style) = ProgressStyle::with_template(template) {
            self.bar.set_style(style);
        }
        records.of_plan(plan).for_each(|run| self.totals.add(run));
        self.bar.set_length(plan.runs());
        self.bar.set_position(records.of_plan(plan).count() as u64);
        self.bar.set_message("waiting for the first run");
        self.bar.enable_steady_tick(REFRESH);
    }

    fn run_ended(&mut self, plan: &CampaignPlan, run: &CampaignRun, records: &Records) {
        self.bar.inc(1);
        self.totals.add(run);
        self.bar.set_message(self.totals.describe(has_colors()));
        self.print_if_new_failure(plan, run);
        if plan.file.is_some() {
            self.print_if_finished(plan, &run.combination, records);
        }
        self.print_progress_if_due(plan);
    }

    fn shrinking(&mut self, finding: &CampaignFinding, budget: Duration) {
        self.bar.finish_and_clear();
        errln!(
            "shrinking {} for about {} to find its cause; Ctrl-C skips that",
            finding.id,
            elapsed(budget.as_secs_f64())
        );
    }
}

impl Drop for ProgressLine {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}

fn is_timed(plan: &CampaignPlan) -> bool {
    plan.combinations.iter().any(|combination| combination.is_timed)
}
