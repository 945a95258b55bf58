//! Collects the unexpected exits of a run.

use std::collections::BTreeSet;

use rashomon_core::NodeId;
use rashomon_sandbox::UnexpectedExit;
use tokio::sync::mpsc::UnboundedReceiver;

/// A server that is restarted again and again may give another cause each time.
const MAX_EXITS_PER_NODE: usize = 20;

pub(super) struct Exits {
    new: UnboundedReceiver<UnexpectedExit>,
    distinct: Vec<UnexpectedExit>,
    failed_incarnations: BTreeSet<(NodeId, u32)>,
}

impl Exits {
    pub(super) fn new(new: UnboundedReceiver<UnexpectedExit>) -> Self {
        Self { new, distinct: Vec::new(), failed_incarnations: BTreeSet::new() }
    }

    /// For each node, the first exit with each cause so far.
    pub(super) fn distinct(&mut self) -> Vec<UnexpectedExit> {
        while let Ok(exit) = self.new.try_recv() {
            let is_first = self.failed_incarnations.insert((exit.node, exit.incarnation));
            // When one process has crashed, its parent and its workers mostly exit, too.
            let is_consequence = !is_first && !exit.crash.has_trace;
            let of_node = || self.distinct.iter().filter(|earlier| earlier.node == exit.node);
            // A parent finds the trace of its child in the log, but has a stack of its own.
            let has_same_place =
                |earlier: &UnexpectedExit| !is_first || earlier.crash.fingerprint == exit.crash.fingerprint;
            let is_repeated =
                of_node().any(|earlier| earlier.crash.cause == exit.crash.cause && has_same_place(earlier));
            if !is_consequence && !is_repeated && of_node().count() < MAX_EXITS_PER_NODE {
                self.distinct.push(exit);
            }
        }
        self.distinct.clone()
    }
}
