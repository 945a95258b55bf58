//! Finds the old transactions that depend on no transaction that is kept.

use rashomon_checker::transactions::Order;
use rashomon_history::{Operation, ProcessId};
use rustc_hash::FxHashMap;

use super::versions::{Access, Versions, has_effect};
use crate::operations::{end, is_ok};

/// Returns for each transaction whether it can be forgotten. Starts with all of them, and takes some out until nothing changes.
pub(super) fn closed_prefix(
    transactions: &[Operation],
    versions: &Versions<'_>,
    horizon: u64,
    order: Order,
    is_forced: bool,
) -> Vec<bool> {
    let mut is_forgotten = vec![true; transactions.len()];
    let mut kept = KeptTransactions {
        order,
        min_lengths: vec![usize::MAX; versions.longest_reads.len()],
        first_ends: FxHashMap::default(),
    };
    loop {
        let mut has_changed = false;
        let proven_lengths = versions.lengths_after(|index| is_forgotten[index] && is_ok(&transactions[index]));
        // Keeping spreads from new transactions to old ones, so this direction needs few rounds.
        for (index, transaction) in transactions.iter().enumerate().rev() {
            if !is_forgotten[index] {
                continue;
            }
            let accesses = versions.accesses(index);
            // Only a later read shows the order of an unread append.
            let awaits_read = !is_forced && accesses.iter().any(|access| access.is_unread);
            if end(transaction) >= horizon
                || awaits_read
                || may_have_committed_late(transaction, accesses, &proven_lengths)
                || kept.any_precedes(transaction, accesses)
            {
                is_forgotten[index] = false;
                kept.add(transaction, accesses);
                has_changed = true;
            }
        }
        if !has_changed {
            return is_forgotten;
        }
    }
}

/// Whether an unknown transaction has committed, but no successful one in the prefix shows that it did so before the horizon.
fn may_have_committed_late(transaction: &Operation, accesses: &[Access], proven_lengths: &[usize]) -> bool {
    !is_ok(transaction)
        && has_effect(transaction, accesses)
        && accesses.iter().all(|access| access.length_after > proven_lengths[access.list])
}

/// Enough about the kept transactions to find those that depend on them.
struct KeptTransactions {
    order: Order,
    /// The oldest version of each list that one of them uses.
    min_lengths: Vec<usize>,
    /// Their first completion in each [session](Self::session).
    first_ends: FxHashMap<Option<ProcessId>, u64>,
}

impl KeptTransactions {
    /// Time only orders transactions of the same session. With real time, all are in one.
    fn session(&self, transaction: &Operation) -> Option<ProcessId> {
        (self.order == Order::Process).then_some(transaction.process)
    }

    fn add(&mut self, transaction: &Operation, accesses: &[Access]) {
        if has_effect(transaction, accesses) {
            for access in accesses {
                self.min_lengths[access.list] = self.min_lengths[access.list].min(access.length_before);
            }
        }
        if self.order != Order::Data && is_ok(transaction) {
            let first_end = self.first_ends.entry(self.session(transaction)).or_insert(u64::MAX);
            *first_end = end(transaction).min(*first_end);
        }
    }

    fn any_precedes(&self, transaction: &Operation, accesses: &[Access]) -> bool {
        let uses_newer_version = has_effect(transaction, accesses)
            && accesses.iter().any(|access| access.length_after > self.min_lengths[access.list]);
        let first_end = self.first_ends.get(&self.session(transaction));
        let starts_later = first_end.is_some_and(|first_end| *first_end < transaction.invoke_index);
        uses_newer_version || starts_later
    }
}
