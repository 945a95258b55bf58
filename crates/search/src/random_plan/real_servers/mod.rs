//! Random plans for real servers: a workload, settings, a number of nodes, and a [scenario](crate::scenarios).

#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

mod configuration;
mod faults;
mod holds;
mod load;
mod maintenance;
mod pins;
mod size;
mod with_rounds;
mod with_schedule;

use rashomon_core::{KernelBehavior, KernelBehaviors, Rng};
use rashomon_plan::{Environment, FaultSettings, Plan, PlanError, Sizes, TestOptions};
use rashomon_workloads::WorkloadRef;

use crate::scenarios::{Draft, Scenario, TIMED};
use configuration::{shuffled_workloads, with_safe_settings};
use holds::with_cores;
use size::random_nodes;
pub(super) use with_rounds::time_for_rounds_ms;

/// The share of the runs that has each kernel behavior.
const BEHAVIOR_PERCENT: u32 = 40;
/// How often a scenario is built again if it lacks a fault that the user has named.
const ATTEMPTS: u32 = 12;

/// Without a `scenario`, the seed chooses one in virtual time.
pub(super) fn random_plan(options: &TestOptions, scenario: Option<Scenario>, seed: u64) -> Result<Plan, PlanError> {
    let is_virtual = options.environment == Environment::VirtualTime;
    let varies_defaults = is_virtual && options.system.abilities().configuration.varies_defaults();
    let default_workload = options.workload()?.unwrap_or(options.system.workloads()[0]);
    let plan = if !varies_defaults && scenario.is_none_or(|scenario| scenario.has_independent_faults()) {
        // Runs in real time are few and long, so they keep the defaults of their system.
        let plan = options.plan(seed)?;
        if !is_virtual {
            return Ok(plan);
        }
        plan
    } else if !varies_defaults || options.faults.schedule_file.is_some() {
        // A schedule is written for one workload and its settings.
        plan_of(scenario, seed, |_| TestOptions { workload: Some(default_workload), ..options.clone() })?
    } else {
        plan_with_random_configuration(options, scenario, seed, default_workload)?
    };
    Ok(Plan { command: Some(options.command(seed)), ..plan })
}

/// Uses the first random workload that fits the options of the user, or else the default one.
fn plan_with_random_configuration(
    options: &TestOptions,
    scenario: Option<Scenario>,
    seed: u64,
    default: WorkloadRef,
) -> Result<Plan, PlanError> {
    let plan_for = |workload| plan_of(scenario, seed, |scenario| with_safe_settings(options, workload, scenario, seed));
    if options.workload.is_some() {
        return plan_for(default);
    }
    let workloads = shuffled_workloads(options, &mut stream(seed, "workload"))?;
    let random = workloads.into_iter().find_map(|workload| plan_for(workload).ok());
    random.map_or_else(|| plan_for(default), Ok)
}

/// `configure` returns the options with a workload, and with settings that suit a scenario.
fn plan_of(
    chosen: Option<Scenario>,
    seed: u64,
    configure: impl Fn(&Scenario) -> TestOptions,
) -> Result<Plan, PlanError> {
    let sized = |scenario: &Scenario, varies_nodes: bool| -> Result<TestOptions, PlanError> {
        let mut options = configure(scenario);
        options.check()?;
        if options.nodes.is_none() && options.hosts.is_none() {
            let sizes = sizes_of(&options)?;
            let random = random_nodes(&options, &sizes, &mut stream(seed, "nodes"));
            options.nodes = Some(if varies_nodes { random } else { size::default_nodes(&sizes) });
        }
        Ok(options)
    };
    if let Some(scenario) = chosen {
        // It may not fit each number of nodes.
        return build(&scenario, &sized(&scenario, true)?, seed)
            .or_else(|_| build(&scenario, &sized(&scenario, false)?, seed));
    }
    let options = sized(&TIMED, true)?;
    // Wrong options must be reported whatever the scenario is.
    let timed = build(&TIMED, &options, seed)?;
    let scenario = Scenario::of_seed(&Draft::new(&options, &timed, stream(seed, "weights"))?, seed);
    if scenario.has_independent_faults() {
        return Ok(timed);
    }
    Ok(sized(&scenario, true).and_then(|options| build(&scenario, &options, seed)).unwrap_or(timed))
}

fn build(scenario: &Scenario, options: &TestOptions, seed: u64) -> Result<Plan, PlanError> {
    let misfit = |reason: &str| PlanError::Impossible(format!("the scenario {} {reason}", scenario.name));
    if let Some(reason) = pins::conflict(scenario, options) {
        return Err(misfit(&reason));
    }
    let is_universal = scenario.has_independent_faults();
    if !is_universal {
        let draft = Draft::new(options, &plan_without_faults(options, seed)?, stream(seed, "weights"))?;
        if (scenario.weight)(&draft) == 0 {
            return Err(misfit(
                "does not fit this workload, these nodes or these options: see docs/guides/scenarios.md",
            ));
        }
    }
    for attempt in 0..ATTEMPTS {
        let rng = stream(seed, &format!("scenario {attempt}"));
        let mut plan = match scenario.timing {
            Some(timing) => with_schedule::plan(scenario, timing, options, seed, rng)?,
            None => with_rounds::plan(scenario, options, seed, rng)?,
        };
        if !is_universal && !pins::has_named_faults(&plan, options) {
            continue;
        }
        plan.scenario = Some(scenario.name.into());
        if options.kernel.is_none() && options.environment == Environment::VirtualTime {
            plan.kernel = with_cores(random_kernel(&mut stream(seed, "kernel")), &plan);
        }
        return Ok(plan);
    }
    Err(misfit("can't be built from exactly these faults: change --nemesis, or leave it out"))
}

fn plan_without_faults(options: &TestOptions, seed: u64) -> Result<Plan, PlanError> {
    let without = TestOptions { nemesis: Some(Vec::new()), faults: FaultSettings::default(), ..options.clone() };
    let mut plan = without.plan(seed)?;
    plan.faults.cuts_clients = options.faults.cuts_clients;
    plan.faults.overlap = options.faults.overlap;
    Ok(plan)
}

fn sizes_of(options: &TestOptions) -> Result<Sizes, PlanError> {
    let system = &options.system;
    let workload = options.workload()?.unwrap_or(system.workloads()[0]);
    Ok(system.sizes(workload, &options.settings.complete(system.name(), &system.settings())?))
}

fn stream(seed: u64, label: &str) -> Rng {
    Rng::stream(seed, &format!("swarm: {label}"))
}

/// Each behavior is missing from most runs, because one may hide the effect of another.
fn random_kernel(rng: &mut Rng) -> KernelBehaviors {
    KernelBehaviors(KernelBehavior::ALL.into_iter().filter(|_| rng.chance(BEHAVIOR_PERCENT)).collect())
}
