//! Explains why one transaction must come before another.

use super::describe::Describer;
use super::facts::Facts;
use super::graph::registers::Registers;
use super::graph::timed::Timed;
use super::history::{ElementId, KeyId, KeyKind, Step, TransactionHistory, TxnId};
use super::report::{Cycle, CycleEdge, EdgeKind};
use super::search::FoundCycle;
use super::versions::Versions;

#[derive(Clone, Copy)]
pub(super) struct Explainer<'a> {
    pub(super) history: &'a TransactionHistory,
    pub(super) facts: &'a Facts,
    pub(super) versions: &'a Versions,
    /// `None` if the check stopped before it got this far.
    pub(super) registers: Option<&'a Registers>,
    pub(super) describer: Describer<'a>,
}

/// Two transactions of a cycle, with their names in it.
#[derive(Clone, Copy)]
pub(super) struct Pair<'a> {
    pub(super) from: TxnId,
    pub(super) to: TxnId,
    pub(super) earlier: &'a str,
    pub(super) later: &'a str,
}

impl Explainer<'_> {
    /// Returns the cycle and its explanation: "T1 < T2, because ...; T2 < T1, because ...: a contradiction." For very
    /// long cycles, the explanation has only the beginning and the end, and the cycle itself is not returned.
    pub(super) fn cycle(&self, found: &FoundCycle) -> (Option<Cycle>, String) {
        const MAX_LISTED: usize = 64;
        let length = found.steps.len();
        let is_listed = |from: usize| length <= MAX_LISTED || from < MAX_LISTED / 2 || from + 1 == length;
        let mut edges = Vec::new();
        let mut sentences = Vec::new();
        for (from, (id, kind)) in found.steps.iter().enumerate().filter(|(from, _)| is_listed(*from)) {
            let to = (from + 1) % length;
            let earlier = format!("T{}", from + 1);
            let later = format!("T{}", to + 1);
            let pair = Pair { from: *id, to: found.steps[to].0, earlier: &earlier, later: &later };
            let (kind, key, reason) = self.edge(pair, *kind);
            if to == 0 && length > MAX_LISTED {
                sentences.push(format!("And so on, through {length} transactions"));
            }
            sentences.push(format!("{earlier} < {later}, because {reason}"));
            edges.push(CycleEdge { from, to, kind, key: key.map(|key| self.describer.key(key)), reason });
        }
        let describer = format!("{}: a contradiction.", sentences.join(". "));
        let transactions = || found.steps.iter().map(|(id, _)| self.describer.operation(*id)).collect();
        ((length <= MAX_LISTED).then(|| Cycle { transactions: transactions(), edges }), describer)
    }

    pub(super) fn edge(&self, pair: Pair<'_>, kind: EdgeKind) -> (EdgeKind, Option<KeyId>, String) {
        let Pair { from, to, earlier, later } = pair;
        let about = |found: Option<(KeyId, String)>| found.map(|(key, reason)| (kind, Some(key), reason));
        let found = match kind {
            EdgeKind::Ww => about(self.replaced(pair)),
            EdgeKind::Wr => about(self.read(pair)),
            EdgeKind::Rw => about(self.missed(pair)).or_else(|| self.timed(pair)),
            EdgeKind::Process => Some((
                kind,
                None,
                format!("{} invoked {later} after {earlier} had completed", self.describer.process_name(from)),
            )),
            EdgeKind::Realtime => {
                let completion = self.describer.completed(from);
                let started_at = self.describer.invoked(to);
                Some((
                    kind,
                    None,
                    format!("{earlier} completed at {completion}, before {later} was invoked at {started_at}"),
                ))
            }
        };
        found.unwrap_or_else(|| (kind, None, format!("{later} depends on {earlier}")))
    }

    /// Whether no read returned the value of the element, also not from another append of that value.
    pub(super) fn is_never_read(&self, element: ElementId) -> bool {
        let own = &self.history.elements[element.index()];
        let mut copies =
            (0..).zip(&self.history.elements).filter(|(_, other)| other.key == own.key && other.value == own.value);
        !self.facts.is_observed(element) && !copies.any(|(index, _)| self.facts.is_observed(ElementId(index)))
    }

    fn steps(&self, id: TxnId) -> impl Iterator<Item = &Step> {
        self.history.steps(id).iter()
    }

    /// The later transaction appended after the earlier one.
    fn replaced(&self, pair: Pair<'_>) -> Option<(KeyId, String)> {
        let Pair { from, to, earlier, later } = pair;
        for step in self.steps(to) {
            let Step::Append(element) = *step else { continue };
            let key = self.history.key_of(*step);
            let order = self.versions.order(self.history, key);
            let (last, is_unread) = match self.versions.index(element) {
                Some(0) => continue,
                Some(index) => (order[index - 1], false),
                None => match order.last() {
                    Some(last) => (*last, true),
                    None => continue,
                },
            };
            let Some((writer, before)) = self.versions.writer_until(last, self.facts) else { continue };
            if writer != from || self.facts.effective_writer(element) != Some(to) {
                continue;
            }
            let old = self.describer.value(before);
            let new = self.describer.value(element);
            let name = self.describer.key(key);
            let is_unread = is_unread && self.is_never_read(element);
            let unread = if is_unread { format!("; no read returned {new}") } else { String::new() };
            let reason = format!("{later} appended {new} to {name} after {old}, which {earlier} appended{unread}");
            return Some((key, reason));
        }
        None
    }

    /// The later transaction read what the earlier one wrote.
    fn read(&self, pair: Pair<'_>) -> Option<(KeyId, String)> {
        let Pair { from, to, earlier, later } = pair;
        for step in self.steps(to) {
            let key = self.history.key_of(*step);
            let read_value = self.describer.observed(step);
            let name = self.describer.key(key);
            if let Step::ReadValue(value) = *step {
                if self.facts.effective_writer(value) == Some(from) {
                    return Some((key, format!("{later} read {read_value} from {name}, which {earlier} wrote")));
                }
                continue;
            }
            let Some(last) = self.history.observed(step).and_then(<[ElementId]>::last).copied() else { continue };
            let direct = self.facts.effective_writer(last).map(|writer| (writer, last));
            let Some((writer, element)) = direct.or_else(|| self.versions.writer_until(last, self.facts)) else {
                continue;
            };
            if writer == from {
                let element = self.describer.value(element);
                let reason = format!("{later} read {read_value} from {name}, with {element}, which {earlier} appended");
                return Some((key, reason));
            }
        }
        None
    }

    /// The earlier transaction did not see what the later one wrote.
    fn missed(&self, pair: Pair<'_>) -> Option<(KeyId, String)> {
        self.steps(pair.from).find_map(|step| match self.history.keys[self.history.key_of(*step).index()].kind {
            KeyKind::List => self.missed_in_list(pair, step),
            KeyKind::Register => self.missed_in_register(pair, step),
            KeyKind::Unused => None,
        })
    }

    /// The earlier transaction read or wrote a value that, by real time, comes before the value that the later one
    /// wrote.
    fn timed(&self, pair: Pair<'_>) -> Option<(EdgeKind, Option<KeyId>, String)> {
        let Pair { from, to, earlier, later } = pair;
        let timed = Timed { history: self.history, facts: self.facts, registers: self.registers? };
        for step in self.steps(from) {
            let (kind, did, old) = match *step {
                Step::ReadValue(old) => (EdgeKind::Rw, "read", old),
                Step::Write(old) => (EdgeKind::Ww, "wrote", old),
                _ => continue,
            };
            let key = self.history.key_of(*step);
            for other in self.steps(to) {
                let Step::Write(new) = *other else { continue };
                if self.history.key_of(*other) != key {
                    continue;
                }
                let Some((completion, started_at)) = timed.evidence(old, new) else { continue };
                let is_about = |id: TxnId, value: ElementId| {
                    self.steps(id)
                        .any(|step| matches!(*step, Step::Write(other) | Step::ReadValue(other) if other == value))
                };
                let or_next = |id, value| if is_about(id, value) { "" } else { " or a value that followed it" };
                let or_next_old = or_next(completion, old);
                let or_next_new = or_next(started_at, new);
                let old = self.describer.value(old);
                let new = self.describer.value(new);
                let name = self.describer.key(key);
                let to_or_from = if kind == EdgeKind::Rw { "from" } else { "to" };
                let reason = format!(
                    "{earlier} {did} {old} {to_or_from} {name}, and {later} wrote {new} after that: {} completed its \
                     operation on {old}{or_next_old} at {}, before {} invoked its operation on {new}{or_next_new} at \
                     {}",
                    self.describer.process_name(completion),
                    self.describer.completed(completion),
                    self.describer.process_name(started_at),
                    self.describer.invoked(started_at)
                );
                return Some((kind, Some(key), reason));
            }
        }
        None
    }

    fn missed_in_list(&self, pair: Pair<'_>, step: &Step) -> Option<(KeyId, String)> {
        let Pair { to, earlier, later, .. } = pair;
        let key = self.history.key_of(*step);
        let observed = self.history.observed(step)?;
        let order = self.versions.order(self.history, key);
        let is_missed =
            |element: &ElementId| self.facts.effective_writer(*element) == Some(to) && !observed.contains(element);
        let next = match observed.last() {
            Some(last) => self.versions.index(*last)? + 1,
            None => 0,
        };
        let following = order.get(next).and_then(|next| self.versions.writer_from(*next, self.facts));
        let missed = match following {
            Some((writer, element)) if writer == to => element,
            Some(_) => return None,
            None => self.versions.unread(key).find(is_missed)?,
        };
        let status = if self.is_never_read(missed) { "; no read ever saw it" } else { "" };
        let read_value = self.describer.observed(step);
        let missed = self.describer.value(missed);
        let name = self.describer.key(key);
        Some((
            key,
            format!("{earlier} read {read_value} from {name}, without {missed}, which {later} appended{status}"),
        ))
    }

    fn missed_in_register(&self, pair: Pair<'_>, step: &Step) -> Option<(KeyId, String)> {
        let Pair { to, earlier, later, .. } = pair;
        let key = self.history.key_of(*step);
        let mut first_read = None;
        for other in self.steps(to).filter(|other| self.history.key_of(**other) == key) {
            match (*other, *step) {
                (Step::Write(new), _) if !self.facts.is_final(new) => {}
                (Step::Write(new), Step::ReadNothing(_)) => {
                    let initial = self.describer.observed(step);
                    let new = self.describer.value(new);
                    let name = self.describer.key(key);
                    return Some((key, format!("{earlier} read {initial} from {name}, before {later} wrote {new}")));
                }
                (Step::Write(new), Step::ReadValue(old)) if first_read == Some(old) => {
                    let old = self.describer.value(old);
                    let new = self.describer.value(new);
                    let name = self.describer.key(key);
                    let reason =
                        format!("{earlier} read {old} from {name}, which {later} read as well and replaced by {new}");
                    return Some((key, reason));
                }
                (Step::ReadValue(old), _) => first_read = first_read.or(Some(old)),
                (Step::Write(new), Step::ReadValue(old)) if self.registers?.is_beginning(key, old) => {
                    // The value that was read may follow from that write.
                    if self.registers?.is_beginning(key, new) {
                        return None;
                    }
                    let old = self.describer.value(old);
                    let new = self.describer.value(new);
                    let name = self.describer.key(key);
                    let reason = format!(
                        "{earlier} read {old} from {name}, which follows from {} without the {new} that {later} wrote",
                        self.history.initial
                    );
                    return Some((key, reason));
                }
                _ => {}
            }
        }
        None
    }
}
