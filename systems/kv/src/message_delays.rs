//! How long a write takes on links of 20 ms: without collisions, Fast Paxos saves one message delay.

use std::marker::PhantomData;

use rashomon_core::{NodeId, Time};
use rashomon_raft::Config;
use rashomon_server::session::{self, SessionOptions};
use rashomon_server::wal::WalOptions;
use rashomon_server::{Member, Recovered, Server, Write, WriteId};
use rashomon_simulation::world::{
    Build, Cluster, ClusterEvent, DiskOptions, Disturbance, NetworkOptions, Observer, Token,
};

use super::{Command, KvRequest, KvResponse, OnFastPaxos, OnPaxos, Protocol, session_kv};

const NODES: u16 = 5;
const LINK_US: u64 = 20_000;

#[derive(Default)]
struct Members<P>(PhantomData<P>);

impl<P: Protocol> Build for Members<P> {
    type Server = P::Server;

    fn build(&mut self, node: NodeId, _incarnation: u32, recovered: Recovered) -> Result<P::Server, String> {
        let config = Config { seed: node.0.into(), ..Config::new(node, (1..=NODES).map(NodeId)) };
        let machine = session_kv(SessionOptions::default());
        P::recover(config, None, machine, recovered).map_err(|error| error.to_string())
    }
}

struct Nothing;

impl<S: Server> Observer<S> for Nothing {
    fn recovered(&mut self, _now: Time, _node: NodeId, _server: &S) {}
    fn stepped(&mut self, _now: Time, _node: NodeId, _server: &S) {}
    fn sent(&mut self, _now: Time, _number: u64, _from: NodeId, _to: NodeId, _message: &S::Message) {}
    fn arrived(&mut self, _now: Time, _number: u64, _to: NodeId) {}
    fn durable(&mut self, _node: NodeId, _id: WriteId, _write: &Write) {}
    fn crashed(&mut self, _now: Time, _node: NodeId) {}
}

/// A cluster with a leader, and a follower.
fn cluster<P: Protocol>() -> (Cluster<Members<P>, Nothing>, NodeId, NodeId) {
    let network = NetworkOptions::default();
    let disk = DiskOptions::default();
    let members = Members(PhantomData);
    let mut cluster = Cluster::new(members, Nothing, NODES, network, disk, WalOptions::simulated(), 1);
    let link = Disturbance { delay_min_us: LINK_US as u32, delay_max_us: LINK_US as u32, ..Disturbance::default() };
    for (from, to) in cluster.nodes().flat_map(|from| cluster.nodes().map(move |to| (from, to))).collect::<Vec<_>>() {
        cluster.disturb(from, to, link);
    }
    cluster.nodes().for_each(|node| cluster.start(node));
    let until = cluster.now().plus_micros(3_000_000);
    while cluster.next(until).is_some() {}
    let leads = |node: &NodeId| cluster.server(*node).is_some_and(Member::is_leader);
    let (leaders, followers): (Vec<_>, Vec<_>) = cluster.nodes().partition(leads);
    (cluster, leaders[0], followers[0])
}

/// The time until this node has answered a write of a client next to it.
fn write_us<P: Protocol>(cluster: &mut Cluster<Members<P>, Nothing>, node: NodeId) -> Option<u64> {
    let started_at = cluster.now();
    let command = Command::Write { key: "k".into(), value: 1.into() }.encode();
    let command = session::Command::Once { command: &command }.encode();
    cluster.send_request(node, Token(1), KvRequest::Command(command));
    match cluster.next(started_at.plus_micros(1_000_000)) {
        Some(ClusterEvent::Response { result: Ok(KvResponse::Output(_)), .. }) => {
            Some(cluster.now().micros_since(started_at))
        }
        _ => None,
    }
}

#[test]
fn fast_paxos_saves_a_message_delay_on_links_of_20_ms() {
    let (mut fast, _, follower) = cluster::<OnFastPaxos>();
    let fast_us = write_us(&mut fast, follower).unwrap();
    let (mut classic, leader, follower) = cluster::<OnPaxos>();
    assert_eq!(write_us(&mut classic, follower), None, "only the leader accepts writes");
    let classic_us = LINK_US + write_us(&mut classic, leader).unwrap();
    eprintln!("until a write next to a follower is decided: {fast_us} us with Fast Paxos, {classic_us} us without");
    assert_eq!((fast_us / LINK_US, classic_us / LINK_US), (2, 3));
}
