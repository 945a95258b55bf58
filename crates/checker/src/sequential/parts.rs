//! Parts of a history that are sequentially consistent if the whole is.

use rashomon_history::{Call, Returned};
use rustc_hash::FxHashMap;

use super::program::{Called, Entry};
use crate::budget::Budget;
use crate::linearizability::fragments::Fragments;
use crate::model::{ObjectKey, SubHistory};
use crate::operation::{NEVER, Operation, OperationFormatter, Partition, Rest};
use crate::recorded::HistoryModel;

/// An operation, and what has to replace it so that it does not depend on others.
type Weakened<'a> = (Called<'a>, Option<Operation<Call, Returned>>);

/// The operations on one object, as if all of them were concurrent. So what is found out about them does not depend on
/// the times.
pub(super) struct UntimedModel<'a> {
    pub(super) partition: Partition<'a, Call, Returned>,
    /// The same operations with their processes and times.
    pub(super) called: Vec<Called<'a>>,
}

/// Groups the operations by object. Objects are ordered by their first operation.
pub(super) fn untimed<'a, M: HistoryModel>(
    model: &M,
    called: &[Called<'a>],
    formatter: &'a dyn OperationFormatter,
) -> Vec<UntimedModel<'a>> {
    let mut numbers: FxHashMap<ObjectKey<'a>, usize> = FxHashMap::default();
    let mut parts: Vec<UntimedModel<'a>> = Vec::new();
    for (process, entry) in called {
        let number = *numbers.entry(model.object(entry.call)).or_insert_with(|| {
            parts.push(UntimedModel {
                partition: Partition { entries: Vec::new(), formatter, recorded: None, rest: Rest::Nothing },
                called: Vec::new(),
            });
            parts.len() - 1
        });
        let completed = if entry.is_optional() { NEVER } else { 1 };
        parts[number].partition.entries.push(Entry { invoked: 0, completed, ..*entry });
        parts[number].called.push((*process, *entry));
    }
    parts
}

/// Operations that contradict each other, with all operations that they may depend on.
pub(super) struct Core<'c, 'a, M: HistoryModel> {
    model: &'c M,
    /// For each object: its operations, and the indices of those that matter.
    objects: Vec<(&'c UntimedModel<'a>, Vec<u32>)>,
    budget: Budget,
}

impl<'c, 'a, M: HistoryModel> Core<'c, 'a, M> {
    /// `positions` must be sorted.
    pub(super) fn new(model: &'c M, parts: &'c [UntimedModel<'a>], positions: &[usize], budget: &Budget) -> Self {
        let objects = parts.iter().filter_map(|part| {
            let is_in =
                |index: &u32| positions.binary_search(&part.partition.entries[*index as usize].position).is_ok();
            let own: Vec<u32> = (0..part.partition.len() as u32).filter(is_in).collect();
            let all = || Fragments::new(model, &part.partition, *budget).with_observed_by_few(&own);
            (!own.is_empty()).then(|| (part, all()))
        });
        Self { model, objects: objects.collect(), budget: *budget }
    }

    /// Calls `inspect` with the operations at `positions`, weakened so that none of them depends on the others.
    /// `positions` must be sorted. Returns `None` if these operations prove nothing about the whole history.
    pub(super) fn part<T>(&self, positions: &[usize], inspect: impl FnOnce(Vec<Called<'_>>) -> T) -> Option<T> {
        let operations = self.weakened(positions)?;
        Some(inspect(
            operations.iter().map(|((process, entry), weakened)| (*process, with(entry, weakened.as_ref()))).collect(),
        ))
    }

    /// The operations at `positions`, and what has to replace them. See [`part`](Self::part).
    fn weakened(&self, positions: &[usize]) -> Option<Vec<Weakened<'a>>> {
        if self.budget.is_late() {
            // It is not known what the operations may depend on.
            return None;
        }
        let mut operations: Vec<Weakened<'a>> = Vec::new();
        for (part, indices) in &self.objects {
            let is_kept =
                |index: &&u32| positions.binary_search(&part.partition.entries[**index as usize].position).is_ok();
            let (kept, dropped): (Vec<u32>, Vec<u32>) = indices.iter().partition(|index| is_kept(index));
            let partition_of = |indices: &[u32]| Partition {
                entries: indices.iter().map(|index| part.partition.entries[*index as usize]).collect(),
                formatter: part.partition.formatter,
                recorded: None,
                rest: Rest::Unknown,
            };
            let called = kept.iter().map(|index| part.called[*index as usize]);
            match self.model.sub_history(&partition_of(&kept), &partition_of(&dropped)) {
                SubHistory::Unsound => return None,
                SubHistory::Unchanged => operations.extend(called.map(|called| (called, None))),
                SubHistory::Weakened(weakened) => {
                    let weakened =
                        called.zip(weakened).filter_map(|(called, operation)| Some((called, Some(operation?))));
                    operations.extend(weakened);
                }
            }
        }
        Some(operations)
    }
}

/// The entry with the call and the result of the weakened operation, if there is one.
fn with<'o>(entry: &Entry<'o>, weaker: Option<&'o Operation<Call, Returned>>) -> Entry<'o> {
    match weaker {
        None => *entry,
        Some(Operation { call, returned, .. }) => {
            let completed = if returned.is_some() { entry.completed } else { NEVER };
            Entry { call, returned: returned.as_ref(), completed, ..*entry }
        }
    }
}
