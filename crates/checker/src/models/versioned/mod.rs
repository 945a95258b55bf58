//! Registers with versions, by key.

mod explain;
mod operation;
mod rule;
mod slots;

pub use operation::{VersionIncrement, VersionedOperation, VersionsContradiction, VersionsResult, VersionsViolation};
pub use rule::check_versions;

use ::rashomon_history as history;
use rashomon_history::{Call, Returned, Value};
use rustc_hash::FxHashSet;

use super::register::{RegisterStep, damage};
use crate::model::{FastPath, Model, ObjectKey, Observed, SubHistory, effect_of};
use crate::operation::{Entry, Operation, Partition};
use crate::options::Options;
use crate::recorded::describe::describe_call;
use crate::recorded::{HistoryModel, access};
use crate::report::Damage;
use explain::explain_violation;

/// One register per key: read, write and compare-and-set, which can return the version of the register. The version
/// grows with every write. A write that returns no version can have any.
///
/// In a sub-history, the writes that were left out are unknown. Then a result repeats its version: twice if the value
/// must come from a kept write, and three times if not. A history must not contain such results.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct VersionedRegister {
    /// The initial value of every register.
    pub initial: Value,
    /// The version of the initial value.
    pub first: u64,
    /// How much a write increases the version.
    pub increment: VersionIncrement,
}

/// The state of a [`VersionedRegister`].
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct VersionedState {
    version: u64,
    /// Whether `version` is only a lower bound, because a write did not return its version.
    is_lowest: bool,
    held: Held,
}

/// What is known about the value of a register.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Held {
    Value(Value),
    /// This value or, in a sub-history, one that a missing operation wrote.
    Perhaps(Value),
    /// A missing operation wrote the value, so it is unknown.
    Lost,
}

/// What is known about the writes before an operation.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Known {
    /// All writes are known.
    All,
    /// Writes may be missing, but not writes of the value that the operation observed.
    NotTheVersions,
    /// Any writes may be missing.
    Little,
}

impl VersionedState {
    /// The version, or its lower bound if a write did not return its version.
    #[must_use]
    pub fn version(&self) -> u64 {
        self.version
    }

    /// The value. `None` if it is not certain in a sub-history.
    #[must_use]
    pub fn value(&self) -> Option<&Value> {
        match &self.held {
            Held::Value(value) => Some(value),
            Held::Perhaps(_) | Held::Lost => None,
        }
    }

    /// Whether the register may hold this value, written by a known operation.
    fn may_be(&self, value: &Value) -> bool {
        match &self.held {
            Held::Value(held) | Held::Perhaps(held) => held == value,
            Held::Lost => false,
        }
    }
}

impl VersionedRegister {
    /// Whether an operation can return this version after `state`. `writes` is whether the operation itself writes.
    fn fits(&self, state: &VersionedState, version: u64, writes: bool, known: Known) -> bool {
        let next = state.version + u64::from(writes);
        let may_be_higher = state.is_lowest && (self.increment == VersionIncrement::AtLeastOne || known != Known::All);
        if may_be_higher || writes && self.increment == VersionIncrement::AtLeastOne {
            version >= next
        } else {
            version == next
        }
    }

    /// The state after an operation that returned a version. `None` if the operation is not legal.
    fn step_versioned(
        &self,
        state: &VersionedState,
        call: &Call,
        versioned: VersionedResult<'_>,
    ) -> Option<VersionedState> {
        let VersionedResult { version, known, returned } = versioned;
        let writes = matches!(call, Call::Write { .. }) || matches!(returned, Returned::Swapped);
        let (observed, new) = match (call, returned) {
            (Call::Write { value, .. }, Returned::Done) => (None, value),
            (Call::Cas { from, to, .. }, Returned::Swapped) => (Some(from), to),
            (Call::Read { .. }, Returned::Value(value)) => (Some(value), value),
            (Call::Cas { from, .. }, Returned::NotSwapped { current: Some(current) }) if from != current => {
                (Some(current), current)
            }
            (Call::Cas { from, .. }, Returned::NotSwapped { current: None }) => {
                return self.rejected(state, from, version, known);
            }
            _ => return None,
        };
        let after = Some(VersionedState { version, is_lowest: false, held: Held::Value(new.clone()) });
        if known == Known::Little && state.version + u64::from(writes) < version {
            // A missing operation may have written the observed value just before.
            return after;
        }
        let is_lost = known == Known::Little && !matches!(state.held, Held::Value(_));
        let is_observed = is_lost || observed.is_none_or(|observed| state.may_be(observed));
        // The write just before this one may be missing, so the version only has to grow.
        let is_next = if writes && known != Known::All && observed.is_none() {
            version > state.version
        } else {
            self.fits(state, version, writes, known)
        };
        if is_observed && is_next { after } else { None }
    }

    /// The state after a compare-and-set that failed because the value was not `from`.
    fn rejected(&self, state: &VersionedState, from: &Value, version: u64, known: Known) -> Option<VersionedState> {
        let is_written_by_others = known != Known::All && !state.is_lowest && state.version < version;
        let may_be_written_by_others = known != Known::All && state.version < version;
        let held = match &state.held {
            _ if is_written_by_others => Held::Lost,
            Held::Lost => Held::Lost,
            Held::Value(value) | Held::Perhaps(value) if may_be_written_by_others && value != from => {
                Held::Perhaps(value.clone())
            }
            Held::Value(_) if may_be_written_by_others => Held::Lost,
            Held::Perhaps(value) if value == from => Held::Lost,
            Held::Value(value) if value == from => return None,
            held @ (Held::Value(_) | Held::Perhaps(_)) => held.clone(),
        };
        let fits = is_written_by_others || self.fits(state, version, false, known);
        fits.then_some(VersionedState { version, is_lowest: false, held })
    }
}

impl Model for VersionedRegister {
    type Call = Call;
    type Return = Returned;
    type State = VersionedState;

    fn init(&self) -> VersionedState {
        VersionedState { version: self.first, is_lowest: false, held: Held::Value(self.initial.clone()) }
    }

    fn step(&self, state: &VersionedState, call: &Call, returned: Option<&Returned>) -> Option<VersionedState> {
        if let Some(versioned) = returned.and_then(versioned) {
            return self.step_versioned(state, call, versioned);
        }
        let write = |value: &Value, is_lowest| {
            Some(VersionedState { version: state.version + 1, is_lowest, held: Held::Value(value.clone()) })
        };
        match (call, returned) {
            (Call::Write { value, .. }, _) => write(value, true),
            (Call::Cas { from, to, .. }, Some(Returned::Swapped) | None) if state.may_be(from) => {
                // The compare-and-set comes directly after the write of the value that it found, so its version may
                // follow from that one.
                write(to, state.is_lowest || self.increment == VersionIncrement::AtLeastOne)
            }
            (Call::Cas { from, .. }, Some(Returned::NotSwapped { current: Some(current) })) => {
                (from != current && state.may_be(current)).then(|| state.clone())
            }
            (Call::Cas { from, .. }, Some(Returned::NotSwapped { current: None })) => {
                (!state.may_be(from)).then(|| state.clone())
            }
            (Call::Read { .. }, Some(Returned::Value(value))) => state.may_be(value).then(|| state.clone()),
            (Call::Read { .. }, None) => Some(state.clone()),
            _ => None,
        }
    }

    fn object<'c>(&self, call: &'c Call) -> ObjectKey<'c> {
        access::object(call)
    }

    fn is_pure(&self, call: &Call, returned: Option<&Returned>) -> bool {
        // If writes may skip versions or be missing, a returned version adds information to the state.
        !writes(call, returned)
            && returned
                .and_then(versioned)
                .is_none_or(|versioned| self.increment == VersionIncrement::One && versioned.known == Known::All)
    }

    fn effect(&self, call: &Call) -> u64 {
        effect_of(access::written(call, None))
    }

    fn observes(&self, call: &Call, returned: Option<&Returned>) -> Observed {
        if returned.is_some_and(|returned| versioned(returned).is_some()) {
            return Observed::Anything;
        }
        match (call, returned) {
            (Call::Read { .. }, Some(Returned::Value(value))) => Observed::Effects(vec![effect_of(Some(value))]),
            (Call::Cas { from, .. }, None | Some(Returned::Swapped)) => Observed::Effects(vec![effect_of(Some(from))]),
            (Call::Cas { .. }, Some(_)) => Observed::Anything,
            _ => Observed::NOTHING,
        }
    }

    fn sub_history(
        &self,
        kept: &Partition<'_, Call, Returned>,
        dropped: &Partition<'_, Call, Returned>,
    ) -> SubHistory<Call, Returned> {
        let lost = dropped.iter().filter(|entry| writes(entry.call, entry.returned));
        let lost: FxHashSet<&Value> = lost.filter_map(|entry| access::written(entry.call, None)).collect();
        if lost.is_empty() {
            return SubHistory::Unchanged;
        }
        SubHistory::Weakened(kept.iter().map(|entry| weaken(entry, &lost)).collect())
    }

    fn fast_path(&self, partition: &Partition<'_, Call, Returned>) -> FastPath {
        let Some(operations) = partition.iter().map(operation_of).collect::<Option<Vec<_>>>() else {
            return FastPath::NotApplicable(
                "an operation is not a versioned register operation, or only a part of the register's history is known",
            );
        };
        match check_versions(&operations, &self.initial, self.first, self.increment) {
            VersionsResult::NotApplicable(reason) => FastPath::NotApplicable(reason),
            VersionsResult::Valid(order) => FastPath::Valid(order),
            VersionsResult::Invalid(violation) => FastPath::Invalid(explain_violation(&violation, partition)),
        }
    }

    fn state_heap_bytes(&self, state: &VersionedState) -> usize {
        match &state.held {
            Held::Value(value) | Held::Perhaps(value) => access::value_bytes(value),
            Held::Lost => 0,
        }
    }

    fn describe(&self, call: &Call, returned: Option<&Returned>) -> String {
        describe_call(call, returned)
    }
}

impl HistoryModel for VersionedRegister {
    fn initial(&self) -> Option<&Value> {
        Some(&self.initial)
    }

    fn damage(&self, operations: &[history::Operation], _: &Options) -> Option<Damage> {
        damage::old_values(operations, &self.initial)
    }

    fn name(&self) -> &'static str {
        "versioned-register"
    }

    fn known_calls(&self) -> &'static str {
        "read of a value, write and cas, with versions"
    }

    fn knows(&self, call: &Call, returned: Option<&Returned>) -> bool {
        matches!(
            (call, returned.map(Returned::without_version)),
            (Call::Read { .. }, Some(Returned::Value(_)) | None)
                | (Call::Cas { .. }, Some(Returned::Swapped | Returned::NotSwapped { .. }) | None)
                | (Call::Write { .. }, Some(Returned::Done) | None)
        )
    }
}

struct VersionedResult<'a> {
    version: u64,
    known: Known,
    returned: &'a Returned,
}

fn versioned(returned: &Returned) -> Option<VersionedResult<'_>> {
    let Returned::Versioned { version, returned } = returned else { return None };
    let mut known = Known::All;
    let mut returned = &**returned;
    while let Returned::Versioned { returned: inner, .. } = returned {
        known = if known == Known::All { Known::NotTheVersions } else { Known::Little };
        returned = inner;
    }
    Some(VersionedResult { version: *version, known, returned })
}

/// The result without its version.
fn plain(returned: Option<&Returned>) -> Option<&Returned> {
    returned.map(|returned| versioned(returned).map_or(returned, |versioned| versioned.returned))
}

fn writes(call: &Call, returned: Option<&Returned>) -> bool {
    match call {
        Call::Write { .. } => true,
        Call::Cas { .. } => !matches!(plain(returned), Some(Returned::NotSwapped { .. })),
        _ => false,
    }
}

fn operation_of<'a>(entry: &Entry<'a, Call, Returned>) -> Option<VersionedOperation<&'a Value>> {
    let versioned = entry.returned.and_then(versioned);
    if versioned.as_ref().is_some_and(|versioned| versioned.known != Known::All) {
        return None;
    }
    let version = versioned.map(|versioned| versioned.version);
    let step = match (entry.call, plain(entry.returned)) {
        (Call::Read { .. }, Some(Returned::Value(value))) => RegisterStep::Read(value),
        // The outcome is unknown, so the value does not matter.
        (Call::Read { .. }, None) => RegisterStep::Read(&Value::Nil),
        (Call::Write { value, .. }, _) => RegisterStep::Write(value),
        (Call::Cas { from, .. }, Some(Returned::NotSwapped { current: Some(current) })) if from != current => {
            RegisterStep::Read(current)
        }
        (Call::Cas { from, .. }, Some(Returned::NotSwapped { current: None })) => RegisterStep::Rejected(from),
        (Call::Cas { from, to, .. }, Some(Returned::Swapped) | None) => RegisterStep::Cas(from, to),
        _ => return None,
    };
    let invoked = entry.invoked;
    let completed = entry.completed;
    Some(VersionedOperation { step, version, is_known: entry.returned.is_some(), invoked, completed })
}

/// Weakens an operation so that it does not depend on writes of the lost values. `None` if nothing remains.
fn weaken(entry: &Entry<'_, Call, Returned>, lost: &FxHashSet<&Value>) -> Option<Operation<Call, Returned>> {
    let versioned = entry.returned.and_then(versioned);
    let observed = match (entry.call, plain(entry.returned)) {
        (Call::Read { .. }, Some(Returned::Value(value))) => Some(value),
        (Call::Cas { from, .. }, Some(Returned::Swapped) | None) => Some(from),
        (Call::Cas { from, .. }, Some(Returned::NotSwapped { current: Some(current) })) if from != current => {
            Some(current)
        }
        (Call::Cas { .. }, Some(Returned::NotSwapped { current: None })) if versioned.is_none() => return None,
        _ => None,
    };
    let is_rejected = matches!(plain(entry.returned), Some(Returned::NotSwapped { current: None }));
    let is_lost = is_rejected || observed.is_some_and(|observed| lost.contains(observed));
    let (call, returned) = match (versioned, entry.call) {
        (Some(VersionedResult { version, returned, .. }), call) => {
            let wrap = |returned| Returned::Versioned { version, returned: Box::new(returned) };
            let twice = wrap(wrap(returned.clone()));
            (call.clone(), Some(if is_lost { wrap(twice) } else { twice }))
        }
        (None, Call::Cas { key, to, .. }) if is_lost && writes(entry.call, entry.returned) => {
            let call = Call::Write { key: key.clone(), value: to.clone() };
            (call, entry.returned.map(|_| Returned::Done))
        }
        (None, _) if is_lost => return None,
        (None, call) => (call.clone(), entry.returned.cloned()),
    };
    Some(Operation { process: 0, call, returned, invoked: entry.invoked, completed: entry.completed })
}
