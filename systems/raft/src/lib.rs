//! Raft, as a state machine without I/O.
//!
//! [`Raft`] replicates a [`StateMachine`] over the members of a cluster and implements [`Server`], whose contract says
//! what its driver must do. It follows the paper (Ongaro and Ousterhout, *In Search of an Understandable Consensus
//! Algorithm*, extended version, 2014) and Ongaro's thesis (*Consensus: Bridging Theory and Practice*, 2014). Comments
//! in the code cite the sections.
//!
//! The only voter of a cluster elects itself. Here every write is durable at once:
//!
//! ```
//! use rashomon_core::{NodeId, Time};
//! use rashomon_raft::{Config, Raft};
//! use rashomon_server::testing::Register;
//! use rashomon_server::{Input, Output, Recovered, Server};
//!
//! let mut member = Raft::recover(Config::new(NodeId(1), [NodeId(1)]), Register::default(), Recovered::default())?;
//! for second in 0..5 {
//!     let (now, mut inputs) = (Time::from_micros(second * 1_000_000), vec![Input::Tick]);
//!     while let Some(input) = inputs.pop() {
//!         let mut outputs = Vec::new();
//!         member.step(now, input, &mut outputs);
//!         member.flush(now, &mut outputs);
//!         for output in outputs {
//!             if let Output::Persist { id, .. } = output {
//!                 inputs.insert(0, Input::Persisted(id));
//!             }
//!         }
//!     }
//! }
//! assert_eq!(member.status().role, "leader");
//! # Ok::<(), rashomon_server::RecoverError>(())
//! ```
//!
//! # The path of a command
//!
//! [`Server::step`] processes an input and changes the state in memory; [`Server::flush`] acts on a whole batch. The
//! leader appends a new command to its log in `step`. `flush` sends all new entries to the followers, in as few
//! messages as the limits allow, and writes them to the leader's own disk at the same time (thesis 10.2.1). A follower
//! appends the entries, writes them, and responds when they are durable. Once an entry is durable on a majority it is
//! committed, applied and answered, again in `flush`.
//!
//! # What waits for the disk
//!
//! Term and vote are durable before any message of that term is sent. Entries are durable before an append is
//! acknowledged, and before the leader counts itself. An installed snapshot is durable before its last chunk is
//! acknowledged. One rule ensures all of this: messages that need durability stay in the outbox until the write of the
//! same flush is done. Everything else, such as a leader's appends and heartbeats and all responses to clients, does
//! not wait for the disk.
//!
//! # Responses to clients
//!
//! A client gets a response only when its command is committed and applied, or its read is confirmed. It gets a rejection
//! only if the command certainly was not and never will be applied. So a leader that steps down keeps the commands in
//! its log open until an entry is committed at their index.
//!
//! # Additions to the paper
//!
//! Pre-votes (thesis 9.6), leaders that step down if they do not hear from a majority (6.2), and members that ignore
//! candidates while they hear from a leader (4.2.3) avoid needless elections. Reads need no log entry: they are
//! confirmed by a round of heartbeats that is sent after they arrived (6.4), or by a lease (6.4.1). Followers can answer
//! reads, too: they ask the leader how far they must have applied the log. Leadership can be transferred (3.10).
//! Members can be added, as learners first, and removed, one at a time (chapter 4; see `membership.rs`).
//!
//! If a member's log contradicts the leader's below the commit index, the member stops for good instead of giving wrong
//! answers, and its status shows the reason. This can only follow from lost disks or a planted bug.

mod bug;
mod config;
mod election;
mod invariants;
mod log;
mod membership;
mod message;
mod outbox;
mod progress;
mod quorum;
mod read;
mod record;
mod replication;
mod requests;
mod snapshot;
mod step;
#[cfg(test)]
mod tests;
mod transfer;

use std::collections::BTreeMap;

use rashomon_core::{NodeId, Rng, Time};
use rashomon_server::{
    Configuration, Member, RecoverError, Recovered, Safeguard, Server, StateMachine, Status, StoredLog,
};

use log::Log;
use outbox::{Disk, Outbox};
use quorum::Quorum;
use read::Reads;
use record::{EncodedSnapshot, HardState};
use replication::Leader;
use requests::Requests;
use snapshot::Incoming;
use transfer::Transfer;

pub use bug::{Bug, LEFT_OUT};
pub use config::Config;
pub use invariants::Invariants;
pub use log::{Entry, Position};
pub use message::{Body, Message, SnapshotId};

/// One member of a Raft cluster.
pub struct Raft<M: StateMachine> {
    config: Config,
    machine: M,
    rng: Rng,
    now: Time,
    started: bool,

    /// Durable once the outbox has written it.
    hard: HardState,
    log: Log,
    snapshot: Option<EncodedSnapshot>,
    /// The newest configuration in the log, committed or not.
    configuration: Configuration,
    quorum: Quorum,

    commit_index: u64,
    applied_index: u64,
    /// Bytes of the commands that were applied since the last snapshot.
    applied_bytes: u64,
    role: Role,
    leader: Option<NodeId>,
    /// When a leader of the current term or an earlier one was last heard from.
    heard_at: Option<Time>,
    election_timeout_us: u64,
    election_at: Time,

    requests: Requests,
    reads: Reads<M::Query>,
    transfer: Option<Transfer>,
    incoming: Option<Incoming>,
    disk: Disk,
    outbox: Outbox<M::Output>,
    /// Why the member stopped.
    halted: Option<String>,
    memory: bug::Memory,
}

/// The role of a member in its term.
enum Role {
    Follower,
    PreCandidate(BTreeMap<NodeId, bool>),
    Candidate(BTreeMap<NodeId, bool>),
    Leader(Leader),
}

impl<M: StateMachine> Raft<M> {
    /// Recovers a member from its disk; an empty disk makes a new member. `machine` must be in its initial state.
    ///
    /// # Errors
    /// [`RecoverError`] if the settings are invalid, or the disk does not hold what a member of this version wrote.
    pub fn recover(config: Config, mut machine: M, recovered: Recovered) -> Result<Self, RecoverError> {
        config.check()?;
        let recovered = if config.bug == Some(Bug::RejoinWithEmptyDisk) { Recovered::default() } else { recovered };
        let record::Replayed { hard_state, snapshot, log } =
            record::replay(recovered, config.initial_configuration(), config.bug)?;
        if let Some((_, snapshot)) = &snapshot {
            machine.restore(&snapshot.machine)?;
        }
        let applied_index = log.base().index;
        let recovered_index = log.last_index();
        // A configuration counts as soon as it is in the log, even if it is not committed.
        let known = if config.bug == Some(Bug::RecoverOldConfiguration) { applied_index } else { recovered_index };
        let configuration = log.configuration_at(known).1.clone();
        Ok(Self {
            rng: Rng::from_seed(config.seed),
            now: Time::default(),
            started: false,
            hard: hard_state,
            disk: Disk::new(log.last_index()),
            log,
            snapshot: snapshot.map(|(encoded, _)| encoded),
            quorum: Quorum::of(&configuration, config.bug),
            configuration,
            commit_index: applied_index,
            applied_index,
            applied_bytes: 0,
            role: Role::Follower,
            leader: None,
            heard_at: None,
            election_timeout_us: config.timing.election_max_us,
            election_at: Time::default(),
            requests: Requests::default(),
            reads: Reads::default(),
            transfer: None,
            incoming: None,
            outbox: Outbox::default(),
            halted: None,
            memory: bug::Memory { recovered_index, term_on_disk: hard_state.term, ..bug::Memory::default() },
            config,
            machine,
        })
    }

    /// The state machine of this member.
    pub fn machine(&self) -> &M {
        &self.machine
    }

    /// The current term.
    pub fn term(&self) -> u64 {
        self.hard.term
    }

    /// The leader that this member knows.
    pub fn leader(&self) -> Option<NodeId> {
        self.leader
    }

    /// The newest configuration in this member's log, committed or not.
    pub fn configuration(&self) -> &Configuration {
        &self.configuration
    }

    /// Entries up to here are known to be committed.
    pub fn commit_index(&self) -> u64 {
        self.commit_index
    }

    /// Entries up to here were applied to the state machine.
    pub fn applied_index(&self) -> u64 {
        self.applied_index
    }

    /// The last index in the log, committed or not, including the snapshot.
    pub fn last_index(&self) -> u64 {
        self.log.last_index()
    }

    /// The term of the entry at `index`, if it is in the log.
    pub fn term_at(&self, index: u64) -> Option<u64> {
        self.log.term_at(index)
    }

    /// Whether this member considers itself the leader.
    pub fn is_leader(&self) -> bool {
        matches!(self.role, Role::Leader(_))
    }

    /// Whether this bug is planted.
    fn has(&self, bug: Bug) -> bool {
        self.config.bug == Some(bug)
    }

    /// Whether this safeguard is active. Planted bugs switch off the safeguards that would hide them.
    fn keeps(&self, safeguard: Safeguard) -> bool {
        self.config.bug.is_none_or(|bug| !bug.description().switched_off.contains(&safeguard))
    }

    /// The last index that is only in the snapshot.
    fn snapshot_index(&self) -> u64 {
        self.snapshot.as_ref().map_or(0, |snapshot| snapshot.id.position.index)
    }

    fn message(&self, body: Body) -> Message {
        Message { term: self.hard.term, body }
    }

    fn send(&mut self, to: NodeId, body: Body) {
        let message = self.message(body);
        self.outbox.send(to, message);
    }

    fn send_at_once(&mut self, to: NodeId, body: Body) {
        let message = self.message(body);
        self.outbox.send_at_once(to, message);
    }

    fn send_when_durable(&mut self, to: NodeId, body: Body) {
        let message = self.message(body);
        self.outbox.send_when_durable(to, message);
    }

    /// Stops the member: with such a contradiction every further step could make things worse. With a planted bug the
    /// member continues, as the buggy program would.
    fn contradiction(&mut self, what: impl FnOnce() -> String) {
        if self.config.bug.is_none() && self.halted.is_none() {
            self.halted = Some(what());
        }
    }
}

impl<M: StateMachine> Member for Raft<M> {
    fn term(&self) -> u64 {
        Self::term(self)
    }

    fn is_leader(&self) -> bool {
        Self::is_leader(self)
    }

    fn leader(&self) -> Option<NodeId> {
        Self::leader(self)
    }

    fn configuration(&self) -> &Configuration {
        Self::configuration(self)
    }

    fn commit_index(&self) -> u64 {
        Self::commit_index(self)
    }

    fn applied_index(&self) -> u64 {
        Self::applied_index(self)
    }

    fn status(&self) -> Status {
        <Self as Server>::status(self)
    }
}

impl<M: StateMachine> Raft<M> {
    /// The log of a member that was just recovered, and had reported this commit index before it stopped.
    pub fn stored(&self, commit_index: u64) -> StoredLog<'_, M> {
        let base = self.applied_index;
        let last_index = self.log.last_index();
        let entries = (base + 1..=last_index).filter_map(|index| self.log.get(index));
        let commit_index = commit_index.max(base);
        StoredLog {
            node: self.config.id,
            machine: &self.machine,
            base,
            entries: entries.map(|entry| (entry.term, &entry.payload)).collect(),
            last_index,
            commit_index,
            term: self.hard.term,
            voters: if self.log.configuration().0 <= commit_index { self.configuration.voters() } else { &[] },
        }
    }
}
