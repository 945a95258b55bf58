//! Replaces the beginning of a legal order by a checkpoint.
//!
//! After any such cut, a valid rest proves that the whole history is valid. A cut is *exact* if the reverse holds, too: every legal
//! order of every continuation can be changed into one that begins in the same way.

use rashomon_history::Operation;
use rashomon_workloads::{Check, Model};

use super::order::LegalOrder;
use super::{counters, elements, locks, queues, registers};
use crate::operations::retain_by_index;

pub(super) struct Cut {
    /// The number of steps that are replaced; at least 1.
    pub(super) length: usize,
    pub(super) checkpoint: Vec<Operation>,
}

impl Cut {
    /// The latest cut among the settled steps.
    pub(super) fn find(check: &Check, order: &LegalOrder<'_>) -> Option<Self> {
        let model = check.model();
        match model {
            Model::Register => registers::cut(order, &check.parameters().initial),
            Model::Counter => counters::cut(order),
            Model::Set | Model::ListAppend => elements::cut(order, model),
            Model::Queue => queues::cut(order),
            Model::Mutex
            | Model::OwnedMutex
            | Model::FencedMutex
            | Model::ReentrantMutex
            | Model::ReentrantFencedMutex
            | Model::Semaphore => locks::cut(order, model),
            _ => None,
        }
    }

    /// `order` has the index in `operations` of each step.
    pub(super) fn apply(self, operations: &mut Vec<Operation>, order: &[usize]) {
        let mut is_kept = vec![true; operations.len()];
        for &index in &order[..self.length] {
            is_kept[index] = false;
        }
        retain_by_index(operations, |index| is_kept[index]);
        operations.splice(..0, self.checkpoint);
    }
}
