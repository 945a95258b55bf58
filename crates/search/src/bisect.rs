//! When did it go wrong? A branch repeats a run up to some time, and continues with other random choices. The share of branches
//! that fail rises at the event that makes the failure likely.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use rashomon_core::{Rng, Time};
use rashomon_history::History;
use rashomon_nemesis::ScheduledFault;
use rashomon_plan::{FaultSettings, FinishedRun, Plan, TestOptions};
use rashomon_report::statistics::{FaultInterval, fault_intervals};
use rashomon_report::{Bisection, BranchPoint, Signature};
use rashomon_run::{Backend, Branch, CheckedRun, NEVER_MS, RunDetails, RunOutcome, RunRequest};

use crate::sequence::run_sequence;
use crate::variation::{has_failure, is_over, plan_ms, witness_times};
use crate::{Limits, Rate, VariationError, VariationOptions, random_plan};

/// The search ends when the rise is known this exactly. The times of log lines are not more exact.
const RESOLUTION_US: u64 = 50_000;
/// Branches last this much longer than the run needed for its violation. With much more time, any of them could fail anew.
const MARGIN_MS: u64 = 1_000;

/// The result of [`bisect`].
pub struct Bisected {
    /// The failure that was looked for.
    pub signature: Signature,
    /// When it went wrong.
    pub bisection: Bisection,
    /// The number of branches.
    pub runs: u64,
    /// Whether the time ran out, or the user stopped the search.
    pub is_cut_short: bool,
}

/// Repeats a prepared plan in the folder of the options, and adds the time at which it went wrong to the verdict and the report there.
/// Each time gets `tries` branches, and is then passed to `progress`.
///
/// # Errors
/// The run does not have the failure, or its branches can't be compared with it.
pub fn bisect(
    backend: &dyn Backend,
    plan: &Plan,
    options: VariationOptions<'_>,
    tries: u64,
    progress: impl Fn(&BranchPoint),
) -> Result<Bisected, VariationError> {
    if !plan.rounds.is_empty() {
        return Err(anyhow::anyhow!("a run with rounds has no schedule to branch from; use `rashomon shrink`").into());
    }
    if !backend.capabilities().can_branch {
        return Err(VariationError::CannotBranch);
    }
    let start = Instant::now();
    let mut original = backend.run(plan, &options.result_request()).into_result()?;
    let signature = options.target(&original.verdict)?;
    let details = original.details.as_ref().ok_or(VariationError::CannotBranch)?;
    let limits = options.limits_after_original(backend.capabilities(), start);
    let mut branches =
        Branches { backend, options, limits, original: &original, details, signature: &signature, tries, runs: 0 };
    let bisection = branches.find_rise(progress)?;
    let runs = branches.runs;
    let is_cut_short = branches.is_over();
    original.verdict.bisection = Some(bisection.clone());
    original.rewrite_report()?;
    Ok(Bisected { signature, bisection, runs, is_cut_short })
}

/// Runs the branches of one run.
struct Branches<'a> {
    backend: &'a dyn Backend,
    options: VariationOptions<'a>,
    limits: Limits,
    original: &'a CheckedRun,
    details: &'a RunDetails,
    signature: &'a Signature,
    /// The number of branches for each time.
    tries: u64,
    /// The number of branches so far.
    runs: u64,
}

impl Branches<'_> {
    /// Branches at the start and at the violation, and then between the two times with the clearest rise.
    fn find_rise(&mut self, progress: impl Fn(&BranchPoint)) -> Result<Bisection> {
        let mut points: Vec<BranchPoint> = Vec::new();
        let mut first_times = [self.original.clients_started_at, self.after_violation()].into_iter();
        while let Some(time) = first_times.next().or_else(|| next_time(&points)) {
            let point = self.branch_at(time)?;
            if point.runs > 0 || !self.is_over() {
                progress(&point);
            }
            if point.runs == 0 {
                break;
            }
            points.insert(points.partition_point(|other| other.time_ns < time), point);
        }
        ensure!(
            points.len() >= 2,
            "too few branches count: use a longer --time-budget, and check the run with `rashomon replay`"
        );
        let rise = clearest_rise(&points).filter(|index| is_significant(points.split_at(*index)));
        let rise_ns = rise.map(|index| (points[index - 1].time_ns, points[index].time_ns));
        let log_lines = self.details.logs.closest(rise_ns.as_slice(), |_| true);
        Ok(Bisection { summary: summary(&points, rise, &self.details.run.history), points, rise_ns, log_lines })
    }

    fn is_over(&self) -> bool {
        is_over(self.backend, &self.limits, Duration::ZERO)
    }

    /// The first time at which the violation has happened.
    fn after_violation(&self) -> Time {
        let run = &self.details.run;
        let time_limit = run.observed.clients_started_at.plus_micros(run.plan.time_limit_ms * 1000);
        let proven_at = witness_times(&self.original.verdict, self.signature).into_iter().max();
        proven_at.or(run.observed.violated_at).unwrap_or(time_limit).plus_micros(1)
    }

    /// How many branches at this time fail. Only those with the history of the original up to that time count.
    fn branch_at(&mut self, time: Time) -> Result<BranchPoint> {
        let branches = (0..self.tries).map(|number| self.branch(time, number)).collect::<Result<Vec<_>>>()?;
        let original_past = past(&self.details.run.history, time);
        let mut rate = Rate::default();
        let mut first_error = None;
        run_sequence(self.backend, branches.into_iter(), &self.limits, |run| {
            self.runs += 1;
            match run.outcome {
                RunOutcome::Finished(run) => {
                    if run.details.is_some_and(|details| past(&details.run.history, time) == original_past) {
                        rate.add(has_failure(&run.verdict, self.signature));
                    }
                }
                RunOutcome::Interrupted => {}
                RunOutcome::Error(error) => {
                    first_error.get_or_insert(error);
                    return ControlFlow::Break(());
                }
            }
            ControlFlow::Continue(())
        });
        match first_error {
            Some(error) => Err(error).with_context(|| format!("running a branch at {time}")),
            None => Ok(BranchPoint { time_ns: time, failed: rate.failed, runs: rate.runs }),
        }
    }

    fn branch(&self, at: Time, number: u64) -> Result<(Plan, RunRequest)> {
        let branch = Branch { at, seed: Rng::stream(at.0, &format!("branch {number}")).next_u64() };
        let mut plan = with_other_faults(&self.details.run, branch, plan_ms(self.original, at))?;
        plan.time_limit_ms = plan.time_limit_ms.min(plan_ms(self.original, self.after_violation()) + MARGIN_MS);
        Ok((plan, RunRequest { branch: Some(branch), ..self.options.request(number) }))
    }
}

/// The lines of the history before this time.
fn past(history: &History, time: Time) -> Vec<Vec<u8>> {
    let events = history.events().iter().filter(|event| event.time() < time).count();
    history.to_jsonl().split(|byte| *byte == b'\n').take(events).map(<[u8]>::to_vec).collect()
}

/// The plan with other random faults in place of those that begin after the branch, which is at `now_ms` of the plan.
fn with_other_faults(original: &FinishedRun, branch: Branch, now_ms: u64) -> Result<Plan> {
    let mut plan = original.plan.clone();
    // Any system may lose data that is damaged on more nodes.
    let damaged = |entry: &ScheduledFault| {
        if entry.fault.is_lasting() { entry.fault.targets(None, plan.nodes).nodes } else { BTreeSet::new() }
    };
    let may_be_damaged: BTreeSet<_> = plan.schedule.entries.iter().flat_map(damaged).collect();
    let mut others = random_faults(&original.plan, branch.seed).context("choosing other faults")?;
    others.retain(|entry| entry.at_ms > now_ms && damaged(entry).is_subset(&may_be_damaged));
    // Slow fault commands delay the schedule.
    let faults = fault_intervals(&original.history);
    let started_at = |number| faults.iter().find(|fault| fault.number == number).map(|fault| fault.started_at);
    for (number, entry) in (0..).zip(&mut plan.schedule.entries) {
        if entry.at_ms > now_ms || entry.when.is_none() && started_at(number) > Some(branch.at) {
            // It never begins, but the cluster is still set up for it, and the numbers of the others stay.
            entry.at_ms = NEVER_MS;
        } else if let Some(trigger) = &mut entry.when {
            trigger.is_cancelled = started_at(number).is_none_or(|time| time > branch.at);
        }
    }
    plan.schedule.entries.extend(others);
    Ok(plan)
}

/// The schedule that the options of the plan give with this seed.
fn random_faults(plan: &Plan, seed: u64) -> Result<Vec<ScheduledFault>> {
    let options = TestOptions {
        environment: plan.environment,
        settings: plan.settings.clone(),
        workload: Some(plan.workload),
        scenario: Some(crate::scenarios::TIMED.name.into()),
        nemesis: Some(plan.nemesis.clone()),
        faults: FaultSettings { schedule_file: None, ..plan.faults.clone() },
        nodes: Some(plan.nodes - plan.system.sizes(plan.workload, &plan.settings).extra_nodes),
        clients: Some(plan.clients.max(1)),
        ..TestOptions::new(plan.system.clone())
    };
    // A shrunk plan may be too short for its options.
    let fitting = random_plan(&TestOptions { time_limit_ms: Some(plan.time_limit_ms), ..options.clone() }, seed);
    Ok(fitting.or_else(|_| random_plan(&options, seed))?.schedule.entries)
}

fn pooled(points: &[BranchPoint]) -> Rate {
    Rate { failed: points.iter().map(|point| point.failed).sum(), runs: points.iter().map(|point| point.runs).sum() }
}

/// The index at which the points split best into a lower and a higher share. All points count, so that one unlucky point
/// does not mislead the search.
fn clearest_rise(points: &[BranchPoint]) -> Option<usize> {
    let score = |index: &usize| {
        let before = pooled(&points[..*index]);
        let after = pooled(&points[*index..]);
        (after.share() - before.share()) * ((before.runs * after.runs) as f64).sqrt()
    };
    (1..points.len()).filter(|index| score(index) > 0.0).max_by(|one, other| score(one).total_cmp(&score(other)))
}

fn is_significant((before, after): (&[BranchPoint], &[BranchPoint])) -> bool {
    pooled(before).interval()[1] < pooled(after).interval()[0]
}

/// The middle of the clearest rise; `None` if there is none, or it is short enough.
fn next_time(points: &[BranchPoint]) -> Option<Time> {
    let index = clearest_rise(points)?;
    let from = points[index - 1].time_ns;
    let to = points[index].time_ns;
    (to.micros_since(from) > RESOLUTION_US).then_some(Time(from.0.midpoint(to.0)))
}

fn summary(points: &[BranchPoint], rise: Option<usize>, history: &History) -> String {
    let share = |points: &[BranchPoint]| {
        let rate = pooled(points);
        format!("{:.0}% ({} of {})", rate.share() * 100.0, rate.failed, rate.runs)
    };
    let Some(index) = rise else {
        let first = share(&points[..1]);
        let later = share(&points[1..]);
        return format!(
            "No time stands out: {first} of the runs fail if they differ from the start, and {later} if they differ later. \
             Use more --tries, or bisect the result of `rashomon shrink`."
        );
    };
    let from = points[index - 1].time_ns;
    let to = points[index].time_ns;
    let describe = |fault: &FaultInterval| match fault.ended.unwrap_or(Time::MAX) {
        end if fault.started_at > to || end < from => None,
        _ if fault.started_at >= from => Some(format!(", when {} began", fault.name())),
        end if end <= to => Some(format!(", when {} ended", fault.name())),
        _ => Some(format!(", during {}", fault.name())),
    };
    let fault = fault_intervals(history).iter().rev().find_map(describe).unwrap_or_default();
    let before = share(&points[..index]);
    let after = share(&points[index..]);
    format!(
        "It probably went wrong between {from} and {to}{fault}: the share of runs that fail rises from {before} to {after}."
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn points(failures: &[u64]) -> Vec<BranchPoint> {
        let point = |(second, failed): (u64, &u64)| BranchPoint {
            time_ns: Time(second * 1_000_000_000),
            failed: *failed,
            runs: 8,
        };
        (0..).zip(failures).map(point).collect()
    }

    #[test]
    fn one_unlucky_point_does_not_move_the_rise() {
        let noisy = points(&[1, 0, 6, 2, 1, 3, 7, 8, 8]);
        assert_eq!(next_time(&noisy), Some(Time(5_500_000_000)));
        assert!(is_significant(noisy.split_at(6)));
    }

    #[test]
    fn a_failure_that_is_likely_from_the_start_has_no_rise() {
        assert_eq!(next_time(&points(&[8, 8])), None);
        assert!(!is_significant(points(&[6, 7, 8]).split_at(1)));
    }
}
