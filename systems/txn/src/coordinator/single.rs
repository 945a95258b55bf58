//! A single coordinator, with its own log.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{Coordinator, Want};
use crate::decisions::Ledger;
use crate::outbox::{ForeignLog, decode, encode};
use crate::{Bug, Config, Decision, Fact, Message, Request, Response, Timestamp, TxnId};
use rashomon_core::{NodeId, Time};
use rashomon_server::{Input, Output, Recovered};

/// One record of the log.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
enum Record {
    /// An incarnation has started.
    Epoch(u64),
    Committed {
        txn: TxnId,
        commit: Commit,
    },
    /// All participants know the decision.
    Ended {
        txn: TxnId,
    },
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
struct Commit {
    at: Timestamp,
    participants: Vec<NodeId>,
}

/// Everything that the coordinator needs after a crash.
#[derive(Clone, Default, Serialize, Deserialize)]
struct State {
    epoch: u64,
    unended: BTreeMap<TxnId, Commit>,
    ledger: Ledger,
}

impl State {
    fn recover(config: &Config, recovered: &Recovered) -> Result<Self, ForeignLog> {
        let mut state: Self = recovered.snapshot.as_deref().map_or(Ok(Self::default()), decode)?;
        for record in &recovered.records {
            state.replay(config, decode(record)?);
        }
        Ok(state)
    }

    fn replay(&mut self, config: &Config, record: Record) {
        match record {
            Record::Epoch(epoch) => self.epoch = epoch,
            Record::Committed { txn, commit } => {
                self.ledger.note(txn, Decision::Commit { at: commit.at }, config.limits.decisions);
                self.unended.insert(txn, commit);
            }
            Record::Ended { txn } => {
                self.unended.remove(&txn);
            }
        }
    }
}

/// A single coordinator.
pub(crate) struct Single {
    core: Coordinator,
    /// The state on disk after everything that was recorded.
    state: State,
    has_started: bool,
}

impl Single {
    /// Recovers a coordinator from its disk.
    ///
    /// # Errors
    /// [`ForeignLog`] if the log was not written by a coordinator of this version.
    pub(crate) fn recover(config: Config, recovered: &Recovered) -> Result<Self, ForeignLog> {
        let mut state = State::recover(&config, recovered)?;
        state.epoch = if config.has(Bug::ReuseTransactionIds) { 1 } else { state.epoch + 1 };
        let core = Coordinator::new(config, state.epoch, state.ledger.clone());
        Ok(Self { core, state, has_started: false })
    }

    pub(crate) fn step(
        &mut self,
        now: Time,
        input: Input<Message, Request>,
        outputs: &mut Vec<Output<Message, Response>>,
    ) {
        self.core.now = now;
        self.core.facts.step();
        self.start();
        match input {
            Input::Tick => self.core.tick(),
            Input::Message { from, message: Message::Commit(message) } => self.core.receive(from, message),
            Input::Request { id, request: Request::Txn(ops) } => self.core.begin(id, ops),
            Input::Request { id, request: Request::Decisions } => {
                self.core.outbox.reply_at_once(id, Response::Decisions(self.core.decisions()));
            }
            Input::Persisted(id) => {
                self.core.outbox.on_durable();
                self.core.facts.on_durable(id);
            }
            Input::Message { message: Message::Raft(_), .. } | Input::Abandon { .. } => {}
        }
        self.grant_wants();
        self.core.outbox.drain_into(outputs);
    }

    /// The first step of an incarnation: the number of the incarnation must be durable before any message is sent, and commits must be
    /// sent again.
    fn start(&mut self) {
        if std::mem::replace(&mut self.has_started, true) {
            return;
        }
        self.core.outbox.record(&Record::Epoch(self.state.epoch));
        if self.core.config.has(Bug::NoCoordinatorRecovery) {
            return;
        }
        for (txn, commit) in &self.state.unended {
            self.core.finish(*txn, commit.at, commit.participants.iter().copied());
        }
    }

    fn grant_wants(&mut self) {
        for want in std::mem::take(&mut self.core.wants) {
            match want {
                Want::Commit { txn, at, participants } => self.commit(txn, Commit { at, participants }),
                Want::End { txn } => {
                    self.state.unended.remove(&txn);
                    self.core.outbox.record_lazily(&Record::Ended { txn });
                }
                Want::Resolve { txn, requester } => {
                    unreachable!("{requester} asked for {txn}, but a single coordinator presumes aborts")
                }
            }
        }
    }

    fn commit(&mut self, txn: TxnId, commit: Commit) {
        let decision = Decision::Commit { at: commit.at };
        self.state.replay(&self.core.config, Record::Committed { txn, commit: commit.clone() });
        let record = Record::Committed { txn, commit };
        if self.core.config.has(Bug::SendDecisionBeforeSync) {
            self.core.outbox.record_lazily(&record);
        } else {
            self.core.outbox.record(&record);
        }
        self.core.decided(txn, decision);
    }

    pub(crate) fn flush(&mut self, now: Time, outputs: &mut Vec<Output<Message, Response>>) {
        self.core.now = now;
        self.core.facts.flush();
        let state = &self.state;
        let records = self.core.config.limits.records;
        self.core.outbox.flush(records, || encode(state), outputs);
    }

    pub(crate) fn deadline(&self) -> Time {
        if self.has_started { self.core.timers.next() } else { Time::ZERO }
    }

    pub(crate) fn unfinished(&self) -> Option<TxnId> {
        self.core.unfinished().or(self.state.unended.keys().next().copied())
    }

    /// Whether the log holds a commit that shards may still ask for.
    pub(crate) fn keeps_commit(&self, txn: TxnId) -> bool {
        self.state.unended.contains_key(&txn)
    }

    pub(crate) fn facts(&self) -> &[Fact] {
        self.core.facts.all()
    }

    pub(crate) fn epoch(&self) -> u64 {
        self.core.epoch()
    }
}
