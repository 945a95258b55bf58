//! The table `[workload.NAME]` of a description.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

/// A workload of the user: its operations, how they are chosen, and their model.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct WorkloadDefinition {
    /// One line for reports.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub about: Option<String>,
    /// The operations, by name.
    pub operations: BTreeMap<String, OperationDefinition>,
    /// The program that the history is checked against. Without it, only invariants are checked.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub model: Vec<String>,
    /// A program that chooses the operations, their keys and their values.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub generator: Vec<String>,
    /// The independent objects: how many are in use at a time, or their names [default: 3].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keys: Option<Keys>,
    /// After how many operations a key is replaced by a new one, unless keys have names [default: 100].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub operations_per_key: Option<u32>,
}

/// The keys of a workload.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(untagged, expecting = "expected a number of keys, or a list of their names")]
pub enum Keys {
    /// This many at a time, of `k0`, `k1`, ...
    Count(u8),
    /// Always these.
    Named(Vec<String>),
}

/// One kind of operation.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct OperationDefinition {
    /// Whether it never changes anything. Such operations are also the final reads.
    pub reads: bool,
    /// Whether clients send it again after an unknown outcome, also to another node or concurrently. It must take effect only once.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub retry: bool,
    /// How often it is chosen, relative to the others [default: 1].
    #[serde(skip_serializing_if = "Option::is_none")]
    pub weight: Option<u16>,
    /// Its value is an object with these fields.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub arguments: BTreeMap<String, ValueDefinition>,
    /// Its value, if that is not an object of `arguments`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub value: Option<ValueDefinition>,
}

/// How a value is chosen.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(
    untagged,
    expecting = "expected a number, a text, a boolean, a list, or a table with one of range = [MIN, MAX], one_of = [...], \
                 unique = \"PREFIX\", value_of = \"OPERATION\", result_of = \"OPERATION\" and fields = { ... }"
)]
pub enum ValueDefinition {
    /// Always this boolean.
    Boolean(bool),
    /// Always this number.
    Number(serde_json::Number),
    /// Always this text.
    Text(String),
    /// A list with one value for each item.
    List(Vec<ValueDefinition>),
    /// A value that differs between operations.
    Random(RandomValue),
}

/// A value that differs between operations.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum RandomValue {
    /// A whole number from the first to the second, both included.
    Range([i64; 2]),
    /// One of these.
    OneOf(Vec<ValueDefinition>),
    /// This prefix and a number that no other operation has; only the number if the prefix is empty.
    Unique(String),
    /// The value of a recent successful operation with this name on the same key. A JSON pointer may follow: `reserve/seat`.
    ValueOf(String),
    /// The same for its result: `create/id`.
    ResultOf(String),
    /// An object with these fields.
    Fields(BTreeMap<String, ValueDefinition>),
}

impl OperationDefinition {
    /// `None` if it has no value.
    pub(crate) fn whole_value(&self) -> Option<ValueDefinition> {
        let fields = || ValueDefinition::Random(RandomValue::Fields(self.arguments.clone()));
        self.value.clone().or_else(|| (!self.arguments.is_empty()).then(fields))
    }

    /// Whether its value contains a result of an earlier operation, such as the id of a new object.
    #[must_use]
    pub fn uses_result(&self) -> bool {
        let is_result = |random: &RandomValue| matches!(random, RandomValue::ResultOf(_));
        self.whole_value().is_some_and(|value| value.parts().into_iter().any(is_result))
    }

    /// Whether it can only be chosen after another operation has succeeded.
    pub(crate) fn depends_on_others(&self) -> bool {
        let is_reference = |random: &RandomValue| matches!(random, RandomValue::ValueOf(_) | RandomValue::ResultOf(_));
        self.whole_value().is_some_and(|value| value.parts().into_iter().any(is_reference))
    }
}

impl ValueDefinition {
    /// All random values in it.
    pub(crate) fn parts(&self) -> Vec<&RandomValue> {
        match self {
            Self::List(items) => items.iter().flat_map(Self::parts).collect(),
            Self::Random(random @ RandomValue::OneOf(items)) => {
                items.iter().flat_map(Self::parts).chain([random]).collect()
            }
            Self::Random(RandomValue::Fields(fields)) => fields.values().flat_map(Self::parts).collect(),
            Self::Random(random) => vec![random],
            Self::Boolean(_) | Self::Number(_) | Self::Text(_) => Vec::new(),
        }
    }
}

/// The name of the operation and the JSON pointer in `create/id`.
pub(crate) fn split_reference(reference: &str) -> (&str, &str) {
    reference.split_at(reference.find('/').unwrap_or(reference.len()))
}

/// The value of `unique` with this number.
pub(crate) fn unique_value(prefix: &str, number: u64) -> Json {
    if prefix.is_empty() { number.into() } else { format!("{prefix}{number}").into() }
}

impl WorkloadDefinition {
    /// Checks what the types don't.
    ///
    /// # Errors
    /// What is wrong, as a sentence.
    pub fn check(&self) -> Result<(), String> {
        let operations = || self.operations.values().filter(|operation| operation.weight != Some(0));
        if !self.operations.values().any(|operation| operation.reads && !operation.depends_on_others()) {
            return Err("it needs an operation with reads = true, and without value_of and result_of: such a read shows whether \
                        the cluster works"
                .into());
        }
        if operations().all(OperationDefinition::depends_on_others) {
            return Err("no operation can be the first: each has the weight 0, value_of or result_of".into());
        }
        let is_table =
            |operation: &OperationDefinition| operation.weight.is_some() || operation.whole_value().is_some();
        let has_table =
            self.keys.is_some() || self.operations_per_key.is_some() || self.operations.values().any(is_table);
        if has_table && !self.generator.is_empty() {
            return Err(
                "the generator chooses keys and values: remove keys, operations_per_key, weight, arguments and value"
                    .into(),
            );
        }
        let has_no_keys =
            matches!(&self.keys, Some(keys) if *keys == Keys::Count(0) || *keys == Keys::Named(Vec::new()));
        if has_no_keys || self.operations_per_key == Some(0) {
            return Err(
                "keys and operations_per_key must be at least 1; for a single object, write keys = [\"\"]".into()
            );
        }
        let is_key = |key: &String| key.starts_with(char::is_alphanumeric);
        if matches!(&self.keys, Some(Keys::Named(names)) if names != &[""] && !names.iter().all(is_key)) {
            return Err("a key must begin with a letter or a digit; only a single key may be empty".into());
        }
        for (name, operation) in &self.operations {
            self.check_operation(name, operation).map_err(|problem| format!("the operation {name:?} {problem}"))?;
        }
        Ok(())
    }

    fn check_operation(&self, name: &str, operation: &OperationDefinition) -> Result<(), String> {
        if name.is_empty() || !name.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c)) {
            return Err("must have a name of letters, digits, dashes, underscores and dots".into());
        }
        if operation.value.is_some() && !operation.arguments.is_empty() {
            return Err("has both arguments and a value: use one of them".into());
        }
        operation.whole_value().iter().flat_map(ValueDefinition::parts).try_for_each(|random| match random {
            RandomValue::Range([min, max]) if min > max => Err(format!("has the empty range [{min}, {max}]")),
            RandomValue::OneOf(items) if items.is_empty() => Err("has an empty one_of".into()),
            RandomValue::ValueOf(other) | RandomValue::ResultOf(other)
                if !self.operations.contains_key(split_reference(other).0) =>
            {
                Err(format!("refers to {}, which is not one of the operations", Json::from(split_reference(other).0)))
            }
            _ => Ok(()),
        })
    }
}
