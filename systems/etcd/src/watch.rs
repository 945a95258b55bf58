//! Streams of watches. A stream is only read during a call, so a client that waits makes the member wait, too.
//!
//! The client neither sorts messages nor opens a stream again: the history shows what the member has sent.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rashomon_clients::short_reason;
use rashomon_history::etcd::{Received, Revision, StepType, StreamRequest, WatchEvent, WatchRequest, WatchResponse};
use rashomon_history::{ErrorCode, Outcome};
use serde::Deserialize;
use serde_json::{Value as Json, json};
use tokio::time::{Instant, timeout_at};

use crate::kv::{CallResult, Kv};
use crate::lines::Lines;
use crate::outcome::RequestError;
use crate::store::entry;
use crate::wire::{Bytes, Done, Header, KeyValue, Number, RangeRequest};

/// How long a call waits for a further message.
const MESSAGE_TIMEOUT: Duration = Duration::from_millis(5);
/// The largest number of messages in one call: a member under test may send without an end.
const MAX_MESSAGES: usize = 10_000;
/// The `watch_id` of a progress notice for all watches of a stream.
const ALL_WATCHES: &str = "-1";

/// The open streams of one client, by their numbers.
#[derive(Default)]
pub(crate) struct Streams(BTreeMap<u64, Stream>);

struct Stream {
    lines: Lines,
    /// The number of requested watches. etcd numbers them from 0.
    watches: usize,
    /// Those that the member has confirmed, and not canceled.
    active: BTreeSet<usize>,
    canceled: usize,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct Message {
    header: Header,
    watch_id: Option<String>,
    created: bool,
    canceled: bool,
    cancel_reason: String,
    compact_revision: Number,
    events: Vec<Event>,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct Event {
    r#type: String,
    kv: KeyValue,
    prev_kv: Option<KeyValue>,
}

impl Streams {
    pub(crate) async fn open(&mut self, kv: &Kv<'_>, request: &StreamRequest) -> CallResult<Received> {
        self.0.remove(&request.replaces);
        let stream = Stream::open(kv, &request.watches, request.requests_progress).await?;
        self.0.insert(request.stream, stream);
        Ok(Received::default())
    }

    /// A call that fails has consumed no message, and leaves the stream open.
    pub(crate) async fn receive(&mut self, kv: &Kv<'_>, number: u64) -> CallResult<Received> {
        let not_open = || Outcome::Fail(format!("{}: the stream is not open", ErrorCode::NotSent));
        let stream = self.0.get_mut(&number).ok_or_else(not_open)?;
        // A success must show that the member runs. Messages may have arrived before it was paused or killed.
        kv.revision(true).await?;
        let mut received = Received::default();
        while received.end.is_none() && received.messages.len() < MAX_MESSAGES {
            let until = kv.until.min(Instant::now() + MESSAGE_TIMEOUT);
            match stream.read_message(until, &mut received).await {
                Ok(()) => {}
                Err(RequestError::Timeout) => break,
                Err(error) => received.end = Some(short_reason(error)),
            }
        }
        if received.end.is_some() {
            self.0.remove(&number);
        }
        Ok(received)
    }
}

impl Kv<'_> {
    pub(crate) async fn catch_up(&self, request: &WatchRequest) -> CallResult<Received> {
        let current = self.revision(false).await?;
        let mut stream = Stream::open(self, std::slice::from_ref(request), false).await?;
        let mut received = Received::default();
        let mut is_behind = request.revision <= current;
        while is_behind && received.end.is_none() && received.messages.len() < MAX_MESSAGES {
            stream.read_message(self.until, &mut received).await.map_err(RequestError::of_read)?;
            let last_event = received.messages.last().and_then(|(_, message)| message.events.last());
            is_behind = last_event.is_none_or(|event| event.revision < current);
        }
        Ok(received)
    }

    /// The revision of the member if the read is serializable, and otherwise that of the cluster.
    async fn revision(&self, serializable: bool) -> CallResult<Revision> {
        let request = RangeRequest { key: "rashomon".into(), range_end: None, serializable };
        let done: Done = self.get("kv/range", &request).await?;
        Ok(done.header.revision.signed())
    }
}

impl From<&Event> for WatchEvent {
    fn from(event: &Event) -> Self {
        let changed = entry(&event.kv);
        Self {
            r#type: if event.r#type == "DELETE" { StepType::Delete } else { StepType::Put },
            key: changed.key,
            value: changed.value,
            revision: changed.mod_revision,
            is_create: event.kv.create_revision == event.kv.mod_revision,
            prev_value: event.prev_kv.as_ref().map(entry),
        }
    }
}

impl Stream {
    /// Sends all requests at once: the gateway reads no more of them after its first message.
    async fn open(kv: &Kv<'_>, watches: &[WatchRequest], requests_progress: bool) -> CallResult<Self> {
        let mut requests: Vec<Json> = watches.iter().map(create_request).collect();
        requests.extend(requests_progress.then(|| json!({"progress_request": {}})));
        kv.gateway.pause_gate.pass().await;
        let sent = timeout_at(kv.until, kv.gateway.send("watch", &requests)).await;
        let response = sent.unwrap_or(Err(RequestError::Timeout)).map_err(RequestError::of_read)?;
        Ok(Self { lines: Lines::new(response), watches: watches.len(), active: BTreeSet::new(), canceled: 0 })
    }

    async fn read_message(&mut self, until: Instant, received: &mut Received) -> Result<(), RequestError> {
        let message: Message = self.lines.next(until).await?;
        let response = WatchResponse {
            events: message.events.iter().map(WatchEvent::from).collect(),
            is_progress_notify: message.events.is_empty() && !message.created && !message.canceled,
            is_created: message.created,
            revision: message.header.revision.signed(),
            compact_revision: message.compact_revision.signed(),
            ..WatchResponse::default()
        };
        let id = message.watch_id.as_deref().unwrap_or("0");
        if id == ALL_WATCHES && response.is_progress_notify {
            received.messages.extend(self.active.iter().map(|index| (*index, response.clone())));
            return Ok(());
        }
        let index = id.parse().ok().filter(|index| *index < self.watches);
        let unknown = || RequestError::Malformed(format!("no watch has the number {id}: {}", message.cancel_reason));
        let index = index.ok_or_else(unknown)?;
        if message.created {
            self.active.insert(index);
        }
        if message.canceled && self.active.remove(&index) {
            self.canceled += 1;
        }
        received.messages.push((index, response));
        received.end = (self.canceled == self.watches).then(|| "all watches were canceled".into());
        Ok(())
    }
}

fn create_request(watch: &WatchRequest) -> Json {
    let key = Bytes::from(watch.key.as_str());
    // No text has the byte 255.
    let range_end = if watch.with_prefix { [&key.0[..], &[u8::MAX]].concat() } else { Vec::new() };
    json!({"create_request": {
        "key": key,
        "range_end": Bytes(range_end),
        "start_revision": watch.revision,
        "progress_notify": watch.with_progress_notify,
        "prev_kv": watch.with_previous,
    }})
}
