//! The relay keeps only a bare majority connected, and swaps one node as soon as a request has succeeded.
//!
//! So each majority must hand all of its state to the next one, and a node that was repaired wrongly soon leads, where clients
//! notice it. The nodes that leave and return get requests at just that time.

mod mix;
mod side_faults;

use rashomon_nemesis::FaultKind;

use super::NodeChoice::{Absent, Connected, Follower, Leader, Replacement, Responder};
use super::Request::{Read, Write};
use super::{Delay, Draft, FaultName, Gate, NodeName, Round, Scenario};
use mix::{Exit, Features, Mix};
use side_faults::{crash_all, hit_carriers, interrupt, run_maintenance, slow_down};

pub(super) const RELAY: Scenario = Scenario::new(
    "relay",
    "keeps a bare majority connected, and swaps one node after each success",
    |draft| if draft.plan.voters().len() >= 3 && !Exit::allowed(draft).is_empty() { 75 } else { 0 },
    build,
);

/// The rounds of a leg have the same [`Mix`].
const LEGS: [usize; 2] = [2, 3];
const MAX_ROUNDS_PER_LEG: u64 = 8;
const MIN_ROUNDS_PER_LEG: u64 = 3;
/// Heartbeats cost CPU time, so a system with slow failovers gets fewer rounds: about as many as its failovers fit into this time.
const LEG_MS: u64 = 30_000;
const LEADER_PERCENT: u32 = 80;
/// The share of the legs that begin with a crash of all nodes.
const TOTAL_CRASH_PERCENT: u32 = 15;
/// The same for the first leg. It is the only chance to crash a cluster that has no snapshot yet.
const FIRST_TOTAL_CRASH_PERCENT: u32 = 50;
/// The share of the legs that end with a membership change.
const MEMBERSHIP_PERCENT: u32 = 50;
/// Held messages have arrived by then.
const LISTEN_TIME: Delay = Delay::Ms(10);
/// At most this many writes are sent at once, so that the server can batch them.
const MAX_CONCURRENT_WRITES: u16 = 4;

fn build(draft: &mut Draft) {
    let features = Features::random(draft);
    let rounds = (LEG_MS / draft.plan.default_failover_ms().max(1)).clamp(MIN_ROUNDS_PER_LEG, MAX_ROUNDS_PER_LEG);
    draft.add_round(|_, round| {
        slow_down(round, &features);
        round.await_successes(Write, 1);
    });
    for leg in 0..draft.rng.pick(&LEGS) {
        let total_crash_percent = if leg == 0 { FIRST_TOTAL_CRASH_PERCENT } else { TOTAL_CRASH_PERCENT };
        let mix = Mix::random(draft, &features);
        if let Some(crash) = &features.crash
            && draft.rng.chance(total_crash_percent)
        {
            draft.add_round(|_, round| crash_all(round, crash, &features));
        }
        for _ in 0..rounds {
            draft.add_round(|draft, round| swap(draft, round, &features, &mix));
        }
        if let Some(removal) = &features.removal
            && draft.rng.chance(MEMBERSHIP_PERCENT)
        {
            draft.add_round(|draft, round| replace_member(draft, round, removal, &mix));
        }
    }
}

fn swap(draft: &mut Draft, round: &mut Round, features: &Features, mix: &Mix) {
    if mix.has_load {
        round.steady_load(true);
    }
    if draft.rng.chance(mix.maintenance_percent) {
        run_maintenance(draft, round, features);
    }
    let returning = round.pick("returning", Replacement);
    let carriers =
        if draft.rng.chance(mix.carrier_percent) { hit_carriers(draft, round, features) } else { Vec::new() };
    if draft.allows(FaultKind::Partition) && draft.rng.chance(mix.early_return_percent) {
        listen(round, &returning);
    }
    let leaving = round.pick("leaving", if draft.rng.chance(LEADER_PERCENT) { Leader } else { Connected });
    leave(draft, round, &leaving, features, mix);
    for carrier in &carriers {
        round.restore(carrier);
    }
    come_back(draft, round, &returning, mix);
    if draft.rng.chance(mix.interruption_percent) {
        interrupt(draft, round, features);
    }
    work(draft, round, mix);
    if mix.has_load {
        round.steady_load(false);
    }
}

fn leave(draft: &mut Draft, round: &mut Round, node: &NodeName, features: &Features, mix: &Mix) {
    let exit = draft.rng.pick(&mix.exits);
    let halt = match exit {
        Exit::Run | Exit::Lag => None,
        Exit::Pause => draft.fault(&["pause"]),
        Exit::Crash => features.crash.clone(),
    };
    if draft.allows(FaultKind::Partition) && (halt.is_none() || mix.cuts_off_halted_nodes) {
        if exit == Exit::Lag || draft.rng.chance(mix.deaf_percent) {
            go_deaf(draft, round, node);
        }
        round.gate(node, if exit == Exit::Lag { Gate::Lagging } else { Gate::Closed });
    }
    round.send(Write, node, draft.rng.pick(&mix.uncommitted_writes));
    if let Some(halt) = halt {
        round.sleep(draft.part_of_failover(15));
        round.inject(&halt, node);
    }
}

/// What its peers send, forward and repeat is held, and arrives when it is out of date.
fn go_deaf(draft: &mut Draft, round: &mut Round, node: &NodeName) {
    let request = draft.rng.pick(&[Read, Read, Write]);
    round.gate(node, Gate::Deaf);
    if draft.rng.chance(50) {
        round.send(request, node, 1);
    } else {
        let peer = round.pick("peer", Connected);
        round.send(request, &peer, 1);
        round.pass_message(node);
    }
    round.sleep(draft.part_of_failover(70));
}

/// The node that will return already gets its old messages, including those of the leader that is about to leave. It can't reply yet.
fn listen(round: &mut Round, node: &NodeName) {
    round.restore(node);
    round.send(Read, node, 1);
    round.gate(node, Gate::Mute);
    round.sleep(LISTEN_TIME);
}

/// Its links open one direction after the other, with requests in between.
fn come_back(draft: &mut Draft, round: &mut Round, node: &NodeName, mix: &Mix) {
    let has_gates = draft.allows(FaultKind::Partition);
    if has_gates && draft.rng.chance(mix.reset_percent) {
        round.drop_messages(node);
    }
    let may_be_paused = mix.exits.contains(&Exit::Pause);
    if has_gates && may_be_paused && draft.rng.chance(50) {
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
        round.send(Write, &responder, missed.min(MAX_CONCURRENT_WRITES));
    }
    round.await_successes(Write, missed);
    if draft.rng.chance(30) {
        let follower = round.pick("follower", Follower);
        round.send(Read, &follower, 1);
    }
    // Without a further request, the followers may not learn that the last write is committed.
    if draft.rng.chance(70) {
        round.await_successes(Read, 1);
    }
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
