//! Elements of sets, lists and queues that were lost.

use std::borrow::Cow;
use std::time::Instant;

use rashomon_history::{Call, Key, Operation, Outcome, Returned, Value};
use rustc_hash::{FxHashMap, FxHashSet};

use crate::models::missing::{Ends, Finding, age, short};
use crate::options::Options;
use crate::properties::Property;
use crate::recorded::access::{self, plain, times};
use crate::report::{ChangeStatus, Claim, Damage, Kind, Missing};

/// The number of acknowledged elements of sets or lists that are lost. Elements that a client tried to remove don't
/// count.
pub(crate) fn lost_elements(operations: &[Operation], options: &Options) -> Option<Damage> {
    let ends = Ends::of(operations);
    if operations.iter().filter_map(|operation| operation.call.key()).any(|key| ends.is_incomplete(key)) {
        return None;
    }
    let removed: FxHashSet<_> = operations
        .iter()
        .filter(|operation| !matches!(operation.outcome, Outcome::Fail(_)))
        .filter_map(|operation| match &operation.call {
            Call::Remove { key, value } => Some((key, value)),
            _ => None,
        })
        .collect();
    let is_left = |operation: &&Operation| match &operation.call {
        Call::Add { key, value } | Call::Contains { key, value } => !removed.contains(&(key, value)),
        Call::Remove { .. } => false,
        _ => true,
    };
    let left = if removed.is_empty() && !operations.iter().any(is_redundant_add) {
        Cow::Borrowed(operations)
    } else {
        Cow::Owned(operations.iter().filter(is_left).map(redundant_add_as_contains).collect())
    };
    lost(&Property::SetFull { linearizable: true }, &left, options)
}

/// Whether an add returned `false`. It has not added its element, but found it.
fn is_redundant_add(operation: &Operation) -> bool {
    matches!((&operation.call, operation.outcome.returned()), (Call::Add { .. }, Some(Returned::Flag(false))))
}

fn redundant_add_as_contains(operation: &Operation) -> Operation {
    match &operation.call {
        Call::Add { key, value } if is_redundant_add(operation) => Operation {
            call: Call::Contains { key: key.clone(), value: value.clone() },
            outcome: Outcome::Ok(Returned::Flag(true)),
            ..operation.clone()
        },
        _ => operation.clone(),
    }
}

/// The result of a successful read of a set or a list.
fn read_elements(operation: &Operation) -> Option<(&Key, &[Value])> {
    match (&operation.call, plain(access::returned(operation)?)) {
        (Call::Read { key }, Returned::List(elements)) => Some((key, elements)),
        (Call::Read { key }, Returned::Value(Value::Nil)) => Some((key, &[])),
        _ => None,
    }
}

/// Counts the reads of sets and lists that lack an element whose addition had been acknowledged before their invocation.
pub(crate) fn incomplete_reads(operations: &[Operation], options: &Options) -> Option<Damage> {
    let deadline = options.time_budget.map(|budget| Instant::now() + budget);
    let mut added: FxHashMap<&Key, FxHashMap<&Value, u64>> = FxHashMap::default();
    for operation in operations.iter().filter(|operation| !matches!(operation.outcome, Outcome::Fail(_))) {
        match &operation.call {
            Call::Remove { .. } => return None,
            Call::Add { key, value } | Call::Append { key, value } if !is_redundant_add(operation) => {
                let completed = added.entry(key).or_default().entry(value).or_insert(u64::MAX);
                *completed = times(operation).completed.min(*completed);
            }
            _ => {}
        }
    }
    let mut completions: FxHashMap<&Key, Vec<u64>> = FxHashMap::default();
    for (key, elements) in &added {
        let mut sorted: Vec<u64> = elements.values().copied().collect();
        sorted.sort_unstable();
        completions.insert(key, sorted);
    }
    let mut incomplete = 0;
    let mut reads = 0;
    for read in operations {
        let Some((key, elements)) = read_elements(read) else { continue };
        if deadline.is_some_and(|deadline| Instant::now() > deadline) {
            return None;
        }
        reads += 1;
        let Some(added) = added.get(key) else { continue };
        let invoked = times(read).invoked;
        let is_known = |element: &&Value| added.get(*element).is_some_and(|completed| *completed < invoked);
        let returned: FxHashSet<&Value> = elements.iter().filter(is_known).collect();
        incomplete += u64::from(returned.len() < completions[key].partition_point(|completed| *completed < invoked));
    }
    (incomplete > 0).then_some(Damage::IncompleteReads { incomplete, reads })
}

/// The number of acknowledged elements of queues that are lost: never taken, although their queue was found empty
/// later.
pub(crate) fn lost_in_queues(operations: &[Operation], options: &Options) -> Option<Damage> {
    lost(&Property::TotalQueue { exactly_once: false }, operations, options)
}

fn lost(property: &Property, operations: &[Operation], options: &Options) -> Option<Damage> {
    let damage = property.check(operations, options).ok()?.damage;
    damage.filter(|damage| matches!(damage, Damage::LostElements { .. }))
}

/// An element, the operation of the witness that proves that it was there, and the later read without it.
struct Gap<'a> {
    element: &'a Value,
    proof: usize,
    read: usize,
}

pub(crate) fn find_missing_element(
    operations: &[Operation],
    witness: &[usize],
    deadline: Option<Instant>,
) -> Option<Finding> {
    let gap = witness.iter().find_map(|read| gap(operations, witness, *read))?;
    let Gap { element, proof, read } = gap;
    let key = operations[read].call.key()?;
    let mut last_observed = proof;
    let mut is_in_final_read = false;
    let mut misses = Vec::new();
    for (position, operation) in
        operations.iter().enumerate().filter(|(_, operation)| operation.call.key() == Some(key))
    {
        if position.is_multiple_of(64) && deadline.is_some_and(|deadline| Instant::now() > deadline) {
            return None;
        }
        match (&operation.call, contains(operation, element)) {
            // The element may have been removed.
            (Call::Remove { value, .. }, _) if value == element => return None,
            (Call::Write { .. } | Call::Cas { .. } | Call::Delete { .. }, _) => return None,
            // A text does not show which appends it consists of.
            (Call::Read { .. }, None) if operation.outcome.returned().is_some() => return None,
            (_, Some(true)) => {
                is_in_final_read |= operation.is_final;
                if times(operation).completed > times(&operations[last_observed]).completed {
                    last_observed = position;
                }
            }
            (_, Some(false)) => misses.push(position),
            (_, None) => {}
        }
    }
    let last = times(&operations[last_observed]).completed;
    // One node may never catch up. The element is not lost as long as another one has it.
    let may_exist = is_in_final_read || Ends::of(operations).is_incomplete(key);
    let lost = misses.into_iter().find(|miss| times(&operations[*miss]).invoked > last).filter(|_| !may_exist);
    let name = short(element);
    let verb = verb(operations, element, key);
    Some(match lost {
        Some(missed) => {
            let known = if verb.is_empty() { "had been read" } else { "was acknowledged" };
            let evidence = if is_put(&operations[last_observed], element) {
                "no later read returned it".into()
            } else {
                format!("no read returned it after {}", operations[last_observed].completed.unwrap_or_default())
            };
            // A read that returns nil has found no element, not the element nil.
            let claim = (*element != Value::Nil).then(|| Claim::Lost {
                key: key.clone(),
                value: element.clone(),
                since: Some(last_observed),
            });
            Finding {
                kind: Kind::LostWrite,
                summary: format!("element {name} of {key} {known}, but lost: {evidence}"),
                claim,
                missing: Some(Missing { status: ChangeStatus::Lost, observed: last_observed, missed }),
            }
        }
        None => {
            let known = if is_put(&operations[proof], element) { verb } else { "read" };
            let is_elsewhere = is_in_final_read || last >= times(&operations[read]).invoked;
            let status = if is_elsewhere { ChangeStatus::Behind } else { ChangeStatus::Unknown };
            let age = age(operations, proof, read);
            Finding {
                kind: Kind::StaleRead,
                summary: format!("a client read {key} without {name}, which had been {known} {age} earlier"),
                missing: Some(Missing { status, observed: proof, missed: read }),
                claim: None,
            }
        }
    })
}

/// The first element of the witness that must be in the result of a read, but is not.
fn gap<'a>(operations: &'a [Operation], witness: &[usize], read: usize) -> Option<Gap<'a>> {
    let is_before = |position: &&usize| times(&operations[**position]).completed < times(&operations[read]).invoked;
    let element = |position: &usize| match &operations[*position].call {
        Call::Add { value, .. } | Call::Append { value, .. } => Some(value),
        _ => None,
    };
    witness.iter().filter_map(element).find_map(|element| {
        if contains(&operations[read], element)? {
            return None;
        }
        let proves = |position: &&usize| {
            let operation = &operations[**position];
            contains(operation, element) == Some(true) || is_put(operation, element)
        };
        let proof = witness.iter().filter(is_before).find(proves)?;
        Some(Gap { element, proof: *proof, read })
    })
}

/// Whether the operation certainly added the element.
fn is_put(operation: &Operation, element: &Value) -> bool {
    let is_it = matches!(&operation.call, Call::Add { value, .. } | Call::Append { value, .. } if value == element);
    is_it && matches!(operation.outcome, Outcome::Ok(_)) && !is_redundant_add(operation)
}

/// Whether the result contains the element; `None` if the result does not show it.
fn contains(operation: &Operation, element: &Value) -> Option<bool> {
    match (&operation.call, plain(access::returned(operation)?)) {
        (Call::Read { .. }, Returned::List(values)) => Some(values.contains(element)),
        (Call::Read { .. }, Returned::Value(Value::Nil)) => Some(false),
        (Call::Contains { value, .. }, Returned::Flag(found)) if value == element => Some(*found),
        (Call::Add { value, .. }, Returned::Flag(false)) if value == element => Some(true),
        _ => None,
    }
}

/// `added` or `appended`; empty if the addition was not acknowledged.
fn verb(operations: &[Operation], element: &Value, key: &rashomon_history::Key) -> &'static str {
    let put = operations.iter().find(|operation| operation.call.key() == Some(key) && is_put(operation, element));
    match put.map(|put| &put.call) {
        Some(Call::Append { .. }) => "appended",
        Some(_) => "added",
        None => "",
    }
}
