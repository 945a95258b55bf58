//! Sequential consistency: there is a legal order of all operations that keeps the order of each process, but not real
//! time.
//!
//! Unlike linearizability, this can't be decided object by object: each object may have such an order, even if all
//! objects together have none. So all objects are checked together:
//!
//! 1. A linearizable history is sequentially consistent.
//! 2. A history is not sequentially consistent if an object has no legal order even when all its operations are
//!    concurrent.
//! 3. The results of reads determine the order of some operations (`increment.rs`, `saturate.rs`). A cycle proves that
//!    there is no order.
//! 4. A search finds an order, or tries all of them (`walk.rs`).
//! 5. For registers, it takes turns with a local search, which finds orders even if values repeat (`repair.rs`). Where
//!    that fails, a few operations may contradict each other (`suspects.rs`).
//!
//! An order is replayed before the verdict is valid. An invalid history is reduced to a few operations that contradict
//! each other, and this is confirmed by trying all their orders.

mod append_only;
mod decide;
mod explain;
mod graph;
mod next_read;
mod parts;
mod placement;
mod program;
mod repair;
mod saturate;
mod walk;

use std::time::{Duration, Instant};

use rashomon_history::Operation;
use rustc_hash::FxHashMap;

use crate::budget::{Budget, Stopped};
use crate::model::FastPath;
use crate::model::any_state::WithAnyState;
use crate::models::{check_recorded, hints};
use crate::operation::CheckError;
use crate::options::{Algorithm, Options};
use crate::recorded::describe::Recorded;
use crate::recorded::{AnyModel, Change, HistoryModel, entry};
use crate::report::{
    Linearization, Proven, Report, Statistics, UnknownReason, Used, Verdict, Witness, WitnessOperation,
};
use decide::{Decision, decide_all};
use parts::{UntimedModel, untimed};
use program::Called;

/// The linearizability check gets 1 / `LINEARIZABLE_PART` of the time budget.
const LINEARIZABLE_PART: u32 = 4;

/// Its maximum time per operation on registers, lists and sets.
const LINEARIZABLE_TIME: Duration = Duration::from_micros(20);

/// Checks whether a history is sequentially consistent: whether all operations have a legal order that keeps the order
/// of each process. Failed operations had no effect and are left out. A process ends with its first operation of
/// unknown outcome, which can take effect at any later point, or never.
///
/// If the history is valid, the report contains a single order for all objects together.
///
/// # Errors
///
/// If the model does not support an operation, or if an operation completed before it was invoked.
pub fn check_sequential<M: HistoryModel>(
    model: &M,
    operations: &[Operation],
    options: &Options,
) -> Result<Report, CheckError> {
    check_recorded_sequential(&WithAnyState(model), operations, options)
}

fn check_recorded_sequential(
    model: &AnyModel<'_>,
    operations: &[Operation],
    options: &Options,
) -> Result<Report, CheckError> {
    let started = Instant::now();
    // For registers, lists and sets, the steps below also find the order of a linearizable history.
    let has_rules = operations.iter().all(|operation| model.change_kind(&operation.call) != Change::Other);
    let short = has_rules.then(|| LINEARIZABLE_TIME.saturating_mul(operations.len().max(10_000) as u32));
    let time_budget = options.time_budget.map(|budget| budget / LINEARIZABLE_PART).into_iter().chain(short).min();
    let mut report = check_recorded(model, operations, &Options { time_budget, ..*options })?;
    report.verdict = match report.verdict {
        Verdict::Valid { order } => Verdict::Valid { order: vec![together(operations, &order)] },
        Verdict::Invalid(_) | Verdict::Unknown { .. } => {
            report.algorithm = Used::Search;
            let mut verdict = check(model, operations, options, &Budget::new(options, started))?;
            if let Verdict::Invalid(witness) = &mut verdict {
                hints::complete(witness, operations);
            }
            verdict
        }
    };
    report.statistics = Statistics { check_seconds: started.elapsed().as_secs_f64(), ..report.statistics };
    Ok(report)
}

const ALL: &str = "all objects";

/// Merges the orders of all objects into one that also respects real time.
fn together(operations: &[Operation], orders: &[Linearization]) -> Linearization {
    let mut linearization_points: Vec<(u64, usize)> = Vec::with_capacity(operations.len());
    for order in orders {
        let mut now = 0;
        for position in &order.order {
            now = now.max(operations[*position].invoke_index);
            linearization_points.push((now, *position));
        }
    }
    linearization_points.sort_by_key(|(instant, _)| *instant);
    Linearization {
        object: ALL.into(),
        order: linearization_points.into_iter().map(|(_, position)| position).collect(),
    }
}

fn check(
    model: &AnyModel<'_>,
    operations: &[Operation],
    options: &Options,
    budget: &Budget,
) -> Result<Verdict, CheckError> {
    let formatter = Recorded { operations };
    let mut called: Vec<Called<'_>> = Vec::with_capacity(operations.len());
    for (position, operation) in operations.iter().enumerate() {
        called.extend(entry(model, operations, position)?.map(|entry| (operation.process.0, entry)));
    }
    let parts = untimed(&model, &called, &formatter);
    if options.algorithm != Algorithm::Search
        && let Some(witness) = parts.iter().find_map(|part| impossible(model, part))
    {
        return Ok(Verdict::Invalid(witness));
    }
    Ok(match decide_all(&model, called, &parts, budget) {
        Decision::Order(order) if is_legal(model, operations, &order) => {
            Verdict::Valid { order: vec![Linearization { object: ALL.into(), order }] }
        }
        Decision::Contradiction(positions) => match explain::witness(&model, &parts, positions, budget) {
            Some(witness) => Verdict::Invalid(witness),
            None => unknown(Stopped::StepsSpent, &parts),
        },
        Decision::Order(_) => unknown(Stopped::StepsSpent, &parts),
        Decision::Open(reason) => unknown(reason, &parts),
    })
}

/// A witness if the object has no legal order at all.
fn impossible(model: &AnyModel<'_>, part: &UntimedModel<'_>) -> Option<Witness> {
    let FastPath::Invalid(violation) = model.fast_path(&part.partition) else { return None };
    let mut indices = violation.operations;
    indices.sort_unstable();
    let operations = indices.iter().map(|index| {
        let entry = &part.partition.entries[*index as usize];
        WitnessOperation {
            position: entry.position,
            text: crate::linearizability::explain::show::describe_entry(&model, &part.partition, entry),
        }
    });
    Some(Witness {
        damage: None,
        kind: violation.kind,
        summary: violation.kind.meaning().into(),
        missing: None,
        object: model.object(part.partition.entries.first()?.call).to_string(),
        operations: operations.collect(),
        explanation: violation.explanation,
        claims: violation.claims,
        is_minimal: false,
        is_confirmed: false,
        prefix: None,
    })
}

/// Replays an order. Returns whether it is legal and keeps the order of each process.
fn is_legal(model: &AnyModel<'_>, operations: &[Operation], order: &[usize]) -> bool {
    let mut states = FxHashMap::default();
    let mut last: FxHashMap<u64, u64> = FxHashMap::default();
    order.iter().all(|position| {
        let operation = &operations[*position];
        let before = last.insert(operation.process.0, operation.invoke_index);
        let state = states.entry(model.object(&operation.call)).or_insert_with(|| model.init());
        let next = model.step(state, &operation.call, crate::recorded::access::returned(operation));
        before.is_none_or(|before| before < operation.invoke_index) && next.map(|next| *state = next).is_some()
    })
}

fn unknown(reason: Stopped, parts: &[UntimedModel<'_>]) -> Verdict {
    let reason = match reason {
        Stopped::Late | Stopped::StepsSpent | Stopped::TooConcurrent { .. } => UnknownReason::TimeBudget,
        Stopped::OutOfMemory => UnknownReason::MemoryBudget,
    };
    let budget = if reason == UnknownReason::MemoryBudget { "a larger memory budget" } else { "a longer time budget" };
    let help = vec![budget.into(), "values that are written only once".into(), "a shorter history".into()];
    Verdict::Unknown { reason, proven: Proven { objects: parts.len(), ..Proven::default() }, help }
}
