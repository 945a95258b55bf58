//! Faults that start and end.

use rashomon_core::Rng;

use super::world::World;
use rashomon_core::{NodeId, Time};
use rashomon_server::disk::Crash;
use rashomon_simulation::world::Disturbance;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Fault {
    Kill,
    Power,
    Pause,
    Partition,
    Messages,
}

impl Fault {
    pub(super) const ALL: [Self; 5] = [Self::Kill, Self::Power, Self::Pause, Self::Partition, Self::Messages];
}

/// Injects one fault after the other until `until`, and then repairs everything.
pub(super) fn inject_faults(world: &mut World, faults: &[Fault], seed: u64, until: Time) {
    let mut rng = Rng::stream(seed, "faults");
    let nodes: Vec<NodeId> = world.cluster.nodes().collect();
    while world.cluster.now() < until {
        let fault = faults[rng.below(faults.len())];
        let mut choose_nodes = || nodes.iter().copied().filter(|_| rng.chance(35)).collect::<Vec<NodeId>>();
        let victims = choose_nodes();
        let others = choose_nodes();
        begin(world, fault, &victims, &mut rng);
        if rng.chance(30) {
            world.pass(rng.between(0, 400));
            let another = faults[rng.below(faults.len())];
            begin(world, another, &others, &mut rng);
        }
        world.pass(rng.between(1, 700));
        end(world, &nodes, &mut rng);
        world.pass(rng.between(1, 500));
    }
}

fn begin(world: &mut World, fault: Fault, victims: &[NodeId], rng: &mut Rng) {
    let nodes: Vec<NodeId> = world.cluster.nodes().collect();
    match fault {
        Fault::Kill | Fault::Power => {
            let crash = if fault == Fault::Kill { Crash::Process } else { Crash::Power };
            victims.iter().for_each(|node| world.cluster.crash(*node, crash));
        }
        Fault::Pause => victims.iter().for_each(|node| world.cluster.pause(*node)),
        Fault::Partition => {
            let cut = Disturbance { cut: true, ..Disturbance::default() };
            let one_way = rng.chance(25);
            for inside in victims {
                for outside in nodes.iter().filter(|node| !victims.contains(node)) {
                    world.cluster.disturb(*inside, *outside, cut);
                    if !one_way {
                        world.cluster.disturb(*outside, *inside, cut);
                    }
                }
            }
        }
        Fault::Messages => {
            let delay_max_us = if rng.chance(50) { 300_000 } else { 0 };
            let bad = Disturbance { delay_max_us, loss_ppm: 150_000, duplicate_ppm: 150_000, ..Disturbance::default() };
            for from in &nodes {
                nodes.iter().filter(|to| *to != from).for_each(|to| world.cluster.disturb(*from, *to, bad));
            }
        }
    }
}

/// Ends all faults, one node after the other.
fn end(world: &mut World, nodes: &[NodeId], rng: &mut Rng) {
    let mut nodes = nodes.to_vec();
    rng.shuffle(&mut nodes);
    for from in &nodes {
        nodes.iter().filter(|to| *to != from).for_each(|to| world.cluster.disturb(*from, *to, Disturbance::default()));
        world.cluster.resume(*from);
        if !world.cluster.is_up(*from) {
            world.cluster.start(*from);
            world.pass(rng.between(0, 200));
        }
    }
}
