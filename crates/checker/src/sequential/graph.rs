//! Which operation must come before which in every legal order.

use std::collections::VecDeque;

use rustc_hash::{FxHashMap, FxHashSet};

use super::program::OpId;

/// One operation must come before another one.
#[derive(Clone, Copy, Debug)]
pub(super) struct Edge {
    pub(super) from: OpId,
    pub(super) to: OpId,
    pub(super) reason: EdgeReason,
}

/// Why one operation must come before another one.
#[derive(Clone, Copy, Debug)]
pub(super) enum EdgeReason {
    /// The results of the two operations require it.
    Both,
    /// The result of a third operation requires it.
    Third(OpId),
    /// The result of the first of these operations requires it, because the second must come before the third.
    Path(OpId, OpId, OpId),
}

/// The order of each process, and edges between them.
pub(super) struct Graph {
    /// The end of each process in the list of operations.
    ends: Vec<OpId>,
    pub(super) process_of: Vec<u32>,
    pub(super) edges: Vec<Edge>,
    /// The indices of the edges that lead to each operation.
    into: Vec<Vec<u32>>,
    /// For each operation and each process: the end of the operations of that process that must come before this
    /// operation.
    reached: Vec<OpId>,
}

impl Graph {
    pub(super) fn new(ends: &[OpId]) -> Self {
        let operations = ends.last().map_or(0, |end| *end as usize);
        let mut process_of = vec![0; operations];
        for (process, window) in (1..).zip(ends.windows(2)) {
            process_of[window[0] as usize..window[1] as usize].fill(process);
        }
        Self {
            ends: ends.to_vec(),
            process_of,
            edges: Vec::new(),
            into: vec![Vec::new(); operations],
            reached: Vec::new(),
        }
    }

    pub(super) fn add(&mut self, from: OpId, to: OpId, reason: EdgeReason) {
        self.into[to as usize].push(self.edges.len() as u32);
        self.edges.push(Edge { from, to, reason });
    }

    /// Adds edges so that all operations in `first` come before all operations in `second`.
    pub(super) fn add_all(&mut self, first: &[OpId], second: &[OpId]) {
        let mut last_of: FxHashMap<u32, OpId> = FxHashMap::default();
        for op in first {
            let last = last_of.entry(self.process_of[*op as usize]).or_insert(*op);
            *last = (*last).max(*op);
        }
        let mut first_of: FxHashMap<u32, OpId> = FxHashMap::default();
        for op in second {
            let first = first_of.entry(self.process_of[*op as usize]).or_insert(*op);
            *first = (*first).min(*op);
        }
        let mut last_of: Vec<OpId> = last_of.into_values().collect();
        let mut first_of: Vec<OpId> = first_of.into_values().collect();
        last_of.sort_unstable();
        first_of.sort_unstable();
        for from in last_of {
            for to in &first_of {
                self.add(from, *to, EdgeReason::Both);
            }
        }
    }

    /// The memory that [`order`](Self::order) needs, in bytes.
    pub(super) fn bytes(&self) -> usize {
        self.process_of.len() * (self.ends.len() + 8) * size_of::<OpId>() + self.edges.len() * 32
    }

    /// Whether `first` must come before `second`, as of the last call of [`order`](Self::order).
    pub(super) fn precedes(&self, first: OpId, second: OpId) -> bool {
        self.reached(second, self.process_of[first as usize]) > first && first != second
    }

    /// The end of the operations of a process that must come before this one, or are this one.
    pub(super) fn reached(&self, op: OpId, process: u32) -> OpId {
        self.reached[op as usize * self.ends.len() + process as usize]
    }

    fn starts(&self) -> Vec<OpId> {
        [0].into_iter().chain(self.ends.iter().copied()).take(self.ends.len()).collect()
    }

    /// Puts the operations in order. If this is impossible, returns the indices of the edges between the operations
    /// that are left. Some of these edges form a cycle.
    pub(super) fn order(&mut self) -> Result<(), Vec<u32>> {
        let operations = self.process_of.len();
        let processes = self.ends.len();
        let starts = self.starts();
        let mut out: Vec<Vec<OpId>> = vec![Vec::new(); operations];
        let mut waits: Vec<u32> = self.into.iter().map(|edges| edges.len() as u32).collect();
        for edge in &self.edges {
            out[edge.from as usize].push(edge.to);
        }
        for (op, waits) in (0..).zip(&mut waits) {
            *waits += u32::from(op != starts[self.process_of[op as usize] as usize]);
        }
        self.reached = starts.repeat(operations);
        let mut ready: Vec<OpId> = (0..operations as OpId).filter(|op| waits[*op as usize] == 0).collect();
        let mut done = 0;
        while let Some(op) = ready.pop() {
            done += 1;
            let process = self.process_of[op as usize];
            let before = (op != starts[process as usize]).then(|| op - 1);
            let before =
                before.into_iter().chain(self.into[op as usize].iter().map(|edge| self.edges[*edge as usize].from));
            let own = op as usize * processes;
            for before in before {
                let other = before as usize * processes;
                for process in 0..processes {
                    self.reached[own + process] = self.reached[own + process].max(self.reached[other + process]);
                }
            }
            self.reached[own + process as usize] = op + 1;
            let next = (op + 1 != self.ends[process as usize]).then_some(op + 1);
            for next in next.into_iter().chain(out[op as usize].iter().copied()) {
                waits[next as usize] -= 1;
                if waits[next as usize] == 0 {
                    ready.push(next);
                }
            }
        }
        if done == operations {
            return Ok(());
        }
        let is_left = |op: OpId| waits[op as usize] > 0;
        let left = (0..).zip(&self.edges).filter(|(_, edge)| is_left(edge.from) && is_left(edge.to));
        Err(left.map(|(number, _)| number).collect())
    }

    /// Finds a short cycle among edges that can't be put in order. Returns its operations, and those that require its
    /// edges.
    pub(super) fn cycle(&self, edges: &[u32]) -> Vec<OpId> {
        const TRIED: usize = 64;
        let newest = edges.iter().rev().take(TRIED);
        let cycles = newest.filter_map(|number| {
            let edge = self.edges[*number as usize];
            self.path(edge.to, edge.from, self.edges.len() as u32).map(|path| (path.len(), *number, path))
        });
        let Some((_, number, path)) = cycles.min() else { return Vec::new() };
        self.with_reasons(path.into_iter().chain([number]).collect())
    }

    /// The operations of these edges, and of all edges that they follow from.
    fn with_reasons(&self, mut edges: Vec<u32>) -> Vec<OpId> {
        let mut observed: FxHashSet<u32> = edges.iter().copied().collect();
        let mut operations: FxHashSet<OpId> = FxHashSet::default();
        while let Some(number) = edges.pop() {
            let Edge { from, to, reason } = self.edges[number as usize];
            operations.extend([from, to]);
            match reason {
                EdgeReason::Both => {}
                EdgeReason::Third(third) => drop(operations.insert(third)),
                EdgeReason::Path(third, first, last) => {
                    operations.extend([third, first, last]);
                    let path = self.path(first, last, number).unwrap_or_default();
                    edges.extend(path.into_iter().filter(|edge| observed.insert(*edge)));
                }
            }
        }
        let mut operations: Vec<OpId> = operations.into_iter().collect();
        operations.sort_unstable();
        operations
    }

    /// The edges on the shortest path from one operation to another, without the steps inside a process. Uses only
    /// edges with indices below `known`.
    fn path(&self, from: OpId, to: OpId, known: u32) -> Option<Vec<u32>> {
        // Searches backwards: an operation reaches all earlier ones of its process at once.
        let mut came_by: FxHashMap<OpId, Option<u32>> = FxHashMap::default();
        let mut visited: FxHashMap<u32, OpId> = FxHashMap::default();
        let mut next: VecDeque<(OpId, Option<u32>)> = VecDeque::from([(to, None)]);
        let starts = self.starts();
        while let Some((op, by)) = next.pop_front() {
            let process = self.process_of[op as usize];
            let observed = visited.entry(process).or_insert(starts[process as usize]);
            if *observed > op {
                continue;
            }
            let new = *observed..=op;
            *observed = op + 1;
            for earlier in new.rev() {
                came_by.insert(earlier, by);
                if earlier == from {
                    let mut path = Vec::new();
                    let mut by = by;
                    while let Some(edge) = by {
                        path.push(edge);
                        by = came_by.get(&self.edges[edge as usize].to).copied().flatten();
                    }
                    return Some(path);
                }
                let into = self.into[earlier as usize].iter().filter(|edge| **edge < known);
                next.extend(into.map(|edge| (self.edges[*edge as usize].from, Some(*edge))));
            }
        }
        None
    }
}
