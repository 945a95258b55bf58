//! Lists of a service that lack a live instance, or contain another one.

use std::collections::HashMap;
use std::time::Duration;

use rashomon_history::{Call, ErrorCode, Key, Operation, Outcome, Returned, Value};

use super::accesses::{History, returned};
use crate::verify::verification::Clock;

// Times are nanoseconds, with a sign because a delay is subtracted from them.

fn start(operation: &Operation) -> i128 {
    operation.invoked.0.into()
}

fn end(operation: &Operation) -> i128 {
    operation.completed.map_or(u64::MAX, |time| time.0).into()
}

/// Whether the operation can't take effect after this time.
fn is_over_by(operation: &Operation, time: i128) -> bool {
    returned(operation).is_some() && end(operation) <= time
}

/// Whether every time of the interval is between a renewal and the end of its TTL, without an interruption in between.
fn is_renewed(renewals: History<'_, '_>, interruptions: &[(i128, i128)], ttl: i128, (from, to): (i128, i128)) -> bool {
    let covers = |renewal: &Operation, time: i128| {
        (end(renewal)..start(renewal) + ttl).contains(&time)
            && interruptions.iter().all(|(first, last)| time < *first || *last < start(renewal))
    };
    // A gap can only begin at one of these times.
    let ends = interruptions.iter().map(|(first, _)| *first).chain(renewals.iter().map(|renewal| start(renewal) + ttl));
    let mut times = [from].into_iter().chain(ends).filter(|time| (from..=to).contains(time));
    times.all(|time| renewals.iter().any(|renewal| covers(renewal, time)))
}

pub(super) fn has_wrong_list(history: History<'_, '_>, ttl: Duration, delta: Duration, clock: &Clock) -> bool {
    let [ttl, delta] = [ttl, delta].map(|duration| duration.as_nanos().min(u64::MAX.into()).cast_signed());
    let mut instances: HashMap<(&Key, &Value), Vec<&Operation>> = HashMap::new();
    for operation in history.iter().filter(|operation| !matches!(operation.outcome, Outcome::Fail(_))) {
        let Call::Custom(call) = &operation.call else { continue };
        call.arguments.iter().for_each(|id| instances.entry((&call.key, id)).or_default().push(operation));
        if let Some(Returned::List(ids)) = returned(operation) {
            ids.iter().for_each(|id| _ = instances.entry((&call.key, id)).or_default());
        }
    }
    instances.into_iter().any(|((key, id), own)| {
        let calls =
            |names: &[&str]| own.iter().copied().filter(|one| names.contains(&one.call.f())).collect::<Vec<_>>();
        let registers = calls(&["register"]);
        let deregisters = calls(&["deregister"]);
        let renewals = calls(&["register", "heartbeat"]);
        let acknowledged: Vec<_> = renewals.iter().copied().filter(|renewal| returned(renewal).is_some()).collect();
        let removals: Vec<_> = deregisters.iter().map(|deregister| (start(deregister), i128::MAX)).collect();
        let is_deregistered_by = |time| {
            let is_last = |call: &Operation| registers.iter().all(|register| is_over_by(register, start(call) - 1));
            deregisters.iter().any(|call| is_over_by(call, time) && is_last(call))
        };
        clock.each(history).filter(|list| list.call.key() == Some(key)).any(|list| {
            let Some(Returned::List(ids)) = returned(list) else { return false };
            let Some(register) = registers.first().filter(|register| start(register) <= end(list)) else {
                return ids.contains(id);
            };
            let node_works_since = |time| works(history, register.node.as_deref(), [ttl, delta], (time, end(list)));
            let since = start(list) - delta;
            if !ids.contains(id) {
                return is_renewed(&acknowledged, &removals, ttl, (since, end(list))) && node_works_since(since);
            }
            if is_deregistered_by(end(list)) {
                return is_deregistered_by(since) && node_works_since(since);
            }
            renewals.iter().all(|renewal| is_over_by(renewal, since - ttl)) && node_works_since(since - ttl)
        })
    })
}

fn works(history: History<'_, '_>, node: Option<&str>, [ttl, delta]: [i128; 2], interval: (i128, i128)) -> bool {
    let (successes, errors): (Vec<&Operation>, Vec<&Operation>) =
        history.iter().copied().filter(|operation| operation.node.as_deref() == node).partition(|operation| {
            let is_expired = operation.outcome.error_code() == Some(ErrorCode::SessionExpired);
            (returned(operation).is_some() || is_expired) && end(operation) - start(operation) <= delta
        });
    let errors: Vec<_> = errors.into_iter().map(|error| (start(error), end(error))).collect();
    is_renewed(&successes, &errors, ttl, interval)
}
