//! Tests of every path, and of invalid requests.

use super::*;
use crate::command::{LockError, LockOutput, LockView};
use crate::resource::ResourceOutput;
use rashomon_core::NodeId;
use rashomon_server::testing::{error_of, http};
use rashomon_server::{Change, Rejection, Response};

#[test]
fn every_path_becomes_its_request() {
    let key = || Key::from("a/b");
    let session = SessionId(7);
    let in_session = |action| LockRequest::Command(Command::InSession { session, sequence: 2, awaiting: 1, action });
    let acquire = |permits, capacity, wait_us| in_session(Action::Acquire { key: key(), permits, capacity, wait_us });
    let register = |value| Content::Register(value);
    let write = |content, token| LockRequest::Resource(ResourceRequest::Write { key: key(), content, token });
    let cases = [
        ("POST /v1/sessions", LockRequest::Command(Command::Open { ttl_ms: None })),
        (r#"POST /v1/sessions {"ttl_ms":9}"#, LockRequest::Command(Command::Open { ttl_ms: Some(9) })),
        ("GET /v1/sessions/7", LockRequest::Query(Query::Session { session })),
        ("DELETE /v1/sessions/7", LockRequest::Command(Command::Close { session })),
        ("POST /v1/sessions/7/keep-alive", LockRequest::Command(Command::KeepAlive { session })),
        ("GET /v1/locks/a%2Fb", LockRequest::Query(Query::Lock { key: key() })),
        ("GET /v1/locks/a%2Fb/watch?after=5", LockRequest::Watch { key: key(), after: 5 }),
        ("GET /v1/semaphores/a%2Fb/watch", LockRequest::Watch { key: key(), after: 0 }),
        ("POST /v1/locks/a%2Fb/acquire?session=7&sequence=2&awaiting=1 {}", acquire(1, 1, 0)),
        (r#"POST /v1/locks/a%2Fb/acquire?session=7&sequence=2&awaiting=1 {"wait_ms":20}"#, acquire(1, 1, 20_000)),
        (r#"POST /v1/semaphores/a%2Fb/acquire?session=7&sequence=2&awaiting=1 {"permits":2,"of":3}"#, acquire(2, 3, 0)),
        (
            "POST /v1/locks/a%2Fb/release?session=7&sequence=2&awaiting=1",
            in_session(Action::Release { key: key(), permits: 1 }),
        ),
        (
            "GET /v1/resources/a%2Fb?token=4",
            LockRequest::Resource(ResourceRequest::Read { key: key(), token: Some(4) }),
        ),
        (r#"PUT /v1/resources/a%2Fb {"value":1}"#, write(register(1.into()), None)),
        (
            r#"PUT /v1/resources/a%2Fb?token=4 {"value":[2,1]}"#,
            write(Content::Set([1.into(), 2.into()].into()), Some(4)),
        ),
        (r#"POST /v1/transfer-leadership {"to":2}"#, LockRequest::TransferLeadership { to: NodeId(2) }),
        (r#"POST /v1/members {"remove":2}"#, LockRequest::ChangeMembership(Change::Remove(NodeId(2)))),
    ];
    for (line, expected) in cases {
        assert_eq!(LockApi::default().route(&http(line)), Ok(expected), "{line}");
    }
}

#[test]
fn invalid_requests_are_rejected_with_their_code() {
    let cases = [
        ("GET /", 404, ErrorCode::NotFound),
        ("GET /v1/locks/k/size", 404, ErrorCode::NotFound),
        ("GET /v1/locks/", 400, ErrorCode::BadRequest),
        ("GET /v1/locks/%zz", 400, ErrorCode::BadRequest),
        ("POST /v1/locks/k/acquire {}", 400, ErrorCode::BadRequest),
        ("POST /v1/locks/k/acquire?session=1&sequence=1", 400, ErrorCode::BadRequest),
        (r#"POST /v1/locks/k/acquire?session=1&sequence=1 {"permits":0}"#, 400, ErrorCode::BadRequest),
        (r#"POST /v1/locks/k/acquire?session=1&sequence=1 {"of":3}"#, 400, ErrorCode::BadRequest),
        (r#"POST /v1/locks/k/acquire?session=1&sequence=1 {"wait":3}"#, 400, ErrorCode::BadRequest),
        (r#"POST /v1/locks/k/acquire?session=1&sequence=1 {"wait_ms":9999999}"#, 400, ErrorCode::BadRequest),
        ("POST /v1/semaphores/k/acquire?session=1&sequence=1 {}", 400, ErrorCode::BadRequest),
        ("GET /v1/locks/k/watch?before=3", 400, ErrorCode::BadRequest),
        ("PUT /v1/locks/k", 405, ErrorCode::MethodNotAllowed),
        ("GET /v1/locks/k/acquire", 405, ErrorCode::MethodNotAllowed),
        ("GET /v1/sessions", 405, ErrorCode::MethodNotAllowed),
        ("GET /v1/sessions/x", 400, ErrorCode::BadRequest),
        ("PUT /v1/sessions/1", 405, ErrorCode::MethodNotAllowed),
        ("PUT /v1/resources/k {", 400, ErrorCode::BadRequest),
        (r#"PUT /v1/resources/k?token=x {"value":1}"#, 400, ErrorCode::BadRequest),
        ("DELETE /v1/resources/k", 405, ErrorCode::MethodNotAllowed),
    ];
    for (line, status, code) in cases {
        let error_response = LockApi::default().route(&http(line)).unwrap_err();
        assert_eq!(error_of(&error_response), (status, code), "{line}");
    }
}

#[test]
fn every_output_has_its_status_and_its_body() {
    let api = LockApi::default();
    let text = |output| {
        let response = api.respond(LockResponse::Raft(Response::Output(output)));
        (response.status, String::from_utf8(response.body.to_vec()).unwrap())
    };
    assert_eq!(
        text(LockOutput::Opened { session: SessionId(3), ttl_ms: 9 }),
        (200, r#"{"session":3,"ttl_ms":9}"#.into())
    );
    assert_eq!(text(LockOutput::Granted { token: 33 }), (200, r#"{"token":33}"#.into()));
    assert_eq!(text(LockOutput::Released), (200, r#"{"ok":true}"#.into()));
    let empty = r#"{"version":0,"of":0,"holders":[],"queue":[]}"#;
    assert_eq!(text(LockOutput::Lock(LockView::default())), (200, empty.into()));

    let error_response = |output| error_of(&api.respond(LockResponse::Raft(Response::Output(output))));
    assert_eq!(error_response(LockOutput::TimedOut), (409, ErrorCode::TimeoutWaiting));
    assert_eq!(error_response(LockOutput::Busy), (409, ErrorCode::Busy));
    let cases = [
        (LockError::UnknownSession, 410, ErrorCode::UnknownSession),
        (LockError::SessionExpired, 410, ErrorCode::SessionExpired),
        (LockError::StaleSequence, 409, ErrorCode::StaleSequence),
        (LockError::TooManyAwaited, 429, ErrorCode::TooManyAwaited),
        (LockError::TooManySessions { max: 4 }, 429, ErrorCode::TooManySessions),
        (LockError::NotHeld { held: 0 }, 409, ErrorCode::NotHeld),
        (LockError::TooManyPermits { max: 3 }, 409, ErrorCode::TooManyPermits),
        (LockError::OtherSize { capacity: 3 }, 409, ErrorCode::WrongKind),
        (LockError::Malformed, 400, ErrorCode::BadRequest),
    ];
    for (rejection, status, code) in cases {
        assert_eq!(error_response(LockOutput::Rejected(rejection)), (status, code));
    }
    let stale = api.respond(LockResponse::Resource(ResourceOutput::StaleToken { token: 3, highest: 4 }));
    assert_eq!(error_of(&stale), (409, ErrorCode::StaleToken));
    let not_here = api.respond(LockResponse::NotHere { is_resource: true });
    assert_eq!(error_of(&not_here), (404, ErrorCode::NotFound));
    let follower = api.respond(LockResponse::Raft(Response::Rejected(Rejection::NotLeader { leader: None })));
    assert_eq!(error_of(&follower), (421, ErrorCode::NotLeader));
}
