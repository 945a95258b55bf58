//! Recognizes the loss of unacknowledged writes without understanding the results, as needed for files, ranges and custom models.
//!
//! At the first violation, it discards the earlier reads that may have observed an unacknowledged write, and checks again. It never
//! discards a write, or a read that is not yet known to be legal. So a read that lacks an acknowledged write stays a violation.

use std::collections::BTreeSet;
use std::time::Instant;

use rashomon_checker::Options;
use rashomon_history::{Key, Operation, Outcome, Returned};
use rashomon_verdict::Anomaly;
use rashomon_workloads::{Check, ModelError};

use super::is_unacknowledged_write;
use crate::CheckResult;

/// Each loss takes at least two checks.
const MAX_CHECKS: usize = 200;

/// Whether lost unacknowledged writes explain all violations. `false` in case of doubt.
pub(super) fn explain_all(check: &Check, result: &CheckResult, history: &[Operation], options: &Options) -> bool {
    let started_at = Instant::now();
    let mut history = Vec::from_iter(history.iter().filter(|operation| check.includes(&operation.call)).cloned());
    if !history.iter().any(is_unacknowledged_write) {
        return false;
    }
    // While there is a suspect, only the history before its response is checked.
    let mut suspect = violating_operation(result, &history);
    for _ in 0..MAX_CHECKS {
        let time_budget = options.time_budget.map(|budget| budget.saturating_sub(started_at.elapsed()));
        let prefix = before(&history, suspect.as_ref().map_or(u64::MAX, completion));
        match check.run(&prefix, &Options { time_budget, ..*options }) {
            Some(Ok(checked)) if checked.is_broken() == Some(true) => {
                suspect = violating_operation(&CheckResult::of(&checked, &prefix), &prefix);
                if suspect.is_none() {
                    return false;
                }
                continue;
            }
            Some(Ok(checked)) if checked.is_broken() == Some(false) => {}
            // A model program also rejects a legal history if it lacks the final reads.
            Some(Err(ModelError::Program(_))) if suspect.is_some() => {}
            _ => return false,
        }
        let Some(first) = suspect.take() else { return true };
        let dirty = dirty_reads(&history, &first);
        if dirty.is_empty() {
            return false;
        }
        history.retain(|operation| !dirty.contains(&operation.invoke_index));
    }
    false
}

fn completion(operation: &Operation) -> u64 {
    operation.complete_index.unwrap_or(u64::MAX)
}

/// The operation whose response completes the earliest anomaly.
fn violating_operation(result: &CheckResult, history: &[Operation]) -> Option<Operation> {
    let last_of = |anomaly: &Anomaly| {
        let indexes = BTreeSet::from_iter(anomaly.operations.iter().map(|operation| operation.index));
        let involved = history.iter().filter(|operation| indexes.contains(&operation.invoke_index));
        involved.filter(|operation| operation.outcome.returned().is_some()).max_by_key(|it| completion(it))
    };
    result.anomalies.iter().filter_map(last_of).min_by_key(|it| completion(it)).cloned()
}

/// The history as it was before the event with this index.
fn before(history: &[Operation], end: u64) -> Vec<Operation> {
    let mut prefix = Vec::from_iter(history.iter().filter(|operation| operation.invoke_index < end).cloned());
    for pending in prefix.iter_mut().filter(|it| completion(it) >= end && it.outcome.returned().is_some()) {
        pending.outcome = Outcome::Info(String::new());
    }
    prefix
}

/// The indexes of the reads before the violation that may have observed an unacknowledged write.
fn dirty_reads(history: &[Operation], violating: &Operation) -> BTreeSet<u64> {
    let related = || history.iter().filter(|operation| may_share_key(operation, violating));
    let unacknowledged = related().filter(|operation| is_unacknowledged_write(operation));
    let from = unacknowledged.map(|write| write.invoke_index).min().unwrap_or(u64::MAX);
    // If a read has observed a write that is acknowledged later, the violation is a stale read.
    let acknowledged = related().filter(|operation| operation.outcome.returned().is_some() && !is_read(operation));
    let pending = acknowledged.filter(|write| completion(write) > violating.invoke_index);
    let until = pending.map(|write| write.invoke_index).fold(completion(violating), u64::min);
    let reads = related().filter(|operation| is_read(operation) && (from..until).contains(&completion(operation)));
    reads.map(|read| read.invoke_index).collect()
}

fn may_share_key(one: &Operation, other: &Operation) -> bool {
    let all_keys = Key::from("");
    let keys = one.call.key().zip(other.call.key());
    keys.is_none_or(|(one, other)| one == other || *one == all_keys || *other == all_keys)
}

fn is_read(operation: &Operation) -> bool {
    let returned = operation.outcome.returned().map(Returned::without_version);
    operation.call.only_reads() || matches!(returned, Some(Returned::NotSwapped { .. }))
}
