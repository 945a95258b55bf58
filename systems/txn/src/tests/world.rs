//! A simulated cluster with its clients.

use std::collections::BTreeMap;
use std::sync::Arc;

use rashomon_core::{Rng, Time};
use rashomon_history::{Call, OpenOperation, Operation, Outcome, ProcessId, Recording};

use super::workload::Workload;
use crate::invariants::TxnInvariants;
use crate::{Config, Request, Response, TxnApi, TxnClient, TxnClientOptions, TxnId, TxnNode, invariants};
use rashomon_core::NodeId;
use rashomon_server::Recovered;
use rashomon_server::api::{Api, HttpResponse, TransportError};
use rashomon_server::client_machine::{ClientMachine, Next};
use rashomon_server::wal::WalOptions;
use rashomon_simulation::world::{Build, Cluster, ClusterEvent, DiskOptions, Lost, NetworkOptions, Token};

/// The timeout of an operation.
const OPERATION_US: u64 = 600_000;

/// Builds the servers.
pub(super) struct Members(pub(super) Config);

impl Build for Members {
    type Server = TxnNode;

    fn build(&mut self, node: NodeId, incarnation: u32, recovered: Recovered) -> Result<TxnNode, String> {
        let seed = self.0.seed ^ (u64::from(node.0) << 40 | u64::from(incarnation) << 20);
        let config = Config { id: node, seed, ..self.0.clone() };
        TxnNode::recover(config, recovered).map_err(|error| error.to_string())
    }
}

struct Client {
    machine: TxnClient,
    process: u64,
    open: Option<OpenOperation>,
    until: Time,
    rng: Rng,
}

pub(super) struct World {
    pub(super) cluster: Cluster<Members, TxnInvariants>,
    pub(super) config: Config,
    pub(super) ended: Vec<String>,
    pub(super) recording: Recording,
    api: TxnApi,
    clients: Vec<Client>,
    workload: Workload,
    /// The client and the attempt that wait for each request.
    pending: BTreeMap<Token, (usize, u64)>,
    last_token: u64,
    last_wake: u64,
    wakes: BTreeMap<u64, usize>,
    /// No operation starts after this time.
    stop_at: Time,
    /// Responses to requests without a client.
    pub(super) responses: BTreeMap<Token, Result<Response, Lost>>,
}

impl World {
    pub(super) fn new(config: Config, workload: Workload, seed: u64) -> Self {
        let config = Config { seed, ..config };
        let nodes = (config.coordinators.len() + config.shards.len()) as u16;
        let network = NetworkOptions::default();
        let disk = DiskOptions::default();
        let invariants = TxnInvariants::default();
        let build = Members(config.clone());
        let mut cluster = Cluster::new(build, invariants, nodes, network, disk, WalOptions::simulated(), seed);
        cluster.nodes().for_each(|node| cluster.start(node));
        Self {
            cluster,
            config,
            ended: Vec::new(),
            recording: Recording::default(),
            api: TxnApi::default(),
            clients: Vec::new(),
            workload,
            pending: BTreeMap::new(),
            last_token: 0,
            last_wake: 0,
            wakes: BTreeMap::new(),
            stop_at: Time::ZERO,
            responses: BTreeMap::new(),
        }
    }

    /// Adds clients that run one operation after the other until `stop_at`.
    pub(super) fn add_clients(&mut self, count: u16, seed: u64, stop_at: Time) {
        self.stop_at = stop_at;
        let nodes: Vec<NodeId> = self.cluster.nodes().collect();
        for number in 0..count {
            let options = TxnClientOptions {
                assigned_node: nodes[usize::from(number) % nodes.len()],
                coordinators: self.config.coordinators.clone(),
                bank: self.config.bank,
                bug: self.config.bug,
            };
            let rng = Rng::stream(seed, &format!("client {number}"));
            let machine = TxnClient::new(options);
            self.clients.push(Client { machine, process: number.into(), open: None, until: Time::ZERO, rng });
            self.wake_client(self.clients.len() - 1, self.cluster.now().plus_micros(u64::from(number) * 500));
        }
    }

    /// Lets time pass.
    pub(super) fn pass_until(&mut self, until: Time) {
        while let Some(cluster_event) = self.cluster.next(until) {
            match cluster_event {
                ClusterEvent::Response { token, result } => self.on_response(token, result),
                ClusterEvent::Wake(number) => {
                    if let Some(client) = self.wakes.remove(&number) {
                        self.on_tick(client);
                    }
                }
                ClusterEvent::Ended { node, reason } => self.ended.push(format!("{node}: {reason}")),
                ClusterEvent::Noticed => {}
                ClusterEvent::Storm => self.ended.push("the servers keep each other busy".into()),
            }
        }
    }

    pub(super) fn pass(&mut self, millis: u64) {
        self.pass_until(self.cluster.now().plus_micros(millis * 1_000));
    }

    /// Sends a request without a client.
    pub(super) fn send(&mut self, node: NodeId, request: Request) -> Token {
        self.last_token += 1;
        let token = Token(self.last_token);
        self.cluster.send_request(node, token, request);
        token
    }

    fn wake_client(&mut self, client: usize, at: Time) {
        self.last_wake += 1;
        self.wakes.insert(self.last_wake, client);
        self.clients[client].until = at;
        self.cluster.wake(at, self.last_wake);
    }

    fn on_tick(&mut self, number: usize) {
        let now = self.cluster.now();
        if self.clients[number].until > now {
            return;
        }
        let client = &mut self.clients[number];
        if client.open.is_some() {
            if let Some(next) = client.machine.on_tick(now) {
                self.handle_next(number, next);
            }
        } else if now < self.stop_at {
            let call = self.workload.call(&mut client.rng);
            self.start(number, call);
        }
    }

    fn start(&mut self, number: usize, call: Call) {
        let now = self.cluster.now();
        let client = &mut self.clients[number];
        let next = client.machine.start(now, &call, now.plus_micros(OPERATION_US));
        let node: Arc<str> = client.machine.assigned_node().to_string().into();
        let process = ProcessId(client.process);
        client.open = Some(self.recording.invoke(now, process, &node, false, call));
        self.handle_next(number, next);
    }

    fn handle_next(&mut self, number: usize, next: Next) {
        match next {
            Next::Send { node, request, attempt, until } => {
                self.wake_client(number, until);
                match self.api.route(&request) {
                    Ok(request) => {
                        let token = self.send(node, request);
                        self.pending.insert(token, (number, attempt));
                    }
                    Err(response) => self.deliver(number, attempt, Ok(response)),
                }
            }
            Next::Wait { until } => self.wake_client(number, until),
            Next::Done { outcome, node } => self.done(number, outcome, node),
        }
    }

    fn done(&mut self, number: usize, outcome: Outcome, node: NodeId) {
        let now = self.cluster.now();
        let clients = self.clients.len() as u64;
        let client = &mut self.clients[number];
        if matches!(outcome, Outcome::Info(_)) {
            client.process += clients;
        }
        if let Some(open) = client.open.take() {
            self.recording.complete(now, open, &node.to_string().into(), outcome);
        }
        let pause_us = self.clients[number].rng.between(0, 8_000);
        self.wake_client(number, now.plus_micros(pause_us));
    }

    fn on_response(&mut self, token: Token, result: Result<Response, Lost>) {
        let Some((number, attempt)) = self.pending.remove(&token) else {
            self.responses.insert(token, result);
            return;
        };
        let result = match result {
            Ok(response) => Ok(self.api.respond(response)),
            Err(Lost::Refused) => Err(TransportError::NotSent("connection refused".into())),
            Err(Lost::Broken) => Err(TransportError::Broken("connection reset".into())),
        };
        self.deliver(number, attempt, result);
    }

    fn deliver(&mut self, number: usize, attempt: u64, result: Result<HttpResponse, TransportError>) {
        let now = self.cluster.now();
        if let Some(next) = self.clients[number].machine.on_response(now, attempt, result) {
            self.handle_next(number, next);
        }
    }

    pub(super) fn operations(&self) -> &[Operation] {
        self.recording.history().operations()
    }

    /// All violations, long after the last request and the last fault.
    pub(super) fn violations(&mut self) -> Vec<String> {
        let mut violations = std::mem::take(&mut self.ended);
        if let Some((at, violation)) = self.cluster.observer().violation() {
            violations.push(format!("at {} us: {violation}", at.as_micros()));
        }
        self.cluster.show(|_, running| {
            let undecided: Vec<(NodeId, TxnId)> = invariants::undecided(running);
            violations.extend(undecided.iter().map(|(node, txn)| format!("{node} never learned what became of {txn}")));
            let orphans = invariants::orphan_locks(running);
            violations.extend(orphans.iter().map(|(node, count)| format!("{node}: {count} transactions keep locks")));
        });
        violations
    }
}
