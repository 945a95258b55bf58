//! What the clients have learned about the revisions of the store, and which of them are worth a request.

use std::collections::BTreeSet;

use rashomon_core::Rng;
use rashomon_history::etcd::Revision;

/// The revision of an empty store.
const FIRST: Revision = 1;
/// How far a revision that is near another one is from it at most.
const NEAR: u64 = 10;
/// How far requests go back or ahead at most. It limits the size of the history.
const FAR: Revision = 200;

pub(super) struct Revisions {
    newest: Revision,
    /// The highest compaction that may have taken effect.
    compacted: Revision,
    /// The history shows the changes of all revisions up to this one. Later ones are not compacted: a watch must first
    /// show which requests with unknown outcomes created them, or the check would have to try all orders.
    explained: Revision,
    explained_later: BTreeSet<Revision>,
}

impl Revisions {
    pub(super) fn new() -> Self {
        Self { newest: FIRST, compacted: FIRST, explained: FIRST, explained_later: BTreeSet::new() }
    }

    pub(super) fn observe(&mut self, revision: Revision) {
        self.newest = self.newest.max(revision);
    }

    /// The history shows all changes of this revision.
    pub(super) fn observe_changes(&mut self, revision: Revision) {
        self.observe(revision);
        if revision > self.explained {
            self.explained_later.insert(revision);
        }
        while self.explained_later.remove(&(self.explained + 1)) {
            self.explained += 1;
        }
    }

    pub(super) fn observe_compaction(&mut self, revision: Revision) {
        self.compacted = self.compacted.max(revision);
    }

    /// The start of a watch that continues where others have stopped.
    pub(super) fn first_unexplained(&self) -> Revision {
        self.explained + 1
    }

    /// The start of the last watch, which must not be compacted.
    pub(super) fn final_start(&self) -> Revision {
        self.first_unexplained().min(self.oldest().saturating_add(1))
    }

    /// A revision to read at or to watch from: one that exists, one at either end of those, or one beyond them.
    pub(super) fn random(&self, rng: &mut Rng) -> Revision {
        let distance = rng.between(1, NEAR).cast_signed();
        let existing = between(self.oldest(), self.newest, rng);
        let far_ahead = self.newest.saturating_add(between(1, FAR, rng));
        let old = [self.oldest() - distance, self.oldest(), existing];
        let new = [self.newest - distance, self.newest, self.newest.saturating_add(distance), far_ahead];
        let revision = if rng.chance(60) { rng.pick(&old) } else { rng.pick(&new) };
        revision.max(FIRST)
    }

    /// `None` if there is nothing to compact. Sometimes it is the revision of the last compaction, which must be rejected.
    pub(super) fn random_compaction(&self, rng: &mut Rng) -> Option<Revision> {
        (self.compacted < self.explained).then(|| {
            let older = between(self.compacted, self.explained, rng);
            rng.pick(&[older, self.explained])
        })
    }

    fn oldest(&self) -> Revision {
        self.compacted.max(self.newest - FAR)
    }
}

fn between(low: Revision, high: Revision, rng: &mut Rng) -> Revision {
    rng.between(low.unsigned_abs(), high.unsigned_abs()).cast_signed()
}
