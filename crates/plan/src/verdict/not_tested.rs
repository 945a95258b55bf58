//! What a run did not test. A pass says nothing about it.

use std::collections::BTreeSet;

use rashomon_core::{NodeEventKind, NodeId, list_nodes};
use rashomon_history::{Call, Operation, Outcome};
use rashomon_nemesis::FaultKind;
use rashomon_verdict::GapScope::{AllRuns, AnyRun, MissingFault, RunsWith, ThisRun};
use rashomon_verdict::describe::counted;
use rashomon_verdict::statistics::{FaultInterval, fault_intervals};
use rashomon_verdict::{Gap, OutcomeKind};
use rashomon_workloads::WorkloadRef;

use super::client_guards::{nodes_that_stopped_writing, nodes_without_writes, types_without_success};
use super::guards::MIN_ACKNOWLEDGED;
use super::missed_files::files_out_of_reach;
use crate::{DamagedNode, Environment, FinalState, FinishedRun};

impl FinishedRun {
    /// What the run did not test, the most specific first.
    #[must_use]
    pub fn gaps(&self) -> Vec<Gap> {
        if self.plan.environment == Environment::Simulation {
            let text = "the history, because the simulation stops at a violation inside of a server";
            return Vec::from_iter(self.violated_at.map(|_| Gap::named(AnyRun, Gap::UNCHECKED_HISTORY, text)));
        }
        let faults = fault_intervals(&self.history);
        [
            self.programs.gaps.clone(),
            files_out_of_reach(self),
            of_faults(self, &faults),
            Vec::from_iter(no_work_after_faults(self, &faults)),
            Vec::from_iter(few_operations(self)),
            for_this_workload(self, of_calls(self)),
            of_clients(self),
            for_this_workload(self, Vec::from_iter(unknown_dequeues(self))),
            of_nodes(self),
            of_final_state(&self.final_state),
            missing_faults(self, &faults),
        ]
        .concat()
    }

    /// With `--simulate`: what the system can do but this run did not, such as `call delete`, `cas with info` or `workload set`.
    #[must_use]
    pub fn never_observed(&self) -> Vec<String> {
        if self.plan.environment == Environment::VirtualTime {
            return unused_choices(self);
        }
        let simulator = self.plan.system.simulator().filter(|_| self.plan.environment == Environment::Simulation);
        let Some(simulator) = simulator else { return Vec::new() };
        let mut occurred = BTreeSet::new();
        for operation in self.operations() {
            occurred.insert((operation.call.f(), OutcomeKind::from(&operation.outcome)));
        }
        let mut missing = Vec::new();
        for call in simulator.calls() {
            if occurred.iter().all(|(other, _)| *other != call) {
                missing.push(format!("call {call}"));
            }
            for outcome in [OutcomeKind::Ok, OutcomeKind::Fail, OutcomeKind::Info] {
                if !occurred.contains(&(call, outcome)) {
                    missing.push(format!("{call} with {}", outcome.as_str()));
                }
            }
        }
        let errors = simulator.errors().into_iter().filter(|error| !self.error_codes.contains(*error));
        missing.extend(errors.map(|error| format!("error {error}")));
        missing
    }
}

/// The safe workloads and values that the run did not have, and the maintenance that never succeeded in it.
fn unused_choices(run: &FinishedRun) -> Vec<String> {
    let plan = &run.plan;
    let mut unused = Vec::from_iter(other_workloads(run).map(|workload| format!("workload {workload}")));
    for setting in plan.system.settings() {
        let values = setting.safe.iter().filter(|value| plan.settings.get(&setting.name) != Some(value));
        unused.extend(values.map(|value| format!("{}={value}", setting.name)));
    }
    let faults = fault_intervals(&run.history);
    for name in plan.maintenance().into_keys() {
        if !faults.iter().any(|fault| fault.took_effect() && fault.custom_name() == Some(&name)) {
            unused.push(format!("a successful {name}"));
        }
    }
    unused
}

fn other_workloads(run: &FinishedRun) -> impl Iterator<Item = WorkloadRef> {
    let safe = run.plan.system.abilities().configuration.safe_workloads(&run.plan.settings);
    safe.into_iter().filter(|workload| *workload != run.plan.workload)
}

/// A run with another workload does not close these gaps, so a series that may have several lists them in any case.
fn for_this_workload(run: &FinishedRun, mut gaps: Vec<Gap>) -> Vec<Gap> {
    if run.plan.environment == Environment::VirtualTime && other_workloads(run).next().is_some() {
        gaps.iter_mut().filter(|gap| gap.scope == AllRuns).for_each(|gap| gap.scope = AnyRun);
    }
    gaps
}

fn of_faults(run: &FinishedRun, faults: &[FaultInterval]) -> Vec<Gap> {
    let mut gaps = Vec::new();
    for kind in &run.plan.nemesis {
        let of_kind: Vec<&FaultInterval> = faults.iter().filter(|fault| fault.known_kind() == Some(*kind)).collect();
        // A series counts the faults without an effect itself.
        gaps.extend(without_effect(run, *kind, &of_kind).map(|text| Gap::new(ThisRun, text)));
        gaps.extend(missing_variants(run, *kind, &of_kind).map(|text| Gap::new(ThisRun, text)));
        let took_effect = of_kind.iter().any(|fault| fault.took_effect());
        let scope = if took_effect { RunsWith(kind.name().into()) } else { ThisRun };
        gaps.extend(spared_nodes(run, *kind, &of_kind).into_iter().map(|text| Gap::new(scope.clone(), text)));
    }
    gaps
}

/// The user has chosen an early end, or the cluster came back only after the clients had given up.
fn no_work_after_faults(run: &FinishedRun, faults: &[FaultInterval]) -> Option<Gap> {
    if run.streamed.is_some() || run.plan.script.is_some() {
        return None;
    }
    let ended_at = faults.iter().filter_map(|fault| fault.ended).max()?;
    // The recovery and the final reads have clients of their own.
    let is_of_workload = |operation: &Operation| {
        let client = usize::try_from(operation.process.0).ok().and_then(|process| run.clients.get(process));
        client.is_some_and(|client| *client < run.plan.clients.into())
    };
    let mut later = run.operations().iter().filter(|operation| operation.invoked > ended_at);
    let has_worked = later.any(|operation| matches!(operation.outcome, Outcome::Ok(_)) && is_of_workload(operation));
    (!has_worked).then(|| Gap::new(AllRuns, "the workload after the last fault: no client completed a request then"))
}

/// For other systems, a guard fails instead.
fn few_operations(run: &FinishedRun) -> Option<Gap> {
    if run.streamed.is_some() || !run.plan.may_be_small() || run.plan.runs_test_commands() {
        return None;
    }
    let has_succeeded = |operation: &&Operation| !operation.is_final && matches!(operation.outcome, Outcome::Ok(_));
    let succeeded = run.operations().iter().filter(has_succeeded).count() as u64;
    let text = format!("bugs that need many operations: only {succeeded} succeeded; increase --rate or --time-limit");
    (1..MIN_ACKNOWLEDGED).contains(&succeeded).then(|| Gap::new(ThisRun, text))
}

fn of_calls(run: &FinishedRun) -> Vec<Gap> {
    let plan = &run.plan;
    let operations = run.sample();
    let mut gaps = Vec::new();
    let unsuccessful = types_without_success(operations, plan.system.info().optional_calls);
    for calls in unsuccessful.into_iter().filter(|calls| !calls.is_suspicious) {
        gaps.push(Gap::named(AllRuns, &calls.name, calls.description));
    }
    let unsupported = plan.system.info().unsupported_calls;
    for f in plan.workload.optional_calls().iter().filter(|f| unsupported.contains(f)) {
        gaps.push(Gap::new(AllRuns, format!("calls of {f}: the client does not support them")));
    }
    if plan.has_invariants() && plan.workload.checks(&plan.guarantees()).is_empty() {
        let acknowledged = operations.iter().filter(|it| it.call.is_write() && it.outcome.returned().is_some());
        let writes = counted(acknowledged.count(), "acknowledged write");
        let text = format!("the loss of any of {writes}, unless an invariant notices it: the workload has no model");
        gaps.push(Gap::named(AllRuns, "no model", text));
    }
    if let Some(rules) = plan.system.abilities().rules {
        gaps.extend(rules.gaps(plan, run.operations()));
    }
    gaps
}

fn of_clients(run: &FinishedRun) -> Vec<Gap> {
    let plan = &run.plan;
    let operations = run.sample();
    let rejecting = nodes_without_writes(operations).into_iter().filter(|calls| !calls.is_suspicious);
    let mut gaps = Vec::from_iter(rejecting.map(|calls| Gap::named(AllRuns, &calls.name, calls.description)));
    if !plan.workload.has_leases() && run.streamed.is_none() {
        let stopped = nodes_that_stopped_writing(operations);
        gaps.extend(stopped.into_iter().map(|text| Gap::named(AllRuns, "nodes that stopped writing", text)));
    }
    if plan.system.info().has_custom_clients && !run.bypassed_nodes.is_empty() {
        let nodes = run.bypassed_nodes.join(", ");
        let text =
            format!("clients of {nodes} used other nodes while theirs was down, and did not name them in \"node\"");
        gaps.push(Gap::named(AnyRun, "bypassed nodes", text));
    }
    gaps
}

/// Each of them may have taken a value, so it can hide the loss of one.
fn unknown_dequeues(run: &FinishedRun) -> Option<Gap> {
    let mut dequeues = run.sample().iter().filter(|operation| matches!(operation.call, Call::Dequeue { .. }));
    let has_unknown = dequeues.any(|operation| matches!(operation.outcome, Outcome::Info(_)));
    // It has no count, because a long run only keeps a sample of its operations.
    let text = "the loss of values that dequeues with an unknown outcome may have taken";
    has_unknown.then(|| Gap::named(AllRuns, "unknown dequeues", text))
}

fn of_nodes(run: &FinishedRun) -> Vec<Gap> {
    let mut gaps = Vec::new();
    if !run.ignored_options.is_empty() {
        let text = format!("socket options that have no effect in virtual time: {}", run.ignored_options.join(", "));
        gaps.push(Gap::named(AnyRun, "ignored socket options", text));
    }
    if !run.unreadable_code.is_empty() {
        let text = format!("holds and coverage in some machine code: {}", run.unreadable_code.join("; "));
        gaps.push(Gap::named(AnyRun, "unreadable code", text));
    }
    if !run.failed_helpers.is_empty() {
        let helpers = run.failed_helpers.join(", ");
        let text =
            format!("why helper processes exited with an error while their node was starting or running: {helpers}");
        gaps.push(Gap::named(AnyRun, "failed helpers", text));
    }
    // The summary of a series only shows exits and restarts through these gaps.
    for (kind, text) in [
        (NodeEventKind::ExcusedExit, "whether the excused exits also had other causes"),
        (NodeEventKind::ForcedRestart, "whether servers recover from disk faults without a restart"),
        (NodeEventKind::UnclearRestart, "why a server did not respond at the end of a disk fault"),
    ] {
        if run.exits_and_restarts.iter().any(|event| event.kind == kind) {
            gaps.push(Gap::new(AnyRun, text));
        }
    }
    for DamagedNode { node, refusals, is_retired } in &run.damaged_nodes {
        let gap = if *is_retired { "the final reads at" } else { "logged errors of" };
        let reaction = match refusals {
            _ if *is_retired => "it did not recover".into(),
            0 => "it kept running".into(),
            _ => format!("it refused to run {}, and got the file back", counted(*refusals, "time")),
        };
        gaps.push(Gap::named(AnyRun, gap, format!("{gap} {node} after one of its files was damaged: {reaction}")));
    }
    if run.is_untraced {
        let text = "crashes below the first process of a node can't be noticed: the processes were not traced";
        gaps.push(Gap::new(AnyRun, text));
    }
    gaps
}

fn of_final_state(state: &FinalState) -> Vec<Gap> {
    let mut gaps = Vec::new();
    if !state.rejecting_followers.is_empty() {
        let text = format!("the data of {}: only one node serves reads", list_nodes(&state.rejecting_followers));
        gaps.push(Gap::named(AllRuns, "data of followers", text));
    }
    if state.unwritten_keys > 0 {
        let text = format!("writes to {} after the recovery", counted(state.unwritten_keys, "old key"));
        gaps.push(Gap::named(AllRuns, "writes to old keys", text));
    }
    gaps
}

fn missing_faults(run: &FinishedRun, faults: &[FaultInterval]) -> Vec<Gap> {
    let plan = &run.plan;
    let mut gaps = Vec::new();
    let waiting = plan.schedule.entries.iter().filter(|entry| entry.when.is_some()).count();
    let missing = plan.schedule.entries.len().saturating_sub(faults.len()).min(waiting);
    if missing > 0 {
        let text = format!("{missing} of {} still waited for their event at the end", counted(waiting, "fault"));
        gaps.push(Gap::named(AllRuns, "waiting faults", text));
    }
    for kind in plan.system.abilities().configuration.faults(plan.workload, plan.environment) {
        let is_possible = !kind.info().is_opt_in && kind.min_nodes(plan.environment) <= servers(run);
        // A random plan may name a kind, but end before its turn.
        let is_injected = faults.iter().any(|fault| fault.known_kind() == Some(kind));
        if is_possible && !is_injected {
            let text =
                if kind == FaultKind::Power { "power (a kill keeps data that was not synced)" } else { kind.name() };
            gaps.push(Gap::new(MissingFault, text));
        }
    }
    gaps
}

fn servers(run: &FinishedRun) -> u16 {
    run.plan.layout().servers
}

/// Faults that were injected, but did nothing to the system.
fn without_effect(run: &FinishedRun, kind: FaultKind, faults: &[&FaultInterval]) -> Option<String> {
    let idle = faults.iter().filter(|fault| fault.confirmed.is_none() && fault.failed.is_none()).count();
    let all = counted(faults.len(), kind.name());
    (idle > 0).then(|| match run.plan.hosts {
        Some(_) => format!("no client noticed {idle} of {all}"),
        None if matches!(kind, FaultKind::Kill | FaultKind::Pause) => {
            format!("{idle} of {all} only hit nodes that were idle, down or still starting")
        }
        None if kind == FaultKind::Custom => {
            format!(
                "the commands of {idle} of {} did not succeed: see faults.log of their nodes",
                counted(faults.len(), "custom fault")
            )
        }
        None if kind != FaultKind::Partition => {
            format!("{idle} of {} found nothing to act on", counted(faults.len(), &format!("{kind} fault")))
        }
        None if idle < faults.len() => format!("{idle} of {all} only cut links that the servers did not use"),
        None => "partitions dropped no packet of a server: there was no traffic between the nodes that they separated"
            .into(),
    })
}

/// A random schedule uses each variant of a kind before it repeats one.
fn missing_variants(run: &FinishedRun, kind: FaultKind, faults: &[&FaultInterval]) -> Option<String> {
    let settings = &run.plan.faults;
    let is_chosen = settings.schedule_file.is_some() || settings.variants.iter().any(|variant| variant.kind == kind);
    let all = kind.info().variants.iter().filter(|variant| variant.default_from_nodes <= servers(run)).count();
    let planned = run.plan.schedule.entries.iter().filter(|entry| entry.fault.kind() == kind).count();
    let reason = if faults.len() < planned { "not all planned faults were injected" } else { "the run was too short" };
    (!is_chosen && faults.len() < all)
        .then(|| format!("{} of the {all} variants of {kind}: {reason}", all - faults.len()))
}

/// The leader, or else the nodes, that no fault of this kind has hit.
fn spared_nodes(run: &FinishedRun, kind: FaultKind, faults: &[&FaultInterval]) -> Vec<String> {
    let Some(verb) = kind.info().participle else { return Vec::new() };
    let faults: Vec<&FaultInterval> = faults.iter().copied().filter(|fault| fault.took_effect()).collect();
    if faults.is_empty() || servers(run) == 1 {
        return Vec::new();
    }
    let mut gaps = Vec::new();
    if run.leaders.is_empty() {
        let hit: BTreeSet<&String> = faults.iter().flat_map(|fault| &fault.targets.nodes).collect();
        let all = NodeId::all(servers(run)).map(|node| node.to_string());
        let spared: Vec<String> = all.filter(|node| !hit.contains(node)).collect();
        if !spared.is_empty() {
            gaps.push(format!("{} {} never {verb}", spared.join(", "), if spared.len() == 1 { "was" } else { "were" }));
        }
    } else {
        let hits_leader = |fault: &&FaultInterval| {
            let leader = run.leaders.iter().rfind(|leader| leader.time_ns <= fault.started_at);
            leader.is_some_and(|leader| fault.targets.nodes.contains(&leader.node))
        };
        if !faults.iter().any(hits_leader) {
            gaps.push(format!("the leader was never {verb}"));
        }
    }
    if kind.info().restarts_nodes && faults.iter().all(|fault| fault.targets.nodes.len() < servers(run).into()) {
        gaps.push(format!("no {kind} fault hit all nodes at once"));
    }
    gaps
}
