//! The fields of custom operations, and the values that they have in a history.

use std::collections::{BTreeMap, BTreeSet};

use rashomon_history::{Operation, Outcome};
use serde_json::Value as Json;

use crate::scalars::{leaves, scalars};

/// Fewer common values of two fields may be constants.
pub(crate) const MIN_COMMON_VALUES: usize = 3;

/// The name of an operation, and a path in its value or its result.
pub(crate) type Field<'a> = (&'a str, String);
/// A key, and a number or a text.
pub(crate) type Identifier<'a> = (&'a str, String);

/// The values of one field.
#[derive(Default)]
pub(crate) struct FieldValues<'a> {
    pub(crate) all: BTreeSet<Identifier<'a>>,
    pub(crate) in_final_reads: BTreeSet<Identifier<'a>>,
    /// With repetitions.
    count: usize,
}

impl FieldValues<'_> {
    /// Values that mostly repeat are slots, amounts or options. They don't name one write.
    pub(crate) fn are_ids(&self) -> bool {
        self.all.len() * 2 > self.count
    }
}

/// The arguments or the result of a write by path, with `None` for ids.
pub(crate) type Pattern = Vec<(String, Option<String>)>;

/// The fields of writes whose values are ids.
#[derive(Default)]
pub(crate) struct IdFields<'a>(BTreeSet<Field<'a>>);

impl<'a> IdFields<'a> {
    pub(crate) fn of(fields: &BTreeMap<Field<'a>, FieldValues<'a>>) -> Self {
        Self(fields.iter().filter(|(_, values)| values.are_ids()).map(|(field, _)| field.clone()).collect())
    }

    pub(crate) fn contains(&self, field: &Field<'a>) -> bool {
        self.0.contains(field)
    }

    /// It separates a write that was accepted from one that was rejected, such as "sold out".
    pub(crate) fn result_pattern(&self, write: &'a Operation) -> Pattern {
        self.pattern(write, "result", &result_of(write))
    }

    pub(crate) fn argument_pattern(&self, write: &'a Operation) -> Pattern {
        self.pattern(write, "value", &write.call.json_fields()["value"])
    }

    fn pattern(&self, write: &'a Operation, root: &str, json: &Json) -> Pattern {
        let mut pattern = Pattern::new();
        for (path, leaf) in leaves(root, json) {
            let is_id = (leaf.is_number() || leaf.is_string()) && self.contains(&(write.call.f(), path.clone()));
            pattern.push((path, (!is_id).then(|| leaf.to_string())));
        }
        pattern
    }
}

pub(crate) fn values_by_field<'a>(operations: &[&'a Operation]) -> BTreeMap<Field<'a>, FieldValues<'a>> {
    let mut fields: BTreeMap<Field<'a>, FieldValues<'a>> = BTreeMap::new();
    for operation in operations {
        for (field, identifier) in identifiers(operation) {
            let values = fields.entry(field).or_default();
            if operation.is_final {
                values.in_final_reads.insert(identifier.clone());
            }
            values.all.insert(identifier);
            values.count += 1;
        }
    }
    fields
}

/// What may name an object: the arguments, and the result of a write.
pub(crate) fn identifiers(operation: &Operation) -> Vec<(Field<'_>, Identifier<'_>)> {
    let mut parts = vec![("value", operation.call.json_fields()["value"].take())];
    if !operation.call.only_reads() {
        parts.push(("result", result_of(operation)));
    }
    let all = parts.iter().flat_map(|(root, json)| scalars(root, json));
    all.map(|(path, scalar)| ((operation.call.f(), path), (key_of(operation), id_text(scalar)))).collect()
}

/// Otherwise it is a part of the result.
pub(crate) fn is_argument((_, path): &Field<'_>) -> bool {
    path.starts_with("value")
}

pub(crate) fn key_of(operation: &Operation) -> &str {
    operation.call.key().map_or("", |key| key.as_str())
}

/// Without quotes, because a number becomes a text as the key of an object.
pub(crate) fn id_text(scalar: &Json) -> String {
    scalar.as_str().map_or_else(|| scalar.to_string(), Into::into)
}

/// Null if the operation did not succeed.
pub(crate) fn result_of(operation: &Operation) -> Json {
    operation.outcome.json_fields().remove("result").unwrap_or_default()
}

pub(crate) fn may_have_written(operation: &Operation) -> bool {
    !operation.call.only_reads() && !matches!(operation.outcome, Outcome::Fail(_))
}
