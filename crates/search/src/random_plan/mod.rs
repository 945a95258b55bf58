//! Plans of simulated runs: what the user did not choose is chosen at random.

#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

mod consensus;
mod faults;
mod hardware;
mod load;
mod real_servers;
mod tuning;
mod variation;

use std::path::Path;

use rashomon_core::Rng;
use rashomon_nemesis::{FaultKind, Schedule, ScheduleOptions};
use rashomon_plan::{
    ConsensusSettings, Environment, NetworkOptions, PLAN_VERSION, Plan, PlanError, RandomContext, Simulation,
    TestOptions, quote,
};

use crate::scenarios::Scenario;
use consensus::random_consensus;
use faults::{last_partition, random_aim, random_kinds, random_times, random_triggers};
use hardware::{
    promptly_written, random_batch, random_clients_network, random_disk, random_network, timely, with_late_messages,
};
use load::{Size, random_clients, random_deadline, random_traffic};
use tuning::random_tuning;
pub(crate) use variation::{variation, with_load_of};

/// Chooses the plan of a seed. The same seed and options give the same plan. An option that the user sets changes only the
/// random values that conflict with it.
///
/// All parameters vary between runs. Each run has a random subset of the kinds of faults, because a kind that is always
/// present can hide bugs (Groce et al., *Swarm Testing*, ISSTA 2012). All times follow the election
/// timeout of the run, so that faults, delays and syncs are both shorter and longer than it.
///
/// # Errors
/// The options conflict.
pub fn random_plan(options: &TestOptions, seed: u64) -> Result<Plan, PlanError> {
    options.check()?;
    if let Some(test) = &options.regression_test {
        let clock_start = options.clock_start.or(test.plan.clock_start);
        let varied = variation(test, test.variation_kind(seed), seed);
        return Ok(Plan { command: Some(options.command(seed)), clock_start, ..varied });
    }
    match options.environment {
        Environment::Simulation => simulation_plan(options, seed),
        Environment::VirtualTime | Environment::Sandbox | Environment::Hosts => {
            let scenario = options.scenario.as_deref().map(Scenario::named).transpose()?;
            real_servers::random_plan(options, scenario, seed)
        }
    }
}

/// Like [`random_plan`], with a scenario of the caller. The command line does not know it, so the command of the plan replays the
/// `folder` in which the caller saves the run.
///
/// # Errors
/// The options conflict with each other or with the scenario.
pub fn scenario_plan(options: &TestOptions, scenario: Scenario, seed: u64, folder: &Path) -> Result<Plan, PlanError> {
    let options = TestOptions { scenario: Some(scenario.name.into()), ..options.clone() };
    options.check()?;
    let plan = real_servers::random_plan(&options, Some(scenario), seed)?;
    Ok(Plan { command: Some(replay_command(folder)), ..plan })
}

/// The command for a plan that no options can create.
pub(crate) fn replay_command(folder: &Path) -> String {
    format!("rashomon replay {}", quote(&folder.to_string_lossy()))
}

fn simulation_plan(options: &TestOptions, seed: u64) -> Result<Plan, PlanError> {
    let system = &options.system;
    let Some(simulator) = system.simulator() else {
        return Err(PlanError::Impossible(format!("{} can't be simulated", system.name())));
    };
    let stream = |label: &str| Rng::stream(seed, &format!("swarm: {label}"));
    let workload = options.workload()?.unwrap_or(stream("workload").pick(system.workloads()));
    let size = Size::random(options, simulator.time_limit_divisor(), &mut stream("size"));
    let consensus = random_consensus(&mut stream("raft"));
    let settings = simulator.random_settings(&RandomContext {
        seed,
        chosen: &options.settings,
        nodes: options.nodes,
        snapshot_entries: size.snapshot_entries,
        consensus: &consensus,
    });
    let settings = settings.complete(system.name(), &system.settings())?;
    let size = Size { nodes: options.nodes.unwrap_or(simulator.nodes(size.nodes, &settings)), ..size };
    let min_nodes = system.sizes(workload, &settings).min_nodes;
    if size.nodes < min_nodes {
        let name = system.name();
        let nodes = size.nodes;
        return Err(PlanError::Impossible(format!("--nodes is {nodes}: {name} needs at least {min_nodes} here")));
    }
    let limits = simulator.limits(&options.settings, &settings);
    let leader_leases = limits.leader_leases.unwrap_or(stream("lease").chance(40));
    // A lease relies on members that ignore candidates as long as they hear a leader.
    let consensus = ConsensusSettings { check_quorum: consensus.check_quorum || leader_leases, ..consensus };
    let nemesis = random_kinds(options, workload, size.nodes, &limits, &mut stream("kinds"));
    let fault_options = random_times(&size, nemesis.clone(), &consensus, leader_leases, &limits, &mut stream("times"));
    let traffic = random_traffic(&size, &consensus, &mut stream("traffic"));
    let clients =
        options.clients.unwrap_or_else(|| random_clients(&size, &consensus, &traffic, &mut stream("slow clients")));
    let fault_options =
        options.faults.apply(ScheduleOptions { clients, ..random_aim(fault_options, &mut stream("aim")) });
    let mut world = stream("world");
    let sent_passes_cut = stream("cuts").chance(50);
    let wake_us = (stream("wake").pick(&[0, 1, 3]) * consensus.election_min_us) as u32;
    let network = NetworkOptions { sent_passes_cut, wake_us, ..random_network(&consensus, &mut world) };
    let network = with_late_messages(network, &mut stream("late messages"));
    let network = if limits.timely_messages { timely(network) } else { network };
    let network = random_clients_network(network, &consensus, &mut stream("clients' network"));
    let network = if limits.timely_requests { promptly_written(network) } else { network };
    let disk = random_disk(&consensus, &mut world);
    let mut schedule = Schedule::random(&fault_options, seed)?;
    let worst_majority = stream("worst majority").chance(50) && limits.worst_majority;
    if worst_majority && nemesis.contains(&FaultKind::Partition) && size.nodes >= 3 {
        let last = last_partition(&size, &consensus, &mut stream("last partition"));
        schedule.entries.push(last);
        schedule.entries.sort_by_key(|entry| entry.at_ms);
    }
    let deadline_ms =
        random_deadline(&network, &disk, simulator.entries_per_operation(workload), &mut stream("deadline"));
    let tuning = random_tuning(simulator, &mut stream("tuning"));
    let triggers = random_triggers(options, &size, &nemesis, &consensus, &mut stream("triggers"));
    let batch_us = random_batch(&network, &mut stream("batches"));
    Ok(Plan {
        plan_version: PLAN_VERSION,
        rashomon_version: env!("CARGO_PKG_VERSION").into(),
        system: system.clone(),
        settings,
        programs: Default::default(),
        bug: options.bug.clone(),
        workload,
        consistency: options.consistency.map(|level| level.to_string()),
        environment: Environment::Simulation,
        hosts: None,
        nodes: size.nodes,
        clients,
        rate: size.rate,
        time_limit_ms: size.time_limit_ms,
        operation_deadline_ms: options.operation_deadline_ms.unwrap_or(deadline_ms),
        seed,
        nemesis,
        faults: options.faults.clone(),
        schedule,
        rounds: Vec::new(),
        scenario: None,
        script: None,
        simulation: Some(Simulation { network, disk, consensus, traffic, worst_majority, tuning, triggers, batch_us }),
        kernel: rashomon_core::KernelBehaviors::default(),
        clock_start: None,
        spin_loops: Vec::new(),
        max_keys: None,
        max_calls_per_key: None,
        burst: None,
        lockstep: false,
        read_timeout_ms: None,
        long_run: options.long_run,
        is_shrunk: false,
        kept_failure: None,
        kept_test: None,
        command: Some(options.command(seed)),
    })
}
