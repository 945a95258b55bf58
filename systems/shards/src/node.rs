//! A node: a member of the directory, of the coordinators and of several groups, as one server without I/O.

use std::collections::BTreeMap;

use rashomon_core::{NodeId, Time};
use rashomon_raft::Raft;
use rashomon_server::{Change, Input, Member, Output, RecoverError, Recovered, RequestId, Server, Status};

use super::members::Members;
use super::migration::Migration;
use super::shared_log::SharedLog;
use super::transactions::{self, Transactions};
use super::{Config, Directory, GroupId, Message, Request, Response, ShardId, Store, directory, store};
use rashomon_txn::Replicated;

/// This bit marks requests of the node itself. A driver never counts this far.
const OWN: u64 = 1 << 63;

/// What a node asks of a group that it leads.
#[derive(Clone, Copy)]
pub(super) enum Order {
    Change(Change),
    Transfer(NodeId),
}

impl<Q> From<Order> for rashomon_server::Request<Q> {
    fn from(order: Order) -> Self {
        match order {
            Order::Change(change) => Self::ChangeMembership(change),
            Order::Transfer(to) => Self::TransferLeadership { to },
        }
    }
}

/// One node. See the [module](super).
pub struct ShardNode {
    pub(super) config: Config,
    pub(super) now: Time,
    pub(super) directory: Raft<Directory>,
    pub(super) coordinator: Replicated,
    /// All groups. In those to which it does not belong, the node waits to be added.
    pub(super) groups: BTreeMap<GroupId, Raft<Store>>,
    log: SharedLog,
    pub(super) migration: Migration,
    own_requests: u64,
    pub(super) members: Members,
    pub(super) transactions: Transactions,
    /// The groups that got an input since their last flush.
    stepped: Vec<GroupId>,
    /// The groups that took part in the last batch. Observers can skip the others.
    pub(super) flushed: Vec<GroupId>,
    pub(super) redirects: usize,
    pub(super) outputs: Vec<Output<Message, Response>>,
}

impl ShardNode {
    /// Recovers a node from its disk; an empty disk makes a new node.
    ///
    /// # Errors
    /// [`RecoverError`] if the settings are invalid, or the disk does not hold what a node of this version wrote.
    pub fn recover(config: Config, recovered: Recovered) -> Result<Self, RecoverError> {
        let log = SharedLog::recover(recovered)?;
        let raft_config = |group: GroupId| rashomon_raft::Config {
            initial_voters: group.members(&config.raft.initial_voters).collect(),
            seed: config.raft.seed.wrapping_add(group.0.into()),
            ..config.raft.clone()
        };
        let first = Directory::new(config.groups, config.shards);
        let directory = Raft::recover(raft_config(GroupId::DIRECTORY), first.clone(), log.of(GroupId::DIRECTORY))?;
        let coordinator =
            transactions::coordinator(&config, raft_config(GroupId::COORDINATORS), log.of(GroupId::COORDINATORS))?;
        let groups = config.groups.all().map(|group| {
            let raft = Raft::recover(raft_config(group), Store::new(&config, &first, group), log.of(group))?;
            Ok((group, raft))
        });
        Ok(Self {
            groups: groups.collect::<Result<_, RecoverError>>()?,
            directory,
            coordinator,
            config,
            now: Time::default(),
            log,
            migration: Migration::default(),
            own_requests: 0,
            members: Members::default(),
            transactions: Transactions::default(),
            stepped: Vec::new(),
            flushed: Vec::new(),
            redirects: 0,
            outputs: Vec::new(),
        })
    }

    /// All members of this node, that of the directory first.
    pub(super) fn rafts(&self) -> impl Iterator<Item = (GroupId, &dyn Member)> {
        let groups = self.groups.iter().map(|(group, raft)| (*group, raft as &dyn Member));
        [(GroupId::DIRECTORY, &self.directory as &dyn Member), (GroupId::COORDINATORS, self.coordinator.raft())]
            .into_iter()
            .chain(groups)
    }

    pub(super) fn own_request(&mut self) -> RequestId {
        self.own_requests += 1;
        RequestId(OWN | self.own_requests)
    }

    pub(super) fn step_group(
        &mut self,
        group: GroupId,
        input: Input<rashomon_raft::Message, rashomon_server::Request<(ShardId, rashomon_kv::Query)>>,
    ) {
        let Some(raft) = self.groups.get_mut(&group) else { return };
        let mut outputs = Vec::new();
        raft.step(self.now, input, &mut outputs);
        self.needs_flush(group);
        self.pass_on_of_group(group, outputs);
    }

    pub(super) fn step_directory(&mut self, input: Input<rashomon_raft::Message, rashomon_server::Request<()>>) {
        let mut outputs = Vec::new();
        self.directory.step(self.now, input, &mut outputs);
        self.needs_flush(GroupId::DIRECTORY);
        self.pass_on_of_directory(outputs);
    }

    pub(super) fn send_to_directory(&mut self, id: RequestId, request: rashomon_server::Request<()>) {
        self.step_directory(Input::Request { id, request });
    }

    pub(super) fn step_coordinator(&mut self, input: Input<rashomon_txn::Message, rashomon_txn::Request>) {
        let mut outputs = Vec::new();
        self.coordinator.step(self.now, input, &mut outputs);
        self.needs_flush(GroupId::COORDINATORS);
        self.pass_on_of_coordinator(outputs);
    }

    pub(super) fn order(&mut self, group: GroupId, order: Order) {
        if group == GroupId::COORDINATORS {
            self.coordinator.administer(self.now, order.into());
            self.needs_flush(group);
        } else {
            let id = self.own_request();
            self.step_group(group, Input::Request { id, request: order.into() });
        }
    }

    fn needs_flush(&mut self, group: GroupId) {
        if !self.stepped.contains(&group) {
            self.stepped.push(group);
        }
    }

    fn flush_members(&mut self) {
        while let Some(group) = self.stepped.pop() {
            self.flushed.push(group);
            if let Some(raft) = self.groups.get_mut(&group) {
                let mut outputs = Vec::new();
                raft.flush(self.now, &mut outputs);
                self.pass_on_of_group(group, outputs);
            } else if group == GroupId::DIRECTORY {
                let mut outputs = Vec::new();
                self.directory.flush(self.now, &mut outputs);
                self.pass_on_of_directory(outputs);
            } else {
                let mut outputs = Vec::new();
                self.coordinator.flush(self.now, &mut outputs);
                self.pass_on_of_coordinator(outputs);
            }
        }
    }

    fn pass_on_of_coordinator(&mut self, outputs: Vec<Output<rashomon_txn::Message, rashomon_txn::Response>>) {
        use rashomon_txn::Message::{Commit, Raft};
        let mut of_raft = Vec::new();
        let mut to_shards = Vec::new();
        for output in outputs {
            match output {
                Output::Persist { id, write } => of_raft.push(Output::Persist { id, write }),
                Output::Send { to, message: Raft(message) } => of_raft.push(Output::Send { to, message }),
                Output::SendNow { to, message: Raft(message) } => of_raft.push(Output::SendNow { to, message }),
                Output::Send { to, message: Commit(message) } | Output::SendNow { to, message: Commit(message) } => {
                    to_shards.push((to, message))
                }
                Output::Reply { id, response } | Output::ReplyNow { id, response } => {
                    self.reply(id, Response::Txn(response))
                }
            }
        }
        self.pass_on::<()>(GroupId::COORDINATORS, of_raft);
        to_shards.into_iter().for_each(|(to, message)| self.send_to_shard(ShardId::at(to), &message));
    }

    fn pass_on_of_directory(
        &mut self,
        outputs: Vec<Output<rashomon_raft::Message, rashomon_server::Response<directory::DirectoryOutput>>>,
    ) {
        for (id, response) in self.pass_on(GroupId::DIRECTORY, outputs) {
            if id.0 & OWN == 0 {
                self.reply(id, Response::Directory(response));
            } else {
                self.closed_own(id);
            }
        }
    }

    fn pass_on_of_group(
        &mut self,
        group: GroupId,
        outputs: Vec<Output<rashomon_raft::Message, rashomon_server::Response<store::StoreOutput>>>,
    ) {
        use rashomon_server::Response::{Changed, Output, Rejected, Transferred, Unknown};
        for (id, response) in self.pass_on(group, outputs) {
            let response = match response {
                response if id.0 & OWN != 0 => {
                    self.on_step_response(id, &response);
                    self.on_own_response(id, response);
                    continue;
                }
                Output(store::StoreOutput::Kv(output)) => Output(output),
                Output(store::StoreOutput::NotOwner(shard)) => {
                    self.rejected_by(group, id, shard);
                    continue;
                }
                Output(store::StoreOutput::Locked) => {
                    self.reply(id, Response::Locked);
                    continue;
                }
                Output(store::StoreOutput::Full) => {
                    self.reply(id, Response::Full);
                    continue;
                }
                // Only requests of the node itself get these answers.
                Output(store::StoreOutput::Released { .. } | store::StoreOutput::Txn(_) | store::StoreOutput::Done)
                | Unknown => Unknown,
                Rejected(rejection) => Rejected(rejection),
                Transferred => Transferred,
                Changed => Changed,
            };
            self.reply(id, Response::Kv(response));
        }
    }

    /// Passes on messages and writes of a member, and returns its responses.
    fn pass_on<A>(&mut self, group: GroupId, outputs: Vec<Output<rashomon_raft::Message, A>>) -> Vec<(RequestId, A)> {
        let mut responses = Vec::new();
        for output in outputs {
            match output {
                Output::Persist { id, write } => {
                    let (id, write) = self.log.write(group, id, write);
                    self.outputs.push(Output::Persist { id, write });
                }
                Output::Send { to, message } => {
                    self.outputs.push(Output::Send { to, message: Message::Raft { group, message } });
                }
                Output::SendNow { to, message } => {
                    self.outputs.push(Output::SendNow { to, message: Message::Raft { group, message } });
                }
                Output::Reply { id, response } | Output::ReplyNow { id, response } => responses.push((id, response)),
            }
        }
        responses
    }

    /// Sends a message, also to this node itself. It only relies on what is committed.
    pub(super) fn send(&mut self, to: NodeId, message: Message) {
        if to == self.config.raft.id {
            self.receive(to, message);
        } else {
            self.outputs.push(Output::SendNow { to, message });
        }
    }

    fn receive(&mut self, from: NodeId, message: Message) {
        match message {
            Message::Raft { group: GroupId::DIRECTORY, message } => {
                self.step_directory(Input::Message { from, message })
            }
            Message::Raft { group: GroupId::COORDINATORS, message } => {
                self.step_coordinator(Input::Message { from, message: rashomon_txn::Message::Raft(message) });
            }
            Message::Raft { group, message } => self.step_group(group, Input::Message { from, message }),
            Message::Move(message) => self.receive_of_migration(from, message),
            Message::ToShard { shard, message } => self.propose_to_shard(shard, message),
            Message::ToCoordinator { shard, message } => {
                self.step_coordinator(Input::Message {
                    from: shard.address(),
                    message: rashomon_txn::Message::Commit(message),
                });
            }
            Message::Nodes(nodes) => self.learn_nodes(nodes),
        }
    }

    fn tick(&mut self) {
        if self.directory.deadline() <= self.now {
            self.step_directory(Input::Tick);
        }
        if self.coordinator.deadline() <= self.now {
            self.step_coordinator(Input::Tick);
        }
        let is_due = |(_, raft): &(&GroupId, &Raft<Store>)| raft.deadline() <= self.now;
        for group in self.groups.iter().filter(is_due).map(|(group, _)| *group).collect::<Vec<_>>() {
            self.step_group(group, Input::Tick);
        }
    }
}

impl Server for ShardNode {
    type Message = Message;
    type Request = Request;
    type Response = Response;

    fn step(&mut self, now: Time, input: Input<Message, Request>, outputs: &mut Vec<Output<Message, Response>>) {
        self.now = now;
        match input {
            Input::Tick => self.tick(),
            Input::Message { from, message } => self.receive(from, message),
            Input::Request { id, request } => self.request(id, request),
            Input::Abandon { id } => {
                self.step_directory(Input::Abandon { id });
                for group in self.groups.keys().copied().collect::<Vec<_>>() {
                    self.step_group(group, Input::Abandon { id });
                }
            }
            Input::Persisted(id) => {
                for (group, id) in self.log.on_durable(id) {
                    match group {
                        GroupId::DIRECTORY => self.step_directory(Input::Persisted(id)),
                        GroupId::COORDINATORS => self.step_coordinator(Input::Persisted(id)),
                        group => self.step_group(group, Input::Persisted(id)),
                    }
                }
            }
        }
        outputs.append(&mut self.outputs);
    }

    fn flush(&mut self, now: Time, outputs: &mut Vec<Output<Message, Response>>) {
        self.now = now;
        self.flushed.clear();
        self.replace_members();
        self.inquire();
        loop {
            self.flush_members();
            self.migrate();
            // What was proposed meanwhile is sent with this batch.
            if self.stepped.is_empty() {
                break;
            }
        }
        outputs.append(&mut self.outputs);
    }

    fn deadline(&self) -> Time {
        let members =
            self.groups.values().map(Raft::deadline).chain([self.directory.deadline(), self.coordinator.deadline()]);
        members.min().unwrap_or_default().min(self.migration_deadline())
    }

    /// The status in the directory. A node that knows no leader in one of its groups is not ready.
    fn status(&self) -> Status {
        let status = Server::status(&self.directory);
        match self.rafts().all(|(group, raft)| raft.leader().is_some() || !self.belongs_to(group)) {
            true => status,
            false => Status { role: "candidate".into(), leader: None, ..status },
        }
    }
}
