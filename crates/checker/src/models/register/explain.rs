//! Explanations of contradictions about a register.

use rashomon_history::{Call, Returned, Value};

use super::operation::{RegisterContradiction, RegisterViolation};
use crate::model::Contradiction;
use crate::models::claims::{Claims, Writes};
use crate::operation::Partition;
use crate::recorded::access;
use crate::report::{ClaimScope, Kind};

pub(crate) fn explain_violation(
    violation: &RegisterViolation,
    partition: &Partition<'_, Call, Returned>,
    initial: &Value,
    writes: Writes,
) -> Contradiction {
    let explain = Explain { partition, initial, claims: Claims::new(partition, writes) };
    let explanation = match &violation.contradiction {
        RegisterContradiction::NeverWritten { observer } => explain.never_written(*observer),
        RegisterContradiction::ReplacedTwice { producer, first, second } => {
            explain.replaced_twice(*producer, *first, *second)
        }
        RegisterContradiction::CasCycle { steps } => explain.cycle(steps),
        RegisterContradiction::Backwards { earlier, later, producers } => {
            explain.backwards(*earlier, *later, producers)
        }
        RegisterContradiction::Crossing { left_completed, right_invoked, right_completed, left_invoked, .. } => {
            explain.crossing([*left_completed, Some(*right_invoked), Some(*right_completed), Some(*left_invoked)])
        }
    };
    explain.claims.into_violation(explanation, violation.operations.clone())
}

struct Explain<'a> {
    partition: &'a Partition<'a, Call, Returned>,
    initial: &'a Value,
    claims: Claims<'a, 'a>,
}

impl Explain<'_> {
    fn call(&self, index: u32) -> &Call {
        self.partition.recorded(index).call
    }

    fn returned(&self, index: u32) -> Option<&Returned> {
        self.partition.recorded(index).returned
    }

    /// The value of the register after the operation.
    fn left_behind(&self, index: u32) -> &Value {
        let observed = match self.returned(index) {
            Some(Returned::Value(value) | Returned::NotSwapped { current: Some(value) }) => Some(value),
            _ => None,
        };
        observed.or_else(|| access::written(self.call(index), None)).unwrap_or(self.initial)
    }

    fn is_read(&self, index: u32) -> bool {
        matches!(self.call(index), Call::Read { .. })
    }

    fn whole(&self, index: u32) -> String {
        self.partition.did(index)
    }

    /// The value that the operation found in the register.
    fn found(&self, observer: u32) -> &Value {
        match (self.call(observer), self.returned(observer)) {
            (Call::Cas { from, .. }, Some(Returned::Swapped) | None) => from,
            _ => self.left_behind(observer),
        }
    }

    fn never_written(&self, observer: u32) -> (Kind, String) {
        match self.claims.unwritten(self.found(observer), observer, "written") {
            Some((kind, was)) => (kind, format!("{}, but {} {was}.", self.whole(observer), self.found(observer))),
            None => self.overwritten(observer),
        }
    }

    /// Explains an observed value whose earlier writes were left out, because they had been replaced.
    fn overwritten(&self, observer: u32) -> (Kind, String) {
        let value = self.found(observer);
        let did = self.whole(observer);
        match self.last_change(value, &[observer], observer) {
            Some(change) => {
                let kind = if self.is_read(observer) { Kind::StaleRead } else { Kind::OrderViolation };
                let text = format!("{}; then {did}. But {value} was not written in between.", self.whole(change));
                (kind, text)
            }
            None => (Kind::NotLinearizable, format!("{did}, but no write of {value} can be its source.")),
        }
    }

    /// An operation that wrote another value before the observers were invoked, if only `except` can have written the
    /// value between it and them.
    fn last_change(&self, value: &Value, observers: &[u32], except: u32) -> Option<u32> {
        let entry = |index: u32| self.partition.recorded(index);
        let is_change = |index: &u32| {
            access::written(self.call(*index), self.returned(*index)).is_some_and(|other| other != value)
                && observers.iter().all(|observer| entry(*index).precedes(entry(*observer)))
        };
        let change = (0..self.partition.len() as u32).rfind(is_change)?;
        let last = observers.iter().copied().max_by_key(|observer| entry(*observer).completed)?;
        self.no_write_between(value, (change, last), Some(except)).then_some(change)
    }

    fn no_write_between(&self, value: &Value, (after, before): (u32, u32), except: Option<u32>) -> bool {
        let position = |index: u32| self.claims.position(index);
        let after = Some(position(after));
        let before = Some(position(before));
        self.claims.no_write(value, ClaimScope { except: except.map(position), after, before })
    }

    fn replaced_twice(&self, producer: Option<u32>, first: u32, second: u32) -> (Kind, String) {
        let found = match self.call(first) {
            Call::Cas { from, .. } => from,
            _ => self.initial,
        };
        let reason = match producer {
            Some(producer) if self.claims.only_write(found, producer) => {
                format!("{found} was written only once: {}", self.whole(producer))
            }
            Some(producer) => {
                let change = self.last_change(found, &[first, second], producer);
                let since = change.map_or(String::new(), |change| format!("after {}, ", self.whole(change)));
                format!("{since}only one write of {found} can be their source: {}", self.whole(producer))
            }
            None if self.claims.no_write(found, ClaimScope::default()) => {
                format!("{found} was the initial value and was not written again")
            }
            None => format!("only the initial value {found} can be their source"),
        };
        (Kind::LostUpdate, format!("{}; and {}. But {reason}.", self.whole(first), self.whole(second)))
    }

    fn cycle(&self, steps: &[u32]) -> (Kind, String) {
        let steps: Vec<String> = steps.iter().map(|index| self.whole(*index)).collect();
        let text = format!(
            "{}. Each needs the value of the one before it, and the first needs that of the last.",
            steps.join("; ")
        );
        (Kind::Cycle, text)
    }

    fn backwards(&self, earlier: u32, later: u32, producers: &[u32]) -> (Kind, String) {
        let old = self.left_behind(earlier);
        let new = self.left_behind(later);
        if producers.last() == Some(&earlier) && producers.len() == 1 || old == new {
            return match self.claims.unwritten(self.found(later), later, "written") {
                Some((Kind::ReadBeforeWrite, _))
                    if access::written(self.call(earlier), self.returned(earlier)).is_some() =>
                {
                    let text = format!("{}, before that was written: {}.", self.whole(later), self.whole(earlier));
                    (Kind::ReadBeforeWrite, text)
                }
                Some((kind, was)) => (kind, format!("{}, but {} {was}.", self.whole(later), self.found(later))),
                None => self.overwritten(later),
            };
        }
        let steps = producers.iter().copied().filter(|index| ![earlier, later].contains(index)).chain([later]);
        let steps: Vec<String> = steps.map(|index| self.whole(index)).collect();
        let kind = if self.is_read(earlier) { Kind::StaleRead } else { Kind::OrderViolation };
        (kind, format!("{}, but {old} had been replaced by then: {}.", self.whole(earlier), steps.join("; then ")))
    }

    /// `left_completed` completed before `right_invoked` was invoked, and `right_completed` completed before `left_invoked` was
    /// invoked.
    fn crossing(
        &self,
        [left_completed, right_invoked, right_completed, left_invoked]: [Option<u32>; 4],
    ) -> (Kind, String) {
        let (Some(right_invoked), Some(right_completed), Some(left_invoked)) =
            (right_invoked, right_completed, left_invoked)
        else {
            unreachable!("only the initial value has no operation")
        };
        let started_at = |index: u32| self.partition.entries[index as usize].invoked;
        let (old_completed, new_begins, new_completed, stale) = match left_completed {
            Some(left_completed) if started_at(right_invoked) > started_at(left_invoked) => {
                (Some(right_completed), left_invoked, left_completed, right_invoked)
            }
            _ => (left_completed, right_invoked, right_completed, left_invoked),
        };
        let old = self.left_behind(stale);
        let new = self.left_behind(new_completed);
        let text = match old_completed {
            None => format!(
                "{}, but {old} was the initial value, and {new} had replaced it by then: {}.",
                self.whole(stale),
                self.whole(new_completed)
            ),
            Some(completion) if completion == stale => {
                let writes = |number: &u32| access::written(self.call(*number), self.returned(*number)) == Some(new);
                let producer = (0..self.partition.len() as u32).find(writes);
                let reason = if self.no_write_between(new, (stale, new_begins), producer) {
                    format!("{new} was not written again in between")
                } else {
                    "no order of the writes allows that".into()
                };
                let [first, second, third] = [new_completed, stale, new_begins].map(|number| self.whole(number));
                format!("{first}; then {second}; then {third}. But {reason}.")
            }
            Some(old_completed) => {
                let shown = if new_completed == new_begins {
                    String::new()
                } else {
                    format!(" {new} was there by then: {}.", self.whole(new_completed))
                };
                format!(
                    "{}, but {new} had replaced {old} by then. {old} came first: {}; then {}.{shown}",
                    self.whole(stale),
                    self.whole(old_completed),
                    self.whole(new_begins)
                )
            }
        };
        (if self.is_read(stale) { Kind::StaleRead } else { Kind::OrderViolation }, text)
    }
}
