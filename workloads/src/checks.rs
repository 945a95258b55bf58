//! The checks of each workload.

mod final_lists;

use rashomon_checker::Options;
use rashomon_checker::properties::{COPY, DECISIONS};
use rashomon_checker::transactions::Consistency;
use rashomon_history::{Call, Operation};

use crate::locks::SEMAPHORE_PERMITS;
use crate::transactions::BANK_TOTAL;
use crate::{AskedConsistency, Checked, Model, ModelError, Parameters, Workload};

impl Workload {
    /// The models for the histories of this workload, depending on the guarantees of the system. The most important comes first.
    #[must_use]
    pub fn models(self, guarantees: &Parameters) -> Vec<Model> {
        let level = match guarantees.consistency {
            Some(AskedConsistency::Transactions(level)) => level,
            Some(AskedConsistency::Linearizable | AskedConsistency::Sequential) | None => Consistency::default(),
        };
        let with_snapshots = |model| level.implies(Consistency::SnapshotIsolation).then_some(model);
        let fencing = guarantees.is_fenced.then_some(Model::Fencing);
        let commit = guarantees.reports_decisions.then_some(Model::Commit);
        let mut models = match self {
            Self::Register | Self::Delete => vec![Model::Register],
            Self::Append => vec![Model::ListAppend],
            Self::Set => vec![Model::Set],
            Self::Counter => vec![Model::Counter],
            Self::Queue => vec![Model::Queue, Model::TotalQueue],
            Self::Lock | Self::FencedLock => present([Some(Model::LeaseLock), fencing, None]),
            Self::Semaphore => vec![Model::LeaseLock],
            Self::LockSet => present([Some(Model::LeaseLock), fencing, Some(Model::SetFull)]),
            Self::Bank => present([with_snapshots(Model::Bank), commit, None]),
            // Without real time, a lost append looks like one that comes after all reads.
            Self::AppendTxn | Self::Commit => vec![commit.unwrap_or(Model::SetFull), Model::ListAppend],
            Self::RwTxn | Self::WriteSkew => present([commit, Some(Model::RwRegister), None]),
            Self::LongFork => present([commit, Some(Model::RwRegister), with_snapshots(Model::LongFork)]),
            Self::Watch => vec![Model::Log],
        };
        models.extend(guarantees.tells_copies.then_some(Model::Copies));
        models
    }

    /// Checks a history against all guarantees of the system.
    ///
    /// # Errors
    /// [`ModelError`] if an operation doesn't belong to the workload.
    pub fn check(
        self,
        guarantees: &Parameters,
        operations: &[Operation],
        options: &Options,
    ) -> Result<Vec<Checked>, ModelError> {
        let check = |model| {
            if model != Model::SetFull || !Self::TRANSACTIONS.contains(&self) {
                return Some(self.check_one(model, guarantees, operations, options));
            }
            let appends = final_lists::as_appends_and_reads(operations)?;
            let checked = self.check_one(model, guarantees, &appends, options);
            Some(checked.map(|checked| Checked { operations: checked.operations.or(Some(appends)), ..checked }))
        };
        self.models(guarantees).into_iter().filter_map(check).collect()
    }

    /// Whether histories of this workload can be checked against this level.
    #[must_use]
    pub fn supports(self, level: AskedConsistency) -> bool {
        let is_of_transactions = Self::TRANSACTIONS.contains(&self);
        match level {
            AskedConsistency::Linearizable => !is_of_transactions,
            AskedConsistency::Sequential => !Self::LOCKS.contains(&self) && self != Self::Watch,
            AskedConsistency::Transactions(_) => is_of_transactions || self == Self::Append,
        }
    }

    fn check_one(
        self,
        model: Model,
        guarantees: &Parameters,
        operations: &[Operation],
        options: &Options,
    ) -> Result<Checked, ModelError> {
        let parameters = self.parameters(model, guarantees);
        if operations.iter().all(|operation| is_about(model, &operation.call)) {
            return model.check(&parameters, operations, options);
        }
        let of_model: Vec<Operation> =
            operations.iter().filter(|operation| is_about(model, &operation.call)).cloned().collect();
        let checked = model.check(&parameters, &of_model, options)?;
        Ok(Checked { operations: checked.operations.or(Some(of_model)), ..checked })
    }

    /// The parameters for one model, with the values that the workload determines.
    fn parameters(self, model: Model, guarantees: &Parameters) -> Parameters {
        let levels = matches!(
            model,
            Model::ListAppend | Model::RwRegister | Model::Register | Model::Set | Model::Counter | Model::Queue
        );
        Parameters {
            consistency: guarantees.consistency.filter(|_| levels),
            exactly_once: self == Self::Queue || guarantees.exactly_once,
            permits: if self == Self::Semaphore { SEMAPHORE_PERMITS } else { 1 },
            total: (self == Self::Bank).then_some(BANK_TOTAL).or(guarantees.total),
            ..guarantees.clone()
        }
    }
}

fn present(models: [Option<Model>; 3]) -> Vec<Model> {
    models.into_iter().flatten().collect()
}

/// Whether a model checks this call. A workload may have calls for several models.
fn is_about(model: Model, call: &Call) -> bool {
    let reads = |name: &str| matches!(call, Call::Read { key } if key.as_str() == name);
    match model {
        Model::Copies => reads(COPY),
        _ if reads(COPY) => false,
        // These reads only wait until a node is up to date.
        Model::Log => !matches!(call, Call::Read { .. }),
        Model::SetFull => {
            matches!(call, Call::Add { .. } | Call::Append { .. } | Call::Read { .. } | Call::Contains { .. })
        }
        // Values that are drained at the end have no order.
        Model::Queue => !matches!(call, Call::Drain { .. }),
        Model::ListAppend | Model::RwRegister | Model::LongFork | Model::Bank => !reads(DECISIONS),
        _ => true,
    }
}

#[cfg(test)]
mod tests;
