//! What forgotten transactions did to one list.

use std::collections::BTreeSet;

use borsh::{BorshDeserialize, BorshSerialize};
use rashomon_history::{Call, Key, MicroOp, Operation, ReadValue, Returned, Time, Value};

use super::steps::appends;
use crate::checkpoint::{new_process, push_synthetic};
use crate::operations::{end, is_ok};

#[derive(Default, BorshSerialize, BorshDeserialize)]
pub(super) struct StoredList {
    elements: Vec<Value>,
    pub(super) last_completed: Time,
    unread: Vec<UnreadAppends>,
}

/// Appends that no read had returned, so their order is not known.
#[derive(PartialEq, BorshSerialize, BorshDeserialize)]
pub(super) struct UnreadAppends {
    /// Without its other steps.
    pub(super) transaction: Operation,
    /// Whether the transaction used no other list.
    pub(super) is_whole: bool,
}

impl UnreadAppends {
    fn values(&self) -> impl Iterator<Item = &Value> {
        appends(&self.transaction).map(|(_, value)| value)
    }

    fn occur_in(&self, elements: &[Value]) -> bool {
        self.values().any(|value| elements.contains(value))
    }
}

impl StoredList {
    /// Does nothing if the list is already as long.
    pub(super) fn grow_to(&mut self, elements: &[Value]) {
        if self.elements.len() < elements.len() {
            self.elements = elements.to_vec();
            self.unread.retain(|unread| !unread.occur_in(elements));
        }
    }

    pub(super) fn add_unread(&mut self, unread: UnreadAppends) {
        // A transaction comes once for each of its appends.
        if self.unread.last() != Some(&unread) {
            self.unread.push(unread);
        }
    }

    /// Whether the read adds no dependency that leads to a forgotten transaction.
    pub(super) fn precedes(&self, read: &[Value], has_real_time: bool) -> bool {
        // A read of an older state comes before a forgotten append.
        let Some(new_elements) = read.strip_prefix(&self.elements[..]) else { return false };
        let (committed, unknown): (Vec<_>, Vec<_>) = self.unread.iter().partition(|unread| is_ok(&unread.transaction));
        // Committed appends have to come next, and in an order that real time had already implied.
        let expected: Vec<Value> = committed.iter().flat_map(|unread| unread.values()).cloned().collect();
        let order_was_known = committed
            .windows(2)
            .all(|pair| has_real_time && end(&pair[0].transaction) < pair[1].transaction.invoke_index);
        // If an unknown transaction has committed after all, its steps on other lists matter, too.
        let reveals_other_steps = unknown.iter().any(|unread| !unread.is_whole && unread.occur_in(new_elements));
        new_elements.starts_with(&expected) && order_was_known && !reveals_other_steps
    }

    /// Adds transactions that build this list. `reads` are the recent reads of it.
    pub(super) fn restore(self, key: &Key, reads: &[&[Value]], checkpoint: &mut Vec<Operation>) {
        let time = self.last_completed;
        // One transaction for each state that was read: no read must seem to be of an intermediate state.
        let mut lengths: BTreeSet<usize> = reads.iter().map(|read| read.len().min(self.elements.len())).collect();
        lengths.insert(self.elements.len());
        lengths.remove(&0);
        let mut restored_length = 0;
        for length in lengths {
            let append = |value: &Value| MicroOp::Append { key: key.clone(), value: value.clone() };
            let ops: Vec<MicroOp> = self.elements[restored_length..length].iter().map(append).collect();
            push_synthetic(checkpoint, Call::Txn { ops: ops.clone() }, Returned::Txn(ops), time);
            restored_length = length;
        }

        // A read fixes the order of these transactions.
        let request = MicroOp::Read { key: key.clone(), observed: None };
        let response = MicroOp::Read { key: key.clone(), observed: Some(ReadValue::List(self.elements)) };
        push_synthetic(checkpoint, Call::Txn { ops: vec![request] }, Returned::Txn(vec![response]), time);

        for unread in self.unread {
            // The parts of one transaction overlap, so they can't have the same process.
            let process = new_process(checkpoint);
            checkpoint.push(Operation { process, ..unread.transaction });
        }
    }
}
