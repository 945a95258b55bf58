//! What must hold inside the nodes: the properties of Raft in each group, no shard has two owners, and locks are respected.

use std::collections::{BTreeMap, BTreeSet};

use rashomon_core::{NodeId, Time};
use rashomon_history::Key;
use rashomon_raft::{Invariants, Raft};
use rashomon_server::{Payload, StateMachine, Write};
use rashomon_simulation::Running;

use super::participant::Phase;
use super::shared_log::SharedLog;
use super::{Config, Directory, GroupId, Message, ShardId, ShardNode, Shards, Store, directory, store};
use rashomon_txn::{Decisions, Stamp, TxnId, TxnMessage};

/// Checks a cluster while it runs.
pub struct ShardInvariants {
    directory: Invariants<Directory>,
    coordinators: Invariants<Decisions>,
    groups: BTreeMap<GroupId, Invariants<Store>>,
    /// The shards that each group owns after this entry of its log. The latest entry that any node has applied counts.
    owned: BTreeMap<GroupId, (u64, BTreeSet<ShardId>)>,
    /// The objects that each execution of a transaction has seen.
    locked: BTreeMap<(ShardId, TxnId, Stamp), Vec<Option<rashomon_kv::Object>>>,
    /// The transactions that have voted yes in each group, and are not decided there.
    prepared: BTreeMap<GroupId, Vec<(ShardId, TxnId)>>,
    /// The groups on the ring after this entry of the directory's log.
    ring: (u64, BTreeSet<GroupId>),
    violation: Option<(String, String)>,
}

impl ShardInvariants {
    /// Checks the nodes of this cluster, none of which has started yet.
    #[must_use]
    pub fn new(config: &Config) -> Self {
        let groups = config.groups;
        let nodes = config.groups.nodes;
        let first = Directory::new(groups, config.shards);
        let of_group = |group| (group, Invariants::new(nodes, Store::new(config, &first, group)));
        Self {
            directory: Invariants::new(nodes, first.clone()),
            coordinators: Invariants::new(nodes, Decisions::new(config.txn_limits.decisions)),
            groups: groups.all().map(of_group).collect(),
            owned: BTreeMap::new(),
            locked: BTreeMap::new(),
            prepared: BTreeMap::new(),
            ring: (0, groups.all().collect()),
            violation: None,
        }
    }

    fn of(&mut self, group: GroupId) -> &mut Invariants<Store> {
        self.groups.get_mut(&group).expect("all nodes have the same groups")
    }

    fn stepped_in(&mut self, group: GroupId, node: NodeId, raft: &Raft<Store>) {
        self.of(group).stepped(node, raft);
        let (applied_index, owned) = self.owned.entry(group).or_default();
        if raft.applied_index() > *applied_index {
            *applied_index = raft.applied_index();
            if !raft.machine().owned().eq(owned.iter().copied()) {
                *owned = raft.machine().owned().collect();
                self.check_owners(group);
            }
            self.check_locks(raft.machine());
            self.check_waiting(raft.machine());
            let parts =
                raft.machine().participants().flat_map(|(shard, held)| held.open.iter().map(move |part| (shard, part)));
            let prepared =
                parts.filter(|(_, (_, part))| part.phase == Phase::Prepared).map(|(shard, (txn, _))| (shard, *txn));
            self.prepared.insert(group, prepared.collect());
        }
    }

    /// Nothing changes the keys of a transaction between its execution and its end.
    fn check_locks(&mut self, store: &Store) {
        for (shard, held) in store.owned().filter_map(|shard| Some((shard, store.get(shard)?))) {
            for (txn, part) in held.participant.open.iter().filter(|(_, part)| part.phase != Phase::Waiting) {
                let first = || part.ops.iter().map(|op| held.objects().get(op.key()).cloned()).collect();
                let observed = self.locked.entry((shard, *txn, part.stamp)).or_insert_with(first);
                if let Some((op, _)) = part
                    .ops
                    .iter()
                    .zip(observed)
                    .find(|(op, observed)| held.objects().get(op.key()) != observed.as_ref())
                {
                    self.violation.get_or_insert((
                        "strict-locking".into(),
                        format!("{} was changed while transaction {txn} relied on its lock", op.key()),
                    ));
                }
            }
        }
    }

    /// Transactions only wait for locks of others, and reads wait for writers.
    fn check_waiting(&mut self, store: &Store) {
        for (shard, participant) in store.participants() {
            for (txn, part) in &participant.open {
                let is_readable = |key: &Key| {
                    store.query(&(shard, rashomon_kv::Query::Read { key: key.clone() })) != store::StoreOutput::Locked
                };
                if part.phase == Phase::Waiting {
                    if !part.ops.iter().any(|op| participant.locks.is_held_by_other(*txn, op.key())) {
                        self.note("woken", format!("transaction {txn} waits at {shard}, although its keys are free"));
                    }
                } else if let Some(op) = part.ops.iter().find(|op| op.writes() && is_readable(op.key())) {
                    self.note("strict-locking", format!("{} can be read while transaction {txn} writes it", op.key()));
                }
            }
        }
    }

    fn note(&mut self, rule: &str, text: String) {
        self.violation.get_or_insert((rule.into(), text));
    }

    /// Shards are planned for the groups that have joined and not left, with at most 1.25 times the mean for each.
    fn check_ring(&mut self, raft: &Raft<Directory>) {
        let (index, ring) = &mut self.ring;
        if *index >= raft.applied_index() {
            return;
        }
        while *index < raft.applied_index() {
            *index += 1;
            let Some(Payload::Command(command)) = self.directory.committed(*index) else { continue };
            match postcard::from_bytes(command) {
                Ok(directory::Command::Join(group)) if self.groups.contains_key(&group) => ring.insert(group),
                Ok(directory::Command::Leave(group)) if ring.len() > 1 => ring.remove(&group),
                _ => continue,
            };
        }
        let planned: Vec<GroupId> = raft.machine().shards().map(|(_, placement)| placement.planned).collect();
        let bound = (5 * planned.len()).div_ceil(4 * ring.len());
        let load = |group: &GroupId| planned.iter().filter(|other| *other == group).count();
        if let Some(group) = planned.iter().find(|group| !ring.contains(group) || load(group) > bound) {
            let reason = if ring.contains(group) { format!("the limit is {bound}") } else { "it has left".into() };
            self.note("placement", format!("{} shards are planned for {group}, but {reason}", load(group)));
        }
        self.check_plan(raft.machine());
    }

    /// Moves only stop when every shard is where the ring wants it.
    fn check_plan(&mut self, directory: &Directory) {
        if directory.moving().is_none()
            && let Some((shard, placement)) =
                directory.shards().find(|(_, placement)| placement.owner != placement.planned)
        {
            self.violation.get_or_insert((
                "moves-continue".into(),
                format!("{shard} belongs to {}, but no shard moves", placement.planned),
            ));
        }
    }

    fn check_owners(&mut self, group: GroupId) {
        let owned = &self.owned[&group].1;
        let others = self.owned.iter().filter(|(other, _)| **other != group);
        let shared = others.filter_map(|(other, (_, shards))| Some((other, shards.intersection(owned).next()?)));
        for (other, shard) in shared {
            self.violation.get_or_insert(("two-owners".into(), format!("{shard} is owned by {group} and by {other}")));
        }
    }
}

impl rashomon_simulation::Invariants<Shards> for ShardInvariants {
    fn recovered(&mut self, _now: Time, node: NodeId, server: &ShardNode) {
        self.directory.recovered(node, &server.directory);
        self.coordinators.recovered(node, server.coordinator.raft());
        self.groups.iter_mut().for_each(|(group, invariants)| invariants.recovered(node, &server.groups[group]));
    }

    fn stepped(&mut self, _now: Time, node: NodeId, server: &ShardNode) {
        for group in &server.flushed {
            match *group {
                GroupId::DIRECTORY => {
                    self.directory.stepped(node, &server.directory);
                    self.check_ring(&server.directory);
                }
                GroupId::COORDINATORS => self.coordinators.stepped(node, server.coordinator.raft()),
                group => self.stepped_in(group, node, &server.groups[&group]),
            }
        }
    }

    fn sent(&mut self, _now: Time, from: NodeId, to: NodeId, message: &Message) {
        if let Message::ToCoordinator { shard, message: TxnMessage::Acknowledge { txn } } = *message
            && self.prepared.values().any(|prepared| prepared.contains(&(shard, txn)))
        {
            self.note(
                "durable-before-sent",
                format!("transaction {txn}: {from} acknowledged the commit before {shard} had applied it"),
            );
        }
        let Message::Raft { group, message } = message else { return };
        match *group {
            GroupId::DIRECTORY => self.directory.sent(from, to, message),
            GroupId::COORDINATORS => self.coordinators.sent(from, to, message),
            group => self.of(group).sent(from, to, message),
        }
    }

    fn durable(&mut self, node: NodeId, write: &Write) {
        for (group, write) in SharedLog::parts(write) {
            match group {
                GroupId::DIRECTORY => self.directory.durable(node, &write),
                GroupId::COORDINATORS => self.coordinators.durable(node, &write),
                group => self.of(group).durable(node, &write),
            }
        }
    }

    fn crashed(&mut self, node: NodeId) {
        self.directory.crashed(node);
        self.coordinators.crashed(node);
        self.groups.values_mut().for_each(|invariants| invariants.crashed(node));
    }

    fn converged(&mut self, running: &Running<'_, Shards>) {
        let Some(nodes) = running.values().next().map(|server| server.nodes()) else { return };
        let running_members =
            |group: GroupId| group.members(nodes).filter_map(|node| Some((node, *running.get(&node)?)));
        self.directory.converged(running_members(GroupId::DIRECTORY).map(|(node, server)| (node, &server.directory)));
        self.coordinators
            .converged(running_members(GroupId::COORDINATORS).map(|(node, server)| (node, server.coordinator.raft())));
        for (group, invariants) in &mut self.groups {
            invariants.converged(running_members(*group).map(|(node, server)| (node, &server.groups[group])));
        }
    }

    fn no_leader_reason(&self) -> Option<String> {
        let in_groups = self
            .groups
            .iter()
            .find_map(|(group, invariants)| Some(format!("in {group} {}", invariants.no_leader_reason()?)));
        self.directory.no_leader_reason().or(in_groups).or_else(|| self.coordinators.no_leader_reason())
    }

    fn violation(&self) -> Option<(String, String)> {
        let shared = [
            (GroupId::DIRECTORY, self.directory.broken_rule()),
            (GroupId::COORDINATORS, self.coordinators.broken_rule()),
        ];
        let mut all = shared.into_iter().chain(self.groups.iter().map(|(group, raft)| (*group, raft.broken_rule())));
        let in_group =
            all.find_map(|(group, broken)| broken.map(|(name, text)| (name.to_owned(), format!("{group}: {text}"))));
        self.violation.clone().or(in_group)
    }
}

#[cfg(test)]
mod tests;
