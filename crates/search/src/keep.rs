//! Turns a failure into a regression test: chooses a plan whose variations bring it back, and measures how often they do.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use rashomon_plan::{FinalRead, Plan, Rate, RegressionTest};
use rashomon_report::{Failure, KnownKind, Verdict, VerdictFile};
use rashomon_run::regression_file::{KeptFailure, Overrides, parse};
use rashomon_run::{Backend, Systems};

use crate::random_plan::variation;
use crate::sequence::{break_if, run_sequence};
use crate::shrink::{Size, moved};
use crate::variation::{has_failure, is_over};
use crate::{Limits, VariationError, VariationOptions};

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
const FIRST_TRIAL_SEED: u64 = 1_000_000;
/// The measurement ends after so many failures. With more, a test would need only slightly fewer runs.
const WANTED_FAILURES: u64 = 8;
/// Fewer failures say too little about the rate.
const MIN_FAILURES: u64 = 3;
/// The shortest time in which a generator sends enough requests.
const MIN_GENERATED_MS: u64 = 2_000;
/// How much longer a restart may take after an edit.
const SPARE_RESTART_MS: u64 = 3_000;

/// A failure that should become a test.
pub struct Keeper<'a> {
    /// It must be prepared for the plans.
    pub backend: &'a dyn Backend,
    /// They find the description again, which may have changed since the run.
    pub systems: &'a dyn Systems,
    /// The failure that must come back.
    pub failure: &'a Failure,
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
}

/// A test that is ready to be saved.
pub struct Kept {
    /// The content of its file.
    pub text: String,
    /// What reading that file returns.
    pub test: RegressionTest,
    /// The size of its plan.
    pub size: Size,
}

/// A plan that may become the test.
struct Candidate {
    /// It is written to the file.
    saved: Plan,
    /// It is read from there, and has the current description.
    loaded: Plan,
    rate: Rate,
}

impl Keeper<'_> {
    /// Chooses the smallest plan that fails reliably: the `shrunk` one with more time or as it is, its faults with random operations, or the `original`.
    ///
    /// # Errors
    /// The plans don't fit the current description, or the failure came back too rarely.
    pub fn keep(&self, original: &Plan, shrunk: &Plan) -> Result<Kept, VariationError> {
        let deadline = Instant::now() + self.options.budget(self.backend.capabilities());
        let limits = Limits { threads: self.options.threads, deadline: Some(deadline) };
        let exact = with_final_reads(shrunk);
        let mut plans = vec![with_spare_time(&exact), exact, with_load_of(original, shrunk), original.clone()];
        plans.iter_mut().for_each(|plan| plan.command = None);
        plans.dedup();
        let mut candidates = Vec::new();
        for saved in plans {
            let loaded = self.test_of(&saved, Rate { failed: 1, runs: 1 })?.test.plan;
            candidates.push(Candidate { saved, loaded, rate: Rate::default() });
        }
        self.fail_if_stopped()?;
        (self.on_event)(KeepEvent::Choosing);
        let mut chosen = self.choose(candidates, &limits)?;

        (self.on_event)(KeepEvent::Measuring(WANTED_FAILURES));
        chosen.rate = Rate::default();
        let is_enough = |rate: Rate| rate.failed >= WANTED_FAILURES;
        self.run_variations(&mut chosen, RegressionTest::FIRST_SEED.., 0, &limits, is_enough)?;
        if chosen.rate.failed < MIN_FAILURES {
            return Err(VariationError::TooFewFailures);
        }
        Ok(self.test_of(&chosen.saved, chosen.rate)?)
    }

    /// Measurements use the plan that the file gives, since that lacks some details of the run.
    fn test_of(&self, plan: &Plan, reproduced: Rate) -> Result<Kept> {
        let folder = self.path.parent().filter(|folder| *folder != Path::new("")).unwrap_or(Path::new("."));
        let text = KeptFailure { failure: self.failure, plan, reproduced }.to_toml(folder)?;
        let test = parse(&self.path.to_string_lossy(), &text, &Overrides::default(), self.systems)?;
        Ok(Kept { text, size: Size::of(&test.plan, None), test })
    }

    /// The candidates take turns, the smallest one first.
    fn choose(&self, mut candidates: Vec<Candidate>, limits: &Limits) -> Result<Candidate, VariationError> {
        let start = Instant::now();
        let head_start = self.options.budget(self.backend.capabilities()) / HEAD_START_PART;
        for index in (0..candidates.len()).cycle() {
            // The original is hard to read, and makes a slow test. A few unlucky seeds must not decide for it.
            let is_last = index == candidates.len() - 1;
            if is_last && index > 0 && candidates[0].rate.runs < HEAD_START_RUNS && start.elapsed() < head_start {
                continue;
            }
            let candidate = &mut candidates[index];
            let first = FIRST_TRIAL_SEED + candidate.rate.runs;
            let is_enough = |rate: Rate| rate.failed >= TRIAL_FAILURES;
            let delay_ms = if is_last { 0 } else { TRIAL_DELAY_MS };
            self.run_variations(candidate, first..first + TRIAL_RUNS, delay_ms, limits, is_enough)?;
            if is_enough(candidate.rate) {
                return Ok(candidates.swap_remove(index));
            }
            if is_over(self.backend, limits, Duration::ZERO) {
                break;
            }
        }
        let has_failed = candidates.iter().any(|candidate| candidate.rate.failed > 0);
        let runs = candidates.iter().map(|candidate| candidate.rate.runs).sum();
        Err(if has_failed || runs == 0 {
            VariationError::TooFewFailures
        } else {
            VariationError::NotInVariations(runs)
        })
    }

    /// Adds runs to the rate of the candidate. Fails if none of its first runs has a verdict.
    fn run_variations(
        &self,
        candidate: &mut Candidate,
        seeds: impl Iterator<Item = u64> + Send,
        delay_ms: u64,
        limits: &Limits,
        is_enough: impl Fn(Rate) -> bool + Sync,
    ) -> Result<()> {
        let Candidate { loaded: plan, rate, .. } = candidate;
        let size = Size::of(plan, None);
        let delayed = moved(plan, |ms| ms + delay_ms);
        let runs = seeds.map(|seed| (variation(&delayed, seed), self.options.request(seed)));
        let mut errors = Vec::new();
        run_sequence(self.backend, runs, limits, |ended| {
            match ended.outcome.into_result() {
                Ok(run) => rate.add(self.is_reproduced(&ended.plan, &run.verdict)),
                Err(error) => {
                    rate.add(false);
                    errors.push(error);
                }
            }
            (self.on_event)(KeepEvent::Ran(&size, *rate));
            break_if(is_enough(*rate))
        });
        self.fail_if_stopped()?;
        let has_only_errors = errors.len() as u64 == rate.runs;
        errors.pop().filter(|_| has_only_errors).map_or(Ok(()), Err).context("running variations of the failure")
    }

    fn fail_if_stopped(&self) -> Result<()> {
        ensure!(!self.backend.is_stopped(), "it was stopped, and no test was saved");
        Ok(())
    }

    /// If too few operations succeed, or no fault takes effect, the run would still be unknown after the fix.
    fn is_reproduced(&self, plan: &Plan, verdict: &VerdictFile) -> bool {
        let meets_goals = !verdict.goals.iter().any(|goal| goal.prevents_pass());
        let has_all_results = verdict.checkers.iter().all(|checker| checker.verdict != Verdict::Unknown);
        // Without the outage, more requests would succeed.
        let mut kinds = verdict.anomalies.iter().filter_map(|anomaly| anomaly.known_kind());
        let has_outage = kinds.any(|kind| matches!(kind, KnownKind::Crash | KnownKind::NoRecovery));
        let sends_requests = plan.script.as_ref().is_none_or(|script| !script.operations.is_empty());
        let can_pass = sends_requests && (has_outage || (meets_goals && has_all_results));
        can_pass && has_failure(verdict, &self.failure.signature)
    }
}

/// Gives the writes of a script more time before the next fault, so that the test still works if the server gets slower.
fn with_spare_time(plan: &Plan) -> Plan {
    let Some(script) = &plan.script else { return plan.clone() };
    let faults = &plan.schedule.entries;
    let mut delays_ms = BTreeMap::new();
    for write in script.operations.iter().filter(|operation| operation.call.is_write()) {
        let due_ms = write.at_us / 1000;
        let (earlier, later): (Vec<_>, Vec<_>) = faults.iter().partition(|fault| fault.at_ms <= due_ms);
        let Some(next_ms) = later.iter().map(|fault| fault.at_ms).min() else { continue };
        if earlier.iter().all(|fault| fault.end_ms() <= due_ms) {
            let restart_ms = if earlier.is_empty() { 0 } else { SPARE_RESTART_MS };
            delays_ms.insert(next_ms, plan.operation_deadline_ms + restart_ms);
        }
    }
    let mut plan = moved(plan, |ms| ms + delays_ms.range(..=ms).map(|(_, delay_ms)| delay_ms).sum::<u64>());
    for client in plan.script.iter_mut().flat_map(|script| &mut script.clients) {
        client.timeout_ms = client.timeout_ms.max(plan.operation_deadline_ms);
    }
    plan
}

/// Adds each read of a script to its final reads. After an edit, a node may still be loading when the read is due, but final reads
/// are repeated until they succeed.
fn with_final_reads(plan: &Plan) -> Plan {
    let mut plan = plan.clone();
    let Some(script) = &mut plan.script else { return plan };
    for operation in script.operations.iter().filter(|operation| operation.call.only_reads()) {
        let Some(client) = script.clients.get(usize::from(operation.client)) else { continue };
        let read = FinalRead { node: client.assigned_node, call: operation.call.clone() };
        if !script.final_reads.contains(&read) {
            script.final_reads.push(read);
        }
    }
    plan
}

/// The few operations of a shrunk plan may only meet a short window with one seed. Many random ones meet it with most seeds.
fn with_load_of(original: &Plan, shrunk: &Plan) -> Plan {
    Plan {
        script: None,
        clients: original.clients.max(1),
        rate: original.rate,
        burst: original.burst,
        lockstep: original.lockstep,
        time_limit_ms: shrunk.time_limit_ms.max(MIN_GENERATED_MS),
        ..shrunk.clone()
    }
}
