//! What a campaign shows while it runs: a progress line, each finding at once, and each combination when it is finished.

use std::collections::{HashMap, HashSet};
use std::time::Duration;

use indicatif::{ProgressBar, ProgressStyle};
use rashomon_campaign::{
    CampaignFinding, CampaignPlan, CampaignRun, CombinationSummary, FailureHistory, Observer, Records, elapsed,
};
use rashomon_report::Signature;
use rashomon_report::describe::counted;

use super::print::{print_line, runs};

const REFRESH: Duration = Duration::from_millis(200);
/// Without a terminal, the first line of progress comes after this time. The pause then doubles, up to the maximum.
const FIRST_PAUSE: Duration = Duration::from_secs(10);
const MAX_PAUSE: Duration = Duration::from_secs(300);

pub(super) struct ProgressLine {
    bar: ProgressBar,
    has_store: bool,
    /// The number of unfinished runs by the id of their combination.
    left: HashMap<String, u64>,
    signatures: HashSet<Signature>,
    /// When the progress is printed next if there is no terminal, as the time since the start.
    next_line_at: Duration,
}

impl ProgressLine {
    pub(super) fn new(has_store: bool) -> Self {
        let bar = ProgressBar::no_length();
        Self { bar, has_store, left: HashMap::new(), signatures: HashSet::new(), next_line_at: FIRST_PAUSE }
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
        errln!("{share} after {}{}", elapsed(now.as_secs_f64()), self.bar.message());
    }

    /// Prints what is going to be run, and what is already done.
    fn print_start(&self, plan: &CampaignPlan, records: &Records, location: &str) {
        if plan.file.is_some() {
            errln!(
                "campaign {}: {} in {}",
                plan.name,
                runs(plan.runs()),
                counted(plan.combinations.len(), "combination")
            );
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

    fn print_new_findings(&mut self, plan: &CampaignPlan, run: &CampaignRun) {
        let combination = plan.combinations.iter().find(|combination| combination.id == run.combination);
        let known = plan.known.for_test(combination.and_then(|combination| combination.regression_test()));
        for failure in &run.failures {
            if known.link_in(failure, run).is_none() && self.signatures.insert(failure.signature.clone()) {
                self.bar.suspend(|| errln!("seed {} found {}", run.seed, failure.signature));
                self.bar.set_message(format!(", {}", counted(self.signatures.len(), "finding")));
            }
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
            "{spinner} {human_pos} runs, {elapsed}{msg}"
        } else {
            "{bar:30} {human_pos} of {human_len} runs, {elapsed}{msg}"
        };
        if let Ok(style) = ProgressStyle::with_template(template) {
            self.bar.set_style(style);
        }
        self.bar.set_length(plan.runs());
        self.bar.set_position(records.of_plan(plan).count() as u64);
        self.bar.enable_steady_tick(REFRESH);
    }

    fn run_ended(&mut self, plan: &CampaignPlan, run: &CampaignRun, records: &Records) {
        self.bar.inc(1);
        match plan.file {
            Some(_) => self.print_if_finished(plan, &run.combination, records),
            None => self.print_new_findings(plan, run),
        }
        self.print_progress_if_due(plan);
    }

    fn shrinking(&mut self, finding: &CampaignFinding, budget: Duration) {
        self.bar.finish_and_clear();
        errln!("shrinking {} for up to {}; Ctrl-C skips that", finding.signature, elapsed(budget.as_secs_f64()));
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
