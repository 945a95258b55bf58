//! Witnesses for models that only have a step function.
//!
//! Such a model does not say which changes an operation can observe, so no change can be left out on that ground. Instead, this
//! takes a legal order of everything before the violation, and leaves out operations as long as the rest leads through the same
//! states. The witness is the rejected operation, and the operations that explain the states in which the model rejects it.

use std::time::{Duration, Instant};

use rashomon_history::{Call, Operation, Returned};

use crate::budget::Budget;
use crate::linearizability::explain::show::describe_entry;
use crate::linearizability::explain::shrink::without_pairs;
use crate::linearizability::prefix::{Cutoff, describe_prefix};
use crate::minimize::needed;
use crate::model::any_state::AnyState;
use crate::operation::{Entry, Partition, Rest};
use crate::recorded::describe::Recorded;
use crate::recorded::{AnyModel, entry};
use crate::report::{Witness, WitnessOperation};
use crate::search::{Found, search};

const MEMORY_BYTES: usize = 256 << 20;
/// After this time, the witness keeps the operations that are left.
const SHRINK_TIME: Duration = Duration::from_secs(3);

/// A prefix of one object's history in which the result of one operation is the only violation.
struct Rejected<'a> {
    model: &'a AnyModel<'a>,
    /// The operations until the completion of the rejected one.
    prefix: Partition<'a, Call, Returned>,
    index: u32,
    /// A legal order if its outcome is unknown. It is the last one, unless others have observed it.
    order: Vec<u32>,
    budget: Budget,
}

/// Replaces the operations and the texts of a witness. Returns `None` and changes nothing if the time runs out.
pub(super) fn explain_rejection(
    model: &AnyModel<'_>,
    operations: &[Operation],
    witness: &mut Witness,
    limit: Duration,
) -> Option<()> {
    let budget = Budget { deadline: Instant::now().checked_add(limit), memory_bytes: MEMORY_BYTES, steps: u64::MAX };
    let object = model.object(&operations[witness.operations.first()?.position].call);
    let entries = (0..operations.len()).filter_map(|position| entry(model, operations, position).ok().flatten());
    let mut entries: Vec<_> = entries.filter(|entry| model.object(entry.call) == object).collect();
    entries.sort_by_key(|entry| entry.invoked);
    let whole = Partition { entries, formatter: &Recorded { operations }, recorded: None, rest: Rest::Nothing };
    let found = Rejected::find(model, &whole, witness.prefix.as_ref().map(|prefix| prefix.stuck), budget)?;
    let budget = Budget { deadline: Some(Instant::now() + SHRINK_TIME.min(limit)), ..budget };
    let rejected = Rejected { budget, ..found };
    let mut kept = rejected.needed_operations();
    let (summary, explanation) = rejected.describe(&kept)?;
    kept.sort_unstable();
    let operation = |index: &u32| {
        let entry = &whole.entries[*index as usize];
        WitnessOperation { position: entry.position, text: describe_entry(&model, &whole, entry) }
    };
    witness.operations = kept.iter().map(operation).collect();
    witness.prefix = Some(describe_prefix(&whole, rejected.index));
    (witness.summary, witness.explanation) = (summary, explanation);
    (witness.is_minimal, witness.is_confirmed) = (!budget.is_late(), false);
    Some(())
}

impl<'a> Rejected<'a> {
    /// `stuck` is the position of the rejected operation in the history, if it is known already.
    fn find(
        model: &'a AnyModel<'a>,
        whole: &'a Partition<'a, Call, Returned>,
        stuck: Option<usize>,
        budget: Budget,
    ) -> Option<Self> {
        let mut completed: Vec<u32> = (0..).zip(whole.iter()).filter(|it| !it.1.is_optional()).map(|it| it.0).collect();
        completed.sort_by_key(|index| (whole.entries[*index as usize].completed, *index));
        let found = |cutoff: Cutoff| search(&model, &cutoff.prefix(whole), &budget).found;
        let is_valid = |index: &u32| matches!(found(Cutoff::after_completion(whole, *index)), Found::Valid(_));
        let known = completed.iter().find(|index| Some(whole.entries[**index as usize].position) == stuck);
        let index = *known.or_else(|| completed.get(completed.partition_point(is_valid)))?;
        let before = Cutoff::before_completion(whole, index);
        let after = Cutoff::after_completion(whole, index);
        let Found::Valid(mut order) = found(before) else { return None };
        let Found::Invalid { .. } = found(after) else { return None };
        if !order.contains(&index) {
            order.push(index);
        }
        Some(Self { model, prefix: after.prefix(whole), index, order, budget })
    }

    fn entry(&self, index: u32) -> &Entry<'a, Call, Returned> {
        &self.prefix.entries[index as usize]
    }

    /// The earliest and the latest state that the rejected operation can find in this order; `None` if the order is not legal.
    fn states(&self, order: &[u32]) -> Option<[AnyState; 2]> {
        let before = &order[..order.iter().position(|index| *index == self.index)?];
        let earlier = before.iter().rposition(|index| self.entry(*index).precedes(self.entry(self.index)));
        let (earlier, concurrent) = before.split_at(earlier.map_or(0, |last| last + 1));
        let step = |state, index: &u32| self.model.step(&state, self.entry(*index).call, self.entry(*index).returned);
        let earliest = earlier.iter().try_fold(self.model.init(), step)?;
        Some([earliest.clone(), concurrent.iter().try_fold(earliest, step)?])
    }

    fn is_invalid(&self, indices: &[u32]) -> Option<bool> {
        let mut indices = indices.to_vec();
        indices.sort_unstable();
        let entries = indices.iter().map(|index| *self.entry(*index)).collect();
        match search(&self.model, &Partition { entries, recorded: None, ..self.prefix }, &self.budget).found {
            Found::Stopped { .. } => None,
            found => Some(matches!(found, Found::Invalid { .. })),
        }
    }

    /// A part of the order from which no operation can be left out.
    fn needed_operations(&self) -> Vec<u32> {
        let states = self.states(&self.order);
        let is_enough = |order: &[u32]| {
            let others = || order.iter().copied().filter(|index| *index != self.index).collect::<Vec<_>>();
            !self.budget.is_late()
                && self.states(order) == states
                && self.is_invalid(order) == Some(true)
                // Operations that observed the rejected one are illegal without it.
                && (order.last() != Some(&self.index) || self.is_invalid(&others()) == Some(false))
        };
        needed(self.without_cycles(&is_enough), is_enough)
    }

    /// Leaves out the oldest operations, and those that undo each other, such as a reservation and its cancellation. Neither of
    /// the two can be left out alone.
    fn without_cycles(&self, is_enough: &impl Fn(&[u32]) -> bool) -> Vec<u32> {
        let mut kept: Vec<u32> = Vec::new();
        let mut states = vec![self.model.init()];
        for (position, index) in self.order.iter().enumerate() {
            let entry = self.entry(*index);
            let next = states.last().and_then(|state| self.model.step(state, entry.call, entry.returned));
            let Some(next) = next.filter(|_| *index != self.index && !self.budget.is_late()) else {
                kept.extend(&self.order[position..]);
                break;
            };
            let cycle =
                states.iter().position(|state| *state == next).filter(|_| entry.precedes(self.entry(self.index)));
            kept.push(*index);
            states.push(next);
            if let Some(start) = cycle {
                kept.truncate(start);
                states.truncate(start + 1);
            }
        }
        if !is_enough(&kept) {
            kept.clone_from(&self.order);
        }
        let suffix = (1..kept.len()).rev().find(|start| is_enough(&kept[*start..])).unwrap_or(0);
        without_pairs(kept.split_off(suffix), is_enough)
    }

    /// The summary and the explanation.
    fn describe(&self, kept: &[u32]) -> Option<(String, String)> {
        let entry = self.entry(self.index);
        let [_, state] = self.states(kept)?;
        let key =
            entry.call.key().filter(|key| !key.as_str().is_empty()).map_or(String::new(), |key| format!("{key}: "));
        let did = self.model.describe(entry.call, entry.returned);
        let summary = match self.model.rejection(&state, entry.call, entry.returned) {
            Some(reason) => format!("{key}{reason}"),
            None => format!("a client {did}; the model does not allow that"),
        };
        let state = self.model.describe_state(&state);
        let others = match kept.len() - 1 {
            0 => "That is its initial state".into(),
            1 => "The other operation that is listed leads to that state".into(),
            others => format!("The {others} other operations that are listed lead to that state"),
        };
        let explanation = format!(
            "There is no legal order once {}. In one legal order of the other operations, the model had the state {state}. \
             {others}; all others that are left out make no difference to it in that order.",
            describe_entry(&self.model, &self.prefix, entry)
        );
        Some((summary, explanation))
    }
}
