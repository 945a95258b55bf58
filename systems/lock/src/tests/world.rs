//! A simulated cluster with its clients, and faults if requested.

use std::collections::BTreeMap;

use rashomon_core::Rng;
use rashomon_history::{Call, Key, Outcome, Returned};

use super::oracle::Oracle;
use super::test_client::{LOCKS, TestClient};
use crate::{Bug, LockApi, LockClientOptions, LockInvariants, LockOptions, LockRequest, LockServers};
use rashomon_core::{NodeId, Time};
use rashomon_raft::Config;
use rashomon_server::Compaction;
use rashomon_server::api::{Api, HttpResponse, TransportError};
use rashomon_server::client_machine::{ClientMachine, Next};
use rashomon_server::disk::Crash;
use rashomon_server::wal::WalOptions;
use rashomon_simulation::world::{Cluster, ClusterEvent, DiskOptions, Disturbance, Lost, NetworkOptions, Token};

/// The number of members. The resource is the node after them.
pub(super) const MEMBERS: u16 = 3;
const RESOURCE: NodeId = NodeId(MEMBERS + 1);
const TIMEOUT_US: u64 = 800_000;
const WAKE_FAULTS: u64 = u64::MAX;

/// The settings of a run.
#[derive(Clone, Copy, Debug)]
pub(super) struct Setting {
    pub(super) seed: u64,
    pub(super) faults: bool,
    pub(super) ttl_ms: u64,
    pub(super) fencing: bool,
    pub(super) careful: bool,
    /// Whether the resource is killed and paused, too. Without fencing, a delayed write does harm.
    pub(super) resource_fails: bool,
    /// The permits of each lock.
    pub(super) permits: u32,
    pub(super) bug: Option<Bug>,
    pub(super) lasts_us: u64,
}

impl Setting {
    pub(super) fn calm(seed: u64) -> Self {
        Self {
            seed,
            faults: false,
            ttl_ms: 1_000,
            fencing: true,
            careful: true,
            resource_fails: true,
            permits: 1,
            bug: None,
            lasts_us: 5_000_000,
        }
    }
}

pub(super) struct World {
    setting: Setting,
    cluster: Cluster<LockServers, LockInvariants>,
    api: LockApi,
    pub(super) clients: Vec<TestClient>,
    pub(super) oracle: Oracle,
    rng: Rng,
    /// Whether clients start new operations.
    is_open: bool,
    pub(super) broken: Option<String>,
    /// Responses to paused clients.
    kept: BTreeMap<Token, Result<HttpResponse, TransportError>>,
    tokens: u64,
}

impl World {
    pub(super) fn new(setting: Setting, clients: u64) -> Self {
        let Setting { seed, ttl_ms, fencing, careful, permits, bug, .. } = setting;
        let mut rng = Rng::stream(seed, "fate");
        let options = LockOptions { ttl_ms, bug, ..LockOptions::default() };
        let config = Config {
            compaction: Compaction { threshold_entries: rng.between(20, 400), ..Compaction::default() },
            seed,
            ..Config::new(NodeId(1), (1..=MEMBERS).map(NodeId))
        };
        let servers = LockServers { config, options, resource: Some(RESOURCE), fencing, checkpoint_records: 1_000 };
        let network = NetworkOptions {
            loss_ppm: if setting.faults { rng.below(20_000) as u32 } else { 0 },
            duplicate_ppm: if setting.faults { rng.below(20_000) as u32 } else { 0 },
            in_order: rng.chance(50),
            ..NetworkOptions::default()
        };
        let invariants = LockInvariants::new(MEMBERS, options);
        let disk = DiskOptions::default();
        let wal = WalOptions::simulated();
        let mut cluster = Cluster::new(servers, invariants, RESOURCE.0, network, disk, wal, seed);
        cluster.nodes().for_each(|node| cluster.start(node));
        let client = |number: u64| LockClientOptions {
            assigned_node: NodeId((number % u64::from(MEMBERS)) as u16 + 1),
            members: MEMBERS,
            resource: RESOURCE,
            ttl_ms,
            permits,
            tries: number % 4 == 3,
            careful,
            fencing,
            bug,
        };
        Self {
            setting,
            cluster,
            api: LockApi::default(),
            clients: (0..clients).map(|number| TestClient::new(number, client(number), seed)).collect(),
            oracle: Oracle::new(ttl_ms * 1000, permits),
            rng,
            is_open: true,
            broken: None,
            kept: BTreeMap::new(),
            tokens: 0,
        }
    }

    /// The whole run. Returns the first violation.
    pub(super) fn run(&mut self) -> Option<String> {
        for number in 0..self.clients.len() {
            self.set_alarm(number);
        }
        if self.setting.faults {
            self.cluster.wake(Time::from_micros(1_000_000), WAKE_FAULTS);
        }
        self.pass(Time::from_micros(self.setting.lasts_us));
        self.is_open = false;
        self.heal();
        // Paused clients continue, and all sessions end.
        let end = self.cluster.now().plus_micros(7_000_000);
        self.pass(end);
        self.settle();
        self.broken.clone()
    }

    fn note(&mut self, found: Result<(), String>) {
        if let Err(found) = found {
            self.broken.get_or_insert(found);
        }
    }

    fn pass(&mut self, until: Time) {
        while let Some(cluster_event) = self.cluster.next(until) {
            match cluster_event {
                ClusterEvent::Wake(WAKE_FAULTS) if self.is_open => self.change_faults(),
                ClusterEvent::Wake(WAKE_FAULTS) | ClusterEvent::Ended { .. } => {}
                ClusterEvent::Wake(number) => self.alarm(usize::try_from(number).unwrap()),
                ClusterEvent::Response { token, result } => self.on_response(token, result),
                ClusterEvent::Noticed => {}
                ClusterEvent::Storm => self.note(Err("the servers keep each other busy".into())),
            }
            if self.broken.is_none()
                && let Some((name, text)) = self.cluster.observer().violation()
            {
                self.broken = Some(format!("{name}: {text}"));
            }
            if self.broken.is_some() {
                return;
            }
        }
    }

    fn set_alarm(&mut self, number: usize) {
        let test_client = &self.clients[number];
        self.cluster.wake(test_client.due.max(test_client.paused_until), number as u64);
    }

    /// A timer of a client has expired, or its next call is due.
    fn alarm(&mut self, number: usize) {
        let now = self.cluster.now();
        let test_client = &mut self.clients[number];
        if now < test_client.paused_until || now < test_client.due {
            return self.set_alarm(number);
        }
        if let Some((_, token, attempt)) = test_client.pending
            && let Some(result) = self.kept.remove(&token)
        {
            test_client.pending = None;
            if let Some(next) = test_client.machine.on_response(now, attempt, result) {
                self.follow(number, next);
            }
            return;
        }
        let next = if test_client.in_progress.is_some() {
            test_client.machine.on_tick(now)
        } else if self.is_open {
            let call = test_client.next_call();
            self.oracle.begins(now, &call);
            let next = test_client.machine.start(now, &call, now.plus_micros(TIMEOUT_US));
            test_client.in_progress = Some((call, now));
            Some(next)
        } else {
            None
        };
        if let Some(next) = next {
            self.follow(number, next);
        }
    }

    fn on_response(&mut self, token: Token, result: Result<crate::LockResponse, Lost>) {
        let now = self.cluster.now();
        let result = match result {
            Ok(response) => Ok(self.api.respond(response)),
            Err(Lost::Refused) => Err(TransportError::NotSent("connection refused".into())),
            Err(Lost::Broken) => Err(TransportError::Broken("connection reset".into())),
        };
        let waits = |test_client: &TestClient| test_client.pending.is_some_and(|(_, pending, _)| pending == token);
        let Some(number) = self.clients.iter().position(waits) else { return };
        let test_client = &mut self.clients[number];
        if now < test_client.paused_until {
            self.kept.insert(token, result);
            test_client.due = test_client.paused_until;
            return self.set_alarm(number);
        }
        let Some((_, _, attempt)) = test_client.pending.take() else { return };
        if let Some(next) = test_client.machine.on_response(now, attempt, result) {
            self.follow(number, next);
        }
    }

    fn follow(&mut self, number: usize, next: Next) {
        let now = self.cluster.now();
        let test_client = &mut self.clients[number];
        if let Some((node, token, _)) = test_client.pending.take() {
            self.cluster.abandon(node, token);
        }
        match next {
            Next::Send { node, request, attempt, until } => {
                let request: LockRequest = self.api.route(&request).unwrap_or_else(|error| panic!("{error:?}"));
                self.tokens += 1;
                let token = Token(self.tokens);
                test_client.pending = Some((node, token, attempt));
                test_client.due = until;
                self.cluster.send_request(node, token, request);
            }
            Next::Wait { until } => test_client.due = until,
            Next::Done { outcome, .. } => {
                let Some((call, pending)) = test_client.in_progress.take() else { return };
                test_client.heard(now, &call, &outcome);
                let found = self.oracle.ends(pending, now, &call, &outcome);
                self.note(found);
            }
        }
        self.set_alarm(number);
    }

    /// Starts or ends a fault.
    fn change_faults(&mut self) {
        let now = self.cluster.now();
        let ttl_us = self.setting.ttl_ms * 1000;
        let fail = if self.setting.resource_fails { RESOURCE.0 } else { MEMBERS };
        let node = NodeId(1 + self.rng.below(usize::from(fail)) as u16);
        let member = NodeId(1 + self.rng.below(usize::from(MEMBERS)) as u16);
        match self.rng.below(10) {
            0..=2 => {
                let test_client = self.rng.below(self.clients.len());
                self.clients[test_client].paused_until = now.plus_micros(self.rng.between(ttl_us / 2, 3 * ttl_us));
            }
            3 => self.cluster.crash(node, if self.rng.chance(50) { Crash::Process } else { Crash::Power }),
            4 => self.cluster.pause(node),
            5 => self.cut_off(member),
            6 => self.cluster.set_clock_rate(member, self.rng.between(0, 200_000) as i32 - 100_000),
            7 if self.rng.chance(30) => self.cluster.jump_clock(member, self.rng.between(0, 2 * ttl_us)),
            8 => {
                let request = LockRequest::TransferLeadership { to: member };
                self.tokens += 1;
                let token = Token(self.tokens);
                self.cluster.nodes().for_each(|node| self.cluster.send_request(node, token, request.clone()));
            }
            _ => self.heal(),
        }
        let at = now.plus_micros(self.rng.between(50_000, 600_000));
        self.cluster.wake(at, WAKE_FAULTS);
    }

    fn cut_off(&mut self, member: NodeId) {
        let cut = Disturbance { cut: true, ..Disturbance::default() };
        for other in self.cluster.nodes().filter(|other| *other != member) {
            self.cluster.disturb(member, other, cut);
            self.cluster.disturb(other, member, cut);
        }
    }

    fn heal(&mut self) {
        for node in self.cluster.nodes() {
            self.cluster.start(node);
            self.cluster.resume(node);
            for other in self.cluster.nodes() {
                self.cluster.disturb(node, other, Disturbance::default());
            }
        }
    }

    /// After the run: replicas agree, locks were exclusive, and acknowledged elements are there.
    fn settle(&mut self) {
        if self.broken.is_some() {
            return;
        }
        self.cluster
            .show(|observer, running| observer.converged(running.iter().map(|(node, server)| (*node, *server))));
        if let Some((name, text)) = self.cluster.observer().violation() {
            return self.note(Err(format!("{name}: {text}")));
        }
        let found = self.oracle.check_exclusion();
        self.note(found);
        for lock in 1..=LOCKS {
            let key = Key::from(format!("s{lock}"));
            let found = match self.read(&key) {
                Some(Outcome::Ok(Returned::List(elements))) => self.oracle.check_set(&key, &elements),
                other => Err(format!("the final read of {key}: {other:?}")),
            };
            self.note(found);
        }
    }

    fn read(&mut self, key: &Key) -> Option<Outcome> {
        let now = self.cluster.now();
        let next = self.clients[0].machine.start(now, &Call::Read { key: key.clone() }, now.plus_micros(TIMEOUT_US));
        let Next::Send { node, request, attempt, .. } = next else { return None };
        let request = self.api.route(&request).ok()?;
        let pending = Token(u64::MAX);
        self.cluster.send_request(node, pending, request);
        while let Some(cluster_event) = self.cluster.next(now.plus_micros(TIMEOUT_US)) {
            if let ClusterEvent::Response { token, result: Ok(response) } = cluster_event
                && token == pending
            {
                let response = self.api.respond(response);
                let next = self.clients[0].machine.on_response(self.cluster.now(), attempt, Ok(response));
                return match next {
                    Some(Next::Done { outcome, .. }) => Some(outcome),
                    _ => None,
                };
            }
        }
        None
    }
}
