//! Histories in the words of a model.

use rashomon_history::{Call, Operation, Outcome, Returned};

use super::Model;

impl Model {
    /// The operations as the model knows them; `None` if they are so already.
    ///
    /// To a set a write inserts a row, and in a bank a list holds the balances of the accounts 0, 1, ... Objects without
    /// versions pass over those that the system reported.
    pub(super) fn translate(self, operations: &[Operation]) -> Option<Vec<Operation>> {
        let inserts = matches!(self, Self::Set | Self::SetFull);
        let has_versions = match self {
            Self::Register
            | Self::KeyValue
            | Self::KeyValueWhole
            | Self::Set
            | Self::Counter
            | Self::Queue
            | Self::Bag
            | Self::ListAppend => false,
            // They read versions, or pass over them by themselves.
            _ => true,
        };
        let is_foreign = |operation: &Operation| {
            inserts && matches!(operation.call, Call::Write { .. })
                || !has_versions && matches!(operation.outcome, Outcome::Ok(Returned::Versioned { .. }))
                || self == Self::Bank && matches!(operation.outcome, Outcome::Ok(Returned::List(_)))
        };
        let translate = |operation: &Operation| {
            let mut operation = operation.clone();
            if let (true, Call::Write { key, value }) = (inserts, &operation.call) {
                operation.call = Call::Add { key: key.clone(), value: value.clone() };
            }
            if let (false, Outcome::Ok(Returned::Versioned { returned, .. })) = (has_versions, &operation.outcome) {
                operation.outcome = Outcome::Ok(returned.as_ref().clone());
            }
            if let (Self::Bank, Outcome::Ok(Returned::List(balances))) = (self, &operation.outcome) {
                let accounts = balances.iter().enumerate();
                let balances = accounts.map(|(account, balance)| (account.to_string().into(), balance.clone()));
                operation.outcome = Outcome::Ok(Returned::Map(balances.collect()));
            }
            operation
        };
        operations.iter().any(is_foreign).then(|| operations.iter().map(translate).collect())
    }
}
