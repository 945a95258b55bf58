//! The calls of the workloads that store data.
//!
//! A register, a list and a counter are one node each, with a JSON value. Lists and counters are read, and written back
//! if the version is still the same. An element of a set is a child node, and a value of a queue a child with a
//! sequence number.

use rashomon_clients::short_reason;
use rashomon_history::{Call, Key, Outcome, Returned, Value};
use serde::de::DeserializeOwned;

use crate::outcome::{BAD_VERSION, NO_NODE, NODE_EXISTS, RequestError};
use crate::request::Kind;
use crate::settings::Reads;
use crate::tree::{Node, Tree};

/// Written before a quorum read.
const BARRIER: &str = "/rashomon-barrier";
/// The reason if another client was faster.
const LOST_RACE: &str = "lost-race: another client changed it meanwhile, so nothing was changed";

/// A call that ended early, with what is known about it.
pub(crate) type CallResult<T> = Result<T, Outcome>;

/// The calls of one client, each sent once.
#[derive(Clone, Copy)]
pub(crate) struct Store<'a> {
    pub(crate) tree: Tree<'a>,
    pub(crate) reads: Reads,
}

fn path(key: &Key) -> String {
    format!("/{key}")
}

fn json(value: &impl serde::Serialize) -> Vec<u8> {
    serde_json::to_vec(value).unwrap_or_default()
}

/// The content of a node. If it can't be understood, nothing has changed yet.
fn parsed<T: DeserializeOwned>(node: &Node) -> CallResult<T> {
    let foreign = |error| short_reason(format_args!("the node was not written by a client of this run: {error}"));
    serde_json::from_slice(&node.data).map_err(|error| Outcome::Fail(foreign(error)))
}

impl Store<'_> {
    pub(crate) async fn call(&self, call: &Call) -> CallResult<Returned> {
        match call {
            Call::Read { key } => self.read(key).await,
            Call::Write { key, value } => self.write(key, json(value)).await,
            Call::Cas { key, from, to } => self.cas(key, from, to).await,
            Call::Delete { key } => self.delete(key).await,
            Call::Append { key, value } => {
                let append = |mut values: Vec<Value>| {
                    values.push(value.clone());
                    values
                };
                self.change(key, append).await.map(|_| Returned::Done)
            }
            Call::Increment { key, by } => {
                let sum = self.change(key, |sum: i64| sum.saturating_add(*by)).await?;
                Ok(Returned::Value(Value::Int(sum)))
            }
            Call::Add { key, value } => self.add(key, value).await,
            Call::Enqueue { key, value } => self.enqueue(key, value).await,
            Call::Dequeue { key } => Ok(Returned::Value(self.dequeue(key).await?.unwrap_or_default())),
            Call::Drain { key } => self.drain(key).await,
            _ => Err(Outcome::Fail(format!("{}: the ZooKeeper client does not support this call", call.f()))),
        }
    }

    /// Brings the server up to date, if the setting asks for it. Nothing of the call itself has happened yet.
    async fn refresh(&self, path: &str) -> CallResult<()> {
        let refreshed = match self.reads {
            Reads::Plain => Ok(()),
            Reads::Sync => self.tree.sync(path).await,
            Reads::Quorum => match self.tree.set(BARRIER, Vec::new(), None).await {
                Err(error) if error.is(NO_NODE) => self.ensure(BARRIER).await,
                written => written,
            },
        };
        refreshed.map_err(RequestError::of_read)
    }

    /// Creates the node unless it exists. Both are certain.
    async fn ensure(&self, path: &str) -> Result<(), RequestError> {
        match self.tree.create(path, Vec::new(), Kind::Persistent).await {
            Err(error) if error.is(NODE_EXISTS) => Ok(()),
            created => created.map(|_| ()),
        }
    }

    async fn get(&self, path: &str) -> CallResult<Option<Node>> {
        self.tree.get(path).await.map_err(RequestError::of_read)
    }

    async fn children(&self, path: &str) -> CallResult<Option<Vec<String>>> {
        self.tree.children(path).await.map_err(RequestError::of_read)
    }

    /// The result of a read depends on the data, because the name does not show whether it is a register or a list.
    async fn read(&self, key: &Key) -> CallResult<Returned> {
        let path = path(key);
        self.refresh(&path).await?;
        let Some(node) = self.get(&path).await? else { return Ok(Returned::Value(Value::Nil)) };
        if node.data.is_empty() {
            return Ok(Returned::List(self.elements(&path).await?));
        }
        parsed::<Value>(&node).map(Returned::Value).or_else(|_| parsed(&node).map(Returned::List))
    }

    async fn write(&self, key: &Key, data: Vec<u8>) -> CallResult<Returned> {
        let path = path(key);
        let set = self.tree.set(&path, data.clone(), None).await;
        let written = match set {
            Err(error) if error.is(NO_NODE) => {
                match self.tree.create(&path, data.clone(), Kind::Persistent).await {
                    // Another client was faster, and both changed nothing.
                    Err(error) if error.is(NODE_EXISTS) => self.tree.set(&path, data, None).await,
                    created => created.map(|_| ()),
                }
            }
            set => set,
        };
        written.map(|()| Returned::Done).map_err(RequestError::of_change)
    }

    async fn cas(&self, key: &Key, from: &Value, to: &Value) -> CallResult<Returned> {
        let path = path(key);
        // Only another value may be old; the version proves that a swap found the right one.
        self.refresh(&path).await?;
        let node = self.get(&path).await?;
        let current = node.as_ref().map_or(Ok(Value::Nil), parsed)?;
        if current != *from {
            return Ok(Returned::NotSwapped { current: Some(current) });
        }
        self.put_if_same(&path, node.as_ref(), json(to)).await.map(|()| Returned::Swapped)
    }

    /// Reads a value, changes it, and writes it back unless another client wrote it in between. Returns what was
    /// written.
    async fn change<T>(&self, key: &Key, make: impl FnOnce(T) -> T) -> CallResult<T>
    where
        T: DeserializeOwned + serde::Serialize + Default,
    {
        let path = path(key);
        let node = self.get(&path).await?;
        let made = make(node.as_ref().map_or_else(|| Ok(T::default()), parsed)?);
        self.put_if_same(&path, node.as_ref(), json(&made)).await?;
        Ok(made)
    }

    async fn put_if_same(&self, path: &str, node: Option<&Node>, data: Vec<u8>) -> CallResult<()> {
        let (put, other) = match node {
            Some(node) => (self.tree.set(path, data, Some(node.stat.version)).await, BAD_VERSION),
            None => (self.tree.create(path, data, Kind::Persistent).await.map(|_| ()), NODE_EXISTS),
        };
        put.map_err(|error| if error.is(other) { Outcome::Fail(LOST_RACE.into()) } else { error.of_change() })
    }

    async fn delete(&self, key: &Key) -> CallResult<Returned> {
        match self.tree.delete(&path(key), None).await {
            Err(error) if !error.is(NO_NODE) => Err(error.of_change()),
            Ok(()) | Err(_) => Ok(Returned::Done),
        }
    }

    /// Creates a child, and its parent first if it is missing.
    async fn create_child(&self, parent: &str, child: &str, data: Vec<u8>, kind: Kind) -> Result<(), RequestError> {
        match self.tree.create(child, data.clone(), kind).await {
            Err(error) if error.is(NO_NODE) => {
                // Without the parent the child can't exist: nothing of the call has happened yet.
                self.ensure(parent).await.map_err(|error| RequestError::NotSent(error.to_string()))?;
                self.tree.create(child, data, kind).await.map(|_| ())
            }
            created => created.map(|_| ()),
        }
    }

    async fn add(&self, key: &Key, value: &Value) -> CallResult<Returned> {
        let set = path(key);
        let element = format!("{set}/{}", element_name(value));
        match self.create_child(&set, &element, Vec::new(), Kind::Persistent).await {
            Err(error) if !error.is(NODE_EXISTS) => Err(error.of_change()),
            Ok(()) | Err(_) => Ok(Returned::Done),
        }
    }

    async fn elements(&self, set: &str) -> CallResult<Vec<Value>> {
        let names = self.children(set).await?.unwrap_or_default();
        let mut elements = names.iter().map(|name| element_of(name)).collect::<CallResult<Vec<_>>>()?;
        elements.sort();
        Ok(elements)
    }

    async fn enqueue(&self, key: &Key, value: &Value) -> CallResult<Returned> {
        let queue = path(key);
        let item = format!("{queue}/i");
        let created = self.create_child(&queue, &item, json(value), Kind::PersistentSequential).await;
        created.map(|()| Returned::Done).map_err(RequestError::of_change)
    }

    /// Takes the child with the lowest number, if there is one. It belongs to the client that deletes it.
    async fn dequeue(&self, key: &Key) -> CallResult<Option<Value>> {
        let queue = path(key);
        self.refresh(&queue).await?;
        // All sequence numbers have the same length.
        let Some(first) = self.children(&queue).await?.into_iter().flatten().min() else { return Ok(None) };
        let item = format!("{queue}/{first}");
        let lost_race = || Outcome::Fail(LOST_RACE.into());
        let node = self.get(&item).await?.ok_or_else(lost_race)?;
        let value = parsed(&node)?;
        match self.tree.delete(&item, None).await {
            Ok(()) => Ok(Some(value)),
            Err(error) if error.is(NO_NODE) => Err(lost_race()),
            Err(error) => Err(error.of_change()),
        }
    }

    async fn drain(&self, key: &Key) -> CallResult<Returned> {
        let mut values = Vec::new();
        loop {
            match self.dequeue(key).await {
                Ok(Some(value)) => values.push(value),
                Ok(None) => return Ok(Returned::List(values)),
                // Nothing was taken yet.
                Err(Outcome::Fail(reason)) if values.is_empty() => return Err(Outcome::Fail(reason)),
                Err(Outcome::Fail(reason)) if reason == LOST_RACE => {}
                Err(outcome) => {
                    return Err(Outcome::Info(format!("{} values were taken, then: {outcome:?}", values.len())));
                }
            }
        }
    }
}

/// An element as the name of a node, which must not hold a slash: `i7`, or `t` and the bytes of the text in hexadecimal.
fn element_name(value: &Value) -> String {
    match value {
        Value::Nil => "n".into(),
        Value::Int(number) => format!("i{number}"),
        Value::Text(text) | Value::Json(text) => {
            text.as_str().bytes().fold("t".to_owned(), |name, byte| format!("{name}{byte:02x}"))
        }
    }
}

fn element_of(name: &str) -> CallResult<Value> {
    let malformed = || Outcome::Fail(short_reason(format_args!("{name:?} was not written by a client of this run")));
    let (kind, rest) = name.split_at_checked(1).ok_or_else(malformed)?;
    let text = || {
        let bytes: Option<Vec<u8>> = (0..rest.len())
            .step_by(2)
            .map(|at| rest.get(at..at + 2).and_then(|digits| u8::from_str_radix(digits, 16).ok()))
            .collect();
        Some(Value::from(String::from_utf8(bytes?).ok()?.as_str()))
    };
    match kind {
        "n" => Some(Value::Nil),
        "i" => rest.parse().ok().map(Value::Int),
        "t" => text(),
        _ => None,
    }
    .ok_or_else(malformed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn elements_have_names_without_slashes_and_are_read_back() {
        for value in [Value::Nil, Value::Int(-7), Value::Int(12), "a/é".into(), "".into()] {
            let name = element_name(&value);
            assert!(!name.contains('/'));
            assert_eq!(element_of(&name), Ok(value));
        }
        assert!(element_of("x1").is_err() && element_of("").is_err() && element_of("tzz").is_err());
    }
}
