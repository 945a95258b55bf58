//! Determines which operation wrote each version, and which value the register held at that version.

use std::hash::Hash;

use rustc_hash::FxHashMap;

use super::operation::{
    VersionIncrement, VersionedOperation, VersionsContradiction, VersionsResult, counter_operation,
};
use crate::models::counter::{CounterOperation, CounterStep};
use crate::models::register::RegisterStep;

const NEVER: u64 = u64::MAX;

/// A version that is known from an operation.
#[derive(Clone, Copy)]
struct Slot<V> {
    writer: Option<u32>,
    /// The value, and the operation that proves it; `None` for the initial value.
    value: Option<(V, Option<u32>)>,
}

pub(super) struct Slots<'a, V> {
    operations: &'a [VersionedOperation<V>],
    pub(super) initial: V,
    first: u64,
    increment: VersionIncrement,
    slots: FxHashMap<u64, Slot<V>>,
    /// The versions of operations that returned none, and the operations that prove these versions.
    claimed: FxHashMap<u32, (u64, u32)>,
}

impl<'a, V: Copy + Eq + Hash> Slots<'a, V> {
    pub(super) fn new(
        operations: &'a [VersionedOperation<V>],
        initial: V,
        first: u64,
        increment: VersionIncrement,
    ) -> Result<Self, VersionsResult> {
        let slot = Slot { writer: None, value: Some((initial, None)) };
        let slots = FxHashMap::from_iter([(first, slot)]);
        let mut all = Self { operations, initial, first, increment, slots, claimed: FxHashMap::default() };
        for (index, operation) in operations.iter().enumerate() {
            let index = index as u32;
            match (operation.version, operation.step) {
                (Some(version), _) => all.record_version(index, version)?,
                (None, RegisterStep::Read(_) | RegisterStep::Rejected(_)) if operation.is_known => {
                    return Err(VersionsResult::NotApplicable("a completed operation returned no version"));
                }
                (None, _) => {}
            }
        }
        if increment == VersionIncrement::AtLeastOne {
            all.check_replaced()?;
        }
        all.claim_writers()?;
        all.check_unclaimed()?;
        Ok(all)
    }

    /// Adds what an operation reveals about its version.
    fn record_version(&mut self, index: u32, version: u64) -> Result<(), VersionsResult> {
        let step = self.operations[index as usize].step;
        let is_write = matches!(step, RegisterStep::Write(_) | RegisterStep::Cas(..));
        if version < self.first || is_write && version == self.first {
            return Err(self.invalid(VersionsContradiction::BelowFirst { operation: index }));
        }
        let slot = self.slots.entry(version).or_insert(Slot { writer: None, value: None });
        if is_write && let Some(left) = slot.writer.replace(index) {
            return Err(self.invalid(VersionsContradiction::SameVersion { left, right: index }));
        }
        match step {
            RegisterStep::Read(value) | RegisterStep::Write(value) => self.hold(version, value, index),
            RegisterStep::Cas(from, to) => {
                self.hold(version, to, index)?;
                if self.increment == VersionIncrement::One { self.hold(version - 1, from, index) } else { Ok(()) }
            }
            RegisterStep::Rejected(_) => Ok(()),
        }
    }

    /// Records that the register held the value at this version.
    fn hold(&mut self, version: u64, value: V, index: u32) -> Result<(), VersionsResult> {
        let slot = self.slots.entry(version).or_insert(Slot { writer: None, value: None });
        match slot.value {
            None => slot.value = Some((value, Some(index))),
            Some((other, left)) if other != value => {
                return Err(self.invalid(VersionsContradiction::TwoValues { left, right: index, version }));
            }
            Some(_) => {}
        }
        Ok(())
    }

    /// If versions may be skipped, a compare-and-set must have found the value of the previous known version.
    fn check_replaced(&self) -> Result<(), VersionsResult> {
        let mut versions: Vec<u64> = self.slots.keys().copied().collect();
        versions.sort_unstable();
        for pair in versions.windows(2) {
            let [before, after] = pair else { continue };
            let Some(index) = self.slots[after].writer else { continue };
            let RegisterStep::Cas(from, _) = self.operations[index as usize].step else { continue };
            if self.slots[before].value.is_none_or(|(value, _)| value != from) {
                return Err(VersionsResult::NotApplicable(
                    "a compare-and-set replaced a value whose version is unknown",
                ));
            }
        }
        Ok(())
    }

    /// Finds the writes of versions that no write returned. Such a version belongs to an operation without a version,
    /// if only one of them writes that value.
    fn claim_writers(&mut self) -> Result<(), VersionsResult> {
        let mut writers: FxHashMap<V, Vec<u32>> = FxHashMap::default();
        for (index, operation) in self.operations.iter().enumerate() {
            if let (None, RegisterStep::Write(value) | RegisterStep::Cas(_, value)) =
                (operation.version, operation.step)
            {
                writers.entry(value).or_default().push(index as u32);
            }
        }
        let mut open: Vec<u64> = self.slots.keys().copied().filter(|version| *version > self.first).collect();
        open.sort_unstable();
        while let Some(version) = open.pop() {
            let Slot { writer: None, value: Some((value, Some(observer))) } = self.slots[&version] else { continue };
            let index = match writers.get(&value).map(Vec::as_slice) {
                None => return Err(self.never_written(value, observer)),
                Some([index]) => *index,
                Some(_) => return Err(VersionsResult::NotApplicable("several operations may have written a version")),
            };
            if let Some((_, other)) = self.claimed.insert(index, (version, observer)) {
                let left = other;
                let right = observer;
                return Err(self.invalid(VersionsContradiction::TwoVersions { write: index, left, right }));
            }
            if let Some(slot) = self.slots.get_mut(&version) {
                slot.writer = Some(index);
            }
            if let RegisterStep::Cas(from, _) = self.operations[index as usize].step {
                if self.increment == VersionIncrement::AtLeastOne {
                    return Err(VersionsResult::NotApplicable(
                        "a compare-and-set replaced a value whose version is unknown",
                    ));
                }
                self.hold(version - 1, from, index)?;
                open.push(version - 1);
            }
        }
        Ok(())
    }

    fn never_written(&self, value: V, observer: u32) -> VersionsResult {
        let others = self.operations.iter().enumerate().filter(|(_, operation)| {
            matches!(operation.step, RegisterStep::Write(other) | RegisterStep::Cas(_, other) if other == value)
        });
        let others = others.map(|(index, _)| index as u32).filter(|index| *index != observer).collect();
        self.invalid(VersionsContradiction::NeverWritten { observer, others })
    }

    /// A completed operation can only have an unknown version if it is a plain write that fills a gap between known
    /// versions.
    fn check_unclaimed(&self) -> Result<(), VersionsResult> {
        for (index, operation) in self.operations.iter().enumerate() {
            if operation.version.is_some() || !operation.is_known || self.claimed.contains_key(&(index as u32)) {
                continue;
            }
            if self.increment == VersionIncrement::AtLeastOne || matches!(operation.step, RegisterStep::Cas(..)) {
                return Err(VersionsResult::NotApplicable("a completed operation returned no version"));
            }
        }
        if self.increment == VersionIncrement::AtLeastOne
            && self.slots.iter().any(|(version, slot)| *version > self.first && slot.writer.is_none())
        {
            return Err(VersionsResult::NotApplicable("it is unknown which operation wrote a version"));
        }
        Ok(())
    }

    /// Converts the operations to operations on a counter of the writes. Also returns the original indices.
    pub(super) fn as_counter(&self) -> (Vec<CounterOperation>, Vec<u32>) {
        let mut versions: Vec<u64> = self.slots.keys().copied().collect();
        versions.sort_unstable();
        let rank = |version: u64| match self.increment {
            VersionIncrement::One => i64::try_from(version - self.first).unwrap_or(i64::MAX),
            VersionIncrement::AtLeastOne => versions.partition_point(|other| *other < version) as i64,
        };
        let mut counted = Vec::with_capacity(self.operations.len());
        let mut indices = Vec::with_capacity(self.operations.len());
        for (index, operation) in self.operations.iter().enumerate() {
            let index = index as u32;
            let claimed = self.claimed.get(&index).map(|(version, _)| *version);
            let step = match (operation.step, operation.version.or(claimed)) {
                (RegisterStep::Read(_) | RegisterStep::Rejected(_), Some(version)) => CounterStep::Read(rank(version)),
                (RegisterStep::Write(_) | RegisterStep::Cas(..), Some(version)) => {
                    CounterStep::AddAndGet(1, rank(version))
                }
                (RegisterStep::Write(_), None) if self.increment == VersionIncrement::One => CounterStep::Add(1),
                (
                    RegisterStep::Write(_) | RegisterStep::Cas(..) | RegisterStep::Read(_) | RegisterStep::Rejected(_),
                    None,
                ) => {
                    continue;
                }
            };
            let mut operation = counter_operation(operation, step);
            if claimed.is_some() && !operation.is_known {
                (operation.is_known, operation.completed) = (true, NEVER);
            }
            counted.push(operation);
            indices.push(index);
        }
        (counted, indices)
    }

    /// Adds the operations that prove the versions of operations that returned none, and those that wrote the same
    /// values with other versions.
    pub(super) fn invalid(&self, contradiction: VersionsContradiction) -> VersionsResult {
        let mut operations = contradiction.operations();
        let mut next = 0;
        while let Some(index) = operations.get(next).copied() {
            if let Some((_, observer)) = self.claimed.get(&index) {
                let others = self.writers_like(index);
                let more: Vec<u32> = others.chain([*observer]).filter(|other| !operations.contains(other)).collect();
                operations.extend(more);
            }
            next += 1;
        }
        VersionsResult::Invalid(contradiction.into_violation(operations))
    }

    fn writers_like(&self, index: u32) -> impl Iterator<Item = u32> {
        let written = |step| match step {
            RegisterStep::Write(value) | RegisterStep::Cas(_, value) => Some(value),
            RegisterStep::Read(_) | RegisterStep::Rejected(_) => None,
        };
        let value = written(self.operations[index as usize].step);
        let like = move |(_, operation): &(usize, &VersionedOperation<V>)| written(operation.step) == value;
        self.operations.iter().enumerate().filter(like).map(|(index, _)| index as u32)
    }
}
