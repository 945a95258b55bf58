//! Separates the loss of an acknowledged write from the loss of a write that was read, but never acknowledged.
//!
//! Both are violations, but a team may accept the second one as a known finding. So the check is repeated as if no client had
//! read an unacknowledged write. A loss that disappears then gets a signature of its own.

mod dirty_reads;
mod relax;
mod revisions;

use rashomon_checker::Options;
use rashomon_checker::transactions::Consistency;
use rashomon_history::{Operation, Outcome};
use rashomon_verdict::{Anomaly, Failure, Signature, Verdict};
use rashomon_workloads::{Check, Checked, Model, ModelReport, Parameters, RequestedConsistency};

use crate::{CheckResult, signatures};

impl CheckResult {
    /// Renames the losses of unacknowledged writes, and adds the acknowledged losses that they have hidden.
    #[must_use]
    pub fn with_separate_losses(
        mut self,
        check: &Checked,
        parameters: &Parameters,
        operations: &[Operation],
        options: &Options,
    ) -> Self {
        let operations = check.operations.as_deref().unwrap_or(operations);
        if !self.anomalies.iter().any(Anomaly::may_be_loss) || !operations.iter().any(is_unacknowledged_write) {
            return self;
        }
        let relaxed = relax::without_unacknowledged_values(operations);
        // Increments have no identity. No acknowledged one is missing if all reads are within their bounds.
        let model = if check.model == Model::Counter { Model::CounterBounds } else { check.model };
        if model == check.model && relaxed == operations {
            return self;
        }
        let parameters =
            Parameters { consistency: parameters.consistency.filter(|_| model == check.model), ..parameters.clone() };
        let Ok(second_check) = model.check(&parameters, &relaxed, options) else { return self };
        let second = Self::of(&second_check, &relaxed);
        let is_legal = second.checker.verdict == Verdict::Valid || second_check.is_empty();
        if !is_legal && (second.failures.is_empty() || model != check.model) {
            return self;
        }

        let remains = |signature: &Signature| second.failures.iter().any(|failure| failure.signature == *signature);
        // The second check may also choose another witness by chance.
        let is_gone = |anomaly: &Anomaly| is_legal || has_changed_operation(anomaly, operations, &relaxed);
        let unacknowledged =
            signatures::of_anomalies(check, &self, |anomaly| anomaly.may_be_loss() && is_gone(anomaly));
        self.label_as_unacknowledged(|signature| unacknowledged.contains(signature) && !remains(signature));
        // The first proof of such a signature may be about either kind of write.
        self.missing_writes.retain(|(signature, anomaly)| !remains(signature) || !is_gone(anomaly));
        let acknowledged = signatures::of_anomalies(&second_check, &second, Anomaly::may_be_loss);
        self.missing_writes.extend(second.missing_writes.iter().cloned());
        let hidden = crate::hidden_anomalies::failures_with_indexes(second);
        self.failures.extend(hidden.into_iter().filter(|failure| acknowledged.contains(&failure.signature)));
        self.failures = Failure::distinct(self.failures);
        self
    }

    /// Separates the losses in the models whose results can't be traced to single writes. `checked` is the result of `check`.
    #[must_use]
    pub fn with_opaque_losses(
        mut self,
        check: &Check,
        checked: &Checked,
        history: &[Operation],
        options: &Options,
    ) -> Self {
        if self.failures.is_empty() {
            return self;
        }
        match checked.model {
            Model::Etcd => self.failures.extend(revisions::acknowledged_loss(history)),
            Model::Range | Model::RangeTxn | Model::Files | Model::KeyValue | Model::KeyValueWhole | Model::Custom
                if respects_real_time(checked) && dirty_reads::explain_all(check, &self, history, options) =>
            {
                self.label_as_unacknowledged(|_| true);
            }
            _ => {}
        }
        self.failures = Failure::distinct(self.failures);
        self
    }

    fn label_as_unacknowledged(&mut self, is_selected: impl Fn(&Signature) -> bool) {
        let of_failures = self.failures.iter_mut().map(|failure| &mut failure.signature);
        for signature in of_failures.chain(self.missing_writes.iter_mut().map(|(signature, _)| signature)) {
            if is_selected(signature) && !signature.is_unacknowledged() {
                *signature = Signature::new(format!("{}: {signature}", Signature::UNACKNOWLEDGED));
            }
        }
    }
}

/// At weaker levels, only the reads before a loss prove it, even if the write was acknowledged.
fn respects_real_time(checked: &Checked) -> bool {
    let strict = RequestedConsistency::Transactions(Consistency::StrictSerializable);
    matches!(checked.result, ModelReport::Linearizability(_)) || checked.consistency.is_none_or(|level| level == strict)
}

fn is_unacknowledged_write(operation: &Operation) -> bool {
    matches!(operation.outcome, Outcome::Info(_)) && !operation.call.only_reads()
}

fn has_changed_operation(anomaly: &Anomaly, operations: &[Operation], relaxed: &[Operation]) -> bool {
    let is_in_anomaly = |operation: &Operation| anomaly.operations.iter().any(|it| it.index == operation.invoke_index);
    operations.iter().zip(relaxed).any(|(real, relaxed)| is_in_anomaly(real) && real != relaxed)
}
