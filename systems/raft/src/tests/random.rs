//! Random runs: lost, duplicated and reordered messages, partitions, slow disks, crashes that lose unsynced data.
//! Invariants and responses are checked after every action. In every second run the members of the cluster change.

use std::collections::{BTreeMap, BTreeSet};

use rashomon_core::{NodeId, Rng};
use rashomon_server::testing::{RegisterOutput, write, written};
use rashomon_server::{Change, Configuration, Input, Output, Payload, Request, RequestId, Response};

use super::cluster::{Cluster, n, observed};
use crate::{Bug, Invariants};

/// A request without a response.
#[derive(Clone, Copy)]
struct PendingRequest {
    /// The value, if the request is a write.
    value: Option<u64>,
    /// The highest index that any client had seen when the request was sent.
    floor: u64,
}

/// What clients have seen, and what they must not see any more.
#[derive(Default)]
struct Oracle {
    /// The commands up to this index were checked.
    committed_index: u64,
    committed_values: BTreeSet<u64>,
    pending: BTreeMap<RequestId, PendingRequest>,
    rejected_values: BTreeSet<u64>,
    floor: u64,
    acknowledged: usize,
    reads: usize,
    changes: usize,
    /// The promotions that were checked: term and index.
    checked_promotions: BTreeSet<(u64, u64)>,
    promotions: usize,
    /// The commit index of each member after the last action.
    commits: BTreeMap<NodeId, u64>,
}

type Checked = Result<(), String>;

fn ensure(holds: bool, what: impl FnOnce() -> String) -> Checked {
    if holds { Ok(()) } else { Err(what()) }
}

impl Oracle {
    fn check(&mut self, cluster: &mut Cluster) -> Checked {
        for (id, response) in std::mem::take(&mut cluster.replies) {
            self.check_reply(id, &response)?;
        }
        self.check_promotions(cluster)?;
        let Some(invariants) = &cluster.invariants else { return Ok(()) };
        if let Some(violation) = invariants.violation() {
            return Err(format!("{}: {violation}", violation.name()));
        }
        while let Some(payload) = invariants.committed(self.committed_index + 1) {
            self.committed_index += 1;
            if let Payload::Command(command) = payload {
                let value = written(command);
                ensure(!self.rejected_values.contains(&value), || format!("{value} was refused, but committed"))?;
                self.committed_values.insert(value);
            }
        }
        Ok(())
    }

    fn check_reply(&mut self, id: RequestId, response: &Response<RegisterOutput>) -> Checked {
        let Some(PendingRequest { value, floor }) = self.pending.remove(&id) else {
            return Err(format!("{id:?} was answered twice, or never asked"));
        };
        match (response, value) {
            (Response::Output(output), Some(value)) => {
                ensure(output.value == value, || format!("the write of {value} was answered with {output:?}"))?;
                ensure(output.index > floor, || {
                    format!("{output:?} was written before what was already seen: {floor}")
                })?;
                self.acknowledged += 1;
                self.floor = self.floor.max(output.index);
            }
            (Response::Output(output), None) => {
                ensure(output.index >= floor, || format!("stale read: {output:?}, but {floor} was already seen"))?;
                self.reads += 1;
                self.floor = self.floor.max(output.index);
            }
            (Response::Rejected(rejection), Some(value)) => {
                ensure(!self.committed_values.contains(&value), || format!("{value} was applied, but {rejection:?}"))?;
                self.rejected_values.insert(value);
            }
            (Response::Changed, _) => self.changes += 1,
            (Response::Rejected(_) | Response::Transferred | Response::Unknown, _) => {}
        }
        Ok(())
    }
}

/// One random run.
struct Run {
    cluster: Cluster,
    rng: Rng,
    oracle: Oracle,
    /// Messages on these links are lost.
    cut: BTreeSet<(NodeId, NodeId)>,
    next_value: u64,
    /// Whether members are added and removed.
    changes: bool,
}

impl Run {
    fn new(seed: u64, nodes: u16, changes: bool, bug: Option<Bug>) -> Self {
        let mut rng = Rng::from_seed(seed);
        let lease_reads = rng.next_u64().is_multiple_of(3);
        let threshold_entries = 3 + rng.next_u64() % 30;
        let trailing_entries = rng.next_u64() % 10;
        let pre_vote = rng.below(4) > 0;
        let check_quorum = lease_reads || rng.below(4) > 0;
        // A removed member that does not know of its removal disturbs a cluster without both.
        let pre_vote = pre_vote || changes && !check_quorum;
        let snapshot_chunk_bytes = [20, 1_000][rng.below(2)];
        let follower_reads = seed % 4 < 2;
        let first_voters = if changes { 2 + rng.below(usize::from(nodes) - 1) } else { usize::from(nodes) };
        let cluster = observed(nodes, |config| {
            config.initial_voters.truncate(first_voters);
            config.seed += seed << 20;
            config.bug = bug;
            config.lease_reads = lease_reads;
            config.follower_reads = follower_reads;
            config.pre_vote = pre_vote;
            config.check_quorum = check_quorum;
            config.compaction.threshold_entries = threshold_entries;
            config.compaction.trailing_entries = trailing_entries;
            config.limits.append_entries = 4;
            config.limits.inflight_appends = 4;
            config.limits.snapshot_chunk_bytes = snapshot_chunk_bytes;
            config.limits.open_requests = 40;
        });
        Self { cluster, rng, oracle: Oracle::default(), cut: BTreeSet::new(), next_value: 1, changes }
    }

    fn below(&mut self, bound: usize) -> usize {
        usize::try_from(self.rng.next_u64() % bound as u64).unwrap()
    }

    fn any_node(&mut self) -> NodeId {
        n(u16::try_from(1 + self.below(self.cluster.hosts.len())).unwrap())
    }

    /// One random action: of the network, a disk, a client, or a fault.
    fn act(&mut self) {
        match self.below(1_000) {
            0..=649 => self.network_acts(),
            650..=749 => {
                let id = self.any_node();
                let writes = 1 + self.below(3);
                self.cluster.sync(id.0, writes);
            }
            750..=899 => self.send_request(),
            900..=909 => self.client_gives_up(),
            910..=919 if self.changes => self.request_change(),
            910..=979 => self.time_passes(),
            980..=985 => {
                let id = self.any_node();
                let syncs = self.below(3) > 0;
                self.cluster.host(id.0).syncs = syncs;
            }
            986..=991 => self.cut_or_heal(),
            992..=993 => self.request_transfer(),
            _ => self.crash_or_restart(),
        }
    }

    /// Delivers, duplicates or drops a message, sometimes several in one batch.
    fn network_acts(&mut self) {
        if self.cluster.network.is_empty() {
            return self.time_passes();
        }
        // Mostly in order, as on a real network.
        let reach = if self.below(4) == 0 { self.cluster.network.len() } else { self.cluster.network.len().min(4) };
        let index = self.below(reach);
        let envelope = self.cluster.network[index].clone();
        let roll = self.below(100);
        if roll >= 5 {
            self.cluster.network.remove(index);
        }
        if roll < 95 && !self.cut.contains(&(envelope.from, envelope.to)) {
            self.cluster.input(envelope.to.0, Input::Message { from: envelope.from, message: envelope.message });
            if self.below(4) > 0 {
                self.cluster.flush(envelope.to.0);
            }
        }
    }

    fn leaders(&self) -> Vec<NodeId> {
        self.cluster.ids().into_iter().filter(|id| self.cluster.is_leader(id.0)).collect()
    }

    fn random_node_preferring_leaders(&mut self) -> NodeId {
        let leaders = self.leaders();
        if leaders.is_empty() || self.below(8) == 0 { self.any_node() } else { leaders[self.below(leaders.len())] }
    }

    fn send_request(&mut self) {
        let node = self.random_node_preferring_leaders();
        if self.below(2) == 0 {
            let value = self.next_value;
            self.next_value += 1;
            self.send(node, Request::Command(write(value)), Some(value));
        } else {
            let anywhere = self.cluster.hosts[0].config.follower_reads;
            let node = if anywhere { self.any_node() } else { node };
            self.send(node, Request::Query(()), None);
        }
    }

    fn request_transfer(&mut self) {
        let to = self.any_node();
        for node in self.cluster.ids() {
            self.send(node, Request::TransferLeadership { to }, None);
        }
    }

    fn send(&mut self, node: NodeId, request: Request<()>, value: Option<u64>) {
        let id = self.cluster.request_id();
        self.oracle.pending.insert(id, PendingRequest { value, floor: self.oracle.floor });
        self.cluster.input(node.0, Input::Request { id, request });
        if self.below(4) > 0 {
            self.cluster.flush(node.0);
        }
    }

    fn client_gives_up(&mut self) {
        let Some(id) = self.oracle.pending.keys().next().copied() else { return };
        for node in self.cluster.ids() {
            self.cluster.input(node.0, Input::Abandon { id });
        }
    }

    fn time_passes(&mut self) {
        let micros = self.rng.next_u64() % 20_000;
        self.cluster.pass_and_tick(micros);
    }

    fn cut_or_heal(&mut self) {
        self.cut.clear();
        if self.below(3) == 0 {
            return;
        }
        let sides = self.cluster.ids().into_iter().map(|id| (id, self.below(2))).collect::<BTreeMap<_, _>>();
        let one_way = self.below(4) == 0;
        for (a, side_a) in &sides {
            for (b, side_b) in &sides {
                if side_a < side_b || (side_a > side_b && !one_way) {
                    self.cut.insert((*a, *b));
                }
            }
        }
    }

    fn crash_or_restart(&mut self) {
        let id = self.any_node();
        if self.cluster.host(id.0).server.is_none() {
            return self.cluster.restart(id.0);
        }
        let surviving = self.below(3);
        self.cluster.crash_after(id.0, surviving);
    }

    /// Six seconds without faults.
    fn calm(&mut self) -> Checked {
        let until = self.cluster.now.plus_micros(6_000_000);
        while self.cluster.now < until {
            self.cluster.stabilize();
            ensure(self.cluster.network.is_empty(), || "the members never stop talking".to_owned())?;
            self.oracle.check(&mut self.cluster)?;
            self.cluster.pass_and_tick(10_000);
        }
        self.cluster.stabilize();
        self.oracle.check(&mut self.cluster)
    }

    /// After the faults: one leader, an acknowledged write, and the same state on all members.
    fn check_liveness(&mut self) -> Checked {
        self.cut.clear();
        self.cluster.heal();
        self.check_availability_without_a_minority()?;
        self.calm()?;
        let leader = self.check_one_leader_responds(|| "after the faults".to_owned())?;
        let configuration = self.cluster.node(leader.0).configuration.clone();
        let members = self.cluster.hosts.iter().filter(|host| configuration.contains(host.config.id));
        let members = members.map(|host| (host.config.id, host.server.as_ref().unwrap())).collect::<Vec<_>>();
        let open = members.iter().map(|(_, raft)| raft.requests.len()).sum::<usize>();
        self.cluster.invariants.as_mut().unwrap().converged(members);
        self.oracle.check(&mut self.cluster)?;
        ensure(open == 0, || "a request is still open long after the faults".to_owned())
    }
}

/// Counts of a run, to check that it did something.
#[derive(Debug, Default)]
struct Activity {
    leaders: usize,
    acknowledged: usize,
    reads: usize,
    snapshots: usize,
    changes: usize,
    promotions: usize,
}

fn run(seed: u64, nodes: u16, changes: bool, bug: Option<Bug>) -> Result<Activity, String> {
    let mut run = Run::new(seed, nodes, changes, bug);
    for action in 0..2_500 {
        run.act();
        run.oracle.check(&mut run.cluster).map_err(|error| format!("seed {seed}, action {action}: {error}"))?;
    }
    run.check_liveness().map_err(|error| format!("seed {seed}, afterwards: {error}"))?;
    let snapshots = run.cluster.hosts.iter().filter(|host| host.disk.snapshot.is_some()).count();
    let Oracle { acknowledged, reads, changes, promotions, .. } = run.oracle;
    let leaders = run.cluster.invariants.as_ref().map_or(0, Invariants::leaders);
    Ok(Activity { leaders, acknowledged, reads, snapshots, changes, promotions })
}

/// `RAFT_SEEDS=20000` runs more seeds.
#[expect(clippy::disallowed_methods, reason = "the number of seeds is not part of a run")]
fn seeds() -> u64 {
    std::env::var("RAFT_SEEDS").ok().and_then(|seeds| seeds.parse().ok()).unwrap_or(300)
}

/// In every second run, members are added and removed among five nodes. Of the others, every third has five members,
/// and the rest three.
fn run_of(seed: u64, bug: Option<Bug>) -> Result<Activity, String> {
    let changes = seed % 2 == 1;
    run(seed, if changes || seed.is_multiple_of(3) { 5 } else { 3 }, changes, bug)
}

#[test]
fn random_faults_violate_no_invariant() {
    let mut total = Activity::default();
    for seed in 0..seeds() {
        let run = run_of(seed, None).unwrap();
        total.leaders += run.leaders;
        total.acknowledged += run.acknowledged;
        total.reads += run.reads;
        total.snapshots += run.snapshots;
        total.changes += run.changes;
        total.promotions += run.promotions;
    }
    eprintln!("{total:?}");
    assert!(total.leaders > 1_000 && total.acknowledged > 10_000 && total.reads > 10_000 && total.snapshots > 500);
    assert!(total.changes > 200 && total.promotions > 20);
}

/// Planted bugs that these runs find. The others need sessions, disks that lose data or real time, which the simulation
/// has, or they are too rare: RM-01 shows in one of 100,000 runs and RM-05 in one of 5,000. The membership tests show
/// these two with a special run for each.
const FOUND_HERE: &[Bug] = &[
    Bug::VoteOnlyInMemory,
    Bug::ForgetVoteAsFollower,
    Bug::CountDuplicateVotes,
    Bug::VoteForAnyLog,
    Bug::VoteForLongerLog,
    Bug::CompareLogsByNodeId,
    Bug::HalfIsMajority,
    Bug::IgnoreTermInResponse,
    Bug::AdoptEarlierTerm,
    Bug::AppendWithoutLogCheck,
    Bug::TruncateOnEveryAppend,
    Bug::AppendOldEntriesAtEnd,
    Bug::TruncateOnOldAppend,
    Bug::AcknowledgeWholeLog,
    Bug::AppendAfterSteppingDown,
    Bug::CommitWithoutMajority,
    Bug::RespondByIndexOnly,
    Bug::CommitUnverifiedEntries,
    Bug::CommitIndexGoesBack,
    Bug::NoNoop,
    Bug::CountLeaderBeforeSync,
    Bug::CountLearners,
    Bug::OverlappingChanges,
    Bug::PromoteOnRemoval,
    Bug::ConfigureWhenApplied,
    Bug::RecoverOldConfiguration,
    Bug::PromoteLaggingLearner,
    Bug::LearnerNeverVotes,
    Bug::NonVoterCampaigns,
    Bug::RejoinWithEmptyDisk,
    Bug::RemovedLeaderCountsItself,
    Bug::ReadWithoutConfirmation,
    Bug::ReadAtFollower,
    Bug::ReadBeforeFirstCommit,
    Bug::ReadBeforeApply,
    Bug::ReadDuringReplay,
    Bug::FollowerReadBeforeApply,
    Bug::InstallStaleSnapshot,
    Bug::InstallWithoutState,
    Bug::KeepLogAfterSnapshot,
    Bug::SnapshotIndexOffByOne,
    Bug::SnapshotFirstConfiguration,
    Bug::JoinChunksAsReceived,
    Bug::SnapshotWhileApplying,
    Bug::RejectWhenSteppingDown,
    Bug::PreVoteIgnoresTerm,
    Bug::IgnoreStaleLeader,
    Bug::FixedElectionTimeout,
    Bug::ResetTimerOnAnyMessage,
];

#[test]
fn planted_bugs_break_a_random_run() {
    for &bug in FOUND_HERE {
        let found = (0..2 * seeds()).find_map(|seed| run_of(seed, Some(bug)).err());
        eprintln!("{bug}: {}", found.as_deref().unwrap_or("not found"));
        assert!(found.is_some(), "{bug} was not found");
    }
}

#[test]
fn the_same_seed_gives_the_same_run() {
    let trace = |seed| {
        let mut run = Run::new(seed, 5, true, None);
        run.cluster.trace = Some(Vec::new());
        (0..1_000).for_each(|_| run.act());
        run.cluster.trace.unwrap()
    };
    assert!(trace(7).iter().any(|(_, output)| matches!(output, Output::ReplyNow { .. })));
    assert_eq!(trace(7), trace(7));
    assert_ne!(trace(7), trace(8));
}

/// Membership changes in random runs, and their invariants.
impl Run {
    /// Mostly useful changes; sometimes two at once, or invalid ones.
    fn request_change(&mut self) {
        for _ in 0..1 + self.below(5) / 4 {
            let node = self.random_node_preferring_leaders();
            let Some(raft) = &self.cluster.host(node.0).server else { continue };
            let configuration = raft.configuration.clone();
            let learner = configuration.learners().first().copied();
            let any = self.any_node();
            let change = match learner {
                Some(learner) if self.below(4) > 0 => Change::Promote(learner),
                Some(_) | None if !configuration.contains(any) => Change::AddLearner(any),
                Some(_) | None => Change::Remove(any),
            };
            self.send(node, Request::ChangeMembership(change), None);
        }
    }

    /// Some members fail for good, but in no configuration that may still count are they a majority. The others must
    /// continue to work.
    fn check_availability_without_a_minority(&mut self) -> Checked {
        let needed = self.oracle.configurations_that_count(&self.cluster);
        let spared = self.cluster.ids().into_iter().filter(|_| self.below(2) == 0).collect::<BTreeSet<_>>();
        let has_majority = |configuration: &Configuration| {
            let voters = configuration.voters();
            let up = voters.iter().filter(|voter| !spared.contains(voter)).count();
            up > voters.len() / 2
        };
        if spared.is_empty() || !needed.iter().all(has_majority) {
            return Ok(());
        }
        for id in &spared {
            self.cluster.crash(id.0);
        }
        self.calm()?;
        self.check_one_leader_responds(|| format!("without {spared:?}"))?;
        for id in &spared {
            self.cluster.restart(id.0);
        }
        Ok(())
    }

    /// There is one leader, and it acknowledges a write.
    fn check_one_leader_responds(&mut self, when: impl Fn() -> String) -> Result<NodeId, String> {
        let [leader] = self.leaders()[..] else {
            return Err(format!("there is not one leader {}", when()));
        };
        let before = self.oracle.acknowledged;
        let value = u64::MAX - self.next_value;
        self.next_value += 1;
        self.send(leader, Request::Command(write(value)), Some(value));
        self.calm()?;
        let acknowledged = self.oracle.acknowledged == before + 1;
        ensure(acknowledged, || format!("a write is not acknowledged {}", when()))?;
        Ok(leader)
    }
}

impl Oracle {
    /// The last configuration that is known to be committed, and those that may be committed after it.
    fn configurations_that_count(&self, cluster: &Cluster) -> Vec<Configuration> {
        let payload = |index| cluster.invariants.as_ref().and_then(|invariants| invariants.committed(index));
        let committed = (1..=self.committed_index).rev().find_map(|index| match payload(index)? {
            Payload::Configuration(configuration) => Some((index, configuration.clone())),
            Payload::Noop | Payload::Command(_) => None,
        });
        let first = || (0, cluster.hosts[0].config.initial_configuration());
        let (committed_at, committed) = committed.unwrap_or_else(first);
        let logs = cluster.hosts.iter().filter_map(|host| host.server.as_ref()).map(|raft| raft.log.configuration());
        let open = logs.filter(|(since, _)| *since > committed_at).map(|(_, configuration)| configuration.clone());
        open.chain([committed]).collect()
    }

    /// A learner that becomes a voter must hold almost everything that was committed before (thesis 4.2.1).
    fn check_promotions(&mut self, cluster: &Cluster) -> Checked {
        let rafts = cluster.hosts.iter().filter_map(|host| host.server.as_ref()).collect::<Vec<_>>();
        let last_indices = rafts.iter().map(|raft| (raft.config.id, raft.log.last_index())).collect::<BTreeMap<_, _>>();
        for raft in rafts.iter().filter(|raft| raft.is_leader()) {
            let (since, configuration) = raft.log.configuration();
            if raft.log.term_at(since) != Some(raft.term()) || !self.checked_promotions.insert((raft.term(), since)) {
                continue;
            }
            let before = raft.log.configuration_at(since - 1).1;
            let commit = self.commits.get(&raft.config.id).copied().unwrap_or_default();
            for new in configuration.voters().iter().filter(|voter| before.is_learner(**voter)) {
                let Some(last_index) = last_indices.get(new) else { continue };
                ensure(last_index + raft.config.limits.append_entries as u64 >= commit, || {
                    format!("{new}, whose log ends at {last_index}, votes, and {commit} is committed")
                })?;
                self.promotions += 1;
            }
        }
        self.commits = rafts.iter().map(|raft| (raft.config.id, raft.commit_index)).collect();
        Ok(())
    }
}
