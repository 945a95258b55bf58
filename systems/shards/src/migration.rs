//! Moves shards between groups.
//!
//! Nobody coordinates a move. Each leader compares its copy of the directory with the shards of its group, and does what is
//! missing ([`Task`]), again and again until the difference is gone. So a new leader simply continues.
//!
//! Only messages are repeated, not entries: a log contains at most one open [`Step`] of each shard. Otherwise a leader could
//! add steps faster than a slow network replicates them, and its followers would never catch up.

use std::collections::BTreeMap;

use bytes::Bytes;
use rashomon_core::{NodeId, Time};
use rashomon_raft::Raft;
use rashomon_server::{Input, RequestId};

use super::directory::{self, Assignment};
use super::shard::State;
use super::{Bug, GroupId, Message, Move, ShardId, ShardNode, store};

/// `Bug::TakeOverWithoutHandoff`: after this many unanswered requests a group takes over without the old owner.
const MAX_FETCH_ATTEMPTS: u32 = 3;

/// What a node does for the moves of shards.
#[derive(Debug, Default)]
pub(super) struct Migration {
    /// When each task was last tried, and how often.
    tried: BTreeMap<Task, (Time, u32)>,
    /// The steps that this node has proposed, until they are applied or rejected.
    open: BTreeMap<RequestId, Step>,
    /// Since when no shard is moving, if this node leads the directory.
    quiet_since: Option<Time>,
}

/// What the leader of a group has to do.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Task {
    /// The directory has assigned a shard to this group: ask the old owner for it.
    Fetch { shard: ShardId, epoch: u64, from: GroupId, to: GroupId },
    /// The shard is here: report this to the directory.
    Report { shard: ShardId, epoch: u64 },
    /// A shard that this group has released has arrived: delete the copy.
    Discard { shard: ShardId, epoch: u64, group: GroupId },
}

/// An entry that this node has proposed.
#[derive(Debug)]
struct Step {
    /// The group or the directory.
    log: GroupId,
    /// `None` if the groups change.
    shard: Option<ShardId>,
    /// The node that waits for a release, and its group.
    requester: Option<(NodeId, GroupId)>,
}

impl ShardNode {
    /// Does what is due.
    pub(super) fn migrate(&mut self) {
        let tasks = self.tasks();
        self.migration.tried.retain(|task, _| tasks.contains(task));
        self.churn();
        for task in tasks {
            let (last, count) = self.migration.tried.get(&task).copied().unwrap_or_default();
            if count == 0 || self.now.micros_since(last) >= self.retry_us() {
                self.migration.tried.insert(task, (self.now, count + 1));
                self.run_task(task, count);
            }
        }
    }

    fn tasks(&self) -> Vec<Task> {
        let mut tasks = Vec::new();
        for (&group, raft) in self.groups.iter().filter(|(_, raft)| raft.is_leader()) {
            for (shard, Assignment { owner, from, epoch, .. }) in self.directory.machine().shards() {
                let Some(held) = raft.machine().get(shard) else { continue };
                let has_arrived = (epoch, from.is_none()) >= (held.epoch, true);
                match from {
                    Some(from) if owner == group && held.epoch < epoch => {
                        tasks.push(Task::Fetch { shard, epoch, from, to: group });
                    }
                    Some(_) if owner == group => tasks.push(Task::Report { shard, epoch }),
                    _ if held.state == State::Released && has_arrived => {
                        tasks.push(Task::Discard { shard, epoch: held.epoch, group });
                    }
                    Some(_) | None => {}
                }
            }
        }
        tasks
    }

    fn run_task(&mut self, task: Task, tries: u32) {
        match task {
            Task::Fetch { shard, epoch, to, .. }
                if tries > MAX_FETCH_ATTEMPTS && self.config.has(Bug::TakeOverWithoutHandoff) =>
            {
                if let Some(held) = self.groups[&to].machine().get(shard) {
                    let content = held.content();
                    self.propose(to, shard, &store::Command::Install { shard, epoch, content });
                }
            }
            Task::Fetch { shard, epoch, from, to } => {
                // Only the leader of the old owner answers.
                for node in self.possible_leaders(from) {
                    self.send_move(node, Move::Fetch { shard, epoch, from, to });
                }
            }
            Task::Report { shard, epoch } => {
                if let Some(leader) = self.directory.leader() {
                    self.send_move(leader, Move::Arrived { shard, epoch });
                }
            }
            Task::Discard { shard, epoch, group } => {
                self.propose(group, shard, &store::Command::Discard { shard, epoch });
            }
        }
    }

    pub(super) fn receive_of_migration(&mut self, from: NodeId, message: Move) {
        let led = |group| self.groups.get(&group).filter(|raft| raft.is_leader()).map(Raft::machine);
        match message {
            Move::Fetch { shard, epoch, from: group, to } => {
                // Without a store here, another node leads the group, and gets the same message.
                let Some(store) = led(group) else { return };
                match store.released(shard, epoch) {
                    Some(content) => self.send_move(from, Move::Content { shard, epoch, to, content }),
                    None => {
                        let release = store::Command::Release { shard, epoch }.encode();
                        self.propose_step(
                            Step { log: group, shard: Some(shard), requester: Some((from, to)) },
                            release,
                        );
                    }
                }
            }
            Move::Content { shard, epoch, to, content } => {
                if led(to).is_some_and(|store| store.lacks(shard, epoch)) {
                    self.propose(to, shard, &store::Command::Install { shard, epoch, content });
                }
            }
            Move::Arrived { shard, epoch } => {
                self.change_directory(Some(shard), directory::Command::Arrived { shard, epoch });
            }
        }
    }

    /// The response to a request of the node itself. Most only concern the state of the group, which [`Self::tasks`] sees.
    pub(super) fn on_own_response(&mut self, id: RequestId, response: rashomon_server::Response<store::StoreOutput>) {
        if let Some((node, to)) = self.closed_own(id)
            && let rashomon_server::Response::Output(store::StoreOutput::Released { shard, epoch, content }) = response
        {
            self.send_move(node, Move::Content { shard, epoch, to, content });
        }
    }

    /// A request of the node itself is over. Returns the node that waits for a release, and its group.
    pub(super) fn closed_own(&mut self, id: RequestId) -> Option<(NodeId, GroupId)> {
        self.migration.open.remove(&id)?.requester
    }

    /// Keeps shards moving, if the node should do that: a group leaves or returns whenever it was quiet for long enough.
    fn churn(&mut self) {
        let is_quiet = self.directory.is_leader() && self.directory.machine().moving().is_none();
        if self.config.churn_us == 0 || !is_quiet {
            self.migration.quiet_since = None;
            return;
        }
        let since = *self.migration.quiet_since.get_or_insert(self.now);
        if self.now.micros_since(since) >= self.config.churn_us {
            self.migration.quiet_since = Some(self.now);
            self.change_directory(None, self.directory.machine().next_change());
        }
    }

    pub(super) fn migration_deadline(&self) -> Time {
        let retries = self.migration.tried.values().map(|(last, _)| last.plus_micros(self.retry_us()));
        let churn = self.migration.quiet_since.map(|since| since.plus_micros(self.config.churn_us));
        retries.chain(churn).min().unwrap_or(Time::MAX)
    }

    /// A task is repeated with each heartbeat.
    fn retry_us(&self) -> u64 {
        self.config.raft.timing.heartbeat_us
    }

    fn propose(&mut self, group: GroupId, shard: ShardId, command: &store::Command) {
        self.propose_step(Step { log: group, shard: Some(shard), requester: None }, command.encode());
    }

    fn change_directory(&mut self, shard: Option<ShardId>, command: directory::Command) {
        self.propose_step(Step { log: GroupId::DIRECTORY, shard, requester: None }, command.encode());
    }

    /// Proposes a step, unless the log contains an open one of the same shard.
    fn propose_step(&mut self, step: Step, command: Bytes) {
        if self.migration.open.values().any(|open| (open.log, open.shard) == (step.log, step.shard)) {
            return;
        }
        let id = self.own_request();
        let log = step.log;
        self.migration.open.insert(id, step);
        match log {
            GroupId::DIRECTORY => self.send_to_directory(id, rashomon_server::Request::Command(command)),
            group => self.step_group(group, Input::Request { id, request: rashomon_server::Request::Command(command) }),
        }
    }

    fn send_move(&mut self, to: NodeId, message: Move) {
        self.send(to, Message::Move(message));
    }
}

#[cfg(test)]
mod tests {
    use rashomon_server::{Output, Recovered, Server, WriteId};

    use super::*;
    use crate::{Config, Groups, Request};

    /// The only node of a cluster. It leads the directory and two groups.
    struct Alone {
        node: ShardNode,
        now: Time,
        /// The last write that is not durable yet.
        written: Option<WriteId>,
    }

    impl Alone {
        fn new() -> Self {
            let groups = Groups { nodes: 1 };
            let raft = rashomon_raft::Config::new(NodeId(1), (1..=groups.nodes).map(NodeId));
            let config = Config::new(raft, groups, 1);
            let node = ShardNode::recover(config, Recovered::default()).unwrap();
            Self { node, now: Time::ZERO, written: None }
        }

        fn step(&mut self, input: Input<Message, Request>) {
            let mut outputs = Vec::new();
            self.node.step(self.now, input, &mut outputs);
            self.node.flush(self.now, &mut outputs);
            for output in outputs {
                if let Output::Persist { id, .. } = output {
                    self.written = Some(id);
                }
            }
        }

        /// Completes all writes so far. Returns whether there were any.
        fn sync(&mut self) -> bool {
            let written = self.written.take();
            written.into_iter().for_each(|id| self.step(Input::Persisted(id)));
            written.is_some()
        }

        fn wait(&mut self, micros: u64) {
            let until = self.now.plus_micros(micros);
            while self.node.deadline() <= until {
                self.now = self.now.max(self.node.deadline());
                self.step(Input::Tick);
            }
            self.now = until;
        }

        fn moving(&self) -> Option<ShardId> {
            self.node.directory.machine().moving()
        }

        /// The number of entries in all logs.
        fn entries(&self) -> u64 {
            self.node.directory.last_index() + self.node.groups.values().map(Raft::last_index).sum::<u64>()
        }
    }

    #[test]
    fn a_slow_disk_does_not_fill_the_logs_with_repeated_steps() {
        let mut alone = Alone::new();
        alone.wait(1_000_000);
        while alone.sync() {}
        let owner = alone.node.directory.machine().get(ShardId(0)).owner;
        let leave = Request::ChangeGroups(directory::Command::Leave(owner));
        alone.step(Input::Request { id: RequestId(1), request: leave });
        let mut steps = 0;
        while alone.sync() {
            let entries = alone.entries();
            alone.wait(1_000_000);
            assert_eq!(alone.entries(), entries, "nothing new is durable");
            steps += usize::from(alone.moving().is_some());
        }
        assert_eq!((steps, alone.moving()), (3, None), "released, installed, reported");
    }
}
