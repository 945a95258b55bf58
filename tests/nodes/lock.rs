//! Three real members of the lock service and a guarded resource in one process: real sockets, real disks.

use std::time::{Duration, Instant};

use rashomon_core::NodeId;
use rashomon_driver::node::Listeners;
use rashomon_history::{Call, Outcome, Returned, Value};
use rashomon_kv::RaftNodeOptions;
use rashomon_lock::serve::{LockNodeOptions, ResourceNodeOptions, serve_member, serve_resource};
use rashomon_lock::{LockClient, LockClientOptions};
use rashomon_server::api::{ErrorBody, ErrorCode, Method};

use crate::servers::{Layout, ServerThread, Servers, TIMING};

const TTL_MS: u64 = 1_000;
/// Shorter than a lease, so that a waiting client can renew its own.
const TIMEOUT_US: u64 = TTL_MS * 800;
/// The node after the three members.
const RESOURCE: u16 = 4;

fn start_node(layout: &Layout, id: u16, listeners: Listeners) -> ServerThread {
    let data = layout.data(id);
    if id == RESOURCE {
        let options = ResourceNodeOptions { cluster: "t".into(), id: NodeId(id), data, fencing: true, bug: None };
        return ServerThread::spawn(async move |stopped| serve_resource(&options, listeners, stopped).await.unwrap());
    }
    let mut peers = layout.peers.clone();
    peers.remove(&NodeId(RESOURCE));
    let member = RaftNodeOptions { timing: TIMING, ..RaftNodeOptions::new(NodeId(id), peers, data) };
    let options = LockNodeOptions { member, ttl_ms: TTL_MS, bug: None };
    ServerThread::spawn(async move |stopped| serve_member(&options, listeners, stopped).await.unwrap())
}

fn start() -> Servers {
    Servers::start(RESOURCE, Box::new(start_node))
}

fn client(assigned_node: u16) -> LockClient {
    LockClient::new(LockClientOptions {
        assigned_node: NodeId(assigned_node),
        members: 3,
        resource: NodeId(RESOURCE),
        ttl_ms: TTL_MS,
        permits: 1,
        tries: false,
        careful: true,
        fencing: true,
        bug: None,
    })
}

/// Repeats the call until it is `ok`, since there may be no leader yet.
fn until_ok(nodes: &Servers, client: &mut LockClient, call: &Call) -> Returned {
    let started_at = Instant::now();
    loop {
        if let Outcome::Ok(returned) = nodes.call(client, call, TIMEOUT_US) {
            return returned;
        }
        assert!(started_at.elapsed() < Duration::from_secs(20), "{call} never succeeds");
    }
}

fn open(owner: &str) -> Call {
    Call::OpenSession { owner: owner.into() }
}

fn acquire(owner: &str) -> Call {
    Call::Acquire { key: "l1".into(), owner: owner.into(), permits: 1 }
}

fn add(value: i64) -> Call {
    Call::Add { key: "s1".into(), value: value.into() }
}

fn token(returned: Returned) -> u64 {
    match returned {
        Returned::Token(token) => token,
        other => panic!("{other}"),
    }
}

#[test]
fn a_lock_passes_from_a_lost_client_to_a_waiting_one_and_its_token_is_rejected() {
    let nodes = start();
    let mut first = client(1);
    let mut second = client(2);
    until_ok(&nodes, &mut first, &open("a"));
    let old = token(until_ok(&nodes, &mut first, &acquire("a")));
    let added = nodes.call(&mut first, &add(1), TIMEOUT_US);
    assert!(matches!(added, Outcome::Ok(Returned::Versioned { version: 1, .. })));
    until_ok(&nodes, &mut second, &open("b"));

    let requested_at = Instant::now();
    let new = token(until_ok(&nodes, &mut second, &acquire("b")));
    assert!(new > old && requested_at.elapsed() > Duration::from_millis(TTL_MS / 2), "{:?}", requested_at.elapsed());
    let added = nodes.call(&mut second, &add(2), TIMEOUT_US);
    assert!(matches!(added, Outcome::Ok(Returned::Versioned { version: 2, .. })));

    let late = nodes.send(RESOURCE, Method::Put, &format!("/v1/resources/s1?token={old}"), r#"{"value":[9]}"#);
    let error: ErrorBody = serde_json::from_slice(&late.body).unwrap();
    assert_eq!((late.status, error.error), (409, ErrorCode::StaleToken));
    let added = nodes.call(&mut first, &add(3), TIMEOUT_US);
    assert!(matches!(added, Outcome::Fail(reason) if reason.starts_with("lease-over")));
    let read = nodes.call(&mut first, &Call::Read { key: "s1".into() }, TIMEOUT_US);
    assert_eq!(read, Outcome::Ok(Returned::List(vec![Value::from(1), Value::from(2)])));
}

#[test]
fn a_resource_that_was_stopped_still_knows_its_tokens() {
    let mut nodes = start();
    let put = |nodes: &Servers, token: u64| {
        nodes.send(RESOURCE, Method::Put, &format!("/v1/resources/r?token={token}"), r#"{"value":1}"#).status
    };
    assert_eq!((put(&nodes, 5), put(&nodes, 4), put(&nodes, 5)), (200, 409, 200));
    nodes.stop(RESOURCE);
    nodes.restart(RESOURCE);
    assert_eq!((put(&nodes, 4), put(&nodes, 6)), (409, 200));
    let read = nodes.send(RESOURCE, Method::Get, "/v1/resources/r", "");
    assert_eq!(read.body, r#"{"value":1,"version":3,"token":6}"#);
}

#[test]
fn each_server_rejects_requests_for_the_other_kind() {
    let nodes = start();
    for (node, path) in [(1, "/v1/resources/r"), (RESOURCE, "/v1/locks/l")] {
        let response = nodes.send(node, Method::Get, path, "");
        let error: ErrorBody = serde_json::from_slice(&response.body).unwrap();
        assert_eq!((response.status, error.error), (404, ErrorCode::NotFound), "{path}");
    }
}
