//! Dependencies through registers.

use super::{Edges, Kinds};
use crate::budget::{Stopped, Watch};
use crate::transactions::facts::{Facts, Status};
use crate::transactions::history::{
    ElementId, Identity, KeyId, KeyKind, NONE, Step, TransactionHistory, TransactionOutcome, TxnId,
};

/// The reads and writes of registers that matter for other transactions, sorted.
#[derive(Default)]
pub(crate) struct Registers {
    /// Values that were read before the reader itself wrote the key.
    reads: Vec<(ElementId, TxnId)>,
    /// For each value, the index of its first read.
    first_read: Vec<u32>,
    /// Reads that returned the initial value.
    nothing: Vec<(KeyId, TxnId)>,
    /// Values that were read and replaced by the same transaction, with the new value.
    replaced: Vec<(ElementId, TxnId, ElementId)>,
    /// For each value, the index of its first replacement.
    first_replaced: Vec<u32>,
    /// The transactions that read the initial value of a key and then wrote the key, with the written value.
    started_at: Vec<(KeyId, TxnId, ElementId)>,
    /// The last write of each transaction to each key.
    writes: Vec<(KeyId, TxnId, ElementId)>,
    /// Whether several transactions wrote the same value.
    has_repeated: bool,
}

impl Registers {
    /// Adds the `wr` edges of all registers, and the `rw` edges as far as the order of the values is known: the initial
    /// value comes before all others and, if writes follow reads, the value that a transaction read comes before the
    /// one that it wrote.
    pub(in crate::transactions) fn add(
        &self,
        facts: &Facts,
        writes_follow_reads: bool,
        edges: &mut Edges,
        watch: &mut Watch,
    ) -> Result<(), Stopped> {
        for (value, reader) in &self.reads {
            if let Some(writer) = facts.effective_writer(*value)
                && writer != *reader
            {
                edges.add(writer.0, reader.0, Kinds::WR);
            }
        }
        let mut readers: Vec<TxnId> = Vec::new();
        let mut writers: Vec<TxnId> = Vec::new();
        if writes_follow_reads {
            for group in self.reads.chunk_by(|(one, _), (other, _)| one == other) {
                fill(&mut writers, self.replaced(group[0].0).iter().map(|(_, writer, _)| *writer));
                fill(&mut readers, group.iter().map(|(_, reader)| *reader));
                edges.add_all(&readers, &writers, Kinds::RW);
                watch.check_limits()?;
            }
            self.add_beginnings(edges, watch)?;
        }
        for group in self.nothing.chunk_by(|(one, _), (other, _)| one == other) {
            fill(&mut writers, self.written(group[0].0).iter().map(|(_, writer, _)| *writer));
            fill(&mut readers, group.iter().map(|(_, reader)| *reader));
            edges.add_all(&readers, &writers, Kinds::RW);
            watch.check_limits()?;
        }
        Ok(())
    }

    /// If a transaction replaced the initial value, another one replaced the value that the first one wrote, and so on,
    /// then these are the first values of the register. So the readers of these values come before all writers of other
    /// values.
    ///
    /// This is certain only if no update is lost. But a lost update is also a cycle with one `rw` edge, so no cycle is
    /// reported with a worse class than it has.
    fn add_beginnings(&self, edges: &mut Edges, watch: &mut Watch) -> Result<(), Stopped> {
        for started_at in self.started_at.chunk_by(|(one, ..), (other, ..)| one == other) {
            let &[(key, mut writer, mut value)] = started_at else { continue };
            let mut readers: Vec<TxnId> = Vec::new();
            let mut chain = vec![writer];
            loop {
                watch.tick()?;
                readers.extend(self.readers(value).iter().map(|(_, reader)| *reader));
                let &[(_, by, new)] = self.replaced(value) else { break };
                (writer, value) = (by, new);
                chain.push(writer);
            }
            chain.sort_unstable();
            readers.sort_unstable();
            readers.dedup();
            let written = self.written(key).iter().map(|(_, writer, _)| *writer);
            let others = written.filter(|writer| chain.binary_search(writer).is_err());
            edges.add_all(&readers, &others.collect::<Vec<_>>(), Kinds::RW);
        }
        Ok(())
    }

    /// Whether the value is one of the first of its register: it replaced the initial value, or directly followed such
    /// a value.
    pub(in crate::transactions) fn is_beginning(&self, key: KeyId, value: ElementId) -> bool {
        let &[(.., mut at)] = self.started_at(key) else { return false };
        while at != value {
            let &[(.., next)] = self.replaced(at) else { return false };
            at = next;
        }
        true
    }

    /// Whether the order of all values of all registers is known: the first value replaced the initial one, and each
    /// other value replaced the one before it.
    pub(in crate::transactions) fn is_complete(&self) -> bool {
        !self.has_repeated
            && self.writes.len() == self.started_at.len() + self.replaced.len()
            && self.started_at.windows(2).all(|pair| pair[0].0 != pair[1].0)
            && self.replaced.windows(2).all(|pair| pair[0].0 != pair[1].0)
    }

    /// The transactions that read the value before they wrote the key.
    pub(super) fn readers(&self, value: ElementId) -> &[(ElementId, TxnId)] {
        &self.reads[range(&self.first_read, value)]
    }

    /// The transactions that read the value and replaced it, with the new value.
    pub(super) fn replaced(&self, value: ElementId) -> &[(ElementId, TxnId, ElementId)] {
        &self.replaced[range(&self.first_replaced, value)]
    }

    /// The transactions that wrote the key, with the last value that each of them wrote.
    pub(super) fn written(&self, key: KeyId) -> &[(KeyId, TxnId, ElementId)] {
        group(&self.writes, key, |(key, ..)| *key)
    }

    /// The transactions that read the initial value and wrote the key, with the written value.
    pub(super) fn started_at(&self, key: KeyId) -> &[(KeyId, TxnId, ElementId)] {
        group(&self.started_at, key, |(key, ..)| *key)
    }

    /// The keys that were written.
    pub(super) fn keys(&self) -> impl Iterator<Item = KeyId> {
        self.writes.chunk_by(|(one, ..), (other, ..)| one == other).map(|group| group[0].0)
    }

    /// Returns cycles of values: each value was written by a transaction that had read the previous one, and the first
    /// value by a transaction that had read the last one.
    pub(in crate::transactions) fn cyclic_versions(&self, elements: usize) -> Vec<Vec<ElementId>> {
        let mut before = vec![NONE; elements];
        for (old, _, new) in &self.replaced {
            before[new.index()] = old.0;
        }
        let mut walk_of = vec![NONE; elements];
        let mut cycles = Vec::new();
        for (.., start) in &self.replaced {
            let mut at = start.0;
            while at != NONE && walk_of[at as usize] == NONE {
                walk_of[at as usize] = start.0;
                at = before[at as usize];
            }
            if at == NONE || walk_of[at as usize] != start.0 {
                continue;
            }
            let mut cycle = vec![ElementId(at)];
            let mut next = before[at as usize];
            while next != at {
                cycle.push(ElementId(next));
                next = before[next as usize];
            }
            cycle.reverse();
            cycles.push(cycle);
        }
        cycles
    }

    pub(in crate::transactions) fn new(
        history: &TransactionHistory,
        facts: &Facts,
        watch: &mut Watch,
    ) -> Result<Self, Stopped> {
        let has_repeated = history.elements.iter().any(|element| element.identity != Identity::Value);
        let mut found = Self { has_repeated, ..Self::default() };
        let mut touched = vec![u32::MAX; history.keys.len()];
        let mut first_read: Vec<FirstRead> = vec![FirstRead::Unknown; history.keys.len()];
        for id in history.ids().filter(|id| facts.takes_effect(*id)) {
            let is_committed = history.transaction(id).outcome == TransactionOutcome::Committed;
            for step in history.steps(id) {
                watch.tick()?;
                let key = history.key_of(*step);
                if history.keys[key.index()].kind != KeyKind::Register {
                    continue;
                }
                let is_first = std::mem::replace(&mut touched[key.index()], id.0) != id.0;
                if is_first {
                    first_read[key.index()] = FirstRead::Unknown;
                }
                match *step {
                    // Two transactions that read the same value may have read different writes of it.
                    Step::ReadValue(value) if facts.status(value) == Status::Ambiguous => {}
                    Step::ReadValue(value) if is_first && is_committed => {
                        found.reads.push((value, id));
                        first_read[key.index()] = FirstRead::Value(value);
                    }
                    Step::ReadNothing(key) if is_first && is_committed => {
                        if !facts.is_nothing_written(history, key) {
                            found.nothing.push((key, id));
                            first_read[key.index()] = FirstRead::Nothing;
                        }
                    }
                    Step::Write(value) if facts.status(value) == Status::Ambiguous => found.has_repeated = true,
                    Step::Write(value) if facts.is_final(value) && facts.writer(value) == Some(id) => {
                        found.writes.push((key, id, value));
                        match first_read[key.index()] {
                            FirstRead::Value(read) if read != value => found.replaced.push((read, id, value)),
                            FirstRead::Nothing => found.started_at.push((key, id, value)),
                            FirstRead::Value(_) | FirstRead::Unknown => {}
                        }
                    }
                    Step::ReadValue(_)
                    | Step::ReadNothing(_)
                    | Step::Write(_)
                    | Step::Append(_)
                    | Step::ReadVersionOrder { .. }
                    | Step::ReadList(_)
                    | Step::ReadUnknown(_) => {}
                }
            }
        }
        found.reads.sort_unstable();
        found.nothing.sort_unstable();
        found.replaced.sort_unstable();
        found.started_at.sort_unstable();
        found.writes.sort_unstable();
        let elements = history.elements.len();
        found.first_read = firsts(elements, found.reads.iter().map(|(value, _)| *value));
        found.first_replaced = firsts(elements, found.replaced.iter().map(|(value, ..)| *value));
        Ok(found)
    }
}

/// For each element, the index of its first entry. The entries must be sorted.
fn firsts(elements: usize, element_ids: impl Iterator<Item = ElementId>) -> Vec<u32> {
    let mut firsts = vec![0; elements + 1];
    for element in element_ids {
        firsts[element.index() + 1] += 1;
    }
    for index in 0..elements {
        firsts[index + 1] += firsts[index];
    }
    firsts
}

fn range(firsts: &[u32], element: ElementId) -> std::ops::Range<usize> {
    firsts[element.index()] as usize..firsts[element.index() + 1] as usize
}

/// The entries with this key. The entries must be sorted.
fn group<T, K: Ord>(entries: &[T], wanted: K, key: impl Fn(&T) -> K) -> &[T] {
    let begin = entries.partition_point(|entry| key(entry) < wanted);
    let length = entries[begin..].partition_point(|entry| key(entry) == wanted);
    &entries[begin..begin + length]
}

/// What a transaction read from a register before it wrote it.
#[derive(Clone, Copy)]
enum FirstRead {
    Unknown,
    Nothing,
    Value(ElementId),
}

fn fill(ids: &mut Vec<TxnId>, from: impl Iterator<Item = TxnId>) {
    ids.clear();
    ids.extend(from);
}
