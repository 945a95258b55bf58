//! Finds the holds of a semaphore's permits.
//!
//! A release returns the permits that its owner acquired last. As with a lock, an owner that releases more than it
//! holds needs an acquire with unknown outcome. Without another acquire, a release with unknown outcome can only end a
//! hold that has no other end: the first such release ends the first such hold. So the owner holds as few permits as
//! possible at every point in time.
//!
//! If the owner also has acquires with unknown outcome, or operations on several permits, an unknown release may have
//! done more. Then it is not certain which holds it ended.

use super::operation::{Failed, LockContradiction, LockOperation};
use super::owners::{Owners, Spares};
use super::schedule::{Hold, NEVER, Point, schedule};

/// A legal order of the operations that took effect.
pub(super) fn order<O>(operations: &[LockOperation<O>], owners: &Owners, permits: u32) -> Result<Vec<u32>, Failed> {
    let mut found = Permits { operations, owners, holds: Vec::new(), ends_are_certain: true };
    for owner in owners.all() {
        found.find(owner)?;
    }
    let points = schedule(&found.holds, permits)?;
    Ok(found.order(&points))
}

struct Permits<'a, O> {
    operations: &'a [LockOperation<O>],
    owners: &'a Owners,
    holds: Vec<Hold>,
    /// Whether the unknown releases of this owner can only have ended holds that have no other end.
    ends_are_certain: bool,
}

impl<O> Permits<'_, O> {
    fn find(&mut self, owner: u32) -> Result<(), Failed> {
        let operations = self.operations;
        let owners = self.owners;
        self.ends_are_certain = owners.unknown_acquires(owner).is_empty()
            && owners
                .known(owner)
                .iter()
                .chain(owners.unknown_releases(owner))
                .all(|index| self.has_one_permit(*index));
        let mut acquires = Spares::new(owners.unknown_acquires(owner));
        let mut releases = Spares::new(owners.unknown_releases(owner));
        // The acquires, with the number of permits that are not released yet.
        let mut held: Vec<(u32, u32)> = Vec::new();
        for index in owners.known(owner) {
            let operation = &operations[*index as usize];
            if operation.is_acquire() {
                held.push((*index, operation.permits()));
                continue;
            }
            let mut left = operation.permits();
            while left > 0 {
                let Some((acquire, rest)) = held.last_mut() else {
                    let acquire = self.needed(owner, *index, left, &mut acquires)?;
                    self.hold(owner, acquire, Some(*index), left);
                    break;
                };
                let acquire = *acquire;
                let permits = left.min(*rest);
                left -= permits;
                *rest -= permits;
                if *rest == 0 {
                    held.pop();
                }
                self.hold(owner, acquire, Some(*index), permits);
            }
        }
        for (acquire, permits) in held {
            let is_whole = operations[acquire as usize].permits() == permits;
            let ends_it = |release: &u32| is_whole && operations[*release as usize].permits() == permits;
            let release = releases.peek(operations, NEVER).filter(ends_it);
            if release.is_some() {
                releases.take(operations, NEVER);
            }
            self.hold(owner, acquire, release, permits);
        }
        Ok(())
    }

    /// Takes the acquire with unknown outcome that is needed if a release returns more permits than its owner holds.
    fn needed(&self, owner: u32, release: u32, left: u32, acquires: &mut Spares<'_>) -> Result<u32, Failed> {
        let operation = &self.operations[release as usize];
        let whole = operation.permits() == left;
        match acquires.take(self.operations, operation.completed) {
            Some(acquire) if whole && self.operations[acquire as usize].permits() == left => Ok(acquire),
            Some(_) => {
                Err(Failed::NotApplicable("an unknown acquire and a release are of different numbers of permits"))
            }
            None if self.owners.unknown_acquires(owner).iter().all(|index| self.has_one_permit(*index)) => {
                Err(Failed::Contradiction(LockContradiction::NotHeld { release }))
            }
            None => Err(Failed::NotApplicable("an unknown acquire is of several permits")),
        }
    }

    fn has_one_permit(&self, index: u32) -> bool {
        self.operations[index as usize].permits() == 1
    }

    fn hold(&mut self, owner: u32, acquire: u32, release: Option<u32>, permits: u32) {
        let begin = &self.operations[acquire as usize];
        let end = release.map(|release| &self.operations[release as usize]);
        let last_invoked = end.map_or(NEVER, |end| end.invoked.max(begin.invoked));
        let first_release = self.owners.unknown_releases(owner).first();
        self.holds.push(Hold {
            first_completed: begin.end().min(end.map_or(NEVER, LockOperation::end)),
            last_invoked,
            permits,
            members: (0, 0),
            first: acquire,
            last: release.unwrap_or(acquire),
            is_certain: self.ends_are_certain
                || first_release.is_none_or(|release| self.operations[*release as usize].invoked >= last_invoked),
        });
    }

    /// Puts releases as early as possible and acquires as late as possible. The operations of a brief hold both come at
    /// its time.
    fn order(&self, points: &[Point]) -> Vec<u32> {
        let mut by_point: Vec<(u64, u8, u32)> = Vec::with_capacity(self.operations.len());
        let mut is_ordered = vec![false; self.operations.len()];
        for (hold, point) in self.holds.iter().zip(points).filter(|(hold, _)| hold.is_brief()) {
            for index in [hold.first, hold.last] {
                is_ordered[index as usize] = true;
                by_point.push((point.time, 1, index));
            }
        }
        for hold in self.holds.iter().filter(|hold| !hold.is_brief()) {
            for index in [hold.first].into_iter().chain(hold.end()) {
                let operation = &self.operations[index as usize];
                if !std::mem::replace(&mut is_ordered[index as usize], true) {
                    by_point.push(if operation.is_acquire() {
                        (hold.first_completed, 2, index)
                    } else {
                        (hold.last_invoked, 0, index)
                    });
                }
            }
        }
        // The acquire of a brief hold comes before its release.
        by_point.sort_by_key(|(time, class, _)| (*time, *class));
        by_point.into_iter().map(|(_, _, index)| index).collect()
    }
}
