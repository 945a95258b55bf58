//! Counters that are only incremented, in O(n log n). Increments may return the new sum, and outcomes may be unknown.
//!
//! Each read must lie between the sum of the increments acknowledged before it and the sum of those that may have been
//! applied. This is necessary, but not sufficient, because reads are ordered too. Increments that return no sum must be
//! placed between the observed sums, and it is hard in general to find those that add up to a difference. If all
//! amounts are equal, this is a schedule of jobs with deadlines, which is decided exactly. Otherwise, the schedule
//! still gives a result unless it must split an increment. See `order.rs`.

use super::operation::{CounterContradiction, CounterOperation, CounterResult, CounterStep};
use super::order::Schedule;

/// Decides whether the operations on a counter are linearizable. `operations` must be ordered by invocation.
///
/// ```
/// use rashomon_checker::models::counter::{CounterResult, CounterOperation, CounterStep, check_counter};
///
/// let operation = |step, invoked, completed| CounterOperation { step, is_known: true, invoked, completed };
/// let operations = [
///     operation(CounterStep::Add(1), 0, 5),
///     operation(CounterStep::Read(1), 1, 2),
///     operation(CounterStep::Read(0), 3, 4),
/// ];
/// assert_eq!(check_counter(&operations[..2], 0), CounterResult::Valid(vec![0, 1]));
/// // Each of the reads is possible, but not one after the other.
/// assert!(matches!(check_counter(&operations, 0), CounterResult::Invalid(_)));
/// ```
#[must_use]
pub fn check_counter(operations: &[CounterOperation], initial: i64) -> CounterResult {
    if operations.iter().any(|operation| operation.step.by() < 0) {
        return check_reachable_sums(operations, initial);
    }
    match Schedule::new(operations, initial).and_then(Schedule::order) {
        Ok(order) => CounterResult::Valid(order),
        Err(result) => result,
    }
}

/// What was added until some time, separated by sign.
#[derive(Clone, Copy, Default)]
struct Total {
    up: i128,
    down: i128,
}

/// Totals, ordered by time.
struct Totals(Vec<(u64, Total)>);

impl Totals {
    fn new(operations: &[CounterOperation], time: impl Fn(&CounterOperation) -> Option<u64>) -> Self {
        let mut totals: Vec<(u64, Total)> = Vec::new();
        for operation in operations {
            let by = i128::from(operation.step.by());
            if let Some(time) = time(operation).filter(|_| by != 0) {
                totals.push((time, Total { up: by.max(0), down: by.min(0) }));
            }
        }
        totals.sort_unstable_by_key(|(time, _)| *time);
        let mut sum = Total::default();
        for (_, total) in &mut totals {
            sum = Total { up: sum.up + total.up, down: sum.down + total.down };
            *total = sum;
        }
        Self(totals)
    }

    /// The total of everything before this time.
    fn before(&self, time: u64) -> Total {
        let count = self.0.partition_point(|(other, _)| *other < time);
        count.checked_sub(1).map_or(Total::default(), |last| self.0[last].1)
    }
}

/// Finds the first operation to complete that observed a sum out of reach.
pub(super) fn check_reachable_sums(operations: &[CounterOperation], initial: i64) -> CounterResult {
    let completion = Totals::new(operations, |operation| operation.is_known.then_some(operation.completed));
    let started_at = Totals::new(operations, |operation| Some(operation.invoked));
    let out_of_reach = |index: u32| {
        let operation = &operations[index as usize];
        let (CounterStep::Read(after) | CounterStep::AddAndGet(_, after)) = operation.step else { return None };
        let by = i128::from(operation.step.by());
        let initial = i128::from(initial);
        let certain = completion.before(operation.invoked);
        let possible = started_at.before(operation.completed.saturating_add(1));
        let lowest = initial + certain.up + possible.down + by.max(0);
        let highest = initial + certain.down + possible.up + by.min(0);
        (!(lowest..=highest).contains(&i128::from(after))).then_some((index, lowest, highest))
    };
    let known = (0..operations.len() as u32).filter(|index| operations[*index as usize].is_known);
    let first = known.filter_map(out_of_reach).min_by_key(|(index, ..)| operations[*index as usize].completed);
    let Some((observer, lowest, highest)) = first else {
        return CounterResult::NotApplicable("the counter is incremented and decremented");
    };
    let completed = operations[observer as usize].completed;
    let is_added = |index: &u32| {
        let operation = &operations[*index as usize];
        operation.step.by() != 0 && operation.invoked <= completed
    };
    let added = (0..operations.len() as u32).filter(is_added).collect();
    CounterResult::Invalid(CounterContradiction::OutOfReach { observer, added, lowest, highest }.into_violation())
}
