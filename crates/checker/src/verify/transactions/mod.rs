//! Verifies the evidence for a verdict about transactions, from the definitions of the levels.
//!
//! The definitions are those of Biswas and Enea (OOPSLA 2019): there is an order of all transactions that took effect
//! in which every read returns the last write among the transactions that are visible to it. [`visible`] defines which
//! ones are visible.

mod history;
mod order;
mod proof;
mod reads;
mod visible;

use std::time::Duration;

use rashomon_history::{Operation, Value};

use super::claims::with_claims;
use super::verification::{Clock, Verification, Verified, refuted};
use crate::transactions::{Consistency, ReadSource, TransactionCertificate, TransactionReport};
use history::{Status, Step, Transaction, Transactions};

/// Verifies the verdict of [`check_transactions`](crate::transactions::check_transactions) about a recorded history,
/// for at most `limit`.
///
/// Returns `None` if the verdict is unknown, because there is nothing to verify.
pub fn verify_transactions(
    operations: &[Operation],
    initial: &Value,
    report: &TransactionReport,
    limit: Duration,
) -> Option<Verification> {
    let certificate = report.certificate.as_ref()?;
    let clock = Clock::new(limit);
    let verify = || -> Verified {
        let mut history = Transactions::new(operations, initial, &clock)?;
        if certificate.is_valid() != report.verdict.is_valid() {
            return Err(refuted("the evidence is for another verdict"));
        }
        history.verify(certificate, report.consistency, &clock)
    };
    let claims = report.anomalies.iter().flat_map(|anomaly| &anomaly.claims);
    Some(with_claims(verify().into(), claims, operations, &clock))
}

impl Transactions<'_> {
    pub(super) fn verify(
        &mut self,
        certificate: &TransactionCertificate,
        level: Consistency,
        clock: &Clock,
    ) -> Verified {
        match certificate {
            TransactionCertificate::Order(order) => self.verify_order(order, level, clock),
            TransactionCertificate::Reads(positions) => self.verify_reads(positions, level),
            TransactionCertificate::Contradiction(steps) => self.verify_proof(steps, level, clock),
            TransactionCertificate::Assuming { sources, certificate } => {
                for ReadSource { reader, step, writer } in sources {
                    if !self.sources(*reader, *step)?.contains(writer) {
                        return Err(refuted(format!("operation {reader} can't have read from {writer:?}")));
                    }
                    self.assumed.insert((*reader, *step), *writer);
                }
                self.verify(certificate, level, clock)
            }
            TransactionCertificate::Cases { reader, step, cases } => {
                for writer in self.sources(*reader, *step)? {
                    let Some((_, certificate)) = cases.iter().find(|(case, _)| *case == writer) else {
                        return Err(refuted(format!("operation {reader} may have read from {writer:?}")));
                    };
                    self.assumed.insert((*reader, *step), writer);
                    self.verify(certificate, level, clock)?;
                    self.assumed.remove(&(*reader, *step));
                }
                if level.implies(Consistency::ReadCommitted) {
                    Ok(())
                } else {
                    Err(refuted("what a read saw does not matter at this level"))
                }
            }
        }
    }

    /// All transactions whose last write to the register is the value that a read of another transaction returned.
    /// `None` is the initial value.
    fn sources(&self, reader: usize, step: usize) -> Result<Vec<Option<usize>>, Verification> {
        let transaction = self.get(reader)?;
        let Some(Step::Read(key, value)) = transaction.steps.get(step).copied() else {
            return Err(refuted(format!("operation {reader} does not read a register at step {step}")));
        };
        let is_own = transaction.steps[..step].iter().any(|step| step.written().is_some_and(|(own, _)| own == key));
        if is_own || transaction.status != Status::Committed {
            return Err(refuted(format!("operation {reader} read nothing from others at step {step}")));
        }
        let left = |(position, writer): (usize, &Transaction<'_>)| {
            let is_source =
                position != reader && writer.status != Status::Failed && writer.last_written(key) == Some(value);
            is_source.then_some(Some(position))
        };
        let writers = self.all.iter().enumerate().filter_map(left);
        Ok(writers.chain((value == self.initial).then_some(None)).collect())
    }
}
