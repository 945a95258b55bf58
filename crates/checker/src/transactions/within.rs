//! Finds anomalies within one transaction, and lost updates.

use super::facts::{Facts, Status};
use super::findings::{Expected, Finding, Findings};
use super::history::{ElementId, KeyId, KeyKind, ListId, NONE, Step, StepRef, TransactionHistory, TxnId};
use super::versions::Versions;

/// What a transaction knows about a key so far.
#[derive(Clone, Debug, Default)]
struct Known {
    /// Its first read of the key, and whether it wrote the key.
    first_read: Option<usize>,
    has_written: bool,
    last_read: Option<usize>,
    /// What it appended or wrote since then.
    own: Vec<ElementId>,
    appended: Option<ElementId>,
    /// The length of the longest prefix of the spine that it read, and the index of the read.
    version_order_read: (u32, usize),
    /// Other lists that it read, with the index of the read.
    lists_read: Vec<(ListId, usize)>,
}

/// Finds reads that contradict their own transaction, and lost updates.
pub(super) fn find_within(history: &TransactionHistory, facts: &Facts, versions: &Versions, findings: &mut Findings) {
    let mut within = Within {
        history,
        facts,
        versions,
        findings,
        slot_of: vec![(NONE, NONE); history.keys.len()],
        slots: Vec::new(),
        used: 0,
        replaced: Replaced::new(history),
    };
    for id in history.ids().filter(|id| facts.takes_effect(*id)) {
        within.transaction(id);
    }
    within.replaced.report(findings);
}

struct Within<'a> {
    history: &'a TransactionHistory,
    facts: &'a Facts,
    versions: &'a Versions,
    findings: &'a mut Findings,
    /// For each key, the last transaction that used it, and the index of what it knows in `slots`.
    slot_of: Vec<(u32, u32)>,
    slots: Vec<Known>,
    used: usize,
    replaced: Replaced,
}

impl Within<'_> {
    fn transaction(&mut self, id: TxnId) {
        let history = self.history;
        self.used = 0;
        let mut is_consistent = true;
        for (step, what) in history.steps(id).iter().enumerate() {
            let slot = self.slot(id, history.key_of(*what));
            let known = &mut self.slots[slot];
            match *what {
                Step::Append(element) | Step::Write(element) => {
                    if let (false, Some(first)) = (known.has_written, known.first_read) {
                        self.replaced.add(history, self.facts, StepRef { id, step: first });
                    }
                    known.has_written = true;
                    if let Step::Append(_) = what {
                        if self.facts.writer(element) == Some(id)
                            && let Some(step) = earlier_read(history, known, element)
                        {
                            self.findings.add(Finding::FutureRead { read: StepRef { id, step }, element });
                        }
                        if let Some(first) = known.appended.replace(element)
                            && is_append_order_broken(self.facts, self.versions, first, element)
                        {
                            self.findings.add(Finding::AppendedOtherwise { id, first, second: element });
                        }
                    }
                    known.own.push(element);
                }
                Step::ReadNothing(_) | Step::ReadVersionOrder { .. } | Step::ReadList(_) | Step::ReadValue(_) => {
                    if let Step::ReadValue(element) = *what
                        && self.facts.writer(element) == Some(id)
                        && !has_written(history, id, step, element)
                    {
                        self.findings.add(Finding::FutureRead { read: StepRef { id, step }, element });
                    }
                    if is_consistent && let Some(expected) = contradiction(history, id, known, what) {
                        is_consistent = false;
                        self.findings.add(Finding::Internal { read: StepRef { id, step }, expected });
                    }
                    known.first_read.get_or_insert(step);
                    known.last_read = Some(step);
                    known.own.clear();
                    match *what {
                        Step::ReadVersionOrder { length, .. } if length > known.version_order_read.0 => {
                            known.version_order_read = (length, step);
                        }
                        Step::ReadList(list) => known.lists_read.push((list, step)),
                        _ => {}
                    }
                }
                Step::ReadUnknown(_) => {}
            }
        }
    }

    fn slot(&mut self, id: TxnId, key: KeyId) -> usize {
        let slot = &mut self.slot_of[key.index()];
        if slot.0 != id.0 {
            *slot = (id.0, self.used as u32);
            if self.used == self.slots.len() {
                self.slots.push(Known::default());
            }
            let known = &mut self.slots[self.used];
            let mut own = std::mem::take(&mut known.own);
            let mut lists_read = std::mem::take(&mut known.lists_read);
            own.clear();
            lists_read.clear();
            *known = Known { own, lists_read, ..Known::default() };
            self.used += 1;
        }
        slot.1 as usize
    }
}

/// Whether the transaction wrote the value to its register before the micro-operation at this index.
fn has_written(history: &TransactionHistory, id: TxnId, index: usize, value: ElementId) -> bool {
    history.steps(id)[..index].contains(&Step::Write(value))
}

/// Whether a list has the second of two appends of one transaction without the first one before it.
fn is_append_order_broken(facts: &Facts, versions: &Versions, first: ElementId, second: ElementId) -> bool {
    let is_known = |element| facts.writer(element).is_some();
    match (versions.index(first), versions.index(second)) {
        _ if !is_known(first) || !is_known(second) => false,
        (Some(first), Some(second)) => second < first,
        (None, Some(_)) => !facts.is_observed(first),
        (_, None) => false,
    }
}

/// The index of the read that returned the element, if the transaction read it before it appended it.
fn earlier_read(history: &TransactionHistory, known: &Known, element: ElementId) -> Option<usize> {
    let (length, step) = known.version_order_read;
    let index = history.version_index(element);
    if index != NONE && index < length {
        return Some(step);
    }
    let mut lists = known.lists_read.iter();
    lists.find(|(list, _)| history.observed_list(*list).contains(&element)).map(|(_, step)| *step)
}

/// What the read should have returned, if it returned something else.
fn contradiction(history: &TransactionHistory, id: TxnId, known: &Known, read: &Step) -> Option<Expected> {
    let earlier = known.last_read.map(|earlier| (earlier, history.steps(id)[earlier]));
    let held = |read: &Step| match read {
        Step::ReadValue(value) => Some(history.value(*value)),
        Step::ReadNothing(key) if history.keys[key.index()].kind == KeyKind::Register => Some(&history.initial),
        _ => None,
    };
    if let Some(value) = held(read) {
        return match (known.own.last(), earlier) {
            (Some(own), _) => (history.value(*own) != value).then_some(Expected::Written { own: *own }),
            (None, Some((earlier, step))) => {
                (held(&step) != Some(value)).then_some(Expected::After { earlier, own: Vec::new() })
            }
            (None, None) => None,
        };
    }
    let observed = history.observed(read)?;
    let own = &known.own;
    match earlier {
        Some((_, step)) if own.is_empty() && step == *read => None,
        Some((_, step)) => {
            let base = history.observed(&step)?;
            let (begin, end) = observed.split_at(base.len().min(observed.len()));
            (begin != base || end != own.as_slice()).then(|| after(known, own))
        }
        None => (!observed.ends_with(own)).then(|| Expected::EndsWith { own: own.clone() }),
    }
}

fn after(known: &Known, own: &[ElementId]) -> Expected {
    match known.last_read {
        Some(earlier) => Expected::After { earlier, own: own.to_vec() },
        None => Expected::EndsWith { own: own.to_vec() },
    }
}

/// The transactions that read a version and replaced it.
struct Replaced {
    /// The first transaction that replaced the version that ends with this element: a prefix of the spine, or the value
    /// of a register.
    element: Vec<Option<StepRef>>,
    /// The first transaction that replaced this list, which is not a prefix of the spine.
    list: Vec<Option<StepRef>>,
    /// The first transaction that replaced an empty list or the initial value of this key.
    nothing: Vec<Option<StepRef>>,
    /// Further transactions that replaced a version, each with the first one.
    more: Vec<(KeyId, StepRef, TxnId)>,
}

impl Replaced {
    fn new(history: &TransactionHistory) -> Self {
        Self {
            element: vec![None; history.elements.len()],
            list: vec![None; history.lists.len()],
            nothing: vec![None; history.keys.len()],
            more: Vec::new(),
        }
    }

    fn add(&mut self, history: &TransactionHistory, facts: &Facts, read: StepRef) {
        let step = history.steps(read.id)[read.step];
        let key = history.key_of(step);
        let first = match step {
            Step::ReadVersionOrder { key, length } => {
                &mut self.element[history.keys[key.index()].version_order[length as usize - 1].index()]
            }
            // Two transactions that read the same value may have read different writes of it.
            Step::ReadValue(element) if facts.status(element) == Status::Ambiguous => return,
            Step::ReadNothing(key) if facts.is_nothing_written(history, key) => return,
            Step::ReadValue(element) => &mut self.element[element.index()],
            Step::ReadList(list) => &mut self.list[list.index()],
            Step::ReadNothing(key) => &mut self.nothing[key.index()],
            Step::ReadUnknown(_) | Step::Append(_) | Step::Write(_) => return,
        };
        match first {
            Some(first) => self.more.push((key, *first, read.id)),
            None => *first = Some(read),
        }
    }

    fn report(mut self, findings: &mut Findings) {
        self.more.sort_by_key(|(key, first, id)| (first.id, *key, *id));
        for group in self.more.chunk_by(|(key, one, _), (other_key, other, _)| key == other_key && one == other) {
            let (key, read, _) = group[0];
            let mut transactions = vec![read.id];
            transactions.extend(group.iter().map(|(_, _, id)| *id));
            findings.add(Finding::LostUpdate { key, read, transactions });
        }
    }
}
