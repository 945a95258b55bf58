//! A regression test must still reach the situation in which its failure was found.

use rashomon_core::Time;
use rashomon_history::{Operation, Outcome, shortened};
use rashomon_plan::{FinishedRun, ScriptedOperation};
use rashomon_verdict::statistics::FaultInterval;
use rashomon_verdict::{Goal, GoalId, PropertyKind, Required};

use crate::trust::MAX_CALL_CHARS;

/// A regression test would pass if its command was removed, or if its server was built without assertions.
pub(super) fn kept_check(run: &FinishedRun) -> Option<Goal> {
    let signature = run.plan.kept_failure.as_ref()?;
    let has_kind = |kind: PropertyKind| signature.starts_with(&format!("{kind}: "));
    let is_checked = if has_kind(PropertyKind::Unreachable) {
        run.observed.programs.has_sdk
    } else if has_kind(PropertyKind::Always) || has_kind(PropertyKind::Test) {
        // The signature of a command may go on with the name of a test.
        let with_separator = format!("{signature}: ");
        let mut checked = run.observed.programs.properties.iter().filter(|result| result.held.is_some());
        checked.any(|result| with_separator.starts_with(&format!("{}: ", result.property.signature())))
    } else {
        return None;
    };
    Some(Goal::of_run(GoalId::KeptCheck, Required::Always, is_checked).if_missed(signature))
}

/// A script may only have one write. If the server has become so slow that the fault comes first, nothing can be lost.
pub(super) fn timely_writes(run: &FinishedRun, faults: &[FaultInterval]) -> Option<Goal> {
    let script = run.plan.script.as_ref().filter(|script| script.has_long_gaps)?;
    let writes = Vec::from_iter(script.operations.iter().filter(|operation| operation.call.is_write()));
    let succeeded = |write: &&ScriptedOperation| attempts(run, write).any(|it| matches!(it.outcome, Outcome::Ok(_)));
    // A fix may reject a write. If the server rejects all of them, it may still be starting.
    let may_reject = writes.iter().any(succeeded);
    let missed = writes.iter().find(|write| !came_in_time(run, faults, write, may_reject));
    let detail =
        missed.map(|write| format!("`{}` was not; it may need more time", shortened(&write.call, MAX_CALL_CHARS)));
    Some(Goal::of_run(GoalId::TimelyWrites, Required::Always, missed.is_none()).if_missed(detail.unwrap_or_default()))
}

fn came_in_time(run: &FinishedRun, faults: &[FaultInterval], write: &ScriptedOperation, may_reject: bool) -> bool {
    let due_ms = write.at_us / 1000;
    let planned = &run.plan.schedule.entries;
    let is_during_fault = planned.iter().any(|fault| (fault.at_ms..fault.end_ms()).contains(&due_ms));
    let is_later = |fault: &&FaultInterval| planned.get(fault.number as usize).is_some_and(|it| it.at_ms > due_ms);
    let next_fault_at = faults.iter().filter(is_later).map(|fault| fault.started_at).min().unwrap_or(Time::MAX);
    let mut sent = attempts(run, write).filter(|it| it.invoked < next_fault_at && !it.outcome.was_not_sent());
    // The plan only has the earliest time of a fault that waits for an event.
    let has_waited = |fault: &&FaultInterval| {
        planned.get(fault.number as usize).is_some_and(|it| it.when.is_some() && it.at_ms <= due_ms)
    };
    let meets_fault = |attempt| is_during_fault || faults.iter().filter(has_waited).any(|it| overlaps(attempt, it));
    sent.any(|attempt| match attempt.outcome {
        Outcome::Ok(_) => true,
        Outcome::Fail(_) => meets_fault(attempt) || may_reject,
        Outcome::Info(_) => meets_fault(attempt),
    })
}

fn overlaps(attempt: &Operation, fault: &FaultInterval) -> bool {
    attempt.invoked <= fault.ended_by(Time::MAX) && attempt.completed.is_none_or(|end| end >= fault.started_at)
}

fn attempts<'a>(run: &'a FinishedRun, write: &'a ScriptedOperation) -> impl Iterator<Item = &'a Operation> {
    run.operations().iter().filter(|operation| operation.call == write.call)
}
