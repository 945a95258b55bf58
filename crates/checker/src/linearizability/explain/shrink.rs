//! Leaves out operations as long as the rest is not linearizable.
//!
//! A contradiction is mostly close to an operation at which the search got stuck. So this takes a few operations before
//! it, with what they observed, and doubles their number until they contradict each other whatever the others did. Then
//! it leaves out what is not needed. [`Model::sub_history`](crate::Model::sub_history) makes sure that each part is
//! sound.

use crate::linearizability::fragments::Fragments;
use crate::minimize::needed;
use crate::model::Model;

/// Maximum number of operations for which leaving out any two of them is tried.
const PAIRED_MAX: usize = 32;

/// Maximum number of operations that an explanation names individually.
const NAMED_MAX: usize = 8;

/// A small part of the operations that is not linearizable.
pub(super) struct Core {
    /// The operations and everything that they may have observed, as sorted indices.
    pub(super) all: Vec<u32>,
    /// The operations that remain, as sorted indices.
    pub(super) kept: Vec<u32>,
    /// Whether the remaining operations are known to contradict each other.
    pub(super) is_contradiction: bool,
    /// Whether none of the remaining operations can be left out.
    pub(super) is_minimal: bool,
}

/// Finds small parts of the operations that are not linearizable.
pub(super) struct Shrinker<'f, 'a, 'h, M: Model> {
    pub(super) fragments: &'f Fragments<'a, 'h, M>,
    /// An operation that is never left out.
    pub(super) needed: Option<u32>,
}

impl<M: Model> Shrinker<'_, '_, '_, M> {
    /// Checks the operations of an explained contradiction, and whether any of them can be left out. If there are too
    /// many for the explanation to name each, those that are not needed are left out.
    pub(super) fn check(&self, mut indices: Vec<u32>) -> Core {
        indices.sort_unstable();
        indices.dedup();
        let all = self.fragments.with_observed_by_few(&indices);
        let is_contradiction = self.is_contradiction(&all, &indices);
        let is_minimal = is_contradiction
            && (0..indices.len()).all(|left_out| {
                let rest: Vec<u32> = [&indices[..left_out], &indices[left_out + 1..]].concat();
                !self.fragments.is_late() && !self.is_contradiction(&all, &rest)
            });
        if is_contradiction && !is_minimal && indices.len() > NAMED_MAX {
            return self.leave_out(all, indices);
        }
        Core { all, kept: indices, is_contradiction, is_minimal }
    }

    /// Finds a small part near some operations that is not linearizable. `None` if none is found in time.
    pub(super) fn shrink(&self, near: &[u32]) -> Option<Core> {
        let (all, kept) = self.core(near).or_else(|| {
            let everything: Vec<u32> = (0..self.fragments.len() as u32).collect();
            self.is_contradiction(&everything, &everything).then(|| (everything.clone(), everything))
        })?;
        Some(self.leave_out(all, kept))
    }

    /// Takes as many operations that completed just before the given ones as are needed for a contradiction. Returns
    /// everything that they may have observed, and the operations of the contradiction.
    fn core(&self, near: &[u32]) -> Option<(Vec<u32>, Vec<u32>)> {
        let completed = |index: u32| self.fragments.entry(index).completed;
        let by_completion = self.fragments.informative();
        let mut count = 0;
        let mut tried = 0;
        while tried < self.fragments.len() && !self.fragments.is_late() {
            let mut last = near.to_vec();
            for index in near {
                let end = by_completion.partition_point(|other| completed(*other) <= completed(*index));
                last.extend(&by_completion[end.saturating_sub(count)..end]);
            }
            last.sort_unstable();
            last.dedup();
            let all = self.fragments.with_observed(last.clone(), usize::MAX)?;
            let kept = self.fragments.with_last_observed(last);
            if kept.len() < all.len() && self.is_contradiction(&all, &kept) {
                return Some((all, kept));
            }
            if all.len() > tried && self.is_contradiction(&all, &all) {
                return Some((all.clone(), all));
            }
            tried = tried.max(all.len());
            if count > by_completion.len() {
                break;
            }
            count = (2 * count).max(2);
        }
        None
    }

    /// Leaves out what is not needed: first large pieces, then single operations with those that only observed them,
    /// then pairs.
    pub(super) fn leave_out(&self, all: Vec<u32>, kept: Vec<u32>) -> Core {
        let is_enough = |rest: &[u32]| !self.fragments.is_late() && self.is_contradiction(&all, rest);
        let mut kept = needed(kept, is_enough);
        loop {
            let before = kept.len();
            for index in kept.clone() {
                let observes = |other: &u32| self.fragments.is_pure(*other) && self.fragments.observes(*other, index);
                let without = |kept: &[u32]| -> Vec<u32> {
                    kept.iter().copied().filter(|other| *other != index && !observes(other)).collect()
                };
                let rest = without(&kept);
                if kept.contains(&index) && !self.fragments.is_pure(index) && is_enough(&rest) {
                    kept = rest;
                }
            }
            kept = without_pairs(kept, is_enough);
            if self.fragments.is_late() || kept.len() == before {
                let is_minimal = !self.fragments.is_late();
                return Core { all, kept, is_contradiction: true, is_minimal };
            }
            kept = needed(kept, is_enough);
        }
    }

    /// `indices` must be sorted.
    fn is_contradiction(&self, all: &[u32], indices: &[u32]) -> bool {
        self.needed.is_none_or(|needed| indices.binary_search(&needed).is_ok())
            && self.fragments.is_contradiction(all, indices)
    }
}

/// Leaves out two operations at a time, such as the enqueue and the dequeue of the same value.
pub(crate) fn without_pairs(mut kept: Vec<u32>, is_enough: impl Fn(&[u32]) -> bool) -> Vec<u32> {
    let mut first = 0;
    while first < kept.len() && kept.len() <= PAIRED_MAX {
        let without = |second: usize| -> Vec<u32> {
            let is_left = |index: &usize| *index != first && *index != second;
            (0..kept.len()).filter(is_left).map(|index| kept[index]).collect()
        };
        match (first + 1..kept.len()).map(without).find(|rest| is_enough(rest)) {
            Some(rest) => kept = rest,
            None => first += 1,
        }
    }
    kept
}
