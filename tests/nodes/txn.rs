//! Real coordinators and shards in one process: real sockets, real disks.

use rashomon_core::NodeId;
use rashomon_history::{Call, Key, MicroOp, Outcome, ReadValue, Returned, Value};
use rashomon_kv::RaftNodeOptions;
use rashomon_server::api::{ErrorBody, ErrorCode, HttpResponse, Method, leader_of};
use rashomon_txn::serve::{TxnNodeOptions, serve};
use rashomon_txn::{Bank, Isolation, Protocol, TxnClient, TxnClientOptions};

use crate::servers::{Layout, ServerThread, Servers, TIMING};

fn start(protocol: Protocol, isolation: Isolation, count: u16) -> Servers {
    let start_node = move |layout: &Layout, id, listeners| {
        let server = RaftNodeOptions {
            client_addresses: layout.clients.iter().map(|(&id, address)| (id, address.to_string())).collect(),
            timing: TIMING,
            ..RaftNodeOptions::new(NodeId(id), layout.peers.clone(), layout.data(id))
        };
        let options = TxnNodeOptions { server, protocol, isolation, timing: Default::default(), bug: None };
        ServerThread::spawn(async move |stopped| serve(&options, listeners, stopped).await.unwrap())
    };
    Servers::start(count, Box::new(start_node))
}

/// Makes the call with a new client of this node.
fn call(nodes: &Servers, protocol: Protocol, node: u16, call: &Call) -> Outcome {
    let coordinators = (1..=if protocol == Protocol::TwoPhaseRaft { 3 } else { 1 }).map(NodeId).collect();
    let options = TxnClientOptions { assigned_node: NodeId(node), coordinators, bank: Bank::default(), bug: None };
    nodes.call(&mut TxnClient::new(options), call, 5_000_000)
}

fn transfer(amount: i64) -> Call {
    Call::Transfer { from: "a1".into(), to: "a2".into(), amount }
}

fn balances(outcome: Outcome) -> Vec<i64> {
    let Outcome::Ok(Returned::Map(entries)) = outcome else { panic!("{outcome:?}") };
    let balance = |(_, value): (Key, Value)| match value {
        Value::Int(balance) => balance,
        Value::Nil | Value::Text(_) | Value::Json(_) => panic!("{value}"),
    };
    entries.into_iter().map(balance).collect()
}

#[test]
fn transfers_across_shards_survive_restarts_with_every_protocol() {
    for (protocol, count) in [(Protocol::TwoPhase, 4), (Protocol::ThreePhase, 4), (Protocol::TwoPhaseRaft, 6)] {
        let mut nodes = start(protocol, Isolation::Serializable, count);
        assert_eq!(call(&nodes, protocol, 1, &transfer(30)), Outcome::Ok(Returned::Done), "{protocol}");
        let rejected = call(&nodes, protocol, count, &transfer(71));
        assert!(
            matches!(&rejected, Outcome::Fail(reason) if reason.starts_with("aborted: ")),
            "{protocol}: {rejected:?}"
        );
        (1..=count).for_each(|id| nodes.stop(id));
        (1..=count).for_each(|id| nodes.restart(id));
        let all = Call::Read { key: "".into() };
        assert_eq!(balances(call(&nodes, protocol, count, &all)), [70, 130, 100, 100, 100], "{protocol}");
        let Outcome::Ok(Returned::Map(decisions)) = call(&nodes, protocol, count, &Call::ReadDecisions) else {
            panic!("{protocol}")
        };
        assert!(decisions.iter().all(|(_, decision)| *decision != Value::from("prepared")), "{decisions:?}");
    }
}

#[test]
fn a_transaction_reads_what_it_wrote_at_every_level() {
    for isolation in Isolation::ALL {
        let nodes = start(Protocol::TwoPhase, isolation, 3);
        let read = |observed| MicroOp::Read { key: "x".into(), observed };
        let write = || MicroOp::Write { key: "x".into(), value: 7.into() };
        let append = || MicroOp::Append { key: "l".into(), value: 1.into() };
        let ops = vec![read(None), write(), append(), read(None)];
        let outcome = call(&nodes, Protocol::TwoPhase, 2, &Call::Txn { ops });
        let observed = |value: Value| read(Some(ReadValue::Value(value)));
        let expected = vec![observed(Value::Nil), write(), append(), observed(7.into())];
        assert_eq!(outcome, Outcome::Ok(Returned::Txn(expected)), "{isolation}");
    }
}

#[test]
fn bad_requests_are_rejected_and_a_shard_names_the_coordinator() {
    let nodes = start(Protocol::TwoPhase, Isolation::Serializable, 3);
    let post = |id, body: &str| nodes.send(id, Method::Post, "/v1/transactions", body);
    let code = |response: &HttpResponse| serde_json::from_slice::<ErrorBody>(&response.body).unwrap().error;
    assert_eq!(code(&post(1, "{")), ErrorCode::BadRequest);
    assert_eq!(code(&post(1, r#"{"ops":[["zap","x",1]]}"#)), ErrorCode::BadRequest);
    let rejected = post(3, r#"{"ops":[["w","x",1]]}"#);
    assert_eq!((code(&rejected), leader_of(&rejected)), (ErrorCode::NotLeader, Some(NodeId(1))));
    let steps = vec![r#"["r","x",null]"#; 129].join(",");
    assert_eq!(code(&post(1, &format!(r#"{{"ops":[{steps}]}}"#))), ErrorCode::TxnTooLarge);
}
