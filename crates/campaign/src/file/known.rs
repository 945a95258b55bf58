//! `[[known]]` blocks, in a campaign file or in a file of their own.

use std::collections::BTreeSet;
use std::path::Path;

use rashomon_search::{KnownFinding, KnownFindings};
use toml::de::DeTable;

use super::value::{Value, elements, text, unknown_key};
use super::{FileError, Problem, blocks};

const KEYS: [&str; 4] = ["signature", "faults", "test", "link"];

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
        // Such a pattern would hide every future bug.
        if !signature.contains(char::is_alphanumeric) {
            return Err(Problem::new(at, "this block needs the signature of a finding: copy it from the summary"));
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
        known.push(KnownFinding { signature, faults, test, link });
    }
    Ok(KnownFindings(known))
}

fn fault_kinds(value: &Value<'_>) -> Result<BTreeSet<String>, Problem> {
    elements("faults", value)?.into_iter().map(|kind| text("faults", kind)).collect()
}
