//! Finds contradictions between a few operations that completed shortly after each other, before a long search starts.
//!
//! A search must try everything that could have happened before a contradiction, which grows exponentially with the
//! number of open operations. But most contradictions are between few operations: a read, the write that it observed,
//! and the write that had replaced it. So small groups of operations that completed one after the other are searched
//! separately, each with everything that it may have observed. This depends on the model: if it does not declare what
//! operations observe, the groups are not small.

use super::fragments::Fragments;
use crate::budget::Budget;
use crate::model::Model;
use crate::operation::Partition;

/// Numbers of operations in a group. They completed one after the other.
const GROUPS: [usize; 3] = [4, 16, 48];

/// Maximum size of a group together with the operations that it observed.
const GROUP_MAX: usize = 256;

/// Maximum number of steps for a group. A small contradiction needs fewer.
const STEPS_PER_GROUP: u64 = 5_000;

/// Numbers of operations before a suspect to look at.
const SUSPECT_GROUPS: [usize; 5] = [2, 4, 8, 16, 32];

/// The result of looking for a small contradiction.
pub(crate) struct Near {
    /// The operations that contradict each other, as sorted indices.
    pub(crate) indices: Option<Vec<u32>>,
    pub(crate) steps: u64,
}

/// Where to look.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Region {
    /// Among the operations that completed shortly before a suspect.
    BeforeSuspects([u32; 2]),
    /// Among all operations.
    Everywhere,
}

/// Looks for a contradiction between operations that completed one after the other, together with the operations that
/// they observed.
pub(crate) fn near_contradiction<M: Model>(
    model: &M,
    partition: &Partition<'_, M::Call, M::Return>,
    index: Region,
    budget: &Budget,
) -> Near {
    let a_group = Budget { steps: STEPS_PER_GROUP.min(budget.steps), ..*budget };
    let fragments = Fragments::new(model, partition, a_group);
    let mut local_search = LocalSearch { fragments: &fragments, budget, steps: 0 };
    let indices = match index {
        Region::BeforeSuspects(suspects) => local_search.before(suspects),
        Region::Everywhere => local_search.everywhere(),
    };
    Near { indices, steps: local_search.steps }
}

struct LocalSearch<'f, 'a, 'h, M: Model> {
    fragments: &'f Fragments<'a, 'h, M>,
    budget: &'f Budget,
    steps: u64,
}

impl<M: Model> LocalSearch<'_, '_, '_, M> {
    fn before(&mut self, suspects: [u32; 2]) -> Option<Vec<u32>> {
        let informative = self.fragments.informative();
        let completed = |index: u32| self.fragments.entry(index).completed;
        let ends = suspects.map(|suspect| informative.partition_point(|index| completed(*index) <= completed(suspect)));
        let groups = SUSPECT_GROUPS.iter().flat_map(|count| ends.map(|end| end.saturating_sub(*count)..end));
        groups.into_iter().find_map(|group| self.at([&informative[group], &suspects].concat()))
    }

    fn everywhere(&mut self) -> Option<Vec<u32>> {
        let informative = self.fragments.informative();
        for size in GROUPS {
            // Starts at the end, because most contradictions are observed late.
            for start in (0..informative.len()).step_by(size / 2).rev() {
                if self.steps >= self.budget.steps || self.budget.is_late() {
                    return None;
                }
                let found = self.at(informative[start..informative.len().min(start + size)].to_vec());
                if found.is_some() {
                    return found;
                }
            }
        }
        None
    }

    /// Returns the group with everything that it may have observed, if these operations contradict each other.
    fn at(&mut self, mut group: Vec<u32>) -> Option<Vec<u32>> {
        group.sort_unstable();
        group.dedup();
        self.steps += 1;
        let indices = self.fragments.with_observed(group, GROUP_MAX)?;
        let outcome = self.fragments.search(&indices, &indices)?;
        self.steps += outcome.steps;
        outcome.is_invalid().then_some(indices)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::models::Register;
    use crate::operation::Operation;
    use crate::search::search;
    use rashomon_history::{Call, Returned};

    /// Reads and writes of few values at random times.
    fn random(source: &mut u64) -> Vec<Operation<Call, Returned>> {
        let mut below = |end: u64| {
            *source = source.wrapping_mul(0x5851_f42d_4c95_7f2d).wrapping_add(0x1405_7b7e_f767_814f);
            (*source >> 33) % end
        };
        let operation = |_| {
            let invoked = below(40);
            let value = (below(4) as i64).into();
            let key = "x".into();
            let completed = invoked + below(30);
            match below(10) {
                0..5 => Operation::new(0, Call::Read { key }, Returned::Value(value), invoked, completed),
                5 => Operation::unknown(0, Call::Write { key, value }, invoked),
                _ => Operation::new(0, Call::Write { key, value }, Returned::Done, invoked, completed),
            }
        };
        (0..8).map(operation).collect()
    }

    #[test]
    fn a_local_contradiction_is_a_contradiction_of_the_whole_history() {
        let model = Register { initial: 0.into() };
        let mut source = 1;
        let budget = Budget { deadline: None, memory_bytes: usize::MAX, steps: u64::MAX };
        let mut valid = 0;
        let mut invalid = 0;
        let mut found = 0;
        for _ in 0..20_000 {
            let history = random(&mut source);
            let partition: Partition<'_, _, _> = history.iter().collect();
            let is_invalid = search(&model, &partition, &budget).is_invalid();
            let near = near_contradiction(&model, &partition, Region::Everywhere, &budget).indices;
            let before = near_contradiction(&model, &partition, Region::BeforeSuspects([0, 7]), &budget).indices;
            assert!(is_invalid || near.is_none() && before.is_none(), "{near:?}, {before:?} of {history:#?}");
            valid += usize::from(!is_invalid);
            invalid += usize::from(is_invalid);
            found += usize::from(near.is_some());
        }
        assert!(valid > 2_000 && invalid > 5_000 && found * 100 > invalid * 95, "{valid}, {invalid}, {found}");
    }
}
