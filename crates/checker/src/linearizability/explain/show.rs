//! Selects the operations that show a violation.
//!
//! A violation is complete when an operation completes with which the history stops being linearizable. The witness
//! shows that moment: it contains that operation, and a few others that contradict it whatever else had happened by
//! then.

use super::first::{Suspicion, Violation, WitnessBudget};
use super::shrink::{Core, Shrinker};
use crate::linearizability::fragments::{ByRule, Fragments};
use crate::linearizability::prefix::Cutoff;
use crate::model::{Contradiction, FastPath, Model};
use crate::operation::{Entry, Partition};
use crate::report::{Claim, Kind};

/// The operations of a witness, with their explanation.
pub(super) struct Shown {
    /// Sorted indices.
    pub(super) operations: Vec<u32>,
    pub(super) kind: Kind,
    pub(super) explanation: String,
    pub(super) claims: Vec<Claim>,
    pub(super) is_minimal: bool,
    pub(super) is_confirmed: bool,
}

/// Shows violations of one object.
pub(super) struct Show<'s, 'a, M: Model> {
    pub(super) model: &'s M,
    /// All operations on the object.
    pub(super) whole: &'s Partition<'a, M::Call, M::Return>,
    pub(super) pace: &'s WitnessBudget,
}

impl<M: Model> Show<'_, '_, M> {
    pub(super) fn violation(&self, violation: Violation) -> Shown {
        let Violation { contradiction, until, stuck, .. } = violation;
        let Some(then) = stuck.map(|stuck| Cutoff::after_completion(self.whole, stuck)).or(until) else {
            let fragments = [Fragments::new(self.model, self.whole, self.pace.a_try)];
            return self.in_any_of(&fragments, &contradiction, None, std::iter::empty());
        };
        let beginning = then.prefix(self.whole);
        let known = then.known(self.whole);
        // Later outcomes may prove that the kept operations don't depend on others. Otherwise only what was known at
        // that moment counts.
        let fragments = [
            Fragments::new(self.model, &known, self.pace.a_try).with_hindsight(&self.whole.entries),
            Fragments::new(self.model, &beginning, self.pace.a_try),
        ];
        // Operations that were invoked later may explain more, such as a value that was read before it was written.
        let partitions = [&known, &beginning, self.whole];
        let by_rule = partitions.into_iter().filter_map(|partition| self.by_rule(partition));
        self.in_any_of(&fragments, &contradiction, stuck, by_rule)
    }

    fn by_rule(&self, partition: &Partition<'_, M::Call, M::Return>) -> Option<Contradiction> {
        if !self.pace.uses_rule || !self.pace.has_time_for(partition.len()) {
            return None;
        }
        match self.model.fast_path(partition) {
            FastPath::Invalid(violation) => Some(violation),
            FastPath::Valid(_) | FastPath::NotApplicable(_) => None,
        }
    }

    /// Returns the first explanation in which every operation is needed. If there is none, returns the first one whose
    /// operations contradict each other. Otherwise, looks for a contradiction near the operations that were found.
    fn in_any_of(
        &self,
        fragments: &[Fragments<'_, '_, M>],
        found: &Suspicion,
        stuck: Option<u32>,
        by_rule: impl Iterator<Item = Contradiction>,
    ) -> Shown {
        let shrinkers = || fragments.iter().map(|fragments| Shrinker { fragments, needed: stuck });
        let own = match found {
            Suspicion::Contradiction(violation) => Some(violation.clone()),
            Suspicion::Stuck(_) | Suspicion::Fragment(_) => None,
        };
        let mut best: Option<(&Fragments<'_, '_, M>, Core, Contradiction)> = None;
        let mut near: Vec<u32> = Vec::new();
        for violation in by_rule.chain(own) {
            if stuck.is_some_and(|stuck| !violation.operations.contains(&stuck)) {
                near.extend(&violation.operations);
                continue;
            }
            for shrinker in
                shrinkers().filter(|it| violation.operations.iter().all(|index| (*index as usize) < it.fragments.len()))
            {
                let core = shrinker.check(violation.operations.clone());
                if core.is_minimal {
                    return self.explained(shrinker.fragments, core, Some(violation), stuck);
                }
                if core.is_contradiction && best.is_none() {
                    best = Some((shrinker.fragments, core, violation.clone()));
                }
            }
        }
        if let Some((fragments, core, violation)) = best {
            return self.explained(fragments, core, Some(violation), stuck);
        }
        near.extend(found.operations());
        near.extend(stuck);
        near.sort_unstable();
        near.dedup();
        let cores = shrinkers().filter_map(|shrinker| {
            let near: Vec<u32> =
                near.iter().copied().filter(|index| (*index as usize) < shrinker.fragments.len()).collect();
            Some((shrinker.fragments, shrinker.shrink(&near)?))
        });
        match { cores }.next() {
            Some((fragments, core)) => self.explained(fragments, core, None, stuck),
            None => self.as_found(fragments, found, stuck),
        }
    }

    /// Used if the time ran out: shows the contradiction as it was found, with the operation that completed it.
    fn as_found(&self, fragments: &[Fragments<'_, '_, M>], found: &Suspicion, stuck: Option<u32>) -> Shown {
        let (mut kept, violation) = match found {
            Suspicion::Contradiction(violation) => (violation.operations.clone(), Some(violation.clone())),
            Suspicion::Fragment(indices) => (indices.clone(), None),
            // All operations that were invoked by then.
            Suspicion::Stuck(_) => {
                let operations = fragments.iter().map(Fragments::len).min().unwrap_or(0);
                ((0..operations as u32).collect(), None)
            }
        };
        kept.extend(stuck);
        kept.sort_unstable();
        kept.dedup();
        let core = Core { all: kept.clone(), kept, is_contradiction: false, is_minimal: false };
        self.explained(&fragments[0], core, violation, stuck)
    }

    fn explained(
        &self,
        fragments: &Fragments<'_, '_, M>,
        core: Core,
        violation: Option<Contradiction>,
        stuck: Option<u32>,
    ) -> Shown {
        let Core { all, kept, is_contradiction, is_minimal } = core;
        let is_found_by_search =
            is_contradiction && fragments.search(&all, &kept).is_some_and(|outcome| outcome.is_invalid());
        let by_rule = violation.map(ByRule::Explained).or_else(|| fragments.by_rule(&all, &kept));
        let is_confirmed = is_found_by_search && by_rule.is_some();
        let (kind, mut explanation, claims, named) = match by_rule {
            Some(ByRule::Explained(violation)) => {
                (violation.kind, violation.explanation, violation.claims, violation.operations)
            }
            by_rule => {
                let given = if by_rule.is_some() { "Together with what the others did, no" } else { "No" };
                let text = format!("{given} order of these {} operations is legal.", kept.len());
                (Kind::NotLinearizable, text, Vec::new(), kept.clone())
            }
        };
        if let Some(stuck) = stuck.filter(|stuck| !named.contains(stuck)) {
            explanation += &format!(
                " This became certain when {}.",
                describe_entry(self.model, self.whole, &self.whole.entries[stuck as usize])
            );
        }
        Shown { operations: kept, kind, explanation, claims, is_minimal, is_confirmed }
    }
}

/// Describes the process, what it did, and the times.
pub(crate) fn describe_entry<M: Model>(
    model: &M,
    partition: &Partition<'_, M::Call, M::Return>,
    entry: &Entry<'_, M::Call, M::Return>,
) -> String {
    let formatter = partition.formatter;
    let who = formatter.process_name(entry.position);
    let from = formatter.invoked(entry.position);
    let did = model.describe(entry.call, entry.returned);
    match entry.returned {
        Some(_) => format!("{who} {did}, from {from} to {}", formatter.completed(entry.position)),
        None => format!("{who} {did}, from {from} on, with no response"),
    }
}
