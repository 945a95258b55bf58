//! Sets in transactions. Adds of different elements commute, so each element becomes a register of its own: an add
//! writes the register of its element, and a read of the set reads the registers of all elements.

use std::collections::{BTreeMap, BTreeSet};

use crate::error::brief;
use crate::key::Names;
use crate::read::ReadError;
use crate::read::form::Form;
use crate::read::jepsen_calls::named;
use crate::{Call, Key, MicroOp, Operation, Outcome, ReadValue, Returned, Value};

/// The keys that the steps in a value show to be sets: `[:r key #{1}]`, `[:add key 1]`.
pub(crate) fn keys_of_steps(value: &Form<'_>, names: &mut Names) -> Vec<Key> {
    let key = |step: &Form<'_>| match step.list()? {
        [f, key, value] if f.name() == Some("add") || matches!(value.untagged(), Form::Set(_)) => {
            Some(named(key, names))
        }
        _ => None,
    };
    value.list().unwrap_or_default().iter().filter_map(key).collect()
}

/// The steps of a transaction, with their results if they are known.
fn steps(operation: &Operation) -> &[MicroOp] {
    match (&operation.call, &operation.outcome) {
        (_, Outcome::Ok(Returned::Txn(ops))) | (Call::Txn { ops }, _) => ops,
        _ => &[],
    }
}

/// Keys that are written like registers, but are only read as lists: each write inserts a row.
fn keys_with_rows(operations: &[Operation]) -> BTreeSet<Key> {
    let all = || operations.iter().flat_map(steps);
    let is_list = |step: &&MicroOp| matches!(step, MicroOp::Read { observed: Some(ReadValue::List(_)), .. });
    if all().find(is_list).is_none() {
        return BTreeSet::new();
    }
    let mut keys: BTreeSet<&Key> =
        all().filter(|step| matches!(step, MicroOp::Write { .. })).map(MicroOp::key).collect();
    for step in all() {
        if let MicroOp::Append { key, .. }
        | MicroOp::Read { key, observed: Some(ReadValue::Value(Value::Int(_) | Value::Text(_))) } = step
        {
            keys.remove(key);
        }
    }
    all().filter(is_list).map(MicroOp::key).filter(|key| keys.contains(key)).cloned().collect()
}

/// For each set, the register of each element that was added or read.
struct Sets(BTreeMap<Key, BTreeMap<Value, Key>>);

/// Replaces the steps on sets. `keys` are known to be sets. Returns a note for the user.
pub(crate) fn split(
    operations: &mut [Operation],
    mut keys: BTreeSet<Key>,
    memory_bytes: Option<usize>,
) -> Result<Option<String>, ReadError> {
    keys.append(&mut keys_with_rows(operations));
    if keys.is_empty() {
        return Ok(None);
    }
    for operation in
        operations.iter_mut().filter(|operation| operation.call.key().is_some_and(|key| keys.contains(key)))
    {
        into_transaction(operation);
    }
    let mut sets = Sets(keys.into_iter().map(|key| (key, BTreeMap::new())).collect());
    for step in operations.iter().flat_map(steps) {
        sets.add_elements(step).map_err(|reason| ReadError::File { reason })?;
    }
    let reads =
        operations.iter().flat_map(steps).filter(|step| matches!(step, MicroOp::Read { observed: Some(_), .. }));
    let registers: usize = reads.filter_map(|read| sets.0.get(read.key())).map(BTreeMap::len).sum();
    if let Some(budget) = memory_bytes.filter(|budget| registers.saturating_mul(2 * size_of::<MicroOp>()) > *budget) {
        return Err(ReadError::MemoryBudget(budget));
    }
    for operation in operations.iter_mut().filter(|operation| matches!(operation.call, Call::Txn { .. })) {
        let split: Vec<MicroOp> = steps(operation).iter().flat_map(|step| sets.split(step)).collect();
        let without_result = |step: &MicroOp| match step {
            MicroOp::Read { key, .. } => MicroOp::Read { key: key.clone(), observed: None },
            step => step.clone(),
        };
        operation.call = Call::Txn { ops: split.iter().map(without_result).collect() };
        if let Outcome::Ok(Returned::Txn(ops)) = &mut operation.outcome {
            *ops = split;
        }
    }
    Ok(Some(
        "transactions were read as adds to sets: s[1] is the element 1 of the set s, and nil if it is absent".into(),
    ))
}

/// A single add or read of a set is a transaction of one step.
fn into_transaction(operation: &mut Operation) {
    let step = match (&operation.call, &operation.outcome) {
        (Call::Add { key, value } | Call::Append { key, value } | Call::Write { key, value }, outcome) if !matches!(outcome, Outcome::Ok(returned) if *returned != Returned::Done) => {
            MicroOp::Write { key: key.clone(), value: value.clone() }
        }
        (Call::Read { key }, Outcome::Ok(Returned::List(values))) => {
            MicroOp::Read { key: key.clone(), observed: Some(ReadValue::List(values.clone())) }
        }
        (Call::Read { key }, Outcome::Ok(Returned::Value(value))) => {
            MicroOp::Read { key: key.clone(), observed: Some(ReadValue::Value(value.clone())) }
        }
        _ => return,
    };
    if let Outcome::Ok(returned) = &mut operation.outcome {
        *returned = Returned::Txn(vec![step.clone()]);
    }
    operation.call = Call::Txn { ops: vec![step] };
}

impl Sets {
    fn add_elements(&mut self, step: &MicroOp) -> Result<(), String> {
        let Some(registers) = self.0.get_mut(step.key()) else { return Ok(()) };
        let wrong = || format!("`{}` does not fit a set; write elements that are not nil, each once", brief(step));
        let elements = match step {
            MicroOp::Write { value, .. } | MicroOp::Append { value, .. } => std::slice::from_ref(value),
            MicroOp::Read { observed: Some(ReadValue::List(values)), .. } => values,
            MicroOp::Read { observed: None | Some(ReadValue::Value(Value::Nil)), .. } => &[],
            MicroOp::Read { .. } | MicroOp::ReadRange { .. } => return Err(wrong()),
        };
        if elements.contains(&Value::Nil) || elements.iter().collect::<BTreeSet<_>>().len() < elements.len() {
            return Err(wrong());
        }
        for element in elements {
            registers.entry(element.clone()).or_insert_with(|| format!("{}[{element}]", step.key()).into());
        }
        Ok(())
    }

    fn split(&self, step: &MicroOp) -> Vec<MicroOp> {
        let Some(registers) = self.0.get(step.key()) else { return vec![step.clone()] };
        let present: BTreeSet<&Value> = match step {
            MicroOp::Write { value, .. } | MicroOp::Append { value, .. } => {
                return vec![MicroOp::Write { key: registers[value].clone(), value: value.clone() }];
            }
            MicroOp::Read { observed: None, .. } | MicroOp::ReadRange { .. } => return Vec::new(),
            MicroOp::Read { observed: Some(ReadValue::List(values)), .. } => values.iter().collect(),
            MicroOp::Read { observed: Some(ReadValue::Value(_)), .. } => BTreeSet::new(),
        };
        let read = |(element, key): (&Value, &Key)| {
            let value = if present.contains(element) { element.clone() } else { Value::Nil };
            MicroOp::Read { key: key.clone(), observed: Some(ReadValue::Value(value)) }
        };
        registers.iter().map(read).collect()
    }
}
