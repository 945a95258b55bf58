//! One watch: the order of its messages, and how its events compare with the changes of a revision.

use std::collections::{BTreeMap, BTreeSet};

use rashomon_history::etcd::{Content, Revision, Watch, WatchEvent, WatchResponse};

use super::store::{Change, Mismatch};
use crate::properties::run::Run;
use crate::report::AnomalyKind;

/// The events of a watch by revision.
pub(super) struct Stream<'a> {
    /// The operation that opened the watch.
    pub(super) position: u32,
    pub(super) watch: &'a Watch,
    /// The subject of explanations: `A watch of k* from revision 5 on n2`.
    name: String,
    events: BTreeMap<Revision, Vec<&'a WatchEvent>>,
    /// The watch must have reported all changes from the first of these revisions to the last.
    pub(super) first: Revision,
    pub(super) last: Revision,
    /// For each value that `last` had, the operation that received the message.
    receivers: BTreeMap<Revision, u32>,
    /// The revisions for which missing events were reported already.
    pub(super) incomplete: BTreeSet<Revision>,
}

/// The revisions that the earlier messages of a watch have completed.
#[derive(Default)]
struct Delivered {
    by_events: Revision,
    by_progress: Revision,
}

impl<'a> Stream<'a> {
    /// Reports the first message that is out of order, for each kind of anomaly.
    pub(super) fn new(run: &mut Run<'_>, position: u32, watch: &'a Watch) -> Self {
        let request = &watch.request;
        let has_start = request.revision > 0;
        let star = if request.with_prefix { "*" } else { "" };
        let start = if has_start { format!(" from revision {}", request.revision) } else { String::new() };
        let node = run.operation(position).node.as_ref().map(|node| format!(" on {node}")).unwrap_or_default();
        let mut stream = Self {
            position,
            watch,
            name: format!("A watch of {}{star}{start}{node}", request.key),
            events: BTreeMap::new(),
            first: if has_start { request.revision } else { Revision::MAX },
            last: 0,
            receivers: BTreeMap::new(),
            incomplete: BTreeSet::new(),
        };
        let mut delivered = Delivered::default();
        let mut reported = BTreeSet::new();
        for message in &watch.responses {
            if let Some((kind, what)) = stream.add(message, &mut delivered)
                && reported.insert(kind)
            {
                stream.wrong_message(kind, message, &what).report(run);
            }
        }
        stream
    }

    /// Adds the next message, and returns what is wrong with its order.
    fn add(&mut self, message: &'a WatchResponse, delivered: &mut Delivered) -> Option<(AnomalyKind, String)> {
        let mut problem = None;
        for event in &message.events {
            problem = problem.or_else(|| self.misplaced(event, delivered));
            self.events.entry(event.revision).or_default().push(event);
        }
        delivered.by_events = self.last_event();
        if message.is_progress_notify {
            if message.revision < self.last {
                let what =
                    format!("reported progress up to revision {} after revision {}", message.revision, self.last);
                problem.get_or_insert((AnomalyKind::WatchOldProgress, what));
            }
            delivered.by_progress = delivered.by_progress.max(message.revision);
        }
        // Without a start revision, only the messages show from when on the watch existed.
        if self.watch.request.revision <= 0 {
            let next = (message.is_created || message.is_progress_notify).then(|| message.revision.saturating_add(1));
            let starts = message.events.iter().map(|event| event.revision).chain(next);
            self.first = starts.fold(self.first, Revision::min);
        }
        self.last = delivered.by_events.max(delivered.by_progress);
        self.receivers.entry(self.last).or_insert(message.received_by.unwrap_or(self.position));
        problem
    }

    fn misplaced(&self, event: &WatchEvent, delivered: &Delivered) -> Option<(AnomalyKind, String)> {
        let revision = event.revision;
        let (kind, how) = if !self.is_watched(&event.key) {
            (AnomalyKind::WatchWrongEvent, "although it does not watch this key".into())
        } else if self.has_event(revision, &event.key) {
            (AnomalyKind::WatchDuplicate, "twice".into())
        } else if revision < self.watch.request.revision.max(1) {
            (AnomalyKind::WatchBeforeStart, "although that is before its start".into())
        } else if revision < self.last_event() {
            (AnomalyKind::WatchUnordered, format!("after revision {}", self.last_event()))
        } else if revision == delivered.by_events {
            (AnomalyKind::WatchSplitRevision, "after a response that completed this revision".into())
        } else if revision <= delivered.by_progress {
            (AnomalyKind::WatchEarlyProgress, format!("after a progress notice for revision {}", delivered.by_progress))
        } else {
            return None;
        };
        Some((kind, format!("reported {} {how}", describe_event(event))))
    }

    pub(super) fn events(&self) -> impl Iterator<Item = &'a WatchEvent> {
        self.events.values().flatten().copied()
    }

    /// The highest revision of an event; 0 if there is none.
    pub(super) fn last_event(&self) -> Revision {
        self.events.keys().next_back().copied().unwrap_or_default()
    }

    fn has_event(&self, revision: Revision, key: &str) -> bool {
        self.events.get(&revision).is_some_and(|events| events.iter().any(|event| event.key == key))
    }

    /// Whether the watch has no event for a change of this key, although it watches the key.
    pub(super) fn lacks(&self, revision: Revision, key: &str) -> bool {
        self.is_watched(key) && !self.has_event(revision, key)
    }

    /// Whether the watch must report the changes of this revision.
    pub(super) fn covers(&self, revision: Revision) -> bool {
        (self.first..=self.last).contains(&revision) && !self.incomplete.contains(&revision)
    }

    pub(super) fn is_watched(&self, key: &str) -> bool {
        let request = &self.watch.request;
        if request.with_prefix { key.starts_with(&request.key) } else { key == request.key }
    }

    /// The operation with which the watch reached or passed this revision.
    pub(super) fn receiver(&self, revision: Revision) -> u32 {
        self.receivers.range(revision..).next().map_or(self.position, |(_, position)| *position)
    }

    /// Compares the events of a revision that it covers with the changes. `has_creates` is whether the report marks the
    /// events that create a key.
    pub(super) fn compare(
        &self,
        revision: Revision,
        changes: &[Change<'a>],
        has_creates: bool,
    ) -> Result<(), Mismatch<'a>> {
        for event in self.events.get(&revision).into_iter().flatten() {
            let change = changes.iter().find(|change| change.key == event.key && change.after == event.new_value());
            let before = change.ok_or_else(|| self.invented(event))?.before;
            if has_creates && event.is_create != before.is_none() {
                let what = format!("was wrong about whether {} created the key", describe_event(event));
                return Err(self.wrong_revision(AnomalyKind::WatchWrongPrevious, revision, &what));
            }
            if let Some(previous) = &event.prev_value
                && !before.is_some_and(|before| before.is_shown_by(previous))
            {
                let value = format!("{:?} of revision {}", previous.value.0, previous.mod_revision);
                let what = format!("reported {} with a wrong previous value: {value}", describe_event(event));
                return Err(self.wrong_revision(AnomalyKind::WatchWrongPrevious, revision, &what));
            }
        }
        let missing = changes.iter().find(|change| self.lacks(revision, change.key));
        missing.map_or(Ok(()), |change| Err(self.skipped(revision, change.key, change.after)))
    }

    pub(super) fn invented(&self, event: &WatchEvent) -> Mismatch<'a> {
        let what = format!("reported {}, which did not happen at that revision", describe_event(event));
        self.wrong_revision(AnomalyKind::WatchWrongEvent, event.revision, &what)
    }

    /// The watch has no event for this change. `value` is `None` for a delete.
    pub(super) fn skipped(&self, revision: Revision, key: &str, value: Option<&Content>) -> Mismatch<'a> {
        let change = describe(key, value, revision);
        let Some((next, _)) = self.events.range(revision..).next() else {
            let what = format!("skipped {change}, but reported progress up to revision {}", self.last);
            return self.wrong_revision(AnomalyKind::WatchEarlyProgress, revision, &what);
        };
        let is_at_start = self.watch.request.revision > 0 && self.events.range(..=revision).next().is_none();
        let kind = match value {
            None => AnomalyKind::WatchMissedDelete,
            Some(_) if is_at_start => AnomalyKind::WatchLateStart,
            Some(_) => AnomalyKind::WatchMissedPut,
        };
        self.wrong_revision(kind, *next, &format!("skipped {change}, and went on with an event of revision {next}"))
    }

    fn wrong_revision(&self, kind: AnomalyKind, revision: Revision, what: &str) -> Mismatch<'a> {
        Mismatch::new(kind, self.receiver(revision), format!("{} {what}", self.name))
    }

    pub(super) fn wrong_message(&self, kind: AnomalyKind, message: &WatchResponse, what: &str) -> Mismatch<'a> {
        let receiver = message.received_by.unwrap_or(self.position);
        Mismatch { writer: Some(self.position), ..Mismatch::new(kind, receiver, format!("{} {what}", self.name)) }
    }
}

pub(super) fn describe_event(event: &WatchEvent) -> String {
    describe(&event.key, event.new_value(), event.revision)
}

fn describe(key: &str, value: Option<&Content>, revision: Revision) -> String {
    match value {
        Some(Content(value)) => format!("the put of {key} = {value:?} at revision {revision}"),
        None => format!("the delete of {key} at revision {revision}"),
    }
}
