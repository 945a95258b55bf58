//! If only some workers of a server hang, a repeated request gets a response, and no stall can be proven. The timeouts still show it.

use std::time::Duration;

use rashomon_core::Time;
use rashomon_history::{Call, ErrorCode, Operation, shortened};
use rashomon_plan::{Environment, FinishedRun};
use rashomon_verdict::statistics::FaultInterval;
use rashomon_verdict::{Gap, Goal, GoalId, Required};

use super::request::{elapsed, may_block};
use crate::trust::MAX_CALL_CHARS;

/// A response is fast if it takes less than this part of the deadline.
const FAST_DIVISOR: u32 = 10;

/// The goal that most requests get a response while no fault explains a timeout, and the gap if not all did.
pub(crate) fn response_goals(run: &FinishedRun, faults: &[FaultInterval]) -> Vec<Goal> {
    let plan = &run.plan;
    let recovery_time = plan.system.info().ready_deadline;
    // Writers give up early by design.
    let deadline = Duration::from_millis(plan.operation_deadline_ms);
    let waits_in_full =
        Vec::from_iter((0..plan.clients.into()).map(|client| plan.timeout(plan.role_of(client)) >= deadline));
    let has_full_deadline = |operation: &Operation| {
        let client = run.observed.clients.get(operation.process.0 as usize);
        client.is_some_and(|client| waits_in_full.get(*client as usize) == Some(&true))
    };
    let needs_response = |operation: &&Operation| {
        // Transactions can wait for each other.
        let may_wait = may_block(&operation.call) || matches!(operation.call, Call::Txn { .. } | Call::Transfer { .. });
        let may_give_up_early = operation.call.only_reads() && plan.read_timeout_ms.is_some();
        has_full_deadline(operation)
            && !may_wait
            && !may_give_up_early
            && !meets_fault(operation, faults, recovery_time)
    };
    let requests = Vec::from_iter(run.operations().iter().filter(needs_response));
    let timeouts = Vec::from_iter(requests.iter().filter(|it| it.outcome.error_code() == Some(ErrorCode::Timeout)));
    // In real time, a busy machine causes timeouts, too. But then the other responses are not fast.
    let may_be_overloaded =
        plan.environment != Environment::VirtualTime && !are_most_responses_fast(&requests, deadline);
    let is_conclusive = !may_be_overloaded && timeouts.len() as u64 >= Goal::MANY_ATTEMPTS;
    let required = if is_conclusive { Required::Always } else { Required::Never };
    let goal =
        Goal { min: 0, ..Goal::new(GoalId::Responses, required, requests.len() - timeouts.len(), requests.len()) };
    let mut goals =
        vec![goal.if_missed("some workers of the server may hang. If it is only slow, increase --operation-deadline")];
    if let Some(first) = timeouts.first() {
        let example = shortened(&first.call, MAX_CALL_CHARS);
        let text = format!("why requests such as `{example}` timed out although no fault was active");
        goals.push(Goal::lasting_gap(Gap::UnexplainedTimeouts, text));
    }
    goals
}

fn are_most_responses_fast(requests: &[&Operation], deadline: Duration) -> bool {
    let responses = requests.iter().filter(|request| request.outcome.error_code() != Some(ErrorCode::Timeout));
    let latencies = Vec::from_iter(responses.filter_map(|request| Some(elapsed(request.invoked, request.completed?))));
    let fast = latencies.iter().filter(|latency| **latency < deadline / FAST_DIVISOR).count();
    fast * 2 > latencies.len()
}

fn meets_fault(operation: &Operation, faults: &[FaultInterval], recovery_time: Duration) -> bool {
    let completed = operation.completed.unwrap_or(Time::MAX);
    let mut earlier = faults.iter().filter(|fault| fault.started_at <= completed);
    earlier.any(|fault| elapsed(fault.ended_by(Time::MAX), operation.invoked) < recovery_time)
}
