//! The state machine of the store.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use bytes::Bytes;
use rashomon_history::{Key, Value};
use serde::{Deserialize, Serialize};

use super::stored;
use rashomon_server::{RestoreError, StateMachine, first_difference};

/// A command that changes the store. Stored in the log in postcard's format.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Command {
    /// Replaces the object, whatever its kind. Nil removes it.
    Write {
        /// The key.
        key: Key,
        /// The new value.
        #[serde(with = "stored::one")]
        value: Value,
    },
    /// Replaces the value of a register if it is `from`.
    Cas {
        /// The key.
        key: Key,
        /// The expected value; nil if there should be none.
        #[serde(with = "stored::one")]
        from: Value,
        /// The new value.
        #[serde(with = "stored::one")]
        to: Value,
    },
    /// Appends an element to a list.
    Append {
        /// The key.
        key: Key,
        /// The element.
        #[serde(with = "stored::one")]
        value: Value,
    },
    /// Adds an element to a set.
    Add {
        /// The key.
        key: Key,
        /// The element.
        #[serde(with = "stored::one")]
        value: Value,
    },
    /// Removes the object, whatever its kind.
    Delete {
        /// The key.
        key: Key,
    },
}

impl Command {
    /// The encoding in the log.
    ///
    /// # Panics
    /// Never: strings and numbers can always be encoded.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        postcard::to_extend(self, Vec::with_capacity(64)).expect("texts and numbers encode in memory").into()
    }
}

/// A query that changes nothing.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Query {
    /// Reads the object.
    Read {
        /// The key.
        key: Key,
    },
}

/// A client's call as a command or as a query.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Parsed {
    Command(Command),
    Query(Query),
}

/// The object under a key.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Object {
    /// One value, not nil.
    Register(#[serde(with = "stored::one")] Value),
    /// Elements in the order in which they were appended.
    List(#[serde(with = "stored::many")] Vec<Value>),
    /// Elements, each once.
    Set(#[serde(with = "stored::many")] BTreeSet<Value>),
}

impl Object {
    /// The kind of the object.
    #[must_use]
    pub fn kind(&self) -> ObjectKind {
        match self {
            Self::Register(_) => ObjectKind::Register,
            Self::List(_) => ObjectKind::List,
            Self::Set(_) => ObjectKind::Set,
        }
    }
}

/// The kind of an object.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum ObjectKind {
    /// One value.
    Register,
    /// Elements in order.
    List,
    /// Elements, each once.
    Set,
}

impl fmt::Display for ObjectKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Register => "register",
            Self::List => "list",
            Self::Set => "set",
        })
    }
}

/// The response to a command or a query.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum KvOutput {
    /// The command was applied.
    Done,
    /// The object, if there is one.
    Object(Option<Object>),
    /// The compare-and-set replaced the value.
    Swapped,
    /// The compare-and-set changed nothing.
    NotSwapped {
        /// The current value.
        #[serde(with = "stored::one")]
        current: Value,
    },
    /// This kind of object does not support the operation. Nothing was changed.
    WrongKind {
        /// The kind of the object.
        is: ObjectKind,
    },
    /// The command in the log is invalid. Nothing was changed.
    Malformed,
}

/// Registers, lists and sets under keys.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Kv {
    objects: BTreeMap<Key, Object>,
}

impl Kv {
    /// All objects.
    pub fn objects(&self) -> &BTreeMap<Key, Object> {
        &self.objects
    }

    fn write(&mut self, key: Key, value: Value) {
        match value {
            Value::Nil => {
                self.objects.remove(&key);
            }
            _ => {
                self.objects.insert(key, Object::Register(value));
            }
        }
    }

    fn cas(&mut self, key: Key, from: &Value, to: Value) -> KvOutput {
        let current = match self.objects.get(&key) {
            None => &Value::Nil,
            Some(Object::Register(value)) => value,
            Some(other) => return KvOutput::WrongKind { is: other.kind() },
        };
        if current != from {
            return KvOutput::NotSwapped { current: current.clone() };
        }
        self.write(key, to);
        KvOutput::Swapped
    }

    fn append(&mut self, key: Key, value: Value) -> KvOutput {
        match self.objects.entry(key).or_insert_with(|| Object::List(Vec::new())) {
            Object::List(elements) => elements.push(value),
            other @ (Object::Register(_) | Object::Set(_)) => return KvOutput::WrongKind { is: other.kind() },
        }
        KvOutput::Done
    }

    fn add(&mut self, key: Key, value: Value) -> KvOutput {
        match self.objects.entry(key).or_insert_with(|| Object::Set(BTreeSet::new())) {
            Object::Set(elements) => elements.insert(value),
            other @ (Object::Register(_) | Object::List(_)) => return KvOutput::WrongKind { is: other.kind() },
        };
        KvOutput::Done
    }
}

impl StateMachine for Kv {
    type Query = Query;
    type Output = KvOutput;

    fn apply(&mut self, _index: u64, command: &[u8]) -> KvOutput {
        let Ok(command) = postcard::from_bytes(command) else { return KvOutput::Malformed };
        match command {
            Command::Write { key, value } => {
                self.write(key, value);
                KvOutput::Done
            }
            Command::Cas { key, from, to } => self.cas(key, &from, to),
            Command::Append { key, value } => self.append(key, value),
            Command::Add { key, value } => self.add(key, value),
            Command::Delete { key } => {
                self.objects.remove(&key);
                KvOutput::Done
            }
        }
    }

    fn query(&self, query: &Query) -> KvOutput {
        match query {
            Query::Read { key } => KvOutput::Object(self.objects.get(key).cloned()),
        }
    }

    fn difference(&self, expected: &Self) -> String {
        first_difference(&self.objects, &expected.objects).unwrap_or_default()
    }

    fn snapshot(&self) -> Bytes {
        postcard::to_stdvec(&self.objects).expect("texts and numbers encode in memory").into()
    }

    fn restore(&mut self, snapshot: &[u8]) -> Result<(), RestoreError> {
        let (objects, rest) = postcard::take_from_bytes(snapshot)
            .map_err(|error| RestoreError { reason: format!("the key-value store: {error}") })?;
        if !rest.is_empty() {
            let reason = format!("the key-value store: {} bytes too many", rest.len());
            return Err(RestoreError { reason });
        }
        self.objects = objects;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn apply(kv: &mut Kv, command: &Command) -> KvOutput {
        kv.apply(1, &command.encode())
    }

    fn read(kv: &Kv) -> KvOutput {
        kv.query(&Query::Read { key: "k".into() })
    }

    fn write(value: Value) -> Command {
        Command::Write { key: "k".into(), value }
    }

    fn append(value: i64) -> Command {
        Command::Append { key: "k".into(), value: value.into() }
    }

    fn add(value: i64) -> Command {
        Command::Add { key: "k".into(), value: value.into() }
    }

    fn cas(from: Value, to: Value) -> Command {
        Command::Cas { key: "k".into(), from, to }
    }

    #[test]
    fn a_register_holds_what_was_written_last() {
        let mut kv = Kv::default();
        assert_eq!(read(&kv), KvOutput::Object(None));
        assert_eq!(apply(&mut kv, &write(1.into())), KvOutput::Done);
        assert_eq!(apply(&mut kv, &write("two".into())), KvOutput::Done);
        assert_eq!(read(&kv), KvOutput::Object(Some(Object::Register("two".into()))));
        assert_eq!(apply(&mut kv, &Command::Delete { key: "k".into() }), KvOutput::Done);
        assert_eq!(read(&kv), KvOutput::Object(None));
    }

    #[test]
    fn nil_equals_a_missing_value() {
        let mut kv = Kv::default();
        apply(&mut kv, &write(1.into()));
        apply(&mut kv, &write(Value::Nil));
        assert_eq!(kv, Kv::default());
        assert_eq!(apply(&mut kv, &cas(Value::Nil, 5.into())), KvOutput::Swapped);
        assert_eq!(apply(&mut kv, &cas(5.into(), Value::Nil)), KvOutput::Swapped);
        assert_eq!(kv, Kv::default());
    }

    #[test]
    fn a_failed_compare_and_set_returns_the_current_value() {
        let mut kv = Kv::default();
        assert_eq!(apply(&mut kv, &cas(1.into(), 2.into())), KvOutput::NotSwapped { current: Value::Nil });
        apply(&mut kv, &write(7.into()));
        assert_eq!(apply(&mut kv, &cas(1.into(), 2.into())), KvOutput::NotSwapped { current: 7.into() });
        assert_eq!(read(&kv), KvOutput::Object(Some(Object::Register(7.into()))));
    }

    #[test]
    fn a_list_keeps_order_and_repetition_and_a_set_does_not() {
        let mut list = Kv::default();
        let mut set = Kv::default();
        for value in [2, 1, 2] {
            assert_eq!(apply(&mut list, &append(value)), KvOutput::Done);
            assert_eq!(apply(&mut set, &add(value)), KvOutput::Done);
        }
        assert_eq!(read(&list), KvOutput::Object(Some(Object::List(vec![2.into(), 1.into(), 2.into()]))));
        assert_eq!(read(&set), KvOutput::Object(Some(Object::Set([1.into(), 2.into()].into()))));
    }

    #[test]
    fn an_object_of_another_kind_is_left_as_it_is() {
        let mut kv = Kv::default();
        apply(&mut kv, &write(1.into()));
        assert_eq!(apply(&mut kv, &append(1)), KvOutput::WrongKind { is: ObjectKind::Register });
        assert_eq!(apply(&mut kv, &add(1)), KvOutput::WrongKind { is: ObjectKind::Register });
        assert_eq!(read(&kv), KvOutput::Object(Some(Object::Register(1.into()))));
        apply(&mut kv, &Command::Delete { key: "k".into() });
        apply(&mut kv, &append(1));
        assert_eq!(apply(&mut kv, &cas(Value::Nil, 1.into())), KvOutput::WrongKind { is: ObjectKind::List });
        assert_eq!(apply(&mut kv, &add(1)), KvOutput::WrongKind { is: ObjectKind::List });
        assert_eq!(apply(&mut kv, &write(3.into())), KvOutput::Done);
    }

    #[test]
    fn a_snapshot_restores_the_state_and_a_torn_one_is_rejected() {
        let mut kv = Kv::default();
        kv.apply(1, &Command::Write { key: "a".into(), value: "text".into() }.encode());
        kv.apply(2, &Command::Append { key: "b".into(), value: (-3).into() }.encode());
        kv.apply(3, &Command::Add { key: "c".into(), value: Value::Nil }.encode());
        let snapshot = kv.snapshot();
        let mut restored = Kv::default();
        restored.restore(&snapshot).unwrap();
        assert_eq!(restored, kv);
        for length in 0..snapshot.len() {
            assert!(restored.restore(&snapshot[..length]).is_err(), "{length} bytes");
        }
        assert!(restored.restore(&[&snapshot[..], &[0]].concat()).is_err());
        assert_eq!(restored, kv);
    }

    #[test]
    fn an_invalid_command_changes_nothing() {
        let mut kv = Kv::default();
        apply(&mut kv, &append(1));
        let before = kv.clone();
        assert_eq!(kv.apply(2, &[99]), KvOutput::Malformed);
        assert_eq!(kv, before);
    }
}
