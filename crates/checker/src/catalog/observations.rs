//! Whether a history shows anything about the state of the system.

use rashomon_history::{Call, MicroOp, Operation, Outcome, Returned};

use super::Model;
use super::check::{Checked, ModelReport};

impl Checked {
    /// Whether an operation observed the state of the system. Otherwise a system that loses every write is valid, too.
    #[must_use]
    pub fn has_observations(&self, operations: &[Operation]) -> bool {
        let uses_numbers = !matches!(self.result, ModelReport::Transactions(_))
            && matches!(
                self.model,
                Model::VersionedRegister | Model::Monotonic | Model::MonotonicValues | Model::Fencing
            );
        let observes = |operation: &Operation| match (&operation.call, &operation.outcome) {
            (_, Outcome::Fail(_) | Outcome::Info(_)) => false,
            // Its success shows that the lock was free.
            (Call::Acquire { .. }, Outcome::Ok(_)) => true,
            (_, Outcome::Ok(returned)) => is_observation(returned, uses_numbers),
        };
        self.operations.as_deref().unwrap_or(operations).iter().any(observes)
    }
}

/// `uses_numbers` is whether the check compares the versions, offsets and tokens that writes return.
fn is_observation(returned: &Returned, uses_numbers: bool) -> bool {
    match returned {
        Returned::Done => false,
        Returned::Versioned { returned, .. } => uses_numbers || is_observation(returned, false),
        Returned::Offset(_) | Returned::Token(_) => uses_numbers,
        Returned::Txn(steps) => steps.iter().any(|step| {
            matches!(step, MicroOp::Read { observed: Some(_), .. } | MicroOp::ReadRange { observed: Some(_), .. })
        }),
        _ => true,
    }
}
