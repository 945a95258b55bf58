//! The numbers and texts in a value or a result. Some of them name objects.

use serde_json::Value as Json;

/// Each with its path below `root`, such as `value/order/id`. All items of a list have the same path.
pub(crate) fn scalars<'a>(root: &str, json: &'a Json) -> Vec<(String, &'a Json)> {
    let mut all = leaves(root, json);
    all.retain(|(_, leaf)| leaf.is_number() || leaf.is_string());
    all
}

/// The same with booleans and null.
pub(crate) fn leaves<'a>(root: &str, json: &'a Json) -> Vec<(String, &'a Json)> {
    match json {
        Json::Array(items) => items.iter().flat_map(|item| leaves(root, item)).collect(),
        Json::Object(fields) => {
            fields.iter().flat_map(|(name, field)| leaves(&format!("{root}/{name}"), field)).collect()
        }
        _ => vec![(root.into(), json)],
    }
}
