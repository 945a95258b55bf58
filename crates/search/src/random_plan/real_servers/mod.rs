//! Random plans for real servers: a workload, settings, a number of nodes, and a [scenario](crate::scenarios).

#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

mod configuration;
mod faults;
mod holds;
mod initial_data;
mod load;
mod maintenance;
mod size;
mod with_rounds;
mod with_schedule;

use std::collections::BTreeSet;

use rashomon_core::{KernelBehavior, KernelBehaviors, Rng};
use rashomon_nemesis::{DiskBehavior, FaultKind};
use rashomon_plan::{PlanError, TestOptions, WholePlan};
use rashomon_system::{ExcludedFaults, FaultSettings, Plan, Sizes};

use super::{pins, scenario_choice, stream};
use crate::SystemMap;
use crate::scenarios::{Draft, Scenario, TIMED};
use configuration::{shuffled_workloads, with_safe_settings, workload_for_replication, workload_for_tears};
use holds::with_cores;
pub use initial_data::SEEDS_PER_BLOCK;
use initial_data::plan_with_initial_data;
use size::random_nodes;
pub(super) use with_rounds::time_for_rounds_ms;

/// The share of the runs that has each kernel behavior.
const BEHAVIOR_PERCENT: u32 = 40;
/// The same for each disk model of the description. A failure in another run also happens on ext4 or XFS.
const DISK_MODEL_PERCENT: u32 = 70;
/// A file that the first start never syncs fails most of these runs. The other runs can show the bugs that it hides.
const UNSYNCED_FIRST_START_PERCENT: u32 = 70;

/// Without a `scenario`, the seed chooses one in virtual time.
pub(super) fn random_plan(
    options: &TestOptions,
    scenario: Option<Scenario>,
    seed: u64,
    map: &SystemMap,
) -> Result<Plan, PlanError> {
    match unaffected_plan(options, scenario, seed, map) {
        Some(plan) => Ok(plan),
        None => plan_of_options(options, scenario, seed, map),
    }
}

/// The plan that the seed has with all fault kinds, if it needs none of the excluded ones. So a machine that lacks some faults
/// still repeats the failures of other machines that had only the remaining faults.
fn unaffected_plan(options: &TestOptions, scenario: Option<Scenario>, seed: u64, map: &SystemMap) -> Option<Plan> {
    let excluded = &options.excluded_faults;
    if excluded.is_empty() || !options.environment.varies_real_servers() {
        return None;
    }
    let unrestricted = TestOptions { excluded_faults: ExcludedFaults::default(), ..options.clone() };
    let mut plan = plan_of_options(&unrestricted, scenario, seed, map).ok()?;
    let has_excluded = plan.faults.kinds.iter().any(|kind| excluded.contains(*kind));
    // Only scenarios that are meant for power losses wait for events of the disk.
    if has_excluded || (plan.needs_fuse() && excluded.contains(FaultKind::Power)) {
        return None;
    }
    plan.faults.excluded = excluded.clone();
    plan.origin.command = Some(options.command(seed));
    Some(plan)
}

fn plan_of_options(
    options: &TestOptions,
    scenario: Option<Scenario>,
    seed: u64,
    map: &SystemMap,
) -> Result<Plan, PlanError> {
    let varies_servers = options.environment.varies_real_servers();
    let varies_defaults = varies_servers && options.system.abilities().configuration.varies_defaults();
    let default_workload = options.workload()?.unwrap_or(options.system.workloads()[0]);
    let mut plan = if !varies_defaults && scenario.is_none_or(|scenario| scenario.has_independent_faults()) {
        // Runs in real time are few and long, so they keep the defaults of their system.
        let plan = options.plan(seed)?;
        if !varies_servers {
            return Ok(plan);
        }
        plan
    } else if !varies_defaults || options.faults.schedule_file.is_some() {
        // A schedule is written for one workload and its settings.
        plan_of(scenario, seed, map, |_| TestOptions { workload: Some(default_workload), ..options.clone() })?
    } else {
        plan_with_initial_data(options, seed, |options| plan_with_random_configuration(options, scenario, seed, map))?
    };
    plan.origin.command = Some(options.command(seed));
    Ok(plan)
}

/// Uses the first random workload that fits the options of the user, or else the default one.
fn plan_with_random_configuration(
    options: &TestOptions,
    scenario: Option<Scenario>,
    seed: u64,
    map: &SystemMap,
) -> Result<Plan, PlanError> {
    let default = options.workload()?.unwrap_or(options.system.workloads()[0]);
    let plan_for =
        |workload| plan_of(scenario, seed, map, |scenario| with_safe_settings(options, workload, scenario, seed));
    if options.workload.is_some() {
        return plan_for(default);
    }
    let workloads = shuffled_workloads(options, &mut stream(seed, "workload"))?;
    let Some(plan) = workloads.iter().find_map(|workload| plan_for(*workload).ok()) else { return plan_for(default) };
    let better = workload_for_tears(&plan, &workloads).or_else(|| workload_for_replication(&plan, &workloads));
    let other = better.and_then(|workload| plan_for(workload).ok());
    Ok(other.filter(|other| other.origin.scenario == plan.origin.scenario).unwrap_or(plan))
}

/// `configure` returns the options with a workload, and with settings that suit a scenario.
fn plan_of(
    chosen: Option<Scenario>,
    seed: u64,
    map: &SystemMap,
    configure: impl Fn(&Scenario) -> TestOptions,
) -> Result<Plan, PlanError> {
    let sized = |scenario: &Scenario| -> Result<TestOptions, PlanError> {
        let mut options = configure(scenario);
        options.check()?;
        if options.nodes.is_none() && options.hosts.is_none() {
            let sizes = sizes_of(&options)?;
            options.nodes = Some(random_nodes(&options, &sizes, &mut stream(seed, "nodes")));
        }
        Ok(options)
    };
    if let Some(scenario) = chosen {
        return build(&scenario, &sized(&scenario)?, seed, map).or_else(|error| {
            let options = configure(&scenario);
            let mut counts = vec![size::default_nodes(&sizes_of(&options)?)];
            counts.extend(options.system.abilities().configuration.safe_nodes());
            scenario_choice::with_other_nodes(&options, &counts, |options| build(&scenario, options, seed, map))
                .ok_or(error)
        });
    }
    let options = sized(&TIMED)?;
    // Wrong options must be reported whatever the scenario is.
    let timed = build(&TIMED, &options, seed, map)?;
    let draft = Draft::new(&options, &timed, stream(seed, "weights"))?;
    Ok(scenario_choice::plan_of_seed(&draft, timed, |scenario| build(scenario, &sized(scenario)?, seed, map)))
}

fn build(scenario: &Scenario, options: &TestOptions, seed: u64, map: &SystemMap) -> Result<Plan, PlanError> {
    if !scenario.has_independent_faults() {
        let draft = Draft::new(options, &plan_without_faults(options, seed)?, stream(seed, "weights"))?;
        scenario_choice::check_fit(scenario, options, &draft)?;
    }
    let mut plan = scenario_choice::build(scenario, options, seed, |rng| match scenario.timing {
        Some(timing) => with_schedule::plan(scenario, timing, options, seed, rng),
        None => with_rounds::plan(scenario, options, seed, rng, map),
    })?;
    plan.avoid_excluded_nodes();
    if options.kernel.is_none() && options.environment.emulates_kernel() {
        let kernel = with_cores(random_kernel(&mut stream(seed, "kernel")), &plan);
        plan.change_virtual_time(|time| time.kernel = kernel);
    }
    if options.environment.varies_real_servers() && options.system.abilities().configuration.varies_defaults() {
        plan.faults.disk_behavior = random_disk_behavior(&plan);
    }
    plan.choose_file_system();
    Ok(plan)
}

fn plan_without_faults(options: &TestOptions, seed: u64) -> Result<Plan, PlanError> {
    let without = TestOptions { nemesis: Some(Vec::new()), faults: FaultSettings::default(), ..options.clone() };
    let mut plan = without.plan(seed)?;
    plan.faults.settings.cuts_clients = options.faults.cuts_clients;
    plan.faults.settings.overlap = options.faults.overlap;
    plan.faults.settings.roles_without_files.clone_from(&options.faults.roles_without_files);
    Ok(plan)
}

fn sizes_of(options: &TestOptions) -> Result<Sizes, PlanError> {
    let system = &options.system;
    let workload = options.workload()?.unwrap_or(system.workloads()[0]);
    Ok(system.sizes(workload, &options.settings.complete(system.name(), &system.settings())?))
}

/// Each behavior is missing from most runs, because one may hide the effect of another.
fn random_kernel(rng: &mut Rng) -> KernelBehaviors {
    KernelBehaviors(KernelBehavior::ALL.into_iter().filter(|_| rng.chance(BEHAVIOR_PERCENT)).collect())
}

fn random_disk_behavior(plan: &Plan) -> BTreeSet<DiskBehavior> {
    if !plan.needs_disk() {
        return BTreeSet::new();
    }
    let mut behaviors = plan.system.abilities().configuration.disk_behaviors();
    behaviors.retain(|behavior| {
        let percent = if behavior.is_beyond_ext4() { DISK_MODEL_PERCENT } else { UNSYNCED_FIRST_START_PERCENT };
        let is_chosen = stream(plan.seed, &format!("disk {behavior}")).chance(percent);
        match behavior {
            DiskBehavior::UnsyncedFirstStart => {
                plan.starts_nodes_in_round() || (is_chosen && plan.virtual_time().initial_data.is_empty())
            }
            _ => is_chosen,
        }
    });
    behaviors
}
