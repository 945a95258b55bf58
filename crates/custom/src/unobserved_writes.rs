//! Uses the model to find a write whose loss the final reads would not show.
//!
//! The history alone can't decide whether a result shows all writes of its key, like a sum, or only some, like one page of a list.
//! So the legal order is repeated without one write. If the last state then has less data, and the model still accepts all final
//! reads, a server could have lost that write.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use rashomon_checker::{Linearization, Model, ObjectKey};
use rashomon_history::Operation;

use crate::fields::{IdFields, values_by_field};
use crate::model::{ProgramModel, States};
use crate::unread_writes::unread_writes;

/// Each try repeats the later writes of a key, so only this many writes of each type are tried.
const TRIES_PER_TYPE: usize = 16;

/// What happens without a write.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Omission {
    /// The model rejects a final read.
    Observed,
    /// Data is missing, and the model accepts all final reads.
    Unobserved,
    /// The write stored nothing, or later writes have replaced it or depend on it.
    Inconclusive,
}

/// The operations on one object.
#[derive(Default)]
struct ObjectHistory<'a> {
    /// In a legal order, each with the states before it.
    writes: Vec<(&'a Operation, States)>,
    last_states: States,
    final_reads: Vec<&'a Operation>,
}

/// An acknowledged write that the final reads don't show. `orders` are those of a valid history. The search ends at the deadline.
pub(crate) fn find_unobserved_write<'a>(
    model: &ProgramModel,
    history: &'a [Operation],
    orders: &[Linearization],
    deadline: Option<Instant>,
) -> Option<&'a Operation> {
    if !history.iter().any(|operation| operation.is_final) {
        return None;
    }
    let unread = unread_writes(history);
    let mut writes = [unread.unnamed, unread.maybe_replaced].concat();
    // A guard reports missed writes, with their number.
    if writes.is_empty() || !unread.missed.is_empty() {
        return None;
    }
    writes.sort_by_key(|write| write.invoke_index);
    let mut writes_by_name: BTreeMap<&str, Vec<&Operation>> = BTreeMap::new();
    for write in &writes {
        writes_by_name.entry(write.call.f()).or_default().push(write);
    }
    let id_fields = IdFields::of(&values_by_field(&writes));
    let objects = object_histories(model, history, orders)?;
    for writes in writes_by_name.values() {
        let mut observed_results = BTreeSet::new();
        let mut unobserved = Vec::new();
        for write in sample(writes) {
            if deadline.is_some_and(|deadline| Instant::now() > deadline) || !model.has_spare_memory() {
                break;
            }
            match objects.get(&model.object(&write.call))?.without(model, write) {
                Omission::Observed => {
                    observed_results.insert(id_fields.result_pattern(write));
                }
                Omission::Unobserved => unobserved.push(write),
                Omission::Inconclusive => {}
            }
        }
        // A model may also remember a rejected request, for its retries. No read is meant to show that.
        let is_accepted = |write: &&'a Operation| observed_results.contains(&id_fields.result_pattern(write));
        let is_rejected = |write: &&'a Operation| !observed_results.is_empty() && !is_accepted(write);
        if let Some(write) = unobserved.into_iter().find(|write| !is_rejected(write)) {
            return Some(write);
        }
    }
    None
}

/// The newest write, the oldest one, and others at equal distances. A page has the newest or the oldest objects.
fn sample<'a>(writes: &[&'a Operation]) -> Vec<&'a Operation> {
    let Some((newest, older)) = writes.split_last() else { return Vec::new() };
    let distance = older.len().div_ceil(TRIES_PER_TYPE - 1).max(1);
    std::iter::once(newest).chain(older.iter().step_by(distance)).copied().collect()
}

/// `None` if the model fails.
fn object_histories<'a>(
    model: &ProgramModel,
    history: &'a [Operation],
    orders: &[Linearization],
) -> Option<BTreeMap<ObjectKey<'a>, ObjectHistory<'a>>> {
    let mut objects = BTreeMap::new();
    for operation in orders.iter().flat_map(|object| &object.order).map(|position| &history[*position]) {
        let new_object = || ObjectHistory { last_states: model.init(), ..ObjectHistory::default() };
        let object = objects.entry(model.object(&operation.call)).or_insert_with(new_object);
        if !operation.call.only_reads() {
            object.writes.push((operation, object.last_states.clone()));
        } else if operation.is_final {
            object.final_reads.push(operation);
        }
        object.last_states = step(model, &object.last_states, operation)?;
    }
    Some(objects)
}

impl ObjectHistory<'_> {
    fn without(&self, model: &ProgramModel, omitted: &Operation) -> Omission {
        let mut writes = self.writes.iter().skip_while(|(write, _)| !std::ptr::eq(*write, omitted));
        let Some((_, states)) = writes.next() else { return Omission::Inconclusive };
        let mut states = states.clone();
        for (write, real_states) in writes {
            if states == *real_states {
                return Omission::Inconclusive;
            }
            let Some(next) = step(model, &states, write) else { return Omission::Inconclusive };
            states = next;
        }
        let accepts = |states: &States, read: &Operation| step(model, states, read).is_some();
        // With sequential consistency, a final read may be stale.
        let current_reads = Vec::from_iter(self.final_reads.iter().filter(|read| accepts(&self.last_states, read)));
        if current_reads.iter().any(|read| !accepts(&states, read)) {
            Omission::Observed
        } else if !current_reads.is_empty() && model.count_values(&states) < model.count_values(&self.last_states) {
            Omission::Unobserved
        } else {
            Omission::Inconclusive
        }
    }
}

fn step(model: &ProgramModel, states: &States, operation: &Operation) -> Option<States> {
    model.step(states, &operation.call, operation.outcome.returned())
}
