//! For applications: each round fails one kind of call, or crashes its caller just before or after it.
//!
//! A failed call costs no restart, so one run tries many pairs of site and failure. The [map](crate::SystemMap) has the sites. Until it
//! does, the rounds aim at any call to a role.

use std::num::NonZeroU16;

use rashomon_core::{CallFailure, CallRole, split_call_site};
use rashomon_nemesis::FaultKind;
use rashomon_nemesis::faults::call::CallSelector;
use rashomon_run::virtual_time::SiteFault;

use super::Request::{Read, Write};
use super::{Delay, Draft, Event, FaultName, NodeChoice, Round, Scenario};
use crate::map::{CallAim, weighted_choice};

pub(super) const CALLS: Scenario = Scenario::new(
    "calls",
    "one call to another role fails at a time, or its caller crashes just before or after it",
    weight,
    build,
);

const FAILURE_ROUNDS: usize = 18;
const CRASH_ROUNDS: usize = 2;
/// Enough for the state that later operations need, such as some stock for orders.
const FIRST_WRITES: u16 = 6;
/// A worker may only look for new work every few seconds.
const WAIT: Delay = Delay::Ms(5_000);
const WRITES_PER_WAIT: u16 = 12;
/// For each failed call: the time until its caller has probably tried again.
const RETRY_MS: u32 = 1_000;
/// Each is a little longer than a common timeout. An idle application costs little in virtual time.
const SILENCES_MS: [u32; 6] = [3_000, 3_000, 6_000, 11_000, 31_000, 61_000];
const DOWN_MS: [u32; 3] = [10, 10, 2_000];
/// Without a map, a fault may skip this many calls to reach the later ones of a request.
const MAX_BLIND_NUMBER: u64 = 4;
/// Somebody else's service has no transaction in common with the application.
const EXTERNAL_WEIGHT: f64 = 5.0;
/// A caller can repeat these without harm.
const READS: [&str; 6] = ["GET", "HEAD", "OPTIONS", "SELECT", "BEGIN", "ROLLBACK"];
const READ_WEIGHT: f64 = 0.25;

fn weight(draft: &Draft) -> u32 {
    let plan = &draft.plan;
    let has_failures = CallFailure::ALL.into_iter().any(|failure| fault(draft, failure, None).is_some());
    match plan.system.abilities().definition {
        _ if !has_failures || plan.workload.has_leases() => 0,
        Some(definition) if definition.is_application(plan) => 300,
        _ => 15,
    }
}

fn build(draft: &mut Draft) {
    let roles = Vec::from_iter(draft.plan.system.abilities().configuration.call_roles(&draft.plan).into_values());
    let failures = CallFailure::ALL.into_iter().filter(|failure| fault(draft, *failure, None).is_some());
    let failures = Vec::from_iter(failures.map(SiteFault::Call));
    let kill = draft.fault(&["kill"]);
    let mut kinds = vec![failures; FAILURE_ROUNDS];
    kinds.extend(vec![vec![SiteFault::Kind(FaultKind::Kill)]; if kill.is_some() { CRASH_ROUNDS } else { 0 }]);
    draft.rng.shuffle(&mut kinds);

    draft.add_round(|_, round| round.await_successes(Write, FIRST_WRITES));
    for faults in kinds {
        let Some(aim) = aim(draft, &faults, &roles) else { continue };
        draft.add_round(|draft, round| {
            match (aim.fault, &kill) {
                (SiteFault::Call(failure), _) => fail_call(draft, round, failure, &aim),
                (SiteFault::Kind(_), Some(kill)) => crash_caller(draft, round, kill, &aim),
                (SiteFault::Kind(_), None) => {}
            }
            round.await_successes(Write, 1);
            round.await_successes(Read, 1);
        });
    }
}

/// The variant that the user has named has its own site, or none.
fn fault(draft: &Draft, failure: CallFailure, calls: Option<&CallSelector>) -> Option<FaultName> {
    let name = format!("call:{}", failure.name());
    calls.and_then(|calls| draft.allowed_fault(&format!("{name}={calls}"))).or_else(|| draft.allowed_fault(&name))
}

fn aim(draft: &mut Draft, faults: &[SiteFault], roles: &[CallRole]) -> Option<CallAim> {
    let weight = |site: &str, fault: SiteFault| pair_weight(site, fault, roles);
    if draft.targets.has_calls() {
        return draft.targets.aim_at_call(faults, weight, &mut draft.rng);
    }
    let plan = &draft.plan;
    // Only clients call the nodes in front, unless there are no others.
    let mut callees = plan.roles();
    callees.retain(|_, nodes| nodes.iter().any(|node| plan.system.port(plan, *node) != 0));
    let is_in_front = |nodes: &[_]| nodes.iter().all(|node| plan.layout().client_nodes.contains(node));
    let has_backend = callees.values().any(|nodes| !is_in_front(nodes));
    callees.retain(|_, nodes| !has_backend || !is_in_front(nodes));
    let pairs = callees.keys().flat_map(|role| faults.iter().map(move |fault| (format!(">{role}"), *fault)));
    let pairs = pairs.map(|(site, fault)| ((site.clone(), fault), weight(&site, fault)));
    let (site, fault) = weighted_choice(pairs, &mut draft.rng)?;
    Some(CallAim { site, fault, number: NonZeroU16::new(draft.rng.between(1, MAX_BLIND_NUMBER) as u16)? })
}

/// 0 if the fault is impossible at this site.
fn pair_weight(site: &str, fault: SiteFault, roles: &[CallRole]) -> f64 {
    let (caller, callee, request) = split_call_site(site);
    let role = |name: &str| roles.iter().find(|role| role.name == name);
    let is_external = |name: &str| role(name).is_some_and(|role| !role.errors.is_empty());
    let is_possible = match fault {
        SiteFault::Kind(_) => !is_external(caller),
        SiteFault::Call(failure) => {
            // Without a caller, the site stands for all calls to its role.
            let may_be_http = request.contains('/') || caller.is_empty();
            let allows_faults = [caller, callee].into_iter().filter_map(role).all(|role| role.allows_faults);
            allows_faults && (!failure.is_error_status() || (is_external(callee) && may_be_http))
        }
    };
    let of_callee = if is_external(callee) { EXTERNAL_WEIGHT } else { 1.0 };
    let of_request = if is_read(site) { READ_WEIGHT } else { 1.0 };
    if is_possible { of_callee * of_request } else { 0.0 }
}

fn is_read(site: &str) -> bool {
    let (.., request) = split_call_site(site);
    request.split(' ').next().is_some_and(|verb| READS.contains(&verb))
}

fn fail_call(draft: &mut Draft, round: &mut Round, failure: CallFailure, aim: &CallAim) {
    let calls = CallSelector::random_from(&aim.site, aim.number, &mut draft.rng);
    let Some(fault) = fault(draft, failure, Some(&calls)) else { return };
    round.inject_everywhere(&fault);
    await_call(draft, round, Event::FailedCall, aim);
    let count = calls.numbers.map_or(1, |numbers| numbers.end().get() - numbers.start().get() + 1);
    let is_silent = failure == CallFailure::Timeout;
    round.sleep(Delay::Ms(if is_silent { draft.rng.pick(&SILENCES_MS) } else { RETRY_MS * u32::from(count) }));
    if failure == CallFailure::Late {
        // The late request may undo this write, or change what the read has returned.
        round.try_successes(Write, 1, WAIT);
        round.try_successes(Read, 1, WAIT);
    }
    round.heal();
}

fn crash_caller(draft: &mut Draft, round: &mut Round, kill: &FaultName, aim: &CallAim) {
    let event = Event::Call { site: aim.site.clone(), number: aim.number, is_after: draft.rng.chance(50) };
    await_call(draft, round, event, aim);
    let caller = round.pick("caller", NodeChoice::Source);
    round.inject(kill, &caller);
    round.sleep(Delay::Ms(draft.rng.pick(&DOWN_MS)));
    round.restore(&caller);
}

/// Sends the requests that may lead to the call.
fn await_call(draft: &Draft, round: &mut Round, event: Event, aim: &CallAim) {
    if is_read(&aim.site) {
        let node = round.pick("reader", NodeChoice::Responder);
        round.send(Read, &node, 1);
    }
    round.await_at_any_node(event, WAIT);
    if draft.may_add_load() {
        round.write_during_wait(WRITES_PER_WAIT);
    }
}
