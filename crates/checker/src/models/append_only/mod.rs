//! Lists and sets that only grow, by key.

pub(crate) mod damage;
mod explain;
mod rule;

pub use AppendOnly::{AppendList, GrowSet};
pub use rule::{AppendOnlyContradiction, AppendOnlyOperation, AppendOnlyResult, AppendOnlyStep, check_append_only};

use ::rashomon_history as history;
use rashomon_history::{Call, Returned, Value};
use rustc_hash::FxHashSet;

use crate::model::{FastPath, Model, ObjectKey, Observed, SubHistory, effect_of};
use crate::operation::{Operation, Partition};
use crate::options::Options;
use crate::recorded::describe::describe_call;
use crate::recorded::{Change, HistoryModel, Separable, Shape, access};
use crate::report::Damage;
use explain::explain_violation;

/// Collections that only grow: one per key, initially empty. A read returns all elements, and nil reads as no elements.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AppendOnly {
    /// Lists: append an element, read the elements in order.
    AppendList,
    /// Sets: add an element, read the elements in any order.
    GrowSet,
}

impl AppendOnly {
    fn shape(self) -> Shape {
        match self {
            AppendList => Shape::List,
            GrowSet => Shape::Set,
        }
    }

    /// Whether a read can return this result in this state.
    fn can_read(self, state: &[Value], returned: Option<&Returned>) -> bool {
        returned.is_none_or(|observed| match self {
            AppendList => elements(observed) == Some(state),
            GrowSet => is_set(state, observed),
        })
    }
}

impl Model for AppendOnly {
    type Call = Call;
    type Return = Returned;
    /// The elements. Those of a set are sorted, without duplicates.
    type State = Vec<Value>;

    fn init(&self) -> Vec<Value> {
        Vec::new()
    }

    fn step(&self, state: &Vec<Value>, call: &Call, returned: Option<&Returned>) -> Option<Vec<Value>> {
        match call {
            Call::Read { .. } => self.can_read(state, returned).then(|| state.clone()),
            _ => self.step_from(state.clone(), call, returned),
        }
    }

    fn step_from(&self, mut state: Vec<Value>, call: &Call, returned: Option<&Returned>) -> Option<Vec<Value>> {
        match (self, call) {
            (_, Call::Read { .. }) => return self.can_read(&state, returned).then_some(state),
            (AppendList, Call::Append { value, .. }) => state.push(value.clone()),
            (GrowSet, Call::Add { value, .. }) => {
                if let Err(index) = state.binary_search(value) {
                    state.insert(index, value.clone());
                }
            }
            _ => return None,
        }
        Some(state)
    }

    fn object<'c>(&self, call: &'c Call) -> ObjectKey<'c> {
        access::object(call)
    }

    fn is_pure(&self, call: &Call, _: Option<&Returned>) -> bool {
        matches!(call, Call::Read { .. })
    }

    fn effect(&self, call: &Call) -> u64 {
        effect_of(access::written(call, None))
    }

    fn observes(&self, _: &Call, returned: Option<&Returned>) -> Observed {
        let observed = returned.and_then(elements).unwrap_or_default();
        Observed::Effects(observed.iter().map(|element| effect_of(Some(element))).collect())
    }

    fn sub_history(
        &self,
        kept: &Partition<'_, Call, Returned>,
        dropped: &Partition<'_, Call, Returned>,
    ) -> SubHistory<Call, Returned> {
        project(kept, dropped)
    }

    fn fast_path(&self, partition: &Partition<'_, Call, Returned>) -> FastPath {
        fast_path(partition, self.shape())
    }

    fn state_heap_bytes(&self, state: &Vec<Value>) -> usize {
        state.iter().map(access::value_bytes).sum()
    }

    fn describe(&self, call: &Call, returned: Option<&Returned>) -> String {
        describe_call(call, returned)
    }
}

impl HistoryModel for AppendOnly {
    fn damage(&self, operations: &[history::Operation], options: &Options) -> Option<Damage> {
        damage::lost_elements(operations, options).or_else(|| damage::incomplete_reads(operations, options))
    }

    fn name(&self) -> &'static str {
        match self {
            AppendList => "append",
            GrowSet => "set",
        }
    }

    fn change_kind(&self, _: &Call) -> Change {
        Change::Grows(self.shape())
    }

    fn known_calls(&self) -> &'static str {
        match self {
            AppendList => "append, and read of a list",
            GrowSet => "add, and read of a set",
        }
    }

    fn knows(&self, call: &Call, returned: Option<&Returned>) -> bool {
        match (self, call) {
            (_, Call::Read { .. }) => returned.is_none_or(|observed| elements(observed).is_some()),
            (AppendList, Call::Append { .. }) | (GrowSet, Call::Add { .. }) => {
                matches!(returned, Some(Returned::Done) | None)
            }
            _ => false,
        }
    }

    fn separable(&self) -> Separable {
        Separable::ByElement
    }
}

/// Whether a read returned exactly the elements of the set, in any order. The state is sorted.
pub(super) fn is_set(state: &[Value], returned: &Returned) -> bool {
    elements(returned).is_some_and(|observed| {
        let mut observed: Vec<&Value> = observed.iter().collect();
        observed.sort_unstable();
        observed.into_iter().eq(state)
    })
}

pub(super) fn elements(returned: &Returned) -> Option<&[Value]> {
    match returned {
        Returned::List(values) => Some(values),
        Returned::Value(Value::Nil) => Some(&[]),
        _ => None,
    }
}

/// The kept operations. All reads lose the elements of the dropped operations.
pub(super) fn project(
    kept: &Partition<'_, Call, Returned>,
    dropped: &Partition<'_, Call, Returned>,
) -> SubHistory<Call, Returned> {
    let lost: FxHashSet<&Value> =
        dropped.iter().filter_map(|entry| access::written(entry.call, entry.returned)).collect();
    let was_observed = |element: &Value| {
        kept.iter().filter_map(|entry| entry.returned.and_then(elements)).any(|observed| observed.contains(element))
    };
    let is_put_by_both = |element: &Value| lost.contains(element) && was_observed(element);
    if kept.iter().any(|entry| access::written(entry.call, entry.returned).is_some_and(is_put_by_both)) {
        // Some reads saw the element of the dropped operation, and it is unknown which.
        return SubHistory::Unsound;
    }
    let project = |returned: &Returned| match elements(returned) {
        Some(observed) => Returned::List(observed.iter().filter(|element| !lost.contains(element)).cloned().collect()),
        None => returned.clone(),
    };
    let operations = kept.iter().map(|entry| {
        Some(Operation {
            process: 0,
            call: entry.call.clone(),
            returned: entry.returned.map(project),
            invoked: entry.invoked,
            completed: entry.completed,
        })
    });
    SubHistory::Weakened(operations.collect())
}

pub(super) fn fast_path(partition: &Partition<'_, Call, Returned>, shape: Shape) -> FastPath {
    let mut operations = Vec::with_capacity(partition.len());
    for entry in partition.iter() {
        let step = match entry.call {
            Call::Append { value, .. } | Call::Add { value, .. } => AppendOnlyStep::Put(value),
            Call::Read { .. } => match entry.returned.map(elements) {
                Some(Some(observed)) => AppendOnlyStep::Read(observed),
                None => AppendOnlyStep::Read(&[]),
                Some(None) => return FastPath::NotApplicable("a read saw no list"),
            },
            _ => return FastPath::NotApplicable("an operation does not only add elements"),
        };
        let invoked = entry.invoked;
        let completed = entry.completed;
        operations.push(AppendOnlyOperation { step, is_known: entry.returned.is_some(), invoked, completed });
    }
    match check_append_only(&operations, shape) {
        AppendOnlyResult::NotApplicable(reason) => FastPath::NotApplicable(reason),
        AppendOnlyResult::Valid(order) => FastPath::Valid(order),
        AppendOnlyResult::Invalid(violation) => FastPath::Invalid(explain_violation(&violation, partition)),
    }
}
