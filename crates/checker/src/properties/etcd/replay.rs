//! Replays the revisions one by one. If no successful write created a revision, each failed request is tried.

use std::collections::{BTreeMap, BTreeSet};

use rashomon_history::Outcome;
use rashomon_history::etcd::{Content, Entry, Exchange, Request, Revision, StepType};
use rustc_hash::{FxHashMap, FxHashSet};

use super::store::{Change, Completed, Mismatch, Store, Stored};
use super::watches::Stream;
use crate::properties::run::{Halt, Inconclusive, Run};
use crate::recorded::access::completed;
use crate::report::{AnomalyKind, UnknownReason};

/// What the report says about the revisions.
#[derive(Default)]
struct Replay<'r, 'a> {
    writes: BTreeMap<Revision, Completed<'a>>,
    /// The other requests, by the revision that they must see.
    reads: BTreeMap<Revision, Vec<Completed<'a>>>,
    /// Requests with an unknown outcome that can change the store, by invocation.
    failed: Vec<(u32, &'a Request)>,
    watches: &'r [Stream<'a>],
    /// For each revision, the watches that must report its changes.
    covering: BTreeMap<Revision, Vec<&'r Stream<'a>>>,
    /// The watches of all keys that requests write.
    complete_watches: Vec<&'r Stream<'a>>,
    has_creates: bool,
    /// For each revision, the first completion of a request that returned it or a later one, and that request.
    deadlines: BTreeMap<Revision, (u64, u32)>,
    /// For each key and each put that was read: the last revision at which it was read.
    lifetimes: FxHashMap<&'a str, BTreeMap<Revision, Revision>>,
    /// The keys that reads show to be put at a revision, each with one such read.
    puts: BTreeMap<Revision, BTreeMap<&'a str, u32>>,
    /// The values in all reads and events.
    observed: FxHashSet<(&'a str, &'a Content)>,
}

/// A revision that no successful write created.
struct Gap<'a> {
    before: Store<'a>,
    /// The requests that were not tried yet, the most likely one last.
    candidates: Vec<(u32, &'a Request)>,
    chosen: Option<(u32, &'a Request)>,
}

pub(super) fn check<'a>(
    run: &mut Run<'a>,
    exchanges: &'a [Exchange],
    requests: &[Completed<'a>],
    watches: &[Stream<'a>],
    expiries: &'a [(u32, Request)],
) -> Result<Inconclusive, Halt> {
    let mut replay = Replay { watches, ..Replay::default() };
    for request in requests {
        run.step()?;
        replay.add(run, *request);
    }
    let mut earliest = (u64::MAX, 0);
    for deadline in replay.deadlines.values_mut().rev() {
        earliest = earliest.min(*deadline);
        *deadline = earliest;
    }
    // Each request creates at most one revision, whatever a watch claims.
    let max_revision = (1 + exchanges.len() + expiries.len()) as Revision;
    for watch in watches {
        for revision in (watch.first.max(1)..=watch.last.min(max_revision)).filter(|revision| watch.covers(*revision)) {
            run.step()?;
            run.push(replay.covering.entry(revision).or_default(), watch)?;
        }
    }
    for event in watches.iter().flat_map(Stream::events) {
        replay.has_creates |= event.is_create;
        replay.observed.insert((&event.key, &event.value));
    }
    for (position, (exchange, operation)) in (0..).zip(exchanges.iter().zip(run.operations)) {
        if let (Exchange::Request(request, None), Outcome::Info(_)) = (exchange, &operation.outcome)
            && (request.txn.is_some() || request.lease_revoke.is_some())
        {
            replay.failed.push((position, request));
        }
    }
    let txns = super::requests(exchanges).filter_map(|(_, request)| request.txn.as_ref());
    let steps = txns.flat_map(|txn| txn.steps(false).iter().chain(txn.steps(true)));
    let keys: BTreeSet<&str> =
        steps.filter(|step| step.r#type == StepType::Put).map(|step| step.put.key.as_str()).collect();
    replay.complete_watches = watches.iter().filter(|watch| keys.iter().all(|key| watch.is_watched(key))).collect();
    let Some((revision, mismatch)) = replay.search(run)? else { return Ok(None) };
    if revision == 1 && mismatch.kind == AnomalyKind::UnexplainedRevision && !replay.reads.contains_key(&1) {
        return Ok(Some(UnknownReason::undecided(
            "no request created revision 2: the store must be empty when the test starts",
        )));
    }
    replay.failed.extend(expiries.iter().map(|(position, revocation)| (*position, revocation)));
    if !expiries.is_empty() && replay.search(run)?.is_none() {
        return Ok(Some(UnknownReason::undecided(format!(
            "the report is only valid if a lease has expired, and it does not say how long leases last. If they last \
             longer than the test, this is a violation: {}",
            mismatch.description
        ))));
    }
    mismatch.report(run);
    Ok(None)
}

impl<'a> Replay<'_, 'a> {
    fn add(&mut self, run: &mut Run<'a>, one: Completed<'a>) {
        let Completed { position, request, response } = one;
        let end = (completed(run.operation(position)), position);
        let deadline = self.deadlines.entry(response.revision).or_insert(end);
        *deadline = end.min(*deadline);
        let revision = request
            .range
            .as_ref()
            .map(|range| range.revision)
            .filter(|revision| *revision > 0)
            .unwrap_or(response.revision);
        if revision > response.revision {
            let description =
                format!("A read at revision {revision} succeeded when the store had revision {}", response.revision);
            return Mismatch::new(AnomalyKind::WrongResponse, position, description).report(run);
        }
        if one.is_write() && revision > 1 && !self.writes.contains_key(&revision) {
            self.writes.insert(revision, one);
        } else {
            self.reads.entry(revision).or_default().push(one);
        }
        let results = response.range.iter().chain(response.txn.iter().flat_map(|txn| &txn.results));
        for Entry { key, value, mod_revision, .. } in results.flat_map(|result| &result.entries) {
            let until = self.lifetimes.entry(key).or_default().entry(*mod_revision).or_default();
            // The reads of a write may precede its changes.
            *until = (*until).max(revision - Revision::from(one.is_write()));
            self.puts.entry(*mod_revision).or_default().entry(key).or_insert(position);
            self.observed.insert((key, value));
        }
    }

    /// `None` if all revisions can be replayed. Otherwise the mismatch of the longest replay, with its revision.
    fn search(&self, run: &mut Run<'a>) -> Result<Option<(Revision, Mismatch<'a>)>, Halt> {
        let last = self.deadlines.keys().copied().chain(self.watches.iter().map(|watch| watch.last)).max().unwrap_or(1);
        let mut gaps: Vec<Gap<'a>> = Vec::new();
        let mut used: FxHashSet<(u32, &'a Request)> = FxHashSet::default();
        let mut furthest: Option<(Revision, Mismatch<'a>)> = None;
        let mut store = Store::empty();
        let mut result = self.observe(&mut store, &[], None);
        loop {
            run.step()?;
            let next = store.revision + 1;
            let mismatch = match (result, self.writes.get(&next)) {
                (Ok(()), _) if store.revision >= last => return Ok(None),
                (Ok(()), Some(write)) => {
                    let changes = store.execute(write.position, write.request, Some(write.response));
                    result = changes.and_then(|changes| self.observe(&mut store, &changes, Some(write.position)));
                    continue;
                }
                (Ok(()), None) => {
                    let candidates = self.candidates(run, &store, &used)?;
                    let mismatch = candidates.is_empty().then(|| self.unexplained(next));
                    run.hold(store.keys.len() * size_of::<(&str, Stored<'_>)>())?;
                    gaps.push(Gap { before: store.clone(), candidates, chosen: None });
                    mismatch
                }
                (Err(mismatch), _) => {
                    if self.is_certain(&mismatch, &store, &gaps) {
                        return Ok(Some((store.revision, mismatch)));
                    }
                    let description =
                        mismatch.description + ". No other choice of the failed requests that took effect fits";
                    Some(Mismatch { description, ..mismatch })
                }
            };
            if let Some(mismatch) =
                mismatch.filter(|_| furthest.as_ref().is_none_or(|(revision, _)| store.revision > *revision))
            {
                furthest = Some((store.revision, mismatch));
            }
            result = loop {
                let Some(gap) = gaps.last_mut() else { return Ok(furthest) };
                if let Some(chosen) = gap.chosen {
                    used.remove(&chosen);
                }
                if let Some((position, request)) = gap.candidates.pop() {
                    gap.chosen = Some((position, request));
                    used.insert((position, request));
                    store = gap.before.clone();
                    let changes = store.execute(position, request, None);
                    break changes.and_then(|changes| self.observe(&mut store, &changes, Some(position)));
                }
                run.release(gap.before.keys.len() * size_of::<(&str, Stored<'_>)>());
                gaps.pop();
            };
        }
    }

    /// Whether no other choice of failed requests can avoid the mismatch.
    fn is_certain(&self, mismatch: &Mismatch<'a>, store: &Store<'a>, gaps: &[Gap<'a>]) -> bool {
        let Some(last_gap) = gaps.last().map(|gap| gap.before.revision + 1) else { return true };
        let is_put_since =
            mismatch.key.and_then(|key| store.keys.get(key)).is_some_and(|stored| stored.mod_revision > last_gap);
        // Then all choices lead to the same keys and values. Only their leases may differ.
        let is_watched =
            |gap: &Gap<'a>| self.complete_watches.iter().any(|watch| watch.covers(gap.before.revision + 1));
        let depends_on_values = match mismatch.kind {
            AnomalyKind::WrongResponse => true,
            AnomalyKind::WatchWrongPrevious => store.revision > last_gap,
            _ => false,
        };
        is_put_since || depends_on_values && gaps.iter().all(is_watched)
    }

    /// Compares everything that shows the current revision, which `writer` has just created.
    fn observe(&self, store: &mut Store<'a>, changes: &[Change<'a>], writer: Option<u32>) -> Result<(), Mismatch<'a>> {
        let revision = store.revision;
        // Watches come first: `is_certain` relies on them when a read does not fit.
        for watch in self.covering.get(&revision).into_iter().flatten() {
            watch.compare(revision, changes, self.has_creates).map_err(|mismatch| Mismatch { writer, ..mismatch })?;
        }
        for read in self.reads.get(&revision).into_iter().flatten().filter(|read| Some(read.position) != writer) {
            if read.is_write() || !store.execute(read.position, read.request, Some(read.response))?.is_empty() {
                let description =
                    format!("A request changed the store, but returned revision {revision}, which existed without it");
                return Err(Mismatch { writer, ..Mismatch::new(AnomalyKind::OldRevision, read.position, description) });
            }
        }
        Ok(())
    }

    /// The requests that may have created the next revision: failed ones, and revocations that returned it.
    fn candidates(
        &self,
        run: &mut Run<'a>,
        store: &Store<'a>,
        used: &FxHashSet<(u32, &'a Request)>,
    ) -> Result<Vec<(u32, &'a Request)>, Halt> {
        let revision = store.revision + 1;
        let deadline = self.deadlines.range(revision..).next().map_or(u64::MAX, |(_, (end, _))| *end);
        let revocations =
            self.reads.get(&revision).into_iter().flatten().filter(|read| read.request.lease_revoke.is_some());
        let mut candidates = Vec::new();
        // Of equal failed requests, the first one can do all that the others can.
        let mut tried: FxHashSet<&Request> = FxHashSet::default();
        let failed = self.failed.iter().copied().filter(|failed| !used.contains(failed) && tried.insert(failed.1));
        for (position, request) in revocations.map(|read| (read.position, read.request)).chain(failed) {
            run.step()?;
            if run.operation(position).invoke_index < deadline
                && store
                    .clone()
                    .execute(position, request, None)
                    .is_ok_and(|changes| self.fits_reads(revision, &changes))
            {
                candidates.push((position, request));
            }
        }
        // A value that was observed is probably needed for the revision at which it was.
        let is_observed = |request: &Request| {
            let steps = request.txn.iter().flat_map(|txn| txn.steps(false));
            steps
                .filter(|step| step.r#type == StepType::Put)
                .any(|step| self.observed.contains(&(step.put.key.as_str(), &step.put.value)))
        };
        candidates.sort_by_key(|(_, request)| is_observed(request));
        candidates.reverse();
        Ok(candidates)
    }

    /// Whether the changes include all puts that reads show for the revision, and replace no value that is read later.
    fn fits_reads(&self, revision: Revision, changes: &[Change<'a>]) -> bool {
        let is_put = |key: &&str| changes.iter().any(|change| change.key == *key && change.after.is_some());
        let is_read_later = |change: &Change<'a>| {
            let before = self.lifetimes.get(change.key).and_then(|puts| puts.range(..revision).next_back());
            before.is_some_and(|(_, until)| *until >= revision)
        };
        !changes.is_empty()
            && self.puts.get(&revision).is_none_or(|puts| puts.keys().all(is_put))
            && !changes.iter().any(is_read_later)
    }

    fn unexplained(&self, revision: Revision) -> Mismatch<'a> {
        let read = self.puts.get(&revision).and_then(|puts| puts.values().next().copied());
        let response = || self.deadlines.range(revision..).next().map(|(_, (_, position))| *position);
        let watch = || self.watches.iter().find(|watch| watch.last >= revision).map(|watch| watch.receiver(revision));
        let description = format!(
            "The store reached revision {revision}, but no successful write created it, and no failed request that \
             began in time fits the reads"
        );
        Mismatch::new(
            AnomalyKind::UnexplainedRevision,
            read.or_else(response).or_else(watch).unwrap_or_default(),
            description,
        )
    }
}
