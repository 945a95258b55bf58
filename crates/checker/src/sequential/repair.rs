//! Finds a legal order of operations on registers by local search.
//!
//! If values repeat, a read has many possible sources, and a search that builds the order from its start notices a wrong
//! choice too late. This search starts with the order of real time, and repairs one illegal operation after the other.
//! An operation that stays illegal gets more weight, until it pays to make others illegal instead (Morris, "The breakout
//! method for escaping from local minima", 1993).
//!
//! The search can't prove that there is no order. But the operations that it fails to repair are where to look for a
//! contradiction.

use std::cmp::Reverse;

use super::placement::{OMITTED, Placement};
use super::program::{OpId, Program, Status};
use super::walk::mark;
use crate::budget::{Budget, Pace};
use crate::recorded::HistoryModel;

/// A move that raises the cost by this much is accepted with probability 1/e.
const TEMPERATURE: f64 = 0.2;

/// The weight that an illegal operation gains with each attempt to repair it.
const WEIGHT_STEP: f64 = 0.05;

/// The part of their additional weight that operations keep after a few attempts per operation.
const WEIGHT_DECAY: f64 = 0.9;

/// The share of moves that are for an operation nearby, which may be in the way.
const NEARBY_SHARE: f64 = 0.3;

/// How far operations are moved, in units of time per weight of the illegal operation.
const REACH_PER_WEIGHT: f64 = 2.0;

/// How closely each round follows real time.
const DISTANCE_COSTS: [f64; 3] = [0.2, 0.05, 0.0];

/// Returns a legal order. If the budget runs out, returns an error with the operations that were illegal, the most
/// frequent first. The result depends only on the operations, the round and the steps.
pub(super) fn repair<M: HistoryModel>(
    model: &M,
    program: &Program<'_>,
    round: usize,
    budget: &Budget,
) -> Result<Vec<OpId>, Vec<OpId>> {
    let distance_cost = DISTANCE_COSTS[round % DISTANCE_COSTS.len()];
    let placement = Placement::new(model, program, distance_cost).ok_or_else(Vec::new)?;
    let sources = program.classes.iter().map(|class| {
        let mut sources = class.helpers.clone().unwrap_or_default();
        sources.retain(|op| placement.ops[*op as usize].makes.is_some());
        sources.sort_by_key(|op| program.ops[*op as usize].entry.invoked);
        sources
    });
    Repair { program, sources: sources.collect(), placement, round, candidates: 0, reach: 0.0 }.run(budget)
}

struct Repair<'p, 'a> {
    program: &'p Program<'a>,
    placement: Placement<'p, 'a>,
    /// For each class: the operations after which it is legal, by invocation. Empty if nearly all are.
    sources: Vec<Vec<OpId>>,
    round: usize,
    /// The number of random choices so far.
    candidates: u32,
    /// Moves up to this distance are always tried.
    reach: f64,
}

impl Repair<'_, '_> {
    fn run(mut self, budget: &Budget) -> Result<Vec<OpId>, Vec<OpId>> {
        let mut attempts = vec![0u64; self.program.ops.len()];
        let decay_interval = (3 * attempts.len() as u64).max(10_000);
        let mut pace = Pace::new();
        for attempt in 1u64.. {
            if self.placement.illegal.is_empty() {
                return Ok(self.placement.order());
            }
            if attempt > budget.steps || pace.tick() && budget.is_late() {
                break;
            }
            if attempt.is_multiple_of(decay_interval) {
                self.placement.ops.iter_mut().for_each(|op| op.weight = 1.0 + (op.weight - 1.0) * WEIGHT_DECAY);
            }
            let index = self.below(self.placement.illegal.len());
            let illegal = self.placement.illegal[index];
            attempts[illegal as usize] += 1;
            self.placement.ops[illegal as usize].weight += WEIGHT_STEP;
            self.reach = REACH_PER_WEIGHT * self.placement.ops[illegal as usize].weight;
            let op = if self.random() < NEARBY_SHARE { self.nearby(illegal) } else { illegal };
            self.try_move(op);
            if self.random() < (-self.placement.cost_change / TEMPERATURE).exp() {
                self.placement.keep();
            } else {
                self.placement.undo();
            }
        }
        let mut suspects: Vec<OpId> = (0..attempts.len() as OpId).filter(|op| attempts[*op as usize] > 0).collect();
        suspects.sort_by_key(|op| Reverse(attempts[*op as usize]));
        Err(suspects)
    }

    /// A pseudorandom number from 0 to below 1.
    fn random(&mut self) -> f64 {
        self.candidates = self.candidates.wrapping_add(1);
        f64::from(mark(self.round, self.candidates) as u32) / (f64::from(u32::MAX) + 1.0)
    }

    fn below(&mut self, end: usize) -> usize {
        (self.random() * end as f64) as usize
    }

    fn between(&mut self, from: f64, to: f64) -> f64 {
        from + self.random() * (to - from)
    }

    /// A time up to `distance` from the operation, more likely close to it.
    fn around(&mut self, op: OpId, distance: f64) -> f64 {
        self.placement.time(op) + (self.random() - self.random()) * distance
    }

    /// An operation that takes effect at about the same time, on the same object or on one of the same process.
    fn nearby(&mut self, op: OpId) -> OpId {
        let neighbor = (op as usize + self.below(5)).saturating_sub(2).min(self.program.ops.len() - 1) as OpId;
        let time = self.around(op, 3.0);
        let order = self.placement.order_of(neighbor);
        let index = order.partition_point(|other| self.placement.time(*other) < time);
        order.get(index).copied().filter(|other| self.placement.time(*other) < OMITTED).unwrap_or(op)
    }

    /// Returns whether the operation was moved. Long moves are rare, because their work grows with the square of the
    /// distance, and most are undone.
    fn shift(&mut self, op: OpId, time: f64) -> bool {
        let distance = (time - self.placement.time(op)).abs();
        let is_tried = distance == OMITTED || self.random() < (self.reach / distance).powi(2);
        if is_tried {
            self.placement.shift(op, time);
        }
        is_tried
    }

    /// Moves the operation, a possible source of it, or the change before it.
    fn try_move(&mut self, op: OpId) {
        let choice = self.random();
        let time = self.placement.time(op);
        let earlier = &self.placement.order_of(op)[..self.placement.ops[op as usize].index];
        let previous = self.placement.first_change(earlier.iter().rev());
        let is_dependent = self.program.class(op).is_dependent;
        if self.program.ops[op as usize].status == Status::Open && self.random() < 0.2 {
            return self.placement.shift(op, OMITTED);
        }
        if !is_dependent || self.program.class(op).helpers.is_none() || choice >= 0.7 {
            let moved = previous.filter(|_| is_dependent && choice < 0.9).unwrap_or(op);
            let time = self.around(moved, 1.5);
            self.shift(moved, time);
            return;
        }
        match self.source(op) {
            Some(source) if choice < 0.35 && self.placement.time(source) < OMITTED => {
                let from = self.placement.time(source);
                let index = self.placement.ops[source as usize].index;
                let next = self.placement.first_change(self.placement.order_of(source)[index + 1..].iter());
                let until = next.map(|next| self.placement.time(next)).filter(|until| *until < OMITTED);
                let time = self.between(from, until.unwrap_or(from + 1.0));
                self.shift(op, time);
            }
            Some(source) if choice < 0.6 => {
                let time = self.between(previous.map_or(time - 1.0, |previous| self.placement.time(previous)), time);
                self.shift(source, time);
            }
            Some(source) => {
                let time = self.between(time - 1.0, time + 1.0);
                if self.shift(source, time) {
                    self.placement.shift(op, time.next_up());
                }
            }
            None if self.program.class(op).is_legal_at_first => {
                let first = self.placement.first_change(self.placement.order_of(op).iter());
                let until = first.map_or(time, |first| self.placement.time(first).min(time));
                let time = self.between(until - 0.3, until);
                self.shift(op, time);
            }
            None => {}
        }
    }

    /// A possible source of the operation, more likely one that was invoked near its time. `None` stands for the
    /// initial state.
    fn source(&mut self, op: OpId) -> Option<OpId> {
        let skipped = -(1.0 - self.random()).log2() as usize;
        let is_later = self.random() < 0.5;
        let sources = &self.sources[self.program.ops[op as usize].class as usize];
        let time = self.placement.time(op);
        let next = sources.partition_point(|source| self.placement.ops[*source as usize].invoked < time);
        let index = if is_later { Some(next + skipped) } else { next.checked_sub(skipped + 1) };
        let nearest = || sources.get(next.saturating_sub(1)).filter(|_| !self.program.class(op).is_legal_at_first);
        index.and_then(|index| sources.get(index)).or_else(nearest).copied().filter(|source| *source != op)
    }
}
