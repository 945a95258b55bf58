//! `[[known]]` blocks, in a campaign file or in a file of their own.

use std::collections::BTreeSet;
use std::path::Path;

use rashomon_search::{FindingId, InvalidFindingId, KnownFinding, KnownFindings};
use toml::de::DeTable;

use super::value::{Value, elements, text, unknown_key};
use super::{FileError, Problem, blocks};

const KEYS: [&str; 6] = ["id", "signature", "exact", "faults", "test", "link"];

/// Reads the `[[known]]` blocks in the text of the file with this path. It may be a campaign file.
///
/// # Errors
/// The first mistake, with line and column.
pub fn parse_known(source: &str, path: &str) -> Result<KnownFindings, FileError> {
    read_file(source).map_err(|problem| FileError::new(path, source, vec![problem]))
}

fn read_file(source: &str) -> Result<KnownFindings, Problem> {
    let table = DeTable::parse(source)
        .map_err(|error| Problem::new(error.span().map_or(0, |span| span.start), error.message()))?;
    let mut known = KnownFindings::default();
    for (key, value) in table.get_ref() {
        match &**key.get_ref() {
            "known" => known = read_blocks(value)?,
            other if super::KEYS.contains(&other) => {}
            _ => return Err(unknown_key(key, &["known"])),
        }
    }
    Ok(known)
}

pub(super) fn read_blocks(value: &Value<'_>) -> Result<KnownFindings, Problem> {
    let mut known = Vec::new();
    for (at, entries) in blocks("known", value)? {
        if let Some((_, (key, _))) = entries.iter().find(|(name, _)| !KEYS.contains(name)) {
            return Err(unknown_key(key, &KEYS));
        }
        let field = |name| entries.get(name).map_or(Ok(String::new()), |(_, value)| text(name, value));
        let signature = field("signature")?;
        let ids = entries.get("id").map(|(_, value)| ids(value)).transpose()?.unwrap_or_default();
        if !ids.is_empty() && !signature.is_empty() {
            return Err(Problem::new(at, "this block has an id and a signature: remove one of them"));
        }
        // A pattern such as `*` would hide every future bug.
        if ids.is_empty() && !signature.contains(char::is_alphanumeric) {
            return Err(Problem::new(at, "this block needs the id or the signature of a finding"));
        }
        let link = field("link")?;
        if link.trim().is_empty() {
            return Err(Problem::new(at, "this block needs a link: the URL or the name of the ticket for this bug"));
        }
        let faults = entries.get("faults").map(|(_, value)| fault_kinds(value)).transpose()?.unwrap_or_default();
        let test = entries.get("test").map(|(_, value)| text("test", value)).transpose()?;
        if test.as_ref().is_some_and(|path| Path::new(path).file_name().is_none()) {
            return Err(Problem::new(at, "test needs the path of a regression test, such as regressions/lost.toml"));
        }
        let exact = entries.get("exact").map(|(_, value)| flag("exact", value)).transpose()?.unwrap_or_default();
        known.push(KnownFinding { ids, signature, exact, faults, test, link });
    }
    Ok(KnownFindings::new(known))
}

fn flag(name: &str, value: &Value<'_>) -> Result<bool, Problem> {
    value.get_ref().as_bool().ok_or_else(|| Problem::new(value.span().start, format!("{name} must be true or false")))
}

fn ids(value: &Value<'_>) -> Result<Vec<FindingId>, Problem> {
    let parse = |id: &Value<'_>| {
        text("id", id)?.parse().map_err(|error: InvalidFindingId| Problem::new(id.span().start, error.to_string()))
    };
    elements("id", value)?.into_iter().map(parse).collect()
}

fn fault_kinds(value: &Value<'_>) -> Result<BTreeSet<String>, Problem> {
    elements("faults", value)?.into_iter().map(|kind| text("faults", kind)).collect()
}
