//! Responses that end with their connection.
//!
//! Without `Content-Length` and without chunks, nothing marks the end of a body: a server that dies while it sends `123` seems
//! to have sent `12`, or nothing. Most JSON shows its own end. A bare number or an empty body does not, and counts as complete
//! only if it can't be the beginning of a result that the calls of the run allow, or if it keeps coming.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use rashomon_history::{Call, Key, Value};
use serde::de::IgnoredAny;

/// A body that a key returns this often in a row is complete. Otherwise `12` could never be read again after a write of `123`
/// that did not take effect.
const REPEATS_FOR_CERTAINTY: u32 = 20;

/// By key: the results that are possible, as far as all clients of a run know.
#[derive(Default)]
pub(super) struct PossibleResults(Mutex<HashMap<Key, Possible>>);

#[derive(Default)]
struct Possible {
    /// The values that clients tried to store.
    values: Vec<Value>,
    /// The sum of all increments that clients tried.
    sum: u64,
    max_token: u64,
    /// The last body, and how often it came since the last other body or write.
    last_body: (Vec<u8>, u32),
}

impl PossibleResults {
    /// Must be called before the request is sent.
    pub(super) fn add_call(&self, call: &Call) {
        let Some(key) = call.key().filter(|_| !call.only_reads()) else { return };
        let mut keys = self.keys();
        let possible = keys.entry(key.clone()).or_default();
        possible.last_body.1 = 0;
        match call {
            Call::Write { value, .. }
            | Call::Cas { to: value, .. }
            | Call::Append { value, .. }
            | Call::Add { value, .. }
            | Call::Enqueue { value, .. } => possible.values.push(value.clone()),
            Call::Increment { by, .. } => possible.sum += by.unsigned_abs(),
            _ => {}
        }
    }

    /// Whether a body that ended with its connection may be incomplete. `has_result` is whether the outcome depends on it.
    pub(super) fn may_be_cut_off(&self, call: &Call, body: &[u8], has_result: bool) -> bool {
        let text = String::from_utf8_lossy(body);
        let text = text.trim_start();
        if !text.is_empty() && serde_json::from_str::<IgnoredAny>(text).is_err_and(|error| error.is_eof()) {
            return true;
        }
        if !has_result {
            return false;
        }
        let Some(key) = call.key().filter(|key| !key.as_str().is_empty()) else { return text.is_empty() };
        let mut keys = self.keys();
        let possible = keys.entry(key.clone()).or_default();
        let repeats = if possible.last_body.0 == body { possible.last_body.1 + 1 } else { 1 };
        possible.last_body = (body.into(), repeats);
        match (call, text.parse::<u64>()) {
            _ if repeats >= REPEATS_FOR_CERTAINTY => false,
            (Call::Acquire { .. }, Ok(token)) => {
                // Only the server knows its tokens. They grow, and one that lacks a digit is ten times too small.
                possible.max_token = possible.max_token.max(token);
                token < possible.max_token / 2
            }
            (_, Ok(number)) => {
                let continues = |value: String| value.len() > text.len() && value.starts_with(text);
                (1..=possible.sum / 10).contains(&number) || possible.values.iter().map(Value::to_string).any(continues)
            }
            (Call::Read { .. } | Call::Dequeue { .. } | Call::Drain { .. }, Err(_)) => {
                text.is_empty() && (possible.sum > 0 || !possible.values.is_empty())
            }
            (_, Err(_)) => text.is_empty(),
        }
    }

    fn keys(&self) -> MutexGuard<'_, HashMap<Key, Possible>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Those of the bodies that may be cut off.
    fn cut_off<'a>(results: &PossibleResults, call: &Call, bodies: &[&'a str]) -> Vec<&'a str> {
        bodies.iter().copied().filter(|body| results.may_be_cut_off(call, body.as_bytes(), true)).collect()
    }

    #[test]
    fn a_number_is_complete_unless_a_longer_one_was_written() {
        let results = PossibleResults::default();
        let read = Call::Read { key: "r1".into() };
        let bodies = ["", "1", "12", "12\n", "123", "13", "null", "nu", "\"12", "[1,2]", "[1,2", "{\"a\":"];
        results.add_call(&Call::Write { key: "r2".into(), value: 130.into() });
        assert_eq!(cut_off(&results, &read, &bodies), ["nu", "\"12", "[1,2", "{\"a\":"]);
        results.add_call(&Call::Write { key: "r1".into(), value: 123.into() });
        assert_eq!(cut_off(&results, &read, &bodies), ["", "1", "12", "nu", "\"12", "[1,2", "{\"a\":"]);
    }

    #[test]
    fn a_body_that_keeps_coming_is_complete_until_the_next_write() {
        let results = PossibleResults::default();
        let read = Call::Read { key: "r1".into() };
        for _ in 0..2 {
            results.add_call(&Call::Write { key: "r1".into(), value: 123.into() });
            assert_eq!(cut_off(&results, &read, &["12"; 30]).len(), 19);
        }
    }

    #[test]
    fn counters_and_tokens_are_complete_unless_they_can_have_another_digit() {
        let results = PossibleResults::default();
        results.add_call(&Call::Increment { key: "c1".into(), by: 123 });
        let read = Call::Read { key: "c1".into() };
        assert_eq!(cut_off(&results, &read, &["", "0", "1", "12", "13", "123"]), ["", "1", "12"]);
        let acquire = Call::Acquire { key: "l1".into(), owner: "c0-1".into(), permits: 1 };
        assert_eq!(cut_off(&results, &acquire, &["", "122", "12", "122", "121"]), ["", "12"]);
    }
}
