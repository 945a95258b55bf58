//! Guards: what a run must have done before it can be called valid.

use rashomon_core::{NodeEventKind, NodeId, Time, list_nodes};
use rashomon_history::{Operation, Outcome, shortened};
use rashomon_nemesis::FaultKind;
use rashomon_verdict::Guard;
use rashomon_verdict::statistics::{FaultInterval, fault_intervals};

use super::client_guards::{
    a_write_succeeded, every_type_succeeded, no_client_errors, valid_responses, writes_succeeded_everywhere,
};
use super::missed_files::power_reached_data;
use super::outages::responded_between_faults;
use super::scripted_writes::writes_came_in_time;
use crate::{Divergence, Environment, FinishedRun, Hosts, Plan};

/// The share of all requests that must succeed, in percent: a cluster that is down for most of the run shows nothing.
const MIN_ACKNOWLEDGED_PERCENT: u64 = 5;
/// The minimum number of operations that must succeed, whatever the rate.
pub(super) const MIN_ACKNOWLEDGED: u64 = 50;
/// If a system accepts small runs, it is enough that one of this many planned requests succeeds.
const SMALL_RUN_PART: u64 = 10;
/// The minimum number of operations that must succeed during faults: fewer say nothing about the effect of a fault.
const MIN_DURING_FAULTS: usize = 10;
pub(super) const MAX_CALL_CHARS: usize = 80;
const MAX_ERROR_CHARS: usize = 200;

/// All guards of a run, in the order of the report.
pub(super) fn guards(run: &FinishedRun) -> Vec<Guard> {
    let plan = &run.plan;
    let operations = run.sample();
    if plan.environment == Environment::Simulation {
        // The other guards apply to all runs of a swarm together. The checks of the run cover its recovery.
        let acknowledged = operations.iter().filter(|operation| matches!(operation.outcome, Outcome::Ok(_))).count();
        return vec![coverage(guard(
            "some operations succeeded",
            acknowledged > 0,
            format!("{acknowledged} succeeded"),
        ))];
    }
    if !plan.sends_requests() {
        return vec![not_interrupted(run), coverage(guard("clients sent requests", false, "the rate is 0"))];
    }
    let faults = &fault_intervals(&run.history);
    let mut guards = vec![not_interrupted(run)];
    // It comes early, because it may be the reason why others fail.
    guards.extend(no_client_errors(operations));
    guards.extend_from_slice(&run.programs.guards);
    if !plan.runs_test_commands() {
        guards.push(coverage(enough_acknowledged(run)));
    }
    // A random plan has many kinds of faults and little time for each. A swarm checks that each kind took effect in some run.
    let is_random =
        plan.environment == Environment::VirtualTime && plan.system.abilities().configuration.varies_defaults();
    let has_failed = |kind| faults.iter().any(|fault| fault.known_kind() == Some(kind) && fault.failed.is_some());
    // It comes first, because it may be the reason why no power loss took effect.
    guards.extend(power_reached_data(run, faults));
    let needs_all_kinds = !is_random && run.stopped_at.is_none();
    for kind in plan.nemesis.iter().filter(|kind| needs_all_kinds || has_failed(**kind)) {
        guards.extend(took_effect(plan, *kind, faults));
    }
    if is_random {
        let must_count =
            |kind| faults.iter().any(|fault| fault.known_kind() == Some(kind) && needs_own_guard(run, fault));
        for kind in plan.nemesis.iter().filter(|kind| must_count(**kind) && !has_failed(**kind)) {
            guards.extend(took_effect(plan, *kind, faults).map(coverage));
        }
    }
    if is_random && !plan.nemesis.is_empty() {
        let confirmed = faults.iter().filter(|fault| fault.took_effect()).count();
        let planned = plan.schedule.entries.len();
        let detail = if faults.is_empty() {
            format!("0 of {planned}: none was injected")
        } else {
            format!("{confirmed} of {planned}")
        };
        guards.push(coverage(guard("a fault took effect", confirmed > 0, detail)));
    }
    // Without any such fault, a guard above has failed. The only fault of a regression test may be too short to meet a request.
    if plan.script.is_none() && plan.kept_failure.is_none() && faults.iter().any(FaultInterval::took_effect) {
        guards.push(coverage(requests_during_faults(run, faults)));
    }
    if plan.runs_test_commands() {
        // The others are about single requests.
        guards.extend(a_driver_met_faults(run, faults).map(coverage));
        guards.push(no_unexpected_exits(run));
        guards.extend(responded_after_disk_faults(run));
        guards.push(recovered(run));
        return guards;
    }
    guards.push(coverage(every_type_succeeded(operations, plan.system.info().optional_calls)));
    guards.push(coverage(writes_succeeded_everywhere(operations)));
    guards.push(valid_responses(operations));
    if plan.script.is_none() {
        guards.extend(a_write_succeeded(operations).map(coverage));
    }
    guards.extend(writes_came_in_time(run, faults).map(coverage));
    guards.push(no_unexpected_exits(run));
    guards.extend(responded_after_disk_faults(run));
    // A long run only keeps a sample of its operations. A shrunk run only has the requests that lead to its failure.
    if run.streamed.is_none() && plan.script.is_none() {
        guards.extend(responded_between_faults(operations, faults, plan.system.info().ready_deadline));
    }
    guards.push(recovered(run));
    guards.extend(damaged_nodes_recovered(run).map(coverage));
    if let Some(Divergence::Possible(reason)) = &run.final_state.divergence {
        guards.push(guard("the replicas agree", false, reason));
    }
    guards.push(final_reads_succeeded(run));
    guards
}

/// If test commands only succeed on the healed cluster, the faults may have had no data to act on.
fn a_driver_met_faults(run: &FinishedRun, faults: &[FaultInterval]) -> Option<Guard> {
    let period = run.clients_started_at..faults.iter().map(|fault| fault.ended_by(Time::MAX)).max()?;
    let started = Vec::from_iter(run.operations().iter().filter(|operation| period.contains(&operation.invoked)));
    let succeeded = started.iter().filter(|operation| matches!(operation.outcome, Outcome::Ok(_))).count();
    let detail = format!("{succeeded} of {}", started.len());
    Some(guard("a command that began before the end of the faults succeeded", succeeded > 0, detail))
}

/// Whether a fault of another kind does not make up for this one: the user has chosen it, or it has only halted idle nodes.
fn needs_own_guard(run: &FinishedRun, fault: &FaultInterval) -> bool {
    let is_chosen = run.plan.faults.schedule_file.is_some() && fault.has_halted_nodes();
    let halts = fault.has_halted_nodes() || matches!(fault.known_kind(), Some(FaultKind::Stop | FaultKind::Wipe));
    let is_idle = |name: &String| run.idle_nodes.iter().any(|node| node.to_string() == *name);
    let targets = &fault.targets.nodes;
    is_chosen || (halts && !targets.is_empty() && targets.iter().all(is_idle))
}

pub(super) fn guard(name: &str, held: bool, detail: impl Into<String>) -> Guard {
    Guard { name: name.into(), held, detail: detail.into(), is_coverage: false }
}

pub(super) fn coverage(guard: Guard) -> Guard {
    Guard { is_coverage: true, ..guard }
}

fn not_interrupted(run: &FinishedRun) -> Guard {
    let detail = match &run.harness_error {
        Some(failure) => failure,
        None if run.is_interrupted => "it was stopped early",
        None => "it ran to its end",
    };
    guard("the run was not interrupted", !run.is_interrupted && run.harness_error.is_none(), detail)
}

/// The number of successful operations that a run waits for.
#[must_use]
pub fn min_successes(plan: &Plan) -> u64 {
    needed_successes(plan, plan.system.abilities().configuration.accepts_small_runs())
}

fn needed_successes(plan: &Plan, may_be_small: bool) -> u64 {
    if !plan.sends_requests() || plan.runs_test_commands() {
        return 0;
    }
    if let Some(script) = &plan.script {
        return u64::from(!script.operations.is_empty());
    }
    let requests = plan.planned_requests();
    let may_be_small = plan.rate > 0 && may_be_small;
    let min =
        if may_be_small { requests.div_ceil(SMALL_RUN_PART).clamp(1, MIN_ACKNOWLEDGED) } else { MIN_ACKNOWLEDGED };
    (requests * MIN_ACKNOWLEDGED_PERCENT / 100).max(min)
}

fn enough_acknowledged(run: &FinishedRun) -> Guard {
    let min = needed_successes(&run.plan, run.plan.may_be_small());
    let is_acknowledged = |operation: &&Operation| !operation.is_final && matches!(operation.outcome, Outcome::Ok(_));
    let acknowledged = match &run.streamed {
        Some(streamed) => streamed.statistics.operations.ok.saturating_sub(run.final_reads.0),
        None => run.operations().iter().filter(is_acknowledged).count() as u64,
    };
    guard(
        "enough operations succeeded",
        acknowledged >= min,
        format!("{acknowledged} succeeded, at least {min} needed"),
    )
}

/// A fault may have nothing to act on, such as a partition of a link that is not in use. It does not count, but it is no failure
/// as long as others do.
fn took_effect(plan: &Plan, kind: FaultKind, faults: &[FaultInterval]) -> Option<Guard> {
    let of_kind: Vec<&FaultInterval> = faults.iter().filter(|fault| fault.known_kind() == Some(kind)).collect();
    let confirmed = of_kind.iter().filter(|fault| fault.took_effect()).count();
    let every = format!("every {kind} took effect");
    let counts = format!("{confirmed} of {}", of_kind.len());
    if let Some((fault, reason)) = of_kind.iter().find_map(|fault| Some((fault.name(), fault.failed.as_ref()?))) {
        return Some(guard(&every, false, format!("{counts}; {fault}: {reason}")));
    }
    let event =
        plan.schedule.entries.iter().find_map(|entry| entry.when.as_ref().filter(|_| entry.fault.kind() == kind));
    if let Some(trigger) = event.filter(|_| of_kind.is_empty()) {
        return Some(guard(&every, false, format!("{counts}: the event {} never happened", trigger.event)));
    }
    if confirmed == of_kind.len() {
        return Some(guard(&every, confirmed > 0, counts));
    }
    let name = format!("a {kind} took effect");
    Some(match plan.hosts {
        _ if confirmed > 0 => guard(&name, true, counts),
        Some(Hosts { driver: Some(_), .. }) => guard(
            &name,
            false,
            format!("{counts}: no client noticed one; check that the driver names the nodes in the order of --hosts"),
        ),
        Some(_) => guard(&name, false, format!("{counts}: no client noticed one; check --{kind}-command")),
        None if kind != FaultKind::Partition => {
            guard(&name, false, format!("{counts}; {}: {}", of_kind[0].name(), of_kind[0].end_detail))
        }
        // Nodes need not talk to each other. The verdict lists partitions as not tested.
        None if faults.iter().any(FaultInterval::took_effect) || !plan.system.info().nodes_need_peers => return None,
        None => guard(
            &name,
            false,
            format!("{counts}: no packet of a server was dropped, the separated nodes never talked to each other"),
        ),
    })
}

fn requests_during_faults(run: &FinishedRun, faults: &[FaultInterval]) -> Guard {
    let plan = &run.plan;
    let during_fault = |operation: &Operation| {
        let completed = operation.completed.unwrap_or(operation.invoked);
        faults.iter().any(|fault| {
            let end = fault.ended.unwrap_or(Time(u64::MAX));
            fault.took_effect() && fault.started_at <= completed && operation.invoked <= end
        })
    };
    let count =
        |(ok, all), operation: &Operation| (ok + usize::from(matches!(operation.outcome, Outcome::Ok(_))), all + 1);
    let (succeeded, during) = match &run.streamed {
        Some(streamed) => streamed.during_faults,
        None => run.operations().iter().filter(|operation| during_fault(operation)).fold((0, 0), count),
    };
    if plan.may_be_small() && succeeded < MIN_DURING_FAULTS {
        // The only fault of such a run may keep its few clients waiting.
        let detail = format!("{during} operations were in progress, {succeeded} succeeded");
        return guard("clients sent requests during faults", during > 0, detail);
    }
    let all = Vec::from_iter(NodeId::all(plan.layout().servers));
    let tiers = plan.system.abilities().configuration.tiers(plan);
    let hits_all = |fault: &FaultInterval| tiers.iter().chain([&all]).any(|tier| takes_out(fault, tier, &all));
    // What a power loss has done shows afterwards.
    let is_power = |fault: &FaultInterval| fault.known_kind() == Some(FaultKind::Power);
    let mut confirmed = faults.iter().filter(|fault| fault.took_effect());
    if plan.layout().servers == 1 || confirmed.all(|fault| hits_all(fault) || is_power(fault)) {
        // No other server may be able to respond, so it is enough that clients sent requests.
        let detail = format!("{during} operations were in progress, at least {MIN_DURING_FAULTS} needed");
        let is_met = during >= MIN_DURING_FAULTS;
        let advice = if is_met { "" } else { "; use longer faults, or a higher --rate" };
        return guard("clients sent requests during faults", is_met, detail + advice);
    }
    let detail = format!("{succeeded} succeeded, at least {MIN_DURING_FAULTS} needed");
    guard("operations succeeded during faults", succeeded >= MIN_DURING_FAULTS, detail)
}

/// Whether a fault hits every node of a tier, or cuts them off from all other nodes.
fn takes_out(fault: &FaultInterval, tier: &[NodeId], all: &[NodeId]) -> bool {
    let has = |names: &[String], node: &NodeId| names.contains(&node.to_string());
    let is_cut_off = |node: &NodeId| {
        let dropped = fault.targets.drops.get(&node.to_string());
        dropped.is_some_and(|dropped| all.iter().all(|other| tier.contains(other) || has(dropped, other)))
    };
    match fault.known_kind() {
        Some(FaultKind::Packet) => false,
        Some(FaultKind::Partition) => tier.len() < all.len() && tier.iter().all(is_cut_off),
        _ => tier.iter().all(|node| has(&fault.targets.nodes, node)),
    }
}

fn no_unexpected_exits(run: &FinishedRun) -> Guard {
    let of_kind = |kind: NodeEventKind| run.exits_and_restarts.iter().filter(move |event| event.kind == kind);
    let mut exits = run.unexpected_exits.clone();
    exits.extend(of_kind(NodeEventKind::UnclearExit).map(ToString::to_string));
    let detail = match of_kind(NodeEventKind::ExcusedExit).next() {
        _ if !exits.is_empty() => exits.join("; "),
        Some(_) => "all exits were excused".into(),
        None => "all kept running".into(),
    };
    guard("no server ended by itself", exits.is_empty(), detail)
}

/// A hang is no violation, because a server may stop its work by design. But only our restart has ended it.
fn responded_after_disk_faults(run: &FinishedRun) -> Option<Guard> {
    const NAME: &str = "the servers responded after disk faults";
    let first = |kind: NodeEventKind| run.exits_and_restarts.iter().find(|event| event.kind == kind);
    if let Some(hang) = first(NodeEventKind::RestartAfterHang) {
        return Some(guard(NAME, false, hang.to_string()));
    }
    // Like a fault without effect, it is no failure if another fault has shown how the servers react.
    let has_other_result = first(NodeEventKind::ForcedRestart).or(first(NodeEventKind::ExcusedExit)).is_some();
    let unclear = first(NodeEventKind::UnclearRestart).filter(|_| !has_other_result)?;
    Some(coverage(guard(NAME, false, unclear.to_string())))
}

/// A node may refuse to work with a damaged file. But then nothing is known about its data.
fn damaged_nodes_recovered(run: &FinishedRun) -> Option<Guard> {
    let retired = Vec::from_iter(run.damaged_nodes.iter().filter(|it| it.is_retired).map(|it| it.node));
    (!retired.is_empty()).then(|| {
        let detail = format!("the final reads left out {}", list_nodes(&retired));
        guard("the nodes with damaged files recovered", false, detail)
    })
}

fn recovered(run: &FinishedRun) -> Guard {
    let detail = match run.recovered_after_ms {
        Some(ms) if run.plan.runs_test_commands() => format!("it worked {ms} ms after the workload ended"),
        Some(ms) if run.plan.script.is_some() => format!("it served reads {ms} ms after the workload ended"),
        Some(ms) => format!("it accepted a write and returned it {ms} ms after the workload ended"),
        None => run.recovery_error.clone().unwrap_or_else(|| "the run ended before".into()),
    };
    guard("the cluster recovered", run.recovered_after_ms.is_some(), detail)
}

fn final_reads_succeeded(run: &FinishedRun) -> Guard {
    let (succeeded, wanted) = run.final_reads;
    let stuck = if succeeded < wanted { stuck_read(run.operations()) } else { None };
    let detail = format!("{succeeded} of {wanted}{}", stuck.unwrap_or_default());
    guard("all final reads succeeded", succeeded == wanted && (wanted > 0 || run.plan.script.is_some()), detail)
}

/// Names the last final read that never succeeded at its node, and its error.
fn stuck_read(operations: &[Operation]) -> Option<String> {
    let reads = || operations.iter().rev().filter(|operation| operation.is_final);
    reads().find_map(|read| {
        let (Outcome::Fail(error) | Outcome::Info(error)) = &read.outcome else { return None };
        let mut attempts = reads().filter(|other| other.node == read.node && other.call == read.call);
        let call = shortened(&read.call, MAX_CALL_CHARS);
        let node = read.node.as_deref()?;
        (!attempts.any(|attempt| matches!(attempt.outcome, Outcome::Ok(_)))).then(|| {
            format!("; `{call}` always failed on {node}, last with: {}", shortened(error.trim(), MAX_ERROR_CHARS))
        })
    })
}
