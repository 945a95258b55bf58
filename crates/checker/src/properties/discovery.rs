//! Service discovery: lists contain the live instances of a service, and no others.
//!
//! A registry may take `delta` to show a change, and longer while the node of the instance can't do its work. So a list
//! is only wrong if the state of the instance was certain, and its node worked, from `delta` before the list until
//! the end of the list. Faults restart the timers of most registries, so the node must also work while the TTL of a dead
//! instance runs. `docs/reference/discovery.md` has the rules. The cost is n log n in the size of the history.

use std::collections::BTreeMap;
use std::time::Duration;

use rashomon_history::{Call, ErrorCode, Key, Operation, Outcome, Returned, Time, Value};

use super::run::{Halt, Inconclusive, Run};
use crate::operation::NEVER;
use crate::report::{AnomalyKind, UnknownReason};

/// A time span in nanoseconds, without its end.
#[derive(Clone, Copy)]
struct Span {
    from: u64,
    to: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Live,
    Dead,
    Deregistered,
}

impl State {
    /// Counts how often an instance was in this state for so long that a list had to show it.
    fn count_name(self) -> &'static str {
        match self {
            Self::Live => "checked-live",
            Self::Dead => "checked-dead",
            Self::Deregistered => "checked-deregistered",
        }
    }
}

/// The calls of one instance that did not fail, and the lists that contain it. All are sorted by invocation.
#[derive(Default)]
struct Instance {
    registers: Vec<u32>,
    /// Registers and heartbeats.
    renewals: Vec<u32>,
    deregisters: Vec<u32>,
    listed_by: Vec<u32>,
}

#[derive(Default)]
struct Service<'a> {
    instances: BTreeMap<&'a Value, Instance>,
    /// The lists that succeeded, by invocation.
    lists: Vec<u32>,
}

/// An instance that was certainly in a state during a span, in which its node worked.
struct Period {
    state: State,
    span: Span,
    /// How long a list may ignore the state, in nanoseconds.
    delay: u64,
}

pub(super) fn check(run: &mut Run<'_>, ttl: Duration, delta: Duration) -> Result<Inconclusive, Halt> {
    let [ttl, delta] = [ttl, delta].map(|duration| u64::try_from(duration.as_nanos()).unwrap_or(NEVER));
    let services = services(run)?;
    run.objects(services.len());
    let working = working_spans(run, ttl, delta);
    for (key, service) in &services {
        for (id, instance) in &service.instances {
            run.step()?;
            check_registered(run, (key, id), instance);
            let Some(register) = instance.registers.first() else { continue };
            let working = &working[&run.operation(*register).node.as_deref()];
            for (state, span) in states(run, instance, ttl) {
                let delay = if state == State::Dead { ttl.saturating_add(delta) } else { delta };
                for node in working {
                    run.step()?;
                    let span = Span { from: span.from.max(node.from), to: span.to.min(node.to) };
                    check_period(run, (key, id), instance, &service.lists, &Period { state, span, delay });
                }
            }
        }
    }
    let states = [State::Live, State::Dead, State::Deregistered];
    Ok(states.into_iter().map(State::count_name).find(|name| run.counted(name) == 0).map(|name| {
        UnknownReason::nothing(format!(
            "{name} is 0: no instance was in that state for long enough while its node worked; check the TTL, or \
             use a longer run with longer gaps between faults"
        ))
    }))
}

fn services<'a>(run: &mut Run<'a>) -> Result<BTreeMap<&'a Key, Service<'a>>, Halt> {
    let mut services: BTreeMap<&Key, Service<'_>> = BTreeMap::new();
    for index in 0..run.order.len() {
        run.step()?;
        let position = run.order[index];
        let Operation { call: Call::Custom(call), outcome, .. } = run.operation(position) else {
            return Err(Halt::UnsupportedOperation(position));
        };
        let Service { instances, lists } = services.entry(&call.key).or_default();
        match (call.name.as_str(), call.arguments.as_slice(), outcome.returned()) {
            ("list", [], None) => {}
            ("list", [], Some(Returned::List(ids))) => {
                run.push(lists, position)?;
                for id in ids {
                    let Instance { listed_by, .. } = instances.entry(id).or_default();
                    if listed_by.last() != Some(&position) {
                        run.push(listed_by, position)?;
                    }
                }
            }
            ("register" | "heartbeat" | "deregister", [_], _) if matches!(outcome, Outcome::Fail(_)) => {}
            ("deregister", [id], _) => run.push(&mut instances.entry(id).or_default().deregisters, position)?,
            (name @ ("register" | "heartbeat"), [id], _) => {
                let instance = instances.entry(id).or_default();
                instance.registers.extend((name == "register").then_some(position));
                run.push(&mut instance.renewals, position)?;
            }
            _ => return Err(Halt::UnsupportedOperation(position)),
        }
    }
    Ok(services)
}

/// When the client stopped waiting.
fn completed(operation: &Operation) -> u64 {
    operation.completed.map_or(NEVER, |time| time.0)
}

/// The latest time at which the operation can take effect.
fn latest_effect(operation: &Operation) -> u64 {
    if matches!(operation.outcome, Outcome::Info(_)) { NEVER } else { completed(operation) }
}

/// By node: when it worked for longer than `delta`.
fn working_spans<'a>(run: &Run<'a>, ttl: u64, delta: u64) -> BTreeMap<Option<&'a str>, Vec<Span>> {
    let mut nodes: BTreeMap<_, (Vec<&Operation>, Vec<Span>)> = BTreeMap::new();
    for operation in run.operations {
        let (successes, errors) = nodes.entry(operation.node.as_deref()).or_default();
        // Otherwise a registry that loses instances would be excused by its own errors.
        let is_rejected = operation.outcome.error_code() == Some(ErrorCode::SessionExpired);
        // A call may wait for an election, and succeed after the timers have restarted.
        let is_in_time = completed(operation).saturating_sub(operation.invoked.0) <= delta;
        if is_in_time && (operation.outcome.returned().is_some() || is_rejected) {
            successes.push(operation);
        } else {
            errors.push(Span { from: operation.invoked.0, to: completed(operation) });
        }
    }
    let long_spans = |(successes, errors)| {
        renewed_spans(successes, errors, ttl).into_iter().filter(|span| span.to - span.from > delta).collect()
    };
    nodes.into_iter().map(|(node, operations)| (node, long_spans(operations))).collect()
}

/// Each renewal counts from its completion until `ttl` after its invocation, or until the next interruption.
fn renewed_spans(renewals: Vec<&Operation>, mut interruptions: Vec<Span>, ttl: u64) -> Vec<Span> {
    // Afterwards `from` is the earliest start of this interruption and of all that end later.
    interruptions.sort_by_key(|interruption| interruption.to);
    for index in (1..interruptions.len()).rev() {
        interruptions[index - 1].from = interruptions[index - 1].from.min(interruptions[index].from);
    }
    let span = |renewal: &Operation| {
        let next = interruptions.get(interruptions.partition_point(|over| over.to < renewal.invoked.0));
        let to = renewal.invoked.0.saturating_add(ttl).min(next.map_or(NEVER, |next| next.from));
        Span { from: completed(renewal), to }
    };
    let mut spans: Vec<Span> = renewals.into_iter().map(span).filter(|span| span.from < span.to).collect();
    spans.sort_by_key(|span| span.from);
    spans.dedup_by(|next, merged| {
        let touches = next.from <= merged.to;
        if touches {
            merged.to = merged.to.max(next.to);
        }
        touches
    });
    spans
}

/// When the state of the instance was certain. `Dead` begins with its last renewal.
fn states(run: &Run<'_>, instance: &Instance, ttl: u64) -> Vec<(State, Span)> {
    let operations = |positions: &[u32]| positions.iter().map(|position| run.operation(*position)).collect::<Vec<_>>();
    let last_effect = |positions| operations(positions).into_iter().map(latest_effect).max().unwrap_or(NEVER);
    let registered = last_effect(&instance.registers);
    let deregisters = operations(&instance.deregisters);
    let after_register = deregisters.iter().copied().filter(|deregister| deregister.invoked.0 > registered);
    let deregistered = after_register.map(latest_effect).min().unwrap_or(NEVER);

    let mut renewals = operations(&instance.renewals);
    renewals.retain(|renewal| renewal.outcome.returned().is_some());
    let interruptions = deregisters.iter().map(|deregister| Span { from: deregister.invoked.0, to: NEVER }).collect();
    let live = renewed_spans(renewals, interruptions, ttl).into_iter().map(|span| (State::Live, span));
    live.chain([
        (State::Dead, Span { from: last_effect(&instance.renewals), to: deregistered }),
        (State::Deregistered, Span { from: deregistered, to: NEVER }),
    ])
    .collect()
}

/// Reports the first list that contradicts the period.
fn check_period(run: &mut Run<'_>, (key, id): (&Key, &Value), instance: &Instance, lists: &[u32], period: &Period) {
    let Period { state, span, delay } = *period;
    let operations = run.operations;
    let at = move |position: u32| &operations[position as usize];
    let due = span.from.saturating_add(delay);
    // A heartbeat that succeeds before the register does not oblige a list to show the instance.
    let is_registered =
        |list: &u32| instance.registers.first().is_some_and(|first| at(*first).invoked.0 <= completed(at(*list)));
    let mut lists = during(operations, lists, due, span.to).filter(is_registered).peekable();
    let mut listed_by = during(operations, &instance.listed_by, due, span.to).filter(is_registered);
    // A death is only observed if the instance was listed before.
    let is_observed = lists.peek().is_some() && (state == State::Live || !instance.listed_by.is_empty());
    run.count(state.count_name(), is_observed.into());
    let wrong = match state {
        State::Live => lists.find(|list| listed_by.next() != Some(*list)),
        State::Dead | State::Deregistered => listed_by.next(),
    };
    let Some(list) = wrong else { return };
    let (kind, calls, what) = match state {
        State::Live => (AnomalyKind::NotListed, &instance.renewals, "was missing, although it was live"),
        State::Dead => (AnomalyKind::DeadListed, &instance.renewals, "was listed, although it had no heartbeat"),
        State::Deregistered => {
            (AnomalyKind::DeregisteredListed, &instance.deregisters, "was listed, although it was deregistered")
        }
    };
    let last = calls.iter().copied().rfind(|call| latest_effect(at(*call)) <= completed(at(list))).unwrap_or(list);
    run.violation(kind, Some(key), &[last, list], |describer| {
        format!(
            "Instance {id} of {key} {what} and its node worked since {}, so lists had to show that from {} on: {}; but {}.",
            Time(span.from),
            Time(due),
            describer.whole(last),
            describer.whole(list)
        )
    });
}

/// The lists that were invoked at `from` or later, and completed before `to`.
fn during(operations: &[Operation], lists: &[u32], from: u64, to: u64) -> impl Iterator<Item = u32> {
    let first_at = |time: u64| lists.partition_point(|list| operations[*list as usize].invoked.0 < time);
    let invoked = &lists[first_at(from.min(to))..first_at(to)];
    invoked.iter().copied().filter(move |list| completed(&operations[*list as usize]) < to)
}

/// No delay explains an instance that is listed before it is registered.
fn check_registered(run: &mut Run<'_>, (key, id): (&Key, &Value), instance: &Instance) {
    let registered = instance.registers.first().map_or(NEVER, |register| run.operation(*register).invoked.0);
    if let Some(list) = instance.listed_by.iter().copied().find(|list| completed(run.operation(*list)) < registered) {
        run.violation(AnomalyKind::Unexpected, Some(key), &[list], |describer| {
            format!("{}, although no client had registered {id} by then.", describer.whole(list))
        });
    }
}
