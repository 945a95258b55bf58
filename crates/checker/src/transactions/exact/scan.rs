//! Runs the transactions in an order, and finds what the level does not allow.

use super::level::{Level, Nodes, Phase, Visible};
use super::problem::{NO_VERSION, Problem, Read, VersionId};
use super::topology::Topology;
use crate::budget::{Stopped, Watch};
use crate::transactions::history::{KeyId, TxnId};

/// A violation of the level by an order.
#[derive(Clone, Copy, Debug)]
pub(super) enum Violation {
    /// The read returned an older version than the newest one at this point of the order, which `other` wrote.
    Read { read: Read, other: TxnId },
    /// Both transactions committed a write of the same key, although neither saw the other.
    Conflict { one: TxnId, other: TxnId },
}

/// The versions of each key in the order of their writers, up to the current node of the scan.
pub(super) struct Scan<'a> {
    problem: &'a Problem,
    level: Level,
    nodes: Nodes,
    /// For each key, its newest version.
    newest: Vec<VersionId>,
    /// For each version, the previous one.
    pub(super) before: Vec<VersionId>,
}

impl<'a> Scan<'a> {
    pub(super) fn new(problem: &'a Problem, level: Level, nodes: Nodes) -> Self {
        Self { problem, level, nodes, newest: Vec::new(), before: vec![NO_VERSION; problem.all_versions()] }
    }

    /// Calls `found` for each violation. The callback can inspect the versions up to this point of the order.
    pub(super) fn run(
        &mut self,
        topology: &Topology,
        watch: &mut Watch,
        mut found: impl FnMut(&Self, Violation) -> Result<(), Stopped>,
    ) -> Result<(), Stopped> {
        let problem = self.problem;
        self.newest.clear();
        self.newest.extend((0..problem.keys as u32).map(|number| problem.initial(KeyId(number))));
        for node in topology.order() {
            watch.tick()?;
            let Some((id, phase)) = self.nodes.transaction(*node) else { continue };
            if phase != Phase::Commit && self.level.has_reads {
                for read in problem.reads_of(id) {
                    let newest = self.newest[read.key.index()];
                    if newest != read.version
                        && let Some(other) = problem.writer(newest)
                    {
                        found(self, Violation::Read { read: *read, other })?;
                    }
                }
            }
            if phase == Phase::Begin {
                continue;
            }
            let snapshot = topology.position(self.nodes.begin(id));
            for (index, write) in problem.versions_of(id).zip(problem.writes_of(id)) {
                let newest = self.newest[write.key.index()];
                if let Visible::Snapshot { first_committer_wins: true } = self.level.visible
                    && let Some(one) = problem.writer(newest)
                    && topology.position(self.nodes.commit(one)) > snapshot
                {
                    found(self, Violation::Conflict { one, other: id })?;
                }
                self.before[index as usize] = newest;
                self.newest[write.key.index()] = VersionId(index);
            }
        }
        Ok(())
    }

    pub(super) fn newest(&self, key: KeyId) -> VersionId {
        self.newest[key.index()]
    }

    /// The transactions that wrote a key after the version that a read returned, latest first. The scan must be at the
    /// read.
    pub(super) fn since<'s>(&'s self, read: &Read) -> impl Iterator<Item = TxnId> + use<'s, 'a> {
        let observed = read.version;
        let mut at = self.newest[read.key.index()];
        std::iter::from_fn(move || {
            let writer = self.problem.writer(at).filter(|_| at != observed)?;
            at = self.before[at.0 as usize];
            Some(writer)
        })
    }
}
