//! Locks and semaphores, in O(n log n), with owners, reentrancy, fencing tokens and unknown outcomes.
//!
//! A lock with owners is held in *holds*, similar to the blocks of a register: an acquire, the release by the same
//! owner, and no operation of another owner between them. The order of an owner's operations determines its holds,
//! because these operations don't overlap (`holds.rs`). A hold certainly lasts from the completion of its acquire to
//! the invocation of its release, so two holds contradict each other iff these times overlap (`schedule.rs`). With
//! fencing tokens, the order of the holds is known and only has to be checked against their times (`tokens.rs`).
//!
//! Operations on a lock without owners must alternate between acquires and releases, see `ownerless.rs`.
//!
//! The definitions are those of Hazelcast's models for Knossos (its fenced lock, CP subsystem). The rules and the
//! treatment of unknown outcomes were developed here.

use std::collections::BTreeSet;
use std::hash::Hash;

use super::operation::{Failed, LockContradiction, LockOperation, LockResult, LockRules, LockViolation};
use super::owners::Owners;
use super::{holds, permits};

/// Decides whether the operations on an initially free lock are linearizable. The completed operations of each owner
/// must not overlap. `operations` must be ordered by invocation.
///
/// Unknown outcomes are decided exactly, with these exceptions: a release and an acquire of the same owner are unknown
/// and may have split a hold; unknown releases of a reentrant lock may have ended a hold early; an owner has operations
/// on several permits and unknown ones. Even then, a legal order that is found is a correct result.
///
/// ```
/// use rashomon_checker::models::lock::{LockResult, LockOperation, LockRules, LockStep, check_owned_lock};
///
/// let acquire = |owner, invoked, completed| LockOperation {
///     step: LockStep::Acquire { permits: 1, token: None },
///     owner,
///     is_known: true,
///     invoked,
///     completed,
/// };
/// let rules = LockRules::Exclusive { holds_max: 1, is_fenced: false };
/// // Both owners hold the lock forever.
/// let result = check_owned_lock(&[acquire("a", 0, 1), acquire("b", 2, 3)], rules);
/// assert!(matches!(result, LockResult::Invalid(violation) if violation.operations == [0, 1]));
/// ```
pub fn check_owned_lock<O: Copy + Eq + Hash>(operations: &[LockOperation<O>], rules: LockRules) -> LockResult {
    let Some(owners) = Owners::new(operations) else {
        return LockResult::NotApplicable("operations of one owner overlap");
    };
    let found = match rules {
        LockRules::Exclusive { holds_max: 0, .. } => Err(Failed::NotApplicable("the lock has a hold limit of 0")),
        LockRules::Exclusive { holds_max, is_fenced } => holds::order(operations, &owners, holds_max, is_fenced),
        LockRules::Semaphore { permits } => permits::order(operations, &owners, permits),
    };
    match found {
        Ok(order) => LockResult::Valid(order),
        Err(Failed::NotApplicable(reason)) => LockResult::NotApplicable(reason),
        Err(Failed::Contradiction(contradiction)) => {
            LockResult::Invalid(Closure::new(operations, &owners, rules).violation(contradiction))
        }
    }
}

/// Adds the operations to a contradiction that it needs to be valid without the rest of the history.
///
/// Other owners can be left out: the rest stays legal without them. Of the same owner, whole holds can be left out, and
/// everything that was invoked after the last kept operation completed. Operations with unknown outcome can be left out
/// only if the rest does not need them.
pub(super) struct Closure<'a, O> {
    operations: &'a [LockOperation<O>],
    owners: &'a Owners,
    rules: LockRules,
}

impl<'a, O> Closure<'a, O> {
    pub(super) fn new(operations: &'a [LockOperation<O>], owners: &'a Owners, rules: LockRules) -> Self {
        Self { operations, owners, rules }
    }

    pub(super) fn violation(&self, contradiction: LockContradiction) -> LockViolation {
        let mut kept: BTreeSet<u32> = contradiction.core().into_iter().collect();
        // If the owner tried to release the lock earlier, only the last operation of the hold proves that the hold
        // lasted until then.
        let tried = |index: &u32| {
            let end = &self.operations[*index as usize];
            let releases = self.owners.unknown_releases(self.owners.by_operation[*index as usize]);
            end.is_known
                && releases.first().is_some_and(|first| self.operations[*first as usize].invoked <= end.completed)
        };
        kept.extend(contradiction.ends().into_iter().filter(tried));
        loop {
            let before = kept.len();
            let ends = kept.iter().map(|index| &self.operations[*index as usize]).filter(|kept| kept.is_known);
            let horizon = ends.map(|kept| kept.completed).max().unwrap_or(0);
            let owners: BTreeSet<u32> = kept.iter().map(|index| self.owners.by_operation[*index as usize]).collect();
            for owner in owners {
                self.add(owner, horizon, &mut kept);
            }
            if kept.len() == before {
                return LockViolation { contradiction, operations: kept.into_iter().collect() };
            }
        }
    }

    /// Adds the operations of the owner that the kept ones need, if they were invoked by the horizon.
    fn add(&self, owner: u32, horizon: u64, kept: &mut BTreeSet<u32>) {
        let within = |indices: &'a [u32]| {
            let started_at = indices.partition_point(|index| self.operations[*index as usize].invoked <= horizon);
            &indices[..started_at]
        };
        let known = within(self.owners.known(owner));
        let acquires = within(self.owners.unknown_acquires(owner));
        let releases = within(self.owners.unknown_releases(owner));
        let is_reentrant_fenced = matches!(self.rules, LockRules::Exclusive { holds_max: 2.., is_fenced: true });
        let needs_unknown =
            !releases.is_empty() || !acquires.is_empty() && (is_reentrant_fenced || self.is_short(known, kept));
        if needs_unknown {
            kept.extend(acquires.iter().chain(releases));
            let is_exclusive = matches!(self.rules, LockRules::Exclusive { holds_max: 1, .. });
            self.add_known(known, is_exclusive, kept);
        } else {
            self.add_sessions(known, kept);
        }
    }

    /// Whether the kept operations release more than they acquire.
    fn is_short(&self, known: &[u32], kept: &BTreeSet<u32>) -> bool {
        let mut held = 0;
        known.iter().filter(|index| kept.contains(index)).any(|index| {
            held += self.change(*index);
            held < 0
        })
    }

    fn change(&self, index: u32) -> i64 {
        let operation = &self.operations[index as usize];
        if operation.is_acquire() { i64::from(operation.permits()) } else { -i64::from(operation.permits()) }
    }

    /// Adds all operations. With `without_holds`, this skips whole holds of which nothing is kept: an acquire and the
    /// release that comes directly after it, if no acquire comes directly before.
    fn add_known(&self, known: &[u32], without_holds: bool, kept: &mut BTreeSet<u32>) {
        let is_acquire = |number: usize| known.get(number).is_some_and(|index| self.change(*index) > 0);
        let mut number = 0;
        while number < known.len() {
            let follows_acquire = number > 0 && is_acquire(number - 1);
            let is_hold = is_acquire(number) && number + 1 < known.len() && !is_acquire(number + 1) && !follows_acquire;
            if without_holds && is_hold && known[number..number + 2].iter().all(|index| !kept.contains(index)) {
                number += 2;
            } else {
                kept.insert(known[number]);
                number += 1;
            }
        }
    }

    /// Adds the sessions in which an operation is kept. A session begins when the owner holds nothing, and ends when
    /// the owner has released everything.
    fn add_sessions(&self, known: &[u32], kept: &mut BTreeSet<u32>) {
        let mut held = 0;
        let mut first = 0;
        for (number, index) in known.iter().enumerate() {
            held = (held + self.change(*index)).max(0);
            if held > 0 && number + 1 < known.len() {
                continue;
            }
            let session = &known[first..=number];
            first = number + 1;
            if !session.iter().any(|index| kept.contains(index)) {
                continue;
            }
            match self.rules {
                LockRules::Exclusive { .. } => {
                    kept.insert(session[0]);
                    if held == 0 {
                        kept.insert(*index);
                    }
                }
                LockRules::Semaphore { .. } => kept.extend(session),
            }
        }
    }
}
