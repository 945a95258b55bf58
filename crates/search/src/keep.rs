//! Turns a failure into a regression test: chooses a plan whose variations bring it back, and measures how often they do.

use std::cmp::Reverse;
use std::ops::ControlFlow;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use rashomon_nemesis::rounds::Delay;
use rashomon_nemesis::rounds::{Round, RoundStep};
use rashomon_plan::{ClockStart, Rate, RegressionTest, VariationKind, WholePlan};
use rashomon_run::{Backend, RunError, RunOutcome};
use rashomon_store::Systems;
use rashomon_store::regression_file::{KeptFailure, Overrides, parse};
use rashomon_system::{ExpectedFailure, FinalRead, Plan, PlayedRound, StepIndex};
use rashomon_verdict::{Failure, GoalId, KnownKind, Verdict, VerdictFile};

use crate::random_plan::{variation, with_load_of};
use crate::sequence::{break_if, run_sequence};
use crate::shrink::{Size, moved};
use crate::variation::{has_failure, is_over};
use crate::{Limits, VariationOptions};

/// The variations that each plan gets at a time, while they are compared.
const TRIAL_RUNS: u64 = 4;
/// A plan is chosen as soon as this many of them have failed.
const TRIAL_FAILURES: u64 = 2;
/// The original plan only gets its turns when each smaller one has had this many variations, or after this part of the time.
const HEAD_START_RUNS: u64 = 16;
const HEAD_START_PART: u32 = 4;
/// A small plan must also fail if it begins this much later. Otherwise it relies on the first tick of a timer, which any edit may move.
const TRIAL_DELAY_MS: u64 = 300;
/// The rate is measured with other seeds, because the plan was chosen for its luck with these.
const TRIAL_SEED_OFFSET: u64 = 1_000_000;
/// The measurement ends after so many failures. With more, a test would need only slightly fewer runs.
const WANTED_FAILURES: u64 = 8;
/// A plan is given up if this many of its first variations have no verdict.
const MAX_FIRST_ERRORS: u64 = 4;
/// The comparison may take this share of the time, so that some is left for the measurement.
const CHOICE_SHARE: f64 = 0.7;

/// A failure that should become a test.
pub struct Keeper<'a> {
    /// It must be prepared for the plans.
    pub backend: &'a dyn Backend,
    /// They find the description again, which may have changed since the run.
    pub systems: &'a dyn Systems,
    /// The failure that must come back.
    pub failure: &'a Failure,
    /// What the runs of the test must know about it.
    pub expected: &'a ExpectedFailure,
    /// The plan in which the failure was found.
    pub original: &'a Plan,
    /// The path that the file will have. Its folder must exist.
    pub path: &'a Path,
    /// The folder for the runs, and the limits.
    pub options: VariationOptions<'a>,
    /// Shows the progress.
    pub on_event: &'a (dyn Fn(KeepEvent<'_>) + Sync),
}

/// What happens while a failure becomes a test.
pub enum KeepEvent<'a> {
    /// The comparison of plans begins.
    Choosing,
    /// The measurement of the chosen plan begins. It ends after this many failures.
    Measuring(u64),
    /// A variation of a plan of this size has ended, and this is the rate of that plan so far.
    Ran(&'a Size, Rate),
    /// A variation has ended without a verdict.
    Error(&'a RunError),
}

/// A test that is ready to be saved.
pub struct Kept {
    /// The content of its file.
    pub text: String,
    /// What reading that file returns.
    pub test: RegressionTest,
    /// The size of its plan.
    pub size: Size,
    /// How long all runs of the test take on this machine. `None` if there was no time to measure that.
    pub duration: Option<Duration>,
    /// Whether any run of the test had the failure.
    pub has_failed: bool,
}

/// A plan that may become the test.
struct Candidate {
    /// It is written to the file.
    saved: Plan,
    /// It is read from there, and has the current description.
    loaded: RegressionTest,
    rate: Rate,
    /// How many runs of `rate` had no verdict.
    errors: u64,
}

impl Candidate {
    fn cannot_run(&self) -> bool {
        self.errors >= MAX_FIRST_ERRORS && self.errors == self.rate.runs
    }
}

impl Keeper<'_> {
    /// Chooses the smallest plan that fails reliably: one of the `shrunk` plans, its faults with random operations, or the original.
    /// The smallest `shrunk` plan must come first. If the time ends or the user stops it, the result has the best plan so far.
    ///
    /// # Errors
    /// The plans don't fit the current description.
    pub fn keep(&self, shrunk: &[Plan]) -> Result<Kept> {
        let dated = self.with_optional_steps(self.original).0;
        let undated = dated.with_virtual_time(|time| time.clock_start = None);
        let keeper = Keeper { original: &dated, ..*self };
        let original = if keeper.needs_its_date()? { &dated } else { &undated };
        let mut smaller = Vec::new();
        for plan in shrunk {
            let (mut plan, played) = self.with_optional_steps(plan);
            plan.change_virtual_time(|time| time.clock_start = original.virtual_time().clock_start);
            // The original plan keeps its numbers, for a fix that removes the named operation.
            pin_sites(plan.rounds_mut(), &played);
            smaller.push(plan);
        }
        Keeper { original, ..*self }.choose_and_measure(&smaller)
    }

    /// Repeats the run of a plan with rounds, to learn which steps its failure does not need. Also returns the rounds of that run.
    fn with_optional_steps(&self, plan: &Plan) -> (Plan, Vec<PlayedRound>) {
        let mut plan = plan.clone();
        if !plan.has_rounds() || self.backend.is_stopped() {
            return (plan, Vec::new());
        }
        let outcome = self.backend.run(&plan, &self.options.request(plan.seed));
        let failed = outcome.checked().filter(|run| has_failure(&run.verdict, self.failure.identity()));
        let played = failed.map(|run| run.rounds.clone()).unwrap_or_default();
        make_optional(&mut plan, &played);
        (plan, played)
    }

    /// Whether the failure only comes back at the date of its run, like an overflow in 2038. Other tests use the current date,
    /// at which new certificates are valid.
    fn needs_its_date(&self) -> Result<bool> {
        let Some(date) = self.original.virtual_time().clock_start else { return Ok(false) };
        let today = ClockStart::by_default()?;
        if date == today {
            return Ok(false);
        }
        let (_, test) = self.test_of(self.original, Rate::default())?;
        let fails_today = |kind, seed| {
            self.fails(&variation(&test, kind, seed).with_virtual_time(|time| time.clock_start = Some(today)))
        };
        let seed = test.first_seed();
        // Another date may change the timing, just as another seed does.
        let has_failed_today = fails_today(VariationKind::OriginalRun, seed)
            || (1..=TRIAL_RUNS).any(|offset| fails_today(VariationKind::Original, seed + offset));
        Ok(!has_failed_today && self.original_run_fails(&test))
    }

    fn choose_and_measure(&self, shrunk: &[Plan]) -> Result<Kept> {
        let start = Instant::now();
        let budget = self.options.budget(self.backend.capabilities());
        let limits = |time| Limits { threads: self.options.threads, deadline: Some(start + time) };
        let mut candidates = self.candidates(shrunk)?;
        (self.on_event)(KeepEvent::Choosing);
        self.compare(&mut candidates, &limits(budget.mul_f64(CHOICE_SHARE)));
        // Among equals this is the first one, which is the smallest.
        let best = candidates.into_iter().min_by_key(|it| (Reverse(it.rate.failed), it.cannot_run()));
        let best = best.context("choosing a plan")?;
        let has_failed_in_trial = best.rate.failed > 0;

        (self.on_event)(KeepEvent::Measuring(WANTED_FAILURES));
        let mut chosen = Candidate { rate: Rate::default(), errors: 0, ..best };
        let seeds = chosen.loaded.first_measured_seed()..;
        let measurement_start = Instant::now();
        self.run_variations(&mut chosen, seeds, 0, &limits(budget), WANTED_FAILURES);
        let seconds_per_run = measurement_start.elapsed().as_secs_f64() / chosen.rate.runs as f64;
        let (text, test) = self.test_of(&chosen.saved, chosen.rate)?;
        let has_failed = has_failed_in_trial || chosen.rate.failed > 0 || self.original_run_fails(&test);
        let duration = Duration::try_from_secs_f64(seconds_per_run * test.runs() as f64).ok();
        Ok(Kept { text, size: Size::of(&test.plan, None), test, duration, has_failed })
    }

    /// The smallest one first.
    fn candidates(&self, shrunk: &[Plan]) -> Result<Vec<Candidate>> {
        let smaller = shrunk.iter().flat_map(|plan| [with_final_reads(plan), with_load_of(self.original, plan)]);
        let mut plans = Vec::from_iter(smaller.chain([self.original.clone()]));
        plans.iter_mut().for_each(|plan| plan.origin.command = None);
        plans.dedup();
        let mut candidates = Vec::new();
        for saved in plans {
            let (_, loaded) = self.test_of(&saved, Rate::default())?;
            candidates.push(Candidate { saved, loaded, rate: Rate::default(), errors: 0 });
        }
        Ok(candidates)
    }

    /// The text of the file, and what reading it gives. Measurements use the latter, since the file lacks some details of the run.
    fn test_of(&self, plan: &Plan, reproduced: Rate) -> Result<(String, RegressionTest)> {
        let folder = self.path.parent().filter(|folder| *folder != Path::new("")).unwrap_or(Path::new("."));
        let of_test = |plan: &Plan| plan.changed(|plan| plan.origin.kept = Some(self.expected.clone()));
        let text =
            KeptFailure { failure: self.failure, plan: &of_test(plan), original: &of_test(self.original), reproduced }
                .to_toml(folder)?;
        let test = parse(&self.path.to_string_lossy(), &text, &Overrides::default(), self.systems)?;
        Ok((text, test))
    }

    /// The candidates take turns until one has failed often enough.
    fn compare(&self, candidates: &mut [Candidate], limits: &Limits) {
        let start = Instant::now();
        let head_start = self.options.budget(self.backend.capabilities()) / HEAD_START_PART;
        for index in (0..candidates.len()).cycle() {
            // The original is hard to read, and makes a slow test. A few unlucky seeds must not decide for it.
            let is_last = index == candidates.len() - 1;
            if is_last && index > 0 && candidates[0].rate.runs < HEAD_START_RUNS && start.elapsed() < head_start {
                continue;
            }
            let candidate = &mut candidates[index];
            let first = candidate.loaded.first_seed() + TRIAL_SEED_OFFSET + candidate.rate.runs;
            let delay_ms = if is_last { 0 } else { TRIAL_DELAY_MS };
            self.run_variations(candidate, first..first + TRIAL_RUNS, delay_ms, limits, TRIAL_FAILURES);
            let is_decided = candidate.rate.failed >= TRIAL_FAILURES || candidates.iter().all(Candidate::cannot_run);
            if is_decided || is_over(self.backend, limits, Duration::ZERO) {
                return;
            }
        }
    }

    /// Adds runs to the rate of the candidate, until it has this many failures.
    fn run_variations(
        &self,
        candidate: &mut Candidate,
        seeds: impl Iterator<Item = u64> + Send,
        delay_ms: u64,
        limits: &Limits,
        failures: u64,
    ) {
        let test = &candidate.loaded;
        let size = Size::of(&test.plan, None);
        let delayed = RegressionTest { plan: moved(&test.plan, |ms| ms + delay_ms), ..test.clone() };
        let runs = seeds.map(|seed| (variation(&delayed, VariationKind::SavedGaps, seed), self.options.request(seed)));
        run_sequence(self.backend, runs, limits, |ended| {
            match &ended.outcome {
                RunOutcome::Finished(run) => {
                    let is_reproduced = self.is_reproduced(&ended.plan, &run.verdict);
                    candidate.rate.add(is_reproduced);
                    if is_reproduced {
                        make_optional(&mut candidate.saved, &run.rounds);
                    }
                }
                RunOutcome::Error(error) => {
                    (self.on_event)(KeepEvent::Error(error));
                    candidate.rate.add(false);
                    candidate.errors += 1;
                }
                RunOutcome::Interrupted => return ControlFlow::Break(()),
            }
            (self.on_event)(KeepEvent::Ran(&size, candidate.rate));
            break_if(candidate.rate.failed >= failures || candidate.cannot_run())
        });
    }

    /// This run is made even if the time is over, because it distinguishes a rare failure from one that is already fixed.
    fn original_run_fails(&self, test: &RegressionTest) -> bool {
        self.fails(&variation(test, VariationKind::OriginalRun, test.first_seed()))
    }

    fn fails(&self, plan: &Plan) -> bool {
        if self.backend.is_stopped() {
            return false;
        }
        let outcome = self.backend.run(plan, &self.options.request(plan.seed));
        outcome.checked().is_some_and(|run| has_failure(&run.verdict, self.failure.identity()))
    }

    /// If too few operations succeed, or no fault takes effect, the run would still be unknown after the fix.
    fn is_reproduced(&self, plan: &Plan, verdict: &VerdictFile) -> bool {
        // The steps that this run has missed become optional.
        let meets_goals = !verdict.goals.iter().any(|goal| goal.prevents_pass() && goal.id != GoalId::CompleteRounds);
        let has_all_results = verdict.checkers.iter().all(|checker| checker.verdict != Verdict::Unknown);
        // Without the outage, more requests would succeed.
        let mut kinds = verdict.anomalies.iter().filter_map(|anomaly| anomaly.known_kind());
        let has_outage =
            kinds.any(|kind| matches!(kind, KnownKind::Crash | KnownKind::NoRecovery | KnownKind::Runaway));
        let sends_requests = plan.load.script.as_ref().is_none_or(|script| !script.operations.is_empty());
        let can_pass = sends_requests && (has_outage || (meets_goals && has_all_results));
        can_pass && has_failure(verdict, self.failure.identity())
    }
}

/// A run has had the failure without these steps. If the test required them, it might never pass after the fix.
fn make_optional(plan: &mut Plan, played: &[PlayedRound]) {
    for index in StepIndex::missed_in(played) {
        if let Some(step) = plan.rounds_mut().get_mut(index.round).and_then(|round| round.steps.get_mut(index.step)) {
            step.make_optional();
        }
    }
}

/// Replaces the numbers of file operations, because an edit that adds a line to a log file would move the crash. The test
/// also requires the log lines and functions that were reached, so that it can't pass just because one was renamed.
fn pin_sites(rounds: &mut [Round], played: &[PlayedRound]) {
    /// A repaired server may reach the operation later, for example after a further sync.
    const MIN_OPERATION_WAIT_MS: u32 = 400;
    for (round, played) in rounds.iter_mut().zip(played) {
        for (index, step) in round.steps.iter_mut().enumerate() {
            let RoundStep::AwaitEvent { event, timeout, writes, optional, .. } = step else { continue };
            if let Some(pinned) = played.pinned_events.get(&index) {
                event.clone_from(pinned);
                *optional = false;
                if let Delay::Ms(ms) = timeout {
                    *ms = MIN_OPERATION_WAIT_MS.max(*ms);
                }
            } else if event.is_at_site() && writes.is_none() && played.missed_steps.contains(&index) {
                // The fault has come after the last operation.
                *step = RoundStep::Sleep { time: *timeout };
            }
        }
    }
}

/// Adds each read of a script to its final reads. After an edit, a node may still be loading when the read is due, but final reads
/// are repeated until they succeed.
fn with_final_reads(plan: &Plan) -> Plan {
    let mut plan = plan.clone();
    let Some(script) = &mut plan.load.script else { return plan };
    for operation in script.operations.iter().filter(|operation| operation.call.only_reads()) {
        let Some(client) = script.clients.get(usize::from(operation.client)) else { continue };
        let read = FinalRead { node: client.assigned_node, call: operation.call.clone() };
        if !script.final_reads.contains(&read) {
            script.final_reads.push(read);
        }
    }
    plan
}
