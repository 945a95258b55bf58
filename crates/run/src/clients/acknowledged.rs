//! The changes that were acknowledged during a run. They show whether a replica has caught up.

use std::collections::{BTreeSet, HashMap, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};

use rashomon_history::{Call, Key, MicroOp, Outcome, ReadValue, Returned, Value};

/// By key: the acknowledged changes that every later read must contain. Only the newest keys are kept.
#[derive(Default)]
pub(crate) struct Acknowledged(Mutex<Keys>);

#[derive(Default)]
struct Keys {
    changes: HashMap<Key, Changes>,
    oldest_first: VecDeque<Key>,
}

impl Keys {
    fn of(&mut self, key: &Key) -> &mut Changes {
        if self.oldest_first.len() > Acknowledged::MAX_KEYS
            && let Some(oldest) = self.oldest_first.pop_front()
        {
            self.changes.remove(&oldest);
        }
        self.changes.entry(key.clone()).or_insert_with(|| {
            self.oldest_first.push_back(key.clone());
            Changes::default()
        })
    }
}

#[derive(Default)]
struct Changes {
    elements: Vec<Value>,
    sum: i64,
}

impl Acknowledged {
    /// A replica that has the changes of this many newest keys has caught up.
    pub(crate) const MAX_KEYS: usize = 2000;

    pub(crate) fn record(&self, call: &Call, outcome: &Outcome) {
        let add = |key: &Key, value: &Value| self.keys().of(key).elements.push(value.clone());
        match (call, outcome) {
            (Call::Add { key, value } | Call::Append { key, value }, Outcome::Ok(_)) => add(key, value),
            (Call::Increment { key, by }, Outcome::Ok(_)) => self.keys().of(key).sum += by,
            (Call::Txn { ops }, Outcome::Ok(_)) => {
                for op in ops {
                    if let MicroOp::Append { key, value } = op {
                        add(key, value);
                    }
                }
            }
            _ => {}
        }
    }

    /// Whether the result of a read contains all acknowledged changes.
    pub(crate) fn are_in(&self, read: &Call, result: &Returned) -> bool {
        match (read.key(), result) {
            (Some(key), Returned::List(list)) => self.are_in_object(key, list, &Value::Nil),
            (Some(key), Returned::Value(value)) => self.are_in_object(key, &[], value),
            (_, Returned::Txn(ops)) => ops.iter().all(|op| match op {
                MicroOp::Read { key, observed: Some(ReadValue::List(list)) } => {
                    self.are_in_object(key, list, &Value::Nil)
                }
                op => self.are_in_object(op.key(), &[], &Value::Nil),
            }),
            _ => true,
        }
    }

    fn are_in_object(&self, key: &Key, list: &[Value], value: &Value) -> bool {
        let keys = self.keys();
        let Some(changes) = keys.changes.get(key) else { return true };
        let list: BTreeSet<&Value> = list.iter().collect();
        let sum = if let Value::Int(sum) = value { *sum } else { 0 };
        sum >= changes.sum && changes.elements.iter().all(|element| list.contains(element))
    }

    fn keys(&self) -> MutexGuard<'_, Keys> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
