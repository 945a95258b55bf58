//! Dependencies through lists.

use super::{Edges, Kinds};
use crate::budget::{Stopped, Watch};
use crate::transactions::facts::Facts;
use crate::transactions::history::{ElementId, KeyId, KeyKind, Step, TransactionHistory, TransactionOutcome, TxnId};
use crate::transactions::versions::Versions;

/// Adds the `ww`, `wr` and `rw` edges of all lists.
///
/// The longest read shows the order of the appends. Elements that were never read come after all of these, in an
/// unknown order.
pub(crate) fn add_lists(
    history: &TransactionHistory,
    facts: &Facts,
    versions: &Versions,
    edges: &mut Edges,
    watch: &mut Watch,
) -> Result<(), Stopped> {
    let mut lists = Lists { history, facts, versions, edges, newest: Vec::new() };
    lists.add_reads(watch)?;
    lists.add_appends(watch)
}

struct Lists<'a> {
    history: &'a TransactionHistory,
    facts: &'a Facts,
    versions: &'a Versions,
    edges: &'a mut Edges,
    /// The transactions that read the newest version of a list that has unread elements.
    newest: Vec<(KeyId, TxnId)>,
}

impl Lists<'_> {
    fn add_reads(&mut self, watch: &mut Watch) -> Result<(), Stopped> {
        for id in self.history.ids() {
            if self.history.transaction(id).outcome != TransactionOutcome::Committed {
                continue;
            }
            for step in self.history.steps(id) {
                watch.tick()?;
                match *step {
                    Step::ReadNothing(key) => self.add_overwriters(id, key, None),
                    Step::ReadVersionOrder { key, length } => {
                        let last = self.history.keys[key.index()].version_order[length as usize - 1];
                        self.add_read(id, key, step, last);
                    }
                    Step::ReadList(list) => {
                        let key = self.history.lists[list.index()].key;
                        if let Some(last) = self.history.observed_list(list).last() {
                            self.add_read(id, key, step, *last);
                        }
                    }
                    Step::Append(_) | Step::Write(_) | Step::ReadValue(_) | Step::ReadUnknown(_) => {}
                }
            }
        }
        Ok(())
    }

    fn add_read(&mut self, id: TxnId, key: KeyId, step: &Step, last: ElementId) {
        let writer = match self.facts.effective_writer(last) {
            Some(writer) => Some(writer),
            None => self.versions.writer_until(last, self.facts).map(|(writer, _)| writer),
        };
        if let Some(writer) = writer
            && writer != id
        {
            self.edges.add(writer.0, id.0, Kinds::WR);
        }
        // A read that does not fit the version order does not show what it missed.
        let fits = match step {
            Step::ReadVersionOrder { .. } if !self.versions.is_replaced(key) => true,
            _ => self
                .history
                .observed(step)
                .is_some_and(|observed| self.versions.order(self.history, key).starts_with(observed)),
        };
        if fits {
            self.add_overwriters(id, key, Some(last));
        }
    }

    /// Adds an edge from a read of the version that ends with `last` to the transaction that appended next.
    fn add_overwriters(&mut self, id: TxnId, key: KeyId, last: Option<ElementId>) {
        let order = self.versions.order(self.history, key);
        let next = last.map_or(0, |last| self.versions.index(last).map_or(order.len(), |index| index + 1));
        let writer = order.get(next).and_then(|next| self.versions.writer_from(*next, self.facts));
        match writer {
            Some((writer, _)) if writer != id => self.edges.add(id.0, writer.0, Kinds::RW),
            Some(_) => {}
            None => {
                if self.versions.has_unread(key) {
                    self.newest.push((key, id));
                }
            }
        }
    }

    fn add_appends(&mut self, watch: &mut Watch) -> Result<(), Stopped> {
        self.newest.sort_unstable();
        self.newest.dedup();
        let newest = std::mem::take(&mut self.newest);
        for key in (0..self.history.keys.len() as u32).map(KeyId) {
            if self.history.keys[key.index()].kind != KeyKind::List {
                continue;
            }
            let mut last: Option<TxnId> = None;
            for element in self.versions.order(self.history, key) {
                watch.tick()?;
                let Some(writer) = self.facts.effective_writer(*element) else { continue };
                if let Some(last) = last
                    && last != writer
                {
                    self.edges.add(last.0, writer.0, Kinds::WW);
                }
                last = Some(writer);
            }
            let unread = self.versions.unread_writers(key, self.facts);
            if unread.is_empty() {
                continue;
            }
            for writer in unread.iter().filter(|writer| last.is_some_and(|last| last != **writer)) {
                if let Some(last) = last {
                    self.edges.add(last.0, writer.0, Kinds::WW);
                }
            }
            let begin = newest.partition_point(|(other, _)| *other < key);
            let readers = newest[begin..].iter().take_while(|(other, _)| *other == key);
            let readers: Vec<TxnId> = readers.map(|(_, reader)| *reader).collect();
            self.edges.add_all(&readers, &unread, Kinds::RW);
        }
        Ok(())
    }
}
