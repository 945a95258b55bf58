//! The client's side without a socket: a call becomes a request, and a response becomes an outcome.

use bytes::Bytes;
use rashomon_history::{Call, Outcome, Returned};
use serde::{Deserialize, Serialize};

use super::routes::{CasOut, ReadBody, SwapBody, ValueOut};
use rashomon_driver::bodies::{DoneBody, OneOrMany};
use rashomon_server::api::{
    HttpRequest, HttpResponse, Method, RequestError, SessionUse, TransportError, percent_encode, read_reply,
};

/// Space for a path without its key.
const PATH_BYTES: usize = 64;

/// The request for this call. `used` makes a retry safe: send exactly the same request again. A read uses no session.
/// `None` if the store does not support the call.
#[must_use]
pub fn request(call: &Call, used: Option<SessionUse>) -> Option<HttpRequest> {
    let key = call.key()?.as_str();
    let mut path_and_query = String::with_capacity(PATH_BYTES + key.len());
    path_and_query.push_str("/v1/kv/");
    percent_encode(key, &mut path_and_query);
    let value = |value| json(&ValueOut { value });
    let (method, action, body) = match call {
        Call::Read { .. } => return Some(HttpRequest { method: Method::Get, path_and_query, body: Bytes::new() }),
        Call::Write { value: written, .. } => (Method::Put, "", value(written)),
        Call::Cas { from, to, .. } => (Method::Post, "/cas", json(&CasOut { from, to })),
        Call::Append { value: element, .. } => (Method::Post, "/append", value(element)),
        Call::Add { value: element, .. } => (Method::Post, "/add", value(element)),
        Call::Delete { .. } => (Method::Delete, "", Bytes::new()),
        _ => return None,
    };
    path_and_query.push_str(action);
    if let Some(used) = used {
        path_and_query.push('?');
        used.write_query(&mut path_and_query);
    }
    Some(HttpRequest { method, path_and_query, body })
}

fn json(body: &impl Serialize) -> Bytes {
    serde_json::to_vec(body).expect("structs of numbers and texts become JSON in memory").into()
}

/// The result of one attempt at this call.
///
/// # Errors
/// Everything except a success.
pub fn reply(call: &Call, result: &Result<HttpResponse, TransportError>) -> Result<Returned, RequestError> {
    read_reply(result, |body| returned(call, body))
}

/// The outcome of one attempt at this call. Only `fail` if the call certainly did not happen and never will.
#[must_use]
pub fn outcome(call: &Call, result: &Result<HttpResponse, TransportError>) -> Outcome {
    reply(call, result).map_or_else(Outcome::from, Outcome::Ok)
}

fn returned(call: &Call, body: &[u8]) -> Option<Returned> {
    match call {
        Call::Read { .. } => Some(match parse::<ReadBody>(body)?.value {
            OneOrMany::One(value) => Returned::Value(value),
            OneOrMany::Many(values) => Returned::List(values),
        }),
        Call::Cas { .. } => {
            let body: SwapBody = parse(body)?;
            Some(if body.swapped { Returned::Swapped } else { Returned::NotSwapped { current: body.current } })
        }
        _ => parse::<DoneBody>(body)?.ok.then_some(Returned::Done),
    }
}

fn parse<'a, T: Deserialize<'a>>(body: &'a [u8]) -> Option<T> {
    serde_json::from_slice(body).ok()
}

#[cfg(test)]
mod tests {
    use rashomon_history::Value;

    use super::*;
    use crate::{KvApi, KvOutput, Object, ObjectKind, session_kv};
    use rashomon_server::api::{Api, ErrorBody, ErrorCode};
    use rashomon_server::session::{SessionError, SessionId, SessionOptions, SessionOutput};
    use rashomon_server::{Rejection, Request, Response, StateMachine};

    fn calls() -> Vec<Call> {
        let key = || "a/b".into();
        vec![
            Call::Read { key: key() },
            Call::Write { key: key(), value: 1.into() },
            Call::Cas { key: key(), from: 1.into(), to: "two".into() },
            Call::Cas { key: key(), from: 1.into(), to: 3.into() },
            Call::Delete { key: key() },
            Call::Cas { key: key(), from: 1.into(), to: 3.into() },
            Call::Append { key: key(), value: Value::Nil },
            Call::Read { key: key() },
            Call::Delete { key: key() },
            Call::Add { key: key(), value: 5.into() },
            Call::Append { key: key(), value: 1.into() },
            Call::Read { key: key() },
        ]
    }

    /// Connects client, routes and state machine without Raft.
    fn run(calls: &[Call], used: impl Fn(u64) -> Option<SessionUse>) -> Vec<Outcome> {
        let api = KvApi::default();
        let mut machine = session_kv(SessionOptions::default());
        machine.apply(1, &rashomon_server::session::Command::Open.encode());
        let mut outcomes = Vec::new();
        for (index, call) in (2..).zip(calls) {
            let output = match api.route(&request(call, used(index)).unwrap()).unwrap() {
                Request::Command(command) => machine.apply(index, &command),
                Request::Query(query) => machine.query(&query),
                Request::TransferLeadership { .. } | Request::ChangeMembership(_) => {
                    unreachable!("no call does that")
                }
            };
            outcomes.push(outcome(call, &Ok(api.respond(Response::Output(output)))));
        }
        outcomes
    }

    #[test]
    fn every_call_returns_its_outcome() {
        let not_swapped = |current| Outcome::Ok(Returned::NotSwapped { current: Some(current) });
        let expected = [
            Outcome::Ok(Returned::Value(Value::Nil)),
            Outcome::Ok(Returned::Done),
            Outcome::Ok(Returned::Swapped),
            not_swapped("two".into()),
            Outcome::Ok(Returned::Done),
            not_swapped(Value::Nil),
            Outcome::Ok(Returned::Done),
            Outcome::Ok(Returned::List(vec![Value::Nil])),
            Outcome::Ok(Returned::Done),
            Outcome::Ok(Returned::Done),
            Outcome::Fail("wrong-kind: the object is a set, which can't do this; nothing was changed".into()),
            Outcome::Ok(Returned::List(vec![5.into()])),
        ];
        assert_eq!(run(&calls(), |_| None), expected);
        let used = |index| Some(SessionUse { session: SessionId(1), sequence: index, awaiting: index });
        assert_eq!(run(&calls(), used), expected);
    }

    #[test]
    fn only_operations_that_certainly_had_no_effect_are_fail() {
        let api = KvApi::default();
        let write = Call::Write { key: "k".into(), value: 1.into() };
        let certain = [
            api.respond(Response::Rejected(Rejection::NotLeader { leader: None })),
            api.respond(Response::Rejected(Rejection::Overloaded)),
            api.respond(Response::Rejected(Rejection::Transferring)),
            api.respond(Response::Rejected(Rejection::Superseded)),
            api.respond(Response::Output(SessionOutput::Rejected(SessionError::UnknownSession))),
            api.respond(Response::Output(SessionOutput::Machine(KvOutput::WrongKind { is: ObjectKind::List }))),
            ErrorBody::new(ErrorCode::TooLarge, "").into_response(),
        ];
        for response in certain {
            assert!(matches!(outcome(&write, &Ok(response.clone())), Outcome::Fail(_)), "{response:?}");
        }
        let page = |status, body: &'static str| HttpResponse { status, body: Bytes::from_static(body.as_bytes()) };
        let unknown = [
            api.respond(Response::Unknown),
            ErrorBody::new(ErrorCode::OutcomeUnknown, "").into_response(),
            page(502, "<html>"),
            page(200, ""),
            page(200, "{}"),
            page(200, r#"{"ok":false}"#),
            page(204, r#"{"ok":true}"#),
            page(500, r#"{"error":"not-leader","message":""}"#),
            page(421, r#"{"error":"new-code","message":""}"#),
        ];
        for response in unknown {
            assert!(matches!(outcome(&write, &Ok(response.clone())), Outcome::Info(_)), "{response:?}");
        }
    }

    #[test]
    fn a_lost_connection_is_certain_only_before_anything_was_sent() {
        let write = Call::Write { key: "k".into(), value: 1.into() };
        assert!(matches!(outcome(&write, &Err(TransportError::NotSent("refused".into()))), Outcome::Fail(_)));
        assert!(matches!(outcome(&write, &Err(TransportError::Broken("reset".into()))), Outcome::Info(_)));
        assert!(matches!(outcome(&write, &Err(TransportError::Timeout)), Outcome::Info(_)));
    }

    #[test]
    fn a_read_of_an_object_of_any_kind_is_understood() {
        let read = Call::Read { key: "k".into() };
        let output = |object| {
            let output = SessionOutput::Machine(KvOutput::Object(Some(object)));
            outcome(&read, &Ok(KvApi::default().respond(Response::Output(output))))
        };
        assert_eq!(output(Object::Register("x".into())), Outcome::Ok(Returned::Value("x".into())));
        assert_eq!(output(Object::List(vec![])), Outcome::Ok(Returned::List(vec![])));
        assert_eq!(output(Object::Set([1.into()].into())), Outcome::Ok(Returned::List(vec![1.into()])));
    }
}
