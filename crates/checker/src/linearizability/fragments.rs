//! Parts of the operations on one object that are linearizable if the whole is. If such a part is not linearizable,
//! neither is the whole, and a small part is far easier to search.

use std::cell::{OnceCell, RefCell};
use std::rc::Rc;

use rustc_hash::{FxHashMap, FxHashSet};

use crate::budget::Budget;
use crate::model::{Contradiction, FastPath, Model, Observed, SubHistory};
use crate::operation::{Entry, Partition, Rest};
use crate::search::{Outcome, search};

/// The operations on one object, and which of them can depend on which others.
pub(crate) struct Fragments<'a, 'h, M: Model> {
    model: &'a M,
    all: &'a Partition<'h, M::Call, M::Return>,
    /// The same operations with the outcomes that are used for those that are left out.
    left_out: &'a [Entry<'h, M::Call, M::Return>],
    /// The effects of all operations that may have changed something, with their indices, sorted. Computed when first
    /// needed.
    by_effect: OnceCell<Vec<(u64, u32)>>,
    helpers: RefCell<FxHashMap<u32, Helpers>>,
    /// The budget of each search.
    budget: Budget,
}

/// Maximum number of operations whose helpers are cached.
const REMEMBERED_MAX: usize = 4096;

/// Number of operations between two checks of the clock.
const CLOCK_INTERVAL: usize = 64;

/// Up to this many operations, a reader expects that they are not linearizable on their own, without knowledge of the
/// others.
const ALONE_MAX: usize = 32;

/// The operations that one operation can depend on.
#[derive(Clone)]
pub(crate) enum Helpers {
    /// All operations, except those with this effect.
    Nearly(Option<u64>),
    /// Only these, sorted.
    These(Rc<[u32]>),
}

/// A contradiction that a rule found between some of the operations.
pub(crate) enum ByRule {
    /// With its explanation.
    Explained(Contradiction),
    /// Between weakened operations, so the explanation does not apply to the recorded ones.
    Weakened,
}

impl<'a, 'h, M: Model> Fragments<'a, 'h, M> {
    /// After the deadline, it finds fewer contradictions, but never a wrong one.
    pub(crate) fn new(model: &'a M, all: &'a Partition<'h, M::Call, M::Return>, budget: Budget) -> Self {
        Self { model, all, left_out: &all.entries, by_effect: OnceCell::new(), helpers: RefCell::default(), budget }
    }

    /// Uses later outcomes for operations that are left out. `all` is what was known at some moment, and `later` is
    /// what is known now. The kept operations still prove something about that moment.
    pub(crate) fn with_hindsight(self, later: &'a [Entry<'h, M::Call, M::Return>]) -> Self {
        Self { left_out: later, ..self }
    }

    fn by_effect(&self) -> &[(u64, u32)] {
        self.by_effect.get_or_init(|| {
            let mut by_effect: Vec<(u64, u32)> = self.effects().collect();
            by_effect.sort_unstable();
            by_effect
        })
    }

    /// The effects of all operations that may have changed something, with their indices. Stops at the deadline.
    fn effects(&self) -> impl Iterator<Item = (u64, u32)> {
        let in_time = |(index, _): &(u32, _)| !(*index as usize).is_multiple_of(CLOCK_INTERVAL) || !self.is_late();
        let changes = |(_, entry): &(u32, &Entry<'h, _, _>)| !self.model.is_pure(entry.call, entry.returned);
        let entries = (0..).zip(&self.all.entries).take_while(in_time).filter(changes);
        entries.map(|(index, entry)| (self.model.effect(entry.call), index))
    }

    pub(crate) fn len(&self) -> usize {
        self.all.len()
    }

    pub(crate) fn is_late(&self) -> bool {
        self.budget.is_late()
    }

    pub(crate) fn entry(&self, index: u32) -> &Entry<'h, M::Call, M::Return> {
        &self.all.entries[index as usize]
    }

    pub(crate) fn is_pure(&self, index: u32) -> bool {
        let entry = self.entry(index);
        self.model.is_pure(entry.call, entry.returned)
    }

    pub(crate) fn helpers(&self, index: u32) -> Helpers {
        if let Some(helpers) = self.helpers.borrow().get(&index) {
            return helpers.clone();
        }
        let entry = self.entry(index);
        let helpers = match self.model.observes(entry.call, entry.returned) {
            Observed::Anything => Helpers::Nearly(None),
            Observed::AnythingBut(effect) => Helpers::Nearly(Some(effect)),
            Observed::Effects(effects) => {
                let mut indices: Vec<u32> = effects.iter().flat_map(|effect| self.with_effect(*effect)).collect();
                indices.sort_unstable();
                indices.dedup();
                Helpers::These(indices.into())
            }
        };
        let mut remembered = self.helpers.borrow_mut();
        if remembered.len() >= REMEMBERED_MAX {
            remembered.clear();
        }
        remembered.insert(index, helpers.clone());
        helpers
    }

    fn with_effect(&self, effect: u64) -> impl Iterator<Item = u32> {
        let by_effect = self.by_effect();
        let start = by_effect.partition_point(|(other, _)| *other < effect);
        by_effect[start..].iter().take_while(move |(other, _)| *other == effect).map(|(_, index)| *index)
    }

    /// Whether the observer can depend on the operation at `index`.
    pub(crate) fn observes(&self, observer: u32, index: u32) -> bool {
        match self.helpers(observer) {
            Helpers::Nearly(None) => true,
            Helpers::Nearly(Some(effect)) => self.model.effect(self.entry(index).call) != effect,
            Helpers::These(helpers) => helpers.binary_search(&index).is_ok(),
        }
    }

    /// The completed operations that changed something or can depend on only a few others, ordered by completion.
    /// Others observed only that something was missing. They can depend on nearly everything, so they prove little.
    pub(crate) fn informative(&self) -> Vec<u32> {
        let mut informative = Vec::new();
        for (index, entry) in self.all.iter().enumerate() {
            if index.is_multiple_of(CLOCK_INTERVAL) && self.is_late() {
                break;
            }
            let is_informative = !self.model.is_pure(entry.call, entry.returned)
                || matches!(self.model.observes(entry.call, entry.returned), Observed::Effects(_));
            if is_informative && !entry.is_optional() {
                informative.push(index as u32);
            }
        }
        informative.sort_by_cached_key(|index| self.entry(*index).completed);
        informative
    }

    /// Adds all operations that the given ones may have observed, directly or indirectly. The result is sorted. `None`
    /// if there are more than `max`.
    pub(crate) fn with_observed(&self, mut indices: Vec<u32>, max: usize) -> Option<Vec<u32>> {
        let mut is_in: FxHashSet<u32> = indices.iter().copied().collect();
        let mut next = 0;
        while next < indices.len() && indices.len() <= max {
            match self.helpers(indices[next]) {
                Helpers::These(helpers) => indices.extend(helpers.iter().filter(|index| is_in.insert(**index))),
                Helpers::Nearly(_) if self.all.len() > max => return None,
                Helpers::Nearly(but) => {
                    let others = self.by_effect().iter().filter(|(effect, _)| but != Some(*effect));
                    indices.extend(others.map(|(_, index)| *index).filter(|index| is_in.insert(*index)));
                }
            }
            next += 1;
        }
        indices.sort_unstable();
        (indices.len() <= max).then_some(indices)
    }

    /// Adds one operation for each effect that the given ones may have observed: the last one with this effect that was
    /// invoked before the observer completed.
    pub(crate) fn with_last_observed(&self, mut indices: Vec<u32>) -> Vec<u32> {
        for number in 0..indices.len() {
            let entry = self.entry(indices[number]);
            let Observed::Effects(effects) = self.model.observes(entry.call, entry.returned) else { continue };
            let in_time = |index: &u32| self.entry(*index).invoked <= entry.completed;
            indices.extend(effects.iter().filter_map(|effect| self.with_effect(*effect).filter(in_time).max()));
        }
        indices.sort_unstable();
        indices.dedup();
        indices
    }

    /// Like [`with_observed`](Self::with_observed) without a limit, but faster for a few operations: it scans all
    /// operations a few times instead of sorting them.
    pub(crate) fn with_observed_by_few(&self, indices: &[u32]) -> Vec<u32> {
        const SCANS_MAX: usize = 6;
        let mut all: FxHashSet<u32> = indices.iter().copied().collect();
        let mut newest = indices.to_vec();
        let mut wanted: FxHashSet<u64> = FxHashSet::default();
        for _ in 0..SCANS_MAX {
            for index in &newest {
                let entry = self.entry(*index);
                match self.model.observes(entry.call, entry.returned) {
                    Observed::Effects(effects) => wanted.extend(effects),
                    Observed::Anything | Observed::AnythingBut(_) => {
                        return self.with_observed(indices.to_vec(), usize::MAX).unwrap_or_default();
                    }
                }
            }
            newest.clear();
            newest.extend(self.effects().filter(|(effect, _)| wanted.contains(effect)).map(|(_, index)| index));
            newest.retain(|index| all.insert(*index));
            if newest.is_empty() {
                let mut all: Vec<u32> = all.into_iter().collect();
                all.sort_unstable();
                return all;
            }
        }
        self.with_observed(indices.to_vec(), usize::MAX).unwrap_or_default()
    }

    /// Calls `inspect` with the operations at `indices` as a separate history, and with whether they were weakened. `core`
    /// contains `indices` and everything that its operations may have observed. Both are sorted. Returns `None` if the
    /// operations at `indices` prove nothing about the whole history.
    pub(crate) fn fragment<T>(
        &self,
        core: &[u32],
        indices: &[u32],
        inspect: impl FnOnce(&Partition<'_, M::Call, M::Return>, bool) -> T,
    ) -> Option<T> {
        if self.is_late() {
            // The core may be incomplete.
            return None;
        }
        let left_out = core.iter().filter(|index| indices.binary_search(index).is_err());
        let dropped = self.part(left_out.map(|index| self.left_out[*index as usize]).collect(), None);
        let kept = self.part(indices.iter().map(|index| *self.entry(*index)).collect(), None);
        match self.model.sub_history(&kept, &dropped) {
            SubHistory::Unsound => None,
            SubHistory::Unchanged => Some(inspect(&kept, false)),
            SubHistory::Weakened(operations) => {
                let entries = kept.iter().zip(&operations).filter_map(|(entry, operation)| {
                    let operation = operation.as_ref()?;
                    Some(Entry { position: entry.position, ..Entry::new(0, operation) })
                });
                let fragment = self.part(entries.collect(), None);
                let is_same = |(entry, index): (&Entry<'_, _, _>, &u32)| {
                    let known = self.entry(*index);
                    (entry.call, entry.returned) == (known.call, known.returned)
                };
                let is_whole = fragment.len() == indices.len() && fragment.iter().zip(indices).all(is_same);
                Some(inspect(&fragment, !is_whole))
            }
        }
    }

    /// A partition of these operations, with their final outcomes if these are known.
    fn part<'p>(
        &'p self,
        entries: Vec<Entry<'p, M::Call, M::Return>>,
        recorded: Option<&'p [Entry<'p, M::Call, M::Return>]>,
    ) -> Partition<'p, M::Call, M::Return> {
        // Only explanations that are shown have the final outcomes. The others are not worth a scan of the whole object.
        let rest = recorded.and(self.all.whole_object()).map_or(Rest::Unknown, |all| Rest::LeftOut { all });
        Partition { entries, formatter: self.all.formatter, recorded, rest }
    }

    /// Whether a rule finds a contradiction between the operations at these indices. It is explained unless the
    /// operations had to be weakened. See [`fragment`](Self::fragment).
    pub(crate) fn by_rule(&self, core: &[u32], indices: &[u32]) -> Option<ByRule> {
        self.fragment(core, indices, |fragment, is_weakened| {
            if is_weakened {
                let is_invalid = matches!(self.model.fast_path(fragment), FastPath::Invalid(_));
                return is_invalid.then_some(ByRule::Weakened);
            }
            let recorded: Vec<_> = indices.iter().map(|index| *self.all.recorded(*index)).collect();
            match self.model.fast_path(&self.part(fragment.entries.clone(), Some(&recorded))) {
                FastPath::Invalid(violation) => {
                    let operations = violation.operations.iter().map(|index| indices[*index as usize]).collect();
                    Some(ByRule::Explained(Contradiction { operations, ..violation }))
                }
                FastPath::Valid(_) | FastPath::NotApplicable(_) => None,
            }
        })?
    }

    /// Searches the operations at these indices. See [`fragment`](Self::fragment).
    pub(crate) fn search(&self, core: &[u32], indices: &[u32]) -> Option<Outcome> {
        self.fragment(core, indices, |fragment, _| search(self.model, fragment, &self.budget))
    }

    /// Whether the operations at these indices are certainly not linearizable, whatever the others did, and also not on
    /// their own. See [`fragment`](Self::fragment).
    pub(crate) fn is_contradiction(&self, core: &[u32], indices: &[u32]) -> bool {
        let is_contradiction = |fragment: &Partition<'_, _, _>, is_weakened: bool| {
            self.is_invalid(fragment) && (!is_weakened || indices.len() > ALONE_MAX || self.is_invalid_alone(indices))
        };
        self.fragment(core, indices, is_contradiction) == Some(true)
    }

    fn is_invalid_alone(&self, indices: &[u32]) -> bool {
        self.is_invalid(&self.part(indices.iter().map(|index| *self.all.recorded(*index)).collect(), None))
    }

    /// Applies a rule if there is one, otherwise searches.
    fn is_invalid(&self, part: &Partition<'_, M::Call, M::Return>) -> bool {
        match self.model.fast_path(part) {
            FastPath::Invalid(_) => true,
            FastPath::Valid(_) => false,
            FastPath::NotApplicable(_) => search(self.model, part, &self.budget).is_invalid(),
        }
    }
}
