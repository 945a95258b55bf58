//! Random runs: lost, duplicated and reordered messages, partitions, slow disks, crashes that lose unsynced data, and changes
//! of the members. The invariants and all responses are checked after every action.

use std::collections::{BTreeMap, BTreeSet};

use rashomon_core::Rng;
use rashomon_server::testing::RegisterOutput;
use rashomon_server::{Change, Input, Member, RequestId};

use super::cluster::{Cluster, Request, Response, n, write};
use crate::Bug;

/// One random run.
struct Run {
    cluster: Cluster,
    rng: Rng,
    /// Messages on these links are lost.
    cut: BTreeSet<(u16, u16)>,
    /// For each request the value that it writes, and the last slot that any client had seen when it was sent.
    pending: BTreeMap<RequestId, (Option<u64>, u64)>,
    floor: u64,
    completed: usize,
    next_value: u64,
    changes: bool,
    fast: bool,
}

type Checked = Result<(), String>;

impl Run {
    fn new(seed: u64, bug: Option<Bug>) -> Self {
        let mut rng = Rng::stream(seed, "paxos");
        let nodes = rng.pick(&[3, 3, 5]);
        let threshold = rng.between(3, 30);
        let trailing = rng.between(0, 10);
        let chunk = rng.pick(&[20, 1_000]);
        let changes = rng.chance(50);
        let fast = bug.map_or(seed.is_multiple_of(2), Bug::needs_fast_paxos);
        let first_voters = if changes { 2 + rng.below(nodes - 1) } else { nodes };
        let cluster = Cluster::new(u16::try_from(nodes).unwrap(), |config| {
            config.initial_voters.truncate(first_voters);
            config.seed += seed << 20;
            config.bug = bug;
            config.fast = fast;
            config.compaction.threshold_entries = threshold;
            config.compaction.trailing_entries = trailing;
            config.limits.append_entries = 4;
            config.limits.snapshot_chunk_bytes = chunk;
            config.limits.open_requests = 40;
        });
        let cut = BTreeSet::new();
        let pending = BTreeMap::new();
        Self { cluster, rng, cut, pending, floor: 0, completed: 0, next_value: 1, changes, fast }
    }

    fn any_node(&mut self) -> u16 {
        u16::try_from(1 + self.rng.below(self.cluster.hosts.len())).unwrap()
    }

    fn act(&mut self) {
        match self.rng.below(1_000) {
            // Fast Paxos needs more messages.
            0..=649 => (0..if self.fast { 4 } else { 1 }).for_each(|_| self.network_acts()),
            650..=749 => {
                let id = self.any_node();
                let writes = 1 + self.rng.below(3);
                self.cluster.sync(id, writes);
            }
            750..=899 => self.send_request(),
            900..=909 if self.changes => self.request_change(),
            900..=979 => {
                let micros = self.rng.between(0, 20_000);
                self.cluster.pass_and_tick(micros);
            }
            980..=985 => {
                let id = self.any_node();
                let syncs = self.rng.below(3) > 0;
                self.cluster.host(id).syncs = syncs;
            }
            986..=991 => self.cut_or_heal(),
            992..=993 => {
                let from = self.any_node();
                let to = self.any_node();
                self.send(from, Request::TransferLeadership { to: n(to) }, None);
            }
            _ => {
                let id = self.any_node();
                match self.cluster.host(id).server {
                    Some(_) if self.rng.chance(50) => self.cluster.crash(id),
                    Some(_) => self.cluster.crash_after(id, usize::MAX),
                    None => self.cluster.restart(id),
                }
            }
        }
    }

    /// Delivers, duplicates or drops a message, sometimes several in one batch.
    fn network_acts(&mut self) {
        if self.cluster.network.is_empty() {
            return self.cluster.pass_and_tick(5_000);
        }
        let reach = if self.rng.chance(25) { self.cluster.network.len() } else { self.cluster.network.len().min(4) };
        let index = self.rng.below(reach);
        let envelope = self.cluster.network[index].clone();
        let roll = self.rng.below(100);
        if roll >= 5 {
            self.cluster.network.remove(index);
        }
        if roll < 95 && !self.cut.contains(&(envelope.from.0, envelope.to.0)) {
            self.cluster.input(envelope.to.0, Input::Message { from: envelope.from, message: envelope.message });
            if self.rng.chance(75) {
                self.cluster.flush(envelope.to.0);
            }
        }
    }

    fn send_request(&mut self) {
        let leaders = (1..).take(self.cluster.hosts.len()).filter(|id| self.cluster.is_leader(*id)).collect::<Vec<_>>();
        let node = if leaders.is_empty() { self.any_node() } else { self.rng.pick(&leaders) };
        if self.rng.chance(50) {
            return self.send(node, Request::Query(()), None);
        }
        let node = if self.fast { self.any_node() } else { node };
        self.next_value += 1;
        self.send(node, Request::Command(write(self.next_value)), Some(self.next_value));
    }

    fn request_change(&mut self) {
        let node = self.any_node();
        let any = n(self.any_node());
        let Some(paxos) = &self.cluster.host(node).server else { return };
        let change = match paxos.configuration() {
            members if members.is_learner(any) => Change::Promote(any),
            members if members.contains(any) => Change::Remove(any),
            _ => Change::AddLearner(any),
        };
        self.send(node, Request::ChangeMembership(change), None);
    }

    fn send(&mut self, node: u16, request: Request, value: Option<u64>) {
        let id = self.cluster.request_id();
        self.pending.insert(id, (value, self.floor));
        self.cluster.step(node, Input::Request { id, request });
    }

    fn cut_or_heal(&mut self) {
        self.cut.clear();
        let nodes = u16::try_from(self.cluster.hosts.len()).unwrap();
        let inside = self.rng.below(1 << nodes);
        let one_way = self.rng.chance(25);
        let side = |id: u16| inside >> (id - 1) & 1;
        let links = (1..=nodes).flat_map(|from| (1..=nodes).map(move |to| (from, to)));
        self.cut.extend(links.filter(|(from, to)| side(*from) < side(*to) || side(*from) > side(*to) && !one_way));
    }

    /// Responses must respect real time: no client reads or writes before what was already seen.
    fn check(&mut self) -> Checked {
        if let Some(violation) = self.cluster.invariants.violation() {
            return Err(format!("{}: {violation}", violation.name()));
        }
        for (id, response) in std::mem::take(&mut self.cluster.replies) {
            let (value, floor) = self.pending.remove(&id).ok_or("a request was answered twice")?;
            let Response::Output(RegisterOutput { value: read, index: slot }) = response else { continue };
            if slot < floor || value.is_some_and(|value| read != value || slot == floor) {
                return Err(format!("{value:?} was answered with {read} of slot {slot}, after slot {floor} was seen"));
            }
            self.floor = self.floor.max(slot);
            self.completed += 1;
        }
        Ok(())
    }

    /// After the faults the members follow one leader, answer, and have the same state.
    fn check_liveness(&mut self) -> Checked {
        self.cut.clear();
        self.cluster.heal();
        for round in 0..1_000 {
            self.cluster.stabilize();
            if !self.cluster.network.is_empty() {
                return Err("the members never stop talking".into());
            }
            if round == 600 {
                self.completed = 0;
                (0..10).for_each(|_| self.send_request());
            }
            self.cluster.pass_and_tick(10_000);
            self.check()?;
        }
        if self.completed == 0 {
            return Err("no request succeeds".into());
        }
        let leader = self.cluster.hosts.iter().filter_map(|host| host.server.as_ref()).find(|paxos| paxos.is_leader());
        let members = leader.ok_or("there is no leader")?.configuration().clone();
        let hosts = self.cluster.hosts.iter().filter(|host| members.contains(host.config.id));
        let members = hosts.filter_map(|host| Some((host.config.id, host.server.as_ref()?)));
        self.cluster.invariants.converged(members);
        self.check()
    }
}

fn run(seed: u64, bug: Option<Bug>) -> Result<usize, String> {
    let mut run = Run::new(seed, bug);
    for action in 0..2_500 {
        run.act();
        run.check().map_err(|error| format!("seed {seed}, action {action}: {error}"))?;
    }
    let completed = run.completed;
    run.check_liveness().map_err(|error| format!("seed {seed}, afterwards: {error}"))?;
    Ok(completed)
}

/// `PAXOS_SEEDS=20000` runs more seeds, and `PAXOS_FIRST=817` begins with another one.
fn seeds() -> u64 {
    number("PAXOS_SEEDS").unwrap_or(300)
}

fn number(variable: &str) -> Option<u64> {
    std::env::var(variable).ok()?.parse().ok()
}

#[test]
fn random_faults_violate_no_invariant() {
    let first = number("PAXOS_FIRST").unwrap_or(0);
    let completed: usize = (first..first + seeds()).map(|seed| run(seed, None).unwrap()).sum();
    assert!(completed as u64 > 50 * seeds(), "only {completed} requests were answered");
}

/// The simulation finds these, but they are too rare here.
const RARE_HERE: [Bug; 2] = [Bug::AcceptWithoutPromising, Bug::CountStalePromises];

#[test]
fn planted_bugs_break_a_random_run() {
    for bug in Bug::ALL.into_iter().filter(|bug| !RARE_HERE.contains(bug)) {
        let found = (0..10 * seeds()).find_map(|seed| run(seed, Some(bug)).err());
        eprintln!("{bug}: {}", found.as_deref().unwrap_or("not found"));
        assert!(found.is_some(), "{bug} was not found");
    }
}
