//! The order in which the elements of a list were appended, as its reads show it.

use rustc_hash::{FxHashMap, FxHashSet};

use super::consistency::Consistency;
use super::facts::Facts;
use super::history::{ElementId, KeyId, KeyKind, ListId, NONE, Step, TransactionHistory, TxnId};

/// The version order of every list: the elements of its longest read, each once.
pub(super) struct Versions {
    /// The longest reads of keys, if they are longer than the spine.
    longest: FxHashMap<KeyId, ListId>,
    /// The version orders of keys whose order is not the spine.
    replaced: FxHashMap<KeyId, Vec<ElementId>>,
    /// For each element, its index in the key's order, or [`NONE`].
    index: Vec<u32>,
    /// The element itself, or the next one after it in its list whose writer is known and took effect.
    known_from: Vec<u32>,
    /// The element itself, or the last one before it in its list whose writer is known and took effect.
    known_until: Vec<u32>,
    /// Elements that were certainly appended but never read, by key.
    unread: Vec<(KeyId, ElementId)>,
}

impl Versions {
    pub(super) fn memory_bytes(history: &TransactionHistory) -> usize {
        history.elements.len() * (12 + 8)
    }

    /// Below read committed, the reads of a list may contradict each other. Then the longest one shows no order.
    pub(super) fn new(history: &TransactionHistory, facts: &Facts, consistency: Consistency) -> Self {
        let mut longest: FxHashMap<KeyId, ListId> = FxHashMap::default();
        for id in (0..history.lists.len() as u32).map(ListId) {
            let key = history.lists[id.index()].key;
            let length = history.observed_list(id).len();
            let known = longest
                .get(&key)
                .map_or(history.keys[key.index()].version_order.len(), |known| history.observed_list(*known).len());
            if length > known {
                longest.insert(key, id);
            }
        }
        let mut replaced: FxHashMap<KeyId, Vec<ElementId>> =
            longest.iter().map(|(key, list)| (*key, distinct(history.observed_list(*list)))).collect();
        if !consistency.implies(Consistency::ReadCommitted) {
            for id in (0..history.lists.len() as u32).map(ListId) {
                let key = history.lists[id.index()].key;
                let version_order = &history.keys[key.index()].version_order[..];
                let whole = longest.get(&key).map_or(version_order, |list| history.observed_list(*list));
                if !whole.starts_with(version_order) || !whole.starts_with(history.observed_list(id)) {
                    replaced.insert(key, Vec::new());
                }
            }
        }
        let unknown = || vec![NONE; history.elements.len()];
        let index = unknown();
        let known_from = unknown();
        let known_until = unknown();
        let mut versions = Self { longest, replaced, index, known_from, known_until, unread: Vec::new() };
        for key in (0..history.keys.len() as u32).map(KeyId) {
            versions.find_indices(history, facts, key);
        }
        versions.find_unread(history, facts);
        versions
    }

    fn find_indices(&mut self, history: &TransactionHistory, facts: &Facts, key: KeyId) {
        let Self { replaced, index, known_from, known_until, .. } = self;
        let order = order(replaced, history, key);
        let mut last = NONE;
        for (number, element) in order.iter().enumerate() {
            index[element.index()] = number as u32;
            if facts.effective_writer(*element).is_some() {
                last = element.0;
            }
            known_until[element.index()] = last;
        }
        let mut next = NONE;
        for element in order.iter().rev() {
            if facts.effective_writer(*element).is_some() {
                next = element.0;
            }
            known_from[element.index()] = next;
        }
    }

    fn find_unread(&mut self, history: &TransactionHistory, facts: &Facts) {
        for id in history.ids().filter(|id| facts.takes_effect(*id)) {
            for step in history.steps(id) {
                if let Step::Append(element) = *step
                    && !facts.is_observed(element)
                    && facts.writer(element) == Some(id)
                {
                    self.unread.push((history.elements[element.index()].key, element));
                }
            }
        }
        self.unread.sort_by_key(|(key, _)| *key);
        self.unread.shrink_to_fit();
    }

    /// The elements of a list, in the order in which they were appended.
    pub(super) fn order<'a>(&'a self, history: &'a TransactionHistory, key: KeyId) -> &'a [ElementId] {
        order(&self.replaced, history, key)
    }

    /// The longest list that a read of the key returned, unchanged.
    pub(super) fn longest<'a>(&self, history: &'a TransactionHistory, key: KeyId) -> &'a [ElementId] {
        self.longest.get(&key).map_or(&history.keys[key.index()].version_order, |list| history.observed_list(*list))
    }

    /// The index of the element in the order of its list, if the element has one.
    pub(super) fn index(&self, element: ElementId) -> Option<usize> {
        let index = self.index[element.index()];
        (index != NONE).then_some(index as usize)
    }

    /// Elements that were certainly appended to the list but never read. They come after all elements that were read.
    pub(super) fn unread(&self, key: KeyId) -> impl Iterator<Item = ElementId> {
        let begin = self.unread.partition_point(|(other, _)| *other < key);
        self.unread[begin..].iter().take_while(move |(other, _)| *other == key).map(|(_, element)| *element)
    }

    /// Whether the list has elements that were certainly appended but never read.
    pub(super) fn has_unread(&self, key: KeyId) -> bool {
        self.unread(key).next().is_some()
    }

    /// The transactions that appended unread elements to the list, sorted.
    pub(super) fn unread_writers(&self, key: KeyId, facts: &Facts) -> Vec<TxnId> {
        let mut writers: Vec<TxnId> = self.unread(key).filter_map(|element| facts.effective_writer(element)).collect();
        writers.sort_unstable();
        writers.dedup();
        writers
    }

    /// Whether the order of the list differs from its spine.
    pub(super) fn is_replaced(&self, key: KeyId) -> bool {
        self.replaced.contains_key(&key)
    }

    /// The writer of the element, or of the next one after it in its list whose writer is known and took effect.
    pub(super) fn writer_from(&self, element: ElementId, facts: &Facts) -> Option<(TxnId, ElementId)> {
        known(self.known_from[element.index()], facts)
    }

    /// The writer of the element, or of the last one before it in its list whose writer is known and took effect.
    pub(super) fn writer_until(&self, element: ElementId, facts: &Facts) -> Option<(TxnId, ElementId)> {
        known(self.known_until[element.index()], facts)
    }
}

fn order<'a>(
    replaced: &'a FxHashMap<KeyId, Vec<ElementId>>,
    history: &'a TransactionHistory,
    key: KeyId,
) -> &'a [ElementId] {
    match history.keys[key.index()].kind {
        KeyKind::Register | KeyKind::Unused => &[],
        KeyKind::List if replaced.is_empty() => &history.keys[key.index()].version_order,
        KeyKind::List => replaced.get(&key).unwrap_or(&history.keys[key.index()].version_order),
    }
}

fn known(element: u32, facts: &Facts) -> Option<(TxnId, ElementId)> {
    let element = (element != NONE).then_some(ElementId(element))?;
    Some((facts.effective_writer(element)?, element))
}

fn distinct(elements: &[ElementId]) -> Vec<ElementId> {
    let mut observed = FxHashSet::default();
    elements.iter().copied().filter(|element| observed.insert(*element)).collect()
}
