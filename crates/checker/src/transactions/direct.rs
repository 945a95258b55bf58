//! Anomalies that are found without a graph: each read is checked by itself, and against the writers of its result.

use super::facts::{Facts, Status};
use super::findings::{Finding, Findings};
use super::history::{
    ElementId, KeyId, KeyKind, ListId, NONE, Step, StepRef, TransactionHistory, TransactionOutcome, TxnId,
};
use super::versions::Versions;

/// What is wrong with a list, for every read that returned it.
#[derive(Clone, Copy, Default)]
struct Faults {
    never_written: Option<ElementId>,
    aborted: Option<ElementId>,
    duplicate: Option<ElementId>,
}

/// Finds aborted reads, intermediate reads, values that were never written, duplicate elements, incompatible orders and
/// dirty updates.
pub(super) fn find_direct(history: &TransactionHistory, facts: &Facts, versions: &Versions, findings: &mut Findings) {
    Direct { history, facts, versions, findings }.find();
}

struct Direct<'a> {
    history: &'a TransactionHistory,
    facts: &'a Facts,
    versions: &'a Versions,
    findings: &'a mut Findings,
}

impl Direct<'_> {
    fn find(&mut self) {
        let lists: Vec<Faults> = (0..self.history.lists.len() as u32).map(|list| self.faults(ListId(list))).collect();
        let spines = self.version_order_faults();
        for id in self.history.ids() {
            if self.history.transaction(id).outcome != TransactionOutcome::Committed {
                continue;
            }
            for (step, what) in self.history.steps(id).iter().enumerate() {
                let read = StepRef { id, step };
                match *what {
                    Step::ReadVersionOrder { key, length } => {
                        let (never_written, aborted) = spines[key.index()];
                        let version_order = &self.history.keys[key.index()].version_order;
                        let first = |index: u32| (index < length).then(|| version_order[index as usize]);
                        let never_written = first(never_written);
                        let aborted = first(aborted);
                        self.add(read, Faults { never_written, aborted, duplicate: None });
                        self.intermediate(read, version_order[length as usize - 1]);
                    }
                    Step::ReadList(list) => {
                        self.add(read, lists[list.index()]);
                        if let Some(last) = self.history.observed_list(list).last() {
                            self.intermediate(read, *last);
                        }
                    }
                    Step::ReadValue(element) => {
                        let is = |status| (self.facts.status(element) == status).then_some(element);
                        let never_written = is(Status::NeverWritten);
                        let aborted = is(Status::Aborted);
                        self.add(read, Faults { never_written, aborted, duplicate: None });
                        self.intermediate(read, element);
                    }
                    Step::Append(_) | Step::Write(_) | Step::ReadNothing(_) | Step::ReadUnknown(_) => {}
                }
            }
        }
        self.incompatible_orders();
        self.dirty_updates();
    }

    fn faults(&self, list: ListId) -> Faults {
        let observed = self.history.observed_list(list);
        let first = |status| observed.iter().copied().find(|element| self.facts.status(*element) == status);
        let mut sorted = observed.to_vec();
        sorted.sort_unstable();
        let twice = sorted.windows(2).filter(|pair| pair[0] == pair[1]).map(|pair| pair[0]);
        let duplicate = twice.into_iter().find(|element| self.facts.status(*element) != Status::Ambiguous);
        Faults { never_written: first(Status::NeverWritten), aborted: first(Status::Aborted), duplicate }
    }

    /// For each spine, the index of its first element that was never written, and of its first aborted element.
    fn version_order_faults(&self) -> Vec<(u32, u32)> {
        let index = |key: &[ElementId], status| {
            key.iter().position(|element| self.facts.status(*element) == status).map_or(NONE, |index| index as u32)
        };
        let keys = self.history.keys.iter();
        keys.map(|key| (index(&key.version_order, Status::NeverWritten), index(&key.version_order, Status::Aborted)))
            .collect()
    }

    fn add(&mut self, read: StepRef, faults: Faults) {
        if let Some(element) = faults.never_written {
            self.findings.add(Finding::NeverWritten { read, element });
        }
        if let Some(element) = faults.duplicate {
            self.findings.add(Finding::DuplicateElements { read, element });
        }
        if let Some(element) = faults.aborted
            && let Some(writer) = self.facts.aborted_writer(element)
        {
            let is_in_time = self.history.transaction(writer).invoked <= self.history.transaction(read.id).completed;
            self.findings.add(if is_in_time {
                Finding::AbortedRead { read, element, writer }
            } else {
                Finding::UnwrittenRead { read, element }
            });
        }
    }

    /// Reports a read if the newest element that it returned was not the last one that its writer wrote to the key.
    fn intermediate(&mut self, read: StepRef, element: ElementId) {
        if let Some(writer) = self.facts.writer(element)
            && writer != read.id
            && !self.facts.is_final(element)
        {
            self.findings.add(Finding::IntermediateRead { read, element, writer });
        }
    }

    /// For each key whose reads contradict each other, reports the first read that is not a prefix of the longest one.
    fn incompatible_orders(&mut self) {
        if self.history.lists.is_empty() {
            return;
        }
        let agreed: Vec<u32> = (0..self.history.keys.len() as u32).map(|key| self.agreed(KeyId(key))).collect();
        let mut first: Vec<Option<StepRef>> = vec![None; agreed.len()];
        let mut longest: Vec<Option<StepRef>> = vec![None; agreed.len()];
        for id in self.history.ids() {
            for (step, what) in self.history.steps(id).iter().enumerate() {
                let (Step::ReadVersionOrder { .. } | Step::ReadList(_)) = what else { continue };
                let key = self.history.key_of(*what);
                let Some(observed) = self.history.observed(what) else { continue };
                let whole = self.versions.longest(self.history, key);
                let is_odd = match what {
                    Step::ReadVersionOrder { length, .. } => *length > agreed[key.index()],
                    _ => !whole.starts_with(observed),
                };
                let index = StepRef { id, step };
                if is_odd {
                    first[key.index()].get_or_insert(index);
                } else if observed.len() == whole.len() {
                    longest[key.index()].get_or_insert(index);
                }
            }
        }
        for (number, (read, longest)) in first.into_iter().zip(longest).enumerate() {
            if let (Some(read), Some(longest)) = (read, longest) {
                self.findings.add(Finding::IncompatibleOrder { key: KeyId(number as u32), read, longest });
            }
        }
    }

    /// The length of the common prefix of the spine and the longest read.
    fn agreed(&self, key: KeyId) -> u32 {
        let version_order = &self.history.keys[key.index()].version_order;
        let longest = self.versions.longest(self.history, key);
        version_order.iter().zip(longest).take_while(|(one, other)| one == other).count() as u32
    }

    /// Reports committed appends that follow an aborted one in the order of a list.
    fn dirty_updates(&mut self) {
        for key in (0..self.history.keys.len() as u32).map(KeyId) {
            if self.history.keys[key.index()].kind != KeyKind::List {
                continue;
            }
            let mut aborted: Option<(TxnId, ElementId)> = None;
            for element in self.versions.order(self.history, key) {
                if let Some(writer) = self.facts.aborted_writer(*element) {
                    aborted.get_or_insert((writer, *element));
                } else if let Some(writer) = self.facts.writer(*element)
                    && self.history.transaction(writer).outcome == TransactionOutcome::Committed
                    && let Some(aborted) = aborted.take()
                {
                    self.findings.add(Finding::DirtyUpdate { key, aborted, committed: (writer, *element) });
                }
            }
        }
    }
}
