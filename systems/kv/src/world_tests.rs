use std::collections::BTreeSet;

use bytes::Bytes;

use crate::{Command, KvOutput, KvRequest, KvResponse, Object, Query, SessionKv, session_kv};
use rashomon_core::{NodeId, Time};
use rashomon_raft::{Config, Message, Raft};
use rashomon_server::disk::{Crash, DiskFaults};
use rashomon_server::session::{self, SessionOptions, SessionOutput};
use rashomon_server::wal::WalOptions;
use rashomon_server::{Recovered, Write, WriteId};
use rashomon_simulation::world::{
    Build, Cluster, ClusterEvent, DiskOptions, Disturbance, Lost, NetworkOptions, Observer, Token,
};

struct Members(u16);

impl Build for Members {
    type Server = Raft<SessionKv>;

    fn build(&mut self, node: NodeId, incarnation: u32, recovered: Recovered) -> Result<Self::Server, String> {
        let config = Config {
            seed: u64::from(node.0) << 32 | u64::from(incarnation),
            ..Config::new(node, (1..=self.0).map(NodeId))
        };
        Raft::recover(config, session_kv(SessionOptions::default()), recovered).map_err(|error| error.to_string())
    }
}

/// Records everything that it sees.
#[derive(Default)]
struct EventLog(Vec<String>);

impl Observer<Raft<SessionKv>> for EventLog {
    fn recovered(&mut self, now: Time, node: NodeId, server: &Raft<SessionKv>) {
        self.0.push(format!("{now:?} {node} up in term {}", server.term()));
    }

    fn stepped(&mut self, now: Time, node: NodeId, server: &Raft<SessionKv>) {
        self.0.push(format!("{now:?} {node} {}", server.applied_index()));
    }

    fn sent(&mut self, now: Time, number: u64, from: NodeId, to: NodeId, message: &Message) {
        self.0.push(format!("{now:?} #{number} {from} to {to} {message:?}"));
    }

    fn arrived(&mut self, now: Time, number: u64, to: NodeId) {
        self.0.push(format!("{now:?} #{number} at {to}"));
    }

    fn durable(&mut self, node: NodeId, id: WriteId, _write: &Write) {
        self.0.push(format!("{node} {id:?}"));
    }

    fn crashed(&mut self, now: Time, node: NodeId) {
        self.0.push(format!("{now:?} {node} down"));
    }
}

struct World {
    cluster: Cluster<Members, EventLog>,
    last_token: u64,
    ended: Vec<String>,
}

impl World {
    fn new(nodes: u16, seed: u64) -> Self {
        let network = NetworkOptions::default();
        let disk = DiskOptions::default();
        let mut cluster =
            Cluster::new(Members(nodes), EventLog::default(), nodes, network, disk, WalOptions::simulated(), seed);
        cluster.nodes().for_each(|node| cluster.start(node));
        Self { cluster, last_token: 0, ended: Vec::new() }
    }

    fn pass(&mut self, millis: u64) {
        let until = self.cluster.now().plus_micros(millis * 1000);
        while let Some(cluster_event) = self.cluster.next(until) {
            if let ClusterEvent::Ended { node, reason } = cluster_event {
                self.ended.push(format!("{node}: {reason}"));
            }
        }
    }

    fn leader(&self) -> NodeId {
        let leads = |node: &NodeId| self.cluster.server(*node).is_some_and(Raft::is_leader);
        self.cluster.nodes().filter(leads).max_by_key(|node| self.cluster.server(*node).map(Raft::term)).unwrap()
    }

    /// Sends a request, and waits for a response for at most a second.
    fn send(&mut self, node: NodeId, request: KvRequest) -> Option<Result<KvResponse, Lost>> {
        self.last_token += 1;
        let own_token = Token(self.last_token);
        self.cluster.send_request(node, own_token, request);
        let until = self.cluster.now().plus_micros(1_000_000);
        while let Some(cluster_event) = self.cluster.next(until) {
            match cluster_event {
                ClusterEvent::Response { token, result } if token == own_token => return Some(result),
                ClusterEvent::Response { .. } | ClusterEvent::Wake(_) | ClusterEvent::Noticed | ClusterEvent::Storm => {
                }
                ClusterEvent::Ended { node, reason } => self.ended.push(format!("{node}: {reason}")),
            }
        }
        None
    }

    fn write(&mut self, value: i64) -> Option<Result<KvResponse, Lost>> {
        let command = Command::Write { key: "k".into(), value: value.into() }.encode();
        let command: Bytes = session::Command::Once { command: &command }.encode();
        self.send(self.leader(), KvRequest::Command(command))
    }

    fn read(&mut self) -> Option<Result<KvResponse, Lost>> {
        self.send(self.leader(), KvRequest::Query(Query::Read { key: "k".into() }))
    }
}

fn holds(value: i64) -> Option<Result<KvResponse, Lost>> {
    let object = Some(Object::Register(value.into()));
    Some(Ok(KvResponse::Output(SessionOutput::Machine(KvOutput::Object(object)))))
}

fn event_log(seed: u64) -> Vec<String> {
    let mut world = World::new(3, seed);
    world.pass(2_000);
    world.write(1);
    let leader = world.leader();
    world.cluster.crash(leader, Crash::Power);
    world.pass(2_000);
    world.write(2);
    world.cluster.start(leader);
    world.pass(1_000);
    std::mem::take(&mut world.cluster.observer_mut().0)
}

#[test]
fn the_same_seed_gives_the_same_run() {
    let events = event_log(5);
    assert!(events.len() > 500, "{}", events.len());
    assert_eq!(events, event_log(5));
    assert_ne!(events, event_log(6));
}

#[test]
fn acknowledged_writes_survive_a_power_loss_of_all_nodes() {
    for seed in 0..20 {
        let mut world = World::new(3, seed);
        world.pass(2_000);
        assert!(matches!(world.write(7), Some(Ok(KvResponse::Output(_)))));
        world.cluster.nodes().for_each(|node| world.cluster.crash(node, Crash::Power));
        assert!(world.cluster.up().is_empty());
        world.cluster.nodes().for_each(|node| world.cluster.start(node));
        world.pass(3_000);
        assert_eq!(world.read(), holds(7), "seed {seed}");
    }
}

#[test]
fn a_partitioned_leader_serves_no_reads_and_is_replaced() {
    let mut world = World::new(3, 1);
    world.pass(2_000);
    let old = world.leader();
    let cut = Disturbance { cut: true, ..Disturbance::default() };
    for other in world.cluster.nodes().filter(|node| *node != old) {
        world.cluster.disturb(old, other, cut);
        world.cluster.disturb(other, old, cut);
    }
    let read = world.read();
    assert!(!matches!(read, Some(Ok(KvResponse::Output(_)))), "{read:?}");
    world.pass(1_000);
    assert_ne!(world.leader(), old);
    assert!(matches!(world.write(3), Some(Ok(KvResponse::Output(_)))));
}

#[test]
fn a_paused_node_continues_where_it_stopped() {
    let mut world = World::new(3, 2);
    world.pass(2_000);
    let old = world.leader();
    let term = world.cluster.server(old).map(Raft::term);
    world.cluster.pause(old);
    assert!(!world.cluster.is_up(old));
    world.pass(2_000);
    assert_eq!(world.cluster.server(old).map(Raft::term), term, "it noticed nothing");
    assert_ne!(world.leader(), old);
    world.cluster.resume(old);
    world.pass(1_000);
    assert_eq!(world.cluster.server(old).and_then(Raft::leader), Some(world.leader()));
}

#[test]
fn a_node_that_was_paused_while_down_runs_when_it_is_started() {
    let mut world = World::new(3, 6);
    world.pass(2_000);
    world.cluster.crash(NodeId(1), Crash::Process);
    world.cluster.pause(NodeId(1));
    world.cluster.start(NodeId(1));
    assert!(world.cluster.is_up(NodeId(1)));
}

#[test]
fn requests_to_a_dead_node_fail_like_those_of_a_socket() {
    let mut world = World::new(3, 3);
    world.pass(2_000);
    let node = world.leader();
    world.cluster.crash(node, Crash::Process);
    let query = || KvRequest::Query(Query::Read { key: "k".into() });
    assert_eq!(world.send(node, query()), Some(Err(Lost::Refused)));
    world.cluster.start(node);
    world.cluster.crash(node, Crash::Power);
    assert_eq!(world.send(node, query()), None, "a machine without power does not even refuse");
    world.cluster.start(node);
    world.pass(2_000);
    let leader = world.leader();
    world.cluster.send_request(leader, Token(999), query());
    world.pass(0);
    let until = world.cluster.now().plus_micros(400);
    assert_eq!(world.cluster.next(until), None);
    world.cluster.crash(leader, Crash::Process);
    let until = world.cluster.now().plus_micros(100_000);
    let events = std::iter::from_fn(|| world.cluster.next(until)).collect::<Vec<_>>();
    assert!(events.contains(&ClusterEvent::Response { token: Token(999), result: Err(Lost::Broken) }), "{events:?}");
}

/// A regression test: a run was reported as stuck because syncs that started on a slow disk stayed slow after the disk
/// had recovered.
#[test]
fn a_recovered_disk_soon_completes_slow_syncs() {
    let mut world = World::new(1, 5);
    world.pass(2_000);
    world.cluster.set_disk_faults(NodeId(1), DiskFaults::default(), 60_000_000);
    assert_eq!(world.write(1), None, "a sync takes a minute");
    world.cluster.set_disk_faults(NodeId(1), DiskFaults::default(), 0);
    world.pass(100);
    assert_eq!(world.read(), holds(1));
}

#[test]
fn a_node_whose_disk_fails_stops_with_the_reason() {
    let mut world = World::new(3, 4);
    world.pass(2_000);
    let leader = world.leader();
    let faults = DiskFaults { sync_error: true, ..DiskFaults::default() };
    world.cluster.set_disk_faults(leader, faults, 0);
    world.write(1);
    assert_eq!(world.ended.len(), 1);
    assert!(world.ended[0].starts_with(&format!("{leader}: ")), "{:?}", world.ended);
    let others: BTreeSet<NodeId> = world.cluster.nodes().filter(|node| *node != leader).collect();
    assert_eq!(world.cluster.up(), others);
}
