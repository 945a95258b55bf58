//! The messages of the gateway. Keys and values are base64, numbers of 64 bits are texts, and zero or empty fields are
//! missing.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use rashomon_history::Value;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// The bytes of a key or a value.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Bytes(pub(crate) Vec<u8>);

impl From<&str> for Bytes {
    fn from(text: &str) -> Self {
        Self(text.into())
    }
}

impl Serialize for Bytes {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&STANDARD.encode(&self.0))
    }
}

impl<'de> Deserialize<'de> for Bytes {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = <std::borrow::Cow<'_, str>>::deserialize(deserializer)?;
        STANDARD.decode(text.as_bytes()).map(Self).map_err(serde::de::Error::custom)
    }
}

/// A number of 64 bits.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub(crate) struct Number(pub(crate) u64);

impl Number {
    /// Revisions and versions have a sign in etcd's API.
    pub(crate) fn signed(self) -> i64 {
        self.0.cast_signed()
    }
}

impl Serialize for Number {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(&self.0)
    }
}

impl<'de> Deserialize<'de> for Number {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = <std::borrow::Cow<'_, str>>::deserialize(deserializer)?;
        text.parse().map(Self).map_err(serde::de::Error::custom)
    }
}

/// The header of every response.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Header {
    pub(crate) member_id: Number,
    /// The revision of the store of the member.
    pub(crate) revision: Number,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct KeyValue {
    pub(crate) key: Bytes,
    pub(crate) value: Bytes,
    pub(crate) create_revision: Number,
    pub(crate) mod_revision: Number,
    pub(crate) version: Number,
}

#[derive(Clone, Debug, Serialize)]
pub(crate) struct RangeRequest {
    pub(crate) key: Bytes,
    /// The end of the range, exclusive; empty for `key` alone.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) range_end: Option<Bytes>,
    pub(crate) serializable: bool,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct RangeResponse {
    pub(crate) header: Header,
    pub(crate) kvs: Vec<KeyValue>,
}

#[derive(Clone, Debug, Serialize)]
pub(crate) struct PutRequest {
    pub(crate) key: Bytes,
    pub(crate) value: Bytes,
}

#[derive(Clone, Debug, Serialize)]
pub(crate) struct DeleteRangeRequest {
    pub(crate) key: Bytes,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) range_end: Option<Bytes>,
}

/// A response without content.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Done {
    pub(crate) header: Header,
}

/// A condition for the success branch of a transaction.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Compare {
    key: Bytes,
    result: &'static str,
    target: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    value: Option<Bytes>,
    #[serde(skip_serializing_if = "Option::is_none")]
    mod_revision: Option<Number>,
    #[serde(skip_serializing_if = "Option::is_none")]
    create_revision: Option<Number>,
}

impl Compare {
    fn new(key: Bytes, target: &'static str) -> Self {
        Self { key, result: "EQUAL", target, value: None, mod_revision: None, create_revision: None }
    }

    /// The key has this value.
    pub(crate) fn value(key: Bytes, value: Bytes) -> Self {
        Self { value: Some(value), ..Self::new(key, "VALUE") }
    }

    /// The key does not exist.
    pub(crate) fn is_absent(key: Bytes) -> Self {
        Self { create_revision: Some(Number(0)), ..Self::new(key, "CREATE") }
    }

    /// The key was not written after this revision; 0 if it did not exist.
    pub(crate) fn mod_revision(key: Bytes, revision: Number) -> Self {
        Self { mod_revision: Some(revision), ..Self::new(key, "MOD") }
    }
}

#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum RequestOp {
    RequestRange(RangeRequest),
    RequestPut(PutRequest),
}

#[derive(Clone, Debug, Default, Serialize)]
pub(crate) struct TxnRequest {
    pub(crate) compare: Vec<Compare>,
    pub(crate) success: Vec<RequestOp>,
    pub(crate) failure: Vec<RequestOp>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct TxnResponse {
    pub(crate) header: Header,
    pub(crate) succeeded: bool,
    pub(crate) responses: Vec<ResponseOp>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct ResponseOp {
    pub(crate) response_range: Option<RangeResponse>,
}

#[derive(Serialize)]
pub(crate) struct GrantRequest {
    #[serde(rename = "TTL")]
    pub(crate) ttl_s: Number,
}

#[derive(Deserialize, Default)]
#[serde(default)]
pub(crate) struct LeaseResponse {
    #[serde(rename = "ID")]
    pub(crate) id: Number,
    #[serde(rename = "TTL")]
    pub(crate) ttl_s: Number,
}

#[derive(Serialize)]
pub(crate) struct KeepAliveRequest {
    #[serde(rename = "ID")]
    pub(crate) id: Number,
}

/// One message of a stream, as the gateway returns it.
#[derive(Deserialize)]
pub(crate) struct StreamMessage<T> {
    pub(crate) result: T,
}

#[derive(Serialize)]
pub(crate) struct LockRequest {
    pub(crate) name: Bytes,
    pub(crate) lease: Number,
}

#[derive(Deserialize, Default)]
#[serde(default)]
pub(crate) struct LockResponse {
    pub(crate) header: Header,
    pub(crate) key: Bytes,
}

#[derive(Serialize)]
pub(crate) struct UnlockRequest {
    pub(crate) key: Bytes,
}

#[derive(Deserialize)]
pub(crate) struct UnlockResponse {}

#[derive(Serialize)]
pub(crate) struct RangeAtRequest {
    pub(crate) key: Bytes,
    pub(crate) revision: Number,
    pub(crate) serializable: bool,
}

/// The content of a key: one value, or the elements of a list or a set. In JSON: `12`, `"twelve"`, `[1,2]`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(untagged)]
pub(crate) enum Stored {
    One(Value),
    Many(Vec<Value>),
}

impl Stored {
    pub(crate) fn encode(&self) -> Bytes {
        Bytes(serde_json::to_vec(self).expect("numbers and texts become JSON in memory"))
    }

    pub(crate) fn decode(bytes: &Bytes) -> Result<Self, serde_json::Error> {
        serde_json::from_slice(&bytes.0)
    }
}
