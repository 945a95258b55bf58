//! Replaces the beginning of a legal order by a checkpoint.
//!
//! After any such cut, a valid rest proves that the whole history is valid. A cut is *exact* if the reverse holds, too: every legal
//! order of every continuation can be changed into one that begins in the same way.

use rashomon_history::{Call, Operation, Outcome, Returned};
use rashomon_workloads::{Check, Model};

use super::{locks, queues, states};
use crate::checkpoint::{end, in_checkpoint, is_ok, is_recent};

/// A cut that overlaps more steps is not examined, which keeps the search linear.
const MAX_OVERLAP: usize = 1000;

pub(super) struct Cut {
    /// The number of steps that are replaced.
    pub(super) length: usize,
    pub(super) checkpoint: Vec<Operation>,
}

/// A legal order of the operations on one key.
pub(super) struct Order<'a> {
    pub(super) steps: Vec<&'a Operation>,
    /// Also those that failed, and the unknown ones that the order does without.
    pub(super) operations: &'a [Operation],
    /// For each step, its completion; for an unknown one, that of the next known step.
    ends: Vec<u64>,
    /// For each step, the last of these up to it.
    pub(super) last_end: Vec<u64>,
    /// For each step, the first invocation from it on.
    first_start: Vec<u64>,
    /// The number of first steps that precede all open and future operations.
    pub(super) settled: usize,
    /// Whether the cut need not be exact.
    pub(super) is_forced: bool,
}

/// The latest cut before `horizon`. `positions` is a legal order of `operations`.
pub(super) fn find(
    check: &Check,
    operations: &[Operation],
    positions: &[usize],
    horizon: u64,
    is_forced: bool,
) -> Option<Cut> {
    let steps = Vec::from_iter(positions.iter().map(|position| &operations[*position]));
    let (mut ends, mut first_start) = (vec![u64::MAX; steps.len() + 1], vec![u64::MAX; steps.len() + 1]);
    for (at, step) in steps.iter().enumerate().rev() {
        ends[at] = if is_ok(step) || step.complete_index.is_none() { end(step) } else { ends[at + 1] };
        first_start[at] = step.invoke_index.min(first_start[at + 1]);
    }
    let mut last_end = ends.clone();
    (1..ends.len()).for_each(|at| last_end[at] = ends[at].max(last_end[at - 1]));
    let settled = last_end.partition_point(|end| *end < horizon);
    let order = Order { steps, operations, ends, last_end, first_start, settled, is_forced };
    match check.model() {
        Model::Register => states::register(&order, &check.parameters().initial),
        Model::Counter => states::counter(&order),
        Model::Set | Model::ListAppend => states::elements(&order, check.model() == Model::Set),
        Model::Queue => queues::cut(&order),
        model @ (Model::Mutex
        | Model::OwnedMutex
        | Model::FencedMutex
        | Model::ReentrantMutex
        | Model::ReentrantFencedMutex
        | Model::Semaphore) => locks::cut(&order, model),
        _ => None,
    }
}

impl Order<'_> {
    /// The known steps that may be the last one before a cut, the latest first. `is_needed` says whether every legal order uses an
    /// unknown step, or an equal one. Otherwise it may still take effect.
    pub(super) fn candidates(&self, is_needed: impl Fn(usize) -> bool) -> impl Iterator<Item = usize> {
        let is_optional = |at: &usize| {
            !self.is_forced && !is_ok(self.steps[*at]) && is_recent(self.steps[*at].invoke_index) && !is_needed(*at)
        };
        let limit = (0..self.settled).find(is_optional).unwrap_or(self.settled);
        (0..limit).rev().filter(|at| is_ok(self.steps[*at]) && is_recent(self.steps[*at].invoke_index))
    }

    /// Whether all earlier steps that end after `time` pass the test.
    pub(super) fn all_before(&self, at: usize, time: u64, test: impl Fn(&Operation) -> bool) -> bool {
        let mut others = (0..at).rev().take_while(|other| self.last_end[*other] > time);
        others.all(|other| at - other < MAX_OVERLAP && (self.ends[other] < time || test(self.steps[other])))
    }

    /// Whether all later steps that begin before `time` pass the test.
    pub(super) fn all_after(&self, at: usize, time: u64, test: impl Fn(&Operation) -> bool) -> bool {
        let mut others = (at + 1..).take_while(|other| self.first_start[*other] < time);
        others
            .all(|other| other - at < MAX_OVERLAP && (self.steps[other].invoke_index > time || test(self.steps[other])))
    }

    /// A step as a successful call in a checkpoint.
    pub(super) fn summary(&self, at: usize, call: Call) -> Operation {
        let known = self.steps[at..].iter().find(|step| is_ok(step)).unwrap_or(&self.steps[at]);
        let (completed, complete_index, outcome) = (known.completed, known.complete_index, Outcome::Ok(Returned::Done));
        in_checkpoint(Operation { call, outcome, completed, complete_index, ..self.steps[at].clone() })
    }
}

impl Cut {
    pub(super) fn apply(self, operations: &mut Vec<Operation>, positions: &[usize]) {
        let mut is_kept = vec![true; operations.len()];
        positions[..self.length].iter().for_each(|position| is_kept[*position] = false);
        let mut is_kept = is_kept.into_iter();
        operations.retain(|_| is_kept.next() == Some(true));
        operations.splice(..0, self.checkpoint);
    }
}
