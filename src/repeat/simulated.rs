//! Finds a simulated run that fails like a run of real servers.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::Result;
use rashomon_plan::{Finding, Plan, TestOptions};
use rashomon_search::old_swarm::{SwarmOptions, SwarmReport, random_plan, run_all};

/// The search ends after this number of runs.
const MAX_RUNS: u64 = 10_000;

/// The command of a simulated run with the same system, workload, kinds of faults and number of nodes that fails in the same way. `None` if
/// the system can't be simulated, or if there is no such run within `budget`.
pub(crate) fn find_simulated(
    plan: &Plan,
    target: &Finding,
    budget: Duration,
    is_stopped: impl Fn() -> bool + Sync,
) -> Result<Option<String>> {
    let options = options(plan);
    if plan.system.simulator().is_none() || random_plan(&options, 1).is_err() {
        return Ok(None);
    }
    let (start, stop) = (Instant::now(), AtomicBool::new(false));
    let is_alike = |(_, finding): &&(u64, Finding)| finding.is_like(target);
    let watch = |report: &SwarmReport| {
        let is_found = report.violations.iter().any(|violation| is_alike(&violation));
        if is_found || start.elapsed() >= budget || is_stopped() {
            stop.store(true, Ordering::Relaxed);
        }
    };
    let swarm = SwarmOptions { count: MAX_RUNS, keep_going: true, threads: None };
    let report = run_all(&options, 1, &swarm, &stop, watch)?;
    Ok(report.violations.iter().find(is_alike).map(|(seed, _)| options.command(*seed)))
}

/// The choices of the plan. Its other sizes are those of a long run; the simulation chooses better ones at random.
fn options(plan: &Plan) -> TestOptions {
    TestOptions {
        settings: plan.changed_settings().into_iter().map(|(name, value)| (name, value.to_owned())).collect(),
        bug: plan.bug.clone(),
        workload: Some(plan.workload),
        consistency: plan.consistency.as_ref().and_then(|level| level.parse().ok()),
        nemesis: Some(plan.nemesis.clone()),
        nodes: Some(plan.nodes),
        ..TestOptions::new(plan.system.clone()).simulated()
    }
}
