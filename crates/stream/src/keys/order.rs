//! A legal order of the operations on one key, and which of its steps are concurrent.
//!
//! An *index* counts the steps of the order. A *position* counts the events of the history, so it stands for real time.

use rashomon_history::{Call, Operation, Outcome, Returned};

use crate::checkpoint::{in_checkpoint, is_recent};
use crate::operations::{end, is_ok, is_open};

/// A cut that overlaps more steps is not examined, which keeps the search linear.
const MAX_OVERLAP: usize = 1000;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum CutKind {
    /// The rest of the history has the same verdict as all of it.
    Exact,
    /// The rest may have a contradiction that another legal order would avoid.
    Forced,
}

pub(super) struct LegalOrder<'a> {
    pub(super) steps: Vec<&'a Operation>,
    /// Also those that failed, and the unknown ones that the order does without.
    pub(super) operations: &'a [Operation],
    /// For each step, its completion; for an unknown one, that of the next known step.
    ends: Vec<u64>,
    /// For each step, the maximum of `ends` up to it.
    pub(super) max_end: Vec<u64>,
    /// For each step, the first invocation from it on.
    min_start: Vec<u64>,
    /// The number of first steps that end before the horizon. Only these can be replaced.
    pub(super) settled: usize,
    cut_kind: CutKind,
}

impl<'a> LegalOrder<'a> {
    /// `order` has the index in `operations` of each step.
    pub(super) fn new(operations: &'a [Operation], order: &[usize], horizon: u64, cut_kind: CutKind) -> Self {
        let steps: Vec<&Operation> = order.iter().map(|index| &operations[*index]).collect();
        // One more entry stands for the future, and ends all searches.
        let mut ends = vec![u64::MAX; steps.len() + 1];
        let mut min_start = vec![u64::MAX; steps.len() + 1];
        for (index, step) in steps.iter().enumerate().rev() {
            // An unknown step may take effect after its timeout, but in this order it does so before the next step.
            ends[index] = if is_ok(step) || is_open(step) { end(step) } else { ends[index + 1] };
            min_start[index] = step.invoke_index.min(min_start[index + 1]);
        }
        let mut max_end = ends.clone();
        for index in 1..ends.len() {
            max_end[index] = ends[index].max(max_end[index - 1]);
        }
        let settled = max_end.partition_point(|end| *end < horizon);
        Self { steps, operations, ends, max_end, min_start, settled, cut_kind }
    }

    pub(super) fn is_forced(&self) -> bool {
        self.cut_kind == CutKind::Forced
    }

    /// The known steps that may be the last one before a cut, the latest first. `is_needed` says whether every legal order uses an
    /// unknown step, or an equal one. Otherwise it may still take effect, and no exact cut is after it.
    pub(super) fn candidates(&self, is_needed: impl Fn(usize) -> bool) -> impl Iterator<Item = usize> {
        let is_optional = |&index: &usize| {
            let step = self.steps[index];
            !is_ok(step) && is_recent(step.invoke_index) && !is_needed(index)
        };
        let limit = match self.cut_kind {
            CutKind::Exact => (0..self.settled).find(is_optional).unwrap_or(self.settled),
            CutKind::Forced => self.settled,
        };
        (0..limit).rev().filter(|&index| is_ok(self.steps[index]) && is_recent(self.steps[index].invoke_index))
    }

    /// Whether all steps before `index` that end after `position` pass the test.
    pub(super) fn all_before(&self, index: usize, position: u64, test: impl Fn(&Operation) -> bool) -> bool {
        let mut nearby = (0..index).rev().take_while(|&other| self.max_end[other] > position);
        nearby.all(|other| {
            let ends_earlier = self.ends[other] < position;
            index - other < MAX_OVERLAP && (ends_earlier || test(self.steps[other]))
        })
    }

    /// Whether all steps after `index` that start before `position` pass the test.
    pub(super) fn all_after(&self, index: usize, position: u64, test: impl Fn(&Operation) -> bool) -> bool {
        let mut nearby = (index + 1..).take_while(|&other| self.min_start[other] < position);
        nearby.all(|other| {
            let starts_later = self.steps[other].invoke_index > position;
            other - index < MAX_OVERLAP && (starts_later || test(self.steps[other]))
        })
    }

    /// Whether a cut is allowed after a step that shows the whole state. `has_fixed_side` says whether the values of a concurrent
    /// step show on which side of the cut it is.
    pub(super) fn can_cut_after(&self, index: usize, has_fixed_side: impl Fn(&Operation) -> bool) -> bool {
        if self.is_forced() {
            return true;
        }
        // An earlier step that changes nothing can be left out anyway.
        let changes_nothing = |step: &Operation| {
            step.call.only_reads() || matches!(step.outcome.returned(), Some(Returned::NotSwapped { .. }))
        };
        let last = self.steps[index];
        self.all_after(index, end(last), &has_fixed_side)
            && self.all_before(index, last.invoke_index, |step| changes_nothing(step) || has_fixed_side(step))
    }

    /// A successful call for a checkpoint, with the process and the times of a step.
    pub(super) fn checkpoint_operation(&self, index: usize, call: Call) -> Operation {
        let step = self.steps[index];
        let next_known = self.steps[index..].iter().copied().find(|step| is_ok(step)).unwrap_or(step);
        in_checkpoint(Operation {
            call,
            outcome: Outcome::Ok(Returned::Done),
            completed: next_known.completed,
            complete_index: next_known.complete_index,
            ..step.clone()
        })
    }
}
