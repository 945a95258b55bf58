//! Shortest paths in a component, by breadth-first search.

use super::component::Component;
use super::graph::{Kinds, Node};
use super::history::NONE;
use crate::budget::{Stopped, Watch};

/// A path to search for. It leads from the node or point `from` back to the transaction `to`, which has an edge to
/// `from`.
#[derive(Clone, Copy)]
pub(super) struct Walk {
    /// Edges that may occur anywhere.
    pub(super) allowed: Kinds,
    /// Edges that may occur anywhere, but not next to each other. If set, such an edge led to the start of the path.
    pub(super) lone: Option<Kinds>,
    pub(super) from: Node,
    pub(super) to: Node,
    pub(super) length_max: usize,
}

/// The maximum number of steps in the search for one class of cycles. It keeps the result independent of the clock.
pub(super) struct Limits {
    left: u64,
}

impl Limits {
    pub(super) fn new(component: &Component) -> Self {
        let size = component.nodes() + component.graph.edge_count();
        Self { left: 1_000_000 + 8 * size as u64 }
    }

    pub(super) fn none() -> Self {
        Self { left: u64::MAX }
    }

    pub(super) fn is_spent(&self) -> bool {
        self.left == 0
    }

    fn spend(&mut self) -> bool {
        self.left = self.left.saturating_sub(1);
        self.left > 0
    }
}

/// The strongest of several kinds: data dependencies come first, because they need no clock.
pub(super) fn strongest(kinds: Kinds) -> Kinds {
    let order = [Kinds::WW, Kinds::WR, Kinds::RW, Kinds::PROCESS, Kinds::REALTIME];
    order.into_iter().find(|kind| kinds.meets(*kind)).unwrap_or(Kinds::TIMED)
}

/// A state of a walk: a node, and whether a lone edge led there.
#[derive(Clone, Copy, PartialEq, Eq)]
struct State {
    node: Node,
    is_after_lone: bool,
}

/// The start of an edge, and the kind of the edge.
#[derive(Clone, Copy)]
struct Origin {
    /// The previous state, as a number; [`NONE`] at the start of the walk.
    from: u32,
    /// The transaction that the edge starts from. An edge through points does not lead back to it.
    node: Node,
    is_after_lone: bool,
    kind: Kinds,
}

/// Searches for paths in one component.
pub(super) struct Walker<'a> {
    component: &'a Component,
    /// For each state, the last walk that reached it. States after lone edges come after the others.
    reached: Vec<u32>,
    /// For each state, the previous state and the kind of the edge from there.
    parent: Vec<(u32, Kinds)>,
    walk: u32,
    queue: Vec<State>,
    /// Points that still have to be passed.
    points: Vec<Node>,
    /// All transactions from this index on, by invocation, were already reached because another one had completed
    /// before.
    later_than: usize,
}

impl<'a> Walker<'a> {
    pub(super) fn new(component: &'a Component) -> Self {
        let states = component.nodes() * 2;
        Self {
            component,
            reached: vec![0; states],
            parent: vec![(NONE, Kinds::default()); states],
            walk: 0,
            queue: Vec::new(),
            points: Vec::new(),
            later_than: 0,
        }
    }

    /// Returns the steps of a shortest path: each transaction with the edge that leads on from it. The last edge leads
    /// to the end of the path.
    pub(super) fn walk(
        &mut self,
        walk: &Walk,
        limits: &mut Limits,
        watch: &mut Watch,
    ) -> Result<Option<Vec<(Node, Kinds)>>, Stopped> {
        self.walk += 1;
        self.queue.clear();
        self.later_than = self.component.members.len();
        let is_after_lone = walk.lone.is_some();
        if self.component.is_transaction(walk.from) {
            self.reach(State { node: walk.from, is_after_lone }, NONE, Kinds::default());
        } else {
            let start = Origin { from: NONE, node: walk.to, is_after_lone, kind: Kinds::default() };
            self.pass(walk.from, start, limits);
        }
        let mut begin = 0;
        let mut length = 0;
        while begin < self.queue.len() && length < walk.length_max {
            length += 1;
            let end = self.queue.len();
            for index in begin..end {
                let state = self.queue[index];
                watch.tick()?;
                if !limits.spend() {
                    return Ok(None);
                }
                self.expand(state, walk, limits);
                if self.is_reached(State { node: walk.to, is_after_lone: false }) {
                    return Ok(Some(self.way(walk.to)));
                }
            }
            begin = end;
        }
        Ok(None)
    }

    fn expand(&mut self, state: State, walk: &Walk, limits: &mut Limits) {
        let component = self.component;
        let from = self.index(state);
        for (to, kinds) in component.edges_from(state.node) {
            limits.spend();
            if to >= component.first_time {
                continue;
            }
            if kinds.meets(walk.allowed) {
                let kind = strongest(kinds.and(walk.allowed));
                self.go(to, Origin { from, node: state.node, is_after_lone: false, kind }, limits);
            }
            if let Some(lone) = walk.lone
                && !state.is_after_lone
                && kinds.meets(lone)
            {
                let kind = strongest(kinds.and(lone));
                self.go(to, Origin { from, node: state.node, is_after_lone: true, kind }, limits);
            }
        }
        if walk.allowed.meets(Kinds::REALTIME)
            && let Some(completed) = component.spans[state.node as usize].completed
        {
            let later = component.spans.partition_point(|span| span.invoked <= completed);
            for node in later..self.later_than {
                limits.spend();
                self.reach(State { node: node as Node, is_after_lone: false }, from, Kinds::REALTIME);
            }
            self.later_than = self.later_than.min(later);
        }
    }

    fn go(&mut self, to: Node, origin: Origin, limits: &mut Limits) {
        if self.component.is_transaction(to) {
            self.reach(State { node: to, is_after_lone: origin.is_after_lone }, origin.from, origin.kind);
        } else {
            self.pass(to, origin, limits);
        }
    }

    /// Passes through points to all transactions except the one that the edge starts from. The first visit to a point
    /// leaves out only this transaction, so after the second visit nothing new can be reached.
    fn pass(&mut self, point: Node, origin: Origin, limits: &mut Limits) {
        let Origin { from, node, is_after_lone, kind } = origin;
        let component = self.component;
        self.points.push(point);
        while let Some(point) = self.points.pop() {
            let index = self.index(State { node: point, is_after_lone }) as usize;
            if from != NONE {
                let is_first = self.reached[index] != self.walk;
                let last = self.parent[index].0;
                if !is_first && (last == NONE || last == from) {
                    continue;
                }
                self.reached[index] = self.walk;
                self.parent[index].0 = if is_first { from } else { NONE };
            }
            for (to, _) in component.edges_from(point) {
                limits.spend();
                if !component.is_transaction(to) {
                    self.points.push(to);
                } else if to != node {
                    self.reach(State { node: to, is_after_lone }, from, kind);
                }
            }
        }
    }

    fn index(&self, state: State) -> u32 {
        state.node + if state.is_after_lone { self.component.nodes() as u32 } else { 0 }
    }

    fn is_reached(&self, state: State) -> bool {
        self.reached[self.index(state) as usize] == self.walk
    }

    fn reach(&mut self, state: State, from: u32, kind: Kinds) {
        if !self.is_reached(state) {
            let index = self.index(state) as usize;
            self.reached[index] = self.walk;
            self.parent[index] = (from, kind);
            self.queue.push(state);
        }
    }

    fn way(&self, to: Node) -> Vec<(Node, Kinds)> {
        let nodes = self.component.nodes() as u32;
        let (mut index, mut kind) = self.parent[to as usize];
        let mut way = Vec::new();
        while index != NONE {
            way.push((index % nodes, kind));
            (index, kind) = self.parent[index as usize];
        }
        way.reverse();
        way
    }
}
