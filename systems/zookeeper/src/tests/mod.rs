//! The client with real servers.

mod cluster;

use std::sync::Arc;
use std::time::Duration;

use rashomon_clients::lock::{LockError, LockService, Rejection};
use rashomon_description::testing::{
    DONE, assert_fail, assert_info, assert_response_is_limited, call_once, call_within, has_unread, list, read, value,
    write,
};
use rashomon_history::{Call, Key, Outcome, Returned, Value};
use rashomon_system::{ClientConfig, NodeRole};
use tokio::time::Instant;

use crate::lock::ZooKeeperLocks;
use cluster::{Cluster, Pause, READY};

const SHORT: Duration = Duration::from_millis(300);
/// A client leaves the queue in the last quarter of this time, and the server must sync that.
const TIME_FOR_BUSY_LOCK: Duration = Duration::from_secs(2);

fn soon() -> Instant {
    Instant::now() + Duration::from_secs(5)
}

#[tokio::test]
async fn each_kind_of_object_stores_its_values_and_wrong_types_change_nothing() {
    let Some(cluster) = Cluster::start(1).await else { return };
    for reads in ["plain", "sync", "quorum"] {
        let mut client = cluster.client(0, reads);
        let named = |name: &str| Key::from(format!("{name}-{reads}"));
        let cas = |from: Value, to: i64| Call::Cas { key: named("r"), from, to: to.into() };
        let found = |current: Value| Outcome::Ok(Returned::NotSwapped { current: Some(current) });
        let append = |value: i64| Call::Append { key: named("l"), value: value.into() };
        let add = |value: i64| Call::Add { key: named("s"), value: value.into() };
        let increment = |by: i64| Call::Increment { key: named("c"), by };
        let enqueue = |value: i64| Call::Enqueue { key: named("q"), value: value.into() };
        let dequeue = || Call::Dequeue { key: named("q") };
        for (call, expected) in [
            (Call::Read { key: named("r") }, value(Value::Nil)),
            (cas(1.into(), 2), found(Value::Nil)),
            (cas(Value::Nil, 3), Outcome::Ok(Returned::Swapped)),
            (cas(Value::Nil, 4), found(3.into())),
            (cas(3.into(), 5), Outcome::Ok(Returned::Swapped)),
            (Call::Write { key: named("r"), value: "é/\"".into() }, DONE),
            (Call::Read { key: named("r") }, value("é/\"")),
            (append(1), DONE),
            (append(2), DONE),
            (Call::Read { key: named("l") }, list(&[1, 2])),
            (add(4), DONE),
            (add(3), DONE),
            (add(4), DONE),
            (Call::Read { key: named("s") }, list(&[3, 4])),
            (increment(2), value(2)),
            (increment(1), value(3)),
            (Call::Read { key: named("c") }, value(3)),
            (dequeue(), value(Value::Nil)),
            (enqueue(7), DONE),
            (enqueue(6), DONE),
            (enqueue(5), DONE),
            (dequeue(), value(7)),
            (Call::Drain { key: named("q") }, list(&[6, 5])),
            (Call::Delete { key: named("r") }, DONE),
            (Call::Read { key: named("r") }, value(Value::Nil)),
        ] {
            assert_eq!(call_once(&mut client, call.clone()).await, expected, "{call} with {reads}");
        }
        assert_fail(
            &call_once(&mut client, Call::Append { key: named("c"), value: 2.into() }).await,
            "not written by a client of this run",
        );
        assert_fail(&call_once(&mut client, Call::Generate { key: named("g") }).await, "does not support this call");
    }
    let mut lost = 0;
    let mut acknowledged = 0;
    let increments: Vec<_> = (0..8)
        .map(|_| {
            let mut client = cluster.client(0, "plain");
            tokio::spawn(async move { call_once(&mut client, Call::Increment { key: "c".into(), by: 1 }).await })
        })
        .collect();
    for increment in increments {
        match increment.await.expect("no panic") {
            Outcome::Ok(_) => acknowledged += 1,
            Outcome::Fail(reason) if reason.starts_with("lost-race") => lost += 1,
            other => panic!("{other:?}"),
        }
    }
    assert!(lost > 0, "no client lost a race");
    assert_eq!(call_once(&mut cluster.client(0, "sync"), read("c")).await, value(acknowledged));
}

#[tokio::test]
async fn an_unsent_request_is_fail_and_one_without_a_response_is_info() {
    let Some(mut cluster) = Cluster::start(1).await else { return };
    assert_eq!(cluster.status(0).await.expect("an answer").role, NodeRole::Standalone);
    let mut client = cluster.client(0, "plain");
    assert_eq!(call_once(&mut client, write("r1", 1)).await, DONE);
    cluster.servers[0].pause().await;
    assert_info(&call_within(&mut client, write("r1", 2), SHORT).await, "no answer");
    assert_fail(&call_within(&mut client, read("r1"), SHORT).await, "no answer");
    cluster.servers[0].resume();
    assert_eq!(call_once(&mut client, read("r1")).await, value(2));

    // A connection that breaks after the request was sent.
    cluster.servers[0].pause().await;
    let pending = tokio::spawn(async move {
        let outcome = call_once(&mut client, write("r1", 3)).await;
        (client, outcome)
    });
    has_unread(cluster.nodes[0]).await;
    cluster.servers[0].kill();
    let (mut client, outcome) = pending.await.expect("no panic");
    assert!(matches!(&outcome, Outcome::Info(reason) if reason.contains("connection was lost")), "{outcome:?}");
    let outcome = call_once(&mut client, write("r1", 4)).await;
    assert!(matches!(&outcome, Outcome::Fail(reason) if reason.starts_with("not sent")), "{outcome:?}");
    assert_eq!(cluster.status(0).await, None);
    cluster.restart(0).await;
    // A server that was just starting may have accepted the connection and never answered: the client gives up by
    // itself.
    let until = Instant::now() + READY;
    while call_once(&mut client, write("r1", 5)).await != DONE {
        assert!(Instant::now() < until, "the client does not reconnect");
    }
    assert_eq!(call_once(&mut client, read("r1")).await, value(5));
}

/// Two of three servers are killed: the third serves no client.
#[tokio::test]
async fn a_server_without_a_majority_closes_its_connections_and_starts_an_election() {
    let Some(mut cluster) = Cluster::start(3).await else { return };
    let mut leaders = Vec::new();
    for node in 0..3 {
        let status = cluster.status(node).await.expect("an answer");
        if status.role == NodeRole::Leader {
            assert_eq!(status.leader, Some(node));
            leaders.push(node);
        }
    }
    let [leader] = leaders[..] else { panic!("{leaders:?} lead") };
    let left = (leader + 1) % 3;
    let other = (leader + 2) % 3;
    let mut client = cluster.client(left, "sync");
    assert_eq!(call_once(&mut client, write("r1", 1)).await, DONE);
    cluster.servers[leader].kill();
    cluster.servers[other].kill();
    let outcome = call_once(&mut client, write("r1", 2)).await;
    assert!(matches!(outcome, Outcome::Fail(_) | Outcome::Info(_)), "{outcome:?}");
    let until = Instant::now() + Duration::from_secs(20);
    loop {
        let status = cluster.status(left).await;
        if status.is_some_and(|status| status.role == NodeRole::Candidate && !status.is_ready) {
            break;
        }
        assert!(Instant::now() < until, "it still serves");
    }
    let outcome = call_once(&mut client, read("r1")).await;
    assert!(matches!(&outcome, Outcome::Fail(reason) if reason.starts_with("not sent")), "{outcome:?}");
}

#[tokio::test]
async fn a_lock_is_exclusive_until_it_is_released_or_its_session_expires() {
    let Some(cluster) = Cluster::start(1).await else { return };
    let pause = Pause::new();
    let mut first = ZooKeeperLocks::new(&ClientConfig { pause_gate: Arc::new(pause.clone()), ..cluster.config(0) });
    let mut second = ZooKeeperLocks::new(&cluster.config(0));
    let lock = Key::from("l1");
    first.open("a-1", soon()).await.unwrap();
    second.open("b-1", soon()).await.unwrap();
    let first_token = first.acquire(&lock, soon()).await.unwrap().unwrap();
    assert!(first.lease_until(&lock).is_some_and(|until| until > Instant::now()));
    let rejected = second.acquire(&lock, Instant::now() + TIME_FOR_BUSY_LOCK).await.unwrap_err();
    assert!(matches!(rejected, LockError::Rejected(Rejection::Busy, _)), "{rejected}");
    assert_eq!(first.acquire(&lock, soon()).await, Ok(Some(first_token)), "acquired again");
    first.release(&lock, soon()).await.unwrap();
    first.keep_alive(soon()).await.unwrap();

    // A waiting client is notified of the release.
    let (released, granted) = tokio::join!(first.release(&lock, soon()), second.acquire(&lock, soon()));
    released.unwrap();
    let second_token = granted.unwrap().unwrap();
    assert!(second_token > first_token);
    second.release(&lock, soon()).await.unwrap();
    let rejected = second.release(&lock, soon()).await.unwrap_err();
    assert!(matches!(rejected, LockError::Rejected(Rejection::NotHeld, _)), "{rejected}");

    // Pings keep an idle session alive for longer than its timeout; a paused client loses its session.
    first.acquire(&lock, soon()).await.unwrap();
    tokio::time::sleep(Duration::from_millis(2500)).await;
    assert!(first.lease_until(&lock).is_some_and(|until| until > Instant::now()));
    pause.set_paused(true);
    second.acquire(&lock, soon()).await.unwrap();
    assert!(first.lease_until(&lock).is_none_or(|until| until <= Instant::now()));
    pause.set_paused(false);
    let rejected = first.release(&lock, soon()).await.unwrap_err();
    let is_over = |rejected: &LockError| matches!(rejected, LockError::Rejected(Rejection::SessionExpired, _));
    assert!(is_over(&rejected) || matches!(rejected, LockError::Unknown(_)), "{rejected}");
    let rejected = first.keep_alive(soon()).await.unwrap_err();
    assert!(is_over(&rejected), "{rejected}");
    assert_eq!(first.lease_until(&lock), None);
}

#[tokio::test]
async fn frames_are_limited_in_size() {
    let session =
        [&37_u32.to_be_bytes()[..], &[0; 4], &10_000_u32.to_be_bytes(), &[1; 8], &16_u32.to_be_bytes(), &[0; 17]];
    assert_response_is_limited(
        &crate::PROTOCOL,
        vec![session.concat()],
        b"\x7f\xff\xff\xff",
        "a frame of 2147483647 bytes",
    )
    .await;
}
