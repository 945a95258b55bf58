//! The calls of the workload `watch`. A history has them as custom calls, with the fields of etcd's reports.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use super::{Compact, Delete, Lease, Put, Range, Request, Step, Txn, WatchRequest, WatchResponse};
use crate::wire::result_json;
use crate::{Call, Returned};

/// A call to a store with revisions. Calls of watches return [`Received`], and all others a [`Response`](super::Response).
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(tag = "f", content = "value", rename_all = "kebab-case")]
pub enum StoreCall {
    /// Reads keys, now or at an old revision.
    Range(Range),
    /// Its response is that of a transaction with this step.
    Put(Put),
    /// Its response is that of a transaction with this step.
    Delete(Delete),
    /// Compares keys, and executes one of two lists of steps.
    Txn(Txn),
    /// Removes old revisions.
    Compact(Compact),
    /// Creates a lease that lasts longer than any run.
    Grant(Lease),
    /// Ends a lease, and deletes its keys.
    Revoke(Lease),
    /// Opens a stream, which stays open between calls.
    Watch(StreamRequest),
    /// Returns the messages that have arrived on the stream with this number.
    Receive(u64),
    /// Watches all keys on a stream of its own, until it has reached the current revision.
    CatchUp(WatchRequest),
}

/// Opens one connection for several watches.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default, deny_unknown_fields)]
pub struct StreamRequest {
    /// A number from 1 that is unique in the run.
    pub stream: u64,
    /// The stream that the client closes first; 0 for none.
    pub replaces: u64,
    /// Messages refer to them by index.
    pub watches: Vec<WatchRequest>,
    /// Whether a request for a progress notice follows the watches.
    pub requests_progress: bool,
}

/// The next messages of a stream.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default, deny_unknown_fields)]
pub struct Received {
    /// In the order of their arrival, each with the index of its watch.
    pub messages: Vec<(usize, WatchResponse)>,
    /// Why the stream has ended after them.
    pub end: Option<String>,
}

impl StoreCall {
    /// `None` for the calls of other workloads.
    #[must_use]
    pub fn of(call: &Call) -> Option<Self> {
        let Call::Custom(custom) = call else { return None };
        serde_json::from_value(json!({"f": custom.name, "value": call.json_fields().remove("value")})).ok()
    }

    /// The call as a history has it.
    #[must_use]
    pub fn to_call(&self) -> Call {
        let only_reads = matches!(self, Self::Range(_) | Self::Watch(_) | Self::Receive(_) | Self::CatchUp(_));
        let mut fields = short_json(self);
        let value = fields["value"].take();
        Call::custom(fields["f"].as_str().unwrap_or_default(), "", value, only_reads)
    }

    /// The call as a report has it; `None` for calls of watches.
    #[must_use]
    pub fn into_request(self) -> Option<Request> {
        let of_type = |name: &str| Request { r#type: name.into(), ..Request::default() };
        let single = |step: Step| Txn { operations_on_success: vec![step], ..Txn::default() };
        Some(match self {
            Self::Range(range) => Request { range: Some(range), ..of_type("range") },
            Self::Put(put) => Request { txn: Some(single(put.into())), ..of_type("txn") },
            Self::Delete(delete) => Request { txn: Some(single(delete.into())), ..of_type("txn") },
            Self::Txn(txn) => Request { txn: Some(txn), ..of_type("txn") },
            Self::Compact(compact) => Request { compact: Some(compact), ..of_type("compact") },
            Self::Grant(lease) => Request { lease_grant: Some(lease), ..of_type("leaseGrant") },
            Self::Revoke(lease) => Request { lease_revoke: Some(lease), ..of_type("leaseRevoke") },
            Self::Watch(_) | Self::Receive(_) | Self::CatchUp(_) => return None,
        })
    }
}

/// The result of a [`StoreCall`] as a history has it.
pub fn encode_result(result: &impl Serialize) -> Returned {
    Returned::from_json(short_json(result))
}

/// The reverse of [`encode_result`]; `None` if the result has another type.
#[must_use]
pub fn decode_result<T: DeserializeOwned>(returned: &Returned) -> Option<T> {
    serde_json::from_value(result_json(returned)).ok()
}

fn short_json(value: &impl Serialize) -> Json {
    let mut json = json!(value);
    remove_zero_values(&mut json);
    json
}

/// Most fields have the value that a missing field stands for.
fn remove_zero_values(json: &mut Json) {
    let zero_values = [Json::Null, json!(false), json!(0), json!(""), json!([])];
    match json {
        Json::Array(items) => items.iter_mut().for_each(remove_zero_values),
        Json::Object(fields) => {
            fields.retain(|_, field| !zero_values.contains(field));
            fields.values_mut().for_each(remove_zero_values);
        }
        _ => {}
    }
}
