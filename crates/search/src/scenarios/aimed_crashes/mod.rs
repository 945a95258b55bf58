//! Crashes a node in the middle of some work, before its Nth file operation.
//!
//! Crashes at random times nearly always hit the same few calls on the log. So each round first chooses an activity, starts it, and
//! counts the file operations from there. It ends with reads, because later writes could hide what was lost.

mod activities;
mod mix;

use rashomon_nemesis::DiskBehavior;
use rashomon_plan::WholePlan;

use super::NodeChoice::{Connected, Follower, Leader};
use super::Request::{Read, Write};
use super::draft::MaintenanceCommand;
use super::{Delay, Draft, Event, FaultName, Focus, NodeName, Round, Scenario};
use activities::{Activity, COMMAND_TIME};
use mix::Mix;

pub(super) const AIMED_CRASHES: Scenario = Scenario::new(
    "aimed-crashes",
    "starts a write, a maintenance command, a recovery or a shutdown, and crashes at its Nth file operation",
    weight,
    build,
)
.with_focus(Focus::Files);

/// Each start of a server costs CPU time, and the history is only checked at the end.
const MIN_ROUNDS: u64 = 8;
const MAX_ROUNDS: u64 = 20;
/// The share of the runs that begin with a crash during the very first start.
const FIRST_START_PERCENT: u32 = 35;
/// The share of the disk errors that a crash follows. Otherwise the node is only killed, which keeps what it has written.
const CRASH_AFTER_ERROR_PERCENT: u32 = 50;
/// The share of the disk errors that a clean stop follows. A server may then save state that the error has made wrong.
const STOP_AFTER_ERROR_PERCENT: u32 = 30;
const MAX_WRITES_AFTER_ERROR: u64 = 5;
/// Most servers have handled a write by then.
const WRITE_TIME: Delay = Delay::Ms(30);
/// How long a member may take to serve again, before the next round hits it anyway.
const REJOIN_TIME: Delay = Delay::FailoverPercent(200);

fn weight(draft: &Draft) -> u32 {
    match draft.own_servers() {
        _ if !draft.is_in_virtual_time() || !Mix::is_possible(draft) => 0,
        // Locks store little, and their clients mostly wait.
        1 if draft.plan.workload.has_leases() => 25,
        1 => 100,
        _ => 20,
    }
}

fn build(draft: &mut Draft) {
    let mix = Mix::random(draft);
    draft.max_keys = Some(mix.keys);
    draft.max_calls_per_key = mix.max_calls_per_key;
    if may_crash_first_start(draft) && draft.rng.chance(FIRST_START_PERCENT) {
        draft.add_round(|draft, round| crash_first_start(draft, round, &mix));
    }
    if let Some(command) = mix.command(draft) {
        draft.add_round(|_, round| complete_command(round, &command));
    }
    for _ in 0..draft.rng.between(MIN_ROUNDS, MAX_ROUNDS) {
        draft.add_round(|draft, round| interrupt_activity(draft, round, &mix));
    }
}

/// A cluster may need an operator if its bootstrap is interrupted. Clients that work by themselves need a server from the beginning.
fn may_crash_first_start(draft: &Draft) -> bool {
    let plan = &draft.plan;
    let is_allowed = plan.system.abilities().configuration.disk_behaviors().contains(&DiskBehavior::UnsyncedFirstStart);
    let has_idle_clients = plan.has_stateless_clients() && !plan.has_invariants();
    let is_first = draft.rounds.is_empty() && plan.virtual_time().initial_data.is_empty();
    is_allowed && is_first && has_idle_clients && plan.nodes == 1
}

fn crash_first_start(draft: &mut Draft, round: &mut Round, mix: &Mix) {
    let Some(crash) = mix.crash(draft) else { return };
    let node = round.pick("node", Connected);
    round.start_for_first_time();
    activities::await_first_start(draft, round, &node);
    round.inject(&crash, &node);
    round.restore(&node);
    round.await_successes(Read, 1);
}

/// The other rounds may interrupt every command, and then nothing would show that the commands work at all.
fn complete_command(round: &mut Round, command: &MaintenanceCommand) {
    round.await_successes(Write, 1);
    let node = round.pick("node", if command.needs_leader { Leader } else { Connected });
    round.inject(&command.fault, &node);
    round.sleep(COMMAND_TIME);
    round.heal();
}

fn interrupt_activity(draft: &mut Draft, round: &mut Round, mix: &Mix) {
    let activity = mix.activity(draft);
    if let Some(preemption) = &mix.preemption {
        round.inject_everywhere(preemption);
    }
    // Files mostly grow with their first writes, and those must not pass unobserved.
    let writes = if matches!(activity, Activity::RareSync(_)) { 1 } else { draft.rng.pick(&mix.writes) };
    round.await_successes(Write, writes);
    let choice = match &activity {
        Activity::Maintenance(command) if command.needs_leader => Leader,
        _ if draft.plan.voters().len() == 1 => Connected,
        Activity::CatchUp => Follower,
        _ => draft.rng.pick(&[Leader, Follower]),
    };
    let node = round.pick("node", choice);
    let aimed_crash = activity.begin(draft, round, &node, mix);

    let mut is_down = matches!(activity, Activity::CleanStop);
    let mut has_crash = true;
    if !is_down && let Some(error) = mix.disk_error(draft) {
        fail_disk(draft, round, &node, &error);
        // A server may wait for free space before it exits, and a stop that the user has named must not end with a kill.
        if let Some(stop) = mix.stop.as_ref().filter(|_| !draft.has_named_faults)
            && draft.rng.chance(STOP_AFTER_ERROR_PERCENT)
        {
            round.inject(stop, &node);
            is_down = true;
        }
        has_crash = draft.rng.chance(CRASH_AFTER_ERROR_PERCENT);
    }
    // Only a power loss can still affect a node that is down.
    let crash = aimed_crash.or_else(|| activity.crash(draft, mix));
    match crash.filter(|crash| has_crash && (!is_down || crash.is_power_loss())) {
        Some(crash) if mix.crashes_all => round.inject_everywhere(&crash),
        Some(crash) => round.inject(&crash, &node),
        None => {}
    }
    round.heal();
    verify(draft, round, &node, mix);
}

/// The node is still before its file operation, so that one fails first. The error often passes, and the server goes on.
fn fail_disk(draft: &mut Draft, round: &mut Round, node: &NodeName, error: &FaultName) {
    round.inject(error, node);
    round.sleep(WRITE_TIME);
    let writer = if draft.servers == 1 { node.clone() } else { round.pick("writer", Leader) };
    for _ in 0..draft.rng.between(1, MAX_WRITES_AFTER_ERROR) {
        round.send(Write, &writer, 1);
        round.sleep(WRITE_TIME);
    }
}

fn verify(draft: &Draft, round: &mut Round, node: &NodeName, mix: &Mix) {
    // Each read chooses its key at random.
    round.await_successes(Read, 2 * mix.keys - 1);
    if draft.servers > 1 {
        round.await_event(Event::Serving, node, REJOIN_TIME);
        round.send(Read, node, 1);
    }
}
