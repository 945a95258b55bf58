//! A few operations of each kind, for the goals.

use std::hash::BuildHasher;

use rashomon_history::{Operation, Returned, Value};
use rustc_hash::{FxBuildHasher, FxHashMap};

const SAMPLE_PER_KIND: usize = 50;
/// Goals only distinguish no key, one key, and several keys.
const SEVERAL_KEYS: usize = 2;

#[derive(Default)]
pub(super) struct Sample {
    pub(super) operations: Vec<Operation>,
    /// By [`kind_hash`].
    counts: FxHashMap<u64, usize>,
}

impl Sample {
    pub(super) fn add(&mut self, operation: &Operation) {
        let count = self.counts.entry(kind_hash(operation)).or_default();
        if *count < SAMPLE_PER_KIND {
            *count += 1;
            self.operations.push(operation.clone());
        }
    }
}

/// Operations are of the same kind if no guard distinguishes them.
fn kind_hash(operation: &Operation) -> u64 {
    let call = &operation.call;
    // `keys` allocates, and most calls have one key.
    let key_count = if call.key().is_some() { 1 } else { call.keys().len().min(SEVERAL_KEYS) };
    let call_kind = (call.f(), call.is_write(), key_count);

    let returned = operation.outcome.returned();
    let is_empty = match returned {
        Some(Returned::Value(Value::Nil)) => true,
        Some(Returned::Map(entries)) => entries.is_empty(),
        _ => false,
    };
    let defect = operation.outcome.error_code().filter(|code| code.is_defect());
    let outcome_kind = (returned.map(std::mem::discriminant), is_empty, defect);

    FxBuildHasher.hash_one((call_kind, outcome_kind, &operation.node, operation.is_final))
}
