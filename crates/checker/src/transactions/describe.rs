//! Descriptions of transactions.

use super::history::{ElementId, KeyId, KeyKind, Step, TransactionHistory, TransactionOutcome, TxnId};
use crate::operation::OperationFormatter;
use crate::report::WitnessOperation;

#[derive(Clone, Copy)]
pub(super) struct Describer<'a> {
    pub(super) history: &'a TransactionHistory,
    /// Provides the names of processes and the times, if the recorded history has more details.
    pub(super) formatter: Option<&'a dyn OperationFormatter>,
}

impl Describer<'_> {
    pub(super) fn operation(&self, id: TxnId) -> WitnessOperation {
        WitnessOperation { position: self.history.transaction(id).position, text: self.text(id) }
    }

    /// Describes a transaction, as in "process 3 read \[1\] from x and appended 2 to x, from 1.204 s to 1.210 s".
    pub(super) fn text(&self, id: TxnId) -> String {
        let outcome = self.history.transaction(id).outcome;
        let steps = self.history.steps(id);
        let mut did = self.process_name(id);
        did += match outcome {
            TransactionOutcome::Committed => " ",
            TransactionOutcome::Aborted => " failed to ",
            TransactionOutcome::Unknown => " tried to ",
        };
        if steps.is_empty() {
            did += if outcome == TransactionOutcome::Committed { "did nothing" } else { "do nothing" };
        }
        const SHOWN_MAX: usize = 16;
        for (index, step) in steps.iter().take(SHOWN_MAX).enumerate() {
            if index > 0 {
                did += if index + 1 == steps.len() { " and " } else { ", " };
            }
            did += &self.step(*step, outcome == TransactionOutcome::Committed);
        }
        if steps.len() > SHOWN_MAX {
            did += &format!(" and {} more", steps.len() - SHOWN_MAX);
        }
        let invoked = self.invoked(id);
        let completed = self.completed(id);
        match outcome {
            TransactionOutcome::Unknown => did + &format!(", from {invoked} on, with no response"),
            TransactionOutcome::Committed | TransactionOutcome::Aborted => {
                did + &format!(", from {invoked} to {completed}")
            }
        }
    }

    fn step(&self, step: Step, has_happened: bool) -> String {
        let key = self.key(self.history.key_of(step));
        match (step, has_happened) {
            (Step::Append(element), true) => format!("appended {} to {key}", self.value(element)),
            (Step::Append(element), false) => format!("append {} to {key}", self.value(element)),
            (Step::Write(element), true) => format!("wrote {} to {key}", self.value(element)),
            (Step::Write(element), false) => format!("write {} to {key}", self.value(element)),
            (Step::ReadUnknown(_), true) => format!("read {key} (result unknown)"),
            (_, true) => format!("read {} from {key}", self.observed(&step)),
            (_, false) => format!("read {key}"),
        }
    }

    /// The result of a read, as in "\[1, 2\]", "3" or "nil".
    pub(super) fn observed(&self, step: &Step) -> String {
        match step {
            Step::ReadNothing(key) if self.history.keys[key.index()].kind == KeyKind::List => "[]".into(),
            Step::ReadNothing(_) => self.history.initial.to_string(),
            Step::ReadValue(element) => self.value(*element),
            Step::ReadVersionOrder { .. } | Step::ReadList(_) => {
                self.list(self.history.observed(step).unwrap_or_default())
            }
            Step::Append(_) | Step::Write(_) | Step::ReadUnknown(_) => "something".into(),
        }
    }

    /// Formats a list. A long list shows only its size, because explanations name the elements that matter.
    pub(super) fn list(&self, elements: &[ElementId]) -> String {
        const SHOWN_MAX: usize = 12;
        if elements.len() > SHOWN_MAX {
            return format!("a list of {} elements", elements.len());
        }
        format!("[{}]", elements.iter().map(|element| self.value(*element)).collect::<Vec<_>>().join(", "))
    }

    pub(super) fn value(&self, element: ElementId) -> String {
        self.history.value(element).to_string()
    }

    pub(super) fn key(&self, key: KeyId) -> String {
        self.history.name(key).to_string()
    }

    pub(super) fn process_name(&self, id: TxnId) -> String {
        let transaction = self.history.transaction(id);
        match self.formatter {
            Some(formatter) => formatter.process_name(transaction.position),
            None => format!("process {}", transaction.process),
        }
    }

    pub(super) fn invoked(&self, id: TxnId) -> String {
        let transaction = self.history.transaction(id);
        match self.formatter {
            Some(formatter) => formatter.invoked(transaction.position),
            None => transaction.invoked.to_string(),
        }
    }

    pub(super) fn completed(&self, id: TxnId) -> String {
        let transaction = self.history.transaction(id);
        match self.formatter {
            Some(formatter) => formatter.completed(transaction.position),
            None => transaction.completed.to_string(),
        }
    }
}
