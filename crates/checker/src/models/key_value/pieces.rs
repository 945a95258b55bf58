//! Determines which writes and appends a read of a string can depend on, without knowing where the pieces of the string
//! end.
//!
//! Whatever was written or appended is part of the string that was read, and so are its last few bytes. So the last few
//! bytes identify a write, and a read observes all short parts of its string.

use std::borrow::Cow;

use rashomon_history::{Key, Value};

use crate::model::{Observed, effect_of};

/// Number of bytes at the end of a piece that identify it.
const SUFFIX_BYTES: usize = 8;

/// Longer strings are not examined: they have as many parts as bytes.
const LONG_BYTES: usize = 1 << 16;

/// The effect of writing or appending a piece at a key. Every read can depend on an empty piece: it makes the string
/// empty, or removes what was there before another piece is appended.
pub(super) fn effect(key: &Key, piece: &str) -> u64 {
    let bytes = piece.as_bytes();
    part(key_seed(key), &bytes[bytes.len().saturating_sub(SUFFIX_BYTES)..])
}

/// The effects that a read of the string can depend on.
pub(super) fn observed(key: &Key, text: &str) -> Observed {
    if text.len() > LONG_BYTES {
        return Observed::Anything;
    }
    let seed = key_seed(key);
    let parts = (1..=SUFFIX_BYTES).flat_map(|length| text.as_bytes().windows(length));
    let mut effects: Vec<u64> = parts.map(|bytes| part(seed, bytes)).chain([part(seed, b"")]).collect();
    effects.sort_unstable();
    effects.dedup();
    Observed::Effects(effects)
}

fn key_seed(key: &Key) -> u64 {
    effect_of(key)
}

fn part(seed: u64, bytes: &[u8]) -> u64 {
    let mut word = [0; 8];
    word[..bytes.len()].copy_from_slice(bytes);
    effect_of((seed, u64::from_le_bytes(word), bytes.len()))
}

/// The string that the map stores for a value.
pub(super) fn text(value: &Value) -> Cow<'_, str> {
    match value {
        Value::Nil => Cow::Borrowed(""),
        Value::Int(number) => Cow::Owned(number.to_string()),
        Value::Text(text) | Value::Json(text) => Cow::Borrowed(text),
    }
}
