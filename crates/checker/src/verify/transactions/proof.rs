//! Verifies a proof that no order satisfies a level, step by step.

use std::collections::{HashMap, HashSet};

use super::history::{Status, Transactions};
use super::visible::Visible;
use crate::transactions::{Consistency, Event, LinkReason, Precedes, ProofLink, ProofReason, ProofStep};
use crate::verify::verification::{Clock, Verification, Verified, refuted};

impl Transactions<'_> {
    /// Verifies each step by itself, and that the last one has no statement left.
    pub(super) fn verify_proof(&self, steps: &[ProofStep], level: Consistency, clock: &Clock) -> Verified {
        if steps.last().is_none_or(|last| !last.statements.is_empty()) {
            return Err(refuted("the proof does not end with a contradiction"));
        }
        let mut effects = HashMap::new();
        for (number, step) in steps.iter().enumerate() {
            clock.tick()?;
            let needed = match &step.reason {
                ProofReason::Derived(from) if from.iter().all(|from| *from < number) => {
                    let from: Vec<&[Precedes]> = from.iter().map(|from| &steps[*from].statements[..]).collect();
                    if follows(&step.statements, &from) { Some(Vec::new()) } else { None }
                }
                ProofReason::Derived(_) => None,
                ProofReason::Cycle(links) => self.cycle(links, level)?,
                ProofReason::Conflict { one, other, key } => {
                    let wins =
                        level.implies(Consistency::SnapshotIsolation) && !level.implies(Consistency::Serializable);
                    let both = self.get(*one)?.writes(key) && self.get(*other)?.writes(key) && one != other;
                    let first = |one: &usize, other: &usize| precedes(commit(*one), snapshot(*other));
                    (wins && both).then(|| vec![first(one, other), first(other, one)])
                }
                ProofReason::Overwritten { .. } => self.overwritten(&step.reason, level)?,
            };
            let is_right = needed.is_some_and(|needed| needed.iter().all(|one| step.statements.contains(one)));
            let is_real =
                |event: &Event| *effects.entry(event.position).or_insert_with(|| self.took_effect(event.position));
            let mut events: Vec<Event> = step.statements.iter().flat_map(|one| [one.earlier, one.later]).collect();
            if let ProofReason::Overwritten { other, .. } = &step.reason {
                events.push(commit(*other));
            }
            if !is_right || !events.iter().all(is_real) {
                return Err(refuted(format!("step {number} of {} of the proof does not hold", steps.len())));
            }
        }
        Ok(())
    }

    /// The statements of which at least one is true, because the links form a cycle.
    fn cycle(&self, links: &[ProofLink], level: Consistency) -> Result<Option<Vec<Precedes>>, Verification> {
        let is_closed = links.iter().zip(links.iter().cycle().skip(1)).all(|(link, next)| link.later == next.earlier);
        Ok(if is_closed && !links.is_empty() { self.opposites(links, level)? } else { None })
    }

    /// The opposites of what the links assume; `None` if one of the links does not hold.
    fn opposites(&self, links: &[ProofLink], level: Consistency) -> Result<Option<Vec<Precedes>>, Verification> {
        let mut opposites = Vec::new();
        for link in links {
            match &link.because {
                LinkReason::Assumed => opposites.push(precedes(link.later, link.earlier)),
                LinkReason::Overtaken { source, .. } => opposites.push(precedes(link.later, commit(*source))),
                _ => {}
            }
            if !self.holds(link, level)? {
                return Ok(None);
            }
        }
        Ok(Some(opposites))
    }

    /// The statements of which at least one is true, because a read returned one version although another one was
    /// visible.
    fn overwritten(&self, reason: &ProofReason, level: Consistency) -> Result<Option<Vec<Precedes>>, Verification> {
        let ProofReason::Overwritten { reader, key, source, other, path } = reason else { return Ok(None) };
        self.get(*reader)?;
        let indices: Vec<usize> = self
            .external(*reader)
            .filter(|read| read.key == key && read.source == *source)
            .map(|read| read.index)
            .collect();
        let is_other = self.get(*other)?.writes(key) && Some(*other) != *source && other != reader;
        let is_path = path.first().is_some_and(|link| link.earlier.position == *other)
            && path.last().is_some_and(|link| link.later.position == *reader)
            && path.windows(2).all(|pair| pair[0].later == pair[1].earlier);
        let is_visible = indices.iter().any(|index| self.makes_visible(path, *index, key, level));
        let Some(mut needed) = self.opposites(path, level)? else { return Ok(None) };
        needed.extend(source.map(|source| precedes(commit(*other), commit(source))));
        Ok((is_other && is_path && is_visible).then_some(needed))
    }

    /// Whether a path makes its first transaction visible to a read of the last one.
    fn makes_visible(&self, path: &[ProofLink], index: usize, key: &rashomon_history::Key, level: Consistency) -> bool {
        let [.., last] = path else { return false };
        let reader = last.later.position;
        let is_one = path.len() == 1;
        let wrote_same =
            |link: &ProofLink| self.all[link.earlier.position].common_key(&self.all[link.later.position]).is_some();
        let depends = |link: &ProofLink| match &link.because {
            LinkReason::Read(_) | LinkReason::Appended(_) => true,
            LinkReason::Assumed => wrote_same(link),
            _ => false,
        };
        let read_before = |end: usize| {
            self.external(reader).any(|read| read.index < end && read.source == Some(last.earlier.position))
        };
        match Visible::at(level) {
            Visible::Source => false,
            Visible::ReadBefore => is_one && read_before(index),
            Visible::Read => is_one && read_before(usize::MAX),
            Visible::ReadOrConflicting => is_one && (read_before(usize::MAX) || wrote_same(last)),
            Visible::OwnKey => is_one && self.all[reader].writes(key),
            Visible::Causes => {
                path.iter().all(|link| matches!(link.because, LinkReason::Read(_) | LinkReason::Process))
            }
            Visible::Dependencies => path.iter().all(depends),
            Visible::DependenciesBefore => {
                let mut written = self.all[reader].steps[..index].iter().filter_map(|step| step.written());
                let wrote_before = written.any(|(key, _)| self.all[last.earlier.position].writes(key));
                path.iter().all(depends) && (read_before(index) || wrote_before)
            }
            Visible::EarlierUpdates => {
                let updates = path.iter().all(|link| self.all[link.earlier.position].has_writes());
                let overtakes =
                    |link: &ProofLink| matches!(link.because, LinkReason::Overtaken { .. } | LinkReason::Replaced(_));
                updates && (self.all[reader].has_writes() || path.iter().all(|link| depends(link) || overtakes(link)))
            }
            Visible::Earlier => true,
        }
    }

    /// Whether a link is a fact, or is marked as an assumption.
    fn holds(&self, link: &ProofLink, level: Consistency) -> Result<bool, Verification> {
        let from = link.earlier.position;
        let to = link.later.position;
        let earlier = self.get(from)?;
        let later = self.get(to)?;
        let reads =
            |reader: usize, key, source| self.external(reader).any(|read| read.key == key && read.source == source);
        let has_snapshots = level.implies(Consistency::Prefix) && !level.implies(Consistency::Serializable);
        // The reads of a transaction show something about its snapshot, not about its commit.
        let is_early = !has_snapshots || (link.earlier.is_snapshot && !link.later.is_snapshot);
        let orders_reads = match Visible::at(level) {
            Visible::Earlier => true,
            Visible::EarlierUpdates => earlier.has_writes(),
            _ => false,
        };
        Ok(match &link.because {
            LinkReason::Assumed => from != to,
            LinkReason::Read(key) => reads(to, key, Some(from)),
            LinkReason::Appended(key) => {
                let is_observed = !link.later.is_snapshot || level.implies(Consistency::SnapshotIsolation);
                is_observed && self.is_appended_later(key, from, to)
            }
            LinkReason::Replaced(key) => {
                let own = self.external(from).filter(|read| read.key == key);
                (is_early && orders_reads && from != to && later.writes(key))
                    && own.into_iter().any(|read| match read.source {
                        None => true,
                        Some(source) => reads(to, key, Some(source)) || self.is_appended_later(key, source, to),
                    })
            }
            LinkReason::Overtaken { key, source } => {
                orders_reads && reads(from, key, Some(*source)) && later.writes(key) && from != to && *source != to
            }
            LinkReason::Process => {
                earlier.process == later.process
                    && earlier.completed <= later.invoked
                    && level.implies(Consistency::StrongSessionReadUncommitted)
            }
            LinkReason::Realtime => {
                earlier.completed < later.invoked && level.implies(Consistency::StrongReadUncommitted)
            }
            LinkReason::Snapshot => from == to && link.earlier.is_snapshot && !link.later.is_snapshot,
        })
    }

    /// Whether reads of the list show that one transaction appended to it before another one. An element that was never read comes
    /// after all others, so a transaction of which only a part is stored is both before and after those that follow it.
    fn is_appended_later(&self, key: &rashomon_history::Key, earlier: usize, later: usize) -> bool {
        let Some(longest) = self.longest.get(key) else { return false };
        let indices = |id: usize| {
            let own = self.all[id].steps.iter().filter_map(|step| step.written()).filter(|(own, _)| *own == key);
            own.map(|(_, value)| longest.iter().position(|other| other == value).unwrap_or(usize::MAX))
        };
        let is_before = indices(earlier).min().zip(indices(later).max()).is_some_and(|(first, last)| first < last);
        is_before && earlier != later && self.all[later].status != Status::Failed
    }
}

/// Whether the clause with these statements follows from the others: with all its statements false, each of the others
/// in turn has a single statement left, and the last one has none.
fn follows(statements: &[Precedes], from: &[&[Precedes]]) -> bool {
    let opposite = |one: &Precedes| precedes(one.later, one.earlier);
    let mut known: HashSet<Precedes> = statements.iter().map(opposite).collect();
    for clause in from {
        let mut left = clause.iter().filter(|one| !known.contains(&opposite(one)));
        match (left.next(), left.next()) {
            (None, _) => return true,
            (Some(last), None) => drop(known.insert(*last)),
            (Some(_), Some(_)) => return false,
        }
    }
    false
}

fn precedes(earlier: Event, later: Event) -> Precedes {
    Precedes { earlier, later }
}

fn commit(position: usize) -> Event {
    Event { position, is_snapshot: false }
}

fn snapshot(position: usize) -> Event {
    Event { position, is_snapshot: true }
}
