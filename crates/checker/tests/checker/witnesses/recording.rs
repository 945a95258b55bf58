//! Long histories of objects that work, except for the bugs that a test adds.

use rashomon_history::{Call, Operation, Outcome, Returned};

use crate::properties::histories::operation;
use crate::source::Source;

/// The time between two effects.
const STEP: u64 = 20;
const PROCESSES: u64 = 5;

/// Records operations in the order in which they take effect. Up to four of them overlap.
pub(super) struct Recording {
    operations: Vec<Operation>,
    source: Source,
    tick: u64,
}

impl Recording {
    pub(super) fn new(seed: u64) -> Self {
        Self { operations: Vec::new(), source: Source::new(seed), tick: 2 }
    }

    pub(super) fn ok(&mut self, call: Call, returned: Returned) {
        let at = self.tick * STEP;
        let invoked = at - self.source.below(2 * STEP);
        let completed = at + self.source.below(2 * STEP);
        self.operations.push(operation(self.tick % PROCESSES, call, Outcome::Ok(returned), invoked, completed));
        self.tick += 1;
    }

    /// Waits until all recorded operations have completed.
    pub(super) fn wait(&mut self) {
        self.tick += PROCESSES;
    }

    pub(super) fn len(&self) -> usize {
        self.operations.len()
    }

    pub(super) fn below(&mut self, end: usize) -> usize {
        self.source.below(end as u64) as usize
    }

    pub(super) fn finish(self) -> Vec<Operation> {
        self.operations
    }
}
