//! What Paxos writes to disk, including snapshots, and how it is read back.
//!
//! What Paxos writes to disk, and how it is read back.
//!
//! Only promises and votes must survive a crash. Decisions are written along with them, so that a restarted member does not
//! have to fetch everything since its snapshot.

use bytes::Bytes;
use rashomon_server::{Configuration, Payload, RecoverError, Recovered, Response, StateMachine, Write};
use serde::{Deserialize, Serialize};

use crate::{Acceptor, Ballot, Bug, Config, Learner, Paxos, Role, SnapshotId, Value, Vote};

impl<M: StateMachine> Paxos<M> {
    /// Adds a record to the next write.
    pub(super) fn write(&mut self, record: &Record) {
        let is_lost = match record {
            Record::Promised(_) => self.has(Bug::PromiseOnlyInMemory),
            Record::Accepted { .. } | Record::AcceptedFirst { .. } => self.has(Bug::VoteOnlyInMemory),
            Record::Decided(_) | Record::Learned { .. } => false,
        };
        if !is_lost {
            self.outbox.write(encode(record));
        }
    }

    /// Writes up to where the own votes are decided. They may differ from the decisions in a snapshot that is not on disk yet;
    /// the next write includes it, and all decisions since.
    pub(super) fn mark_decided(&mut self) {
        let decided = self.learner.decided();
        if decided > self.marked && !self.checkpoint_due {
            self.marked = decided;
            self.outbox.write(encode(&Record::Decided(decided)));
        }
    }

    /// Writes everything that was not written yet, in one write.
    pub(super) fn persist(&mut self) {
        let checkpoint = self.checkpoint_due.then(|| self.checkpoint()).flatten();
        if checkpoint.is_none() && self.outbox.has_records() {
            self.mark_decided();
        }
        self.outbox.persist(checkpoint);
    }

    /// Replaces everything on the disk: the snapshot, the decisions since, the votes for open slots, and the promise.
    fn checkpoint(&mut self) -> Option<Write> {
        let snapshot = self.snapshot.as_ref()?;
        self.checkpoint_due = false;
        self.marked = self.learner.decided();
        let first = snapshot.id.slot + 1;
        let learned = self.learner.since(first, usize::MAX).map(|values| Record::Learned { first, values });
        let mut votes = self.acceptor.votes().map(|(slot, vote)| (slot, vote.clone())).collect::<Vec<_>>();
        votes.sort_by_key(|(slot, vote)| (vote.ballot, *slot));
        let votes = votes.into_iter().map(|(slot, Vote { ballot, fast, value })| match fast {
            true => Record::AcceptedFirst { ballot, slot, value },
            false => Record::Accepted { ballot, first: slot, values: vec![value] },
        });
        let records = learned.into_iter().chain(votes).chain([Record::Promised(self.acceptor.promised())]);
        Some(Write::Checkpoint {
            snapshot: snapshot.bytes.clone(),
            tail: records.map(|record| encode(&record)).collect(),
        })
    }

    /// Takes a snapshot if enough was applied since the last one.
    pub(super) fn compact_when_due(&mut self) {
        let compaction = self.config.compaction;
        let applied = self.applied - self.snapshot_slot();
        if applied < compaction.threshold_entries && self.applied_bytes < compaction.threshold_bytes || applied == 0 {
            return;
        }
        let slot = self.applied;
        let configuration = self.configuration.clone();
        let configured_at = self.configured_at;
        let snapshot = Snapshot { slot, configuration, configured_at, machine: self.machine.snapshot() };
        self.snapshot = Some(EncodedSnapshot::new(slot, encode(&snapshot)));
        self.applied_bytes = 0;
        self.checkpoint_due = true;
        self.learner.keep_trailing(slot, compaction.trailing_entries, compaction.threshold_bytes / 4);
    }

    /// The last slot in the snapshot; 0 if there is none.
    pub(super) fn snapshot_slot(&self) -> u64 {
        self.snapshot.as_ref().map_or(0, |snapshot| snapshot.id.slot)
    }

    /// Replaces the state machine with a snapshot of another member. A snapshot that can't be read is ignored, and fetched
    /// again.
    pub(super) fn install(&mut self, encoded: EncodedSnapshot) {
        let Ok(snapshot) = postcard::from_bytes::<Snapshot>(&encoded.bytes) else { return };
        if self.machine.restore(&snapshot.machine).is_err() {
            return;
        }
        let slot = snapshot.slot;
        // It may not contain what this leader has proposed.
        if matches!(&self.role, Role::Leader(leader) if leader.open.keys().any(|open| *open <= slot)) {
            self.step_down();
        }
        self.learner = Learner::after(slot);
        self.forget_until(slot);
        self.applied = slot;
        self.applied_bytes = 0;
        self.applied_early.clear();
        self.snapshot = Some(encoded);
        self.checkpoint_due = true;
        self.adopt(snapshot.configuration, snapshot.configured_at);
        for id in self.requests.take_proposed_until(slot) {
            self.reply(id, Response::Unknown);
        }
    }
}

/// One record of the log on disk.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) enum Record {
    /// This ballot was promised.
    Promised(Ballot),
    /// These proposals were accepted.
    Accepted { ballot: Ballot, first: u64, values: Vec<Value> },
    /// This value was accepted, which a member has proposed directly.
    AcceptedFirst { ballot: Ballot, slot: u64, value: Value },
    /// The last accepted proposals up to this slot are decided.
    Decided(u64),
    /// These decisions were fetched from another member.
    Learned { first: u64, values: Vec<Value> },
}

/// The state machine after one slot.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) struct Snapshot {
    pub slot: u64,
    pub configuration: Configuration,
    /// The slot in which this configuration was decided.
    pub configured_at: u64,
    pub machine: Bytes,
}

/// A snapshot as it is written to disk and sent to other members.
#[derive(Clone, Debug)]
pub(super) struct EncodedSnapshot {
    pub id: SnapshotId,
    pub bytes: Bytes,
}

impl EncodedSnapshot {
    pub(super) fn new(slot: u64, bytes: Bytes) -> Self {
        Self { id: SnapshotId { slot, bytes: bytes.len() as u64, crc: crc32fast::hash(&bytes) }, bytes }
    }
}

pub(super) fn encode<T: Serialize>(value: &T) -> Bytes {
    // Postcard only fails on sequences of unknown length and on serializers that fail themselves. There are none here.
    postcard::to_stdvec(value).map(Bytes::from).unwrap_or_else(|error| unreachable!("{error}"))
}

/// The decoded contents of the disk.
pub(super) struct Replayed {
    pub acceptor: Acceptor,
    pub learner: Learner,
    pub snapshot: Option<(EncodedSnapshot, Snapshot)>,
    pub configuration: Configuration,
    pub configured_at: u64,
}

pub(super) fn replay(config: &Config, recovered: Recovered) -> Result<Replayed, RecoverError> {
    let decode = |bytes: Bytes| -> Result<_, RecoverError> {
        let snapshot: Snapshot = postcard::from_bytes(&bytes).map_err(RecoverError::Snapshot)?;
        Ok((EncodedSnapshot::new(snapshot.slot, bytes), snapshot))
    };
    let snapshot = recovered.snapshot.map(decode).transpose()?;
    let (slot, configuration, configured_at) = match &snapshot {
        Some((_, snapshot)) => (snapshot.slot, snapshot.configuration.clone(), snapshot.configured_at),
        None => (0, config.initial_configuration(), 0),
    };
    let acceptor = Acceptor::new(config.bug);
    let learner = Learner::after(slot);
    let mut disk = Replayed { acceptor, learner, snapshot, configuration, configured_at };
    for (number, record) in (1..).zip(&recovered.records) {
        disk.add(postcard::from_bytes(record).map_err(|error| RecoverError::Record { number, error })?);
    }
    Ok(disk)
}

impl Replayed {
    fn add(&mut self, record: Record) {
        match record {
            Record::Promised(ballot) => {
                let _ = self.acceptor.promise(ballot);
            }
            Record::Accepted { ballot, first, values } => {
                // Records have the order of their ballots, so this is accepted again.
                let _ = self.acceptor.accept(ballot, (first..).zip(values));
            }
            Record::AcceptedFirst { ballot, slot, value } => {
                self.acceptor.accept_first(ballot, slot, value);
            }
            Record::Decided(until) => {
                while self.learner.decided() < until
                    && let Some(vote) = self.acceptor.vote(self.learner.decided() + 1)
                {
                    let value = vote.value.clone();
                    self.decide(value);
                }
            }
            Record::Learned { first, values } => {
                if first == self.learner.decided() + 1 {
                    values.into_iter().for_each(|value| self.decide(value));
                }
            }
        }
    }

    fn decide(&mut self, value: Value) {
        if let Payload::Configuration(configuration) = &value.payload {
            (self.configuration, self.configured_at) = (configuration.clone(), self.learner.decided() + 1);
        }
        let slot = self.learner.push(value);
        self.acceptor.forget_until(slot);
    }
}
