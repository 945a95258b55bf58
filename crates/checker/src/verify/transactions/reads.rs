//! Reads that are impossible in any order.

use std::collections::HashSet;

use rashomon_history::{Key, Value};

use super::history::{Status, Step, Transaction, Transactions};
use crate::transactions::Consistency;
use crate::verify::verification::{Verified, refuted};

impl<'a> Transactions<'a> {
    /// Verifies that no order is consistent with the reads of these transactions at this level.
    pub(super) fn verify_reads(&self, positions: &[usize], level: Consistency) -> Verified {
        for position in positions {
            self.get(*position)?;
        }
        let readers = || positions.iter().map(|position| (*position, &self.all[*position]));
        let is_wrong = readers().filter(|(_, reader)| reader.status == Status::Committed).any(|(position, reader)| {
            (0..reader.steps.len()).any(|index| self.is_impossible(position, reader, index, level))
        });
        if is_wrong
            || level.implies(Consistency::ReadCommitted) && self.has_other_orders(positions)
            || self.has_lost_update(positions, level)
        {
            return Ok(());
        }
        Err(refuted(format!("the reads of operations {positions:?} are possible")))
    }

    /// Whether the read at this index returned something that is impossible in every order.
    pub(super) fn is_impossible(
        &self,
        position: usize,
        reader: &Transaction<'a>,
        index: usize,
        level: Consistency,
    ) -> bool {
        let (key, observed): (&Key, &[Value]) = match &reader.steps[index] {
            Step::Read(_, value) if *value == self.initial => return self.contradicts_own(reader, index, level),
            Step::Read(key, value) => (key, std::slice::from_ref(*value)),
            Step::ReadList(key, list) => (key, list),
            Step::Write(..) | Step::Append(..) | Step::UnknownRead => return false,
        };
        let mut different = HashSet::new();
        let is_doubled = observed.iter().any(|value| !different.insert(value));
        let is_unwritten = |value: &Value| {
            !self.is_written(key, value)
                && !self.all.iter().any(|one| {
                    one.steps.iter().any(|step| step.written().is_some_and(|written| written == (key, value)))
                })
        };
        if is_doubled || observed.iter().any(is_unwritten) {
            return true;
        }
        if !level.implies(Consistency::ReadCommitted) {
            return false;
        }
        let is_aborted = |value: &Value| !self.is_written(key, value);
        let is_future = |value: &Value| {
            let mut later = reader.steps[index..].iter().filter_map(|step| step.written());
            self.writer(key, value) == Some(position) && later.any(|written| written == (key, value))
        };
        let is_intermediate = |value: &Value| match self.writer(key, value) {
            Some(writer) if writer != position => self.all[writer].last_written(key) != Some(value),
            _ => false,
        };
        observed.iter().any(is_aborted)
            || observed.iter().any(is_future)
            || observed.last().is_some_and(is_intermediate)
            || self.contradicts_own(reader, index, level)
    }

    /// Whether a read contradicts the earlier micro-operations of its own transaction.
    pub(super) fn contradicts_own(&self, reader: &Transaction<'a>, index: usize, level: Consistency) -> bool {
        let Some((key, _)) = reader.steps[index].read(self.initial) else { return false };
        // An empty list may be recorded as nil.
        let held =
            |value: &'a Value| if *value == Value::Nil || value == self.initial { Vec::new() } else { vec![value] };
        let mut known: Option<Vec<&Value>> = None;
        let mut own: Vec<&Value> = Vec::new();
        for step in &reader.steps[..index] {
            match step {
                Step::Read(its_key, value) if *its_key == key => (known, own) = (Some(held(value)), Vec::new()),
                Step::ReadList(its_key, list) if *its_key == key => {
                    (known, own) = (Some(list.iter().collect()), Vec::new())
                }
                Step::Write(its_key, value) if *its_key == key => (known, own) = (Some(held(value)), Vec::new()),
                Step::Append(its_key, value) if *its_key == key => own.push(value),
                _ => {}
            }
        }
        let observed: Vec<&Value> = match &reader.steps[index] {
            Step::Read(_, value) => held(value),
            Step::ReadList(_, list) => list.iter().collect(),
            Step::Write(..) | Step::Append(..) | Step::UnknownRead => return false,
        };
        let is_wrong = match known {
            Some(known) => known.into_iter().chain(own).ne(observed),
            None => !observed.ends_with(&own),
        };
        is_wrong && level.implies(Consistency::ReadAtomic)
    }

    /// Whether the lists that these transactions read or appended to have no common order, or contain elements of
    /// failed transactions.
    fn has_other_orders(&self, positions: &[usize]) -> bool {
        let steps = |position: &usize| self.all[*position].steps.iter();
        let keys = positions.iter().flat_map(steps).filter_map(|step| match step {
            Step::Append(key, _) | Step::ReadList(key, _) => Some(*key),
            Step::Write(..) | Step::Read(..) | Step::UnknownRead => None,
        });
        keys.collect::<HashSet<&Key>>().into_iter().any(|key| {
            let Some(longest) = self.longest.get(key) else { return false };
            let index = |value: &Value| longest.iter().position(|other| other == value).unwrap_or(usize::MAX);
            let is_odd = |position: &usize| {
                let lists = steps(position).filter_map(|step| match step {
                    Step::ReadList(its_key, list) if *its_key == key => Some(list),
                    _ => None,
                });
                let own = steps(position).filter_map(|step| step.written()).filter(|(its_key, _)| *its_key == key);
                let own = own.filter(|(its_key, value)| self.writer(its_key, value) == Some(*position));
                let indices: Vec<usize> = own.map(|(_, value)| index(value)).collect();
                lists.into_iter().any(|list| !longest.starts_with(list)) || !indices.is_sorted()
            };
            longest.iter().any(|value| !self.is_written(key, value)) || positions.iter().any(is_odd)
        })
    }

    /// Whether two of the transactions read the same version of a key, and both replaced it.
    fn has_lost_update(&self, positions: &[usize], level: Consistency) -> bool {
        let is_forbidden =
            [Consistency::CursorStability, Consistency::UpdateAtomic].iter().any(|lost| level.implies(*lost));
        let updates: Vec<_> = positions
            .iter()
            .flat_map(|position| self.external(*position).map(move |read| (*position, read)))
            .filter(|(position, read)| self.all[*position].writes(read.key))
            .collect();
        is_forbidden
            && updates.iter().any(|(one, read)| {
                updates.iter().any(|(other, same)| one != other && (read.key, read.source) == (same.key, same.source))
            })
    }
}
