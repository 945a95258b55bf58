//! Which versions of which lists each transaction uses. In a valid history, the length of a list identifies its version.

use rashomon_history::{Call, Key, MicroOp, Operation, Value};
use rustc_hash::FxHashMap;

use super::steps::{appends, reads, steps};
use crate::operations::{is_ok, is_void};

/// A read or an append.
pub(super) struct Access {
    /// An index into [`Versions::longest_reads`].
    pub(super) list: usize,
    pub(super) length_before: usize,
    pub(super) length_after: usize,
    /// Whether it is an append that no read has returned. It counts as the next one after the longest read.
    pub(super) is_unread: bool,
}

/// All other reads of the list are prefixes of it.
pub(super) struct LongestRead<'a> {
    pub(super) key: &'a Key,
    pub(super) elements: &'a [Value],
}

#[derive(Default)]
pub(super) struct Versions<'a> {
    pub(super) longest_reads: Vec<LongestRead<'a>>,
    list_numbers: FxHashMap<&'a Key, usize>,
    /// Those of all transactions in one vector, which saves an allocation for each.
    accesses: Vec<Access>,
    /// For each transaction, the index of its first access; then the number of accesses.
    starts: Vec<usize>,
}

/// What is known about an element while appends are matched with reads.
enum ElementStatus {
    ReadAtIndex(usize),
    Appended,
}

impl<'a> Versions<'a> {
    /// `None` if reads don't identify appends: elements are repeated, or there are other steps.
    pub(super) fn new(transactions: &'a [Operation]) -> Option<Self> {
        let mut versions = Self::default();
        for transaction in transactions {
            if !only_reads_and_appends(transaction) {
                return None;
            }
            for (key, elements) in reads(transaction) {
                versions.add_list(key, elements);
            }
            for (key, _) in appends(transaction) {
                versions.add_list(key, &[]);
            }
        }
        versions.with_accesses(transactions)
    }

    fn add_list(&mut self, key: &'a Key, elements: &'a [Value]) {
        let number = *self.list_numbers.entry(key).or_insert(self.longest_reads.len());
        match self.longest_reads.get_mut(number) {
            None => self.longest_reads.push(LongestRead { key, elements }),
            Some(longest) if elements.len() >= longest.elements.len() => longest.elements = elements,
            Some(_) => {}
        }
    }

    /// `None` if an element is repeated.
    fn with_accesses(mut self, transactions: &'a [Operation]) -> Option<Self> {
        let mut statuses = FxHashMap::default();
        for (list, longest) in self.longest_reads.iter().enumerate() {
            for (index, element) in longest.elements.iter().enumerate() {
                let earlier = statuses.insert((list, element), ElementStatus::ReadAtIndex(index));
                if earlier.is_some() {
                    return None;
                }
            }
        }
        for transaction in transactions {
            self.starts.push(self.accesses.len());
            for (key, elements) in reads(transaction) {
                let list = self.list_numbers[key];
                let length = elements.len();
                self.accesses.push(Access { list, length_before: length, length_after: length, is_unread: false });
            }
            if is_void(transaction) {
                continue;
            }
            for (key, element) in appends(transaction) {
                let list = self.list_numbers[key];
                let status = statuses.insert((list, element), ElementStatus::Appended);
                let is_unread = status.is_none();
                let length_before = match status {
                    Some(ElementStatus::ReadAtIndex(index)) => index,
                    Some(ElementStatus::Appended) => return None,
                    None => self.longest_reads[list].elements.len(),
                };
                self.accesses.push(Access { list, length_before, length_after: length_before + 1, is_unread });
            }
        }
        self.starts.push(self.accesses.len());
        Some(self)
    }

    /// The accesses of the transaction with this index.
    pub(super) fn accesses(&self, transaction: usize) -> &[Access] {
        &self.accesses[self.starts[transaction]..self.starts[transaction + 1]]
    }

    /// The length of each list after the transactions whose indexes pass the test, without unread appends.
    pub(super) fn lengths_after(&self, is_counted: impl Fn(usize) -> bool) -> Vec<usize> {
        let mut lengths = vec![0; self.longest_reads.len()];
        let transaction_count = self.starts.len() - 1;
        for transaction in (0..transaction_count).filter(|index| is_counted(*index)) {
            for access in self.accesses(transaction).iter().filter(|access| !access.is_unread) {
                lengths[access.list] = lengths[access.list].max(access.length_after);
            }
        }
        lengths
    }
}

/// Whether the transaction has committed: it has reported that, or one of its appends was read.
pub(super) fn has_effect(transaction: &Operation, accesses: &[Access]) -> bool {
    is_ok(transaction) || accesses.iter().any(|access| !access.is_unread)
}

fn only_reads_and_appends(operation: &Operation) -> bool {
    let is_supported = |step: &MicroOp| matches!(step, MicroOp::Read { .. } | MicroOp::Append { .. });
    matches!(operation.call, Call::Txn { .. }) && steps(operation).iter().all(is_supported)
}
