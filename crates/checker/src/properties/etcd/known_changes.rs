//! Compares watches with the changes that successful writes and other watches show. That needs no search, and a
//! violation of one watch does not hide those of others.

use std::collections::BTreeMap;

use rashomon_history::etcd::{Content, Revision, WatchEvent};

use super::store::{Completed, Mismatch};
use super::watches::Stream;
use crate::properties::run::{Halt, Run};

/// What is known about one revision.
#[derive(Default)]
struct KnownChanges<'a> {
    /// The successful write that created it. Then no other key has changed.
    writer: Option<u32>,
    by_key: BTreeMap<&'a str, KnownChange<'a>>,
}

struct KnownChange<'a> {
    /// `None` for a delete.
    value: Option<&'a Content>,
    /// The operation that shows it.
    witness: u32,
}

type Revisions<'a> = BTreeMap<Revision, KnownChanges<'a>>;

/// Reports at most one violation for each watch.
pub(super) fn check<'a>(run: &mut Run<'a>, requests: &[Completed<'a>], watches: &mut [Stream<'a>]) -> Result<(), Halt> {
    let mut revisions = Revisions::new();
    for write in requests.iter().filter(|request| request.is_write()) {
        run.step()?;
        let witness = write.position;
        let changes = write.response.changes(write.request);
        let by_key = changes.map(|(key, value)| (key, KnownChange { value, witness })).collect();
        revisions.insert(write.response.revision, KnownChanges { writer: Some(witness), by_key });
    }
    for watch in &*watches {
        for event in watch.events() {
            run.step()?;
            let known = revisions.entry(event.revision).or_default();
            if known.writer.is_none() {
                let change = KnownChange { value: event.new_value(), witness: watch.receiver(event.revision) };
                known.by_key.entry(&event.key).or_insert(change);
            }
        }
    }
    for watch in watches {
        run.step()?;
        let invented = watch.events().find_map(|event| invented(watch, event, &revisions));
        if let Some(mismatch) = invented.or_else(|| skipped(watch, &revisions)) {
            mismatch.report(run);
        }
    }
    Ok(())
}

fn invented<'a>(watch: &Stream<'a>, event: &WatchEvent, revisions: &Revisions<'a>) -> Option<Mismatch<'a>> {
    let known = revisions.get(&event.revision).filter(|known| known.writer.is_some())?;
    let has_happened = known.by_key.get(event.key.as_str()).is_some_and(|change| change.value == event.new_value());
    (!has_happened).then(|| Mismatch { writer: known.writer, ..watch.invented(event) })
}

/// Also marks the revisions with missing events, so that the replay can use the rest of the watch.
fn skipped<'a>(watch: &mut Stream<'a>, revisions: &Revisions<'a>) -> Option<Mismatch<'a>> {
    let covered = revisions.range(watch.first..).take_while(|(revision, _)| **revision <= watch.last);
    let changes =
        covered.flat_map(|(revision, known)| known.by_key.iter().map(|(key, change)| (*revision, *key, change)));
    let missing: Vec<_> = changes.filter(|(revision, key, _)| watch.lacks(*revision, key)).collect();
    watch.incomplete.extend(missing.iter().map(|(revision, ..)| *revision));
    // A watch that loses events of both types has another bug than one that only loses deletes.
    let put = missing.iter().find(|(revision, _, change)| change.value.is_some() && *revision <= watch.last_event());
    let (revision, key, change) = put.or(missing.first())?;
    Some(Mismatch { writer: Some(change.witness), ..watch.skipped(*revision, key, change.value) })
}
