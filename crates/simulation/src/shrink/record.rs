//! Turns a recorded run into a script with the same operations.

use anyhow::{Context, Result};
use rashomon_core::NodeId;
use rashomon_history::Operation;

use crate::shrink::search::Search;
use crate::swarm::simulate;
use rashomon_plan::{FinalRead, FinishedRun, Plan, Script, ScriptedClient, ScriptedOperation};

/// The plan with every recorded operation instead of the generator.
///
/// # Errors
/// An operation without a client, or too many clients for a script, which are bugs of Rashomon.
pub fn script_of(run: &FinishedRun) -> Result<Plan> {
    let final_reads = match &run.plan.script {
        Some(script) => script.final_reads.clone(),
        None => final_reads(&run.plan, run),
    };
    with_script(run, run.operations().iter().filter(|operation| !operation.is_final), final_reads)
}

/// The plan of a run of real servers with only some of its operations and final reads. The writes that tested the recovery are left out.
///
/// # Errors
/// As for [`script_of`].
pub fn script_with(run: &FinishedRun, is_kept: impl Fn(&Operation) -> bool) -> Result<Plan> {
    let kept = || run.operations().iter().filter(|operation| is_kept(operation));
    let mut final_reads = Vec::new();
    for node in run.plan.layout().client_nodes {
        let name = node.to_string();
        for operation in kept().filter(|operation| operation.is_final && operation.node.as_deref() == Some(&name)) {
            let read = FinalRead { node: node.0, call: operation.call.clone() };
            if !final_reads.contains(&read) {
                final_reads.push(read);
            }
        }
    }
    let is_of_workload =
        |operation: &&Operation| client_of(operation, run).is_some_and(|client| client < run.plan.clients);
    with_script(run, kept().filter(is_of_workload), final_reads)
}

fn with_script<'a>(
    run: &FinishedRun,
    operations: impl Iterator<Item = &'a Operation>,
    final_reads: Vec<FinalRead>,
) -> Result<Plan> {
    let plan = &run.plan;
    let script = Script {
        clients: match &plan.script {
            Some(script) => script.clients.clone(),
            None => (0..plan.clients).map(|number| client(plan, number)).collect(),
        },
        operations: operations.map(|operation| scripted(operation, run)).collect::<Result<_>>()?,
        final_reads,
    };
    let clients = u16::try_from(script.clients.len()).context("counting the clients of a script")?;
    Ok(Plan { clients, script: Some(script), ..plan.clone() })
}

/// Sets the time of each operation to when it really started, if its client was busy before. Then it does not move when
/// an earlier one is removed. Operations that never started are removed.
pub(super) fn use_actual_start_times(plan: &mut Plan, search: &Search<'_>) {
    let recorded = simulate(plan).and_then(|run| script_of(&run));
    if let Ok(recorded) = recorded
        && recorded != *plan
        && let Some(found) = search.any_seed(&recorded)
    {
        *plan = found;
    }
}

/// The client of this number, as the generator would use it.
fn client(plan: &Plan, number: u16) -> ScriptedClient {
    let timeout = plan.timeout(plan.role_of(number.into()));
    ScriptedClient {
        assigned_node: plan.assigned_node(number.into()).0,
        timeout_ms: u64::try_from(timeout.as_millis()).unwrap_or(plan.operation_deadline_ms),
    }
}

fn client_of(operation: &Operation, run: &FinishedRun) -> Option<u16> {
    u16::try_from(*run.clients.get(usize::try_from(operation.process.0).ok()?)?).ok()
}

fn scripted(operation: &Operation, run: &FinishedRun) -> Result<ScriptedOperation> {
    let client = client_of(operation, run).context("finding whose an operation is")?;
    let at_us = (operation.invoked.0 / 1000).saturating_sub(run.clients_started_at.as_micros());
    Ok(ScriptedOperation { client, at_us, call: operation.call.clone() })
}

/// The final reads of each node, even if the run ended before them.
fn final_reads(plan: &Plan, run: &FinishedRun) -> Vec<FinalRead> {
    let at = |assigned_node: NodeId| {
        run.planned_final_reads.iter().map(move |call| FinalRead { node: assigned_node.0, call: call.clone() })
    };
    plan.layout().client_nodes.into_iter().flat_map(at).collect()
}
