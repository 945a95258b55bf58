//! Counters, by key.

pub(crate) mod damage;
mod explain;
mod operation;
mod order;
mod rule;

pub use operation::{CounterContradiction, CounterOperation, CounterResult, CounterStep, CounterViolation};
pub use rule::check_counter;

use ::rashomon_history as history;
use rashomon_history::{Call, Returned, Value};

use crate::budget::Budget;
use crate::model::{FastPath, Model, ObjectKey, Observed, SubHistory, effect_of};
use crate::operation::{Entry, Operation, Partition};
use crate::options::Options;
use crate::recorded::describe::describe_call;
use crate::recorded::{HistoryModel, Separable, access};
use crate::report::Damage;
use crate::search::search;
use explain::{amount, explain_violation, is_read, sum};

/// One counter per key: increment, which may return the new sum, and read. An add of an integer also increments. Nil
/// reads as 0.
///
/// In a sub-history, the increments that were left out are unknown. Then an operation returns a list of two numbers:
/// the maximum sum of the kept increments before it, and their minimum sum after it. A history must not contain such
/// results.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Counter {
    /// The initial value of every counter.
    pub initial: i64,
}

impl Model for Counter {
    type Call = Call;
    type Return = Returned;
    type State = i128;

    fn init(&self) -> i128 {
        i128::from(self.initial)
    }

    fn step(&self, state: &i128, call: &Call, returned: Option<&Returned>) -> Option<i128> {
        let next = state + i128::from(amount(call)?);
        match returned {
            None => Some(next),
            Some(Returned::List(bounds)) => {
                let [Value::Int(before), Value::Int(after)] = bounds[..] else { return None };
                (*state <= i128::from(before)).then_some(next.max(i128::from(after)))
            }
            Some(Returned::Done) if !is_read(call) => Some(next),
            Some(returned) => (i128::from(sum(returned)?) == next).then_some(next),
        }
    }

    fn object<'c>(&self, call: &'c Call) -> ObjectKey<'c> {
        access::object(call)
    }

    fn is_pure(&self, call: &Call, returned: Option<&Returned>) -> bool {
        is_read(call) && !is_bounded(returned)
    }

    fn effect(&self, call: &Call) -> u64 {
        effect_of(amount(call))
    }

    fn observes(&self, _: &Call, returned: Option<&Returned>) -> Observed {
        if is_bounded(returned) || returned.is_some_and(|returned| sum(returned).is_some()) {
            Observed::Anything
        } else {
            Observed::NOTHING
        }
    }

    fn sub_history(
        &self,
        kept: &Partition<'_, Call, Returned>,
        dropped: &Partition<'_, Call, Returned>,
    ) -> SubHistory<Call, Returned> {
        let dropped = Dropped::new(dropped);
        let is_open = kept.iter().any(|entry| read_value(entry).is_some() && dropped.may_count(entry));
        let exact: Vec<_> = kept.iter().map(|entry| dropped.counted(entry)).collect();
        if !is_open || dropped.takes_away {
            return SubHistory::Weakened(exact);
        }
        let part: Partition<'_, Call, Returned> = exact.iter().flatten().collect();
        if let Some(CounterResult::Invalid(_)) = operations_of(&part).map(|part| check_counter(&part, self.initial)) {
            return SubHistory::Weakened(exact);
        }
        // If the operations saw each other's increments, bounds on the whole sum are tighter than bounds on the sum of
        // the kept increments.
        let of_all: Vec<_> = kept.iter().map(|entry| Dropped::default().bounded(entry)).collect();
        if kept.len() <= TRIED_MAX && search(self, &of_all.iter().flatten().collect(), &TRY).is_invalid() {
            return SubHistory::Weakened(of_all);
        }
        SubHistory::Weakened(kept.iter().map(|entry| dropped.bounded(entry)).collect())
    }

    fn fast_path(&self, partition: &Partition<'_, Call, Returned>) -> FastPath {
        let Some(operations) = operations_of(partition) else {
            return FastPath::NotApplicable(
                "an operation is not a counter operation, or only a part of the counter's history is known",
            );
        };
        match check_counter(&operations, self.initial) {
            CounterResult::NotApplicable(reason) => FastPath::NotApplicable(reason),
            CounterResult::Valid(order) => FastPath::Valid(order),
            CounterResult::Invalid(violation) => {
                FastPath::Invalid(explain_violation(&violation, partition, self.initial))
            }
        }
    }

    fn describe(&self, call: &Call, returned: Option<&Returned>) -> String {
        describe_call(call, returned)
    }
}

impl HistoryModel for Counter {
    fn damage(&self, operations: &[history::Operation], _: &Options) -> Option<Damage> {
        damage::wrong_sum(operations, self.initial)
    }

    fn initial_sum(&self) -> Option<i64> {
        Some(self.initial)
    }

    fn name(&self) -> &'static str {
        "counter"
    }

    fn known_calls(&self) -> &'static str {
        "increment, add of a whole number, and read of a value"
    }

    fn knows(&self, call: &Call, returned: Option<&Returned>) -> bool {
        amount(call).is_some()
            && match returned {
                None => true,
                Some(Returned::Done) => !is_read(call),
                Some(returned) => sum(returned).is_some(),
            }
    }

    fn separable(&self) -> Separable {
        Separable::BySum { initial: self.initial }
    }
}

/// Whether the result contains only bounds, see [`Counter`].
fn is_bounded(returned: Option<&Returned>) -> bool {
    matches!(returned, Some(Returned::List(_)))
}

/// The sum after the operation, if the operation returned it.
fn read_value(entry: &Entry<'_, Call, Returned>) -> Option<i64> {
    entry.returned.and_then(sum)
}

fn operations_of(partition: &Partition<'_, Call, Returned>) -> Option<Vec<CounterOperation>> {
    let operation = |entry: &Entry<'_, Call, Returned>| {
        if is_bounded(entry.returned) {
            return None;
        }
        let step = match (is_read(entry.call), read_value(entry)) {
            (true, observed) => CounterStep::Read(observed.unwrap_or(0)),
            (false, None) => CounterStep::Add(amount(entry.call)?),
            (false, Some(sum)) => CounterStep::AddAndGet(amount(entry.call)?, sum),
        };
        let invoked = entry.invoked;
        let completed = entry.completed;
        Some(CounterOperation { step, is_known: entry.returned.is_some(), invoked, completed })
    };
    partition.iter().map(operation).collect()
}

/// Limits for a search on a sub-history.
const TRY: Budget = Budget { deadline: None, memory_bytes: 4 << 20, steps: 10_000 };

/// Maximum number of operations for such a search.
const TRIED_MAX: usize = 64;

/// The increments that are left out of a sub-history.
#[derive(Default)]
struct Dropped {
    /// Ordered by completion: the completion time, and the sum of all increments completed until then.
    completion: Vec<(u64, i128)>,
    /// Ordered by invocation: the invocation time, and the sum of all increments invoked until then.
    started_at: Vec<(u64, i128)>,
    takes_away: bool,
}

impl Dropped {
    fn new(dropped: &Partition<'_, Call, Returned>) -> Self {
        let by = |entry: &Entry<'_, Call, Returned>| i128::from(amount(entry.call).unwrap_or(0));
        let additions = || dropped.iter().filter(|entry| by(entry) != 0);
        let mut completion: Vec<(u64, i128)> = additions().map(|entry| (entry.completed, by(entry))).collect();
        completion.sort_by_key(|(completed, _)| *completed);
        let mut started_at: Vec<(u64, i128)> = additions().map(|entry| (entry.invoked, by(entry))).collect();
        started_at.sort_by_key(|(invoked, _)| *invoked);
        for additions in [&mut completion, &mut started_at] {
            let mut total = 0;
            for (_, by) in additions {
                total += *by;
                *by = total;
            }
        }
        Self { completion, started_at, takes_away: additions().any(|entry| by(entry) < 0) }
    }

    /// The number and the sum of those increments that the operation certainly counted.
    fn before(&self, entry: &Entry<'_, Call, Returned>) -> (usize, i128) {
        let count = self.completion.partition_point(|(completed, _)| *completed < entry.invoked);
        (count, if count == 0 { 0 } else { self.completion[count - 1].1 })
    }

    /// Whether there are increments that the operation may or may not have counted.
    fn may_count(&self, entry: &Entry<'_, Call, Returned>) -> bool {
        self.started_at.partition_point(|(invoked, _)| *invoked <= entry.completed) > self.before(entry).0
    }

    /// The operation with bounds on the sum of the kept increments, instead of the whole sum.
    fn bounded(&self, entry: &Entry<'_, Call, Returned>) -> Option<Operation<Call, Returned>> {
        let Some(sum) = read_value(entry) else {
            return Some(operation(entry, entry.call.clone(), entry.returned.cloned()));
        };
        let started_at = self.started_at.partition_point(|(invoked, _)| *invoked <= entry.completed);
        let max_counted = started_at.checked_sub(1).map_or(0, |last| self.started_at[last].1);
        let before = i128::from(sum) - i128::from(amount(entry.call)?) - self.before(entry).1;
        let from = i64::try_from(before).ok()?;
        let to = i64::try_from(i128::from(sum) - max_counted).ok()?;
        Some(operation(entry, entry.call.clone(), Some(Returned::List(vec![from.into(), to.into()]))))
    }

    /// The operation with its sum reduced by the increments that it certainly counted. If this is not certain, an
    /// increment loses its sum and a read is left out.
    fn counted(&self, entry: &Entry<'_, Call, Returned>) -> Option<Operation<Call, Returned>> {
        let Some(sum) = read_value(entry) else {
            return Some(operation(entry, entry.call.clone(), entry.returned.cloned()));
        };
        if self.may_count(entry) {
            return (!is_read(entry.call)).then(|| operation(entry, entry.call.clone(), Some(Returned::Done)));
        }
        let sum = i64::try_from(i128::from(sum) - self.before(entry).1).ok()?;
        Some(operation(entry, entry.call.clone(), Some(Returned::Value(sum.into()))))
    }
}

fn operation(entry: &Entry<'_, Call, Returned>, call: Call, returned: Option<Returned>) -> Operation<Call, Returned> {
    Operation { process: 0, call, returned, invoked: entry.invoked, completed: entry.completed }
}
