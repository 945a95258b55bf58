//! Finds a simulated run that fails like a run of real servers.

use std::time::{Duration, Instant};

use rashomon_plan::{Plan, TestOptions};
use rashomon_report::Signature;
use rashomon_run::{Backend, RunRequest};

use crate::sequence::{break_if, run_sequence};
use crate::variation::main_signature;
use crate::{Limits, VariationOptions, random_plan};

/// The search ends after this number of runs.
const MAX_RUNS: u64 = 10_000;
/// Its default time limit.
const DEFAULT_TIME: Duration = Duration::from_secs(15);
/// The share that it gets of a time budget that the user has chosen.
const BUDGET_SHARE: f64 = 0.05;

/// The command of a simulated run with the same system, workload, kinds of faults and number of nodes whose main failure has this
/// signature. `None` if the system can't be simulated, or if no such run is found in a small part of the time budget.
pub fn find_simulated(
    simulation: &dyn Backend,
    plan: &Plan,
    signature: &Signature,
    shrinking: VariationOptions<'_>,
) -> Option<String> {
    plan.system.simulator()?;
    let options = options(plan);
    let budget = shrinking.budget.map_or(DEFAULT_TIME, |budget| budget.mul_f64(BUDGET_SHARE));
    let limits = Limits { threads: shrinking.threads, deadline: Some(Instant::now() + budget) };
    let plans = (1..=MAX_RUNS).map_while(|seed| random_plan(&options, seed).ok());
    let mut found = Vec::new();
    run_sequence(simulation, plans.map(|plan| (plan, RunRequest::default())), &limits, |run| {
        if run.outcome.checked().is_some_and(|checked| main_signature(&checked.verdict) == Some(signature)) {
            found.push(run.plan);
        }
        break_if(!found.is_empty())
    });
    found.iter().min_by_key(|plan| plan.seed).map(Plan::command)
}

/// The options of the plan. Its other sizes are those of a long run; the simulation chooses better ones at random.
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
