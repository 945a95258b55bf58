//! A single element of a set, which is present or absent. O(n log n), with unknown outcomes and any number of adds and
//! removes.
//!
//! The elements of a set that is never read as a whole are independent. Lee and Mathur (arXiv 2410.04581) decide
//! elements that are added and removed once. See `walk.rs` for the reason why as few changes as possible, as late as
//! possible, decide all.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use crate::minimize::needed;
use crate::model::FastPath;
use crate::models::left_out::LeftOut;
use crate::operation::Times;

/// What one operation did with an element.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ElementStep {
    /// Observed whether the element was present, and changed nothing: a contains, or an add that found the element.
    Observed(bool),
    /// Added the element, which was absent (`true`), or removed it when it was present (`false`).
    Changed(bool),
    /// Left the element present (`true`) or absent (`false`). It is unknown whether this changed anything.
    Ensured(bool),
}

/// One operation on an element.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ElementOperation {
    /// What the operation did, or would have done.
    pub step: ElementStep,
    /// Whether the outcome is known. Otherwise the operation can take effect at any time after its invocation, or
    /// never.
    pub is_known: bool,
    /// The invocation time.
    pub invoked: u64,
    /// The completion time. Ignored if the outcome is unknown.
    pub completed: u64,
}

/// The result of [`check_element`]. Numbers are indices of operations.
pub type ElementResult = FastPath<ElementContradiction>;

/// Why the operations are not linearizable. Numbers are indices of operations.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ElementContradiction {
    /// The operation that needs the element to be present or absent. No other operation makes it so in time.
    pub stuck: u32,
    /// Whether that operation needs the element to be present.
    pub needs: bool,
    /// All operations of the contradiction, without duplicates.
    pub operations: Vec<u32>,
}

/// Maximum number of operations for which both possibilities are tried: it changed something, or it did not.
const ENSURED_MAX: usize = 6;

/// Decides whether the operations on one element are linearizable. The element is initially absent. `operations` must
/// be ordered by invocation.
///
/// ```
/// use rashomon_checker::models::set::{ElementResult, ElementOperation, ElementStep, check_element};
///
/// let operation = |step, invoked, completed| ElementOperation { step, is_known: true, invoked, completed };
/// let operations = [
///     operation(ElementStep::Changed(true), 0, 3),
///     operation(ElementStep::Observed(true), 1, 2),
///     operation(ElementStep::Observed(false), 4, 5),
/// ];
/// assert_eq!(check_element(&operations[..2]), ElementResult::Valid(vec![0, 1]));
/// assert!(matches!(check_element(&operations), ElementResult::Invalid(_)));
/// ```
#[must_use]
pub fn check_element(operations: &[ElementOperation]) -> ElementResult {
    match decide(operations) {
        None => ElementResult::NotApplicable("it is unknown which adds and removes changed the set"),
        Some(Ok(order)) => ElementResult::Valid(order),
        Some(Err(stuck)) => ElementResult::Invalid(smallest_contradiction(operations, stuck)),
    }
}

/// An operation that needs the element to be present or absent.
#[derive(Clone, Copy)]
struct Stuck {
    index: u32,
    needs: bool,
}

/// An [`Ensured`](ElementStep::Ensured) operation either changed the element or observed it. All combinations are
/// tried. `None` if there are too many.
fn decide(operations: &[ElementOperation]) -> Option<Result<Vec<u32>, Stuck>> {
    let is_open =
        |operation: &ElementOperation| operation.is_known && matches!(operation.step, ElementStep::Ensured(_));
    let ensured: Vec<usize> = (0..operations.len()).filter(|index| is_open(&operations[*index])).collect();
    if ensured.len() > ENSURED_MAX {
        return None;
    }
    let mut operations = operations.to_vec();
    let mut furthest: Option<Stuck> = None;
    for ways in 0..1u32 << ensured.len() {
        for (bit, index) in ensured.iter().enumerate() {
            let (ElementStep::Observed(to) | ElementStep::Changed(to) | ElementStep::Ensured(to)) =
                operations[*index].step;
            // Starts with the combinations where most operations changed something, because this is likely.
            let changed = ways >> bit & 1 == 0;
            operations[*index].step = if changed { ElementStep::Changed(to) } else { ElementStep::Observed(to) };
        }
        match Walk::new(&operations).order() {
            Ok(order) => return Some(Ok(order)),
            Err(stuck) => {
                let completed = |stuck: &Stuck| operations[stuck.index as usize].completed;
                if furthest.is_none_or(|furthest| completed(&furthest) < completed(&stuck)) {
                    furthest = Some(stuck);
                }
            }
        }
    }
    furthest.map(Err)
}

const NEVER: u64 = u64::MAX;

struct Walk<'a> {
    operations: &'a [ElementOperation],
    is_present: bool,
    /// Operations that may remove the element, and operations that may add it, ordered by completion.
    changes: [BinaryHeap<Reverse<(u64, u32)>>; 2],
    /// Open operations that need the opposite of the current state.
    waiting: Vec<u32>,
    is_done: Vec<bool>,
    order: Vec<u32>,
}

impl<'a> Walk<'a> {
    fn new(operations: &'a [ElementOperation]) -> Self {
        Self {
            operations,
            is_present: false,
            changes: Default::default(),
            waiting: Vec::new(),
            is_done: vec![false; operations.len()],
            order: Vec::with_capacity(operations.len()),
        }
    }

    fn order(mut self) -> Result<Vec<u32>, Stuck> {
        let completed = |index: u32| self.operations[index as usize].completed;
        let mut by_completion: Vec<u32> =
            (0..self.operations.len() as u32).filter(|index| self.operations[*index as usize].is_known).collect();
        by_completion.sort_by_key(|index| completed(*index));
        let mut completions = by_completion.into_iter().peekable();
        for (index, operation) in self.operations.iter().enumerate() {
            while let Some(completion) = completions.next_if(|completion| completed(*completion) < operation.invoked) {
                self.complete(completion)?;
            }
            self.invoke(index as u32);
        }
        for completion in completions {
            self.complete(completion)?;
        }
        Ok(self.order)
    }

    fn invoke(&mut self, index: u32) {
        let operation = &self.operations[index as usize];
        match operation.step {
            ElementStep::Observed(_) if !operation.is_known => {}
            ElementStep::Observed(observed) if observed == self.is_present => self.done(index),
            ElementStep::Observed(_) => self.waiting.push(index),
            ElementStep::Changed(to) | ElementStep::Ensured(to) => {
                let completed = if operation.is_known { operation.completed } else { NEVER };
                self.changes[usize::from(to)].push(Reverse((completed, index)));
            }
        }
    }

    fn complete(&mut self, index: u32) -> Result<(), Stuck> {
        if self.is_done[index as usize] {
            return Ok(());
        }
        match self.operations[index as usize].step {
            ElementStep::Observed(observed) => self.change(index, observed),
            ElementStep::Changed(to) | ElementStep::Ensured(to) => {
                if self.is_present == to {
                    self.change(index, !to)?;
                }
                self.make(index);
                Ok(())
            }
        }
    }

    /// Makes the element present or absent, for an operation that needs it.
    fn change(&mut self, index: u32, needs: bool) -> Result<(), Stuck> {
        while let Some(Reverse((_, change))) = self.changes[usize::from(needs)].pop() {
            if !self.is_done[change as usize] {
                self.make(change);
                return Ok(());
            }
        }
        Err(Stuck { index, needs })
    }

    fn make(&mut self, change: u32) {
        self.done(change);
        self.is_present = !self.is_present;
        for index in std::mem::take(&mut self.waiting) {
            self.done(index);
        }
    }

    fn done(&mut self, index: u32) {
        self.is_done[index as usize] = true;
        self.order.push(index);
    }
}

impl ElementStep {
    /// The state of the element after the operation, if the operation may have changed it.
    pub(crate) fn made(self) -> Option<bool> {
        match self {
            Self::Observed(_) => None,
            Self::Changed(to) | Self::Ensured(to) => Some(to),
        }
    }

    /// Weakens the step so that it does not depend on operations that are left out. `None` if nothing remains.
    pub(crate) fn without(self, left_out: &LeftOut<bool>, times: Times) -> Option<Self> {
        match self {
            Self::Observed(observed) => (!left_out.may_have_written(observed, times)).then_some(self),
            Self::Changed(to) if left_out.may_have_written(!to, times) => Some(Self::Ensured(to)),
            Self::Changed(_) | Self::Ensured(_) => Some(self),
        }
    }
}

impl ElementOperation {
    fn times(&self) -> Times {
        Times { invoked: self.invoked, completed: if self.is_known { self.completed } else { u64::MAX } }
    }
}

fn smallest_contradiction(operations: &[ElementOperation], stuck: Stuck) -> ElementContradiction {
    let completion = operations[stuck.index as usize].completed;
    let in_time = |index: &u32| operations[*index as usize].invoked <= completion;
    let in_time: Vec<u32> = (0..operations.len() as u32).filter(in_time).collect();
    let mut last = stuck;
    let mut is_contradiction = |kept: &[u32]| {
        let stuck = without_others(operations, kept);
        last = stuck.unwrap_or(last);
        stuck.is_some()
    };
    let all = if is_contradiction(&in_time) { in_time } else { (0..operations.len() as u32).collect() };
    let kept = needed(all, is_contradiction);
    ElementContradiction { stuck: last.index, needs: last.needs, operations: kept }
}

/// Why these operations contradict each other whatever the others did, if they do. The indices must be sorted.
fn without_others(operations: &[ElementOperation], kept: &[u32]) -> Option<Stuck> {
    let mut next = kept.iter().peekable();
    let mut dropped_changes = Vec::new();
    let mut kept_changes = Vec::new();
    for (index, operation) in (0..).zip(operations) {
        let is_kept = next.next_if(|kept| **kept == index).is_some();
        match operation.step.made() {
            Some(to) if is_kept => kept_changes.push((to, operation.times(), index)),
            Some(to) => dropped_changes.push((to, operation.times())),
            None => {}
        }
    }
    let left_out = LeftOut::new(dropped_changes, kept_changes);
    let mut indices = Vec::with_capacity(kept.len());
    let mut part = Vec::with_capacity(kept.len());
    for index in kept {
        let operation = operations[*index as usize];
        if let Some(step) = operation.step.without(&left_out, operation.times()) {
            part.push(ElementOperation { step, ..operation });
            indices.push(*index);
        }
    }
    match decide(&part) {
        Some(Err(stuck)) => Some(Stuck { index: indices[stuck.index as usize], needs: stuck.needs }),
        Some(Ok(_)) | None => None,
    }
}
