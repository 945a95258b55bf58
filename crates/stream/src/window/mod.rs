//! Models whose operations involve several keys. All recent operations are checked together.

mod bank;
mod leases;
mod lists;
mod logs;

use rashomon_checker::properties::{AnomalyKind, PropertyUnknownReason, PropertyVerdict};
use rashomon_history::Operation;
use rashomon_report::Verdict;
use rashomon_workloads::ModelReport;

use crate::checkpoint::is_recent;
use crate::findings::verdict;
use crate::limits::{bytes, total_bytes};
use crate::strategy::{Context, GiveUp, Reason, Step, Strategy};
pub(crate) use bank::Bank;
pub(crate) use leases::Leases;
pub(crate) use lists::Lists;
pub(crate) use logs::Logs;

/// What a model keeps of old operations.
pub(crate) trait Checkpoints {
    /// The operations that stand for the forgotten ones which the recent ones depend on.
    fn restore(&mut self, _recent: &mut [Operation], _context: &mut Context) -> Result<Vec<Operation>, GiveUp> {
        Ok(Vec::new())
    }

    /// Removes operations that completed before `horizon` from a valid history. All open and future operations begin after it. With
    /// `is_forced`, also those that unlikely later operations would need: `restore` must notice these.
    fn forget(
        &mut self,
        recent: &mut Vec<Operation>,
        horizon: u64,
        is_forced: bool,
        context: &mut Context,
    ) -> Result<(), GiveUp>;

    /// Whether later operations may show that an anomaly is none.
    fn may_be_excused(&self, _kind: AnomalyKind, _recent: &[Operation]) -> bool {
        false
    }
}

pub(crate) struct Window<C> {
    checkpoints: C,
    operations: Vec<Operation>,
    bytes: usize,
    /// The size after the last attempt to forget.
    kept_bytes: usize,
    is_forced: bool,
    has_forgotten: bool,
}

impl<C: Checkpoints + 'static> Window<C> {
    pub(crate) fn boxed(checkpoints: C) -> Box<dyn Strategy> {
        Box::new(Self {
            checkpoints,
            operations: Vec::new(),
            bytes: 0,
            kept_bytes: 0,
            is_forced: false,
            has_forgotten: false,
        })
    }

    /// Returns whether the operations so far have no anomaly.
    fn check(&mut self, is_end: bool, context: &mut Context) -> Result<bool, GiveUp> {
        let Some(checked) = context.run(&mut self.operations)? else { return Ok(true) };
        let verdict = verdict(&checked);
        if let (ModelReport::Property(report), false) = (&checked.result, is_end) {
            let is_excusable = || {
                report.anomalies.iter().all(|anomaly| self.checkpoints.may_be_excused(anomaly.kind, &self.operations))
            };
            match report.verdict {
                PropertyVerdict::Unknown { reason: PropertyUnknownReason::Undecided { .. } } => return Ok(true),
                PropertyVerdict::Invalid if is_excusable() => return Ok(false),
                _ => {}
            }
        }
        if verdict == Verdict::Invalid {
            // With the final reads, it shows more of the damage.
            context.findings.violation = None;
        }
        if is_end || verdict != Verdict::Unknown {
            context.findings.add(&checked, &self.operations, self.has_forgotten);
        }
        Ok(verdict == Verdict::Valid)
    }
}

impl<C: Checkpoints + 'static> Strategy for Window<C> {
    fn push(&mut self, operation: Operation, _: &mut Context) -> Result<(), GiveUp> {
        self.bytes += bytes(&operation);
        self.operations.push(operation);
        Ok(())
    }

    fn step(&mut self, step: Step<'_>, context: &mut Context) -> Result<bool, GiveUp> {
        let (limits, is_violated) = (context.limits, context.findings.violation.is_some());
        let is_large = self.bytes > self.kept_bytes + self.kept_bytes.max(3 * limits.window_bytes)
            || self.kept_bytes <= limits.exact_bytes && self.bytes > limits.exact_bytes;
        if self.bytes > if is_violated { limits.exact_bytes.saturating_mul(2) } else { limits.max_bytes } {
            return Err(GiveUp::Memory(limits.max_bytes));
        } else if step.reason != Reason::End && (is_violated || step.reason == Reason::Memory && !is_large) {
            return Ok(false);
        }
        self.operations.extend_from_slice(step.open);
        let checkpoint = self.checkpoints.restore(&mut self.operations, context)?;
        self.operations.splice(..0, checkpoint);
        let is_valid = self.check(step.reason == Reason::End, context)?;
        self.operations.retain(|operation| is_recent(operation.invoke_index));
        if is_large && is_valid && step.reason != Reason::End {
            let (before, horizon) = (
                self.operations.len(),
                step.open.iter().map(|open| open.invoke_index).fold(step.window_start, u64::min),
            );
            self.is_forced |= self.bytes > limits.exact_bytes;
            self.checkpoints.forget(&mut self.operations, horizon, self.is_forced, context)?;
            self.has_forgotten |= self.operations.len() < before;
        }
        self.operations.retain(|operation| operation.complete_index.is_some());
        if is_large {
            self.bytes = total_bytes(&self.operations);
            self.kept_bytes = self.bytes;
        }
        Ok(is_valid)
    }
}
