//! A store with revisions and planted bugs. Unlike the checker it has no state of keys, only a list of events.

use std::collections::{BTreeMap, BTreeSet};

use rashomon_history::Returned;
use rashomon_history::etcd::{
    Condition, Entry, Put, Range, Received, Request, Response, Revision, StepResult, StepType, StoreCall, Txn,
    TxnResult, WatchEvent, WatchRequest, WatchResponse, encode_result,
};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Bug {
    ReadsOldRevision,
    ReadsNewestRevision,
    ReturnsEarlierRevision,
    CountsEmptyWrites,
    ForgetsLeases,
    CompactsLastDelete,
    IgnoresCompaction,
    IgnoresFutureStart,
    CancelsAtCompactedRevision,
    DropsPuts,
    RepeatsEvents,
    ReversesEvents,
    SplitsRevisions,
    SendsProgressFirst,
    SendsOldProgress,
    ChangesValues,
    ChangesPrevious,
    OmitsPrevious,
}

#[derive(Default)]
pub(super) struct Store {
    bug: Option<Bug>,
    revision: Revision,
    compacted: Revision,
    /// Each with the lease of its put.
    events: Vec<(WatchEvent, i64)>,
    leases: BTreeSet<i64>,
    /// The watches that are not canceled, by index. Their revisions are the next ones to send.
    streams: BTreeMap<u64, BTreeMap<usize, WatchRequest>>,
}

impl Store {
    pub(super) fn new(bug: Option<Bug>) -> Self {
        Self { bug, revision: 1, ..Self::default() }
    }

    fn has(&self, bug: Bug) -> bool {
        self.bug == Some(bug)
    }

    pub(super) fn call(&mut self, call: StoreCall) -> Result<Returned, &'static str> {
        Ok(match call {
            StoreCall::Watch(request) => encode_result(&self.open(request.stream, request.watches)),
            StoreCall::Receive(stream) => encode_result(&self.receive(stream)),
            StoreCall::CatchUp(watch) => {
                self.open(0, vec![watch]);
                encode_result(&self.receive(0))
            }
            call => encode_result(&self.execute(&call.into_request().unwrap())?),
        })
    }

    fn execute(&mut self, request: &Request) -> Result<Response, &'static str> {
        let mut response = Response::at(self.revision);
        if let Some(range) = &request.range {
            response.revision = 1.max(self.revision - i64::from(self.has(Bug::ReadsOldRevision)));
            self.require(if range.revision > 0 { range.revision } else { self.revision }, self.compacted)?;
            let is_old = range.revision > 0 && !self.has(Bug::ReadsNewestRevision);
            response.range = Some(self.read(range, if is_old { range.revision } else { response.revision }));
            return Ok(response);
        }
        let events_before = self.events.len();
        if let Some(txn) = &request.txn {
            response.txn = Some(self.transact(txn)?);
        } else if let Some(compact) = &request.compact {
            self.require(compact.revision, self.compacted + 1)?;
            self.compacted = compact.revision;
        } else if let Some(lease) = &request.lease_revoke {
            self.leases.take(&lease.id).ok_or("lease not found")?;
            let leases = BTreeMap::from_iter(self.events.iter().map(|(event, id)| (event.key.clone(), *id)));
            for (key, _) in leases.iter().filter(|(_, id)| **id == lease.id) {
                self.change(key, None);
            }
        } else if !self.has(Bug::ForgetsLeases) {
            self.leases.extend(request.lease_grant.as_ref().map(|lease| lease.id));
        }
        self.revision += i64::from(self.events.len() > events_before || self.has(Bug::CountsEmptyWrites));
        if !self.has(Bug::ReturnsEarlierRevision) {
            response.revision = self.revision;
        }
        Ok(response)
    }

    fn require(&self, revision: Revision, oldest: Revision) -> Result<(), &'static str> {
        if revision < oldest {
            return Err("required revision has been compacted");
        }
        if revision > self.revision { Err("required revision is a future revision") } else { Ok(()) }
    }

    fn get(&self, key: &str, revision: Revision) -> Option<Entry> {
        let events = self.events.iter().rev().map(|(event, _)| event);
        let of_key = events.filter(|event| event.key == key && event.revision <= revision);
        let mut puts = of_key.take_while(|event| event.r#type == StepType::Put);
        let last = puts.next()?;
        let version = 1 + puts.count() as i64;
        Some(Entry { key: key.into(), value: last.value.clone(), mod_revision: last.revision, version })
    }

    fn read(&self, range: &Range, revision: Revision) -> StepResult {
        let mut keys = BTreeSet::from_iter(self.events.iter().map(|(event, _)| &event.key));
        keys.retain(|key| **key == range.start || (&range.start..&range.end).contains(key));
        let mut entries = Vec::from_iter(keys.iter().filter_map(|key| self.get(key, revision)));
        let count = entries.len();
        entries.truncate(if range.limit > 0 { range.limit } else { count });
        StepResult { entries, count, deleted: 0 }
    }

    fn holds(&self, condition: &Condition) -> bool {
        let entry = self.get(&condition.key, self.revision).unwrap_or_default();
        match condition.expected_version {
            0 => entry.mod_revision == condition.expected_revision,
            version => entry.version == version,
        }
    }

    fn transact(&mut self, txn: &Txn) -> Result<TxnResult, &'static str> {
        let failure = !txn.conditions.iter().all(|condition| self.holds(condition));
        if txn.steps(failure).iter().any(|step| step.put.lease != 0 && !self.leases.contains(&step.put.lease)) {
            return Err("lease not found");
        }
        let mut results = Vec::new();
        for step in txn.steps(failure) {
            let mut result = StepResult::default();
            match step.r#type {
                StepType::Range => result = self.read(&step.range, self.revision + 1),
                StepType::Put => self.change(&step.put.key, Some(&step.put)),
                StepType::Delete if self.get(&step.delete.key, self.revision).is_none() => {}
                StepType::Delete => {
                    self.change(&step.delete.key, None);
                    result.deleted = 1;
                }
            }
            results.push(result);
        }
        Ok(TxnResult { failure, results })
    }

    fn change(&mut self, key: &str, put: Option<&Put>) {
        let prev_value = self.get(key, self.revision);
        let r#type = if put.is_some() { StepType::Put } else { StepType::Delete };
        let Put { value, lease, .. } = put.cloned().unwrap_or_default();
        let revision = self.revision + 1;
        let is_create = prev_value.is_none();
        self.events.push((WatchEvent { r#type, key: key.into(), value, revision, is_create, prev_value }, lease));
    }

    fn open(&mut self, stream: u64, mut watches: Vec<WatchRequest>) -> Received {
        for watch in &mut watches {
            if watch.revision == 0 || watch.revision > self.revision && self.has(Bug::IgnoresFutureStart) {
                watch.revision = self.revision + 1;
            }
        }
        let created = WatchResponse { is_created: true, revision: self.revision, ..WatchResponse::default() };
        let messages = (0..watches.len()).map(|index| (index, created.clone())).collect();
        self.streams.insert(stream, watches.into_iter().enumerate().collect());
        Received { messages, end: None }
    }

    fn receive(&mut self, stream: u64) -> Received {
        let mut watches = self.streams.remove(&stream).unwrap();
        let mut messages = Vec::new();
        let oldest = self.compacted + i64::from(self.has(Bug::CancelsAtCompactedRevision));
        watches.retain(|index, watch| {
            if watch.revision < oldest && !self.has(Bug::IgnoresCompaction) {
                messages.push((*index, WatchResponse { compact_revision: self.compacted, ..WatchResponse::default() }));
                return false;
            }
            messages.extend(self.messages(watch).into_iter().map(|message| (*index, message)));
            watch.revision = watch.revision.max(self.revision + i64::from(!self.has(Bug::RepeatsEvents)));
            true
        });
        let end = watches.is_empty().then(|| "canceled".into());
        self.streams.insert(stream, watches);
        Received { messages, end }
    }

    fn messages(&self, watch: &WatchRequest) -> Vec<WatchResponse> {
        let mut events = Vec::from_iter(self.events.iter().filter_map(|(event, _)| self.event_for(watch, event)));
        if self.has(Bug::ReversesEvents) {
            events.reverse();
        }
        let chunks = events.chunks(if self.has(Bug::SplitsRevisions) { 1 } else { usize::MAX });
        let mut messages =
            Vec::from_iter(chunks.map(|it| WatchResponse { events: it.into(), ..WatchResponse::default() }));
        if watch.with_progress_notify {
            let revision = self.revision - i64::from(self.has(Bug::SendsOldProgress));
            let index = if self.has(Bug::SendsProgressFirst) { 0 } else { messages.len() };
            messages.insert(index, WatchResponse { is_progress_notify: true, revision, ..WatchResponse::default() });
        }
        messages
    }

    fn event_for(&self, watch: &WatchRequest, event: &WatchEvent) -> Option<WatchEvent> {
        let is_wanted =
            event.revision >= watch.revision.max(self.compacted) && (watch.with_prefix || watch.key == event.key);
        let mut event = is_wanted.then(|| event.clone())?;
        let is_put = event.r#type == StepType::Put;
        match self.bug {
            Some(Bug::CompactsLastDelete) if !is_put && event.revision == self.compacted => return None,
            Some(Bug::DropsPuts) if is_put && event.revision % 20 == 0 => return None,
            Some(Bug::ChangesValues) => event.value.0.push('x'),
            Some(Bug::ChangesPrevious) => event.prev_value.iter_mut().for_each(|entry| entry.value.0.push('x')),
            _ => {}
        }
        if !watch.with_previous || event.revision == self.compacted || self.has(Bug::OmitsPrevious) {
            event.prev_value = None;
        }
        Some(event)
    }
}
