//! A coordinator: runs transactions on the shards, collects votes, and decides.
//!
//! Two-phase commit with presumed abort (Mohan, Lindsay and Obermarck, *Transaction Management in the R\* Distributed
//! Database Management System*, 1986): only commits are written. A commit is durable before any other node learns of
//! it, is sent again until every shard that it changes has acknowledged it, and is then forgotten. The coordinator
//! reports unknown transactions as aborted. Read-only shards say so in their vote, and get no further messages.
//!
//! [`Coordinator`] returns what must become durable ([`Want`]). Its owner stores that, either in its own log
//! ([`Single`]) or in the replicated log of a group ([`super::Replicated`]), and reports when it is decided.

mod single;

use std::collections::{BTreeMap, BTreeSet};

use rashomon_core::{NodeId, Rng, Time};
use rashomon_history::Key;
use rashomon_server::RequestId;

use crate::decisions::Ledger;
use crate::fact::Facts;
use crate::outbox::Outbox;
use crate::transaction::Timers;
use crate::{
    AbortReason, Bug, Config, Decision, Fact, Object, Op, ParticipantState, Protocol, Rejection, Response, Stamp,
    Timestamp, TxnId, TxnMessage, Vote,
};

pub(super) use single::Single;

/// What must become durable, or part of the group's log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Want {
    /// This commit, unless there already is another decision. The response is [`Coordinator::decided`].
    Commit { txn: TxnId, at: Timestamp, participants: Vec<NodeId> },
    /// The end of a transaction that all participants have acknowledged.
    End { txn: TxnId },
    /// A decision on an unknown transaction, because `requester` waits for it.
    Resolve { txn: TxnId, requester: NodeId },
}

/// Returns the participant that stores a key.
pub(super) type Placement = fn(&Config, &Key) -> NodeId;

/// The logic of a coordinator. See the [module](self).
pub(super) struct Coordinator {
    pub(super) config: Config,
    pub(super) placement: Placement,
    rng: Rng,
    pub(super) now: Time,
    /// The number of this incarnation, or this term.
    epoch: u64,
    /// The number of timestamps that were handed out in it.
    count: u64,
    pub(super) open: BTreeMap<TxnId, Open>,
    unended: BTreeMap<TxnId, UnacknowledgedCommit>,
    ledger: Ledger,
    pub(super) timers: Timers,
    pub(super) outbox: Outbox,
    pub(super) facts: Facts,
    pub(super) wants: Vec<Want>,
}

impl Coordinator {
    pub(super) fn new(config: Config, epoch: u64, ledger: Ledger) -> Self {
        Self {
            placement: Config::shard_of,
            rng: Rng::from_seed(config.seed),
            now: Time::default(),
            epoch,
            count: 0,
            open: BTreeMap::new(),
            unended: BTreeMap::new(),
            ledger,
            timers: Timers::default(),
            outbox: Outbox::default(),
            facts: Facts::default(),
            wants: Vec::new(),
            config,
        }
    }

    /// This coordinator leads from now on, in this epoch.
    pub(super) fn lead(&mut self, epoch: u64) {
        self.epoch = epoch;
        self.count = 0;
    }

    pub(super) fn epoch(&self) -> u64 {
        self.epoch
    }

    pub(super) fn next_timestamp(&mut self) -> Timestamp {
        self.count += 1;
        Timestamp { epoch: self.epoch, count: self.count }
    }

    pub(super) fn begin(&mut self, request: RequestId, ops: Vec<Op>) {
        let rejection = if ops.len() > self.config.limits.ops {
            Some(Rejection::TooLarge { max_ops: self.config.limits.ops })
        } else if self.open.len() >= self.config.limits.open {
            Some(Rejection::Overloaded)
        } else {
            None
        };
        if let Some(rejection) = rejection {
            return self.outbox.reply_at_once(request, Response::Rejected(rejection));
        }
        let txn = TxnId(self.next_timestamp());
        let deadline = self.now.plus_micros(self.config.timing.execute_us);
        self.open.insert(txn, Open::new(request, ops, |op| (self.placement)(&self.config, op.key()), deadline));
        self.resend(txn);
    }

    pub(super) fn receive(&mut self, from: NodeId, message: TxnMessage) {
        match message {
            TxnMessage::Executed { txn, stamp, reads } => self.on_executed(from, txn, stamp, reads),
            TxnMessage::Rejected { txn, reason } => self.on_rejected(txn, reason),
            TxnMessage::Voted { txn, vote } => self.on_voted(from, txn, vote),
            TxnMessage::PreCommitted { txn } => self.on_pre_committed(from, txn),
            TxnMessage::Acknowledge { txn } => self.on_acknowledge(from, txn),
            TxnMessage::Inquire { txn } => self.on_inquire(from, txn),
            // A participant of three-phase commit has decided without its coordinator.
            TxnMessage::Decide { .. }
            | TxnMessage::Execute { .. }
            | TxnMessage::Prepare { .. }
            | TxnMessage::PreCommit { .. }
            | TxnMessage::State { .. } => {}
        }
    }

    pub(super) fn tick(&mut self) {
        while let Some(txn) = self.timers.due(self.now) {
            match self.open.get(&txn) {
                Some(open) if open.deadline <= self.now => self.on_timeout(txn),
                Some(_) => self.resend(txn),
                None => self.report_commit(txn),
            }
        }
    }

    /// Schedules the next check of this transaction.
    fn schedule_check(&mut self, txn: TxnId) {
        let resend_us = self.config.timing.resend_us;
        let pause_us = resend_us + self.rng.between(0, resend_us / 4);
        let mut at = self.now.plus_micros(pause_us);
        if let Some(open) = self.open.get(&txn) {
            at = at.min(open.deadline);
        }
        self.timers.set(txn, at);
    }

    /// Aborts a transaction without a decision.
    pub(super) fn abort(&mut self, txn: TxnId, reason: AbortReason) {
        let Some(open) = self.open.remove(&txn) else { return };
        self.timers.clear(txn);
        self.facts.note(Fact::Decided { txn, decision: Decision::Abort });
        self.ledger.note(txn, Decision::Abort, self.config.limits.decisions);
        for node in open.parts.keys() {
            self.outbox.send_at_once(*node, TxnMessage::Decide { txn, decision: Decision::Abort });
        }
        self.facts.note(Fact::Responded { txn, committed: false });
        self.outbox.reply_at_once(open.request, Response::Aborted { txn, reason });
    }

    /// Records a fact that is true when everything recorded so far is durable.
    fn fact(&mut self, fact: Fact) {
        match self.config.protocol {
            Protocol::TwoPhase | Protocol::ThreePhase => self.facts.note_with(self.outbox.next_write(), fact),
            Protocol::TwoPhaseRaft => self.facts.note(fact),
        }
    }

    /// The decision is durable, or becomes durable before any message is sent.
    pub(super) fn decided(&mut self, txn: TxnId, decision: Decision) {
        let Decision::Commit { at } = decision else { return self.abort(txn, AbortReason::TakenOver) };
        let Some(open) = self.open.remove(&txn) else { return };
        let writers = open.writers();
        self.fact(Fact::Decided { txn, decision });
        self.ledger.note(txn, decision, self.config.limits.decisions);
        let request = open.request;
        let reads = open.reads();
        self.fact(Fact::Responded { txn, committed: true });
        self.outbox.reply(request, Response::Committed { txn, reads });
        self.finish(txn, at, writers);
    }

    /// A committed transaction whose decision must be sent to these nodes.
    pub(super) fn finish(&mut self, txn: TxnId, at: Timestamp, waits_for: impl IntoIterator<Item = NodeId>) {
        let waits_for = waits_for.into_iter().collect();
        self.unended.insert(txn, UnacknowledgedCommit { at, waits_for });
        self.report_commit(txn);
    }

    pub(super) fn is_finishing(&self, txn: TxnId) -> bool {
        self.unended.contains_key(&txn) || self.open.contains_key(&txn)
    }

    fn report_commit(&mut self, txn: TxnId) {
        let Some(unended) = self.unended.get(&txn) else { return };
        let decision = Decision::Commit { at: unended.at };
        for node in &unended.waits_for {
            self.outbox.send(*node, TxnMessage::Decide { txn, decision });
        }
        self.schedule_check(txn);
    }

    /// A transaction that is not decided, or not acknowledged by all of its shards.
    pub(super) fn unfinished(&self) -> Option<TxnId> {
        self.open.keys().chain(self.unended.keys()).next().copied()
    }

    fn on_acknowledge(&mut self, from: NodeId, txn: TxnId) {
        let Some(unended) = self.unended.get_mut(&txn) else { return };
        unended.waits_for.remove(&from);
        // Unknown transactions count as aborted, so a commit is kept until all participants have it.
        if unended.waits_for.is_empty() || self.config.has(Bug::ForgetAfterFirstAck) {
            self.unended.remove(&txn);
            self.timers.clear(txn);
            self.wants.push(Want::End { txn });
        }
    }

    /// A participant voted yes and gets no messages.
    fn on_inquire(&mut self, from: NodeId, txn: TxnId) {
        let forgot_all = self.config.has(Bug::NoCoordinatorRecovery) && txn.0.epoch < self.epoch;
        if self.open.contains_key(&txn) || forgot_all {
            let state = ParticipantState::Pending;
            return self.outbox.send_at_once(from, TxnMessage::State { txn, state, recovered: false });
        }
        let committed = self.unended.get(&txn).map(|unended| Decision::Commit { at: unended.at });
        match committed.or_else(|| self.ledger.get(txn).filter(|_| !self.config.has(Bug::ForgetAfterFirstAck))) {
            Some(decision) => self.outbox.send(from, TxnMessage::Decide { txn, decision }),
            None => self.reply_to_unknown(from, txn),
        }
    }

    fn reply_to_unknown(&mut self, from: NodeId, txn: TxnId) {
        let decision =
            if self.config.has(Bug::PresumeCommit) { Decision::Commit { at: txn.0 } } else { Decision::Abort };
        match self.config.protocol {
            Protocol::TwoPhase => self.outbox.send(from, TxnMessage::Decide { txn, decision }),
            Protocol::ThreePhase => {
                let state = ParticipantState::Unknown;
                self.outbox.send(from, TxnMessage::State { txn, state, recovered: false });
            }
            Protocol::TwoPhaseRaft if self.config.has(Bug::PresumeCommit) => {
                self.outbox.send(from, TxnMessage::Decide { txn, decision });
            }
            Protocol::TwoPhaseRaft => self.wants.push(Want::Resolve { txn, requester: from }),
        }
    }

    /// This coordinator no longer leads: transactions that it has not proposed to commit never will be.
    pub(super) fn stop_leading(&mut self) {
        let undecided = |(txn, open): (&TxnId, &Open)| (open.phase != Phase::Deciding).then_some(*txn);
        let undecided: Vec<TxnId> = self.open.iter().filter_map(undecided).collect();
        undecided.into_iter().for_each(|txn| self.abort(txn, AbortReason::Deposed));
        for txn in std::mem::take(&mut self.unended).into_keys() {
            self.timers.clear(txn);
        }
    }

    /// This coordinator will never learn the outcome.
    pub(super) fn lose(&mut self, txn: TxnId) {
        if let Some(open) = self.open.remove(&txn) {
            self.timers.clear(txn);
            self.outbox.reply_at_once(open.request, Response::Unknown);
        }
    }

    /// The decisions that are remembered.
    fn decisions(&self) -> Vec<(TxnId, &'static str)> {
        self.ledger.iter().map(|(txn, decision)| (txn, decision.name())).collect()
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Phase {
    Executing,
    Voting,
    /// All have voted yes, and are being informed of it (three-phase commit).
    PreCommitting {
        at: Timestamp,
    },
    /// The decision is being written.
    Deciding,
}

/// The known state of one shard's part.
pub(super) struct Part {
    ops: Vec<Op>,
    stamp: Option<Stamp>,
    reads: Vec<Option<Object>>,
    vote: Option<Vote>,
    pub(super) is_pre_committed: bool,
}

impl Part {
    pub(super) fn writes(&self) -> bool {
        self.ops.iter().any(Op::writes)
    }
}

/// A transaction without a decision.
pub(super) struct Open {
    request: RequestId,
    /// For each read, in the order of the steps, the shard with its result.
    read_at: Vec<NodeId>,
    pub(super) parts: BTreeMap<NodeId, Part>,
    pub(super) phase: Phase,
    pub(super) deadline: Time,
}

impl Open {
    fn new(request: RequestId, ops: Vec<Op>, shard_of: impl Fn(&Op) -> NodeId, deadline: Time) -> Self {
        let mut parts = BTreeMap::<NodeId, Part>::new();
        let mut read_at = Vec::new();
        for op in ops {
            let shard = shard_of(&op);
            if !op.writes() {
                read_at.push(shard);
            }
            let empty =
                || Part { ops: Vec::new(), stamp: None, reads: Vec::new(), vote: None, is_pre_committed: false };
            parts.entry(shard).or_insert_with(empty).ops.push(op);
        }
        Self { request, read_at, parts, phase: Phase::Executing, deadline }
    }

    /// The shards that it changes.
    pub(super) fn writers(&self) -> BTreeSet<NodeId> {
        self.parts.iter().filter(|(_, part)| part.writes()).map(|(node, _)| *node).collect()
    }

    /// The results of its reads, in the order of the steps.
    fn reads(self) -> Vec<Option<Object>> {
        let mut reads: BTreeMap<_, _> =
            self.parts.into_iter().map(|(node, part)| (node, part.reads.into_iter())).collect();
        self.read_at.iter().map(|shard| reads.get_mut(shard)?.next()?).collect()
    }
}

/// A committed transaction that not all participants have acknowledged.
pub(super) struct UnacknowledgedCommit {
    at: Timestamp,
    waits_for: BTreeSet<NodeId>,
}

/// Executes the steps, and collects the votes.
impl Coordinator {
    /// Repeats the request of the present phase to nodes that have not answered.
    pub(super) fn resend(&mut self, txn: TxnId) {
        let Some(open) = self.open.get(&txn) else { return };
        let writers: Vec<NodeId> = open.writers().into_iter().collect();
        for (node, part) in &open.parts {
            let message = match (open.phase, part.stamp) {
                (Phase::Executing, None) => TxnMessage::Execute { txn, ops: part.ops.clone() },
                (Phase::Voting, Some(stamp)) if part.vote.is_none() => {
                    TxnMessage::Prepare { txn, stamp, participants: writers.clone() }
                }
                (Phase::PreCommitting { at }, _) if part.writes() && !part.is_pre_committed => {
                    TxnMessage::PreCommit { txn, at }
                }
                (Phase::Executing | Phase::Voting | Phase::PreCommitting { .. } | Phase::Deciding, _) => continue,
            };
            self.outbox.send_at_once(*node, message);
        }
        self.schedule_check(txn);
    }

    fn on_executed(&mut self, from: NodeId, txn: TxnId, stamp: Stamp, reads: Vec<Option<Object>>) {
        let Some(open) = self.open.get_mut(&txn).filter(|open| open.phase == Phase::Executing) else { return };
        let Some(part) = open.parts.get_mut(&from).filter(|part| part.stamp.is_none()) else { return };
        part.stamp = Some(stamp);
        part.reads = reads;
        if open.parts.values().any(|part| part.stamp.is_none()) {
            return;
        }
        open.phase = Phase::Voting;
        open.deadline = self.now.plus_micros(self.config.timing.vote_us);
        self.resend(txn);
    }

    fn on_rejected(&mut self, txn: TxnId, reason: AbortReason) {
        let Some(open) = self.open.get(&txn) else { return };
        match open.phase {
            Phase::Executing | Phase::Voting => self.abort(txn, reason),
            Phase::PreCommitting { .. } | Phase::Deciding => {}
        }
    }

    fn on_voted(&mut self, from: NodeId, txn: TxnId, vote: Vote) {
        let Some(open) = self.open.get_mut(&txn).filter(|open| open.phase == Phase::Voting) else { return };
        let Some(part) = open.parts.get_mut(&from).filter(|part| part.vote.is_none()) else { return };
        part.vote = Some(vote);
        let is_complete = open.parts.values().all(|part| part.vote.is_some());
        match vote {
            Vote::No(_) if self.config.has(Bug::OnlyLastVoteCounts) && !is_complete => {}
            Vote::No(reason) => self.abort(txn, reason),
            Vote::Yes | Vote::ReadOnly if is_complete => self.on_all_voted(txn),
            Vote::Yes | Vote::ReadOnly => {}
        }
    }

    fn on_all_voted(&mut self, txn: TxnId) {
        let Some(open) = self.open.get(&txn) else { return };
        if open.writers().is_empty() {
            return self.commit_of_nothing(txn);
        }
        match self.config.protocol {
            Protocol::TwoPhase | Protocol::TwoPhaseRaft => self.commit(txn),
            Protocol::ThreePhase => self.pre_commit(txn),
        }
    }

    /// A read-only transaction needs no durable decision.
    fn commit_of_nothing(&mut self, txn: TxnId) {
        let Some(open) = self.open.remove(&txn) else { return };
        self.timers.clear(txn);
        self.facts.note(Fact::Responded { txn, committed: true });
        self.facts.note(Fact::Decided { txn, decision: Decision::Commit { at: txn.0 } });
        let request = open.request;
        self.outbox.reply_at_once(request, Response::Committed { txn, reads: open.reads() });
    }

    /// All have voted yes.
    fn commit(&mut self, txn: TxnId) {
        // Snapshots since the start of the transaction have read without its writes.
        let at = if self.config.has(Bug::CommitAtStartTimestamp) { txn.0 } else { self.next_timestamp() };
        self.commit_at(txn, at);
    }

    pub(super) fn commit_at(&mut self, txn: TxnId, at: crate::Timestamp) {
        let Some(open) = self.open.get_mut(&txn) else { return };
        open.phase = Phase::Deciding;
        self.timers.clear(txn);
        let participants = open.writers().into_iter().collect();
        self.wants.push(Want::Commit { txn, at, participants });
    }

    /// `Bug::IgnoreDeadlocks`: there is no limit.
    fn wait_on(&mut self, txn: TxnId) {
        let later = self.now.plus_micros(self.config.timing.execute_us);
        if let Some(open) = self.open.get_mut(&txn) {
            open.deadline = later;
        }
        self.resend(txn);
    }

    /// The present phase has timed out.
    fn on_timeout(&mut self, txn: TxnId) {
        let Some(open) = self.open.get(&txn) else { return };
        match open.phase {
            Phase::Executing if self.config.has(Bug::IgnoreDeadlocks) => self.wait_on(txn),
            Phase::Voting if self.config.has(Bug::MissingVoteIsYes) => self.on_all_voted(txn),
            Phase::Executing | Phase::Voting => self.abort(txn, AbortReason::Timeout),
            // Skeen: all have voted yes, so participants that do not answer commit after their restart.
            Phase::PreCommitting { at } => self.commit_at(txn, at),
            Phase::Deciding => {}
        }
    }
}
