//! How much of a history is kept in memory.

use std::time::Duration;

use rashomon_checker::Options;
use rashomon_history::{Call, MicroOp, Operation, ReadValue, Returned, Value};

/// The limits of one check. Sizes are estimates of the memory of operations.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The newest operations, which are never forgotten.
    pub window_bytes: usize,
    /// Up to this size, operations are only forgotten if no later ones can need them. Beyond it, some later operations make the verdict
    /// `unknown`.
    pub exact_bytes: usize,
    /// If more can't be forgotten, the verdict is `unknown`.
    pub max_bytes: usize,
    /// The budgets for each call of a checker.
    pub options: Options,
}

impl Limits {
    /// The limits that fit into the memory budget of these options.
    #[must_use]
    pub fn within(options: Options) -> Self {
        let max_bytes = options.memory_budget_bytes.map_or(usize::MAX, |budget| budget / 2);
        let exact_bytes = (max_bytes / 2).min(64 << 20);
        Self { window_bytes: exact_bytes / 8, exact_bytes, max_bytes, options: Options { threads: 1, ..options } }
    }
}

impl Default for Limits {
    fn default() -> Self {
        Self::within(Options {
            time_budget: Some(Duration::from_secs(60)),
            memory_budget_bytes: Some(4 << 30),
            ..Options::default()
        })
    }
}

pub(crate) fn total_bytes(operations: &[Operation]) -> usize {
    operations.iter().map(bytes).sum()
}

pub(crate) fn bytes(operation: &Operation) -> usize {
    let text = |value: &Value| if let Value::Text(text) | Value::Json(text) = value { 32 + text.len() } else { 0 };
    let list = |values: &[Value]| size_of_val(values) + values.len() * values.last().map_or(0, text);
    let steps = |steps: &[MicroOp]| {
        let step = |step: &MicroOp| match step {
            MicroOp::Read { observed: Some(ReadValue::List(values)), .. } => list(values),
            _ => 0,
        };
        size_of_val(steps) + steps.iter().map(step).sum::<usize>()
    };
    let call = match &operation.call {
        Call::Write { value, .. }
        | Call::Append { value, .. }
        | Call::Add { value, .. }
        | Call::Enqueue { value, .. } => text(value),
        Call::Txn { ops } => steps(ops),
        _ => 0,
    };
    let outcome = match operation.outcome.returned() {
        Some(Returned::Value(value)) => text(value),
        Some(Returned::List(values)) => list(values),
        Some(Returned::Map(entries)) => 2 * size_of_val(&entries[..]),
        Some(Returned::Records(records)) => 2 * size_of_val(&records[..]),
        Some(Returned::Txn(ops)) => steps(ops),
        _ => operation.outcome.reason().map_or(0, str::len),
    };
    size_of::<Operation>() + call + outcome
}
