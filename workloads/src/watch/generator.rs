//! Chooses the calls. Its knowledge of the store only changes with outcomes, so a call may be dropped without being sent.

use std::collections::BTreeMap;

use rashomon_core::Rng;
use rashomon_history::etcd::{
    Compact, Condition, Content, Delete, Lease, Put, Range, Received, Response, Revision, Step, StoreCall,
    StreamRequest, Txn, WatchRequest, decode_result,
};
use rashomon_history::{Call, Outcome};

use super::mix::{Action, Mix};
use super::revisions::Revisions;
use crate::{Generator, Role};

/// All keys begin with the first text, and are smaller than the second.
const PREFIX: &str = "k";
const AFTER_KEYS: &str = "l";
const MAX_STEPS: u64 = 4;
const MAX_LEASES: usize = 3;
const STREAMS_PER_CLIENT: usize = 3;
/// Every write costs a message for each watch, so further clients open no streams.
const MAX_STREAMS: usize = 24;
/// The maximum numbers of watches on an ordinary stream and on a crowded one.
const FEW_WATCHES: u64 = 2;
const MANY_WATCHES: u64 = 300;
/// For how many calls of all clients a slow stream is not read at most.
const MAX_UNREAD_CALLS: u64 = 300;

pub(super) struct WatchGenerator {
    rng: Rng,
    mix: Mix,
    /// The number of calls so far. It makes values, leases and streams unique.
    calls: u64,
    revisions: Revisions,
    /// The revision of the last successful put of each key, or 0 after its delete.
    last_puts: BTreeMap<String, Revision>,
    leases: Vec<i64>,
    /// The oldest first.
    streams: Vec<OpenStream>,
}

struct OpenStream {
    client: usize,
    request: StreamRequest,
    /// The number of the first call that may read it.
    readable_from: u64,
    was_read: bool,
}

impl OpenStream {
    fn is_crowded(&self) -> bool {
        self.request.watches.len() as u64 > FEW_WATCHES
    }
}

impl WatchGenerator {
    pub(super) fn new(seed: u64) -> Self {
        Self {
            rng: Rng::stream(seed, "calls"),
            mix: Mix::random(&mut Rng::stream(seed, "mix of calls")),
            calls: 0,
            revisions: Revisions::new(),
            last_puts: BTreeMap::new(),
            leases: Vec::new(),
            streams: Vec::new(),
        }
    }

    /// `None` if the action is not possible now.
    fn call_for(&mut self, action: Action, client: usize) -> Option<StoreCall> {
        let key = self.random_key();
        Some(match action {
            Action::Read => StoreCall::Range(self.range(key)),
            Action::ReadOld => {
                StoreCall::Range(Range { revision: self.revisions.random(&mut self.rng), ..self.range(key) })
            }
            Action::Watch => self.open_stream(client).or_else(|| self.receive(client))?,
            Action::Receive => self.receive(client).or_else(|| self.open_stream(client))?,
            Action::Put => StoreCall::Put(self.put(key)),
            Action::Delete => StoreCall::Delete(Delete { key }),
            Action::Txn => StoreCall::Txn(self.txn(key)),
            Action::Lease => self.use_lease(key),
            Action::Compact => {
                StoreCall::Compact(Compact { revision: self.revisions.random_compaction(&mut self.rng)? })
            }
        })
    }

    fn random_key(&mut self) -> String {
        key(self.rng.below(self.mix.keys))
    }

    fn range(&mut self, key: String) -> Range {
        let limit = self.rng.below(self.mix.keys);
        match self.rng.below(3) {
            0 => Range { start: key, ..Range::default() },
            1 => Range { start: key, limit, keys_only: self.rng.chance(30), ..read_all() },
            _ => read_all(),
        }
    }

    fn put(&self, key: String) -> Put {
        Put { key, value: Content(self.calls.to_string()), lease: 0 }
    }

    fn txn(&mut self, key: String) -> Txn {
        let operations_on_success = self.steps();
        let expected_revision = self.last_puts.get(&key).copied().unwrap_or_default();
        let condition = match self.rng.below(4) {
            0 => return Txn { operations_on_success, ..Txn::default() },
            1 => Condition { key, expected_version: self.rng.pick(&[1, 2]), expected_revision: 0 },
            _ => Condition { key, expected_revision, expected_version: 0 },
        };
        Txn { conditions: vec![condition], operations_on_success, operations_on_failure: self.steps() }
    }

    /// A transaction may change each key only once.
    fn steps(&mut self) -> Vec<Step> {
        let mut keys: Vec<String> = (0..self.mix.keys).map(key).collect();
        self.rng.shuffle(&mut keys);
        keys.truncate(self.rng.between(1, MAX_STEPS) as usize);
        let step = |key| match self.rng.below(4) {
            0 => Step { range: self.range(key), ..Step::default() },
            1 => Delete { key }.into(),
            _ => self.put(key).into(),
        };
        keys.into_iter().map(step).collect()
    }

    fn use_lease(&mut self, key: String) -> StoreCall {
        match self.leases.get(self.rng.below(MAX_LEASES)).copied() {
            None => StoreCall::Grant(Lease { id: self.calls.cast_signed() }),
            Some(id) if self.rng.chance(25) => StoreCall::Revoke(Lease { id }),
            Some(lease) => StoreCall::Put(Put { lease, ..self.put(key) }),
        }
    }

    fn open_stream(&mut self, client: usize) -> Option<StoreCall> {
        let own: Vec<&OpenStream> = self.streams.iter().filter(|stream| stream.client == client).collect();
        let is_full = own.len() >= STREAMS_PER_CLIENT || self.streams.len() >= MAX_STREAMS;
        // The oldest stream of a client lives until it breaks. Crowded streams are too expensive for that.
        let crowded = own.iter().filter(|stream| stream.is_crowded());
        let younger = own.iter().skip(1).filter(|_| is_full);
        let replaces = match crowded.chain(younger).find(|stream| stream.was_read) {
            Some(stream) => stream.request.stream,
            None if is_full => return None,
            None => 0,
        };
        let watches = if own.is_empty() || self.rng.chance(15) {
            vec![self.with_options(watch_all(self.revisions.first_unexplained()))]
        } else {
            self.random_watches()
        };
        let requests_progress = self.rng.chance(self.mix.progress_percent);
        Some(StoreCall::Watch(StreamRequest { stream: self.calls, replaces, watches, requests_progress }))
    }

    fn random_watches(&mut self) -> Vec<WatchRequest> {
        let is_crowded = !self.streams.iter().any(OpenStream::is_crowded) && self.rng.chance(self.mix.crowded_percent);
        let count = self.rng.between(1, if is_crowded { MANY_WATCHES } else { FEW_WATCHES });
        // They start together, as after a new connection.
        let revision = if self.rng.chance(15) { 0 } else { self.revisions.random(&mut self.rng) };
        let watch = |_| {
            let one_key = WatchRequest { key: self.random_key(), revision, ..WatchRequest::default() };
            let request = if is_crowded || self.rng.chance(40) { one_key } else { watch_all(revision) };
            self.with_options(request)
        };
        (0..count).map(watch).collect()
    }

    fn with_options(&mut self, request: WatchRequest) -> WatchRequest {
        let with_progress_notify = self.rng.chance(self.mix.progress_percent);
        WatchRequest { with_progress_notify, with_previous: self.rng.chance(50), ..request }
    }

    fn receive(&mut self, client: usize) -> Option<StoreCall> {
        let readable =
            self.streams.iter().filter(|stream| stream.client == client && stream.readable_from <= self.calls);
        let numbers: Vec<u64> = readable.map(|stream| stream.request.stream).collect();
        (!numbers.is_empty()).then(|| StoreCall::Receive(self.rng.pick(&numbers)))
    }

    fn observe_stream(&mut self, client: usize, request: StreamRequest, is_open: bool) {
        self.streams.retain(|stream| stream.request.stream != request.replaces);
        if is_open {
            let is_slow = self.rng.chance(self.mix.slow_percent);
            let readable_from = self.calls + if is_slow { self.rng.between(1, MAX_UNREAD_CALLS) } else { 0 };
            self.streams.push(OpenStream { client, request, readable_from, was_read: false });
        }
    }

    fn observe_messages(&mut self, number: u64, received: &Received) {
        let Some(stream) = self.streams.iter_mut().find(|stream| stream.request.stream == number) else { return };
        stream.was_read = true;
        for (index, message) in &received.messages {
            if stream.request.watches.get(*index).is_some_and(|watch| watch.with_prefix) {
                message.events.iter().for_each(|event| self.revisions.observe_changes(event.revision));
            }
        }
        if received.end.is_some() {
            self.streams.retain(|stream| stream.request.stream != number);
        }
    }

    fn observe_response(&mut self, call: StoreCall, response: &Response) {
        self.revisions.observe(response.revision);
        let Some(request) = call.into_request() else { return };
        self.leases.extend(request.lease_grant.as_ref().map(|lease| lease.id));
        for (key, value) in response.changes(&request) {
            self.revisions.observe_changes(response.revision);
            self.last_puts.insert(key.into(), value.map_or(0, |_| response.revision));
        }
    }
}

impl Generator for WatchGenerator {
    fn next_call(&mut self, client: usize, role: Role) -> Call {
        self.calls += 1;
        let actions = if self.rng.chance(role.reads_percent()) { &self.mix.reads } else { &self.mix.writes };
        let action = self.rng.pick(actions);
        self.call_for(action, client).unwrap_or_else(|| StoreCall::Range(read_all())).to_call()
    }

    fn observe(&mut self, client: usize, call: &Call, outcome: &Outcome) {
        let Some(call) = StoreCall::of(call) else { return };
        let returned = outcome.returned();
        let may_have_happened = !matches!(outcome, Outcome::Fail(_));
        match call {
            StoreCall::Watch(request) => self.observe_stream(client, request, returned.is_some()),
            StoreCall::Receive(stream) => {
                if let Some(received) = returned.and_then(decode_result) {
                    self.observe_messages(stream, &received);
                }
            }
            StoreCall::Compact(Compact { revision }) if may_have_happened => {
                self.revisions.observe_compaction(revision)
            }
            StoreCall::Revoke(lease) => self.leases.retain(|id| *id != lease.id),
            call => {
                if let Some(response) = returned.and_then(decode_result) {
                    self.observe_response(call, &response);
                }
            }
        }
    }

    /// The keys of each node, and the changes that it remembers.
    fn final_reads(&self) -> Vec<Call> {
        let watch = watch_all(self.revisions.final_start());
        vec![StoreCall::Range(read_all()).to_call(), StoreCall::CatchUp(watch).to_call()]
    }
}

fn key(number: usize) -> String {
    format!("{PREFIX}{number}")
}

fn read_all() -> Range {
    Range { start: PREFIX.into(), end: AFTER_KEYS.into(), ..Range::default() }
}

fn watch_all(revision: Revision) -> WatchRequest {
    WatchRequest { key: PREFIX.into(), with_prefix: true, revision, ..WatchRequest::default() }
}
