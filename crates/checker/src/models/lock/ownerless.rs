//! Locks without owners: acquires and releases alternate, whichever process invoked them.
//!
//! Operations are taken one by one, and none before it is needed. Of all remaining operations, the one that completes
//! first must be taken by then. If it is not its turn, an operation of the other kind that was invoked by then must be
//! taken before it. Every legal order also has such an operation there, and can be changed to use the one that
//! completes first, because the others of its kind can take its place. So this choice never misses a legal order, and
//! if there is no such operation, there is no legal order. An operation with unknown outcome never completes, so it is
//! taken last.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use super::operation::{LockContradiction, LockOperation, LockResult, LockViolation};

/// Decides whether the operations on an initially free lock are linearizable, if any process can release it. Owners and
/// tokens are ignored. `operations` must be ordered by invocation.
///
/// The result is exact for all histories, including those with unknown outcomes.
pub fn check_ownerless_lock<O>(operations: &[LockOperation<O>]) -> LockResult {
    let mut by_completion: Vec<u32> =
        (0..operations.len() as u32).filter(|index| operations[*index as usize].is_known).collect();
    by_completion.sort_by_key(|index| operations[*index as usize].completed);
    let mut row = Row {
        operations,
        started_at: 0,
        acquires: BinaryHeap::new(),
        releases: BinaryHeap::new(),
        is_taken: vec![false; operations.len()],
        order: Vec::with_capacity(operations.len()),
        is_held: false,
    };
    for needed in by_completion {
        if row.is_taken[needed as usize] {
            continue;
        }
        let operation = &operations[needed as usize];
        row.begin(operation.completed);
        if operation.is_acquire() == row.is_held && !row.take_first(!row.is_held) {
            return LockResult::Invalid(row.violation(needed));
        }
        row.take(needed);
    }
    LockResult::Valid(row.order)
}

struct Row<'a, O> {
    operations: &'a [LockOperation<O>],
    /// Number of operations that were invoked so far.
    started_at: usize,
    acquires: BinaryHeap<Reverse<(u64, u32)>>,
    releases: BinaryHeap<Reverse<(u64, u32)>>,
    is_taken: Vec<bool>,
    order: Vec<u32>,
    is_held: bool,
}

impl<O> Row<'_, O> {
    /// Makes all operations available that were invoked by this time.
    fn begin(&mut self, by: u64) {
        while let Some(operation) = self.operations.get(self.started_at).filter(|operation| operation.invoked <= by) {
            let kind = if operation.is_acquire() { &mut self.acquires } else { &mut self.releases };
            kind.push(Reverse((operation.end(), self.started_at as u32)));
            self.started_at += 1;
        }
    }

    /// Takes the available acquire or release that completes first. Returns `false` if there is none.
    fn take_first(&mut self, is_acquire: bool) -> bool {
        loop {
            let kind = if is_acquire { &mut self.acquires } else { &mut self.releases };
            let Some(Reverse((_, index))) = kind.pop() else { return false };
            if !self.is_taken[index as usize] {
                self.take(index);
                return true;
            }
        }
    }

    fn take(&mut self, index: u32) {
        self.is_taken[index as usize] = true;
        self.is_held = self.operations[index as usize].is_acquire();
        self.order.push(index);
    }

    /// The contradiction contains all operations that were invoked before `stuck` completed, except those before the
    /// lock was last certainly free.
    fn violation(&self, stuck: u32) -> LockViolation {
        let end = self.operations[stuck as usize].completed;
        let started_at = &self.operations[..self.started_at];
        let mut first = 0;
        let mut held = 0i64;
        let mut latest_end = 0;
        for (index, operation) in started_at.iter().enumerate() {
            if held == 0 && latest_end < operation.invoked {
                first = index;
            }
            held += if operation.is_acquire() { 1 } else { -1 };
            latest_end = latest_end.max(operation.end());
        }
        let all = || first as u32..self.started_at as u32;
        let is_over = |index: &u32| self.operations[*index as usize].end() <= end;
        let is_acquire = |index: &u32| self.operations[*index as usize].is_acquire();
        let count = |is_in: &dyn Fn(&u32) -> bool| all().filter(is_in).count();
        let contradiction = LockContradiction::NotInTurn {
            stuck,
            acquired: count(&|index| is_over(index) && is_acquire(index)),
            may_have_acquired: count(&is_acquire),
            released: count(&|index| is_over(index) && !is_acquire(index)),
            may_have_released: count(&|index| !is_acquire(index)),
        };
        LockViolation { contradiction, operations: all().collect() }
    }
}
