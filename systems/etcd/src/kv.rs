//! The calls of the key-value workloads as requests.
//!
//! A register is a key with a JSON value, and a list a JSON list. A set is one key per element (`s1/12`), or with
//! `sets=text` a JSON list, too. Values that depend on what was read are written in a transaction that checks the
//! revision of the last write. If another client was faster, that is a certain rejection.

use rashomon_clients::short_reason;
use rashomon_history::{Key, KeyRange, Outcome, Returned, Value};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::time::Instant;

use crate::gateway::Gateway;
use crate::outcome::RequestError;
use crate::settings::{Reads, Sets};
use crate::wire::{
    Bytes, Compare, DeleteRangeRequest, Done, KeyValue, Number, PutRequest, RangeRequest, RangeResponse, RequestOp,
    Stored, TxnRequest, TxnResponse,
};

/// Separates the name of a set from an element.
const ELEMENT: char = '/';
/// The byte after [`ELEMENT`]: the end of all elements of a set.
const AFTER_ELEMENTS: char = '0';

/// The first possible key; as the end of a range it means no end.
const EVERYTHING: &str = "\0";
/// Longer values are reported by length and checksum when a member returns everything.
const LONGEST_CONTENT: usize = 64;

/// The reason if another client was faster.
pub(crate) const LOST_RACE: &str = "lost-race: another client wrote the key in between; nothing was changed";

/// The store as one member sees it, until a deadline.
pub(crate) struct Kv<'a> {
    pub(crate) gateway: &'a Gateway,
    pub(crate) reads: Reads,
    pub(crate) until: Instant,
}

/// The result of a call; an error is an outcome that ends it early.
pub(crate) type CallResult<T> = Result<T, Outcome>;

impl Kv<'_> {
    /// Sends a request that only reads.
    pub(crate) async fn get<Q: Serialize, A: DeserializeOwned>(&self, path: &str, question: &Q) -> CallResult<A> {
        self.gateway.send_request(path, question, self.until).await.map_err(RequestError::of_read)
    }

    /// Sends a request that writes.
    pub(crate) async fn change<Q: Serialize, A: DeserializeOwned>(&self, path: &str, question: &Q) -> CallResult<A> {
        self.gateway.send_request(path, question, self.until).await.map_err(RequestError::of_change)
    }

    /// The entries of a key, including all elements of a set.
    pub(crate) async fn read(&self, key: &Key) -> CallResult<Returned> {
        let range = self.range(key.as_str().into(), Some(format!("{key}{AFTER_ELEMENTS}").as_str().into()));
        let response: RangeResponse = self.get("kv/range", &range).await?;
        let mut elements = Vec::new();
        for entry in &response.kvs {
            if entry.key.0 == key.as_str().as_bytes() {
                return Ok(match stored(entry)? {
                    Stored::One(value) => Returned::Value(value),
                    Stored::Many(values) => Returned::List(values),
                });
            }
            elements.extend(element(key, entry)?);
        }
        Ok(if elements.is_empty() { Returned::Value(Value::Nil) } else { Returned::List(elements) })
    }

    /// Everything that the member stores, key by key, after it has caught up with the others. See the check `copies`.
    pub(crate) async fn copy(&self) -> CallResult<Returned> {
        let all = |serializable| {
            let key = EVERYTHING.into();
            let range_end = Some(EVERYTHING.into());
            RangeRequest { key, range_end, serializable }
        };
        let barrier = RangeRequest { range_end: None, ..all(false) };
        let _: RangeResponse = self.get("kv/range", &barrier).await?;
        let response: RangeResponse = self.get("kv/range", &all(true)).await?;
        let entries = response.kvs.iter().map(|entry| {
            let key = Key::from(String::from_utf8_lossy(&entry.key.0).as_ref());
            let value = Value::from(format!("{} {}", entry.mod_revision.0, content(&entry.value)));
            (key, value)
        });
        let returned = Box::new(Returned::Map(entries.collect()));
        Ok(Returned::Versioned { version: response.header.revision.0, returned })
    }

    pub(crate) fn range(&self, key: Bytes, range_end: Option<Bytes>) -> RangeRequest {
        RangeRequest { key, range_end, serializable: self.reads == Reads::Serializable }
    }

    pub(crate) async fn write(&self, key: &Key, value: &Value) -> CallResult<Returned> {
        let put = PutRequest { key: key.as_str().into(), value: Stored::One(value.clone()).encode() };
        let _: Done = self.change("kv/put", &put).await?;
        Ok(Returned::Done)
    }

    /// One transaction, which returns the current value if it is another one.
    pub(crate) async fn cas(&self, key: &Key, from: &Value, to: &Value) -> CallResult<Returned> {
        let name = || Bytes::from(key.as_str());
        let expected = match from {
            Value::Nil => Compare::is_absent(name()),
            _ => Compare::value(name(), Stored::One(from.clone()).encode()),
        };
        let put = PutRequest { key: name(), value: Stored::One(to.clone()).encode() };
        let range = RangeRequest { key: name(), range_end: None, serializable: false };
        let txn = TxnRequest {
            compare: vec![expected],
            success: vec![RequestOp::RequestPut(put)],
            failure: vec![RequestOp::RequestRange(range)],
        };
        let response: TxnResponse = self.change("kv/txn", &txn).await?;
        if response.succeeded {
            return Ok(Returned::Swapped);
        }
        let found = response.responses.into_iter().filter_map(|response| response.response_range);
        let current = match found.flat_map(|range| range.kvs).next() {
            None => Value::Nil,
            Some(entry) => match stored(&entry)? {
                Stored::One(value) => value,
                Stored::Many(_) => return Err(Outcome::Fail(format!("{key} is a list; nothing was changed"))),
            },
        };
        Ok(Returned::NotSwapped { current: Some(current) })
    }

    /// Reads the list and writes it back with one element more, unless another client wrote it in between.
    pub(crate) async fn append(&self, key: &Key, value: &Value) -> CallResult<Returned> {
        self.put_in(key, |elements| elements.push(value.clone())).await
    }

    pub(crate) async fn add(&self, key: &Key, value: &Value, sets: Sets) -> CallResult<Returned> {
        match sets {
            Sets::Text => {
                let add = |elements: &mut Vec<Value>| {
                    if !elements.contains(value) {
                        elements.push(value.clone());
                    }
                };
                self.put_in(key, add).await
            }
            Sets::Keys => {
                let element = Stored::One(value.clone()).encode();
                let mut name = format!("{key}{ELEMENT}").into_bytes();
                name.extend(&element.0);
                let _: Done = self.change("kv/put", &PutRequest { key: Bytes(name), value: element }).await?;
                Ok(Returned::Done)
            }
        }
    }

    async fn put_in(&self, key: &Key, put: impl FnOnce(&mut Vec<Value>)) -> CallResult<Returned> {
        let response: RangeResponse = self.get("kv/range", &self.range(key.as_str().into(), None)).await?;
        let (mut elements, revision) = match response.kvs.first() {
            None => (Vec::new(), Number(0)),
            Some(entry) => match stored(entry)? {
                Stored::Many(elements) => (elements, entry.mod_revision),
                Stored::One(_) => return Err(Outcome::Fail(format!("{key} holds no list"))),
            },
        };
        put(&mut elements);
        let name = || Bytes::from(key.as_str());
        let write = PutRequest { key: name(), value: Stored::Many(elements).encode() };
        self.guarded(vec![Compare::mod_revision(name(), revision)], vec![write]).await?;
        Ok(Returned::Done)
    }

    /// Writes all of this in one transaction if all conditions hold.
    pub(crate) async fn guarded(&self, compare: Vec<Compare>, writes: Vec<PutRequest>) -> CallResult<()> {
        let success = writes.into_iter().map(RequestOp::RequestPut).collect();
        let txn = TxnRequest { compare, success, failure: Vec::new() };
        let response: TxnResponse = self.change("kv/txn", &txn).await?;
        if response.succeeded { Ok(()) } else { Err(Outcome::Fail(LOST_RACE.into())) }
    }

    pub(crate) async fn read_range(&self, KeyRange { start, end }: &KeyRange) -> CallResult<Returned> {
        let response: RangeResponse =
            self.get("kv/range", &self.range(start.as_str().into(), Some(end.as_str().into()))).await?;
        let entry = |entry: &KeyValue| {
            let key = Key::from(String::from_utf8_lossy(&entry.key.0).as_ref());
            match stored(entry)? {
                Stored::One(value) => Ok((key, value)),
                Stored::Many(_) => Err(Outcome::Fail(format!("{key} is a list"))),
            }
        };
        response.kvs.iter().map(entry).collect::<CallResult<_>>().map(Returned::Map)
    }

    pub(crate) async fn delete_range(&self, KeyRange { start, end }: &KeyRange) -> CallResult<Returned> {
        let request = DeleteRangeRequest { key: start.as_str().into(), range_end: Some(end.as_str().into()) };
        let _: Done = self.change("kv/deleterange", &request).await?;
        Ok(Returned::Done)
    }

    /// Deletes a key, including all elements of a set.
    pub(crate) async fn delete(&self, key: &Key) -> CallResult<Returned> {
        let range_end = Some(format!("{key}{AFTER_ELEMENTS}").as_str().into());
        let _: Done =
            self.change("kv/deleterange", &DeleteRangeRequest { key: key.as_str().into(), range_end }).await?;
        Ok(Returned::Done)
    }
}

/// The value, or a short text that identifies a long one.
fn content(value: &Bytes) -> String {
    if value.0.len() <= LONGEST_CONTENT {
        return String::from_utf8_lossy(&value.0).into_owned();
    }
    format!("{} bytes with CRC-32 {:08x}", value.0.len(), crc32fast::hash(&value.0))
}

/// The content of an entry. If it can't be understood, a read has failed, and a write has not happened.
pub(crate) fn stored(entry: &KeyValue) -> CallResult<Stored> {
    Stored::decode(&entry.value).map_err(|error| {
        let key = String::from_utf8_lossy(&entry.key.0);
        Outcome::Fail(short_reason(format_args!("{key} was not written by a client of this run: {error}")))
    })
}

/// The element of the set in the name of this key.
fn element(set: &Key, entry: &KeyValue) -> CallResult<Option<Value>> {
    let rest = entry.key.0.strip_prefix(set.as_str().as_bytes());
    if rest.is_none_or(|rest| rest.first() != Some(&(ELEMENT as u8))) {
        return Ok(None);
    }
    Ok(match stored(entry)? {
        Stored::One(value) => Some(value),
        Stored::Many(_) => None,
    })
}
