//! Finds the history in the directory of a run, and detects its format from its first bytes.

use std::path::{Path, PathBuf};

use crate::error::brief;
use crate::read::edn::Edn;
use crate::read::etcd_report::client_folders;
use crate::read::evidence::versioned;
use crate::read::form::Form;
use crate::read::jepsen_calls::{is_remark, is_steps, word};
use crate::read::kafka::steps;
use crate::read::source::Source;
use crate::read::text::{PORCUPINE_MARK, event};
use crate::read::{Format, ReadError, items};
use crate::{HistoryError, segments};

/// The maximum number of lines to examine.
const MAX_LINES: usize = 2000;

/// The format, or an error that says what the file is instead and what to do. A blank file is a history without
/// events.
pub(crate) fn detect(source: &mut Source<'_>) -> Result<Format, ReadError> {
    let input = source.raw()?;
    let wrong = |reason: &str| Err(ReadError::File { reason: reason.into() });
    if let Some(reason) = foreign(input.window()) {
        return wrong(reason);
    }
    let mut input = input.into_text();
    let text = input.window().trim_ascii_start();
    let is_log = |line: &[u8]| std::str::from_utf8(line).is_ok_and(|line| event(line).is_some());
    // The logs of servers may contain any bytes.
    let is_binary = memchr::memchr(0, text).is_some();
    let has_events = || text.split(|&byte| byte == b'\n').take(MAX_LINES).any(is_log);
    match text {
        _ if is_binary => {}
        [] => return Ok(Format::Edn),
        [b'{' | b'(' | b'#' | b';', ..] => return braces(text),
        [b'<', ..] => return wrong("HTML or XML, not a history: was a page saved instead of the file?"),
        // The time or the level of a log line may be in brackets, too.
        [b'[', rest @ ..] if !rest.first().is_some_and(u8::is_ascii_alphanumeric) && !has_events() => {
            return braces(text);
        }
        _ => {}
    }
    let reason = if is_binary { "binary data, not a history".into() } else { unknown(text) };
    // The setup of a test may fill any number of lines before the first operation.
    let mut events = 0;
    let mut is_porcupine = true;
    while let Some(line) = input.line()?.filter(|_| events < MAX_LINES) {
        let line = String::from_utf8_lossy(line.bytes);
        if let Some(event_text) = event(&line) {
            is_porcupine &= is_register_event(event_text) && (events > 0 || line.contains(PORCUPINE_MARK));
            events += 1;
        }
    }
    match (events, is_porcupine) {
        (0, _) => wrong(&reason),
        (_, true) => Ok(Format::PorcupineEtcd),
        (_, false) => Ok(Format::JepsenText),
    }
}

/// The reason why the bytes can't be a history, for known binary files and encodings.
fn foreign(bytes: &[u8]) -> Option<&'static str> {
    Some(match bytes {
        [0xff, 0xfe, ..] | [0xfe, 0xff, ..] | [b'{' | b'[', 0, ..] | [0, b'{' | b'[', ..] => {
            "UTF-16 text: make it UTF-8 first, with iconv -f UTF-16 -t UTF-8"
        }
        [b'P', b'K', 3 | 5, 4 | 6, ..] => "a ZIP archive: unpack it first, with unzip",
        [b'B', b'Z', b'h', ..] => "packed by bzip2: unpack it first, with bunzip2; gzip and zstd are read as they are",
        [0xfd, b'7', b'z', b'X', b'Z', ..] => {
            "packed by xz: unpack it first, with xz -d; gzip and zstd are read as they are"
        }
        [b'J', b'E', b'P', b'S', b'E', b'N', ..] => "Jepsen's binary file: give the history.edn beside it",
        _ => return None,
    })
}

/// Distinguishes JSON from EDN. The names in JSON are strings; in EDN they are keywords.
fn braces(text: &[u8]) -> Result<Format, ReadError> {
    let mut letters = text.iter().filter(|byte| !byte.is_ascii_whitespace() && !b"[({,".contains(byte));
    if matches!(letters.next(), Some(b'"' | b'}')) {
        return json(text);
    }
    match Edn::new(text, false).form() {
        Ok(op) if is_key_value(&op) => Ok(Format::PorcupineKv),
        _ => Ok(Format::Edn),
    }
}

fn is_key_value(op: &Form<'_>) -> bool {
    op.get("key").is_some() && matches!(op.get("f").and_then(Form::name), Some("get" | "put" | "append"))
}

/// Distinguishes operations with call and return, our own lines, and Jepsen's events in JSON.
fn json(text: &[u8]) -> Result<Format, ReadError> {
    let objects = items::sample(text, |edn| edn.json::<Form<'_>>());
    let is_operation =
        |object: &Form<'_>| ["input", "Input", "ClientId"].into_iter().any(|name| object.get(name).is_some());
    if objects.first().and_then(|object| object.get("Input")).is_some_and(|input| input.get("LeaseGrant").is_some()) {
        let reason =
            "one client of a report of etcd's robustness tests: give the folder that contains all client-* folders";
        return Err(ReadError::File { reason: reason.into() });
    }
    if objects.first().is_some_and(is_operation) {
        return Ok(Format::Operations);
    }
    // Our own reader is fast and strict: it requires one object per line, with all fields that our recorder writes.
    let first_line = text.split(|&byte| byte == b'\n').next().unwrap_or_default();
    let is_whole = serde_json::from_slice::<serde::de::IgnoredAny>(first_line).is_ok();
    if text.starts_with(b"{") && (is_whole || objects.is_empty()) && objects.iter().all(is_ours) {
        return Ok(Format::Jsonl);
    }
    Ok(Format::JepsenJson)
}

/// Whether an event contains nothing that our own events never contain.
fn is_ours(event: &Form<'_>) -> bool {
    let name = |field: &str| event.get(field).and_then(Form::name);
    let is_number = |field: &str| matches!(event.get(field), Some(Form::Int(0..)));
    let starts_with_colon = |form: Option<&Form<'_>>| matches!(form, Some(Form::Text(text)) if text.starts_with(':'));
    let is_foreign = |field: &Form<'_>| {
        starts_with_colon(Some(field)) || field.name().is_some_and(|name| name.starts_with(char::is_uppercase))
    };
    if event.map().unwrap_or_default().iter().any(|(field, _)| is_foreign(field)) {
        return false;
    }
    // Without a type this is not an event, and shows nothing about the others.
    let Some(f) = event.get("f").filter(|_| name("type").is_some()) else { return true };
    if name("process") == Some("nemesis") {
        return name("phase").is_some();
    }
    if matches!(name("custom"), Some("read" | "write"))
        || matches!(f.name(), Some("log-txn" | "read-range" | "delete-range"))
    {
        return true;
    }
    is_number("time")
        && is_number("process")
        && !["type", "f"].into_iter().any(|field| starts_with_colon(event.get(field)))
        && word(f) == f.name()
        && !is_remark(f)
        // The value may be the key.
        && (f.name() != Some("increment") || event.get("key").is_some())
        && event.get("error").is_none_or(|error| matches!(error, Form::Text(_) | Form::Nil))
        && event.get("value").is_none_or(|value| is_our_value(event, f, value))
}

/// Whether a value has none of the shapes that only Jepsen uses: a key or version before the value, or steps outside
/// of a `txn`.
fn is_our_value(event: &Form<'_>, f: &Form<'_>, value: &Form<'_>) -> bool {
    let is_invocation = event.get("type").and_then(Form::name) == Some("invoke");
    let has_key = match value.list() {
        Some([key, behind]) if event.get("key").is_none() && is_invocation => {
            key.list().is_none() && (matches!(f.name(), Some("read" | "write")) || behind.list().is_some())
        }
        _ => false,
    };
    let is_short = |step: &Form<'_>| {
        let f = step.list().and_then(<[_]>::first).and_then(Form::name);
        matches!(f, Some("r" | "w" | "append" | "range"))
    };
    let has_foreign_steps =
        is_steps(value) && !(f.name() == Some("txn") && value.list().is_some_and(|steps| steps.iter().all(is_short)));
    let has_logs = f.name() == Some("assign") && !value.is_nil();
    !has_key && !has_logs && !has_foreign_steps && steps(value).is_none() && versioned(value).is_none()
}

/// Porcupine's logs of etcd contain only registers, and a mark that Jepsen's later logs lack.
fn is_register_event(event: &str) -> bool {
    event.starts_with([':', 'n']) || matches!(event.split_whitespace().nth(2), Some(":read" | ":write" | ":cas"))
}

fn unknown(text: &[u8]) -> String {
    let start = brief(String::from_utf8_lossy(&text[..text.len().min(160)]).lines().next().unwrap_or_default());
    if text.starts_with(b"r(") || text.starts_with(b"w(") {
        return format!(
            "{start} is text of PolySI or dbcop, which has no times; write JSON, as in docs/reference/history.md"
        );
    }
    format!("no history: it begins with {start:?}; docs/reference/history.md describes the formats that are read")
}

/// File names of histories, in order of preference: ours, then those of Jepsen's store.
const NAMES: [&str; 4] = ["history.jsonl", "history.edn", "history.txt", "jepsen.log"];

/// The file with the history: `path` itself, or the history in a run directory, compressed or not. A report of etcd's
/// robustness tests has many files, and so has a history in [`segments`]: their directory is returned.
///
/// # Errors
/// [`HistoryError::File`] if it is a directory without a history.
pub fn history_file(path: &Path) -> Result<PathBuf, HistoryError> {
    if let Some(folder) = segments::find(path)? {
        return Ok(folder);
    }
    if !path.is_dir() || !client_folders(path).is_empty() {
        return Ok(path.into());
    }
    let candidates =
        NAMES.into_iter().flat_map(|name| ["", ".gz", ".zst"].map(|packed| path.join(format!("{name}{packed}"))));
    candidates.into_iter().find(|file| file.is_file()).ok_or_else(|| {
        let reason = format!("a directory without a history; name that of one run, with one of {}", NAMES.join(", "));
        HistoryError::File { path: path.into(), reason }
    })
}
