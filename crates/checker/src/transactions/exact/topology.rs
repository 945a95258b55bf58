//! An order of nodes that respects every edge, while edges are added and removed.
//!
//! An edge that agrees with the order costs nothing. Otherwise only the nodes between its ends are visited, as in the
//! algorithm of Pearce and Kelly ("A dynamic topological sort algorithm for directed acyclic graphs", 2006). But this
//! implementation moves as few nodes as possible, and all others keep their order: it has reasons that no edge
//! represents.

use crate::budget::{Stopped, Watch};
use crate::transactions::history::{KeyId, NONE, TxnId};

/// A transaction, one of its events, or a point in time.
pub(super) type Node = u32;

/// Why one node comes before another.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Link {
    /// The later transaction read what the earlier one wrote to the key.
    Read(KeyId),
    /// The later transaction appended to the list after the earlier one.
    Appended(KeyId),
    /// The earlier transaction read a version of the key that the later one replaced.
    Replaced(KeyId),
    /// The same process ran both transactions.
    Process,
    /// The earlier transaction completed before the later one was invoked.
    Realtime,
    /// A transaction takes its snapshot before it commits.
    Snapshot,
    /// The earlier transaction read what the source wrote to the key, and the later one wrote the key after the source.
    /// The second part is assumed or derived.
    Overtaken {
        key: KeyId,
        /// The transaction that the earlier one read from.
        source: TxnId,
    },
    /// The order was assumed or derived.
    Assumed,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Edge {
    pub(super) from: Node,
    pub(super) to: Node,
    pub(super) link: Link,
}

/// Edges that never change, packed by one of their ends.
struct Packed {
    first: Vec<u32>,
    other: Vec<(Node, Link)>,
}

impl Packed {
    fn new(nodes: usize, edges: &[Edge], ends: impl Fn(&Edge) -> (Node, Node)) -> Self {
        let mut first = vec![0u32; nodes + 1];
        for edge in edges {
            first[ends(edge).0 as usize + 1] += 1;
        }
        for node in 0..nodes {
            first[node + 1] += first[node];
        }
        let mut free = first.clone();
        let mut other = vec![(0, Link::Process); edges.len()];
        for edge in edges {
            let (here, there) = ends(edge);
            other[free[here as usize] as usize] = (there, edge.link);
            free[here as usize] += 1;
        }
        Self { first, other }
    }

    fn of(&self, node: Node) -> &[(Node, Link)] {
        &self.other[self.first[node as usize] as usize..self.first[node as usize + 1] as usize]
    }
}

/// The nodes in an order that respects all edges.
pub(super) struct Topology {
    later: Packed,
    earlier: Packed,
    added_later: Vec<Vec<(Node, Link)>>,
    added_earlier: Vec<Vec<(Node, Link)>>,
    position: Vec<u32>,
    order: Vec<Node>,
    /// For each node, the last search that reached it. `parent` is the node that it was reached from.
    reached: Vec<u32>,
    parent: Vec<(Node, Link)>,
    search: u32,
    forward: Vec<Node>,
    backward: Vec<Node>,
}

impl Topology {
    pub(super) fn new(nodes: usize, edges: &[Edge]) -> Self {
        Self {
            later: Packed::new(nodes, edges, |edge| (edge.from, edge.to)),
            earlier: Packed::new(nodes, edges, |edge| (edge.to, edge.from)),
            added_later: vec![Vec::new(); nodes],
            added_earlier: vec![Vec::new(); nodes],
            position: vec![NONE; nodes],
            order: Vec::new(),
            reached: vec![0; nodes],
            parent: vec![(NONE, Link::Process); nodes],
            search: 0,
            forward: Vec::new(),
            backward: Vec::new(),
        }
    }

    pub(super) fn nodes(&self) -> usize {
        self.position.len()
    }

    /// Sets the order. It must have all nodes and respect all edges.
    pub(super) fn begin_with(&mut self, order: Vec<Node>) {
        for (position, node) in order.iter().enumerate() {
            self.position[*node as usize] = position as u32;
        }
        self.order = order;
    }

    pub(super) fn order(&self) -> &[Node] {
        &self.order
    }

    pub(super) fn position(&self, node: Node) -> u32 {
        self.position[node as usize]
    }

    pub(super) fn fixed_later(&self, node: Node) -> &[(Node, Link)] {
        self.later.of(node)
    }

    pub(super) fn fixed_earlier(&self, node: Node) -> &[(Node, Link)] {
        self.earlier.of(node)
    }

    /// Adds an edge and moves nodes so that the order respects it. If there is a path back, adds nothing and returns
    /// the path.
    pub(super) fn add(&mut self, edge: Edge, watch: &mut Watch) -> Result<Result<(), Vec<Edge>>, Stopped> {
        let lowest = self.position(edge.to);
        let highest = self.position(edge.from);
        if lowest < highest {
            if let Some(path) = self.path(edge.to, edge.from, watch)? {
                return Ok(Err(path));
            }
            self.reach_back(edge.from, lowest, watch)?;
            self.move_apart(lowest, highest);
        }
        self.added_later[edge.from as usize].push((edge.to, edge.link));
        self.added_earlier[edge.to as usize].push((edge.from, edge.link));
        Ok(Ok(()))
    }

    /// Removes the edge that was added last.
    pub(super) fn remove_last(&mut self, from: Node, to: Node) {
        self.added_later[from as usize].pop();
        self.added_earlier[to as usize].pop();
    }

    /// Returns the shortest path between two nodes.
    pub(super) fn path(&mut self, from: Node, to: Node, watch: &mut Watch) -> Result<Option<Vec<Edge>>, Stopped> {
        let highest = self.position(to);
        self.search += 1;
        self.forward.clear();
        if self.position(from) > highest {
            return Ok(None);
        }
        self.reached[from as usize] = self.search;
        self.forward.push(from);
        let mut next = 0;
        while let Some(&node) = self.forward.get(next) {
            next += 1;
            for list in [self.later.of(node), &self.added_later[node as usize]] {
                for &(other, link) in list {
                    watch.tick()?;
                    if self.reached[other as usize] == self.search || self.position[other as usize] > highest {
                        continue;
                    }
                    self.reached[other as usize] = self.search;
                    self.parent[other as usize] = (node, link);
                    if other == to {
                        return Ok(Some(self.walked(from, to)));
                    }
                    self.forward.push(other);
                }
            }
        }
        Ok(None)
    }

    fn walked(&self, from: Node, mut to: Node) -> Vec<Edge> {
        let mut path = Vec::new();
        while to != from {
            let (before, link) = self.parent[to as usize];
            path.push(Edge { from: before, to, link });
            to = before;
        }
        path.reverse();
        path
    }

    /// Finds all nodes, from the lowest position on, that have a path to this one.
    fn reach_back(&mut self, from: Node, lowest: u32, watch: &mut Watch) -> Result<(), Stopped> {
        self.search += 1;
        self.backward.clear();
        self.reached[from as usize] = self.search;
        self.backward.push(from);
        let mut next = 0;
        while let Some(&node) = self.backward.get(next) {
            next += 1;
            for list in [self.earlier.of(node), &self.added_earlier[node as usize]] {
                for &(other, _) in list {
                    watch.tick()?;
                    if self.reached[other as usize] != self.search && self.position[other as usize] >= lowest {
                        self.reached[other as usize] = self.search;
                        self.backward.push(other);
                    }
                }
            }
        }
        Ok(())
    }

    /// Moves the nodes that were found backward to the lowest position, or those that were found forward to the highest
    /// one.
    fn move_apart(&mut self, lowest: u32, highest: u32) {
        let is_first = self.backward.len() <= self.forward.len();
        let moved = if is_first { &mut self.backward } else { &mut self.forward };
        let position = &mut self.position;
        moved.sort_unstable_by_key(|node| position[*node as usize]);
        let window = &mut self.order[lowest as usize..=highest as usize];
        // The other nodes fill the gaps that the moved nodes leave.
        if is_first {
            let mut index = window.len();
            let mut left = moved.iter().rev().peekable();
            for at in (0..window.len()).rev() {
                if left.next_if_eq(&&window[at]).is_none() {
                    index -= 1;
                    window[index] = window[at];
                }
            }
            window[..index].copy_from_slice(moved);
        } else {
            let mut index = 0;
            let mut left = moved.iter().peekable();
            for at in 0..window.len() {
                if left.next_if_eq(&&window[at]).is_none() {
                    window[index] = window[at];
                    index += 1;
                }
            }
            window[index..].copy_from_slice(moved);
        }
        for (index, node) in (lowest..).zip(window.iter()) {
            position[*node as usize] = index;
        }
    }
}
