//! The calls of the workload `watch` as requests. Unlike those of other workloads, their results keep all revisions.

use rashomon_history::Returned;
use rashomon_history::etcd::{
    Condition, Content, Delete, Entry, Put, Range, Response, Step, StepResult, StepType, StoreCall, Txn, TxnResult,
    encode_result,
};
use serde::Deserialize;
use serde_json::{Value as Json, json};

use crate::kv::{CallResult, Kv};
use crate::settings::Reads;
use crate::watch::Streams;
use crate::wire::{Bytes, Done, Header, KeyValue, Number};

/// Ten years: no lease may expire during a run.
const LEASE_TTL_S: u64 = 10 * 365 * 24 * 3600;

/// The response to a read, a put or a delete.
#[derive(Deserialize, Default)]
#[serde(default)]
struct StepResponse {
    header: Header,
    kvs: Vec<KeyValue>,
    count: Number,
    deleted: Number,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct StepsResponse {
    header: Header,
    succeeded: bool,
    responses: Vec<TypedResponse>,
}

#[derive(Deserialize)]
struct TypedResponse {
    #[serde(rename = "response_range", alias = "response_put", alias = "response_delete_range")]
    step: StepResponse,
}

impl Kv<'_> {
    pub(crate) async fn call_store(&self, call: &StoreCall, streams: &mut Streams) -> CallResult<Returned> {
        match call {
            StoreCall::Range(range) => self.read_at(range).await,
            StoreCall::Put(put) => self.single_step("kv/put", put_request(put)).await,
            StoreCall::Delete(delete) => self.single_step("kv/deleterange", delete_request(delete)).await,
            StoreCall::Txn(txn) => self.txn(txn).await,
            StoreCall::Compact(compact) => self.command("kv/compaction", json!({"revision": compact.revision})).await,
            StoreCall::Grant(lease) => self.command("lease/grant", json!({"ID": lease.id, "TTL": LEASE_TTL_S})).await,
            StoreCall::Revoke(lease) => self.command("lease/revoke", json!({"ID": lease.id})).await,
            StoreCall::Watch(request) => Ok(encode_result(&streams.open(self, request).await?)),
            StoreCall::Receive(stream) => Ok(encode_result(&streams.receive(self, *stream).await?)),
            StoreCall::CatchUp(request) => Ok(encode_result(&self.catch_up(request).await?)),
        }
    }

    async fn read_at(&self, range: &Range) -> CallResult<Returned> {
        let step: StepResponse = self.get("kv/range", &self.range_request(range)).await?;
        let mut response = Response::at(step.header.revision.signed());
        response.range = Some(step.result());
        Ok(encode_result(&response))
    }

    async fn single_step(&self, path: &str, request: Json) -> CallResult<Returned> {
        let step: StepResponse = self.change(path, &request).await?;
        Ok(txn_result(&step.header, TxnResult { failure: false, results: vec![step.result()] }))
    }

    async fn txn(&self, txn: &Txn) -> CallResult<Returned> {
        let compare: Vec<Json> = txn.conditions.iter().map(comparison).collect();
        let steps = |is_failure| Vec::from_iter(txn.steps(is_failure).iter().map(|step| self.step_request(step)));
        let request = json!({"compare": compare, "success": steps(false), "failure": steps(true)});
        let response: StepsResponse = self.change("kv/txn", &request).await?;
        let results = response.responses.iter().map(|typed| typed.step.result()).collect();
        Ok(txn_result(&response.header, TxnResult { failure: !response.succeeded, results }))
    }

    /// Sends a request that only returns a revision.
    async fn command(&self, path: &str, request: Json) -> CallResult<Returned> {
        let done: Done = self.change(path, &request).await?;
        Ok(encode_result(&Response::at(done.header.revision.signed())))
    }

    fn step_request(&self, step: &Step) -> Json {
        match step.r#type {
            StepType::Range => json!({"request_range": self.range_request(&step.range)}),
            StepType::Put => json!({"request_put": put_request(&step.put)}),
            StepType::Delete => json!({"request_delete_range": delete_request(&step.delete)}),
        }
    }

    fn range_request(&self, range: &Range) -> Json {
        json!({
            "key": Bytes::from(range.start.as_str()),
            "range_end": Bytes::from(range.end.as_str()),
            "limit": range.limit,
            "keys_only": range.keys_only,
            "revision": range.revision,
            "serializable": self.reads == Reads::Serializable,
        })
    }
}

impl StepResponse {
    fn result(&self) -> StepResult {
        let entries = self.kvs.iter().map(entry).collect();
        StepResult { entries, count: self.count.0 as usize, deleted: self.deleted.0 as usize }
    }
}

pub(crate) fn entry(stored: &KeyValue) -> Entry {
    Entry {
        key: String::from_utf8_lossy(&stored.key.0).into_owned(),
        value: Content(String::from_utf8_lossy(&stored.value.0).into_owned()),
        mod_revision: stored.mod_revision.signed(),
        version: stored.version.signed(),
    }
}

fn put_request(put: &Put) -> Json {
    json!({"key": Bytes::from(put.key.as_str()), "value": Bytes::from(put.value.0.as_str()), "lease": put.lease})
}

fn delete_request(delete: &Delete) -> Json {
    json!({"key": Bytes::from(delete.key.as_str())})
}

fn comparison(condition: &Condition) -> Json {
    let key = Bytes::from(condition.key.as_str());
    match condition.expected_version {
        version @ 1.. => json!({"key": key, "result": "EQUAL", "target": "VERSION", "version": version}),
        _ => json!({"key": key, "result": "EQUAL", "target": "MOD", "mod_revision": condition.expected_revision}),
    }
}

fn txn_result(header: &Header, result: TxnResult) -> Returned {
    let mut response = Response::at(header.revision.signed());
    response.txn = Some(result);
    encode_result(&response)
}
