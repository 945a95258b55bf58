//! Replication: how entries get into the logs (section 5.3), and when they are committed (section 5.4.2) and applied.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;

use crate::progress::{Progress, ProgressState};
use crate::{Body, Bug, Entry, Position, Raft, Role};
use rashomon_core::{NodeId, Time};
use rashomon_server::{LocalInfo, Payload, Rejection, RequestId, Response, Safeguard, StateMachine};

/// State that only a leader has. It starts over with each election (figure 2).
pub(super) struct Leader {
    /// The followers.
    pub progress: BTreeMap<NodeId, Progress>,
    /// The leader's own log is durable up to this index.
    pub durable: u64,
    /// When the next heartbeat is due.
    pub heartbeat_at: Time,
    /// The last heartbeat round that was sent.
    pub round: u64,
    /// Rounds that no majority has answered yet, and when they were sent.
    pub unconfirmed: VecDeque<(u64, Time)>,
    /// When the last round was sent that a majority has answered.
    pub lease_from: Option<Time>,
    /// Another member was asked to start an election in spite of the lease, so there is no lease until the next term.
    pub lease_given_up: bool,
}

impl Leader {
    pub(super) fn new(followers: impl Iterator<Item = NodeId>, last_index: u64, now: Time) -> Self {
        Self {
            progress: followers.map(|id| (id, Progress::new(last_index + 1, now))).collect(),
            durable: 0,
            heartbeat_at: now,
            round: 0,
            unconfirmed: VecDeque::new(),
            lease_from: None,
            lease_given_up: false,
        }
    }

    /// `Bug::ReuseOldProgress`: reuses what was known about the followers in an earlier term.
    pub(super) fn take_over(&mut self, earlier: &BTreeMap<NodeId, u64>) {
        for (id, progress) in &mut self.progress {
            progress.matched = earlier.get(id).copied().unwrap_or(0);
        }
    }

    /// The index up to which the member durably holds the leader's log.
    pub(super) fn matched(&self, id: NodeId) -> u64 {
        self.progress.get(&id).map_or(self.durable, |progress| progress.matched)
    }

    /// The progress of a follower that was just heard from.
    fn heard(&mut self, from: NodeId, now: Time) -> Option<&mut Progress> {
        let progress = self.progress.get_mut(&from)?;
        progress.heard_at = now;
        Some(progress)
    }

    fn confirmed(&self, id: NodeId) -> u64 {
        self.progress.get(&id).map_or(self.round, |progress| progress.acked_round)
    }
}

impl<M: StateMachine> Raft<M> {
    pub(super) fn append_noop(&mut self) {
        self.log.push(Entry { term: self.hard.term, payload: Payload::Noop });
    }

    /// Appends a client's command at the leader.
    pub(super) fn propose(&mut self, id: RequestId, command: Bytes) {
        let uncommitted = self.log.last_index().saturating_sub(self.commit_index);
        if uncommitted >= self.config.limits.open_requests as u64 {
            return self.outbox.reply(id, Response::Rejected(Rejection::Overloaded));
        }
        if (self.has(Bug::ResponsesOnlyOnLeader) || self.has(Bug::DeduplicateWhenProposed))
            && let Some(output) = self.machine.remembered(&command)
        {
            return self.outbox.reply(id, Response::Output(output));
        }
        self.log.push(Entry { term: self.hard.term, payload: Payload::Command(command) });
        self.requests.open_command(id, self.log.last());
    }

    /// Sends each follower the entries that it lacks, as far as allowed now.
    pub(super) fn replicate(&mut self) {
        let Role::Leader(leader) = &self.role else { return };
        for to in leader.progress.keys().copied().collect::<Vec<_>>() {
            while let Some(body) = self.next_append(to).or_else(|| self.next_chunk(to)) {
                self.send(to, body);
            }
        }
    }

    /// The next append for a follower, if one may be sent now.
    fn next_append(&mut self, to: NodeId) -> Option<Body> {
        let probes_empty = self.has(Bug::AcknowledgeWholeLog);
        let Role::Leader(leader) = &mut self.role else { return None };
        let progress = leader.progress.get_mut(&to)?;
        let limits = &self.config.limits;
        match &progress.state {
            ProgressState::Probe { sent_at: None } => {}
            ProgressState::Replicate { inflight } => {
                if progress.next > self.log.last_index() || inflight.len() >= limits.inflight_appends {
                    return None;
                }
            }
            ProgressState::Probe { sent_at: Some(_) } | ProgressState::Snapshot { .. } => return None,
        }
        let Some(previous) = self.log.position(progress.next - 1) else {
            let snapshot = self.snapshot.clone()?;
            progress.state = ProgressState::Snapshot { snapshot, offset: 0, sent_at: None };
            return None;
        };
        let mut entries = self.log.slice(progress.next, limits.append_entries, limits.append_bytes);
        let last = previous.index + entries.len() as u64;
        match &mut progress.state {
            ProgressState::Probe { sent_at } => {
                *sent_at = Some(self.now);
                if probes_empty {
                    entries.clear();
                }
            }
            ProgressState::Replicate { inflight } => {
                if inflight.is_empty() {
                    progress.moved_at = self.now;
                }
                inflight.push_back(last);
                progress.next = last + 1;
            }
            ProgressState::Snapshot { .. } => {}
        }
        Some(Body::Append { previous, commit: self.commit_index, entries })
    }

    /// Sends a heartbeat round to all followers.
    pub(super) fn broadcast_heartbeat(&mut self) {
        let repeats = self.has(Bug::ReuseHeartbeatRound);
        let sends_own_commit = self.has(Bug::CommitUnverifiedEntries);
        let Role::Leader(leader) = &mut self.role else { return };
        if !repeats || leader.unconfirmed.is_empty() {
            leader.round += 1;
        }
        leader.unconfirmed.push_back((leader.round, self.now));
        leader.heartbeat_at = self.now.plus_micros(self.config.timing.heartbeat_us);
        let round = leader.round;
        let held = |progress: &Progress| if sends_own_commit { u64::MAX } else { progress.matched };
        let commits = |(id, progress): (&NodeId, &Progress)| (*id, held(progress).min(self.commit_index));
        for (to, commit) in leader.progress.iter().map(commits).collect::<Vec<_>>() {
            self.send(to, Body::Heartbeat { commit, round });
        }
    }

    pub(super) fn on_heartbeat(&mut self, from: NodeId, commit: u64, round: u64) {
        self.commit_with_leader(commit, self.log.last_index());
        self.send(from, Body::HeartbeatReply { round });
    }

    /// The last heartbeat round that was sent.
    pub(super) fn last_round(&self) -> u64 {
        if let Role::Leader(leader) = &self.role { leader.round } else { 0 }
    }

    /// The progress of a follower that was just heard from.
    pub(super) fn heard_progress(&mut self, from: NodeId) -> Option<&mut Progress> {
        let Role::Leader(leader) = &mut self.role else { return None };
        leader.heard(from, self.now)
    }

    pub(super) fn on_heartbeat_reply(&mut self, from: NodeId, round: u64) {
        let stalled_since =
            Time::from_micros(self.now.micros_since(Time::from_micros(2 * self.config.timing.heartbeat_us)));
        let Role::Leader(leader) = &mut self.role else { return };
        let Some(progress) = leader.heard(from, self.now) else { return };
        progress.acked_round = progress.acked_round.max(round);
        if !progress.stalled_since(stalled_since) {
            return;
        }
        match &mut progress.state {
            ProgressState::Probe { sent_at } | ProgressState::Snapshot { sent_at, .. } => *sent_at = None,
            ProgressState::Replicate { .. } => {
                progress.moved_at = self.now;
                match self.log.position(progress.next - 1) {
                    // A follower that lacks entries answers this with a conflict.
                    Some(previous) => {
                        let commit = self.commit_index;
                        self.send(from, Body::Append { previous, commit, entries: Vec::new() });
                    }
                    None => progress.probe(),
                }
            }
        }
    }

    pub(super) fn on_appended(&mut self, from: NodeId, matched: u64) {
        let now = self.now;
        let first = self.log.base().index + 1;
        let last = self.log.last_index();
        if let Some(progress) = self.heard_progress(from).filter(|_| matched <= last) {
            progress.appended(matched, first, now);
        }
        if !self.configuration.contains(from) {
            self.drop_removed();
        }
    }

    pub(super) fn on_conflict(&mut self, from: NodeId, previous_index: u64, hint: Position) {
        let agree = self.log.last_not_after(hint).index;
        if let Some(progress) = self.heard_progress(from) {
            progress.conflicted(previous_index, agree);
        }
    }

    /// The leader's own log is durable up to `last_index`. A candidate only asks for votes when all of its writes are
    /// durable. So everything that becomes durable later was written by a leader, whose log only grows.
    pub(super) fn on_durable(&mut self, last_index: u64) {
        if let Role::Leader(leader) = &mut self.role {
            leader.durable = leader.durable.max(last_index);
        }
    }

    /// A leader commits entries that are durable on a majority, but only by counting entries of its own term (section
    /// 5.4.2).
    pub(super) fn advance_commit(&mut self) {
        let counts_itself_early = self.has(Bug::CountLeaderBeforeSync);
        let Role::Leader(leader) = &mut self.role else { return };
        if counts_itself_early {
            leader.durable = self.log.last_index();
        }
        let mut agreed = self.quorum.agreed(|id| leader.matched(id));
        if self.has(Bug::CommitWithoutMajority) {
            agreed = self.log.last_index();
        }
        // An entry of an earlier term can still be overwritten although a majority holds it (figure 8).
        let own = self.log.term_at(agreed) == Some(self.hard.term) || self.has(Bug::CommitEarlierTerms);
        if agreed > self.commit_index && own {
            self.commit_index = agreed;
        }
    }

    /// The last heartbeat round that a majority has answered. Also renews the lease.
    pub(super) fn confirmed_round(&mut self) -> u64 {
        let from_receipt = self.has(Bug::LeaseStartsAtReply);
        let Role::Leader(leader) = &mut self.role else { return 0 };
        let confirmed = self.quorum.agreed(|id| leader.confirmed(id));
        let rounds = leader.unconfirmed.partition_point(|(round, _)| *round <= confirmed);
        if let Some((_, sent_at)) = leader.unconfirmed.drain(..rounds).next_back() {
            leader.lease_from = Some(if from_receipt { self.now } else { sent_at });
        }
        confirmed
    }

    /// AppendEntries at a follower (figure 2).
    pub(super) fn on_append(&mut self, from: NodeId, previous: Position, commit: u64, entries: Vec<Entry>) {
        let last_new = previous.index + entries.len() as u64;
        if self.has(Bug::TruncateOnOldAppend) && self.log.term_at(previous.index).is_none() {
            self.drop_conflicting(self.snapshot_index() + 1);
        }
        let Some((previous, entries)) = self.beyond_snapshot(previous, entries) else {
            return self.send_when_durable(from, Body::Appended { matched: self.snapshot_index() });
        };
        if !self.log.matches(previous) && !self.has(Bug::AppendWithoutLogCheck) {
            let hint = self.log.last_not_after(previous);
            return self.send(from, Body::Conflict { previous_index: previous.index, hint });
        }
        self.append_new(previous, entries);
        self.commit_with_leader(commit, last_new);
        // Entries after this append may be left from another leader.
        let matched = if self.has(Bug::AcknowledgeWholeLog) { self.log.last_index() } else { last_new };
        if self.has(Bug::AcknowledgeBeforeSync) {
            return self.send(from, Body::Appended { matched });
        }
        self.send_when_durable(from, Body::Appended { matched });
    }

    /// The part of an append after this member's snapshot. The snapshot only contains committed entries, so the leader
    /// has them, too.
    fn beyond_snapshot(&self, previous: Position, mut entries: Vec<Entry>) -> Option<(Position, Vec<Entry>)> {
        let snapshot = match &self.snapshot {
            Some(snapshot) if previous.index < snapshot.id.position.index => {
                if self.has(Bug::AppendOldEntriesAtEnd) {
                    return Some((self.log.last(), entries));
                }
                snapshot.id.position
            }
            Some(_) | None => return Some((previous, entries)),
        };
        let held = usize::try_from(snapshot.index - previous.index).ok().filter(|held| *held <= entries.len())?;
        entries.drain(..held);
        Some((snapshot, entries))
    }

    /// Appends the entries that the log lacks. Only an entry that conflicts with the leader's is dropped, with
    /// everything after it. Matching entries stay, so that late and duplicated messages do no harm (section 5.3).
    fn append_new(&mut self, previous: Position, entries: Vec<Entry>) {
        let first_index = previous.index + 1;
        if self.has(Bug::TruncateOnEveryAppend) {
            self.drop_conflicting(first_index);
        }
        let differs = |(index, entry): (u64, &Entry)| self.log.term_at(index) != Some(entry.term);
        let Some(fresh) = (first_index..).zip(&entries).position(differs) else { return };
        if self.has(Bug::KeepEntriesAfterConflict) {
            return self.overwrite(first_index + fresh as u64, entries.into_iter().skip(fresh));
        }
        self.drop_conflicting(first_index + fresh as u64);
        entries.into_iter().skip(fresh).for_each(|entry| self.log.push(entry));
        if self.log.configuration().0 > previous.index {
            self.follow_configuration();
        }
    }

    /// `Bug::KeepEntriesAfterConflict`: replaces the entries from `first` on, but keeps the ones after the new entries.
    fn overwrite(&mut self, first: u64, entries: impl Iterator<Item = Entry>) {
        self.disk.written = self.disk.written.min(first - 1);
        for (index, entry) in (first..).zip(entries) {
            self.log.put(index, entry);
        }
    }

    /// Drops the entry at `index` and all after it, to make room for the leader's.
    fn drop_conflicting(&mut self, index: u64) {
        if index > self.log.last_index() {
            return;
        }
        if index <= self.commit_index {
            self.contradiction(|| format!("the leader's entry at {index} is not the one that was committed there"));
            self.commit_index = index - 1;
        }
        self.log.truncate_from(index);
        self.outbox.cancel_acknowledgements(index);
        if !self.has(Bug::KeepTruncatedConfiguration) {
            self.follow_configuration();
        }
        self.disk.written = self.disk.written.min(index - 1);
    }

    /// A follower commits as far as the leader has, and as the logs are known to match.
    pub(super) fn commit_with_leader(&mut self, commit: u64, agree: u64) {
        if self.has(Bug::CommitUnverifiedEntries) {
            self.commit_index = self.commit_index.max(commit);
        }
        if self.has(Bug::CommitIndexGoesBack) {
            self.commit_index = commit.min(agree).max(self.log.base().index);
            self.applied_index = self.applied_index.min(self.commit_index);
        }
        self.commit_index = self.commit_index.max(commit.min(agree));
    }

    /// Applies committed entries in order, and answers the clients that wait for them.
    pub(super) fn apply_committed(&mut self) {
        let mut changed = false;
        let apply_limit = if self.has(Bug::ReadBeforeApply) { self.applied_index + 1 } else { u64::MAX };
        while self.applied_index < self.commit_index.min(apply_limit) {
            let index = self.applied_index + 1;
            let Some(entry) = self.log.get(index) else { break };
            let applied = Position { term: entry.term, index };
            let mut response = match &entry.payload {
                Payload::Noop => None,
                Payload::Command(command) => {
                    self.applied_bytes += command.len() as u64;
                    if self.has(Bug::ExpireByLocalClock) {
                        self.machine.receive_local(LocalInfo::Clock(self.now));
                    }
                    Some(Response::Output(self.machine.apply(index, command)))
                }
                Payload::Configuration(_) => {
                    changed = true;
                    Some(Response::Changed)
                }
            };
            self.applied_index = index;
            while let Some((id, proposed)) = self.requests.close_command_until(index) {
                // Another leader may have put its own command at this index.
                let own = response.take_if(|_| proposed == applied || self.has(Bug::RespondByIndexOnly));
                self.outbox.reply(id, own.unwrap_or(Response::Rejected(Rejection::Superseded)));
            }
            self.reject_superseded(applied.term);
        }
        if changed {
            self.settle_configuration();
        }
    }

    /// An entry of `term` is committed. Terms never decrease along a log, so no log that contains this entry can have
    /// an entry of an earlier term after it, and every later leader has it. So earlier commands that are still open
    /// will never be committed.
    pub(super) fn reject_superseded(&mut self, term: u64) {
        if !self.keeps(Safeguard::SupersededRejection) {
            return;
        }
        for id in self.requests.close_commands_before(term) {
            self.outbox.reply(id, Response::Rejected(Rejection::Superseded));
        }
    }
}
