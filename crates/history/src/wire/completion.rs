//! The outcome of a call, as its client reports it.

use serde_json::{Map, Value as Json};

use super::read::{InLine, explain_json, read_returned};
use crate::error::brief;
use crate::read::is_result_of;
use crate::{Call, CustomCall, Outcome};

impl Outcome {
    /// Reads the completion of `call`: the fields of an event, such as `{"type": "ok", "value": 3}`. The fields that
    /// repeat the call may be omitted, and are not compared with it.
    ///
    /// # Errors
    /// The reason, in one sentence.
    pub fn of_completion(mut fields: Map<String, Json>, call: &Call) -> Result<Self, String> {
        let has_value = call.returns_value() || matches!(call, Call::Txn { .. });
        if fields.get("type").and_then(Json::as_str) == Some("ok") && has_value && !fields.contains_key("value") {
            return Err(format!("the answer to a {} has no \"value\" (null if nothing was there)", call.f()));
        }
        let is_misplaced = |call: &CustomCall| call.arguments.is_empty() && !fields.contains_key("result");
        if matches!(call, Call::Custom(call) if is_misplaced(call))
            && fields.get("value").is_some_and(|it| !it.is_null())
        {
            return Err(format!("the result of {} must be in \"result\", not in \"value\"", call.f()));
        }
        // An event has more fields, which have no meaning here.
        fields.insert("time".into(), 0.into());
        fields.insert("process".into(), 0.into());
        fields.insert("f".into(), call.f().into());
        let text = Json::Object(fields).to_string();
        let line: InLine<'_> = serde_json::from_str(&text).map_err(|error| explain_json(&text, &error))?;
        let error = || line.error.clone().unwrap_or_default().into_owned();
        let outcome = match line.kind.as_ref() {
            "ok" => Self::Ok(read_returned(&line, call)?),
            "fail" => Self::Fail(error()),
            "info" => Self::Info(error()),
            other => return Err(format!("\"type\" is {}; it must be ok, fail or info", brief(other))),
        };
        if is_result_of(call, None, &outcome) {
            Ok(outcome)
        } else {
            Err(format!("the steps of the transaction are not those of the call `{}`", brief(call)))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{MicroOp, ReadValue, Returned, Value};

    fn read(text: &str, call: &Call) -> Result<Outcome, String> {
        Outcome::of_completion(serde_json::from_str(text).unwrap(), call)
    }

    #[test]
    fn a_response_may_repeat_the_call_or_leave_it_out() {
        let write = Call::Write { key: "r1".into(), value: 12.into() };
        assert_eq!(read(r#"{"type":"ok"}"#, &write), Ok(Outcome::Ok(Returned::Done)));
        let whole = r#"{"process":3,"type":"info","f":"write","key":"r1","value":12,"node":"n1","error":"late"}"#;
        assert_eq!(read(whole, &write), Ok(Outcome::Info("late".into())));
        let cas = Call::Cas { key: "r1".into(), from: 1.into(), to: 2.into() };
        let swapped = r#"{"type":"ok","value":[1,2],"swapped":false}"#;
        assert_eq!(read(swapped, &cas), Ok(Outcome::Ok(Returned::NotSwapped { current: None })));
        let ops = vec![MicroOp::Read { key: "x".into(), observed: None }];
        let observed = vec![MicroOp::Read { key: "x".into(), observed: Some(ReadValue::List(vec![1.into()])) }];
        let txn = r#"{"type":"ok","value":[["r","x",[1]]]}"#;
        assert_eq!(read(txn, &Call::Txn { ops }), Ok(Outcome::Ok(Returned::Txn(observed))));
    }

    #[test]
    fn the_result_of_a_custom_call_has_its_own_field() {
        let swap = Call::custom_write("swap", "r1", [2.into()]);
        assert_eq!(read(r#"{"type":"ok","value":2,"result":1}"#, &swap), Ok(Outcome::Ok(Returned::Value(1.into()))));
        assert_eq!(read(r#"{"type":"ok","value":2}"#, &swap), Ok(Outcome::Ok(Returned::Done)));
    }

    #[test]
    fn an_impossible_response_is_rejected() {
        let call = Call::Read { key: "r1".into() };
        assert_eq!(read(r#"{"type":"ok","value":null}"#, &call), Ok(Outcome::Ok(Returned::Value(Value::Nil))));
        let problem = |text: &str| read(text, &call).unwrap_err();
        assert!(problem(r#"{"type":"ok"}"#).contains("no \"value\""));
        assert!(problem(r#"{"type":"OK","value":1}"#).contains("must be ok, fail or info"));
        assert!(problem(r#"{"type":"ok","value":{"a":{}}}"#).contains("value"));
        let drain = Call::Drain { key: "q1".into() };
        assert_eq!(read(r#"{"type":"ok","value":null}"#, &drain), Ok(Outcome::Ok(Returned::List(vec![]))));
        assert!(read(r#"{"type":"ok","value":5}"#, &drain).unwrap_err().contains("a list"));
        let ops = vec![MicroOp::Append { key: "x".into(), value: 1.into() }];
        let other = read(r#"{"type":"ok","value":[["append","x",2]]}"#, &Call::Txn { ops }).unwrap_err();
        assert!(other.contains("not those of the call"), "{other}");
    }
}
