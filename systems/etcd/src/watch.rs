//! Logs of keys that are watched.
//!
//! The log `w1` is all keys that begin with `w1/`. Each record is put under a key of its own, and its offset is the
//! revision of the put. A reader watches these keys from the first revision on. etcd guarantees all events, once, in
//! the order of revisions, and that a watch that broke continues where it stopped.
//!
//! A poll asks the member for the last revision of the log, and waits until the watch has reached it.

use std::collections::VecDeque;

use rashomon_description::short_reason;
use rashomon_history::{Key, Outcome, Record, Returned, Value};
use reqwest::Response;
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, timeout_at};

use crate::gateway::{check_size, classify, malformed};
use crate::kv::{CallResult, Kv, stored};
use crate::outcome::RequestError;
use crate::wire::{Bytes, Done, KeyValue, Number, PutRequest, RangeRequest, RangeResponse, Stored};

/// A range of keys that is a log.
const KEYS: i64 = 3;
/// Separates the name of a log from that of a key in it.
const IN_LOG: char = '/';
/// The byte after [`IN_LOG`]: the end of all keys of a log.
const AFTER_LOG: char = '0';
/// The largest number of events in one poll: a member under test may send without an end.
const EVENTS_MAX: usize = 1 << 20;

/// The position of one client in one log.
pub(crate) struct Watch {
    log: Key,
    /// The last revision whose events were received.
    last_revision: u64,
    /// Received records that no poll has returned yet.
    events: VecDeque<Record>,
    stream: Option<Stream>,
}

/// An open watch, and the beginning of its next line.
struct Stream {
    response: Response,
    partial: Vec<u8>,
    /// The length of the beginning of `partial` without a line break.
    searched: usize,
}

#[derive(Serialize)]
struct WatchRequest {
    create_request: WatchCreateRequest,
}

#[derive(Serialize)]
struct WatchCreateRequest {
    key: Bytes,
    range_end: Bytes,
    start_revision: Number,
}

/// One line of the stream.
#[derive(Deserialize)]
struct Line {
    result: WatchResponse,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct WatchResponse {
    canceled: bool,
    cancel_reason: String,
    events: Vec<Event>,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct Event {
    kv: KeyValue,
}

fn first_key(log: &Key) -> Bytes {
    format!("{log}{IN_LOG}").as_str().into()
}

fn after_last_key(log: &Key) -> Bytes {
    format!("{log}{AFTER_LOG}").as_str().into()
}

impl Kv<'_> {
    /// Appends a record to a log, under a key that depends only on the record.
    pub(crate) async fn send(&self, log: &Key, value: &Value) -> CallResult<Returned> {
        let name = match value {
            Value::Int(number) => number.rem_euclid(KEYS),
            _ => 0,
        };
        let key = format!("{log}{IN_LOG}{name}").as_str().into();
        let put = PutRequest { key, value: Stored::One(value.clone()).encode() };
        let done: Done = self.change("kv/put", &put).await?;
        Ok(Returned::Offset(done.header.revision.0))
    }

    /// The revision of the last write to the log, as the member knows it.
    async fn last_written(&self, log: &Key) -> CallResult<u64> {
        let range = RangeRequest { key: first_key(log), range_end: Some(after_last_key(log)), serializable: true };
        let response: RangeResponse = self.get("kv/range", &range).await?;
        Ok(response.kvs.iter().map(|entry| entry.mod_revision.0).max().unwrap_or_default())
    }

    /// All records that were received since the last poll.
    pub(crate) async fn poll(&self, watches: &mut [Watch]) -> CallResult<Returned> {
        let mut records = Vec::new();
        for watch in &mut *watches {
            let end = self.last_written(&watch.log).await?;
            watch.advance_to(self, end).await?;
        }
        for watch in watches {
            records.extend(watch.events.drain(..));
        }
        Ok(Returned::Records(records))
    }
}

impl Watch {
    pub(crate) fn new(log: Key) -> Self {
        Self { log, last_revision: 0, events: VecDeque::new(), stream: None }
    }

    /// Reads all events up to this revision. Received events are kept, also if the deadline passes before.
    async fn advance_to(&mut self, kv: &Kv<'_>, revision: u64) -> CallResult<()> {
        while self.last_revision < revision {
            let mut stream = match self.stream.take() {
                Some(stream) => stream,
                None => self.open(kv).await?,
            };
            let response = match stream.next(kv.until).await {
                Ok(response) => response,
                Err(reason) => {
                    // A slow watch continues, a broken one is opened again.
                    self.stream = (reason == RequestError::Timeout).then_some(stream);
                    let log = &self.log;
                    let last_revision = self.last_revision;
                    let reason =
                        format_args!("the watch of {log} reached revision {last_revision}, not {revision}: {reason}");
                    return Err(Outcome::Fail(short_reason(reason)));
                }
            };
            if response.canceled {
                let reason = format_args!("etcd ended the watch of {}: {}", self.log, response.cancel_reason);
                return Err(Outcome::Fail(short_reason(reason)));
            }
            self.stream = Some(stream);
            self.take(&response)?;
            kv.gateway.pause_gate.pass().await;
        }
        Ok(())
    }

    fn take(&mut self, response: &WatchResponse) -> CallResult<()> {
        if self.events.len() + response.events.len() > EVENTS_MAX {
            return Err(Outcome::Fail(format!("the watch of {} returned more than {EVENTS_MAX} events", self.log)));
        }
        for event in &response.events {
            let value = match stored(&event.kv)? {
                Stored::One(value) => value,
                Stored::Many(_) => return Err(Outcome::Fail(format!("{} holds a list", self.log))),
            };
            let offset = event.kv.mod_revision.0;
            self.last_revision = self.last_revision.max(offset);
            self.events.push_back(Record { key: self.log.clone(), offset, value });
        }
        Ok(())
    }

    /// Continues after the last event.
    async fn open(&self, kv: &Kv<'_>) -> CallResult<Stream> {
        let create_request = WatchCreateRequest {
            key: first_key(&self.log),
            range_end: after_last_key(&self.log),
            start_revision: Number(self.last_revision + 1),
        };
        kv.gateway.pause_gate.pass().await;
        let question = WatchRequest { create_request };
        let opened =
            timeout_at(kv.until, kv.gateway.send("watch", &question)).await.unwrap_or(Err(RequestError::Timeout));
        Ok(Stream { response: opened.map_err(RequestError::of_read)?, partial: Vec::new(), searched: 0 })
    }
}

impl Stream {
    /// The next line. If it is not complete in time, its beginning is kept.
    async fn next(&mut self, until: Instant) -> Result<WatchResponse, RequestError> {
        loop {
            // A stream that always has more would never let the timeout below take effect.
            if Instant::now() >= until {
                return Err(RequestError::Timeout);
            }
            if let Some(end) = self.partial[self.searched..].iter().position(|byte| *byte == b'\n') {
                let line: Vec<u8> = self.partial.drain(..=self.searched + end).collect();
                self.searched = 0;
                if line.trim_ascii().is_empty() {
                    continue;
                }
                return serde_json::from_slice::<Line>(&line).map(|line| line.result).map_err(|_| malformed(&line));
            }
            self.searched = self.partial.len();
            check_size(&self.partial)?;
            match timeout_at(until, self.response.chunk()).await.map_err(|_| RequestError::Timeout)? {
                Ok(Some(chunk)) => self.partial.extend_from_slice(&chunk),
                Ok(None) => return Err(RequestError::Broken("the stream ended".into())),
                Err(error) => return Err(classify(error)),
            }
        }
    }
}
