//! The keys of etcd at one revision, and how requests read and change them.

use std::collections::BTreeMap;

use rashomon_history::etcd::{
    Content, Entry, Range, Request, Response, Revision, StepResult, StepType, Txn, TxnResult,
};

use crate::properties::run::Run;
use crate::report::AnomalyKind;

/// The value of a key.
#[derive(Clone, Copy)]
pub(super) struct Stored<'a> {
    pub(super) value: &'a Content,
    pub(super) mod_revision: Revision,
    version: i64,
    lease: i64,
    /// The position of the put.
    writer: u32,
}

impl Stored<'_> {
    /// Whether an entry shows this value. Old reports have no versions.
    pub(super) fn is_shown_by(&self, entry: &Entry) -> bool {
        (self.value, self.mod_revision) == (&entry.value, entry.mod_revision)
            && [0, self.version].contains(&entry.version)
    }
}

/// A put, or a delete of a key that existed.
pub(super) struct Change<'a> {
    pub(super) key: &'a str,
    pub(super) before: Option<Stored<'a>>,
    pub(super) after: Option<&'a Content>,
}

#[derive(Clone)]
pub(super) struct Store<'a> {
    pub(super) revision: Revision,
    pub(super) keys: BTreeMap<&'a str, Stored<'a>>,
}

impl<'a> Store<'a> {
    pub(super) fn empty() -> Self {
        Self { revision: 1, keys: BTreeMap::new() }
    }

    /// Executes a request and compares its response, if it has one. Any change creates the next revision.
    pub(super) fn execute(
        &mut self,
        position: u32,
        request: &'a Request,
        response: Option<&'a Response>,
    ) -> Result<Vec<Change<'a>>, Mismatch<'a>> {
        let mut changes = Vec::new();
        if let Some(txn) = &request.txn {
            changes = self.transact(position, txn, response.and_then(|response| response.txn.as_ref()))?;
        } else if let Some(lease) = request.lease_revoke.as_ref().filter(|lease| lease.id != 0) {
            let revoked = self.keys.iter().filter(|(_, stored)| stored.lease == lease.id);
            changes.extend(revoked.map(|(key, stored)| Change { key, before: Some(*stored), after: None }));
            self.keys.retain(|_, stored| stored.lease != lease.id);
        } else if let (Some(range), Some(result)) =
            (&request.range, response.and_then(|response| response.range.as_ref()))
        {
            self.compare(position, range, result)?;
        }
        self.revision += Revision::from(!changes.is_empty());
        Ok(changes)
    }

    fn transact(
        &mut self,
        position: u32,
        txn: &'a Txn,
        result: Option<&'a TxnResult>,
    ) -> Result<Vec<Change<'a>>, Mismatch<'a>> {
        let revision = self.revision;
        let wrong = |what: String| {
            Mismatch::new(AnomalyKind::WrongResponse, position, format!("At revision {revision}, {what}"))
        };
        let failed = txn.conditions.iter().find(|condition| {
            let stored = self.keys.get(condition.key.as_str());
            match condition.expected_version {
                version @ 1.. => stored.map_or(0, |stored| stored.version) != version,
                _ => stored.map_or(0, |stored| stored.mod_revision) != condition.expected_revision,
            }
        });
        if result.is_some_and(|result| result.failure != failed.is_some()) {
            return Err(match failed {
                Some(condition) => Mismatch {
                    writer: self.keys.get(condition.key.as_str()).map(|stored| stored.writer),
                    ..wrong(format!("the condition on {} does not hold, but the transaction succeeded", condition.key))
                },
                None => wrong("all conditions hold, but the transaction failed".into()),
            });
        }
        let mut changes = Vec::new();
        for (index, step) in txn.steps(failed.is_some()).iter().enumerate() {
            let result = result.and_then(|result| result.results.get(index));
            match step.r#type {
                StepType::Range => result.map_or(Ok(()), |result| self.compare(position, &step.range, result))?,
                StepType::Put => {
                    let key = step.put.key.as_str();
                    let value = &step.put.value;
                    let lease = step.put.lease;
                    let version = self.keys.get(key).map_or(1, |stored| stored.version + 1);
                    let before = self
                        .keys
                        .insert(key, Stored { value, mod_revision: revision + 1, version, lease, writer: position });
                    changes.push(Change { key, before, after: Some(value) });
                }
                StepType::Delete => {
                    let key = step.delete.key.as_str();
                    let before = self.keys.remove(key);
                    if let Some(result) = result.filter(|result| result.deleted != usize::from(before.is_some())) {
                        let state = if before.is_some() { "exists" } else { "does not exist" };
                        let mismatch = wrong(format!("{key} {state}, but its delete counted {} keys", result.deleted));
                        return Err(Mismatch { writer: before.map(|stored| stored.writer), ..mismatch });
                    }
                    changes.extend(before.map(|before| Change { key, before: Some(before), after: None }));
                }
            }
        }
        Ok(changes)
    }

    fn compare(&self, position: u32, range: &'a Range, result: &'a StepResult) -> Result<(), Mismatch<'a>> {
        let is_in_range = |key: &str| match range.end.as_str() {
            "" => key == range.start,
            "\0" => true,
            end => key < end,
        };
        let all = || self.keys.range(range.start.as_str()..).take_while(|(key, _)| is_in_range(key));
        let wrong = |what: String| {
            Mismatch::new(AnomalyKind::WrongResponse, position, format!("A read at revision {} {what}", self.revision))
        };
        let mut entries = result.entries.iter();
        for (key, stored) in all().take(if range.limit == 0 { usize::MAX } else { range.limit }) {
            let Stored { value: Content(value), mod_revision, version, .. } = stored;
            let of_key = |what| Mismatch { key: Some(key), writer: Some(stored.writer), ..wrong(what) };
            match entries.next() {
                Some(entry) if entry.key == *key => {
                    let Entry { value: Content(read), mod_revision: read_revision, version: read_version, .. } = entry;
                    if read_revision != mod_revision || read != value && !range.keys_only {
                        return Err(of_key(format!(
                            "returned {key} = {read:?} of revision {read_revision}, but its last put was {value:?} at revision {mod_revision}"
                        )));
                    }
                    if ![0, *version].contains(read_version) {
                        return Err(wrong(format!(
                            "returned version {read_version} of {key}, which has version {version}"
                        )));
                    }
                }
                Some(entry) if result.entries.iter().any(|other| other.key == *key) => {
                    return Err(wrong(format!("returned {} where {key} is the next key in its range", entry.key)));
                }
                // An unknown key before this one may have used up the limit.
                _ if range.limit > 0 => {
                    return Err(wrong(format!("lacks {key}, which was put at revision {mod_revision}")));
                }
                _ => return Err(of_key(format!("lacks {key}, which was put at revision {mod_revision}"))),
            }
        }
        match (entries.next(), all().count()) {
            (Some(entry), _) => {
                Err(wrong(format!("returned {}, which is not among the keys of its range at that revision", entry.key)))
            }
            (None, count) if count != result.count => {
                Err(wrong(format!("counted {} keys, but its range has {count}", result.count)))
            }
            (None, _) => Ok(()),
        }
    }
}

/// A successful request with a revision.
#[derive(Clone, Copy)]
pub(super) struct Completed<'a> {
    pub(super) position: u32,
    pub(super) request: &'a Request,
    pub(super) response: &'a Response,
}

impl Completed<'_> {
    /// Whether the response shows that the request created its revision. That of a revoked lease does not show it.
    pub(super) fn is_write(&self) -> bool {
        self.response.changes(self.request).next().is_some()
    }
}

/// A response or a watch that does not fit the store.
pub(super) struct Mismatch<'a> {
    pub(super) kind: AnomalyKind,
    /// The operation that does not fit, and the write that it contradicts, if known.
    pub(super) position: u32,
    pub(super) writer: Option<u32>,
    /// The key, if the mismatch only depends on the last put of this key.
    pub(super) key: Option<&'a str>,
    /// What is wrong, as a sentence without its period.
    pub(super) description: String,
}

impl Mismatch<'_> {
    pub(super) fn new(kind: AnomalyKind, position: u32, description: String) -> Self {
        Self { kind, position, writer: None, key: None, description }
    }

    pub(super) fn report(self, run: &mut Run<'_>) {
        let positions: Vec<u32> = self.writer.into_iter().chain([self.position]).collect();
        let key = self.key.map(Into::into);
        run.violation(self.kind, key.as_ref(), &positions, |_| format!("{}.", self.description));
    }
}
