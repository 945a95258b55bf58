//! What a run did not test. A pass says nothing about it.

use std::collections::BTreeSet;
use std::path::PathBuf;

use rashomon_core::NodeId;
use rashomon_history::{Operation, Outcome};
use rashomon_nemesis::{Confirmation, FaultKind};
use rashomon_verdict::describe::counted;
use rashomon_verdict::statistics::{FaultInterval, fault_intervals};

use super::client_guards::{Unsuccessful, nodes_that_stopped_writing, nodes_without_writes, types_without_success};
use crate::{DamagedNode, Environment, FinishedRun};

/// A node that has answered within this time before a fault was at work.
const SERVING_WITHIN_NS: u64 = 500_000_000;

/// One sentence for each gap, the most specific first. A swarm of simulated runs has its own list.
pub(super) fn not_tested(run: &FinishedRun) -> Vec<String> {
    let (plan, operations) = (&run.plan, run.sample());
    if plan.environment == Environment::Simulation {
        return Vec::new();
    }
    let faults = fault_intervals(&run.history);
    let mut gaps = files_without_volume(run);
    for kind in &plan.nemesis {
        let of_kind: Vec<&FaultInterval> = faults.iter().filter(|fault| fault.known_kind() == Some(*kind)).collect();
        gaps.extend(without_effect(run, *kind, &of_kind));
        gaps.extend(missing_variants(run, *kind, &of_kind));
        gaps.extend(only_idle_nodes(operations, *kind, &of_kind).filter(|_| run.streamed.is_none()));
        gaps.extend(spared_nodes(run, *kind, &of_kind));
    }
    let rejected =
        |all: Vec<Unsuccessful>| all.into_iter().filter(|calls| !calls.is_suspicious).map(|calls| calls.description);
    gaps.extend(rejected(types_without_success(operations, plan.system.info().optional_calls)));
    gaps.extend(rejected(nodes_without_writes(operations)));
    if !plan.workload.has_leases() && run.streamed.is_none() {
        gaps.extend(nodes_that_stopped_writing(operations));
    }
    if plan.system.info().has_custom_clients && !run.bypassed_nodes.is_empty() {
        gaps.push(format!(
            "clients of {} used other nodes while theirs was down, and did not name them in \"node\"",
            run.bypassed_nodes.join(", ")
        ));
    }
    if !run.failed_helpers.is_empty() {
        let helpers = run.failed_helpers.join(", ");
        gaps.push(format!(
            "why helper processes exited with an error while their node was starting or running: {helpers}"
        ));
    }
    for DamagedNode { node, refusals, is_retired } in &run.damaged_nodes {
        let gap = if *is_retired { "the final reads at" } else { "exits and logged errors of" };
        let reaction = match refusals {
            _ if *is_retired => "it did not recover".into(),
            0 => "it kept running".into(),
            _ => format!("it refused to run {}, and got the file back", counted(*refusals, "time")),
        };
        gaps.push(format!("{gap} {node} after one of its files was damaged: {reaction}"));
    }
    let waiting = plan.schedule.entries.iter().filter(|entry| entry.when.is_some()).count();
    let missing = plan.schedule.entries.len().saturating_sub(faults.len()).min(waiting);
    if missing > 0 {
        gaps.push(format!("{missing} of {} still waited for their event at the end", counted(waiting, "fault")));
    }
    if run.is_untraced {
        gaps.push("crashes below the first process of a node can't be noticed: the processes were not traced".into());
    }
    let mut others = plan.system.abilities().configuration.faults(plan.workload, plan.environment);
    others.retain(|kind| {
        !plan.nemesis.contains(kind) && !kind.info().is_opt_in && kind.min_nodes(plan.environment) <= servers(run)
    });
    if !others.is_empty() {
        let name = |kind: &FaultKind| match kind {
            FaultKind::Power => "power (a kill keeps data that was not synced)",
            _ => kind.name(),
        };
        gaps.push(format!("these faults were not injected: {}", Vec::from_iter(others.iter().map(name)).join(", ")));
    }
    gaps
}

fn servers(run: &FinishedRun) -> u16 {
    run.plan.layout().servers
}

/// Containers whose files are out of reach for the faults that lose data.
fn files_without_volume(run: &FinishedRun) -> Vec<String> {
    let has_disks =
        run.plan.schedule.entries.iter().any(|entry| entry.fault.needs_disk() || entry.fault.kind() == FaultKind::Disk);
    let gap = |(node, files): &(NodeId, Vec<PathBuf>)| {
        let (newest, files) = (files.first()?, counted(files.len(), "file"));
        Some(format!(
            "the container of {node} wrote {files} that no power or disk fault can lose, such as {newest:?}: if that is its data, add a volume"
        ))
    };
    run.files_in_layers.iter().filter(|_| has_disks).filter_map(gap).collect()
}

/// Faults that were injected, but did nothing to the system.
fn without_effect(run: &FinishedRun, kind: FaultKind, faults: &[&FaultInterval]) -> Option<String> {
    let idle = faults.iter().filter(|fault| fault.confirmed.is_none() && fault.failed.is_none()).count();
    let all = counted(faults.len(), kind.name());
    (idle > 0).then(|| match run.plan.hosts {
        Some(_) => format!("no client noticed {idle} of {all}"),
        None if kind != FaultKind::Partition => {
            format!("{idle} of {} found nothing to act on", counted(faults.len(), &format!("{kind} fault")))
        }
        None if idle < faults.len() => format!("{idle} of {all} only cut links that the servers did not use"),
        None => "partitions dropped no packet: there was no traffic between the nodes that they separated".into(),
    })
}

/// A random schedule uses each variant of a kind before it repeats one.
fn missing_variants(run: &FinishedRun, kind: FaultKind, faults: &[&FaultInterval]) -> Option<String> {
    let settings = &run.plan.faults;
    let is_chosen = settings.schedule_file.is_some() || settings.variants.iter().any(|variant| variant.kind == kind);
    let all = kind.info().variants.iter().filter(|variant| variant.default_from_nodes <= servers(run)).count();
    (!is_chosen && faults.len() < all)
        .then(|| format!("{} of the {all} variants of {kind}: the run was too short", all - faults.len()))
}

/// Kills or pauses that only hit nodes which were still starting, or were unavailable for other reasons.
fn only_idle_nodes(operations: &[Operation], kind: FaultKind, faults: &[&FaultInterval]) -> Option<String> {
    let hits_serving_node = |fault: &&FaultInterval| {
        let recently = fault.started_at.0.saturating_sub(SERVING_WITHIN_NS)..=fault.started_at.0;
        operations.iter().any(|operation| {
            operation.completed.is_some_and(|time| recently.contains(&time.0))
                && matches!(operation.outcome, Outcome::Ok(_))
                && fault.targets.nodes.iter().any(|node| operation.responder() == Some(node))
        })
    };
    let is_gap = matches!(kind.info().confirmation, Confirmation::NoResponses { .. })
        && !faults.is_empty()
        && !faults.iter().any(hits_serving_node);
    is_gap.then(|| format!("no {kind} hit a node that was answering clients"))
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
