//! The steps of a transaction, for all types of transactions.

use fjall::{Keyspace, Readable};
use serde_json::{Map, Value};

use crate::program::or_exit;

/// The function, the key or range, and the value, such as `["append", "x", 3]`.
pub type Step = (String, Value, Value);

pub struct Table<K> {
    /// The keys are spread over all of them.
    pub keyspaces: Vec<K>,
    /// Spaces after the JSON text of each value.
    pub padding: String,
}

pub fn is_read((function, ..): &Step) -> bool {
    function == "r" || function == "range"
}

impl<K: AsRef<Keyspace>> Table<K> {
    /// Fills in the values of reads. `write` deletes a key if it gets no value. Returns whether to commit.
    pub fn run<T: Readable>(
        &self,
        transaction: &mut T,
        steps: &mut [Step],
        write: impl Fn(&mut T, &K, &str, Option<String>),
    ) -> bool {
        let set = |transaction: &mut T, key: &str, value: Option<&Value>| {
            write(transaction, self.keyspace(key), key, value.map(|value| format!("{value}{}", self.padding)));
        };
        for (function, target, value) in steps {
            let key = text(target);
            match function.as_str() {
                "r" => *value = self.get(transaction, key),
                "range" => *value = self.range(transaction, target).into(),
                // `range-txn` must not delete a missing row.
                "w" if value.is_null() && self.get(transaction, key).is_null() => return false,
                "w" if value.is_null() => set(transaction, key, None),
                "w" | "put" => set(transaction, key, Some(value)),
                "delete" => set(transaction, key, None),
                "delete-range" => self.range(transaction, target).keys().for_each(|key| set(transaction, key, None)),
                "append" => {
                    let mut list = self.get(transaction, key).as_array().cloned().unwrap_or_default();
                    list.push(value.clone());
                    set(transaction, key, Some(&list.into()));
                }
                _ => return false,
            }
        }
        true
    }

    fn keyspace(&self, key: &str) -> &K {
        &self.keyspaces[key.bytes().map(usize::from).sum::<usize>() % self.keyspaces.len()]
    }

    fn get(&self, transaction: &impl Readable, key: &str) -> Value {
        or_exit(transaction.get(self.keyspace(key), key)).map_or(Value::Null, |value| self.decode(&value))
    }

    fn range(&self, transaction: &impl Readable, bounds: &Value) -> Map<String, Value> {
        self.keyspaces
            .iter()
            .flat_map(|keyspace| transaction.range(keyspace, text(&bounds[0])..text(&bounds[1])))
            .map(|entry| or_exit(entry.into_inner()))
            .map(|(key, value)| (String::from_utf8_lossy(&key).into(), self.decode(&value)))
            .collect()
    }

    fn decode(&self, stored: &[u8]) -> Value {
        let json = or_exit(stored.strip_suffix(self.padding.as_bytes()).ok_or("a value has the wrong padding"));
        or_exit(serde_json::from_slice(json))
    }
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}
