//! Counters that lost or repeated increments.

use rashomon_history::{Call, Key, Operation, Outcome, Returned, Value, count};
use rustc_hash::FxHashMap;

use crate::models::missing::{Ends, Finding};
use crate::recorded::access::times;
use crate::report::{Damage, Kind};

/// The increments of a counter and its last read.
#[derive(Default)]
struct Counter {
    sum: i128,
    increments: u64,
    are_all_one: bool,
    completion: u64,
    last_read: Option<(u64, i128)>,
    /// One node may be behind, so the highest final read counts if there is one.
    highest_final_read: Option<(u64, i128)>,
}

/// Finds the first counter whose last read returned another value than the sum of its increments. The read must have
/// been invoked after all increments had completed, and the outcome of each increment must be known. Lost increments are
/// added up over all such counters.
pub(crate) fn wrong_sum(operations: &[Operation], initial: i64) -> Option<Damage> {
    let mut keys: Vec<&Key> = Vec::new();
    let mut counters: FxHashMap<&Key, Counter> = FxHashMap::default();
    for operation in operations.iter().filter(|operation| !matches!(operation.outcome, Outcome::Fail(_))) {
        let key = operation.call.key()?;
        let counter = counters.entry(key).or_insert_with(|| {
            keys.push(key);
            Counter { are_all_one: true, ..Counter::default() }
        });
        let times = times(operation);
        match (&operation.call, &operation.outcome) {
            (Call::Increment { by, .. } | Call::Add { value: Value::Int(by), .. }, _) => {
                counter.sum += i128::from(*by);
                counter.increments += 1;
                counter.are_all_one &= *by == 1;
                counter.completion = counter.completion.max(times.completed);
            }
            (Call::Read { .. }, Outcome::Ok(returned)) => {
                let sum = match returned {
                    Returned::Value(Value::Int(sum)) => i128::from(*sum),
                    Returned::Value(Value::Nil) => 0,
                    _ => return None,
                };
                if operation.is_final && counter.highest_final_read.is_none_or(|(_, highest)| highest < sum) {
                    counter.highest_final_read = Some((times.invoked, sum));
                }
                if counter.last_read.is_none_or(|(invoked, _)| invoked < times.invoked) {
                    counter.last_read = Some((times.invoked, sum));
                }
            }
            _ => {}
        }
    }
    let ends = Ends::of(operations);
    let complete = keys.into_iter().filter(|key| !ends.is_incomplete(key));
    complete.filter_map(|key| counters[key].damage(key, i128::from(initial))).reduce(|total, next| {
        match (total, next) {
            (
                Damage::LostIncrements { lost, acknowledged },
                Damage::LostIncrements { lost: more, acknowledged: more_acknowledged },
            ) => Damage::LostIncrements { lost: lost + more, acknowledged: acknowledged + more_acknowledged },
            (total, _) => total,
        }
    })
}

impl Counter {
    fn damage(&self, key: &Key, initial: i128) -> Option<Damage> {
        let (invoked, read) = self.highest_final_read.or(self.last_read)?;
        let sum = initial + self.sum;
        if self.completion >= invoked || read == sum {
            return None;
        }
        match u64::try_from(sum - read) {
            Ok(lost) if self.are_all_one && lost <= self.increments => {
                Some(Damage::LostIncrements { lost, acknowledged: self.increments })
            }
            _ => Some(Damage::WrongSum { key: key.to_string(), read, sum }),
        }
    }
}

/// Compares the acknowledged increments of the counter in the witness with its final reads.
pub(crate) fn find_missing_increments(operations: &[Operation], witness: &[usize], initial: i64) -> Option<Finding> {
    let key = operations[*witness.first()?].call.key()?;
    let mut acknowledged = i128::from(initial);
    let mut last_increment = 0;
    let mut ends = Vec::new();
    for operation in operations.iter().filter(|operation| operation.call.key() == Some(key)) {
        match (&operation.call, &operation.outcome) {
            (Call::Increment { by, .. } | Call::Add { value: Value::Int(by), .. }, outcome) => {
                let by = u64::try_from(*by).ok()?;
                if matches!(outcome, Outcome::Ok(_)) {
                    acknowledged += i128::from(by);
                    last_increment = last_increment.max(times(operation).completed);
                }
            }
            (Call::Read { .. }, Outcome::Ok(Returned::Value(value))) if operation.is_final => {
                ends.push((operation.invoke_index, if let Value::Int(sum) = value { *sum } else { 0 }));
            }
            _ => {}
        }
    }
    let highest = ends.iter().filter(|(invoked, _)| *invoked > last_increment).map(|(_, sum)| *sum).max()?;
    let (kind, summary) = match u64::try_from(acknowledged - i128::from(highest)) {
        Ok(lost @ 1..) if !Ends::of(operations).is_incomplete(key) => {
            let lost = count(lost);
            (
                Kind::LostWrite,
                format!("acknowledged increments of {key} were lost: in the end, every node lacks at least {lost}"),
            )
        }
        _ => (Kind::StaleRead, format!("a client read {key} without increments that had been acknowledged earlier")),
    };
    Some(Finding { kind, summary, missing: None })
}
