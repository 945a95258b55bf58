//! For applications: each round fails one kind of call, or crashes or pauses its caller just before or after it.
//!
//! A failed call costs no restart, so one run tries many pairs of site and failure. The [map](crate::SystemMap) has the sites. Until it
//! does, the rounds aim at any call to a role.

mod aim;

use rashomon_core::CallFailure;
use rashomon_nemesis::FaultKind;
use rashomon_nemesis::faults::call::CallSelector;
use rashomon_run::virtual_time::SiteFault;

use super::NodeChoice::{Leader, Node, Responder, Source};
use super::Request::{Read, Write};
use super::draft::MaintenanceCommand;
use super::{Delay, Draft, Event, FaultName, Focus, NodeName, Round, Scenario};
use crate::map::CallAim;
use aim::{Work, is_read, random_caller};

pub(super) const CALLS: Scenario = Scenario::new(
    "calls",
    "one call to another role fails at a time, or its caller crashes or pauses just before or after it",
    weight,
    build,
)
.with_focus(Focus::Calls);

const FAILURE_ROUNDS: usize = 18;
const CRASH_ROUNDS: usize = 2;
const PAUSE_ROUNDS: usize = 1;
/// Enough for the state that later operations need, such as some stock for orders.
const FIRST_WRITES: u16 = 6;
/// A worker may only look for new work every few seconds.
const WAIT: Delay = Delay::Ms(5_000);
const WRITES_PER_WAIT: u16 = 12;
/// For each failed call: the time until its caller has probably tried again.
const RETRY_MS: u32 = 1_000;
/// Each is a little longer than a common timeout.
const SILENCES_MS: [u32; 6] = [3_000, 3_000, 6_000, 11_000, 31_000, 61_000];
const DOWN_MS: [u32; 3] = [10, 10, 2_000];
/// While a call or its caller is stuck: how many writes overtake it, and how often a maintenance command does.
const OVERTAKING_WRITES: [u16; 3] = [1, 1, 6];
const OVERTAKING_COMMAND_PERCENT: u32 = 50;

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
    let mut kinds = vec![failures; FAILURE_ROUNDS];
    // A pause only matters if another node goes on.
    let pauses = if draft.own_servers() > 1 { PAUSE_ROUNDS } else { 0 };
    for (kind, rounds) in [(FaultKind::Kill, CRASH_ROUNDS), (FaultKind::Pause, pauses)] {
        if draft.allowed_fault(kind.name()).is_some() {
            kinds.extend(vec![vec![SiteFault::Kind(kind)]; rounds]);
        }
    }
    draft.rng.shuffle(&mut kinds);

    draft.add_round(|_, round| round.await_successes(Write, FIRST_WRITES));
    for faults in kinds {
        let work = Work::random(draft, &roles);
        let aimed = work.aim(draft, &faults, &roles).map(|aim| (work, aim));
        let Some((work, aim)) = aimed.or_else(|| Some((Work::Load, Work::Load.aim(draft, &faults, &roles)?))) else {
            continue;
        };
        draft.add_round(|draft, round| {
            match aim.fault {
                SiteFault::Call(failure) => fail_call(draft, round, failure, &work, &aim),
                SiteFault::Kind(kind) => stop_caller(draft, round, kind, &work, &aim),
            }
            round.heal();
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

fn fail_call(draft: &mut Draft, round: &mut Round, failure: CallFailure, work: &Work, aim: &CallAim) {
    let calls = CallSelector::random_from(&aim.site, aim.number, &mut draft.rng);
    let Some(fault) = fault(draft, failure, Some(&calls)) else { return };
    round.inject_everywhere(&fault);
    await_call(draft, round, Event::FailedCall, work, aim);
    let count = calls.numbers.map_or(1, |numbers| numbers.end().get() - numbers.start().get() + 1);
    if failure == CallFailure::Timeout {
        overtake(draft, round, work, None);
        round.sleep(Delay::Ms(draft.rng.pick(&SILENCES_MS)));
        return;
    }
    round.sleep(Delay::Ms(RETRY_MS * u32::from(count)));
    if failure == CallFailure::Late {
        // The late request may undo these writes, or change what the read has returned.
        overtake(draft, round, work, None);
    }
}

fn stop_caller(draft: &mut Draft, round: &mut Round, kind: FaultKind, work: &Work, aim: &CallAim) {
    let Some(fault) = draft.allowed_fault(kind.name()) else { return };
    let event = Event::Call { site: aim.site.clone(), number: aim.number, is_after: draft.rng.chance(50) };
    await_call(draft, round, event, work, aim);
    let caller = round.pick("caller", Source);
    round.inject(&fault, &caller);
    if kind.crashes_nodes() {
        round.sleep(Delay::Ms(draft.rng.pick(&DOWN_MS)));
    } else {
        // The others take over its work by then, and it wakes up with an outdated view.
        round.sleep(Delay::Ms(draft.rng.pick(&SILENCES_MS)));
        overtake(draft, round, work, Some(&caller));
    }
}

/// Begins the work, and sends the requests that may lead to the call.
fn await_call(draft: &mut Draft, round: &mut Round, event: Event, work: &Work, aim: &CallAim) {
    match work {
        Work::Load if is_read(&aim.site) => {
            let node = round.pick("reader", Responder);
            round.send(Read, &node, 1);
        }
        Work::Load => {}
        Work::Command(command) => begin_command(draft, round, command, None),
        Work::Recovery(kill) => {
            if let Some(caller) = random_caller(draft, &aim.site) {
                let node = round.pick("restarted", Node(caller));
                round.inject(kill, &node);
                round.restore(&node);
            }
        }
    }
    round.await_at_any_node(event, WAIT);
    if draft.may_add_load() {
        round.write_during_wait(WRITES_PER_WAIT);
    }
}

/// Lets other work pass a call that is stuck. That call may block all requests, so none of them has to succeed.
fn overtake(draft: &mut Draft, round: &mut Round, work: &Work, paused: Option<&NodeName>) {
    let mut commands = draft.commands();
    commands.retain(|command| command.activity() != work.in_map());
    if !commands.is_empty() && draft.rng.chance(OVERTAKING_COMMAND_PERCENT) {
        let command = &commands[draft.rng.below(commands.len())];
        begin_command(draft, round, command, paused);
    }
    round.try_successes(Write, draft.rng.pick(&OVERTAKING_WRITES), WAIT);
    round.try_successes(Read, 1, WAIT);
}

fn begin_command(draft: &mut Draft, round: &mut Round, command: &MaintenanceCommand, paused: Option<&NodeName>) {
    let choice = if command.needs_leader { Leader } else { Node(draft.rng.pick(&command.nodes)) };
    let node = round.pick_except("operator", choice, paused);
    round.inject(&command.fault, &node);
}
