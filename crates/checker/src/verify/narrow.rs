//! Selects the operations on an object that decide whether those of a witness contradict each other.
//!
//! Each rule keeps a part of the history that is linearizable if the whole history is. The rules depend on the type of
//! the object, not on how a checker found the witness.

use std::borrow::Cow;
use std::collections::HashSet;

use rashomon_history::{Call, Returned, Value};

use crate::operation::{Entry, Operation};
use crate::recorded::Separable;

/// Whether one operation must come before another one.
pub(super) type Precedes<'p, C, R> = dyn Fn(&Entry<'_, C, R>, &Entry<'_, C, R>) -> bool + 'p;

type Own<'e, 'a> = &'e [Entry<'a, Call, Returned>];

type Operations = Vec<Operation<Call, Returned>>;

/// What decides whether the operations of a witness contradict each other.
pub(super) enum Part<C, R> {
    /// They do, and no order needs to be tried.
    Impossible,
    /// They do if no order of these operations is legal. The field `process` has their position in the history.
    Orders(Vec<Operation<C, R>>),
}

impl Separable {
    /// The part of an object's history that decides whether the kept operations contradict each other. `None` means
    /// that [`Separable::ByEffect`] must be used.
    pub(super) fn part(
        self,
        own: Own<'_, '_>,
        is_kept: &HashSet<usize>,
        precedes: &Precedes<'_, Call, Returned>,
    ) -> Option<Part<Call, Returned>> {
        let kept: Vec<_> = own.iter().filter(|entry| is_kept.contains(&entry.position)).copied().collect();
        match self {
            Self::ByEffect => None,
            Self::ByElement => Some(Part::Orders(by_element(own, &kept))),
            Self::ByValue => by_value(own, &kept).map(Part::Orders),
            Self::BySum { initial } => is_out_of_reach(initial, own, &kept, precedes).then_some(Part::Impossible),
            Self::ByText => misses_an_append(own, &kept, precedes).then_some(Part::Impossible),
            Self::ByOwner => Some(Part::Orders(by_owner(own, &kept))),
        }
    }
}

fn operation(entry: &Entry<'_, Call, Returned>, call: Call, returned: Option<Returned>) -> Operation<Call, Returned> {
    let Entry { position, invoked, completed, .. } = *entry;
    Operation { process: position as u64, call, returned, invoked, completed }
}

fn unchanged_operation(entry: &Entry<'_, Call, Returned>) -> Operation<Call, Returned> {
    operation(entry, entry.call.clone(), entry.returned.cloned())
}

fn by_element(own: Own<'_, '_>, kept: Own<'_, '_>) -> Operations {
    let named = |entry: &Entry<'_, Call, Returned>| match (entry.call, entry.returned) {
        (
            Call::Append { value, .. }
            | Call::Add { value, .. }
            | Call::Remove { value, .. }
            | Call::Contains { value, .. }
            | Call::Enqueue { value, .. },
            _,
        )
        | (Call::Dequeue { .. }, Some(Returned::Value(value))) => Some(value.clone()),
        _ => None,
    };
    let mut elements: HashSet<Value> = kept.iter().filter_map(named).collect();
    let put: HashSet<&Value> = own.iter().filter_map(put).collect();
    let reads: Vec<&[Value]> = kept.iter().filter_map(|entry| list(entry.returned)).collect();
    elements.extend(reads.iter().copied().flatten().filter(|element| !put.contains(element)).cloned());
    for left in &reads {
        for right in &reads {
            elements.extend(first_differences(left, right).cloned());
        }
    }
    let part = own.iter().filter_map(|entry| match (entry.call, list(entry.returned)) {
        (Call::Read { .. }, Some(observed)) if kept.iter().any(|kept| kept.position == entry.position) => {
            let observed = observed.iter().filter(|element| elements.contains(element)).cloned().collect();
            Some(operation(entry, entry.call.clone(), Some(Returned::List(observed))))
        }
        (Call::Read { .. }, _) => None,
        // A dequeue that found the queue empty, or whose result is unknown.
        (Call::Dequeue { .. }, _) if named(entry).is_none_or(|value| value == Value::Nil) => {
            Some(unchanged_operation(entry))
        }
        _ => named(entry).filter(|element| elements.contains(element)).map(|_| unchanged_operation(entry)),
    });
    part.collect()
}

/// The element that the operation may have added to the object.
fn put<'v>(entry: &Entry<'v, Call, Returned>) -> Option<&'v Value> {
    match (entry.call, entry.returned) {
        // The element already existed.
        (Call::Add { .. }, Some(Returned::Flag(false))) => None,
        (Call::Append { value, .. } | Call::Add { value, .. } | Call::Enqueue { value, .. }, _) => Some(value),
        _ => None,
    }
}

fn list(returned: Option<&Returned>) -> Option<&[Value]> {
    match returned? {
        Returned::List(observed) => Some(observed),
        Returned::Value(Value::Nil) => Some(&[]),
        _ => None,
    }
}

/// An element of `left` that is missing in `right`, and the first element of `left` where the two lists differ.
fn first_differences<'v>(left: &'v [Value], right: &[Value]) -> impl Iterator<Item = &'v Value> {
    let others: HashSet<&Value> = right.iter().collect();
    let missing = left.iter().find(|element| !others.contains(element));
    let moved = left.iter().zip(right).find(|(left, right)| left != right).map(|(left, _)| left);
    missing.into_iter().chain(moved)
}

/// The kept operations, and all operations that may have written the values that they saw. The values that those
/// operations replaced do not matter.
fn by_value(own: Own<'_, '_>, kept: Own<'_, '_>) -> Option<Operations> {
    let mut observed: HashSet<&Value> = HashSet::new();
    for entry in kept {
        observed.extend(match (entry.call, entry.returned) {
            (Call::Read { .. }, Some(Returned::Value(value))) => Some(value),
            // Any other value may have been there.
            (Call::Cas { .. }, Some(Returned::NotSwapped { current: None })) => return None,
            (Call::Cas { .. }, Some(Returned::NotSwapped { current: Some(value) })) => Some(value),
            (Call::Cas { from, .. }, _) => Some(from),
            _ => None,
        });
    }
    let part = own.iter().filter_map(|entry| {
        if kept.iter().any(|kept| kept.position == entry.position) {
            return Some(unchanged_operation(entry));
        }
        match (entry.call, entry.returned) {
            (Call::Cas { .. }, Some(Returned::NotSwapped { .. })) => None,
            (Call::Cas { key, from, to }, _) if observed.contains(to) && !observed.contains(from) => {
                let call = Call::Write { key: key.clone(), value: to.clone() };
                Some(operation(entry, call, entry.returned.map(|_| Returned::Done)))
            }
            (Call::Write { value, .. } | Call::Cas { to: value, .. }, _) => {
                observed.contains(value).then(|| unchanged_operation(entry))
            }
            (Call::Delete { .. }, _) => observed.contains(&Value::Nil).then(|| unchanged_operation(entry)),
            _ => None,
        }
    });
    Some(part.collect())
}

fn by_owner(own: Own<'_, '_>, kept: Own<'_, '_>) -> Operations {
    let owner = |entry: &Entry<'_, Call, Returned>| match entry.call {
        Call::Acquire { owner, .. } | Call::Release { owner, .. } => Some(owner.clone()),
        _ => None,
    };
    let owners: HashSet<Value> = kept.iter().filter_map(owner).collect();
    own.iter()
        .filter(|entry| owner(entry).is_some_and(|owner| owners.contains(&owner)))
        .map(unchanged_operation)
        .collect()
}

/// The maximum number of operations whose values are compared.
const OBSERVERS_MAX: usize = 16;

/// An operation that returned a value of the counter.
struct Observer<'e, 'a> {
    entry: &'e Entry<'a, Call, Returned>,
    before: i128,
    after: i128,
}

impl<'e, 'a> Observer<'e, 'a> {
    fn new(entry: &'e Entry<'a, Call, Returned>) -> Option<Self> {
        let after = match entry.returned? {
            Returned::Value(Value::Int(sum)) => i128::from(*sum),
            Returned::Value(Value::Nil) => 0,
            _ => return None,
        };
        Some(Self { entry, before: after - amount(entry.call), after })
    }
}

/// The amount that the call adds to the counter.
fn amount(call: &Call) -> i128 {
    match call {
        Call::Increment { by, .. } | Call::Add { value: Value::Int(by), .. } => i128::from(*by),
        _ => 0,
    }
}

/// Whether one of the kept operations returned a value that can't be reached, from the initial value or from one that
/// another kept operation returned before its invocation. `own` has all operations on the counter.
pub(super) fn is_out_of_reach(
    initial: i64,
    own: &[Entry<'_, Call, Returned>],
    kept: &[Entry<'_, Call, Returned>],
    precedes: &Precedes<'_, Call, Returned>,
) -> bool {
    let observers: Vec<Observer<'_, '_>> = kept.iter().filter_map(Observer::new).take(OBSERVERS_MAX).collect();
    observers.iter().any(|later| {
        let earlier = observers.iter().filter(|earlier| precedes(earlier.entry, later.entry));
        earlier.map(Some).chain([None]).any(|earlier| {
            let start = earlier.map_or(i128::from(initial), |earlier| earlier.after);
            let mut lowest = start;
            let mut highest = start;
            for other in own {
                let is_observer = [Some(later), earlier].iter().flatten().any(|it| it.entry.position == other.position);
                let is_before = earlier.is_some_and(|earlier| precedes(other, earlier.entry));
                if is_observer || is_before || precedes(later.entry, other) {
                    continue;
                }
                let is_after = earlier.is_none_or(|earlier| precedes(earlier.entry, other));
                let is_certain = is_after && precedes(other, later.entry);
                let by = amount(other.call);
                lowest += if is_certain { by } else { by.min(0) };
                highest += if is_certain { by } else { by.max(0) };
            }
            !(lowest..=highest).contains(&later.before)
        })
    })
}

fn text(value: &Value) -> Cow<'_, str> {
    match value {
        Value::Nil => "".into(),
        Value::Int(number) => number.to_string().into(),
        Value::Text(text) | Value::Json(text) => text.as_str().into(),
    }
}

/// Whether one of the kept reads misses a text that a kept operation had appended, and nothing can have replaced the
/// whole text in between. If an earlier kept read shows what was there before the append, the rest must have it.
pub(super) fn misses_an_append(
    own: &[Entry<'_, Call, Returned>],
    kept: &[Entry<'_, Call, Returned>],
    precedes: &Precedes<'_, Call, Returned>,
) -> bool {
    let reads = || {
        kept.iter().filter_map(|read| match (read.call, read.returned) {
            (Call::Read { .. }, Some(Returned::Value(observed))) => Some((read, text(observed))),
            _ => None,
        })
    };
    let appends = kept.iter().filter_map(|append| match append.call {
        Call::Append { value, .. } => Some((append, text(value))),
        _ => None,
    });
    { appends }.any(|(append, appended)| {
        reads().filter(|(read, _)| precedes(append, read)).any(|(read, observed)| {
            let is_kept_since = |since: &Entry<'_, _, _>| {
                own.iter().all(|other| {
                    let start = match other.call {
                        Call::Write { value, .. } => text(value),
                        Call::Delete { .. } => "".into(),
                        _ => return true,
                    };
                    precedes(other, since) || precedes(read, other) || !observed.starts_with(&*start)
                })
            };
            !observed.contains(&*appended) && is_kept_since(append)
                || reads().filter(|(earlier, _)| precedes(earlier, append)).any(|(earlier, before)| {
                    observed.strip_prefix(&*before).is_some_and(|rest| !rest.contains(&*appended))
                        && is_kept_since(earlier)
                })
        })
    })
}
