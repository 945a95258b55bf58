//! Random plans for real servers in virtual time.

#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

mod configuration;
mod draft;
mod faults;
mod holds;
mod load;
mod maintenance;
mod rounds;
mod shapes;
mod size;

use rashomon_core::{KernelBehavior, KernelBehaviors, Rng};
use rashomon_nemesis::FaultKind;
use rashomon_plan::{Plan, PlanError, TestOptions};

use configuration::{shuffled_workloads, with_safe_settings};
use draft::{Draft, remove_faults};
use faults::{plan_with_faults, widen_gaps};
use holds::{add_holds_at_crashes, add_holds_throughout, with_cores};
use load::Load;
use maintenance::add_maintenance;
use shapes::{Shape, maybe_add_early_crash};
use size::{default_nodes, default_rate, random_nodes, random_rate, random_time_limit_ms};

/// The share of the runs that has each kernel behavior.
const BEHAVIOR_PERCENT: u32 = 40;

pub(super) fn random_plan(options: &TestOptions, seed: u64) -> Result<Plan, PlanError> {
    let plan = if !options.system.abilities().configuration.varies_defaults() {
        options.plan(seed)?
    } else if options.faults.schedule_file.is_some() {
        // A schedule is written for one workload and its settings.
        plan_of(options, seed)?
    } else {
        plan_with_random_configuration(options, seed)?
    };
    Ok(Plan { command: Some(options.command(seed)), ..plan })
}

/// Uses the first random workload that fits the options of the user, or else the default one.
fn plan_with_random_configuration(options: &TestOptions, seed: u64) -> Result<Plan, PlanError> {
    let plan_for = |workload| {
        let configured = with_safe_settings(options, workload, seed);
        configured.check()?;
        plan_of(&configured, seed)
    };
    if let Some(workload) = options.workload()? {
        return plan_for(workload);
    }
    let workloads = shuffled_workloads(options, &mut stream(seed, "workload"))?;
    let random = workloads.into_iter().find_map(|workload| plan_for(workload).ok());
    random.map_or_else(|| plan_for(options.system.workloads()[0]), Ok)
}

/// Chooses all but the workload and the settings.
fn plan_of(options: &TestOptions, seed: u64) -> Result<Plan, PlanError> {
    let system = &options.system;
    let workload = options.workload()?.unwrap_or(system.workloads()[0]);
    let sizes = system.sizes(workload, &options.settings.complete(system.name(), &system.settings())?);
    let are_faults_open = options.nemesis.is_none() && options.faults.is_default();
    let nodes = match options.nodes {
        Some(nodes) => nodes,
        None if are_faults_open => random_nodes(options, &sizes, &mut stream(seed, "nodes")),
        None => default_nodes(&sizes),
    };
    let shape = Shape::random(nodes, &mut stream(seed, "shape")).filter(|_| are_faults_open);
    let load = Load::random(options, workload, &sizes, shape, &mut stream(seed, "load"));
    let mut sized = TestOptions { nodes: Some(nodes), ..options.clone() };
    sized.clients.get_or_insert(load.random_clients(&sizes, nodes, &mut stream(seed, "size")));
    if are_faults_open && options.time_limit_ms.is_none() {
        sized.time_limit_ms = Some(random_time_limit_ms(&sizes, nodes, shape, &mut stream(seed, "time")));
        sized.rate.get_or_insert(random_rate(&sizes, nodes, shape, &mut stream(seed, "rate")));
    }
    sized.rate.get_or_insert(default_rate(&sizes));
    let all = sized.all_faults()?;

    let mut rng = stream(seed, "faults");
    let mut plan = plan_with_faults(&sized, &sizes, &all, seed, &mut rng)?;
    if shape == Some(Shape::Races) && all.contains(&FaultKind::Hold) {
        remove_faults(&mut plan);
    } else if let Some(shape) = shape {
        let mut draft = Draft::new(&plan, &sizes, &all, stream(seed, "shaped faults"));
        shape.add_to(&mut draft);
        draft.replace_schedule(&mut plan)?;
    }
    load.apply(&mut plan, shape);
    if are_faults_open {
        // Slow syncs or holds would leave little of a burst.
        let allows_delays = plan.burst.is_none() || shape == Some(Shape::Races);
        let allows_holds = allows_delays && all.contains(&FaultKind::Hold);
        if allows_holds {
            // The crashes that follow are aimed at commands, and must not be late.
            add_holds_at_crashes(&mut plan, shape, &mut stream(seed, "holds at crashes"));
        }
        let mut draft = Draft::new(&plan, &sizes, &all, stream(seed, "maintenance"));
        // Bursts and races need a cluster that works.
        let allows_outages = plan.burst.is_none() && shape != Some(Shape::Races);
        add_maintenance(&mut draft, allows_outages);
        if allows_outages {
            maybe_add_early_crash(&mut draft);
        }
        draft.extend_schedule(&mut plan)?;
        if allows_delays {
            widen_gaps(&mut plan, &all, &mut rng);
        }
        if allows_holds {
            add_holds_throughout(&mut plan, shape, &mut stream(seed, "holds"));
        }
    }
    plan.kernel =
        options.kernel.clone().unwrap_or_else(|| with_cores(random_kernel(&mut stream(seed, "kernel")), &plan));
    Ok(plan)
}

fn stream(seed: u64, label: &str) -> Rng {
    Rng::stream(seed, &format!("swarm: {label}"))
}

/// Each behavior is missing from most runs, because one may hide the effect of another.
fn random_kernel(rng: &mut Rng) -> KernelBehaviors {
    KernelBehaviors(KernelBehavior::ALL.into_iter().filter(|_| rng.chance(BEHAVIOR_PERCENT)).collect())
}
