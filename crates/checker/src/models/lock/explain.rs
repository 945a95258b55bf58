//! Explanations of contradictions about a lock.

use rashomon_history::{Call, Returned};

use super::kinds::{Rules, Step};
use super::operation::{LockContradiction, LockRules, LockViolation};
use crate::model::Contradiction;
use crate::models::claims::{Claims, writes_value};
use crate::operation::{Entry, Partition};
use crate::report::{Claim, ClaimScope, Kind};

pub(super) fn explain_violation(
    violation: &LockViolation,
    rules: Rules,
    partition: &Partition<'_, Call, Returned>,
) -> Contradiction {
    let describer = Describer { partition, rules, claims: Claims::new(partition, writes_value) };
    let explanation = match &violation.contradiction {
        LockContradiction::TooMany { holds } => describer.too_many(holds),
        LockContradiction::TooFewVersions { hold, others } => describer.no_capacity(*hold, others),
        LockContradiction::HeldAlready { held, again } => describer.held_already(held, *again),
        LockContradiction::NotHeld { release } => describer.not_held(*release),
        LockContradiction::TokenChanged { first, again } => describer.token_changed(*first, *again),
        LockContradiction::TokenReused { first, second, .. } => describer.token_reused(*first, *second),
        LockContradiction::TokenOrder { smaller, end, larger } => describer.token_order((*smaller, *end), *larger),
        LockContradiction::NotInTurn { stuck, acquired, may_have_acquired, released, may_have_released } => {
            let acquires = (*acquired, *may_have_acquired);
            describer.not_in_turn(*stuck, acquires, (*released, *may_have_released))
        }
    };
    describer.claims.into_violation(explanation, violation.operations.clone())
}

struct Describer<'a> {
    partition: &'a Partition<'a, Call, Returned>,
    rules: Rules,
    claims: Claims<'a, 'a>,
}

/// The first and the last operation of a hold.
type Hold = (u32, Option<u32>);

impl Describer<'_> {
    fn step(&self, index: u32) -> Option<Step<'_>> {
        let entry = self.partition.recorded(index);
        Step::new(entry.call, entry.returned)
    }

    fn owner(&self, index: u32) -> String {
        self.step(index).map_or(String::new(), |step| step.owner.to_string())
    }

    fn token(&self, index: u32) -> String {
        self.step(index).and_then(|step| step.token).map_or("no token".into(), |token| format!("token {token}"))
    }

    /// When the owner released the hold.
    fn status(&self, (first, end): Hold) -> String {
        match end {
            Some(end) => format!("released it only from {} on", self.partition.started_at(end)),
            None if self.is_never_released(first) => "never released it".into(),
            None => "had not released it by then".into(),
        }
    }

    fn is_never_released(&self, acquire: u32) -> bool {
        let Some(Step { owner, .. }) = self.step(acquire) else { return false };
        let scope = ClaimScope { after: Some(self.claims.position(acquire)), ..ClaimScope::default() };
        let releases =
            |entry: &Entry<'_, Call, Returned>| matches!(entry.call, Call::Release { owner: by, .. } if by == owner);
        self.claims.none(scope, releases, |key| Claim::NoRelease { key, owner: owner.clone(), scope })
    }

    /// For example "process 3 acquired l for 3 by 0.2 s and released it only from 0.7 s on".
    fn held(&self, (first, end): Hold) -> String {
        format!(
            "{} by {} and {}",
            self.partition.did(first),
            self.partition.completion(first),
            self.status((first, end))
        )
    }

    /// The kind of contradiction if too much is held, with a description.
    fn excess(&self) -> (Kind, String) {
        match self.rules {
            Rules::Owned(LockRules::Semaphore { permits }) => {
                (Kind::TooManyPermits, format!("more than the {permits} permits that there are"))
            }
            Rules::Ownerless | Rules::Owned(LockRules::Exclusive { .. }) => {
                (Kind::DoubleGrant, "two owners at once".into())
            }
        }
    }

    fn too_many(&self, holds: &[Hold]) -> (Kind, String) {
        let (kind, excess) = self.excess();
        if let [(first, _)] = holds {
            return (kind, format!("{}, {excess}.", self.partition.did(*first)));
        }
        let description: Vec<String> = holds.iter().map(|hold| self.held(*hold)).collect();
        let last =
            holds.iter().map(|(first, _)| *first).max_by_key(|first| self.partition.entries[*first as usize].completed);
        let when = last.map_or(String::new(), |last| self.partition.completion(last));
        (kind, format!("{}. So at {when} they held {excess}.", description.join("; ")))
    }

    fn no_capacity(&self, (acquire, release): (u32, u32), others: &[Hold]) -> (Kind, String) {
        let (kind, excess) = self.excess();
        let known = if self.partition.entries[release as usize].is_optional() { acquire } else { release };
        let later = [acquire, release].into_iter().max_by_key(|index| self.partition.entries[*index as usize].invoked);
        let from = self.partition.started_at(later.unwrap_or(known));
        let owner = self.owner(release);
        let description = format!(
            "{} and {}, so {owner} held it at some moment from {from} to {}",
            self.partition.did(acquire),
            self.partition.did(release),
            self.partition.completion(known)
        );
        if others.is_empty() {
            return (kind, format!("{description}: {excess}."));
        }
        let others: Vec<String> = others.iter().map(|hold| self.held(*hold)).collect();
        (kind, format!("{description}. But all that time: {}. That makes {excess}.", others.join("; ")))
    }

    fn held_already(&self, held: &[u32], again: u32) -> (Kind, String) {
        let description: Vec<String> = held
            .iter()
            .map(|index| format!("{} by {}", self.partition.did(*index), self.partition.completion(*index)))
            .collect();
        let limit = match held.len() {
            1 => "held it already".into(),
            count => format!("held it {count} times already, which is the limit"),
        };
        let text = format!(
            "{}, from {} to {}, although {} {limit} and had not released it: {}.",
            self.partition.did(again),
            self.partition.started_at(again),
            self.partition.completion(again),
            self.owner(again),
            description.join("; ")
        );
        (if held.len() == 1 { Kind::DoubleGrant } else { Kind::TooManyPermits }, text)
    }

    fn not_held(&self, release: u32) -> (Kind, String) {
        let text = format!(
            "{}, from {} to {}, although {} had nothing left to release then.",
            self.partition.did(release),
            self.partition.started_at(release),
            self.partition.completion(release),
            self.owner(release)
        );
        (Kind::ForeignRelease, text)
    }

    fn token_changed(&self, first: u32, again: u32) -> (Kind, String) {
        let text = format!(
            "{} by {}, and then {}, from {} to {}, without a release between: the {} of the hold became {}.",
            self.partition.did(first),
            self.partition.completion(first),
            self.partition.did(again),
            self.partition.started_at(again),
            self.partition.completion(again),
            self.token(first),
            self.token(again)
        );
        (Kind::TokenChanged, text)
    }

    fn token_reused(&self, first: u32, second: u32) -> (Kind, String) {
        let text = format!(
            "{}, and {}: two holds have the same token.",
            self.partition.did(first),
            self.partition.did(second)
        );
        (Kind::TokenReused, text)
    }

    fn token_order(&self, (smaller, end): Hold, larger: u32) -> (Kind, String) {
        let entries = &self.partition.entries;
        let text = if entries[larger as usize].precedes(&entries[smaller as usize]) {
            format!(
                "{} by {}, and {} only from {} on: the later hold has the smaller token.",
                self.partition.did(larger),
                self.partition.completion(larger),
                self.partition.did(smaller),
                self.partition.started_at(smaller)
            )
        } else {
            format!(
                "{} and {}, but {} by {} with a larger token, which is for a later hold.",
                self.partition.did(smaller),
                self.status((smaller, end)),
                self.partition.did(larger),
                self.partition.completion(larger)
            )
        };
        (Kind::TokenNotMonotone, text)
    }

    fn not_in_turn(&self, stuck: u32, acquires: (usize, usize), releases: (usize, usize)) -> (Kind, String) {
        let did = self.partition.did(stuck);
        let completion = self.partition.completion(stuck);
        if acquires.0 > releases.1 + 1 {
            let text = format!(
                "{did} by {completion}. By then it was acquired {} times since it was last certainly free, but at most {} \
                 releases had begun: there were two holders at once.",
                acquires.0, releases.1
            );
            return (Kind::DoubleGrant, text);
        }
        if releases.0 > acquires.1 {
            let text = format!(
                "{did} by {completion}. By then it was released {} times since it was last certainly free, but at most {} \
                 acquires had begun: nobody held it.",
                releases.0, acquires.1
            );
            return (Kind::ForeignRelease, text);
        }
        let text =
            format!("{did} by {completion}, but no order of the acquires and releases invoked by then allows it.");
        (Kind::NotLinearizable, text)
    }
}
