//! The reads and writes of a history, and the part of the order that is fixed before the search.

use crate::budget::{Stopped, Watch};
use crate::transactions::facts::{Facts, Status};
use crate::transactions::history::{
    KeyId, KeyKind, NONE, Step, Transaction, TransactionHistory, TransactionOutcome, TxnId,
};
use crate::transactions::versions::Versions;

/// A history, and what is known about it without a search.
#[derive(Clone, Copy)]
pub(crate) struct Known<'a> {
    pub(crate) history: &'a TransactionHistory,
    pub(crate) facts: &'a Facts,
    pub(crate) versions: &'a Versions,
}

/// A read of a value that another transaction wrote, or of the initial value.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Read {
    pub(super) reader: TxnId,
    pub(super) key: KeyId,
    pub(super) version: VersionId,
    /// The index of the first micro-operation of the reader that returned the version.
    pub(super) first: u32,
    /// The index of the last micro-operation of the reader that returned the version.
    pub(super) last: u32,
}

/// The version of a key that one transaction wrote: an index into [`Problem::writes`]. The numbers after these are the
/// initial versions, by key.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(super) struct VersionId(pub(super) u32);

/// The writes of one transaction to one key.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Write {
    pub(super) writer: TxnId,
    pub(super) key: KeyId,
    /// The index of the first of these micro-operations in its transaction.
    pub(super) index: u32,
}

/// The transactions that took effect, reduced to what matters for their order.
///
/// The transactions have numbers of their own here. [`Transaction::position`] is the position in the history.
pub(super) struct Problem {
    pub(super) transactions: Vec<Transaction>,
    pub(super) keys: usize,
    /// Sorted by reader.
    pub(super) reads: Vec<Read>,
    first_read: Vec<u32>,
    /// Sorted by writer, then by key.
    pub(super) writes: Vec<Write>,
    first_write: Vec<u32>,
    /// Pairs of consecutive versions of lists, starting with the initial version.
    pub(super) followed: Vec<(VersionId, VersionId)>,
}

impl Problem {
    /// Builds the problem for some transactions of the history. They must be sorted and must have taken effect. Reads
    /// from other transactions are ignored, so a contradiction between these transactions is one of the whole history.
    pub(super) fn new(known: Known<'_>, ids: &[TxnId], watch: &mut Watch) -> Result<Self, Stopped> {
        let history = known.history;
        let mut problem = Self {
            transactions: ids.iter().map(|id| *history.transaction(*id)).collect(),
            keys: history.keys.len(),
            reads: Vec::new(),
            first_read: Vec::with_capacity(ids.len() + 1),
            writes: Vec::new(),
            first_write: Vec::with_capacity(ids.len() + 1),
            followed: Vec::new(),
        };
        let mut numbers = vec![NONE; history.len()];
        for (number, id) in (0..).zip(ids) {
            numbers[id.index()] = number;
        }
        let source = Source { known, ids, numbers };
        problem.add_writes(&source, watch)?;
        problem.add_reads(&source, watch)?;
        problem.add_lists(&source, watch)?;
        Ok(problem)
    }

    fn add_writes(&mut self, source: &Source<'_>, watch: &mut Watch) -> Result<(), Stopped> {
        let history = source.known.history;
        for (writer, id) in (0..).map(TxnId).zip(source.ids) {
            let begin = self.writes.len();
            self.first_write.push(begin as u32);
            for (index, step) in (0..).zip(history.steps(*id)) {
                watch.tick()?;
                if let Step::Append(element) | Step::Write(element) = *step {
                    self.writes.push(Write { writer, key: history.elements[element.index()].key, index });
                }
            }
            if self.writes.len() > begin + 1 {
                self.writes[begin..].sort_unstable_by_key(|write| (write.key, write.index));
                let mut kept = begin + 1;
                for number in begin + 1..self.writes.len() {
                    if self.writes[number].key != self.writes[kept - 1].key {
                        self.writes[kept] = self.writes[number];
                        kept += 1;
                    }
                }
                self.writes.truncate(kept);
            }
        }
        self.first_write.push(self.writes.len() as u32);
        Ok(())
    }

    fn add_reads(&mut self, source: &Source<'_>, watch: &mut Watch) -> Result<(), Stopped> {
        let Known { history, facts, versions } = source.known;
        for (reader, &id) in (0..).map(TxnId).zip(source.ids) {
            let begin = self.reads.len();
            self.first_read.push(begin as u32);
            if history.transaction(id).outcome != TransactionOutcome::Committed {
                continue;
            }
            for (index, step) in history.steps(id).iter().enumerate() {
                watch.tick()?;
                let key = history.key_of(*step);
                let has_written = || {
                    self.version(reader, key)
                        .is_some_and(|version| self.writes[version.0 as usize].index < index as u32)
                };
                let read_value = match *step {
                    Step::Append(_) | Step::Write(_) | Step::ReadUnknown(_) => continue,
                    Step::ReadNothing(key) if facts.is_nothing_written(history, key) || has_written() => continue,
                    Step::ReadNothing(_) => None,
                    Step::ReadValue(_) if has_written() => continue,
                    Step::ReadValue(value) => Some(value),
                    Step::ReadVersionOrder { .. } | Step::ReadList(_) => {
                        let observed = history.observed(step).unwrap_or_default();
                        // The elements that the transaction appended itself are at the end.
                        observed.iter().rev().find(|element| facts.writer(**element) != Some(id)).copied()
                    }
                };
                let version = match read_value {
                    None => self.initial(key),
                    // Any of its writers may have written the version that was read.
                    Some(element) if facts.status(element) == Status::Ambiguous => continue,
                    Some(element) => {
                        let direct = facts.effective_writer(element);
                        let before = || versions.writer_until(element, facts).map(|(writer, _)| writer);
                        let writer = direct.or_else(before).filter(|writer| *writer != id);
                        let Some(writer) = writer.and_then(|writer| source.number(writer)) else { continue };
                        let Some(version) = self.version(writer, key) else { continue };
                        version
                    }
                };
                let index = index as u32;
                match self.reads[begin..].iter_mut().find(|read| read.version == version) {
                    Some(read) => read.last = index,
                    None => self.reads.push(Read { reader, key, version, first: index, last: index }),
                }
            }
        }
        self.first_read.push(self.reads.len() as u32);
        Ok(())
    }

    fn add_lists(&mut self, source: &Source<'_>, watch: &mut Watch) -> Result<(), Stopped> {
        let Known { history, facts, versions } = source.known;
        let mut is_written = vec![false; history.keys.len()];
        self.writes.iter().for_each(|write| is_written[write.key.index()] = true);
        let is_list = |key: &KeyId| is_written[key.index()] && history.keys[key.index()].kind == KeyKind::List;
        for key in (0..history.keys.len() as u32).map(KeyId).filter(is_list) {
            let mut last = self.initial(key);
            for element in versions.order(history, key) {
                watch.tick()?;
                let writer = facts.effective_writer(*element).and_then(|writer| source.number(writer));
                let Some(version) = writer.and_then(|writer| self.version(writer, key)) else { continue };
                if last != version {
                    self.followed.push((last, version));
                    last = version;
                }
            }
            for writer in versions.unread_writers(key, facts).into_iter().filter_map(|writer| source.number(writer)) {
                if let Some(version) = self.version(writer, key).filter(|version| *version != last) {
                    self.followed.push((last, version));
                }
            }
        }
        Ok(())
    }

    pub(super) fn ids(&self) -> impl Iterator<Item = TxnId> + use<> {
        (0..self.transactions.len() as u32).map(TxnId)
    }

    pub(super) fn reads_of(&self, id: TxnId) -> &[Read] {
        &self.reads[self.first_read[id.index()] as usize..self.first_read[id.index() + 1] as usize]
    }

    pub(super) fn versions_of(&self, id: TxnId) -> std::ops::Range<u32> {
        self.first_write[id.index()]..self.first_write[id.index() + 1]
    }

    pub(super) fn writes_of(&self, id: TxnId) -> &[Write] {
        let versions = self.versions_of(id);
        &self.writes[versions.start as usize..versions.end as usize]
    }

    /// The version of the key that the transaction wrote.
    pub(super) fn version(&self, writer: TxnId, key: KeyId) -> Option<VersionId> {
        let index = self.writes_of(writer).binary_search_by_key(&key, |write| write.key).ok()?;
        Some(VersionId(self.versions_of(writer).start + index as u32))
    }

    pub(super) fn initial(&self, key: KeyId) -> VersionId {
        VersionId((self.writes.len() + key.index()) as u32)
    }

    /// The number of versions, including the initial ones.
    pub(super) fn all_versions(&self) -> usize {
        self.writes.len() + self.keys
    }

    pub(super) fn key_of(&self, version: VersionId) -> KeyId {
        let index = version.0 as usize;
        self.writes.get(index).map_or_else(|| KeyId((index - self.writes.len()) as u32), |write| write.key)
    }

    /// The transaction that wrote the version; `None` for an initial version.
    pub(super) fn writer(&self, version: VersionId) -> Option<TxnId> {
        self.writes.get(version.0 as usize).map(|write| write.writer)
    }

    /// A key that both transactions write.
    pub(super) fn common_key(&self, one: TxnId, other: TxnId) -> Option<KeyId> {
        let mut one = self.writes_of(one).iter().peekable();
        let mut other = self.writes_of(other).iter().peekable();
        while let (Some(a), Some(b)) = (one.peek(), other.peek()) {
            match a.key.cmp(&b.key) {
                std::cmp::Ordering::Equal => return Some(a.key),
                std::cmp::Ordering::Less => one.next(),
                std::cmp::Ordering::Greater => other.next(),
            };
        }
        None
    }
}

/// The history and the selected transactions from which a problem is built.
struct Source<'a> {
    known: Known<'a>,
    ids: &'a [TxnId],
    /// The number of each transaction in the problem, or [`NONE`].
    numbers: Vec<u32>,
}

impl Source<'_> {
    fn number(&self, id: TxnId) -> Option<TxnId> {
        let number = self.numbers[id.index()];
        (number != NONE).then_some(TxnId(number))
    }
}

pub(super) const NO_VERSION: VersionId = VersionId(NONE);
