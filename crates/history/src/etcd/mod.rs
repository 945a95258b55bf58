//! The requests and responses in the reports of etcd's robustness tests, with the names that Go writes.
//!
//! Ranges, conditions and leases have no equivalent among our calls, so a history keeps them beside its operations.
//! The workload `watch` records the same types as custom calls.

mod call;

use serde::{Deserialize, Deserializer, Serialize};

pub use call::{Received, StoreCall, StreamRequest, decode_result, encode_result};

/// A number that etcd gives to each change of the whole store. An empty store has the revision 1.
pub type Revision = i64;

/// All details of one operation.
#[derive(Clone, PartialEq, Debug)]
#[expect(clippy::large_enum_variant, reason = "nearly all exchanges are requests")]
pub enum Exchange {
    /// A request. It has no response if it failed; it may then have taken effect or not.
    Request(Request, Option<Response>),
    /// The watches that the operation has opened, with all of their responses.
    Watches(Vec<Watch>),
}

/// Go writes an empty list as `null`.
fn list<'de, D: Deserializer<'de>, T: Deserialize<'de>>(deserializer: D) -> Result<Vec<T>, D::Error> {
    Ok(Option::deserialize(deserializer)?.unwrap_or_default())
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// Declares structs of Go: missing fields have their zero value, and unknown ones are an error.
macro_rules! go_structs {
    ($($item:item)*) => {
        $(
            #[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
            #[serde(rename_all = "PascalCase", default, deny_unknown_fields)]
            $item
        )*
    };
}

go_structs! {
    /// A request; one of its parts is set.
    pub struct Request {
        /// `range`, `txn`, `leaseGrant`, `leaseRevoke`, `defragment` or `compact`.
        pub r#type: String,
        /// A read of one key or of a range.
        pub range: Option<Range>,
        /// A transaction; also a single put or delete.
        pub txn: Option<Txn>,
        /// Deletes all keys of the lease.
        pub lease_revoke: Option<Lease>,
        /// Changes no key.
        pub lease_grant: Option<Lease>,
        /// Changes no key.
        pub compact: Option<Compact>,
        /// Changes no key.
        pub defragment: Option<Empty>,
    }

    /// The keys from `start` up to `end`.
    pub struct Range {
        /// The first key.
        pub start: String,
        /// Excluded. Empty for `start` alone, and a zero byte for all following keys.
        pub end: String,
        /// The maximum number of keys to return; 0 for all.
        pub limit: usize,
        /// Whether the response omits the values.
        pub keys_only: bool,
        /// The revision to read at; 0 for the current one.
        pub revision: Revision,
    }

    /// If all conditions hold, the first list of steps is executed, otherwise the second.
    pub struct Txn {
        /// May be empty.
        #[serde(deserialize_with = "list")]
        pub conditions: Vec<Condition>,
        /// The first list.
        #[serde(deserialize_with = "list")]
        pub operations_on_success: Vec<Step>,
        /// The second list.
        #[serde(deserialize_with = "list")]
        pub operations_on_failure: Vec<Step>,
    }

    /// Compares the version of a key if `expected_version` is positive, and otherwise the revision of its last change.
    pub struct Condition {
        /// Need not exist.
        pub key: String,
        /// 0 for a key that does not exist.
        pub expected_revision: Revision,
        /// The number of puts since the key was created.
        pub expected_version: i64,
    }

    /// One step of a transaction.
    pub struct Step {
        /// Which of the other fields counts.
        pub r#type: StepType,
        /// For a read.
        #[serde(skip_serializing_if = "is_default")]
        pub range: Range,
        /// For a put.
        #[serde(skip_serializing_if = "is_default")]
        pub put: Put,
        /// For a delete.
        #[serde(skip_serializing_if = "is_default")]
        pub delete: Delete,
    }

    /// Sets the value of a key.
    pub struct Put {
        /// Created if it does not exist.
        pub key: String,
        /// The new value.
        pub value: Content,
        /// 0 for no lease.
        #[serde(rename = "LeaseID")]
        pub lease: i64,
    }

    /// Removes one key.
    pub struct Delete {
        /// Need not exist.
        pub key: String,
    }

    /// A lease, by its identifier.
    pub struct Lease {
        /// 0 if the request for the lease failed.
        #[serde(rename = "LeaseID")]
        pub id: i64,
    }

    /// Removes old revisions.
    pub struct Compact {
        /// The oldest revision that remains.
        pub revision: Revision,
    }

    /// A request or a response without fields.
    pub struct Empty {}

    /// A response; at most one of its parts is set.
    pub struct Response {
        /// The revision of the store after the request; not positive if the response has none.
        pub revision: Revision,
        /// The result of a read.
        pub range: Option<StepResult>,
        /// The result of a transaction.
        pub txn: Option<TxnResult>,
        pub(crate) lease_grant: Option<Lease>,
        pub(crate) lease_revoke: Option<Empty>,
        pub(crate) compact: Option<Empty>,
        pub(crate) defragment: Option<Empty>,
        /// The outcome is unknown.
        pub(crate) error: String,
        /// The request was rejected.
        pub(crate) client_error: String,
        /// The request took effect, but its response is unknown.
        #[serde(alias = "PartialResponse")]
        pub(crate) persisted: bool,
        pub(crate) persisted_revision: Revision,
        #[serde(rename = "member-id")]
        pub(crate) member: Option<String>,
    }

    /// The result of a transaction.
    pub struct TxnResult {
        /// Whether a condition did not hold.
        pub failure: bool,
        /// One for each executed step.
        #[serde(deserialize_with = "list")]
        pub results: Vec<StepResult>,
    }

    /// The result of a read, a put or a delete.
    pub struct StepResult {
        /// Sorted by key.
        #[serde(rename = "KVs", deserialize_with = "list")]
        pub entries: Vec<Entry>,
        /// The number of keys in the range, whatever the limit.
        pub count: usize,
        /// The number of deleted keys.
        pub deleted: usize,
    }

    /// A key with its value.
    pub struct Entry {
        /// Empty in the previous value of an event.
        pub key: String,
        /// Empty if only keys were requested.
        pub value: Content,
        /// The revision of the last put.
        pub mod_revision: Revision,
        /// The number of puts since the key was created; 0 in old reports.
        pub version: i64,
    }

    /// A stream of the changes of some keys.
    pub struct Watch {
        /// Which changes.
        pub request: WatchRequest,
        /// In the order in which they arrived.
        #[serde(deserialize_with = "list")]
        pub responses: Vec<WatchResponse>,
    }

    /// Which changes a watch reports.
    pub struct WatchRequest {
        /// The key, or the prefix of all keys.
        pub key: String,
        /// Whether `key` is a prefix.
        pub with_prefix: bool,
        /// The first revision to report; 0 for the next one.
        pub revision: Revision,
        /// Whether the watch gets progress notices while it has no events.
        pub with_progress_notify: bool,
        /// Whether events have the previous value of their key.
        #[serde(rename = "WithPrevKV")]
        pub with_previous: bool,
    }

    /// One message of a watch.
    pub struct WatchResponse {
        /// All events of some revisions.
        #[serde(deserialize_with = "list")]
        pub events: Vec<WatchEvent>,
        /// Whether the message promises that all events up to `revision` were sent.
        pub is_progress_notify: bool,
        /// The revision of the store.
        pub revision: Revision,
        /// Nanoseconds since the start of the test.
        pub time: u64,
        /// Why the watch has ended; only in reports.
        pub error: String,
        /// Whether the message confirms the watch. Reports have neither this field nor the following ones.
        pub is_created: bool,
        /// If it is positive, the watch ends because a compaction at this revision has removed its next events.
        pub compact_revision: Revision,
        /// The position of the operation that received the message.
        #[serde(skip)]
        pub received_by: Option<u32>,
    }

    /// One change of one key.
    pub struct WatchEvent {
        /// A put or a delete.
        pub r#type: StepType,
        /// The changed key.
        pub key: String,
        /// Empty for a delete.
        pub value: Content,
        /// The revision of the change.
        pub revision: Revision,
        /// Whether the key did not exist before; never set in old reports.
        pub is_create: bool,
        /// May be missing after a compaction.
        pub prev_value: Option<Entry>,
    }

    /// A value as it is recorded: long ones only by their hash.
    struct ValueOrHash {
        value: String,
        hash: u32,
    }
}

/// The kind of a step or of an event.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub enum StepType {
    /// Reads keys.
    #[default]
    #[serde(rename = "range-operation")]
    Range,
    /// Sets a key.
    #[serde(rename = "put-operation")]
    Put,
    /// Removes a key.
    #[serde(rename = "delete-operation")]
    Delete,
}

/// A short value, or `#` and the hash of a long one.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(from = "RecordedContent")]
pub struct Content(pub String);

#[derive(Deserialize)]
#[serde(untagged, expecting = "expected a text, or an object with \"Value\" or \"Hash\"")]
enum RecordedContent {
    InHistory(String),
    InReport(ValueOrHash),
}

/// Responses have values of this many bytes or more as their hash. Some requests have them in full.
const MIN_HASHED_BYTES: usize = 20;

impl From<RecordedContent> for Content {
    fn from(recorded: RecordedContent) -> Self {
        let ValueOrHash { value, hash } = match recorded {
            RecordedContent::InHistory(value) => return Self(value),
            RecordedContent::InReport(content) => content,
        };
        let fnv1a = |hash: u32, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193);
        let hash = if value.len() < MIN_HASHED_BYTES { hash } else { value.bytes().fold(0x811c_9dc5, fnv1a) };
        Self(if hash == 0 { value } else { format!("#{hash}") })
    }
}

impl From<Put> for Step {
    fn from(put: Put) -> Self {
        Self { r#type: StepType::Put, put, ..Self::default() }
    }
}

impl From<Delete> for Step {
    fn from(delete: Delete) -> Self {
        Self { r#type: StepType::Delete, delete, ..Self::default() }
    }
}

impl Response {
    /// A response that only has a revision.
    #[must_use]
    pub fn at(revision: Revision) -> Self {
        Self { revision, ..Self::default() }
    }

    /// Whether it has the revision and all results that a success of this request must have.
    #[must_use]
    pub fn is_complete_for(&self, request: &Request) -> bool {
        let has_results = match &request.txn {
            Some(txn) => {
                self.txn.as_ref().is_some_and(|result| result.results.len() == txn.steps(result.failure).len())
            }
            None => request.range.is_some() == self.range.is_some(),
        };
        let needs_revision = request.txn.is_some() || request.range.is_some();
        has_results && (self.revision > 0 || !needs_revision)
    }

    /// The keys that a transaction has changed, each with its new value, or with `None` if it was deleted.
    pub fn changes<'a>(&'a self, request: &'a Request) -> impl Iterator<Item = (&'a str, Option<&'a Content>)> {
        let txn = request.txn.iter().zip(&self.txn);
        let steps = txn.flat_map(|(txn, result)| txn.steps(result.failure).iter().zip(&result.results));
        steps.filter_map(|(step, result)| match step.r#type {
            StepType::Put => Some((step.put.key.as_str(), Some(&step.put.value))),
            StepType::Delete if result.deleted > 0 => Some((step.delete.key.as_str(), None)),
            StepType::Delete | StepType::Range => None,
        })
    }
}

impl WatchEvent {
    /// `None` for a delete.
    #[must_use]
    pub fn new_value(&self) -> Option<&Content> {
        (self.r#type == StepType::Put).then_some(&self.value)
    }
}

impl Txn {
    /// The steps that are executed if a condition fails, or if none does.
    #[must_use]
    pub fn steps(&self, is_failure: bool) -> &[Step] {
        if is_failure { &self.operations_on_failure } else { &self.operations_on_success }
    }
}
