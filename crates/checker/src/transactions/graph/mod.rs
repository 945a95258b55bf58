//! The dependency graph in packed form: which transaction must come before which.

pub(crate) mod lists;
pub(crate) mod orders;
pub(crate) mod registers;
pub(crate) mod timed;

use super::history::{NONE, TxnId};
use crate::budget::{Stopped, Watch};

/// A set of kinds of edges. One edge may have several kinds.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub(super) struct Kinds(u8);

impl Kinds {
    pub(super) const WW: Self = Self(1);
    pub(super) const WR: Self = Self(2);
    pub(super) const RW: Self = Self(4);
    pub(super) const PROCESS: Self = Self(8);
    pub(super) const REALTIME: Self = Self(16);
    /// A `rw` or `ww` edge of a register whose version order depends on real time. It counts as `rw`: if the order were
    /// a different one, there would be a cycle with one `rw` edge and real time.
    pub(super) const TIMED: Self = Self(32);

    pub(super) const fn or(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    pub(super) const fn and(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }

    pub(super) const fn meets(self, other: Self) -> bool {
        self.0 & other.0 != 0
    }
}

/// A node: a transaction, or a point that bundles many edges.
///
/// If each of many transactions must come before each of many others, edges through a common point express this without
/// an edge for every pair.
pub(super) type Node = u32;

/// The edges while they are collected. The first nodes are the transactions.
pub(super) struct Edges {
    transactions: u32,
    nodes: u32,
    /// The first point in time. All points after it are points in time, too.
    pub(super) first_time: Option<Node>,
    from: Vec<Node>,
    to: Vec<Node>,
    kinds: Vec<Kinds>,
}

impl Edges {
    /// The memory that an edge takes while it is collected, in bytes, with room to grow.
    pub(super) const BYTES_EACH: usize = 18;

    pub(super) fn new(transactions: usize) -> Self {
        let transactions = transactions as u32;
        Self {
            transactions,
            nodes: transactions,
            first_time: None,
            from: Vec::new(),
            to: Vec::new(),
            kinds: Vec::new(),
        }
    }

    pub(super) fn point(&mut self) -> Node {
        self.nodes += 1;
        self.nodes - 1
    }

    pub(super) fn len(&self) -> usize {
        self.to.len()
    }

    pub(super) fn add(&mut self, from: Node, to: Node, kinds: Kinds) {
        self.from.push(from);
        self.to.push(to);
        self.kinds.push(kinds);
    }

    /// Adds edges from each transaction in `earlier` to each one in `later`, but none from a transaction to itself.
    /// Both must be sorted and without duplicates.
    pub(super) fn add_all(&mut self, earlier: &[TxnId], later: &[TxnId], kinds: Kinds) {
        const DIRECT_MAX: usize = 4;
        if earlier.is_empty() || later.is_empty() {
            return;
        }
        if earlier.len().min(later.len()) == 1 || earlier.len() * later.len() <= DIRECT_MAX * DIRECT_MAX {
            for one in earlier {
                for other in later.iter().filter(|other| *other != one) {
                    self.add(one.0, other.0, kinds);
                }
            }
            return;
        }
        let mut both = earlier.iter().filter(|one| later.binary_search(one).is_ok());
        let only = both.next().copied();
        let another = both.next();
        // If two transactions are in both lists, each has a real path back to itself through the other one.
        let only = only.filter(|_| another.is_none());
        let point = self.point();
        for one in earlier.iter().filter(|one| Some(**one) != only) {
            self.add(one.0, point, kinds);
        }
        let others = match only {
            None => point,
            Some(only) => {
                let others = self.point();
                self.add(point, only.0, kinds);
                self.add(point, others, kinds);
                self.add(only.0, others, kinds);
                others
            }
        };
        for other in later.iter().filter(|other| Some(**other) != only) {
            self.add(others, other.0, kinds);
        }
    }

    /// Packs the edges by their source.
    pub(super) fn pack(self) -> Graph {
        let mut first = vec![0u32; self.nodes as usize + 1];
        for from in &self.from {
            first[*from as usize + 1] += 1;
        }
        for node in 0..self.nodes as usize {
            first[node + 1] += first[node];
        }
        let mut to = vec![0; self.to.len()];
        let mut kinds = vec![Kinds::default(); self.to.len()];
        let mut free = first.clone();
        for (number, from) in self.from.iter().enumerate() {
            let index = &mut free[*from as usize];
            to[*index as usize] = self.to[number];
            kinds[*index as usize] = self.kinds[number];
            *index += 1;
        }
        let first_time = self.first_time.unwrap_or(self.nodes);
        Graph { transactions: self.transactions, first_time, first, to, kinds }
    }
}

/// The edges, packed by their source (compressed sparse rows).
pub(super) struct Graph {
    pub(super) transactions: u32,
    pub(super) first_time: Node,
    first: Vec<u32>,
    to: Vec<Node>,
    kinds: Vec<Kinds>,
}

impl Graph {
    pub(super) fn nodes(&self) -> usize {
        self.first.len() - 1
    }

    pub(super) fn edges_from(&self, node: Node) -> impl Iterator<Item = (Node, Kinds)> {
        let range = self.first[node as usize] as usize..self.first[node as usize + 1] as usize;
        self.to[range.clone()].iter().copied().zip(self.kinds[range].iter().copied())
    }
}

impl Successors for Graph {
    fn nodes(&self) -> usize {
        self.nodes()
    }

    fn next(&self, node: Node, cursor: &mut u32) -> Option<Node> {
        let at = self.first[node as usize] + *cursor;
        *cursor += 1;
        (at < self.first[node as usize + 1]).then(|| self.to[at as usize])
    }
}

/// A graph that can list the successors of a node.
pub(crate) trait Successors {
    fn nodes(&self) -> usize;
    /// Returns the target of the next edge of a node. The cursor starts at 0, and each call advances it.
    fn next(&self, node: Node, cursor: &mut u32) -> Option<Node>;
}

pub(crate) struct Components {
    /// The component of each node. An edge between two components leads from the higher number to the lower one.
    pub(crate) by_node: Vec<u32>,
    pub(crate) count: u32,
}

impl Components {
    /// The memory that the search for components takes per node, in bytes.
    pub(crate) const BYTES_EACH: usize = 24;

    /// The nodes that lie on a cycle, by component. Edges from a node to itself do not count.
    pub(crate) fn cyclic(&self) -> Vec<Vec<Node>> {
        let mut sizes = vec![0u32; self.count as usize];
        for component in &self.by_node {
            sizes[*component as usize] += 1;
        }
        let mut index = vec![NONE; self.count as usize];
        let mut members: Vec<Vec<Node>> = Vec::new();
        for (node, component) in self.by_node.iter().enumerate() {
            let component = *component as usize;
            if sizes[component] < 2 {
                continue;
            }
            if index[component] == NONE {
                index[component] = members.len() as u32;
                members.push(Vec::with_capacity(sizes[component] as usize));
            }
            members[index[component] as usize].push(node as Node);
        }
        members
    }
}

/// Finds the strongly connected components.
pub(crate) fn components<G: Successors>(graph: &G, watch: &mut Watch) -> Result<Components, Stopped> {
    let nodes = graph.nodes();
    let mut search = Tarjan {
        number: vec![NONE; nodes],
        lowest: vec![NONE; nodes],
        stack: Vec::new(),
        found: Components { by_node: vec![NONE; nodes], count: 0 },
        next: 0,
    };
    let mut calls: Vec<(Node, u32)> = Vec::new();
    for root in 0..nodes as Node {
        if search.number[root as usize] != NONE {
            continue;
        }
        search.enter(root);
        calls.push((root, 0));
        while let Some((node, cursor)) = calls.last_mut() {
            watch.tick()?;
            match graph.next(*node, cursor) {
                Some(to) if search.number[to as usize] == NONE => {
                    search.enter(to);
                    calls.push((to, 0));
                }
                Some(to) => {
                    if search.found.by_node[to as usize] == NONE {
                        let lowest = &mut search.lowest[*node as usize];
                        *lowest = (*lowest).min(search.number[to as usize]);
                    }
                }
                None => {
                    let node = *node;
                    calls.pop();
                    search.leave(node);
                    if let Some((caller, _)) = calls.last() {
                        let lowest = search.lowest[node as usize];
                        let of_caller = &mut search.lowest[*caller as usize];
                        *of_caller = (*of_caller).min(lowest);
                    }
                }
            }
        }
    }
    Ok(search.found)
}

struct Tarjan {
    /// The order in which nodes were entered.
    number: Vec<u32>,
    lowest: Vec<u32>,
    stack: Vec<Node>,
    found: Components,
    next: u32,
}

impl Tarjan {
    fn enter(&mut self, node: Node) {
        self.number[node as usize] = self.next;
        self.lowest[node as usize] = self.next;
        self.next += 1;
        self.stack.push(node);
    }

    fn leave(&mut self, node: Node) {
        if self.lowest[node as usize] != self.number[node as usize] {
            return;
        }
        while let Some(member) = self.stack.pop() {
            self.found.by_node[member as usize] = self.found.count;
            if member == node {
                break;
            }
        }
        self.found.count += 1;
    }
}
