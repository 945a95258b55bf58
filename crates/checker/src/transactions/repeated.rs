//! Values that several transactions wrote to the same register: decides which of these writes a read returned.
//!
//! Each possible source is a case: a copy of the history in which that write has an element of its own. The history
//! satisfies a level if it does so in at least one case. Reads are resolved one by one, and only as long as those
//! resolved so far allow an order.

use std::cmp::Reverse;
use std::time::Instant;

use rustc_hash::FxHashMap;

use super::certificate::{ReadSource, TransactionCertificate};
use super::check::{TransactionOptions, check_once};
use super::consistency::Consistency;
use super::describe::Describer;
use super::facts::{Facts, Status};
use super::history::{ElementId, Identity, KeyKind, Step, StepRef, TransactionHistory, TransactionOutcome, TxnId};
use super::kind::AnomalyKind;
use super::report::{AnomalyCount, TransactionAnomaly, TransactionReport};
use crate::operation::OperationFormatter;
use crate::report::{UnknownReason, Verdict};

/// The maximum number of histories to check.
const CHECKS_MAX: usize = 1_000;

/// The maximum number of micro-operations in all these histories together.
const STEPS_MAX: usize = 20_000_000;

/// Returns a value that was read, if the verdict depends on which of several transactions wrote it.
pub(super) fn open_value(history: &TransactionHistory, facts: &Facts, level: Consistency) -> Option<ElementId> {
    let value = facts.ambiguous?;
    if history.keys[history.elements[value.index()].key.index()].kind == KeyKind::List {
        return Some(value);
    }
    let read = *open_reads(history, facts).first()?;
    level.implies(Consistency::ReadCommitted).then(|| history.register_element(read))?
}

/// Reads of registers whose value was written by several transactions. Reads after a write of the same transaction to
/// the register do not count.
fn open_reads(history: &TransactionHistory, facts: &Facts) -> Vec<StepRef> {
    let mut open = Vec::new();
    for id in history.ids().filter(|id| history.transaction(*id).outcome == TransactionOutcome::Committed) {
        let steps = history.steps(id);
        for (step, what) in steps.iter().enumerate() {
            let is_open = match *what {
                Step::ReadValue(value) => facts.status(value) == Status::Ambiguous,
                Step::ReadNothing(key) => facts.is_nothing_written(history, key),
                _ => false,
            };
            let is_own = |other: &Step| !other.is_read() && history.key_of(*other) == history.key_of(*what);
            if is_open && !steps[..step].iter().any(is_own) {
                open.push(StepRef { id, step });
            }
        }
    }
    open
}

/// Decides a history if the verdict in `report` is unknown because of repeated values.
pub(super) fn settle(
    history: &TransactionHistory,
    report: TransactionReport,
    options: &TransactionOptions,
    formatter: Option<&dyn OperationFormatter>,
) -> TransactionReport {
    let started = Instant::now();
    let mut writers: FxHashMap<ElementId, Vec<TxnId>> = FxHashMap::default();
    for id in history.ids().filter(|id| history.transaction(*id).outcome != TransactionOutcome::Aborted) {
        let steps = history.steps(id);
        for (index, step) in steps.iter().enumerate() {
            let is_same_key = |other: &Step| !other.is_read() && history.key_of(*other) == history.key_of(*step);
            if let Step::Write(value) = step
                && !steps[index + 1..].iter().any(is_same_key)
            {
                writers.entry(*value).or_default().push(id);
            }
        }
    }
    let deadline = options.time_budget.and_then(|budget| started.checked_add(budget));
    let mut cases = Cases { options, formatter, writers, deadline, checks: 0, steps: 0 };
    let mut statistics = report.statistics;
    let settled = match cases.decide(history, report.clone()) {
        // The anomalies of one possible case are not certain, and rule out no level.
        Some(TransactionReport { verdict: verdict @ Verdict::Valid { .. }, certificate, .. }) => {
            TransactionReport { verdict, certificate, ..report }
        }
        settled => settled.unwrap_or(report),
    };
    statistics.check_seconds += started.elapsed().as_secs_f64();
    TransactionReport { statistics, ..settled }
}

struct Cases<'a> {
    options: &'a TransactionOptions,
    formatter: Option<&'a dyn OperationFormatter>,
    /// For each value, the transactions that wrote it to its register last.
    writers: FxHashMap<ElementId, Vec<TxnId>>,
    deadline: Option<Instant>,
    checks: usize,
    steps: usize,
}

impl Cases<'_> {
    /// Returns a report with the verdict `valid` or `invalid`, if one is found within the limits.
    fn decide(&mut self, history: &TransactionHistory, report: TransactionReport) -> Option<TransactionReport> {
        match &report.verdict {
            Verdict::Valid { .. } | Verdict::Invalid(()) => return Some(report),
            Verdict::Unknown { reason: UnknownReason::ValueNotUnique { .. }, .. } => {}
            Verdict::Unknown { .. } => return None,
        }
        let open = open_reads(history, &Facts::new(history));
        let read = *open.first()?;
        if open.len() > 1
            && let Some(valid) = self.guess(history, &open)
        {
            return Some(valid);
        }
        let mut refuted = Vec::new();
        for writer in self.sources(history, read) {
            let mut case = history.clone();
            let source = case.settle(read, writer);
            let checked = self.check(&case)?;
            let decided = self.decide(&case, checked)?;
            if decided.verdict.is_valid() {
                return Some(assuming(vec![source], decided));
            }
            refuted.push((source, decided));
        }
        Some(self.refuted(history, read, report, refuted))
    }

    /// Checks the history with the likeliest source of each open read, and returns the report if it is valid.
    fn guess(&mut self, history: &TransactionHistory, open: &[StepRef]) -> Option<TransactionReport> {
        let mut guess = history.clone();
        let settle = |read: &StepRef| Some(guess.settle(*read, *self.sources(history, *read).first()?));
        let sources = open.iter().map(settle).collect::<Option<Vec<ReadSource>>>()?;
        let report = self.check(&guess)?;
        report.verdict.is_valid().then(|| assuming(sources, report))
    }

    fn check(&mut self, history: &TransactionHistory) -> Option<TransactionReport> {
        let time_budget = match self.deadline {
            Some(deadline) => Some(deadline.checked_duration_since(Instant::now())?),
            None => None,
        };
        self.checks += 1;
        self.steps += history.all_steps();
        let is_short = self.checks <= CHECKS_MAX && self.steps <= STEPS_MAX;
        is_short.then(|| check_once(history, &TransactionOptions { time_budget, ..*self.options }, self.formatter))
    }

    /// The transactions whose write the read may have returned, the likeliest first; `None` for the initial value.
    fn sources(&self, history: &TransactionHistory, read: StepRef) -> Vec<Option<TxnId>> {
        let Some(value) = history.register_element(read) else { return Vec::new() };
        let is_initial = *history.value(value) == history.initial;
        let writers = self.writers.get(&value).into_iter().flatten().filter(|writer| **writer != read.id);
        let mut sources: Vec<Option<TxnId>> = writers.copied().map(Some).chain(is_initial.then_some(None)).collect();
        let completed = history.transaction(read.id).completed;
        sources.sort_by_key(|source| {
            let invoked = source.map_or(0, |writer| history.transaction(writer).invoked);
            (invoked > completed, Reverse(invoked), source.is_none())
        });
        sources
    }

    /// Returns the report for a history that is invalid whatever the source of the read is.
    fn refuted(
        &self,
        history: &TransactionHistory,
        read: StepRef,
        report: TransactionReport,
        cases: Vec<(ReadSource, TransactionReport)>,
    ) -> TransactionReport {
        let describer = Describer { history, formatter: self.formatter };
        let step = &history.steps(read.id)[read.step];
        let key = describer.key(history.key_of(*step));
        let reader = describer.process_name(read.id);
        let value = describer.observed(step);
        let mut explanation = format!("{reader} read {value} from {key}. ");
        let mut operations = vec![describer.operation(read.id)];
        let mut cycle = None;
        let example = cases.first().and_then(|(source, case)| {
            let anomaly = case.anomalies.iter().find(|anomaly| anomaly.is_forbidden)?;
            let writer = history.ids().find(|id| Some(history.transaction(*id).position) == source.writer);
            Some((writer.map_or_else(|| "the initial value".into(), |writer| describer.text(writer)), anomaly))
        });
        match example {
            None => {
                explanation += "No other transaction that wrote this value committed it as its last write to that key."
            }
            Some((writer, anomaly)) => {
                explanation +=
                    "The value is not unique, but each possible source of the read leads to a contradiction. ";
                explanation += &format!("If the source is {writer}: {}", anomaly.explanation);
                cycle.clone_from(&anomaly.cycle);
                operations.extend(anomaly.operations.iter().cloned());
                operations.sort_by_key(|operation| operation.position);
                operations.dedup_by_key(|operation| operation.position);
            }
        }
        let kind = AnomalyKind::NoOrder;
        let anomaly = TransactionAnomaly {
            phantom: None,
            kind,
            is_forbidden: true,
            key: Some(key),
            operations,
            explanation,
            claims: Vec::new(),
            cycle,
        };
        let (ruled_out, also_ruled_out) = Consistency::ruled_out(&[], &[self.options.consistency]);
        let certificates = cases.into_iter().filter_map(|(source, case)| Some((source.writer, case.certificate?)));
        TransactionReport {
            verdict: Verdict::INVALID,
            anomalies: std::iter::once(anomaly).chain(report.anomalies).collect(),
            counts: std::iter::once(AnomalyCount { kind, count: 1 }).chain(report.counts).collect(),
            ruled_out,
            also_ruled_out,
            certificate: Some(TransactionCertificate::Cases {
                reader: history.transaction(read.id).position,
                step: read.step,
                cases: certificates.collect(),
            }),
            ..report
        }
    }
}

fn assuming(sources: Vec<ReadSource>, report: TransactionReport) -> TransactionReport {
    let certificate = report
        .certificate
        .map(|certificate| TransactionCertificate::Assuming { sources, certificate: Box::new(certificate) });
    TransactionReport { certificate, ..report }
}

impl TransactionHistory {
    /// The element for the value that a read of a register returned, if a transaction tried to write this value.
    fn register_element(&self, read: StepRef) -> Option<ElementId> {
        match self.steps(read.id)[read.step] {
            Step::ReadValue(value) => Some(value),
            Step::ReadNothing(key) => self.initial_written(key),
            _ => None,
        }
    }

    /// Makes a read return the last value that one transaction wrote to the register, or the initial value for `None`.
    fn settle(&mut self, read: StepRef, writer: Option<TxnId>) -> ReadSource {
        let position = |id: TxnId| self.transaction(id).position;
        let source = ReadSource { reader: position(read.id), step: read.step, writer: writer.map(position) };
        let key = self.key_of(self.steps(read.id)[read.step]);
        let Some(open) = self.register_element(read) else { return source };
        if std::mem::replace(&mut self.elements[open.index()].identity, Identity::Open) == Identity::Value
            && *self.value(open) == self.initial
        {
            // From now on, `ReadNothing` means only reads of the initial value that was never overwritten.
            let nothing = self.steps.iter_mut().filter(|step| **step == Step::ReadNothing(key));
            nothing.for_each(|step| *step = Step::ReadValue(open));
        }
        let observed = match writer {
            None => Step::ReadNothing(key),
            Some(writer) => Step::ReadValue(self.own_element(writer, open)),
        };
        let step = self.index_of(read);
        self.steps[step] = observed;
        source
    }

    /// The element for the last write of this transaction, and no other, to the register.
    fn own_element(&mut self, writer: TxnId, open: ElementId) -> ElementId {
        let key = self.elements[open.index()].key;
        let writes = |step: &Step| !step.is_read() && self.key_of(*step) == key;
        let Some(step) = self.steps(writer).iter().rposition(writes) else { return open };
        match self.steps(writer)[step] {
            Step::Write(own) if own != open => own,
            _ => {
                let own = ElementId(self.elements.len() as u32);
                self.elements.push(self.elements[open.index()].with_identity(Identity::OneWrite));
                let step = self.index_of(StepRef { id: writer, step });
                self.steps[step] = Step::Write(own);
                own
            }
        }
    }
}
