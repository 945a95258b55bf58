//! Rounds without a fixed shape: each move, its target and its distance are drawn from the state of the cluster.
//!
//! So several nodes can be in unusual states at once, with or without a majority. Each run only has some of the moves, and its faults
//! aim at the sites that the [map](crate::SystemMap) knows.

mod cluster;
mod handovers;
mod mix;
mod moves;
mod repairs;
mod strikes;

use super::Request::Write;
use super::{Draft, Focus, Scenario};
use crate::map::weighted_choice;
use cluster::Cluster;
use mix::{Mix, Move};

pub(super) const DRAWN: Scenario = Scenario::new(
    "drawn",
    "draws each step from the state of the cluster, so that several nodes are in unusual states at once",
    |draft| match draft.plan.voters().len() {
        _ if !Mix::is_possible(draft) => 0,
        0 | 1 => 0,
        2 => 25,
        _ => 75,
    },
    |draft| {
        let mix = Mix::random(draft);
        build(draft, &mix);
    },
)
.with_focus(Focus::Replication);

/// Among all moves, too few repairs meet the settings that a snapshot needs.
pub(super) const REPAIRS: Scenario = Scenario::new(
    "repairs",
    "a node falls behind or is replaced, its repair is interrupted, and then the cluster depends on it",
    |draft| if Mix::is_possible(draft) && draft.plan.voters().len() >= 3 { 65 } else { 0 },
    |draft| {
        let mix = Mix::for_repairs(draft);
        build(draft, &mix);
    },
)
.with_focus(Focus::Repairs);

/// The next run has other moves and settings, and knows what this one has reached.
const MAX_ROUNDS: u64 = 3;
const MIN_ROUNDS: u64 = 2;
/// Heartbeats cost CPU time, so a system with slow failovers gets fewer rounds: about as many as its failovers fit into this time.
const RUN_MS: u64 = 20_000;
/// The steps of a round, times the number of its nodes.
const NODE_STEPS: usize = 180;

fn build(draft: &mut Draft, mix: &Mix) {
    draft.max_calls_per_key = mix.max_calls_per_key;
    draft.add_round(|_, round| round.await_successes(Write, 1));
    let rounds = (RUN_MS / draft.plan.default_failover_ms().max(1)).clamp(MIN_ROUNDS, MAX_ROUNDS);
    for _ in 0..rounds {
        draft.add_round(|draft, round| Cluster::new(draft, round, mix).play());
    }
}

impl Cluster<'_> {
    fn play(mut self) {
        for fault in &self.mix.slowness {
            self.round.inject_everywhere(fault);
        }
        if self.mix.has_load {
            self.round.steady_load(true);
        }
        let near_threshold = self.draft.count_near_threshold();
        let writes = self.draft.rng.pick(&[1, 3, near_threshold]);
        self.write(writes);
        while self.round.steps.len() * self.voters.max(3) < NODE_STEPS {
            let moves =
                Vec::from_iter(self.mix.moves.iter().map(|(next, weight)| (*next, weight * self.fitness(*next))));
            let next = weighted_choice(moves, &mut self.draft.rng);
            self.make(next.unwrap_or(Move::Work));
        }
        self.restore_members();
        self.write(1);
        if let Some(suspect) = self.suspect.clone().filter(|_| self.draft.rng.chance(50)) {
            self.depend_on(&suspect);
        }
        self.round.heal();
    }

    /// A factor for the weight of a move; 0 if it is impossible now.
    fn fitness(&self, next: Move) -> f64 {
        let has_majority = self.has_majority();
        let can_return = !self.returning().is_empty();
        match next {
            Move::Return | Move::Shift if !can_return => 0.0,
            Move::Return if has_majority => 0.4,
            Move::Return | Move::Wait if !has_majority => 3.0,
            Move::Work if self.has_just_worked => 0.3,
            Move::Shift | Move::Wait | Move::Work | Move::ChangeMembers => 1.0,
            _ if self.connected() == 0 => 0.0,
            Move::Leave if self.has_spare_node() => 1.5,
            Move::Leave => 0.5,
            Move::Swap | Move::Repair | Move::Depend | Move::Stall | Move::CutLink if !has_majority => 0.0,
            Move::Carry | Move::Damage | Move::Outvote if !has_majority => 0.0,
            _ => 1.0,
        }
    }

    fn make(&mut self, next: Move) {
        match next {
            Move::Leave => self.leave(),
            Move::Return => self.welcome_back(),
            Move::Swap => self.swap(),
            Move::Shift => self.shift(),
            Move::Bounce => self.bounce(),
            Move::Ask => self.ask_any(),
            Move::Work => self.work(),
            Move::Wait => self.wait(),
            Move::Maintain => self.maintain(),
            Move::ChangeMembers => self.change_members(),
            Move::Blackout => self.black_out(),
            Move::Depend => self.depend_on_any(),
            Move::Slow => self.slow_down(),
            Move::Stall => self.stall(),
            Move::CutLink => self.cut_link(),
            Move::Repair => self.repair(),
            Move::Carry => self.carry(),
            Move::Damage => self.damage_carrier(),
            Move::Outvote => self.outvote(),
        }
    }
}
