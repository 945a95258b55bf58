//! Verifies the evidence for a verdict independently of the checkers.
//!
//! Every `valid` verdict has an order of the operations, and every `invalid` one has a few operations that contradict
//! each other. This module checks both against the definition of linearizability or sequential consistency. It uses the
//! [`Model`] and the types of histories, but nothing else from the checkers, so it does not share their bugs.
//!
//! - `order`: an order contains every acknowledged operation once, respects real time, and every step is legal.
//! - `contradiction`: no order of the operations of a witness is legal, whatever the rest of the history did.
//! - `claims`: what an explanation states about the whole history is true, such as "5 was never written".
//!
//! Sequential consistency differs in two ways: each process has its own time, and all objects are in one order.
//!
//! Properties have no evidence. `properties` checks them again, by their definitions.

mod claims;
mod contradiction;
mod narrow;
mod orders;
mod properties;
mod transactions;
mod verification;

pub use crate::recorded::Separable;
pub use properties::verify_property;
pub use transactions::verify_transactions;
pub use verification::Verification;

use std::collections::HashSet;
use std::time::Duration;

use ::rashomon_history as recorded;
use rashomon_history::Outcome;

use crate::model::Model;
use crate::model::any_state::{AnyState, WithAnyState};
use crate::operation::{Entry, Operation};
use crate::recorded::{AnyModel, HistoryModel};
use crate::report::Verdict;
use claims::with_claims;
use narrow::Precedes;
use verification::{Clock, History};

/// Verifies the verdict of [`Checker::check`](crate::Checker::check) about a history, for at most `limit`.
///
/// Returns `None` if the verdict is [`Verdict::Unknown`], because there is nothing to verify.
pub fn verify<M: Model>(
    model: &M,
    history: &[Operation<M::Call, M::Return>],
    verdict: &Verdict,
    limit: Duration,
) -> Option<Verification> {
    let entry = |position: usize| history.get(position).map(|operation| Entry::new(position, operation));
    let model: &dyn Model<Call = M::Call, Return = M::Return, State = AnyState> = &WithAnyState(model);
    let positions = history.len();
    let clock = Clock::new(limit);
    History { model: &model, positions, entry: &entry, process: None, part: &|_, _, _| None, clock }.verify(verdict)
}

/// Verifies the verdict of [`check_history`](crate::models::check_history) about a recorded history, for at most
/// `limit`.
///
/// Returns `None` if the verdict is [`Verdict::Unknown`], because there is nothing to verify.
pub fn verify_history<M: HistoryModel>(
    model: &M,
    operations: &[recorded::Operation],
    verdict: &Verdict,
    limit: Duration,
) -> Option<Verification> {
    verify_recorded(&WithAnyState(model), operations, None, verdict, limit)
}

/// Verifies the verdict of [`check_sequential`](crate::sequential::check_sequential) about a recorded history, for at most
/// `limit`.
///
/// Returns `None` if the verdict is [`Verdict::Unknown`], because there is nothing to verify.
pub fn verify_sequential<M: HistoryModel>(
    model: &M,
    operations: &[recorded::Operation],
    verdict: &Verdict,
    limit: Duration,
) -> Option<Verification> {
    verify_recorded(&WithAnyState(model), operations, Some(&|position| operations[position].process.0), verdict, limit)
}

fn verify_recorded(
    model: &AnyModel<'_>,
    operations: &[recorded::Operation],
    process: Option<&dyn Fn(usize) -> u64>,
    verdict: &Verdict,
    limit: Duration,
) -> Option<Verification> {
    let entry = |position: usize| {
        let operation = operations.get(position)?;
        let call = &operation.call;
        let invoked = operation.invoke_index;
        let returned = match &operation.outcome {
            Outcome::Ok(returned) => Some(returned),
            Outcome::Info(_) => None,
            Outcome::Fail(_) => return None,
        };
        let completed = match (returned, process) {
            (None, _) => u64::MAX,
            (Some(_), None) => operation.complete_index.unwrap_or(u64::MAX),
            // The next operation of the process comes later in any case.
            (Some(_), Some(_)) => invoked,
        };
        Some(Entry { position, call, returned, invoked, completed })
    };
    let part = |own: &[Entry<'_, _, _>], kept: &HashSet<usize>, precedes: &Precedes<'_, _, _>| {
        model.separable().part(own, kept, precedes)
    };
    let positions = operations.len();
    let clock = Clock::new(limit);
    let history = History { model: &model, positions, entry: &entry, process, part: &part, clock };
    let claims = verdict.witness().into_iter().flat_map(|witness| &witness.claims);
    Some(with_claims(history.verify(verdict)?, claims, operations, &history.clock))
}

impl<M: Model> History<'_, '_, M> {
    fn verify(&self, verdict: &Verdict) -> Option<Verification> {
        match verdict {
            Verdict::Valid { order } => Some(self.verify_order(order).into()),
            Verdict::Invalid(witness) => Some(self.verify_contradiction(witness).into()),
            Verdict::Unknown { .. } => None,
        }
    }

    /// Times are only compared between operations of the same timeline.
    fn timeline(&self, position: usize) -> u64 {
        self.process.map_or(0, |process| process(position))
    }
}
