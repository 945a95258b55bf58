//! The state of one check of one property: its budgets, and its findings so far.

use std::collections::BTreeMap;
use std::hash::Hash;
use std::time::Instant;

use hashbrown::HashMap;
use rashomon_history::{Key, Operation, Outcome, Value};
use rustc_hash::FxBuildHasher;

use super::report::{MAX_LISTED, PropertyAnomaly, PropertyReport, PropertyStatistics, Quantiles};
use crate::budget::{Budget, Stopped, Watch};
use crate::operation::{CheckError, NEVER};
use crate::options::Options;
use crate::recorded::access::completed;
use crate::recorded::describe::Describer;
use crate::report::{AnomalyKind, Claim, ClaimScope, Damage, UnknownReason, Verdict, WitnessOperation};

/// Why a check stops early.
pub(super) enum Halt {
    Budget(Stopped),
    /// The property does not support the operation at this position.
    UnsupportedOperation(u32),
}

/// The result of a check that found no violation: `None`, or why the verdict is unknown.
pub(super) type Inconclusive = Option<UnknownReason>;

pub(super) struct Run<'a> {
    pub(super) operations: &'a [Operation],
    /// Positions of all operations, by invocation; see [`Run::order_by_object`].
    pub(super) order: Vec<u32>,
    pub(super) describer: Describer<'a>,
    started: Instant,
    watch: Watch,
    held_bytes: usize,
    peak_bytes: usize,
    objects: usize,
    counts: BTreeMap<&'static str, u64>,
    anomalies: Earliest,
    allowed: Earliest,
    damage: Option<Damage>,
    latencies_ns: BTreeMap<&'static str, Quantiles>,
}

impl<'a> Run<'a> {
    pub(super) fn new(operations: &'a [Operation], options: &Options) -> Result<Self, CheckError> {
        let started = Instant::now();
        if operations.len() > (u32::MAX / 4) as usize {
            return Err(CheckError::TooLong { operations: operations.len() });
        }
        for (position, operation) in operations.iter().enumerate() {
            let invoked = operation.invoke_index;
            let completed = completed(operation);
            if completed < invoked {
                return Err(CheckError::EndsBeforeItBegins { position, invoked, completed });
            }
        }
        let mut order: Vec<u32> = (0..operations.len() as u32).collect();
        order.sort_by_key(|position| operations[*position as usize].invoke_index);
        let held_bytes = size_of_val(order.as_slice());
        Ok(Self {
            operations,
            order,
            describer: Describer { operations },
            started,
            watch: Watch::new(Budget::new(options, started)),
            held_bytes,
            peak_bytes: held_bytes,
            objects: 0,
            counts: BTreeMap::new(),
            anomalies: Earliest::default(),
            allowed: Earliest::default(),
            damage: None,
            latencies_ns: BTreeMap::new(),
        })
    }

    pub(super) fn operation(&self, position: u32) -> &'a Operation {
        &self.operations[position as usize]
    }

    /// The positions of the operations that completed with `ok`, by completion.
    pub(super) fn completions(&mut self) -> Result<Vec<u32>, Halt> {
        self.hold(size_of_val(self.order.as_slice()))?;
        let is_ok = |position: &u32| matches!(self.operation(*position).outcome, Outcome::Ok(_));
        let mut completions: Vec<u32> = self.order.iter().copied().filter(is_ok).collect();
        completions.sort_by_key(|position| completed(self.operation(*position)));
        Ok(completions)
    }

    /// Sorts the operations by object, and those of one object by invocation. This keeps the data of one object close
    /// together in memory.
    pub(super) fn order_by_object(&mut self) -> Result<(), Halt> {
        let mut objects: Numbers<Option<&Key>> = Numbers::new();
        let mut object_of = self.filled(self.operations.len(), 0)?;
        for index in 0..self.order.len() {
            self.step()?;
            let position = self.order[index];
            object_of[position as usize] = objects.number(self, self.operation(position).call.key())?;
        }
        self.order.sort_by_key(|position| object_of[*position as usize]);
        Ok(())
    }

    /// Counts one step. Returns an error if the time is up.
    pub(super) fn step(&mut self) -> Result<(), Halt> {
        self.watch.tick().map_err(Halt::Budget)
    }

    /// Requests memory from the budget before it is allocated.
    pub(super) fn hold(&mut self, bytes: usize) -> Result<(), Halt> {
        self.held_bytes += bytes;
        self.peak_bytes = self.peak_bytes.max(self.held_bytes);
        if self.held_bytes > self.watch.budget.memory_bytes { Err(Halt::Budget(Stopped::OutOfMemory)) } else { Ok(()) }
    }

    pub(super) fn release(&mut self, bytes: usize) {
        self.held_bytes -= bytes;
    }

    pub(super) fn filled<T: Clone>(&mut self, length: usize, value: T) -> Result<Vec<T>, Halt> {
        self.hold(length * size_of::<T>())?;
        Ok(vec![value; length])
    }

    pub(super) fn push<T>(&mut self, all: &mut Vec<T>, item: T) -> Result<(), Halt> {
        const FIRST: usize = 4;
        if all.len() == all.capacity() {
            let more = all.capacity().max(FIRST);
            self.hold(more * size_of::<T>())?;
            all.reserve_exact(more);
        }
        all.push(item);
        Ok(())
    }

    /// Sets the number of objects in the history.
    pub(super) fn objects(&mut self, objects: usize) {
        self.objects = objects;
    }

    /// Adds to a count. Adding 0 makes the count appear in the report.
    pub(super) fn count(&mut self, name: &'static str, more: u64) {
        *self.counts.entry(name).or_default() += more;
    }

    pub(super) fn counted(&self, name: &'static str) -> u64 {
        self.counts.get(name).copied().unwrap_or(0)
    }

    pub(super) fn latencies(&mut self, name: &'static str, mut values_ns: Vec<u64>) {
        if let Some(quantiles) = Quantiles::of(&mut values_ns) {
            self.latencies_ns.insert(name, quantiles);
        }
    }

    /// Adds a violation of the property. The report shows the earliest ones of each kind.
    pub(super) fn violation(
        &mut self,
        kind: AnomalyKind,
        object: Option<&Key>,
        positions: &[u32],
        explain: impl FnOnce(Describer<'a>) -> String,
    ) {
        self.violation_by(positions, kind, object, positions, explain);
    }

    /// Adds a violation that happened by the end of the operations `happened`. The other ones only prove it.
    pub(super) fn violation_by(
        &mut self,
        happened: &[u32],
        kind: AnomalyKind,
        object: Option<&Key>,
        positions: &[u32],
        explain: impl FnOnce(Describer<'a>) -> String,
    ) {
        self.count(kind.name(), 1);
        let shown_by = self.shown_by(happened);
        if self.anomalies.has_capacity(kind, shown_by) {
            let anomaly = self.anomaly(kind, object, positions, explain);
            self.anomalies.insert(shown_by, anomaly);
        }
    }

    /// Adds a violation whose explanation states something about the whole history.
    pub(super) fn violation_with_claims(
        &mut self,
        kind: AnomalyKind,
        object: Option<&Key>,
        positions: &[u32],
        claims: Vec<Claim>,
        explain: impl FnOnce(Describer<'a>) -> String,
    ) {
        self.count(kind.name(), 1);
        let shown_by = self.shown_by(positions);
        if self.anomalies.has_capacity(kind, shown_by) {
            let anomaly = PropertyAnomaly { claims, ..self.anomaly(kind, object, positions, explain) };
            self.anomalies.insert(shown_by, anomaly);
        }
    }

    /// Adds a violation for a value that the reader returned although no write can be its source. `failed` is the first
    /// failed attempt to write the value, if any, and `verb` the name of such a write: `add`.
    pub(super) fn unwritten_value(
        &mut self,
        (key, value): (&Key, &Value),
        reader: u32,
        failed: Option<u32>,
        verb: &str,
    ) {
        let position = reader as usize;
        let is_in_time = |failed: &u32| self.operation(*failed).invoke_index <= completed(self.operation(reader));
        let Some(failed) = failed.filter(is_in_time) else {
            let claims = vec![Claim::NoAttempt { key: key.clone(), value: value.clone(), reader: position }];
            return self.violation_with_claims(AnomalyKind::Unexpected, Some(key), &[reader], claims, |describer| {
                format!("{}, although nobody had tried to {verb} {value} to {key} by then.", describer.whole(reader))
            });
        };
        let scope = ClaimScope { before: Some(position), ..ClaimScope::default() };
        let claims = vec![
            Claim::NoWrite { key: key.clone(), value: value.clone(), scope },
            Claim::FailedWrite { key: key.clone(), value: value.clone(), writer: failed as usize, reader: position },
        ];
        self.violation_with_claims(AnomalyKind::AbortedRead, Some(key), &[failed, reader], claims, |describer| {
            format!("{}, with {value} in {key}; but {}.", describer.whole(reader), describer.whole(failed))
        });
    }

    /// Adds a finding that does not violate the property.
    pub(super) fn remark(
        &mut self,
        kind: AnomalyKind,
        object: Option<&Key>,
        positions: &[u32],
        explain: impl FnOnce(Describer<'a>) -> String,
    ) {
        self.count(kind.name(), 1);
        let shown_by = self.shown_by(positions);
        if self.allowed.has_capacity(kind, shown_by) {
            let anomaly = self.anomaly(kind, object, positions, explain);
            self.allowed.insert(shown_by, anomaly);
        }
    }

    /// The last completion of these operations, without those that never completed.
    fn shown_by(&self, positions: &[u32]) -> u64 {
        let completed = positions.iter().map(|position| completed(self.operation(*position)));
        completed.filter(|completed| *completed != NEVER).max().unwrap_or(0)
    }

    fn anomaly(
        &self,
        kind: AnomalyKind,
        object: Option<&Key>,
        positions: &[u32],
        explain: impl FnOnce(Describer<'a>) -> String,
    ) -> PropertyAnomaly {
        PropertyAnomaly {
            kind,
            object: object.map(ToString::to_string),
            operations: self.in_order(positions),
            explanation: explain(self.describer),
            claims: Vec::new(),
        }
    }

    /// These operations as they are shown, in the order in which they were invoked.
    fn in_order(&self, positions: &[u32]) -> Vec<WitnessOperation> {
        let mut positions = positions.to_vec();
        positions.sort_by_key(|position| self.operation(*position).invoke_index);
        positions.dedup();
        positions.into_iter().map(|position| self.describer.operation(position)).collect()
    }

    /// Sets the damage of all violations together, if the check knows more than their number.
    pub(super) fn damage(&mut self, damage: Damage) {
        self.damage = Some(damage);
    }

    /// Uses the number of the worst violations as the damage, if the check did not set it. All violations must be
    /// known.
    pub(super) fn count_damage(&mut self) {
        let Some(kind) = self.anomalies.most_severe() else { return };
        let count = self.counted(kind.name());
        let damage = match (kind, self.counted("acknowledged")) {
            (AnomalyKind::Lost, acknowledged) if acknowledged >= count => {
                Damage::LostElements { lost: count, acknowledged }
            }
            _ => Damage::Violations { kind, count },
        };
        self.damage.get_or_insert(damage);
    }

    /// The report of a check that finished, or that exceeded a budget.
    pub(super) fn finish(self, property: &'static str, inconclusive: Inconclusive) -> PropertyReport {
        let anomalies = self.anomalies.by_time();
        let verdict = match inconclusive {
            _ if !anomalies.is_empty() => Verdict::INVALID,
            Some(reason) => Verdict::unknown(reason, ()),
            None => Verdict::VALID,
        };
        PropertyReport {
            property,
            damage: self.damage.filter(|_| !anomalies.is_empty()),
            verdict,
            anomalies,
            allowed: self.allowed.by_time(),
            counts: self.counts,
            statistics: PropertyStatistics {
                operations: self.operations.len(),
                objects: self.objects,
                peak_memory_bytes: self.peak_bytes,
                check_seconds: self.started.elapsed().as_secs_f64(),
                latencies_ns: self.latencies_ns,
            },
        }
    }
}

/// The earliest anomalies of each kind, at most [`MAX_LISTED`], each with the last completion of its operations.
#[derive(Default)]
struct Earliest(BTreeMap<AnomalyKind, Vec<(u64, PropertyAnomaly)>>);

impl Earliest {
    fn has_capacity(&self, kind: AnomalyKind, shown_by: u64) -> bool {
        let is_earlier =
            |all: &Vec<(u64, _)>| all.len() < MAX_LISTED || all.last().is_some_and(|last| shown_by < last.0);
        self.0.get(&kind).is_none_or(is_earlier)
    }

    fn insert(&mut self, shown_by: u64, anomaly: PropertyAnomaly) {
        let all = self.0.entry(anomaly.kind).or_default();
        all.insert(all.partition_point(|(other, _)| *other <= shown_by), (shown_by, anomaly));
        all.truncate(MAX_LISTED);
    }

    fn most_severe(&self) -> Option<AnomalyKind> {
        self.0.keys().next().copied()
    }

    fn by_time(self) -> Vec<PropertyAnomaly> {
        let mut all: Vec<_> = self.0.into_values().flatten().collect();
        all.sort_by_key(|(shown_by, anomaly)| (*shown_by, anomaly.kind));
        all.into_iter().map(|(_, anomaly)| anomaly).collect()
    }
}

/// Numbers items in the order in which they first occur.
pub(super) struct Numbers<T> {
    numbers: HashMap<T, u32, FxBuildHasher>,
    forgotten: u32,
}

impl<T: Copy + Eq + Hash> Numbers<T> {
    pub(super) fn new() -> Self {
        Self { numbers: HashMap::default(), forgotten: 0 }
    }

    pub(super) fn len(&self) -> usize {
        self.forgotten as usize + self.numbers.len()
    }

    /// Forgets all items, but continues the numbering.
    pub(super) fn forget(&mut self) {
        self.forgotten += self.numbers.len() as u32;
        self.numbers.clear();
    }

    pub(super) fn get(&self, item: T) -> Option<usize> {
        self.numbers.get(&item).map(|number| *number as usize)
    }

    /// The number of the item. A new item gets the next number.
    pub(super) fn number(&mut self, run: &mut Run<'_>, item: T) -> Result<usize, Halt> {
        const FIRST_BYTES: usize = 128;
        if self.numbers.len() == self.numbers.capacity() {
            let old = self.numbers.allocation_size();
            run.hold(2 * old.max(FIRST_BYTES))?;
            self.numbers.reserve(1);
            run.release(old);
        }
        let next = self.len() as u32;
        Ok(*self.numbers.entry(item).or_insert(next) as usize)
    }
}
