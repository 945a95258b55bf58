//! A model can't apply a create whose id the server chose but never returned. This finds the violations that don't depend on that.

use std::collections::{BTreeMap, BTreeSet};

use rashomon_history::{Operation, Returned};
use serde_json::Value as Json;

use crate::fields::{identifiers, is_argument, result_of};
use crate::model_mistakes::Violation;
use crate::program::ProgramError;
use crate::steps::{Steps, TextId};

/// Invented ids start here. They fit into 32 bits.
const FIRST_INVENTED_ID: u32 = 1_987_000_000;

impl Violation<'_> {
    /// Whether the rejected read shows no object that the model lacks, and is also rejected if the unknown calls of `f` get ids.
    pub(crate) fn is_loss_of_created_object(&self, steps: &mut Steps, f: &str) -> Result<bool, ProgramError> {
        let has_succeeded = |operation: &&Operation| operation.outcome.returned().is_some();
        let shown = self.witness.operations.iter().map(|it| &self.history[it.position]);
        let rejected = shown.filter(has_succeeded).max_by_key(|it| it.complete_index);
        let Some(read) = rejected.filter(|it| it.call.only_reads()) else { return Ok(false) };
        let creates = Vec::from_iter(self.history.iter().filter(has_succeeded).filter(|it| it.call.f() == f));
        let [first, .., last] = creates[..] else { return Ok(false) };

        let mut state = steps.initial[0];
        if !returns_new_ids(&creates, self.history) || !accepts(steps, state, read)? {
            return Ok(false);
        }
        for write in self.writes.iter().copied().filter(has_succeeded) {
            let step = steps.step(state, &write.call, write.outcome.returned())?;
            let [next] = step.states[..] else { return Ok(false) };
            state = next;
        }
        let skipped = self.writes.iter().filter(|write| write.call.f() == f && !has_succeeded(write));
        for (id, create) in (FIRST_INVENTED_ID..).zip(skipped) {
            let result = with_id(result_of(last), &result_of(first), id);
            let step = steps.step(state, &create.call, Some(&Returned::from_json(result)))?;
            let [next] = step.states[..] else { return Ok(false) };
            if !steps.text(next).contains(&id.to_string()) || accepts(steps, next, read)? {
                return Ok(false);
            }
            state = next;
        }
        Ok(true)
    }
}

/// Whether most of these writes have returned an id that no other type of write had before. A write that takes a job from a queue never does.
fn returns_new_ids(writes: &[&Operation], history: &[Operation]) -> bool {
    let f = writes[0].call.f();
    let others = history.iter().filter(|it| it.call.f() != f && !it.call.only_reads());
    let mut first_uses = BTreeMap::new();
    for other in others {
        for (_, id) in identifiers(other) {
            first_uses.entry(id).or_insert(other.invoke_index);
        }
    }
    let mut new_ids = BTreeSet::new();
    for write in writes {
        for (field, id) in identifiers(write) {
            if !is_argument(&field) && first_uses.get(&id).is_none_or(|index| Some(*index) > write.complete_index) {
                new_ids.insert(id);
            }
        }
    }
    new_ids.len() * 2 > writes.len()
}

fn accepts(steps: &mut Steps, state: TextId, operation: &Operation) -> Result<bool, ProgramError> {
    Ok(!steps.step(state, &operation.call, operation.outcome.returned())?.states.is_empty())
}

/// The result with this id for each number or text that differs from the other result.
fn with_id(result: Json, other: &Json, id: u32) -> Json {
    match result {
        same if same == *other => same,
        Json::Number(_) => id.into(),
        Json::String(_) => id.to_string().into(),
        Json::Object(mut fields) => {
            for (name, field) in &mut fields {
                *field = with_id(field.take(), &other[name], id);
            }
            fields.into()
        }
        Json::Null | Json::Bool(_) | Json::Array(_) => result,
    }
}
