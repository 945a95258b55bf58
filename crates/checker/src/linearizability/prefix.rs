//! Prefixes of a history: what had happened by some moment.

use rashomon_history::count;

use crate::operation::{Entry, NEVER, Partition};
use crate::report::LegalPrefix;

/// A moment between two events of one object.
#[derive(Clone, Copy)]
pub(crate) struct Cutoff {
    /// Number of operations that were invoked before the moment.
    invoked: usize,
    /// The time and the index of the first completion after the moment. Completions at the same time are ordered by
    /// their indices.
    until: (u64, u32),
}

impl Cutoff {
    /// The moment just before the operation at an index was invoked.
    pub(crate) fn before_invocation<C, R>(partition: &Partition<'_, C, R>, index: u32) -> Self {
        Self { invoked: index as usize, until: (partition.entries[index as usize].invoked, 0) }
    }

    /// The moment just before a time.
    pub(crate) fn before<C, R>(partition: &Partition<'_, C, R>, time: u64) -> Self {
        Self { invoked: partition.entries.partition_point(|entry| entry.invoked < time), until: (time, 0) }
    }

    /// The moment just before the operation at an index completed.
    pub(crate) fn before_completion<C, R>(partition: &Partition<'_, C, R>, index: u32) -> Self {
        let completed = partition.entries[index as usize].completed;
        let invoked = partition.entries.partition_point(|entry| entry.invoked <= completed);
        Self { invoked, until: (completed, index) }
    }

    /// The moment just after the operation at an index completed.
    pub(crate) fn after_completion<C, R>(partition: &Partition<'_, C, R>, index: u32) -> Self {
        let Self { invoked, until: (completed, _) } = Self::before_completion(partition, index);
        Self { invoked, until: (completed, index + 1) }
    }

    /// Whether the operation at an index had completed by then.
    pub(crate) fn has_completed<C, R>(&self, index: u32, entry: &Entry<'_, C, R>) -> bool {
        !entry.is_optional() && (entry.completed, index) < self.until
    }

    /// The operations that were invoked by then. Those that had not completed have an unknown outcome.
    ///
    /// They are linearizable if the whole history is: in a legal order of the whole history, operations that were
    /// invoked later come after all operations that had completed, so they can be left out.
    pub(crate) fn prefix<'p, C, R>(&self, partition: &'p Partition<'_, C, R>) -> Partition<'p, C, R> {
        let known = |(index, entry): (u32, &Entry<'p, C, R>)| {
            let is_known = self.has_completed(index, entry);
            if is_known { *entry } else { Entry { returned: None, completed: NEVER, ..*entry } }
        };
        let entries = (0..).zip(&partition.entries[..self.invoked]).map(known).collect();
        Partition { entries, formatter: partition.formatter, recorded: Some(&partition.entries), rest: partition.rest }
    }

    /// All operations, with what was known by then. Those that were invoked later have an unknown outcome.
    pub(crate) fn known<'p, C, R>(&self, partition: &'p Partition<'_, C, R>) -> Partition<'p, C, R> {
        let mut known = self.prefix(partition);
        let later = partition.entries[self.invoked..].iter();
        known.entries.extend(later.map(|entry| Entry { returned: None, completed: NEVER, ..*entry }));
        known
    }

    /// The number of operations that had completed, and the one that completed last.
    pub(crate) fn completed<C, R>(&self, partition: &Partition<'_, C, R>) -> (usize, Option<u32>) {
        let completed = || {
            let entries = (0..).zip(&partition.entries[..self.invoked]);
            entries.filter(|(index, entry)| self.has_completed(*index, entry))
        };
        let last = completed().max_by_key(|(index, entry)| (entry.completed, *index));
        (completed().count(), last.map(|(index, _)| index))
    }

    /// The operation that completes next.
    pub(crate) fn next_completion<C, R>(&self, partition: &Partition<'_, C, R>) -> Option<u32> {
        let later = (0..)
            .zip(&partition.entries)
            .filter(|(index, entry)| !entry.is_optional() && (entry.completed, *index) >= self.until);
        later.min_by_key(|(index, entry)| (entry.completed, *index)).map(|(index, _)| index)
    }
}

/// Describes the prefix before the completion of the operation at an index.
pub(crate) fn describe_prefix<C, R>(partition: &Partition<'_, C, R>, stuck: u32) -> LegalPrefix {
    let (operations, last) = Cutoff::before_completion(partition, stuck).completed(partition);
    let until = last.map(|index| partition.entries[index as usize].position);
    let text = match operations {
        0 => "The first operation that completed is already a violation.".to_owned(),
        1 => "The only operation that completed before is linearizable.".into(),
        _ => format!("The {} operations that completed before are linearizable.", count(operations as u64)),
    };
    let stuck = partition.entries[stuck as usize].position;
    LegalPrefix { operations, until, stuck, text }
}
