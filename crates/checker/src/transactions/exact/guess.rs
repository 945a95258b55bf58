//! Guesses a first order of the transactions, which is often already correct.
//!
//! The transactions run one after the other, by completion time. A transaction that would overwrite a value that others
//! still have to read waits until they have read it, but only for a few other transactions.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, VecDeque};

use super::level::{Level, Nodes, Phase, Visible};
use super::problem::{Problem, VersionId};
use super::topology::{Edge, Node, Topology};
use crate::budget::{Stopped, Watch};
use crate::transactions::history::{KeyId, NONE, Transaction, TransactionOutcome, TxnId};

/// A node that can come next, with its rank in time.
type Candidate = Reverse<(u32, Node)>;

struct Guess<'a> {
    problem: &'a Problem,
    nodes: Nodes,
    level: Level,
    /// For each node, the number of earlier nodes that are not placed yet; [`NONE`] if the node itself is placed.
    missing: Vec<u32>,
    time: &'a [u32],
    ready: BinaryHeap<Candidate>,
    /// Nodes that block others.
    urgent: Vec<Node>,
    is_waiting: Vec<bool>,
    /// For each key, the nodes that wait for others to read it.
    waiting: Vec<Vec<Node>>,
    /// The same nodes, each with the number of nodes that were placed when it began to wait.
    blocked: VecDeque<(usize, Node)>,
    newest: Vec<VersionId>,
    /// For each version, the number of reads that are still to come.
    readers: Vec<u32>,
    /// For each version its first read, and for each read the next one of the same version. Both are indexes into the
    /// reads.
    first_reader: Vec<u32>,
    next_reader: Vec<u32>,
    /// For each key, the transaction that took its snapshot and will write the key.
    writing: Vec<u32>,
    order: Vec<Node>,
}

/// Returns an order that respects all fixed edges, or a cycle of them.
pub(super) fn guess(
    time: &[u32],
    problem: &Problem,
    level: Level,
    nodes: Nodes,
    topology: &Topology,
    watch: &mut Watch,
) -> Result<Result<Vec<Node>, Vec<Edge>>, Stopped> {
    let mut readers = vec![0; problem.all_versions()];
    let mut first_reader = vec![NONE; problem.all_versions()];
    let mut next_reader = vec![NONE; problem.reads.len()];
    for (index, read) in problem.reads.iter().enumerate().filter(|_| level.has_reads) {
        let version = read.version.0 as usize;
        readers[version] += 1;
        next_reader[index] = std::mem::replace(&mut first_reader[version], index as u32);
    }
    let count = topology.nodes();
    let mut guess = Guess {
        problem,
        nodes,
        level,
        missing: (0..count as Node).map(|node| topology.fixed_earlier(node).len() as u32).collect(),
        time,
        ready: BinaryHeap::new(),
        urgent: Vec::new(),
        is_waiting: vec![false; count],
        waiting: vec![Vec::new(); problem.keys],
        blocked: VecDeque::new(),
        newest: (0..problem.keys as u32).map(|key| problem.initial(KeyId(key))).collect(),
        readers,
        first_reader,
        next_reader,
        writing: vec![NONE; problem.keys],
        order: Vec::with_capacity(count),
    };
    for node in 0..count as Node {
        if guess.missing[node as usize] == 0 {
            guess.ready.push(Reverse((guess.time[node as usize], node)));
        }
    }
    while let Some(node) = guess.next() {
        watch.tick()?;
        guess.index(node);
        for (later, _) in topology.fixed_later(node) {
            let missing = &mut guess.missing[*later as usize];
            *missing -= 1;
            if *missing == 0 {
                guess.ready.push(Reverse((guess.time[*later as usize], *later)));
            }
        }
    }
    if guess.order.len() == count {
        return Ok(Ok(guess.order));
    }
    let is_left = |node: Node| guess.missing[node as usize] != NONE;
    Ok(Err(cycle(topology, is_left)))
}

/// Returns a short cycle of fixed edges. Each of the nodes that are left must have an earlier one among them.
fn cycle(topology: &Topology, is_left: impl Fn(Node) -> bool) -> Vec<Edge> {
    let earlier = |node| topology.fixed_earlier(node).iter().find(|(from, _)| is_left(*from)).map(|(from, _)| *from);
    let mut passed = vec![false; topology.nodes()];
    let mut at = (0..topology.nodes() as Node).find(|node| is_left(*node)).unwrap_or(0);
    while !std::mem::replace(&mut passed[at as usize], true) {
        at = earlier(at).unwrap_or(at);
    }
    // Find the shortest path from there back to itself.
    let mut by: Vec<Option<Edge>> = vec![None; topology.nodes()];
    let mut queue = VecDeque::from([at]);
    while let Some(node) = queue.pop_front() {
        for &(to, link) in topology.fixed_later(node) {
            if by[to as usize].is_none() && is_left(to) {
                by[to as usize] = Some(Edge { from: node, to, link });
                queue.push_back(to);
            }
        }
        if by[at as usize].is_some() {
            break;
        }
    }
    let mut cycle = Vec::new();
    let mut node = at;
    while let Some(edge) = by[node as usize] {
        cycle.push(edge);
        node = edge.from;
        if node == at {
            break;
        }
    }
    cycle.reverse();
    cycle
}

/// The rank of each node in time, by the completion of its transaction, or by its invocation if the outcome is unknown.
/// Points in time have rank 0, so they are placed at once.
pub(super) fn times(problem: &Problem, nodes: Nodes, count: usize) -> Vec<u32> {
    let completion = |transaction: &Transaction| match transaction.outcome {
        TransactionOutcome::Committed => transaction.completed,
        TransactionOutcome::Unknown | TransactionOutcome::Aborted => transaction.invoked,
    };
    let mut by_time: Vec<(u64, TxnId)> =
        (0..).map(TxnId).zip(&problem.transactions).map(|(id, one)| (completion(one), id)).collect();
    by_time.sort_unstable();
    let mut times = vec![0; count];
    for (index, (_, id)) in (1..).zip(by_time) {
        times[nodes.begin(id) as usize] = index;
        times[nodes.commit(id) as usize] = index;
    }
    times
}

impl Guess<'_> {
    fn next(&mut self) -> Option<Node> {
        /// How many other nodes may be placed while a node waits. A longer wait would move the node far from its time.
        const MAX_WAIT: usize = 2;
        loop {
            while self.blocked.front().is_some_and(|(_, node)| self.missing[*node as usize] == NONE) {
                self.blocked.pop_front();
            }
            let is_idle = self.urgent.is_empty() && self.ready.is_empty();
            let is_late = |(since, _): &(usize, Node)| is_idle || since + MAX_WAIT < self.order.len();
            if self.blocked.front().is_some_and(is_late) {
                return self.blocked.pop_front().map(|(_, node)| node);
            }
            let node = self.urgent.pop().or_else(|| self.ready.pop().map(|Reverse((_, node))| node))?;
            if self.missing[node as usize] == NONE || self.is_waiting[node as usize] {
                continue;
            }
            let Some(key) = self.obstacle(node) else { return Some(node) };
            self.is_waiting[node as usize] = true;
            self.waiting[key.index()].push(node);
            self.blocked.push_back((self.order.len(), node));
            self.prioritize_blockers(node, key);
        }
    }

    /// Moves the nodes that block this one to the front, unless they are much later.
    fn prioritize_blockers(&mut self, node: Node, key: KeyId) {
        const AHEAD_MAX: u32 = 32;
        let latest = self.time[node as usize] + AHEAD_MAX;
        let first = self.first_reader[self.newest[key.index()].0 as usize];
        let readers = std::iter::successors((first != NONE).then_some(first), |read| {
            let next = self.next_reader[*read as usize];
            (next != NONE).then_some(next)
        });
        let readers = readers.map(|read| self.nodes.begin(self.problem.reads[read as usize].reader));
        let writing = self.writing[key.index()];
        let writing = (writing != NONE).then(|| self.nodes.commit(TxnId(writing)));
        let can_come = |node: &Node| self.missing[*node as usize] == 0 && self.time[*node as usize] <= latest;
        self.urgent.extend(readers.chain(writing).filter(can_come));
    }

    /// Returns a key because of which the node should wait.
    fn obstacle(&self, node: Node) -> Option<KeyId> {
        let (id, phase) = self.nodes.transaction(node)?;
        let is_taken = |key: &KeyId| {
            let writing = self.writing[key.index()];
            writing != NONE && writing != id.0
        };
        let mut keys = self.problem.writes_of(id).iter().map(|write| write.key);
        if phase == Phase::Begin {
            return keys.find(is_taken);
        }
        let reads = if phase == Phase::Both { self.problem.reads_of(id) } else { &[] };
        keys.find(|key| {
            let newest = self.newest[key.index()];
            let own = reads.iter().any(|read| read.version == newest);
            self.readers[newest.0 as usize] > u32::from(own) || is_taken(key)
        })
    }

    fn index(&mut self, node: Node) {
        self.missing[node as usize] = NONE;
        self.order.push(node);
        let Some((id, phase)) = self.nodes.transaction(node) else { return };
        if phase != Phase::Commit && self.level.has_reads {
            for read in self.problem.reads_of(id) {
                let readers = &mut self.readers[read.version.0 as usize];
                *readers -= 1;
                if *readers <= 1 {
                    self.wake(read.key);
                }
            }
        }
        if phase == Phase::Begin {
            if self.level.visible == (Visible::Snapshot { first_committer_wins: true }) {
                self.problem.writes_of(id).iter().for_each(|write| self.writing[write.key.index()] = id.0);
            }
            return;
        }
        for (version, write) in self.problem.versions_of(id).zip(self.problem.writes_of(id)) {
            self.newest[write.key.index()] = VersionId(version);
            if self.writing[write.key.index()] == id.0 {
                self.writing[write.key.index()] = NONE;
            }
            self.wake(write.key);
        }
    }

    fn wake(&mut self, key: KeyId) {
        for node in self.waiting[key.index()].drain(..) {
            self.is_waiting[node as usize] = false;
            if self.missing[node as usize] != NONE {
                self.ready.push(Reverse((self.time[node as usize], node)));
            }
        }
    }
}
