//! Searches for an order in which all operations are legal. The order must respect each process and the graph.
//!
//! The search keeps track of how far each process is, and of the state of each object. Operations that change nothing
//! are taken as soon as they are legal. After each change, every operation that no remaining one can make legal must
//! already be legal. Otherwise the change is undone. Positions and states that were searched are stored as a 128-bit
//! hash.

use rustc_hash::FxHashSet;

use super::graph::Graph;
use super::next_read::NextReads;
use super::program::{OpId, Program, Status};
use crate::budget::{Budget, Pace, Stopped};
use crate::model::StateId;
use crate::recorded::{Change, HistoryModel, Shape};
use crate::search::{ClassId, INITIAL, States};

pub(super) enum Walked {
    Order(Vec<OpId>),
    /// There is no legal order.
    Exhausted,
    Stopped(Stopped),
}

/// A point where several operations could come next.
struct Fork {
    /// Number of operations that were taken before.
    taken: usize,
    /// Operations that were not tried yet, the best one last.
    left: Vec<OpId>,
}

/// What is needed to undo an operation.
struct Taken {
    op: OpId,
    state: StateId,
    /// The previous value of `Walk::settled` for the object, if the operation changed the object.
    settled: Option<Vec<ClassId>>,
}

pub(super) struct Walk<'p, 'a, M: HistoryModel> {
    program: &'p Program<'a>,
    budget: &'p Budget,
    states: States<'p, M::Call, M::Return>,
    /// For each operation: the operations of other processes that wait for it.
    followers: Vec<Vec<OpId>>,
    /// For each operation: how many operations of other processes it waits for.
    waits: Vec<u32>,
    /// The classes that each operation can make legal.
    helped: Vec<Vec<ClassId>>,
    /// For each class: the number of remaining operations that can make it legal.
    helpers_left: Vec<u32>,
    /// For each class: the number of remaining operations that must be taken.
    pending: Vec<u32>,
    /// For each object: the classes that no remaining operation can make legal.
    settled: Vec<Vec<ClassId>>,
    next_reads: NextReads,
    /// The next operation of each process.
    next: Vec<OpId>,
    /// Number of remaining operations that must be taken.
    missing: usize,
    state_of: Vec<StateId>,
    taken: Vec<Taken>,
    forks: Vec<Fork>,
    searched: FxHashSet<u128>,
    position: u128,
    steps: u64,
}

impl<'p, 'a, M: HistoryModel> Walk<'p, 'a, M> {
    pub(super) fn new(model: &'p M, program: &'p Program<'a>, graph: &Graph, budget: &'p Budget) -> Self {
        let mut followers = vec![Vec::new(); program.ops.len()];
        let mut waits = vec![0; program.ops.len()];
        for edge in &graph.edges {
            followers[edge.from as usize].push(edge.to);
            waits[edge.to as usize] += 1;
        }
        let mut helped = vec![Vec::new(); program.ops.len()];
        let mut settled = vec![Vec::new(); program.changes.len()];
        let mut pending = vec![0; program.classes.len()];
        let mut object_of = vec![0; program.classes.len()];
        for op in &program.ops {
            pending[op.class as usize] += u32::from(op.status == Status::Certain);
            object_of[op.class as usize] = op.object as usize;
        }
        let mut helpers_left = vec![0; program.classes.len()];
        for (number, class) in (0..).zip(&program.classes) {
            let Some(helpers) = class.helpers.as_ref().filter(|_| class.is_dependent) else { continue };
            let helpers = helpers.iter().filter(|helper| program.ops[**helper as usize].status != Status::Irrelevant);
            for helper in helpers {
                helped[*helper as usize].push(number);
                helpers_left[number as usize] += 1;
            }
            if helpers_left[number as usize] == 0 {
                settled[object_of[number as usize]].push(number);
            }
        }
        Self {
            program,
            budget,
            states: States::new(model, program.classes.len()),
            followers,
            waits,
            helped,
            helpers_left,
            pending,
            settled,
            next_reads: NextReads::new(model, program),
            next: (0..program.ends.len() as u32).map(|process| program.start(process)).collect(),
            missing: program.ops.iter().filter(|op| op.status == Status::Certain).count(),
            state_of: vec![INITIAL; program.changes.len()],
            taken: Vec::with_capacity(program.ops.len()),
            forks: Vec::new(),
            searched: FxHashSet::default(),
            position: 0,
            steps: 0,
        }
    }

    pub(super) fn run(mut self) -> Walked {
        let mut pace = Pace::new();
        loop {
            self.take_all_free();
            if self.missing == 0 {
                return Walked::Order(self.taken.iter().map(|taken| taken.op).collect());
            }
            if self.searched.insert(self.position) {
                let left = self.candidates();
                self.forks.push(Fork { taken: self.taken.len(), left });
            }
            loop {
                self.steps += 1;
                if self.steps > self.budget.steps {
                    return Walked::Stopped(Stopped::StepsSpent);
                }
                if pace.tick()
                    && let Err(reason) = self.budget.check_limits(self.bytes())
                {
                    return Walked::Stopped(reason);
                }
                let Some(fork) = self.forks.last_mut() else { return Walked::Exhausted };
                let taken = fork.taken;
                let choice = fork.left.pop();
                while self.taken.len() > taken {
                    self.undo();
                }
                match choice {
                    None => drop(self.forks.pop()),
                    Some(op) if self.take(op) => break,
                    Some(_) => {}
                }
            }
        }
    }

    fn bytes(&self) -> usize {
        self.states.bytes()
            + self.searched.capacity() * size_of::<u128>() * 8 / 7
            + self.program.ops.len() * (size_of::<Taken>() + size_of::<Fork>() + 64)
            + self.forks.len() * self.next.len().min(64) * size_of::<OpId>()
    }

    /// The next operation of a process, if it does not have to wait for another process.
    fn head(&self, process: usize) -> Option<OpId> {
        let op = self.next[process];
        let is_present = op < self.program.ends[process] && self.program.ops[op as usize].status != Status::Irrelevant;
        (is_present && self.waits[op as usize] == 0).then_some(op)
    }

    /// Takes all operations that need no choice: those that change nothing, and those that only depend on their place
    /// in the graph.
    fn take_all_free(&mut self) {
        let mut is_done = false;
        while !is_done {
            is_done = true;
            for process in 0..self.next.len() {
                while let Some(op) = self.head(process).filter(|op| self.is_free(*op))
                    && self.take(op)
                {
                    is_done = false;
                }
            }
        }
    }

    fn is_free(&self, op: OpId) -> bool {
        // An element that all remaining reads of a set contain can't be added too early.
        let is_set_call = || self.program.repeating.get(&self.program.ops[op as usize].object) == Some(&Shape::Set);
        self.program.class(op).does.is_pure || self.only_grows(op) || is_set_call()
    }

    /// Whether the graph determines everything about the object.
    fn only_grows(&self, op: OpId) -> bool {
        let object = self.program.ops[op as usize].object;
        matches!(self.program.changes[object as usize], Change::Grows(_))
    }

    /// The operations that can come next. The best one is last: the one that completed first.
    fn candidates(&mut self) -> Vec<OpId> {
        let heads = (0..self.next.len()).filter_map(|process| self.head(process));
        let mut candidates: Vec<(u64, OpId)> = heads
            .filter(|op| !self.is_free(*op))
            .map(|op| (self.program.ops[op as usize].entry.completed, op))
            .collect();
        candidates.sort_unstable();
        candidates.into_iter().rev().map(|(_, op)| op).collect()
    }

    /// Takes the next operation of a process, unless it is illegal or leaves another one illegal for good.
    fn take(&mut self, op: OpId) -> bool {
        if !self.next_reads.allow(self.program, op) {
            return false;
        }
        let details = &self.program.ops[op as usize];
        let object = details.object as usize;
        let does = &self.program.classes[details.class as usize].does;
        let state = self.state_of[object];
        let mut next = state;
        if !self.only_grows(op) {
            match self.states.step(state, details.class, does) {
                Some(after) => next = after,
                None => return false,
            }
        }
        if details.status == Status::Open && next == state {
            return false;
        }
        self.count(op, -1);
        let mut settled = None;
        if !does.is_pure && !self.only_grows(op) {
            let mut now: Vec<ClassId> = self.settled[object].clone();
            now.extend(self.helped[op as usize].iter().filter(|class| self.helpers_left[**class as usize] == 0));
            now.retain(|class| self.pending[*class as usize] > 0);
            settled = Some(std::mem::replace(&mut self.settled[object], now));
        }
        self.move_to(object, next);
        self.taken.push(Taken { op, state, settled });
        let is_possible = next == state && does.is_pure
            || (0..self.settled[object].len()).all(|index| {
                let class = self.settled[object][index];
                self.states.step(next, class, &self.program.classes[class as usize].does).is_some()
            });
        if !is_possible {
            self.undo();
        }
        is_possible
    }

    fn undo(&mut self) {
        let Some(Taken { op, state, settled }) = self.taken.pop() else { return };
        let object = self.program.ops[op as usize].object as usize;
        self.move_to(object, state);
        if let Some(settled) = settled {
            self.settled[object] = settled;
        }
        self.count(op, 1);
    }

    /// Counts an operation as taken (-1) or as remaining (1).
    fn count(&mut self, op: OpId, by: i32) {
        self.next_reads.count(self.program, op, by < 0);
        let details = &self.program.ops[op as usize];
        let process = details.process as usize;
        self.position ^= mark(process, self.next[process]);
        self.next[process] = self.next[process].wrapping_add_signed(-by);
        self.position ^= mark(process, self.next[process]);
        if details.status == Status::Certain {
            self.missing = self.missing.wrapping_add_signed(by as isize);
            let pending = &mut self.pending[details.class as usize];
            *pending = pending.wrapping_add_signed(by);
        }
        for class in &self.helped[op as usize] {
            let left = &mut self.helpers_left[*class as usize];
            *left = left.wrapping_add_signed(by);
        }
        for follower in &self.followers[op as usize] {
            let waits = &mut self.waits[*follower as usize];
            *waits = waits.wrapping_add_signed(by);
        }
    }

    fn move_to(&mut self, object: usize, state: StateId) {
        let index = self.next.len() + object;
        self.position ^= mark(index, self.state_of[object]) ^ mark(index, state);
        self.state_of[object] = state;
    }
}

/// A pseudorandom number for a value at an index, combined by XOR (Zobrist hashing).
pub(super) fn mark(index: usize, value: u32) -> u128 {
    let half = |seed: u64| {
        let mut word = (index as u64) << 32 | u64::from(value);
        word = (word ^ seed).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        word = (word ^ (word >> 32)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        word = (word ^ (word >> 29)).wrapping_mul(0x94d0_49bb_1331_11eb);
        word ^ (word >> 32)
    };
    u128::from(half(0x243f_6a88_85a3_08d3)) << 64 | u128::from(half(0x1319_8a2e_0370_7344))
}
