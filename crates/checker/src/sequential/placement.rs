//! An order of all operations on registers that keeps the order of each process, but may have illegal operations.
//!
//! Each operation has a time, and moves by getting another one. A move only affects the operations up to the next change
//! of the register, so its cost is known after a few steps.

use rashomon_history::{Call, Returned};

use super::program::{OpId, Program, Status};
use crate::model::StateId;
use crate::recorded::HistoryModel;
use crate::search::{INITIAL, States};

/// The time of operations with unknown outcome that don't take effect.
pub(super) const OMITTED: f64 = f64::INFINITY;

/// The fixed part of the cost of an operation that is outside of its recorded times.
const MIN_DISTANCE: f64 = 0.3;

#[derive(Clone, Copy)]
pub(super) struct TimedOp {
    /// In the unit of [`time_unit`]. Operations with the same time are ordered by their numbers.
    pub(super) time: f64,
    pub(super) invoked: f64,
    completed: f64,
    /// The state after the operation, whether it is legal or not; `None` if it changes nothing.
    pub(super) makes: Option<StateId>,
    /// The cost if the operation is illegal.
    pub(super) weight: f64,
    /// The index in the order of its object.
    pub(super) index: usize,
    /// The index in `Placement::illegal`.
    illegal_index: Option<usize>,
}

pub(super) struct Placement<'p, 'a> {
    program: &'p Program<'a>,
    states: States<'p, Call, Returned>,
    pub(super) ops: Vec<TimedOp>,
    /// The operations of each object, by time.
    pub(super) orders: Vec<Vec<OpId>>,
    pub(super) illegal: Vec<OpId>,
    /// The cost of one unit of time between an operation and its recorded times.
    distance_cost: f64,
    /// The previous times of the operations that were moved since the last call of [`keep`](Self::keep).
    moved: Vec<(OpId, f64)>,
    /// How much these moves changed the cost.
    pub(super) cost_change: f64,
}

impl<'p, 'a> Placement<'p, 'a> {
    /// Places each operation in the middle of its recorded times. `None` if an operation that took effect is illegal in
    /// every state that can be reached.
    pub(super) fn new<M: HistoryModel>(model: &'p M, program: &'p Program<'a>, distance_cost: f64) -> Option<Self> {
        let mut states = States::new(model, program.classes.len());
        let makes = resulting_states(program, &mut states);
        let unit = time_unit(program);
        let mut orders = vec![Vec::new(); program.changes.len()];
        let mut ops: Vec<TimedOp> = Vec::with_capacity(program.ops.len());
        for (op, details) in (0..).zip(&program.ops) {
            let makes = makes[details.class as usize];
            if makes.is_none() && program.is_change(op) {
                return None;
            }
            let invoked = details.entry.invoked as f64 / unit;
            let completed = if details.entry.is_optional() { OMITTED } else { details.entry.completed as f64 / unit };
            let middle = if details.entry.is_optional() { invoked } else { invoked.midpoint(completed) };
            let previous = ops.last().filter(|_| op != program.start(details.process)).map_or(middle, |last| last.time);
            let time = if details.status == Status::Certain { middle.max(previous) } else { OMITTED };
            ops.push(TimedOp { time, invoked, completed, makes, weight: 1.0, index: 0, illegal_index: None });
            orders[details.object as usize].push(op);
        }
        let illegal = Vec::new();
        let moved = Vec::new();
        let mut placement = Self { program, states, ops, orders, illegal, distance_cost, moved, cost_change: 0.0 };
        for object in 0..placement.orders.len() {
            sort_by_time(&mut placement.orders[object], &placement.ops);
            let mut state = INITIAL;
            for index in 0..placement.orders[object].len() {
                let op = placement.orders[object][index];
                placement.ops[op as usize].index = index;
                placement.check(op, state);
                state = placement.ops[op as usize].makes.unwrap_or(state);
            }
        }
        placement.keep();
        Some(placement)
    }

    /// All operations that take effect, in order.
    pub(super) fn order(&self) -> Vec<OpId> {
        let mut order: Vec<OpId> = (0..self.ops.len() as OpId).filter(|op| self.time(*op) < OMITTED).collect();
        sort_by_time(&mut order, &self.ops);
        order
    }

    pub(super) fn time(&self, op: OpId) -> f64 {
        self.ops[op as usize].time
    }

    /// The operations on the same object, by time.
    pub(super) fn order_of(&self, op: OpId) -> &[OpId] {
        &self.orders[self.program.ops[op as usize].object as usize]
    }

    /// The first of these operations that changes its object.
    pub(super) fn first_change<'o>(&self, mut ops: impl Iterator<Item = &'o OpId>) -> Option<OpId> {
        ops.find(|op| self.ops[**op as usize].makes.is_some()).copied()
    }

    /// Moves the operation, and with it those of its process that it would overtake.
    pub(super) fn shift(&mut self, op: OpId, time: f64) {
        let process = self.program.ops[op as usize].process;
        let start = self.program.start(process);
        let end = self.program.ends[process as usize];
        let first = (start..op).rev().take_while(|other| self.time(*other) > time).last().unwrap_or(op);
        let last = (op + 1..end).take_while(|other| self.time(*other) < time).last().unwrap_or(op);
        for other in first..=last {
            self.moved.push((other, self.time(other)));
            self.set_time(other, time);
        }
    }

    /// Makes the last moves permanent.
    pub(super) fn keep(&mut self) {
        self.moved.clear();
        self.cost_change = 0.0;
    }

    /// Reverts the moves since the last call of [`keep`](Self::keep).
    pub(super) fn undo(&mut self) {
        while let Some((op, time)) = self.moved.pop() {
            self.set_time(op, time);
        }
        self.keep();
    }

    fn set_time(&mut self, op: OpId, time: f64) {
        self.cost_change -= self.time_cost(op);
        self.ops[op as usize].time = time;
        self.cost_change += self.time_cost(op);
        let object = self.program.ops[op as usize].object as usize;
        let ops = &mut self.ops;
        let order = &mut self.orders[object];
        let from = ops[op as usize].index;
        let mut to = from;
        loop {
            let is_earlier = |other: OpId| (ops[other as usize].time, other) < (time, op);
            let next = match to {
                1.. if !is_earlier(order[to - 1]) => to - 1,
                _ if to + 1 < order.len() && is_earlier(order[to + 1]) => to + 1,
                _ => break,
            };
            order.swap(to, next);
            ops[order[to] as usize].index = to;
            to = next;
        }
        ops[op as usize].index = to;
        self.check_from(object, to);
        if from != to && self.ops[op as usize].makes.is_some() {
            self.check_from(object, from);
        }
    }

    /// Real systems apply changes between invocation and completion, and reads return older values, but never newer
    /// ones. Preferring such orders keeps the search near the one that probably happened.
    fn time_cost(&self, op: OpId) -> f64 {
        let TimedOp { time, invoked, completed, makes, .. } = self.ops[op as usize];
        match time {
            _ if time > completed => self.distance_cost * (MIN_DISTANCE + time - completed),
            _ if time < invoked && makes.is_some() => self.distance_cost * (MIN_DISTANCE + invoked - time),
            _ => 0.0,
        }
    }

    /// Checks the operations of an object from an index until the next change after it.
    fn check_from(&mut self, object: usize, start: usize) {
        let change = self.first_change(self.orders[object][..start].iter().rev());
        let mut state = change.and_then(|change| self.ops[change as usize].makes).unwrap_or(INITIAL);
        for index in start..self.orders[object].len() {
            let op = self.orders[object][index];
            self.check(op, state);
            match self.ops[op as usize].makes {
                Some(_) if index > start => break,
                Some(made) => state = made,
                None => {}
            }
        }
    }

    /// Records whether the operation is legal in the state.
    fn check(&mut self, op: OpId, state: StateId) {
        let class = self.program.ops[op as usize].class;
        let does = &self.program.class(op).does;
        let timed = &mut self.ops[op as usize];
        let is_legal = timed.time == OMITTED || self.states.step(state, class, does).is_some();
        match (is_legal, timed.illegal_index) {
            (false, None) => {
                self.cost_change += timed.weight;
                timed.illegal_index = Some(self.illegal.len());
                self.illegal.push(op);
            }
            (true, Some(index)) => {
                self.cost_change -= timed.weight;
                timed.illegal_index = None;
                self.illegal.swap_remove(index);
                if let Some(other) = self.illegal.get(index) {
                    self.ops[*other as usize].illegal_index = Some(index);
                }
            }
            (false, Some(_)) | (true, None) => {}
        }
    }
}

fn sort_by_time(order: &mut [OpId], ops: &[TimedOp]) {
    order.sort_by(|left, right| ops[*left as usize].time.total_cmp(&ops[*right as usize].time));
}

/// The state that each class leaves behind; `None` if it changes nothing or is never legal.
fn resulting_states(program: &Program<'_>, states: &mut States<'_, Call, Returned>) -> Vec<Option<StateId>> {
    let mut makes: Vec<Option<StateId>> = vec![None; program.classes.len()];
    let mut open: Vec<OpId> = (0..program.ops.len() as OpId).filter(|op| !program.class(*op).does.is_pure).collect();
    // A compare-and-set mostly follows the write of its expected value, so one pass finds nearly all states.
    open.sort_by_key(|op| program.ops[*op as usize].entry.invoked);
    loop {
        let before = open.len();
        open.retain(|op| {
            let number = program.ops[*op as usize].class;
            let class = program.class(*op);
            let helpers = class.helpers.iter().flatten();
            let earlier = helpers.filter_map(|helper| makes[program.ops[*helper as usize].class as usize]);
            let mut earlier = [INITIAL].into_iter().chain(earlier);
            let made =
                makes[number as usize].or_else(|| earlier.find_map(|state| states.step(state, number, &class.does)));
            makes[number as usize] = made;
            made.is_none()
        });
        if open.len() == before {
            return makes;
        }
    }
}

/// Half of the median time between two invocations of a process: about the duration of an operation.
fn time_unit(program: &Program<'_>) -> f64 {
    let pairs = program.ops.windows(2).filter(|pair| pair[0].process == pair[1].process);
    let mut gaps: Vec<u64> = pairs.map(|pair| pair[1].entry.invoked - pair[0].entry.invoked).collect();
    gaps.sort_unstable();
    gaps.get(gaps.len() / 2).map_or(program.ops.len() as f64, |gap| *gap as f64 / 2.0).max(1.0)
}
