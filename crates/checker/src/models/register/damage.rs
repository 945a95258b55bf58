//! Old values of registers: how many reads returned them, and whether the newer write was lost.

use rashomon_history::{Call, Key, Operation, Outcome, Returned, Value};
use rustc_hash::{FxHashMap, FxHashSet};

use crate::models::left_out::LeftOut;
use crate::models::missing::{Ends, Finding, age, short};
use crate::operation::Times;
use crate::recorded::access::{self, plain, times};
use crate::report::{ChangeStatus, Claim, ClaimScope, Damage, Kind, Missing};

pub(crate) fn find_missing_write(operations: &[Operation], witness: &[usize], initial: &Value) -> Option<Finding> {
    witness.iter().find_map(|read| OldValue::of(operations, *read, initial)?.finding(witness))
}

/// A read or compare-and-set that may have found an old value, with all operations on the register.
struct OldValue<'a> {
    operations: &'a [Operation],
    key: &'a Key,
    read: usize,
    old: &'a Value,
    /// The positions of the operations on the register that may have taken effect.
    same: Vec<usize>,
    /// When the last write of the old value had completed that the read can have observed; `None` if there is no such write.
    completion: Option<u64>,
    /// Whether the old value was written again after the read.
    is_rewritten: bool,
    /// By value: when its first write was invoked, and the number of its writes.
    written: FxHashMap<&'a Value, (u64, u32)>,
    /// The values that were observed by operations after the read.
    observed_later: FxHashSet<&'a Value>,
}

impl<'a> OldValue<'a> {
    fn of(operations: &'a [Operation], read: usize, initial: &'a Value) -> Option<Self> {
        let key = operations[read].call.key()?;
        let old = observed_value(&operations[read])?;
        let observed = times(&operations[read]);
        let is_same =
            |operation: &Operation| operation.call.key() == Some(key) && !matches!(operation.outcome, Outcome::Fail(_));
        let same = (0..operations.len()).filter(|position| is_same(&operations[*position])).collect();
        let mut all = Self {
            operations,
            key,
            read,
            old,
            same,
            completion: None,
            is_rewritten: false,
            written: FxHashMap::default(),
            observed_later: FxHashSet::default(),
        };
        for position in &all.same {
            let Times { invoked, completed } = times(&operations[*position]);
            if invoked > observed.completed {
                all.observed_later.extend(observed_value(&operations[*position]));
            }
            let Some(value) = written(&operations[*position]) else { continue };
            let (first, count) = all.written.entry(value).or_insert((invoked, 0));
            (*first, *count) = (invoked.min(*first), *count + 1);
            if value == old && invoked > observed.completed {
                all.is_rewritten = true;
            } else if value == old {
                all.completion = all.completion.max(Some(completed));
            }
        }
        let may_be_old = all.follows_old_writes(observed.invoked) && (old == initial || all.written.contains_key(old));
        may_be_old.then_some(all)
    }

    fn finding(&self, witness: &[usize]) -> Option<Finding> {
        let proofs = self.proofs();
        let shown = proofs.iter().copied().find(|proof| witness.contains(proof));
        if let Some(lost) = self.lost(&proofs, shown) {
            return Some(lost);
        }
        match (shown, proofs.first()) {
            _ if !self.is_read() => None,
            (Some(shown), _) => Some(self.stale(shown, &short(self.left(shown)?))),
            (None, Some(first)) => Some(self.stale(*first, "another value")),
            (None, None) => self.lost_update(witness).or_else(|| self.went_back(witness)),
        }
    }

    fn is_read(&self) -> bool {
        matches!(self.operations[self.read].call, Call::Read { .. })
    }

    fn times(&self, position: usize) -> Times {
        times(&self.operations[position])
    }

    fn follows_old_writes(&self, time: u64) -> bool {
        self.completion.is_none_or(|completion| completion < time)
    }

    fn is_before_read(&self, position: usize) -> bool {
        self.times(position).completed < self.times(self.read).invoked
    }

    /// Whether the first write of the value began when the old value was certainly there.
    fn is_newer(&self, value: &Value) -> bool {
        value != self.old && self.written.get(value).is_some_and(|(first, _)| self.follows_old_writes(*first))
    }

    /// The operations that prove that the old value had been replaced before the read, by completion.
    fn proofs(&self) -> Vec<usize> {
        let proves = |position: &usize| {
            let operation = &self.operations[*position];
            let replaces = self.follows_old_writes(self.times(*position).invoked)
                && matches!(operation.outcome, Outcome::Ok(_))
                && written(operation).is_some_and(|value| value != self.old);
            let shows_newer = observed_value(operation)
                .is_some_and(|value| self.is_newer(value) || self.is_present_until_later(*position, value));
            self.is_before_read(*position) && (replaces || shows_newer)
        };
        let mut proofs: Vec<usize> = self.same.iter().copied().filter(proves).collect();
        proofs.sort_by_key(|position| self.times(*position).completed);
        proofs
    }

    /// Whether another value that was observed before the read was also observed after it, and written only once.
    fn is_present_until_later(&self, observed: usize, value: &Value) -> bool {
        value != self.old
            && self.follows_old_writes(self.times(observed).invoked)
            && self.observed_later.contains(value)
            && self.written.get(value).is_some_and(|(_, count)| *count == 1)
    }

    /// `None` unless the history shows that the newer values are gone. `shown` is a proof that the witness has.
    fn lost(&self, proofs: &[usize], shown: Option<usize>) -> Option<Finding> {
        let first = *proofs.first()?;
        let last = *proofs.last()?;
        let value = self.left(shown.unwrap_or(last)).filter(|value| *value != self.old)?;
        let is_gone_at_end = self.is_present_at_end();
        let is_gone_since_read = !self.has_newer_later(first)
            && !self.observed_later.contains(value)
            && !self.final_values().any(|found| found == value)
            && self.is_present_since(self.times(first).completed);
        if !is_gone_at_end && !is_gone_since_read {
            return None;
        }
        let key = self.key;
        let change = match shown {
            Some(proof) if written(&self.operations[proof]).is_some() => {
                format!("the value {} of {key} was acknowledged, but lost", short(value))
            }
            Some(_) => format!("the value {} of {key} had been read, but lost", short(value)),
            None => format!("a write to {key} was lost"),
        };
        let observer = if self.is_read() { "read returned" } else { "compare-and-set found" };
        let since = is_gone_since_read.then_some(self.read);
        Some(Finding {
            kind: Kind::LostWrite,
            summary: format!("{change}: a later {observer} {}", short(self.old)),
            missing: Some(Missing { status: ChangeStatus::Lost, observed: last, missed: self.read }),
            claim: Some(Claim::Lost { key: key.clone(), value: value.clone(), since }),
        })
    }

    /// `new` describes the value that the proof has left.
    fn stale(&self, proof: usize, new: &str) -> Finding {
        let old = short(self.old);
        let age = age(self.operations, proof, self.read);
        let status = if self.has_newer_later(proof) { ChangeStatus::Behind } else { ChangeStatus::Unknown };
        let scope = ClaimScope { except: None, after: Some(proof), before: Some(self.read) };
        // An earlier read that overlaps the old write proves the change by its value, not by its time.
        let is_proven_by_time = self.follows_old_writes(self.times(proof).invoked);
        Finding {
            kind: Kind::StaleRead,
            summary: format!("a client read {old} from {}, although {new} had replaced it {age} earlier", self.key),
            missing: Some(Missing { status, observed: proof, missed: self.read }),
            claim: is_proven_by_time.then(|| Claim::NoWrite { key: self.key.clone(), value: self.old.clone(), scope }),
        }
    }

    /// The value of the register after the operation.
    fn left(&self, position: usize) -> Option<&'a Value> {
        let operation = &self.operations[position];
        written(operation).or_else(|| observed_value(operation))
    }

    /// The results of the final reads.
    fn final_values(&self) -> impl Iterator<Item = &'a Value> {
        let operations = self.operations;
        let same = self.same.iter().map(move |position| &operations[*position]);
        same.filter(|read| read.is_final).filter_map(observed_value)
    }

    /// Whether something newer than the old value, and not written later, was observed during the read or after it.
    fn has_newer_later(&self, proof: usize) -> bool {
        let invoked = self.times(self.read).invoked;
        let is_newer =
            |value: &Value| self.is_newer(value) && self.written.get(value).is_some_and(|(first, _)| *first < invoked);
        // A compare-and-set has observed the old value before it replaced it.
        let observed_by_proof = observed_value(&self.operations[proof]).filter(|value| *value != self.old);
        observed_by_proof.is_some_and(|value| self.observed_later.contains(value))
            || self.same.iter().any(|position| {
                self.times(*position).completed > invoked
                    && observed_value(&self.operations[*position]).is_some_and(is_newer)
            })
    }

    /// Whether all final reads returned the old value, although it was not written again.
    fn is_present_at_end(&self) -> bool {
        !self.is_rewritten
            && !Ends::of(self.operations).is_incomplete(self.key)
            && self.final_values().next().is_some()
            && self.final_values().all(|value| value == self.old)
    }

    /// Whether the system as a whole still had the old value after this time, and not only one node.
    fn is_present_since(&self, since: u64) -> bool {
        let is_replaced_later = self.same.iter().any(|position| {
            let operation = &self.operations[*position];
            matches!((&operation.call, &operation.outcome), (Call::Cas { from, .. }, Outcome::Ok(returned))
                if from == self.old && matches!(plain(returned), Returned::Swapped) && self.times(*position).invoked > since)
        });
        !self.is_rewritten && (is_replaced_later || self.has_one_node())
    }

    fn has_one_node(&self) -> bool {
        let mut nodes = self
            .operations
            .iter()
            .filter(|operation| matches!(operation.outcome, Outcome::Ok(_)))
            .map(Operation::responder);
        nodes.next().flatten().is_some_and(|first| nodes.all(|node| node == Some(first)))
    }

    /// A compare-and-set to the old value and a write took effect at the same time, and the written value was never read.
    fn lost_update(&self, witness: &[usize]) -> Option<Finding> {
        let is_unobserved =
            |value| self.same.iter().all(|position| observed_value(&self.operations[*position]) != Some(value));
        let is_done = |position: usize| matches!(self.operations[position].outcome, Outcome::Ok(_));
        witness.iter().copied().filter(|swap| is_done(*swap)).find_map(|swap| {
            let Call::Cas { from, .. } = &self.operations[swap].call else { return None };
            let swapped = (written(&self.operations[swap]) == Some(self.old)).then(|| self.times(swap))?;
            let lost = witness.iter().copied().find(|write| {
                let times = self.times(*write);
                let overlaps = times.invoked < swapped.completed && swapped.invoked < times.completed;
                let value = written(&self.operations[*write]).filter(|value| *value != self.old);
                overlaps && is_done(*write) && self.is_before_read(*write) && value.is_some_and(is_unobserved)
            })?;
            if !self.is_present_at_end() && !self.is_present_since(self.times(lost).completed.max(swapped.completed)) {
                return None;
            }
            let value = self.left(lost)?;
            let new = short(value);
            let key = self.key;
            let from = short(from);
            let old = short(self.old);
            Some(Finding {
                kind: Kind::LostUpdate,
                summary: format!(
                    "the write of {new} to {key} was acknowledged, but lost: at the same time, a client replaced {from} by {old}"
                ),
                missing: Some(Missing { status: ChangeStatus::Lost, observed: lost, missed: self.read }),
                claim: Some(Claim::Lost { key: key.clone(), value: value.clone(), since: Some(lost) }),
            })
        })
    }

    /// Two reads contradict each other, and it is not certain which one is wrong.
    fn went_back(&self, witness: &[usize]) -> Option<Finding> {
        let is_other = |position: &usize| {
            self.follows_old_writes(self.times(*position).invoked)
                && self.is_before_read(*position)
                && observed_value(&self.operations[*position]).is_some_and(|value| value != self.old)
        };
        let earlier = witness.iter().copied().find(is_other)?;
        let scope = ClaimScope { except: None, after: Some(earlier), before: Some(self.read) };
        let new = short(observed_value(&self.operations[earlier])?);
        let old = short(self.old);
        Some(Finding {
            kind: Kind::StaleRead,
            summary: format!(
                "the value of {} went back from {new} to {old}, although no client wrote {old} in between",
                self.key
            ),
            missing: None,
            claim: Some(Claim::NoWrite { key: self.key.clone(), value: self.old.clone(), scope }),
        })
    }
}

/// The value that the operation wrote, if it took effect.
fn written(operation: &Operation) -> Option<&Value> {
    access::written(&operation.call, access::returned(operation).map(plain))
}

/// The value that the operation certainly observed.
fn observed_value(operation: &Operation) -> Option<&Value> {
    match (&operation.call, plain(access::returned(operation)?)) {
        (Call::Read { .. }, Returned::Value(value)) => Some(value),
        (Call::Cas { from, .. }, Returned::Swapped) => Some(from),
        (Call::Cas { .. }, Returned::NotSwapped { current }) => current.as_ref(),
        _ => None,
    }
}

/// A register with its operations, and the values that they wrote or read.
#[derive(Default)]
struct Register<'a> {
    writes: Vec<(&'a Value, Times)>,
    reads: Vec<(&'a Value, Times)>,
}

/// Counts the reads of registers that returned a value that had certainly been replaced before their invocation: every
/// write of the value had completed before another write was invoked, and that one completed before the read was
/// invoked.
pub(crate) fn old_values(operations: &[Operation], initial: &Value) -> Option<Damage> {
    let mut registers: FxHashMap<&Key, Register<'_>> = FxHashMap::default();
    for operation in operations {
        let Some(key) = operation.call.key() else { continue };
        let register = registers.entry(key).or_default();
        let times = times(operation);
        let returned = access::returned(operation).map(plain);
        if !matches!(operation.outcome, Outcome::Fail(_))
            && let Some(written) = access::written(&operation.call, returned)
        {
            register.writes.push((written, times));
        }
        if let (Call::Read { .. }, Some(Returned::Value(observed))) = (&operation.call, returned) {
            register.reads.push((observed, times));
        }
    }
    let old: usize = registers.values().map(|register| register.old(initial)).sum();
    let reads = registers.values().map(|register| register.reads.len() as u64).sum();
    (old > 0).then_some(Damage::OldValues { old: old as u64, reads })
}

impl Register<'_> {
    fn old(&self, initial: &Value) -> usize {
        // A value that was not written by then is wrong, but not old.
        let mut written: FxHashMap<&Value, u64> = FxHashMap::default();
        written.insert(initial, 0);
        for (value, times) in &self.writes {
            let first = written.entry(value).or_insert(times.invoked);
            *first = times.invoked.min(*first);
        }
        let all =
            LeftOut::new(self.writes.iter().copied(), self.writes.iter().map(|(value, times)| (*value, *times, 0)));
        let is_old = |(value, times): &&(&Value, Times)| {
            written.get(value).is_some_and(|first| *first <= times.completed)
                && all.replaced_by(*value, *times).is_some()
        };
        self.reads.iter().filter(is_old).count()
    }
}
