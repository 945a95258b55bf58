//! What happens to the connected nodes of the relay. They are a bare majority, so whatever they forget is lost.

use rashomon_nemesis::FaultKind;

use super::mix::Features;
use crate::scenarios::NodeChoice::{Connected, Follower, Leader};
use crate::scenarios::Request::{Read, Write};
use crate::scenarios::draft::DISK_ERRORS;
use crate::scenarios::{Delay, Draft, Event, FaultName, NodeName, Round};

/// The share of the faults of carriers that are disk errors, if the run has them.
const DISK_ERROR_PERCENT: u32 = 70;
const MAX_WRITES_DURING_ERROR: u64 = 3;
/// A write has usually reached the disks of the followers by then.
const WRITE_TIME: Delay = Delay::Ms(20);
/// The share of the crashes of carriers that wait for a file operation.
const AIMED_CRASH_PERCENT: u32 = 60;
/// How many syncs or file operations a crash may wait for. An election and a catch-up have about that many.
const MAX_AWAITED_EVENTS: u64 = 4;
/// The share of these events that are any file operation, instead of a sync.
const FILE_OPERATION_PERCENT: u32 = 35;
const MAX_FILE_OPERATION: u16 = 8;
/// The share of those at which the other threads go on for a while.
const HOLD_PERCENT: u32 = 25;
/// The short ones let the next swap interrupt the command. The long ones let it time out, and be repeated.
const COMMAND_TIMES: [Delay; 6] = [
    Delay::Ms(15),
    Delay::Ms(30),
    Delay::Ms(100),
    Delay::Ms(300),
    Delay::FailoverPercent(80),
    Delay::FailoverPercent(150),
];

pub(super) fn slow_down(round: &mut Round, features: &Features) {
    for fault in &features.slowness {
        round.inject_everywhere(fault);
    }
}

/// All nodes crash right after a write, so that none can help another one with its data.
pub(super) fn crash_all(round: &mut Round, crash: &FaultName, features: &Features) {
    round.await_successes(Write, 1);
    round.inject_everywhere(crash);
    round.heal();
    slow_down(round, features);
    round.await_successes(Read, 1);
}

/// Hits a follower just before the leader leaves, so that the leader can't repair it. With three nodes, it is the only one that
/// carries the last writes to the next majority. Returns the nodes to restore.
pub(super) fn hit_carriers(draft: &mut Draft, round: &mut Round, features: &Features) -> Vec<NodeName> {
    let has_disk_error = features.has_disk_errors && draft.rng.chance(DISK_ERROR_PERCENT);
    let fault = if has_disk_error { draft.fault(&DISK_ERRORS) } else { features.crash.clone() };
    let Some(fault) = fault else { return Vec::new() };
    let carrier = round.pick("carrier", Follower);
    if has_disk_error {
        let leader = round.pick("leader", Leader);
        round.inject(&fault, &carrier);
        for _ in 0..draft.rng.between(1, MAX_WRITES_DURING_ERROR) {
            round.send(Write, &leader, 1);
            round.sleep(WRITE_TIME);
        }
        return vec![carrier];
    }
    if draft.rng.chance(AIMED_CRASH_PERCENT) {
        await_file_operation(draft, round, &carrier);
    }
    round.inject(&fault, &carrier);
    if draft.plan.voters().len() <= 3 {
        return vec![carrier];
    }
    let other = round.pick("other-carrier", Follower);
    round.inject(&fault, &other);
    vec![carrier, other]
}

/// Stops the node at one of the file operations that a few writes cause. Some of those belong to a snapshot.
fn await_file_operation(draft: &mut Draft, round: &mut Round, node: &NodeName) {
    let leader = round.pick("leader", Leader);
    for number in 0..draft.rng.between(1, MAX_AWAITED_EVENTS) {
        let Some(event) = random_file_event(draft) else { return };
        if number == 0 || draft.rng.chance(50) {
            round.send(Write, &leader, draft.rng.pick(&[1, 3]));
        }
        round.await_event(event, node, Delay::FailoverPercent(30));
    }
}

/// A node crashes while it votes or catches up.
pub(super) fn interrupt(draft: &mut Draft, round: &mut Round, features: &Features) {
    let Some(crash) = &features.crash else { return };
    let node = round.pick("interrupted", Connected);
    for _ in 0..draft.rng.between(1, MAX_AWAITED_EVENTS) {
        if let Some(event) = random_file_event(draft) {
            round.await_event(event, &node, Delay::FailoverPercent(100));
        }
    }
    round.inject(crash, &node);
    round.restore(&node);
}

/// `None` in real time, where a node can't be stopped there.
fn random_file_event(draft: &mut Draft) -> Option<Event> {
    if !draft.is_in_virtual_time() {
        return None;
    }
    if draft.rng.chance(FILE_OPERATION_PERCENT) {
        let is_held = draft.allows(FaultKind::Hold) && draft.rng.chance(HOLD_PERCENT);
        return Some(draft.file_operation(MAX_FILE_OPERATION, is_held));
    }
    Some(draft.rng.pick(&[&Event::Sync, &Event::AfterSync]).clone())
}

/// The swap that follows may interrupt the work that the command has started.
pub(super) fn run_maintenance(draft: &mut Draft, round: &mut Round, features: &Features) {
    if features.commands.is_empty() {
        return;
    }
    let command = &features.commands[draft.rng.below(features.commands.len())];
    let choice = if command.needs_leader { Leader } else { draft.rng.pick(&[Leader, Follower]) };
    for _ in 0..draft.rng.pick(&[1, 1, 2]) {
        let node = round.pick("maintained", choice);
        round.inject(&command.fault, &node);
        round.sleep(draft.rng.pick(&COMMAND_TIMES));
        round.restore(&node);
    }
}
