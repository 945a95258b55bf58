//! The relay keeps only a bare majority connected, and swaps one node as soon as a request has succeeded.
//!
//! So each majority must hand all of its state to the next one, and a node that was repaired wrongly soon leads, where clients
//! notice it. The nodes that leave and return get requests at just that time.

use rashomon_nemesis::{FaultKind, NodeGroup};

use super::NodeChoice::{Absent, Connected, Follower, Leader, Replacement, Responder};
use super::Request::{Read, Write};
use super::sequences::DISK_ERRORS;
use super::{Delay, Draft, Event, FaultName, Gate, NodeName, Round, Scenario};

pub(super) const RELAY: Scenario = Scenario::new(
    "relay",
    "keeps a bare majority connected, and swaps one node after each success",
    |draft| if draft.plan.voters().len() >= 3 && !exits(draft).is_empty() { 60 } else { 0 },
    build,
);

/// The rounds of a leg have the same [`Mix`].
const ROUNDS_PER_LEG: usize = 10;
const LEGS: [usize; 2] = [2, 3];
const LEADER_PERCENT: u32 = 80;
/// With slow links or syncs, each leader leaves more unfinished work to the next.
const SLOW_PERCENT: u32 = 25;

/// What happens to a node that leaves, besides being cut off.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Exit {
    Run,
    Lag,
    Pause,
    Crash,
}

/// As in any swarm, only some features are on at a time. Percentages are shares of the rounds.
struct Mix {
    exits: Vec<Exit>,
    /// The writes that the leaving node gets, but can't commit.
    uncommitted_writes: [u16; 3],
    /// The writes that the absent node misses. If they are many, it needs a snapshot.
    missed_writes: [u16; 3],
    reset_percent: u32,
    restart_percent: u32,
    /// A leader that has only served a read may not have committed anything.
    read_percent: u32,
    interruption_percent: u32,
    maintenance_percent: u32,
}

fn exits(draft: &Draft) -> Vec<Exit> {
    let all = [
        (Exit::Run, draft.allows(FaultKind::Partition)),
        (Exit::Lag, draft.allows(FaultKind::Partition)),
        (Exit::Pause, draft.allows(FaultKind::Pause)),
        (Exit::Crash, draft.crash().is_some()),
    ];
    all.into_iter().filter_map(|(exit, is_allowed)| is_allowed.then_some(exit)).collect()
}

impl Mix {
    fn random(draft: &mut Draft) -> Self {
        use Exit::{Crash, Lag, Pause, Run};
        let allowed = exits(draft);
        let rng = &mut draft.rng;
        let mut exits = rng.pick(&[&[Run][..], &[Run, Lag, Pause], &[Lag, Pause], &[Run, Run, Crash]]).to_vec();
        exits.retain(|exit| allowed.contains(exit));
        Self {
            exits: if exits.is_empty() { allowed } else { exits },
            uncommitted_writes: rng.pick(&[[0, 1, 1], [1, 2, 3], [0, 4, 12]]),
            missed_writes: rng.pick(&[[0, 0, 0], [0, 0, 0], [0, 1, 2], [0, 1, 2], [0, 3, 8], [0, 3, 8], [0, 12, 30]]),
            reset_percent: rng.pick(&[0, 0, 50, 100]),
            restart_percent: rng.pick(&[0, 0, 10, 40]),
            read_percent: rng.pick(&[0, 30, 70]),
            interruption_percent: rng.pick(&[0, 0, 0, 40]),
            maintenance_percent: rng.pick(&[0, 20, 60]),
        }
    }
}

fn build(draft: &mut Draft) {
    draft.add_round(warm_up);
    for _ in 0..draft.rng.pick(&LEGS) {
        let mix = Mix::random(draft);
        for _ in 0..ROUNDS_PER_LEG {
            draft.add_round(|draft, round| swap(draft, round, &mix));
        }
        if let Some(removal) = draft.fault(&["membership"])
            && draft.rng.chance(30)
        {
            draft.add_round(|draft, round| replace_member(draft, round, &removal, &mix));
        }
    }
}

fn warm_up(draft: &mut Draft, round: &mut Round) {
    for names in [["packet:delay=5ms", "packet:delay=15ms"], ["disk:slow-sync=5ms", "disk:slow-sync=20ms"]] {
        if let Some(slowness) = draft.fault(&names)
            && draft.rng.chance(SLOW_PERCENT)
        {
            round.inject_everywhere(&slowness);
        }
    }
    round.await_successes(Write, 1);
}

fn swap(draft: &mut Draft, round: &mut Round, mix: &Mix) {
    if draft.rng.chance(mix.maintenance_percent) {
        run_maintenance(draft, round);
    }
    let returning = round.pick("returning", Replacement);
    let leaving = round.pick("leaving", if draft.rng.chance(LEADER_PERCENT) { Leader } else { Connected });
    leave(draft, round, &leaving, mix);
    if let Some(crash) = draft.crash()
        && draft.rng.chance(mix.restart_percent)
    {
        // This node may be the only one that carries the state to the next majority.
        let staying = round.pick("staying", Connected);
        round.inject(&crash, &staying);
        round.restore(&staying);
    }
    come_back(draft, round, &returning, mix);
    if draft.rng.chance(mix.interruption_percent) {
        interrupt(draft, round);
    }
    work(draft, round, mix);
}

fn leave(draft: &mut Draft, round: &mut Round, node: &NodeName, mix: &Mix) {
    let exit = draft.rng.pick(&mix.exits);
    if draft.allows(FaultKind::Partition) {
        if exit == Exit::Lag || draft.rng.chance(30) {
            // The responses of its peers are held, and arrive when they are out of date.
            round.gate(node, Gate::Deaf);
            round.send(draft.rng.pick(&[Read, Write]), node, 1);
            round.sleep(draft.part_of_failover(50));
        }
        round.gate(node, if exit == Exit::Lag { Gate::Lagging } else { Gate::Closed });
    }
    round.send(Write, node, draft.rng.pick(&mix.uncommitted_writes));
    let halt = match exit {
        Exit::Run | Exit::Lag => None,
        Exit::Pause => draft.fault(&["pause"]),
        Exit::Crash => draft.crash(),
    };
    if let Some(halt) = halt {
        round.sleep(draft.part_of_failover(15));
        round.inject(&halt, node);
    }
}

/// Its links open one direction after the other, with requests in between.
fn come_back(draft: &mut Draft, round: &mut Round, node: &NodeName, mix: &Mix) {
    let has_gates = draft.allows(FaultKind::Partition);
    if has_gates && draft.rng.chance(mix.reset_percent) {
        round.drop_messages(node);
    }
    let may_be_paused = mix.exits.contains(&Exit::Pause);
    if has_gates && may_be_paused {
        round.pass_message(node);
    }
    round.restore(node);
    round.send(Read, node, may_be_paused.into());
    if has_gates {
        if draft.rng.chance(50) {
            round.gate(node, draft.rng.pick(&[Gate::Deaf, Gate::Mute]));
            round.send(draft.rng.pick(&[Read, Read, Write]), node, 1);
        }
        round.gate(node, Gate::Open);
    }
}

/// A node crashes, or its disk fails, while it votes or catches up.
fn interrupt(draft: &mut Draft, round: &mut Round) {
    let disk_error = if draft.rng.chance(25) { draft.fault(&DISK_ERRORS) } else { None };
    let is_disk_error = disk_error.is_some();
    let Some(fault) = disk_error.or(draft.crash()) else { return };
    let node = round.pick("interrupted", Connected);
    if draft.is_in_virtual_time() {
        for _ in 0..draft.rng.between(1, 4) {
            let event = draft.rng.pick(&[&Event::Sync, &Event::AfterSync]).clone();
            round.await_event(event, &node, Delay::FailoverPercent(100));
        }
    }
    round.inject(&fault, &node);
    if is_disk_error {
        let leader = round.pick("leader", Leader);
        round.send(Write, &leader, 2);
        round.sleep(draft.part_of_failover(50));
    }
    round.restore(&node);
}

fn work(draft: &mut Draft, round: &mut Round, mix: &Mix) {
    // A watch also responds on a node that has no leader.
    if draft.rng.chance(mix.read_percent) && draft.plan.has_stateless_clients() {
        round.await_successes(Read, 1);
        return;
    }
    round.await_successes(Write, 1);
    // It is now certainly out of date.
    let absent = round.pick("absent", Absent);
    round.send(Read, &absent, 1);
    if mix.exits.contains(&Exit::Lag) {
        round.pass_message(&absent);
        round.send(Read, &absent, 1);
    }
    let missed = draft.rng.pick(&mix.missed_writes);
    if missed > 1 && draft.rng.chance(50) {
        let responder = round.pick("responder", Responder);
        round.send(Write, &responder, missed.min(4));
    }
    round.await_successes(Write, missed);
    if draft.rng.chance(30) {
        let follower = round.pick("follower", Follower);
        round.send(Read, &follower, 1);
    }
    round.await_successes(Read, 1);
}

/// A command such as a snapshot or a leader transfer. The swap that follows may interrupt the work that it has started.
fn run_maintenance(draft: &mut Draft, round: &mut Round) {
    let commands = Vec::from_iter(draft.maintenance.clone());
    if commands.is_empty() {
        return;
    }
    let (name, allowed) = &commands[draft.rng.below(commands.len())];
    let needs_leader = allowed.group == NodeGroup::Leader;
    if needs_leader && !draft.knows_leader {
        return;
    }
    let Some(command) = draft.fault(&[&format!("custom:{name}")]) else { return };
    let node = round.pick("maintained", if needs_leader || draft.rng.chance(50) { Leader } else { Connected });
    round.inject(&command, &node);
    round.sleep(Delay::Ms(draft.rng.pick(&[15, 30, 100, 300])));
    round.restore(&node);
}

/// A cluster only accepts a change of its members while it is healthy.
fn replace_member(draft: &mut Draft, round: &mut Round, removal: &FaultName, mix: &Mix) {
    round.heal();
    round.await_successes(Write, 1);
    let member = round.pick("member", draft.rng.pick(&[Leader, Follower]));
    round.inject(removal, &member);
    work(draft, round, mix);
    round.restore(&member);
    round.await_successes(Write, 1);
}
