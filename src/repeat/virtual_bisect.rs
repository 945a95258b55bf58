//! When did it go wrong? A branch repeats a run up to some time, and continues with other random choices. The share of branches
//! that fail rises at the event that makes the failure likely.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering};

use anyhow::{Context, Result, ensure};
use rashomon_core::{Rng, Time};
use rashomon_history::History;
use rashomon_nemesis::ScheduledFault;
use rashomon_plan::{FaultSettings, Plan, TestOptions};
use rashomon_report::statistics::{FaultInterval, fault_intervals};
use rashomon_report::{Bisection, BranchPoint};
use rashomon_search::old_swarm::{on_threads, random_plan};

use super::virtual_variations::{Variations, last_event, plan_ms};
use crate::repeat::Rate;
use rashomon_run::virtual_time::Branch;
use rashomon_run::{NEVER_MS, ObservedRun};

/// The search ends when the rise is known this exactly. The times of log lines are not more exact.
const RESOLUTION_US: u64 = 50_000;
/// Branches last this much longer than the run needed for its violation. With much more time, any of them could fail anew.
const MARGIN_MS: u64 = 1_000;

/// Runs `tries` branches at the start and at the violation, and then between the two times with the clearest rise.
pub(crate) fn bisect(original: &ObservedRun, variations: &Variations<'_>, tries: u64) -> Result<Bisection> {
    let run = &original.run;
    let witness = variations.witness(original);
    let time_limit = run.clients_started_at.plus_micros(run.plan.time_limit_ms * 1000);
    let end = witness.into_iter().map(last_event).max().or(run.violated_at).unwrap_or(time_limit).plus_micros(1);
    let time_limit_ms = run.plan.time_limit_ms.min(plan_ms(original, end) + MARGIN_MS);
    let (mut points, mut first_times) = (Vec::<BranchPoint>::new(), [run.clients_started_at, end].into_iter());
    while let Some(time_ns) = first_times.next().or_else(|| next_time(&points)) {
        let (started, failed, runs) = (AtomicU64::new(0), AtomicU64::new(0), AtomicU64::new(0));
        on_threads(variations.threads, || {
            while let number = started.fetch_add(1, Ordering::Relaxed)
                && number < tries
                && !variations.is_over()
            {
                let branch =
                    Branch { at: time_ns, seed: Rng::stream(time_ns.0, &format!("branch {number}")).next_u64() };
                let has_failed = run_branch(original, variations, branch, time_limit_ms);
                if !variations.children.is_stopped()
                    && let Some(has_failed) = has_failed?
                {
                    failed.fetch_add(has_failed.into(), Ordering::Relaxed);
                    runs.fetch_add(1, Ordering::Relaxed);
                }
            }
            Ok(())
        })?;
        let point = BranchPoint { time_ns, failed: failed.into_inner(), runs: runs.into_inner() };
        if point.runs == 0 {
            if !variations.is_over() {
                errln!("no branch at {time_ns} had the same history up to that time, so the search ends here");
            }
            break;
        }
        errln!("from {time_ns} on: {} of {} runs fail", point.failed, point.runs);
        points.insert(points.partition_point(|other| other.time_ns < time_ns), point);
    }
    ensure!(
        points.len() >= 2,
        "too few branches count: use a longer --time-budget, and check the run with `rashomon replay`"
    );
    let rise = clearest_rise(&points).filter(|index| is_significant(points.split_at(*index)));
    let rise_ns = rise.map(|index| (points[index - 1].time_ns, points[index].time_ns));
    let log_lines = original.logs.closest(rise_ns.as_slice(), |_| true);
    Ok(Bisection { summary: summary(&points, rise, &run.history), points, rise_ns, log_lines })
}

/// Whether the branch fails like the original; `None` if its history differs before its time.
fn run_branch(
    original: &ObservedRun,
    variations: &Variations<'_>,
    branch: Branch,
    time_limit_ms: u64,
) -> Result<Option<bool>> {
    let plan = with_other_faults(original, branch, time_limit_ms)?;
    let checked = variations.run(&plan, Some(branch))?.checked;
    let past = |history: &History| {
        let events = history.events().iter().filter(|event| event.time() < branch.at).count();
        Vec::from_iter(history.to_jsonl().split(|byte| *byte == b'\n').take(events).map(<[u8]>::to_vec))
    };
    Ok((past(&checked.run.history) == past(&original.run.history)).then(|| variations.target.is_in(&checked.verdict)))
}

/// The plan with other random faults in place of those that begin after the branch.
fn with_other_faults(original: &ObservedRun, branch: Branch, time_limit_ms: u64) -> Result<Plan> {
    let mut plan = Plan { time_limit_ms, ..original.run.plan.clone() };
    let now_ms = plan_ms(original, branch.at);
    // Any system may lose data that is damaged on more nodes.
    let damaged = |entry: &ScheduledFault| {
        if entry.fault.is_lasting() { entry.fault.targets(None, plan.nodes).nodes } else { BTreeSet::new() }
    };
    let may_be_damaged: BTreeSet<_> = plan.schedule.entries.iter().flat_map(damaged).collect();
    let mut others = random_faults(&original.run.plan, branch.seed).context("choosing other faults")?;
    others.retain(|entry| entry.at_ms > now_ms && damaged(entry).is_subset(&may_be_damaged));
    // Slow fault commands delay the schedule.
    let faults = fault_intervals(&original.run.history);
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
        let (before, after) = (pooled(&points[..*index]), pooled(&points[*index..]));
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
    let (from, to) = (points[index - 1].time_ns, points[index].time_ns);
    (to.micros_since(from) > RESOLUTION_US).then_some(Time(from.0.midpoint(to.0)))
}

fn summary(points: &[BranchPoint], rise: Option<usize>, history: &History) -> String {
    let share = |points: &[BranchPoint]| {
        let rate = pooled(points);
        format!("{:.0}% ({} of {})", rate.share() * 100.0, rate.failed, rate.runs)
    };
    let Some(index) = rise else {
        let (first, later) = (share(&points[..1]), share(&points[1..]));
        return format!(
            "No time stands out: {first} of the runs fail if they differ from the start, and {later} if they differ later. \
             Use more --tries, or bisect the result of `rashomon shrink`."
        );
    };
    let (from, to) = (points[index - 1].time_ns, points[index].time_ns);
    let describe = |fault: &FaultInterval| match fault.ended.unwrap_or(Time::MAX) {
        end if fault.started_at > to || end < from => None,
        _ if fault.started_at >= from => Some(format!(", when {} began", fault.name())),
        end if end <= to => Some(format!(", when {} ended", fault.name())),
        _ => Some(format!(", during {}", fault.name())),
    };
    let fault = fault_intervals(history).iter().rev().find_map(describe).unwrap_or_default();
    let (before, after) = (share(&points[..index]), share(&points[index..]));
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
