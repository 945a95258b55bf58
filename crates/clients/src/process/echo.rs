//! The fields of a response that repeat the call.
//!
//! Programs often write the call back, with its outcome. If such a field differs, the response belongs to another call, or the
//! program mixes up its variables.

use rashomon_history::{Call, Value};
use serde::Deserialize;
use serde_json::{Map, Value as Json};

/// Checks a response against the fields that the program got.
pub(super) fn check(response: &Map<String, Json>, request: &Map<String, Json>, call: &Call) -> Result<(), String> {
    for (name, request) in request {
        // The steps of a transaction come back with their results, which are checked with the outcome.
        let is_result = name == "type" || name == "value" && matches!(call, Call::Txn { .. });
        if let Some(repeated) = response.get(name).filter(|repeated| !is_result && !repeats(repeated, request)) {
            return Err(format!("{name:?} is {repeated}, but in the call `{call}` it was {request}"));
        }
    }
    Ok(())
}

/// Whether a field repeats the one of the call. Null is as good as no field, and numbers may be texts.
fn repeats(repeated: &Json, request: &Json) -> bool {
    match (repeated, request) {
        (Json::Null, _) => true,
        (Json::Array(repeated), Json::Array(request)) => {
            repeated.len() == request.len()
                && repeated.iter().zip(request).all(|(repeated, request)| repeats(repeated, request))
        }
        (Json::Object(repeated), Json::Object(request)) => {
            request.iter().all(|(name, request)| repeated.get(name).is_none_or(|repeated| repeats(repeated, request)))
        }
        _ if repeated == request => true,
        _ => plain(repeated).is_some_and(|repeated| Some(repeated) == plain(request)),
    }
}

/// A number or a text as text. `3.0` is 3.
fn plain(json: &Json) -> Option<String> {
    Some(match Value::deserialize(json).ok()? {
        Value::Text(text) => text.as_str().into(),
        other => other.to_string(),
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn problem(call: &Call, response: Json) -> Option<String> {
        let mut request = serde_json::to_value(call).unwrap();
        request["process"] = 3.into();
        check(response.as_object().unwrap(), request.as_object().unwrap(), call).err()
    }

    #[test]
    fn a_field_that_differs_from_the_call_is_reported() {
        let write = Call::Write { key: "7".into(), value: 12.into() };
        for same in [
            json!({"type": "ok"}),
            json!({"type": "ok", "value": null}),
            json!({"process": 3, "f": "write", "key": 7, "value": "12"}),
            json!({"process": 3.0, "f": "write", "key": "7", "value": 12.0, "more": 1}),
        ] {
            assert_eq!(problem(&write, same.clone()), None, "{same}");
        }
        for (other, expected) in [
            (json!({"value": 13}), "\"value\" is 13, but in the call `write 7 = 12` it was 12"),
            (json!({"process": 4}), "\"process\" is 4"),
            (json!({"f": "read"}), "\"f\" is \"read\""),
            (json!({"key": [7]}), "\"key\" is [7]"),
        ] {
            assert!(problem(&write, other).unwrap().starts_with(expected), "{expected}");
        }
        let cas = Call::Cas { key: "7".into(), from: 1.into(), to: 2.into() };
        assert_eq!(problem(&cas, json!({"value": [1, 2]})), None);
        assert!(problem(&cas, json!({"value": [2, 1]})).is_some() && problem(&cas, json!({"value": true})).is_some());
        let read = Call::Read { key: "7".into() };
        assert_eq!(problem(&read, json!({"value": 13})), None, "the value of a read is its result");
    }
}
