//! Shows where threads were held.

use rashomon_core::Time;
use rashomon_report::describe::between;
use rashomon_report::{OperationRecord, Remark, VerdictFile};
use rashomon_supervisor::HeldThread;

/// It has one line for each hold.
pub(super) const HOLDS_FILE: &str = "holds.log";
const MAX_NAMED_HOLDS: usize = 4;

pub(super) fn log(holds: &[HeldThread]) -> String {
    holds.iter().map(|hold| describe(hold) + "\n").collect()
}

/// The holds during the operations of the first violation, or else the last ones before it.
pub(super) fn remark(holds: &[HeldThread], verdict: &VerdictFile) -> Option<Remark> {
    let operations = &verdict.anomalies.first()?.operations;
    let end = |operation: &OperationRecord| operation.completed_ns.unwrap_or(Time::MAX);
    // An operation that was held began before its hold, and ended after it.
    let is_inside = |hold: &&HeldThread| operations.iter().any(|it| it.invoked_ns <= hold.from && hold.to <= end(it));
    let mut title = "holds during the operations of the violation";
    let mut named = Vec::from_iter(holds.iter().filter(is_inside).take(MAX_NAMED_HOLDS));
    if named.is_empty() {
        title = "the last holds";
        let last_end = operations.iter().map(end).max().unwrap_or(Time::MAX);
        named.extend(holds.iter().rev().filter(|hold| hold.from <= last_end).take(MAX_NAMED_HOLDS));
        named.reverse();
    }
    let lines = Vec::from_iter(named.into_iter().map(describe));
    let text = format!("{}. {HOLDS_FILE} lists all {}.", lines.join("; "), holds.len());
    (!lines.is_empty()).then(|| Remark { title: title.into(), text, source: None })
}

fn describe(hold: &HeldThread) -> String {
    let HeldThread { host, thread, from, to, place } = hold;
    format!("{from}: thread {thread} of {host} was held for {} {place}", between(*from, *to))
}
