//! Sets with adds and removes, by key.

mod explain;
mod rule;

pub use rule::{ElementContradiction, ElementOperation, ElementResult, ElementStep, check_element};

use std::borrow::Cow;

use rashomon_history::{Call, Key, Operation, Returned, Value};
use rustc_hash::{FxHashMap, FxHashSet};

use super::append_only::{self, GrowSet, damage, is_set};
use super::left_out::LeftOut;
use crate::model::{FastPath, Model, ObjectKey, Observed, SubHistory, effect_of};
use crate::operation::{Entry, Partition, Times};
use crate::options::Options;
use crate::recorded::describe::describe_call;
use crate::recorded::{Change, HistoryModel, Separable, Shape, access};
use crate::report::Damage;
use explain::{element, element_contradiction, element_step, explain_violation};

/// One set per key, initially empty: add, remove, contains, read of the whole set. Add and remove may return whether
/// the set changed.
///
/// If a set is never read as a whole, each of its elements is a separate object. See [`Set::of`].
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Set {
    /// The keys of the sets that are read as a whole; `None` if any set may be.
    read: Option<FxHashSet<Key>>,
}

impl Set {
    /// Creates the model for these operations. Sets that no operation reads as a whole are checked element by element.
    #[must_use]
    pub fn of(operations: &[Operation]) -> Self {
        let read = operations.iter().filter_map(|operation| match &operation.call {
            Call::Read { key } => Some(key.clone()),
            _ => None,
        });
        Self { read: Some(read.collect()) }
    }

    fn is_whole(&self, key: &Key) -> bool {
        self.read.as_ref().is_none_or(|read| read.contains(key))
    }
}

impl Model for Set {
    type Call = Call;
    type Return = Returned;
    /// Sorted, without duplicates.
    type State = Vec<Value>;

    fn init(&self) -> Vec<Value> {
        Vec::new()
    }

    fn step(&self, state: &Vec<Value>, call: &Call, returned: Option<&Returned>) -> Option<Vec<Value>> {
        let index = match call {
            Call::Read { .. } => return returned.is_none_or(|observed| is_set(state, observed)).then(|| state.clone()),
            Call::Add { value, .. } | Call::Remove { value, .. } | Call::Contains { value, .. } => {
                state.binary_search(value)
            }
            _ => return None,
        };
        let flag = match returned {
            None | Some(Returned::Done) => None,
            Some(Returned::Flag(flag)) => Some(*flag),
            Some(_) => return None,
        };
        let (reported, next) = match (call, index) {
            (Call::Add { value, .. }, Err(index)) => {
                let mut next = state.clone();
                next.insert(index, value.clone());
                (true, next)
            }
            (Call::Remove { .. }, Ok(index)) => {
                let mut next = state.clone();
                next.remove(index);
                (true, next)
            }
            (Call::Contains { .. }, Ok(_)) => (true, state.clone()),
            (_, Ok(_) | Err(_)) => (false, state.clone()),
        };
        flag.is_none_or(|flag| flag == reported).then_some(next)
    }

    fn object<'c>(&self, call: &'c Call) -> ObjectKey<'c> {
        match element(call) {
            Some((key, value)) if !self.is_whole(key) => ObjectKey::Name(Cow::Owned(format!("{value} in {key}"))),
            _ => access::object(call),
        }
    }

    fn is_pure(&self, call: &Call, returned: Option<&Returned>) -> bool {
        matches!(call, Call::Read { .. }) || matches!(element_step(call, returned), Some(ElementStep::Observed(_)))
    }

    fn effect(&self, call: &Call) -> u64 {
        let is_present = !matches!(call, Call::Remove { .. });
        effect_of((element(call).map(|(_, value)| value), is_present))
    }

    fn observes(&self, call: &Call, returned: Option<&Returned>) -> Observed {
        let needs = match (element_step(call, returned), returned) {
            // An element that is missing from a read may have been removed.
            _ if matches!(call, Call::Read { .. }) => return Observed::Anything,
            (_, None) | (None | Some(ElementStep::Ensured(_)), _) => return Observed::NOTHING,
            (Some(ElementStep::Observed(observed)), _) => observed,
            (Some(ElementStep::Changed(to)), _) => !to,
        };
        Observed::Effects(vec![effect_of((element(call).map(|(_, value)| value), needs))])
    }

    fn sub_history(
        &self,
        kept: &Partition<'_, Call, Returned>,
        dropped: &Partition<'_, Call, Returned>,
    ) -> SubHistory<Call, Returned> {
        project(kept, dropped)
    }

    fn fast_path(&self, partition: &Partition<'_, Call, Returned>) -> FastPath {
        let mut operations = Vec::with_capacity(partition.len());
        let mut only: Option<&Value> = None;
        for entry in partition.iter() {
            let Some((_, value)) = element(entry.call) else {
                return whole(partition);
            };
            let Some(step) = element_step(entry.call, entry.returned) else {
                return whole(partition);
            };
            if *only.get_or_insert(value) != value {
                return whole(partition);
            }
            let invoked = entry.invoked;
            let completed = entry.completed;
            operations.push(ElementOperation { step, is_known: entry.returned.is_some(), invoked, completed });
        }
        match check_element(&operations) {
            ElementResult::NotApplicable(reason) => FastPath::NotApplicable(reason),
            ElementResult::Valid(order) => FastPath::Valid(order),
            ElementResult::Invalid(violation) => match only {
                Some(element) => FastPath::Invalid(explain_violation(&violation, element, partition)),
                None => FastPath::NotApplicable("there are no operations"),
            },
        }
    }

    fn state_heap_bytes(&self, state: &Vec<Value>) -> usize {
        state.iter().map(access::value_bytes).sum()
    }

    fn describe(&self, call: &Call, returned: Option<&Returned>) -> String {
        describe_call(call, returned)
    }
}

impl HistoryModel for Set {
    fn damage(&self, operations: &[Operation], options: &Options) -> Option<Damage> {
        damage::lost_elements(operations, options).or_else(|| damage::incomplete_reads(operations, options))
    }

    fn name(&self) -> &'static str {
        "set"
    }

    fn change_kind(&self, call: &Call) -> Change {
        match element(call) {
            Some((key, _)) if !self.is_whole(key) => Change::Replaces,
            _ => Change::Other,
        }
    }

    fn known_calls(&self) -> &'static str {
        "add, remove, contains, and read of a set"
    }

    fn knows(&self, call: &Call, returned: Option<&Returned>) -> bool {
        match call {
            Call::Read { key } => {
                self.is_whole(key) && returned.is_none_or(|observed| append_only::elements(observed).is_some())
            }
            _ => element_step(call, returned).is_some(),
        }
    }

    fn separable(&self) -> Separable {
        Separable::ByElement
    }
}

/// Applies the rule for sets that only grow, if possible. For other sets, this finds only contradictions about a single
/// element.
fn whole(partition: &Partition<'_, Call, Returned>) -> FastPath {
    let grows = |entry: &Entry<'_, Call, Returned>| {
        GrowSet.knows(entry.call, entry.returned)
            || matches!((entry.call, entry.returned), (Call::Add { .. }, Some(Returned::Flag(true))))
    };
    if partition.iter().all(grows)
        && let result @ (FastPath::Valid(_) | FastPath::Invalid(_)) = append_only::fast_path(partition, Shape::Set)
    {
        return result;
    }
    match element_contradiction(partition) {
        Some((element, violation)) => FastPath::Invalid(explain_violation(&violation, element, partition)),
        None => FastPath::NotApplicable("the history mixes reads of the whole set with remove or contains"),
    }
}

/// The changes of an element by dropped operations, and by kept operations with their indices. `true` stands for an
/// add, `false` for a remove.
type Changes = (Vec<(bool, Times)>, Vec<(bool, Times, u32)>);

/// Weakens the kept operations so that none depends on a dropped one. If a read may depend on a dropped change of an
/// element, all operations on that element are left out.
fn project(
    kept: &Partition<'_, Call, Returned>,
    dropped: &Partition<'_, Call, Returned>,
) -> SubHistory<Call, Returned> {
    let change = |entry: &Entry<'_, Call, Returned>| element_step(entry.call, entry.returned)?.made();
    let mut changes: FxHashMap<&Value, Changes> = FxHashMap::default();
    for entry in dropped.iter() {
        if let (Some((_, value)), Some(to)) = (element(entry.call), change(entry)) {
            changes.entry(value).or_default().0.push((to, entry.into()));
        }
    }
    for (index, entry) in (0..).zip(kept.iter()) {
        if let (Some((_, value)), Some(to)) = (element(entry.call), change(entry))
            && let Some((_, kept)) = changes.get_mut(value)
        {
            kept.push((to, entry.into(), index));
        }
    }
    let left_out: FxHashMap<&Value, LeftOut<bool>> =
        changes.into_iter().map(|(value, (dropped, kept))| (value, LeftOut::new(dropped, kept))).collect();
    let mut open: FxHashSet<&Value> = FxHashSet::default();
    for read in kept.iter() {
        let Some(observed) = read.returned.and_then(append_only::elements) else { continue };
        let observed: FxHashSet<&Value> = observed.iter().collect();
        let may_depend = |(value, left_out): &(&&Value, &LeftOut<bool>)| {
            left_out.may_have_written(observed.contains(*value), read.into())
        };
        open.extend(left_out.iter().filter(may_depend).map(|(value, _)| *value));
    }
    let operations = kept.iter().map(|entry| {
        let returned = match (element(entry.call), entry.returned) {
            (Some((_, value)), _) if open.contains(value) => return None,
            (Some((_, value)), Some(returned)) => match (left_out.get(value), element_step(entry.call, Some(returned)))
            {
                (Some(left_out), Some(step)) => match step.without(left_out, entry.into())? {
                    ElementStep::Ensured(_) => Some(Returned::Done),
                    ElementStep::Observed(_) | ElementStep::Changed(_) => Some(returned.clone()),
                },
                (None, _) | (_, None) => Some(returned.clone()),
            },
            (None, Some(returned)) => append_only::elements(returned).map(|observed| {
                Returned::List(observed.iter().filter(|value| !open.contains(value)).cloned().collect())
            }),
            (_, None) => None,
        };
        let call = entry.call.clone();
        let invoked = entry.invoked;
        let completed = entry.completed;
        Some(crate::operation::Operation { process: 0, call, returned, invoked, completed })
    });
    SubHistory::Weakened(operations.collect())
}
