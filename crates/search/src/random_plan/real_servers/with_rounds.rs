//! The plan of a scenario that has rounds.

use rashomon_core::Rng;
use rashomon_nemesis::FaultKind;
use rashomon_nemesis::rounds::{Delay, RoundStep};
use rashomon_plan::{PlanError, TestOptions};
use rashomon_system::{ClientSource, Plan};

use super::size::low_rate;
use super::{plan_without_faults, sizes_of, stream};
use crate::map::{SystemMap, Targets};
use crate::scenarios::{Draft, Scenario};

/// Each open request needs a client, and idle ones cost nothing.
const CLIENTS_PER_NODE: usize = 8;
/// Unless they are programs, or must keep working.
const COSTLY_CLIENTS_PER_NODE: usize = 3;
/// A regression test gives each round this many slow failovers, besides its own pauses.
const FAILOVERS_PER_KEPT_ROUND: u64 = 2;
/// In a search, the last rounds are not worth the wait for a cluster that is much slower than it should be.
const FAILOVERS_PER_ROUND: u64 = 1;
/// A round takes about this part of a slow failover.
const ROUNDS_PER_FAILOVER: u64 = 4;
const MAX_ROUNDS: u64 = 2_000;
/// The share of the runs that also aim at functions. Those are many, and would displace the other sites.
const CODE_SITE_PERCENT: u32 = 20;

pub(super) fn plan(
    scenario: &Scenario,
    options: &TestOptions,
    seed: u64,
    rng: Rng,
    map: &SystemMap,
) -> Result<Plan, PlanError> {
    let sizes = sizes_of(options)?;
    let mut plan = plan_without_faults(options, seed)?;
    plan.load.rate = options.rate.unwrap_or(low_rate(&sizes));
    plan.load.clients = options.clients.unwrap_or(default_clients(&plan));
    // A read must be for the key that was just written. With a single lock, most clients would only wait.
    if !plan.workload.has_leases() {
        plan.load.max_keys = Some(if plan.workload.has_transactions() { 2 } else { 1 });
    }
    // A client gives up its session or its watch after a timeout, and some of them should stay open across a failover.
    if !plan.has_stateless_clients() && options.operation_deadline_ms.is_none() && !plan.runs_test_commands() {
        plan.load.operation_deadline_ms = plan.load.operation_deadline_ms.max(sizes.failover_ms());
    }
    let impossible = |problem: &str| PlanError::Impossible(format!("the scenario {}: {problem}", scenario.name));
    if usize::from(plan.load.clients) < plan.layout().client_nodes.len() && !plan.runs_test_commands() {
        return Err(impossible("each node needs a client; increase --clients"));
    }

    let mut draft = Draft::new(options, &plan, rng)?;
    let targets = Targets::new(map, &plan.changed_settings().into_iter().collect());
    let aims_at_code = draft.allows(FaultKind::Hold) && stream(seed, "code sites").chance(CODE_SITE_PERCENT);
    draft.targets = if aims_at_code { targets } else { targets.without_code() };
    // A time limit of the user must be filled.
    let min_rounds =
        options.time_limit_ms.unwrap_or(0).saturating_mul(ROUNDS_PER_FAILOVER) / sizes.failover_ms().max(1);
    (scenario.build)(&mut draft);
    while (1..min_rounds.min(MAX_ROUNDS)).contains(&(draft.rounds.len() as u64)) {
        (scenario.build)(&mut draft);
    }
    let allows_gates = draft.allows(FaultKind::Partition);
    draft.add_to(&mut plan)?;
    if !allows_gates && plan.faults.kinds.contains(&FaultKind::Partition) {
        return Err(impossible("it closes gates, but partitions are not allowed in this run"));
    }
    // Before its first start, there is no server for the load.
    let first_with_server = usize::from(plan.starts_nodes_in_round());
    if let Some(first) = plan.rounds_mut().get_mut(first_with_server)
        && options.rate.is_some()
    {
        first.steps.insert(0, RoundStep::SteadyLoad { on: true });
    }
    for round in plan.rounds() {
        plan.check_round(round).map_err(|problem| impossible(&problem))?;
    }
    plan.load.time_limit_ms = options.time_limit_ms.unwrap_or(time_limit_ms(&plan));
    Ok(plan)
}

fn default_clients(plan: &Plan) -> u16 {
    if plan.runs_test_commands() {
        return plan.load.clients;
    }
    let are_programs = plan.system.info().client_source == ClientSource::Namespace;
    let per_node =
        if plan.has_stateless_clients() && !are_programs { CLIENTS_PER_NODE } else { COSTLY_CLIENTS_PER_NODE };
    u16::try_from(plan.layout().client_nodes.len() * per_node).unwrap_or(plan.load.clients)
}

fn time_limit_ms(plan: &Plan) -> u64 {
    // Clients that keep working would make a long run expensive.
    if !plan.has_stateless_clients() {
        return plan.load.time_limit_ms;
    }
    time_with_failovers_ms(plan, FAILOVERS_PER_ROUND)
}

/// A time in which a correct system completes all rounds of the plan.
pub(in crate::random_plan) fn time_for_rounds_ms(plan: &Plan) -> u64 {
    time_with_failovers_ms(plan, FAILOVERS_PER_KEPT_ROUND)
}

fn time_with_failovers_ms(plan: &Plan, failovers_per_round: u64) -> u64 {
    let failover_ms = plan.default_failover_ms();
    let pauses = plan.rounds().iter().flat_map(|round| &round.steps).map(|step| match step {
        RoundStep::Sleep { time }
        | RoundStep::AwaitEvent { timeout: time, .. }
        | RoundStep::AwaitSuccesses { timeout: Some(time), .. } => match *time {
            Delay::Ms(ms) => ms.into(),
            Delay::FailoverPercent(percent) => failover_ms * u64::from(percent) / 100,
        },
        _ => 0,
    });
    // The last round may have to prove a stall.
    let proof_ms = plan.system.info().ready_deadline.as_millis() as u64;
    pauses.sum::<u64>() + plan.rounds().len() as u64 * failovers_per_round * failover_ms + proof_ms
}
