//! Groups the operations on a lock by owner.

use std::hash::Hash;

use rustc_hash::FxHashMap;

use super::operation::LockOperation;

/// The indices of the operations by owner, ordered by invocation. The completed operations of an owner do not overlap.
pub(super) struct Owners {
    /// The owner of each operation. Owners are numbered by their first operation.
    pub(super) by_operation: Vec<u32>,
    known: Lists,
    unknown_acquires: Lists,
    unknown_releases: Lists,
}

impl Owners {
    /// Returns `None` if completed operations of an owner overlap.
    pub(super) fn new<O: Copy + Eq + Hash>(operations: &[LockOperation<O>]) -> Option<Self> {
        let mut numbers: FxHashMap<O, u32> = FxHashMap::default();
        let by_operation: Vec<u32> = operations
            .iter()
            .map(|operation| {
                let next = numbers.len() as u32;
                *numbers.entry(operation.owner).or_insert(next)
            })
            .collect();
        let list = |is_in: &dyn Fn(&LockOperation<O>) -> bool| {
            Lists::new(&by_operation, numbers.len(), |index| is_in(&operations[index as usize]))
        };
        let owners = Self {
            known: list(&|operation| operation.is_known),
            unknown_acquires: list(&|operation| !operation.is_known && operation.is_acquire()),
            unknown_releases: list(&|operation| !operation.is_known && !operation.is_acquire()),
            by_operation,
        };
        let in_turn = |pair: &[u32]| operations[pair[0] as usize].completed < operations[pair[1] as usize].invoked;
        owners.all().all(|owner| owners.known(owner).windows(2).all(in_turn)).then_some(owners)
    }

    pub(super) fn all(&self) -> impl Iterator<Item = u32> + use<> {
        0..self.known.ends.len() as u32 - 1
    }

    /// The completed operations of the owner.
    pub(super) fn known(&self, owner: u32) -> &[u32] {
        self.known.of(owner)
    }

    pub(super) fn unknown_acquires(&self, owner: u32) -> &[u32] {
        self.unknown_acquires.of(owner)
    }

    pub(super) fn unknown_releases(&self, owner: u32) -> &[u32] {
        self.unknown_releases.of(owner)
    }
}

/// One list per owner, stored one after the other.
struct Lists {
    ends: Vec<u32>,
    indices: Vec<u32>,
}

impl Lists {
    fn new(by_operation: &[u32], owners: usize, is_in: impl Fn(u32) -> bool) -> Self {
        let mut ends = vec![0u32; owners + 1];
        let chosen = || (0..by_operation.len() as u32).filter(|index| is_in(*index));
        for index in chosen() {
            ends[by_operation[index as usize] as usize + 1] += 1;
        }
        for owner in 1..ends.len() {
            ends[owner] += ends[owner - 1];
        }
        let mut next = ends.clone();
        let mut indices = vec![0; *ends.last().unwrap_or(&0) as usize];
        for index in chosen() {
            let slot = &mut next[by_operation[index as usize] as usize];
            indices[*slot as usize] = index;
            *slot += 1;
        }
        Self { ends, indices }
    }

    fn of(&self, owner: u32) -> &[u32] {
        &self.indices[self.ends[owner as usize] as usize..self.ends[owner as usize + 1] as usize]
    }
}

/// Operations of one owner with unknown outcome, which are used one after the other.
pub(super) struct Spares<'a> {
    left: &'a [u32],
}

impl<'a> Spares<'a> {
    pub(super) fn new(indices: &'a [u32]) -> Self {
        Self { left: indices }
    }

    /// Uses the first operation, if it was invoked by this time.
    pub(super) fn take<O>(&mut self, operations: &[LockOperation<O>], by: u64) -> Option<u32> {
        let index = self.peek(operations, by)?;
        self.left = &self.left[1..];
        Some(index)
    }

    /// The first operation, if it was invoked by this time.
    pub(super) fn peek<O>(&self, operations: &[LockOperation<O>], by: u64) -> Option<u32> {
        self.left.first().copied().filter(|index| operations[*index as usize].invoked <= by)
    }
}
