//! Determines which transactions are visible to a read, for levels where this does not depend on the order alone.

use rustc_hash::FxHashMap;

use super::level::{Level, Nodes, Visible};
use super::problem::{Problem, Read, VersionId};
use super::scan::Scan;
use super::topology::{Edge, Link, Node, Topology};
use crate::budget::{Stopped, Watch};
use crate::transactions::history::TxnId;

/// Finds the paths that make transactions visible to reads.
pub(super) struct Paths<'a> {
    problem: &'a Problem,
    level: Level,
    nodes: Nodes,
    /// For each transaction, the last search that reached it. `onward` is the edge that leads on to the reader.
    reached: Vec<u32>,
    onward: Vec<Edge>,
    search: u32,
    queue: Vec<TxnId>,
    /// For each version, the transactions that read it and write something. Filled only for levels that need them.
    updating_readers: FxHashMap<VersionId, Vec<TxnId>>,
}

impl<'a> Paths<'a> {
    pub(super) fn new(problem: &'a Problem, level: Level, nodes: Nodes) -> Self {
        let mut updating_readers: FxHashMap<VersionId, Vec<TxnId>> = FxHashMap::default();
        if level.visible == Visible::EarlierForUpdates {
            for read in problem.reads.iter().filter(|read| !problem.writes_of(read.reader).is_empty()) {
                updating_readers.entry(read.version).or_default().push(read.reader);
            }
        }
        let nowhere = Edge { from: 0, to: 0, link: Link::Assumed };
        let reached = vec![0; problem.transactions.len()];
        let onward = vec![nowhere; problem.transactions.len()];
        Self { problem, level, nodes, reached, onward, search: 0, queue: Vec::new(), updating_readers }
    }

    /// For each transaction that is visible to the read, and that wrote the key after the version that the read
    /// returned, returns the path from there to the reader.
    pub(super) fn visible(
        &mut self,
        scan: &Scan<'_>,
        topology: &Topology,
        read: &Read,
        watch: &mut Watch,
    ) -> Result<Vec<(TxnId, Vec<Edge>)>, Stopped> {
        /// The maximum number of transactions to return. The next scan finds what is left.
        const MAX_RETURNED: usize = 8;
        let problem = self.problem;
        let reader = read.reader;
        let to = self.nodes.begin(read.reader);
        let nodes = self.nodes;
        let direct = move |other: TxnId, link| (other, vec![Edge { from: nodes.commit(other), to, link }]);
        let earlier = |other| Some(direct(other, Link::Assumed));
        // The other transactions that the reader reads from, if they write the key later than the source of this read.
        let lowest = problem.writer(read.version).map_or(0, |writer| topology.position(nodes.commit(writer)) + 1);
        let observed = |before: u32| {
            let sources = problem.reads_of(reader).iter().filter(move |one| one.first < before);
            let others = sources.filter_map(|one| Some((problem.writer(one.version)?, one.key)));
            let is_later = move |other: &TxnId| {
                topology.position(nodes.commit(*other)) >= lowest && problem.version(*other, read.key).is_some()
            };
            others.filter(move |(other, _)| is_later(other)).map(move |(other, key)| direct(other, Link::Read(key)))
        };
        let writes = |id| !problem.writes_of(id).is_empty();
        let others = scan.since(read).filter(|other| *other != reader);
        Ok(match self.level.visible {
            Visible::Source => Vec::new(),
            Visible::Earlier | Visible::Snapshot { .. } => others.filter_map(earlier).take(MAX_RETURNED).collect(),
            Visible::EarlierForUpdates if writes(reader) => {
                others.filter(|other| writes(*other)).filter_map(earlier).take(MAX_RETURNED).collect()
            }
            Visible::ObservedBefore => observed(read.last).take(MAX_RETURNED).collect(),
            Visible::Observed => observed(u32::MAX).take(MAX_RETURNED).collect(),
            Visible::ObservedOrConflicting => {
                let conflicting = |other| problem.common_key(other, reader).and_then(|_| earlier(other));
                observed(u32::MAX).chain(others.filter_map(conflicting)).take(MAX_RETURNED).collect()
            }
            Visible::OverwrittenKey if problem.version(reader, read.key).is_some() => {
                others.filter_map(earlier).take(MAX_RETURNED).collect()
            }
            Visible::OverwrittenKey => Vec::new(),
            Visible::Causes | Visible::DependenciesBefore | Visible::Dependencies | Visible::EarlierForUpdates => {
                let others: Vec<TxnId> = others.collect();
                self.walk_back(scan, topology, read, watch)?;
                let is_reached = |other: &TxnId| self.reached[other.index()] == self.search;
                others
                    .into_iter()
                    .filter(is_reached)
                    .take(MAX_RETURNED)
                    .map(|other| (other, self.path(other, reader)))
                    .collect()
            }
        })
    }

    fn path(&self, mut from: TxnId, to: TxnId) -> Vec<Edge> {
        let mut path = Vec::new();
        while from != to {
            let edge = self.onward[from.index()];
            path.push(edge);
            from = TxnId(edge.to);
        }
        path
    }

    /// Finds all transactions that have a path to the reader and come after the source of the read.
    fn walk_back(
        &mut self,
        scan: &Scan<'_>,
        topology: &Topology,
        read: &Read,
        watch: &mut Watch,
    ) -> Result<(), Stopped> {
        let lowest = self.problem.writer(read.version).map_or(0, |writer| topology.position(writer.0) + 1);
        self.search += 1;
        self.queue.clear();
        self.queue.push(read.reader);
        self.reached[read.reader.index()] = self.search;
        let mut edges: Vec<Edge> = Vec::new();
        let mut next = 0;
        while let Some(&id) = self.queue.get(next) {
            next += 1;
            let before = if id == read.reader { read.last } else { u32::MAX };
            self.edges_to(scan, topology, id, before, &mut edges);
            for edge in edges.drain(..) {
                watch.tick()?;
                let from = edge.from as usize;
                let position = topology.position(edge.from);
                if self.reached[from] == self.search || position < lowest || position >= topology.position(edge.to) {
                    continue;
                }
                self.reached[from] = self.search;
                self.onward[from] = edge;
                self.queue.push(TxnId(edge.from));
            }
        }
        Ok(())
    }

    /// Collects the edges that make other transactions visible to this one. At some levels, only the micro-operations
    /// of the reader before the index `before` count.
    fn edges_to(&self, scan: &Scan<'_>, topology: &Topology, id: TxnId, before: u32, edges: &mut Vec<Edge>) {
        let problem = self.problem;
        let to: Node = id.0;
        let is_partial = self.level.visible == Visible::DependenciesBefore;
        if !is_partial || before == u32::MAX {
            let fixed = topology.fixed_earlier(to).iter();
            edges.extend(fixed.filter(|(_, link)| self.counts(*link)).map(|(from, link)| Edge {
                from: *from,
                to,
                link: *link,
            }));
        } else {
            for read in problem.reads_of(id).iter().filter(|read| read.first < before) {
                let from = problem.writer(read.version);
                edges.extend(from.map(|from| Edge { from: from.0, to, link: Link::Read(read.key) }));
            }
        }
        if self.level.visible == Visible::Causes {
            return;
        }
        let is_reader = before != u32::MAX;
        for (version, write) in problem.versions_of(id).zip(problem.writes_of(id)) {
            if is_partial && write.index >= before {
                continue;
            }
            // The scan has not yet reached the writes of the reader itself.
            let replaced = if is_reader { scan.newest(write.key) } else { scan.before[version as usize] };
            let source = problem.writer(replaced);
            edges.extend(source.map(|from| Edge { from: from.0, to, link: Link::Assumed }));
            for reader in self.updating_readers.get(&replaced).into_iter().flatten().filter(|reader| **reader != id) {
                let link = match source {
                    Some(source) => Link::Overtaken { key: write.key, source },
                    None => Link::Replaced(write.key),
                };
                edges.push(Edge { from: reader.0, to, link });
            }
        }
    }

    fn counts(&self, link: Link) -> bool {
        match link {
            Link::Read(_) | Link::Process => true,
            Link::Appended(_) => self.level.visible != Visible::Causes,
            Link::Replaced(_) | Link::Realtime | Link::Snapshot | Link::Overtaken { .. } | Link::Assumed => false,
        }
    }
}
