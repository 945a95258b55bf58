//! Finds the keys of a document that its type would ignore.
//!
//! Serde can't report them next to a flattened field, and most stored types have one. So we write the value back, and compare. A key
//! that is missing then either had its default or was ignored, and a second reading with nonsense in its place tells which.

use std::collections::HashSet;

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::FormatError;

/// Each costs another reading of the document.
const MAX_LISTED_KEYS: usize = 5;

/// Reads a document of the current version. It fails if a key at any depth would have no effect, unless its value is `null`.
pub fn deserialize_strictly<T: Serialize + DeserializeOwned>(document: &Value) -> Result<T, FormatError> {
    let value = T::deserialize(document).map_err(FormatError::Incomplete)?;
    let rewritten = serde_json::to_value(&value).map_err(FormatError::Incomplete)?;
    let reads_the_same = |changed: &Value| {
        T::deserialize(changed).and_then(|value| serde_json::to_value(&value)).is_ok_and(|value| value == rewritten)
    };
    let unknown = unknown_keys(document, &rewritten, &reads_the_same);
    if unknown.is_empty() { Ok(value) } else { Err(FormatError::UnknownKeys(unknown)) }
}

fn unknown_keys(document: &Value, rewritten: &Value, reads_the_same: &dyn Fn(&Value) -> bool) -> Vec<String> {
    let mut search =
        KeySearch { document, reads_the_same, path: Vec::new(), known: HashSet::new(), unknown: Vec::new() };
    search.compare(document, rewritten);
    search.unknown
}

enum PathPart<'a> {
    Key(&'a str),
    Index(usize),
}

struct KeySearch<'a> {
    document: &'a Value,
    reads_the_same: &'a dyn Fn(&Value) -> bool,
    path: Vec<PathPart<'a>>,
    /// Keys that have an effect, without the indexes in their paths: a long list is only tested once.
    known: HashSet<Vec<&'a str>>,
    unknown: Vec<String>,
}

impl<'a> KeySearch<'a> {
    fn compare(&mut self, saved: &'a Value, rewritten: &Value) {
        for (index, item) in saved.as_array().into_iter().flatten().enumerate() {
            self.path.push(PathPart::Index(index));
            self.compare(item, &rewritten[index]);
            self.path.pop();
        }
        for (key, field) in saved.as_object().into_iter().flatten() {
            if self.unknown.len() == MAX_LISTED_KEYS {
                return;
            }
            self.path.push(PathPart::Key(key));
            if rewritten.get(key).is_none() && !field.is_null() && self.is_ignored() {
                self.unknown.push(self.name());
            } else {
                self.compare(field, &rewritten[key]);
            }
            self.path.pop();
        }
    }

    /// Whether the value at the current path has no effect.
    fn is_ignored(&mut self) -> bool {
        let keys = Vec::from_iter(self.path.iter().filter_map(|part| match part {
            PathPart::Key(key) => Some(*key),
            PathPart::Index(_) => None,
        }));
        if self.known.contains(&keys) {
            return false;
        }
        let mut changed = self.document.clone();
        let field = self.path.iter().fold(&mut changed, |value, part| match part {
            PathPart::Key(key) => &mut value[*key],
            PathPart::Index(index) => &mut value[*index],
        });
        *field = json!([{ "": [-0.5] }]);
        let is_ignored = (self.reads_the_same)(&changed);
        if !is_ignored {
            self.known.insert(keys);
        }
        is_ignored
    }

    /// The current path, such as `schedule.2.fault`.
    fn name(&self) -> String {
        let parts = self.path.iter().map(|part| match part {
            PathPart::Key(key) => key.escape_debug().to_string(),
            PathPart::Index(index) => index.to_string(),
        });
        Vec::from_iter(parts).join(".")
    }
}
