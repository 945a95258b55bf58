//! Rolls out the next release in a random order, and lets the application work in each mixed state. It may roll back, too.

use rashomon_core::NodeId;

use super::Request::{Read, Write};
use super::{Delay, Draft, Event, FaultName, NodeChoice, Round, Scenario};

pub(super) const DEPLOYS: Scenario = Scenario::new(
    "deploys",
    "the nodes get the release of [upgrade] in a random order, work in each mixed state, and may be rolled back",
    |draft| if draft.allowed_fault(UPGRADE).is_some() && !changed_nodes(draft).is_empty() { 200 } else { 0 },
    build,
);

const UPGRADE: &str = "upgrade";
const ROLLBACK: &str = "upgrade:rollback";
const ROLLBACK_PERCENT: u32 = 50;
/// For each node that has clients.
const WRITES: u16 = 3;
/// While a node is down, the others leave work for its next release.
const DOWN_MS: [u32; 3] = [10, 500, 2_000];
const START: Delay = Delay::Ms(10_000);
/// Background work follows the requests within this time.
const WORK_MS: [u32; 3] = [1_500, 1_500, 6_000];

fn changed_nodes(draft: &Draft) -> Vec<NodeId> {
    draft.plan.deploy().map(|deploy| Vec::from_iter(deploy.nodes)).unwrap_or_default()
}

fn build(draft: &mut Draft) {
    let Some(upgrade) = draft.allowed_fault(UPGRADE) else { return };
    let mut nodes = changed_nodes(draft);
    draft.rng.shuffle(&mut nodes);
    let allows_rollback = draft.plan.deploy().is_some_and(|deploy| deploy.allows_rollback);
    let rollback = draft.allowed_fault(ROLLBACK).filter(|_| allows_rollback && draft.rng.chance(ROLLBACK_PERCENT));
    if rollback.is_some() && draft.rng.chance(50) {
        // The deploy is given up on its way.
        nodes.truncate(draft.rng.between(1, nodes.len() as u64) as usize);
    }
    draft.add_round(|draft, round| {
        round.await_successes(Write, WRITES);
        work(draft, round);
    });
    replace_in_turn(draft, &nodes, &upgrade);
    if let Some(rollback) = rollback {
        draft.rng.shuffle(&mut nodes);
        replace_in_turn(draft, &nodes, &rollback);
    }
}

fn replace_in_turn(draft: &mut Draft, nodes: &[NodeId], fault: &FaultName) {
    for id in nodes {
        draft.add_round(|draft, round| {
            let node = round.pick("replaced", NodeChoice::Node(*id));
            // Some of this work is unfinished when the node stops.
            send_writes(draft, round, None);
            round.inject(fault, &node);
            send_writes(draft, round, Some(*id));
            round.sleep(Delay::Ms(draft.rng.pick(&DOWN_MS)));
            round.restore(&node);
            round.await_event(Event::Serving, &node, START);
            draft.write_during_wait(round);
            work(draft, round);
        });
    }
}

fn work(draft: &mut Draft, round: &mut Round) {
    send_writes(draft, round, None);
    round.sleep(Delay::Ms(draft.rng.pick(&WORK_MS)));
    round.await_successes(Write, 1);
    for id in draft.plan.layout().client_nodes {
        let node = round.pick(&id.to_string(), NodeChoice::Node(id));
        round.send(Read, &node, 1);
    }
}

fn send_writes(draft: &Draft, round: &mut Round, except: Option<NodeId>) {
    for id in draft.plan.layout().client_nodes.into_iter().filter(|id| Some(*id) != except) {
        let node = round.pick(&id.to_string(), NodeChoice::Node(id));
        round.send(Write, &node, WRITES);
    }
}
