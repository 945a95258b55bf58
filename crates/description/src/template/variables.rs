//! Finds out which variables the templates of a description use.

use serde::Serialize;

/// The words in the tags of all templates in these parts, such as `key` and `settings.mode`. Keywords and texts are among them.
pub(crate) fn words_in_tags(parts: &impl Serialize) -> Vec<String> {
    let json = serde_json::to_string(parts).unwrap_or_default();
    let text = json.replace("\\n", " ").replace("\\t", " ");
    let mut words = Vec::new();
    for (start, end) in [("{{", "}}"), ("{%", "%}")] {
        for tag in text.split(start).skip(1).filter_map(|rest| rest.split(end).next()) {
            words.extend(tag.split(|c: char| !c.is_alphanumeric() && c != '_' && c != '.').map(String::from));
        }
    }
    words
}
