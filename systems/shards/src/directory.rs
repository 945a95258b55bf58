//! The directory: which group owns which shard. All nodes replicate it.

use std::collections::BTreeSet;

use bytes::Bytes;
use rashomon_server::{RestoreError, StateMachine};
use serde::{Deserialize, Serialize};

use super::{GroupId, Groups, Ring, ShardId};

/// The owner of a shard.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Assignment {
    /// The group that owns the shard, or will own it when it has arrived.
    pub owner: GroupId,
    /// The group that it comes from, until it has arrived.
    pub from: Option<GroupId>,
    /// Grows with each move of the shard.
    pub epoch: u64,
    /// The group that should own it according to the ring.
    pub planned: GroupId,
}

/// A command in the log of the directory.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Command {
    /// A group may own shards.
    Join(GroupId),
    /// All shards of a group move away.
    Leave(GroupId),
    /// The owner of this epoch has the shard.
    Arrived { shard: ShardId, epoch: u64 },
}

/// The response to a command or a query.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum DirectoryOutput {
    /// The command was applied.
    Done,
    /// The groups can't be changed this way; the reason.
    Impossible(&'static str),
    /// Everything.
    Directory(Directory),
}

/// The replicated state.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Directory {
    /// The groups on the ring.
    groups: BTreeSet<GroupId>,
    /// The other groups.
    away: BTreeSet<GroupId>,
    /// How often the groups have changed.
    changes: u64,
    /// The owners, by shard.
    shards: Vec<Assignment>,
}

impl Directory {
    /// All groups are on the ring, and no shard has moved yet.
    #[must_use]
    pub fn new(groups: Groups, shards: u16) -> Self {
        let owners = Ring::new(groups.all()).assign(&vec![None; shards.into()]);
        let assigned = |owner| Assignment { owner, from: None, epoch: 1, planned: owner };
        let shards = owners.into_iter().map(assigned).collect();
        Self { groups: groups.all().collect(), away: BTreeSet::new(), changes: 0, shards }
    }

    /// All shards with their owners.
    pub fn shards(&self) -> impl Iterator<Item = (ShardId, Assignment)> {
        (0..).map(ShardId).zip(self.shards.iter().copied())
    }

    /// The owner of a shard.
    ///
    /// # Panics
    /// If there is no such shard.
    #[must_use]
    pub fn get(&self, shard: ShardId) -> Assignment {
        self.shards[usize::from(shard.0)]
    }

    /// The first shard that is on its way.
    #[must_use]
    pub fn moving(&self) -> Option<ShardId> {
        self.shards().find(|(_, assignment)| assignment.from.is_some()).map(|(shard, _)| shard)
    }

    /// A change that keeps shards moving: the owners leave in turn, and each one returns before the next one leaves.
    #[must_use]
    pub fn next_change(&self) -> Command {
        match self.away.first() {
            Some(group) => Command::Join(*group),
            None => {
                let owners: BTreeSet<GroupId> = self.shards.iter().map(|shard| shard.planned).collect();
                let turn = self.changes as usize / 2 % owners.len();
                Command::Leave(owners.into_iter().nth(turn).expect("there are that many owners"))
            }
        }
    }

    fn change(&mut self, command: Command) -> DirectoryOutput {
        let (group, before, after) = match command {
            Command::Arrived { shard, epoch } => return self.arrived(shard, epoch),
            Command::Leave(group) if self.groups.iter().eq([&group]) => {
                return DirectoryOutput::Impossible("the last group can't leave");
            }
            Command::Leave(group) => (group, &mut self.groups, &mut self.away),
            Command::Join(group) => (group, &mut self.away, &mut self.groups),
        };
        if !before.remove(&group) {
            return if after.contains(&group) {
                DirectoryOutput::Done
            } else {
                DirectoryOutput::Impossible("there is no such group")
            };
        }
        after.insert(group);
        self.changes += 1;
        let planned: Vec<Option<GroupId>> = self.shards.iter().map(|shard| Some(shard.planned)).collect();
        let planned = Ring::new(self.groups.iter().copied()).assign(&planned);
        self.shards.iter_mut().zip(planned).for_each(|(shard, planned)| shard.planned = planned);
        DirectoryOutput::Done
    }

    fn arrived(&mut self, shard: ShardId, epoch: u64) -> DirectoryOutput {
        if let Some(known) = self.shards.get_mut(usize::from(shard.0)).filter(|known| known.epoch == epoch) {
            known.from = None;
        }
        DirectoryOutput::Done
    }

    /// Starts the moves that are due. A group moves one shard at a time, and serves all others meanwhile.
    fn begin_moves(&mut self) {
        let mut busy: BTreeSet<GroupId> = self.shards.iter().filter_map(|shard| shard.from).collect();
        for shard in &mut self.shards {
            if shard.from.is_none() && shard.owner != shard.planned && busy.insert(shard.owner) {
                let from = Some(shard.owner);
                let owner = shard.planned;
                *shard = Assignment { owner, from, epoch: shard.epoch + 1, ..*shard };
            }
        }
    }
}

impl Command {
    pub(super) fn encode(self) -> Bytes {
        postcard::to_stdvec(&self).expect("numbers encode in memory").into()
    }
}

impl StateMachine for Directory {
    type Query = ();
    type Output = DirectoryOutput;

    fn apply(&mut self, _index: u64, command: &[u8]) -> DirectoryOutput {
        let Ok(command) = postcard::from_bytes(command) else {
            return DirectoryOutput::Impossible("the command makes no sense");
        };
        let output = self.change(command);
        self.begin_moves();
        output
    }

    fn query(&self, (): &()) -> DirectoryOutput {
        DirectoryOutput::Directory(self.clone())
    }

    fn snapshot(&self) -> Bytes {
        postcard::to_stdvec(self).expect("numbers encode in memory").into()
    }

    fn restore(&mut self, snapshot: &[u8]) -> Result<(), RestoreError> {
        *self = postcard::from_bytes(snapshot)
            .map_err(|error| RestoreError { reason: format!("the directory: {error}") })?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn apply(directory: &mut Directory, command: Command) -> DirectoryOutput {
        directory.apply(1, &command.encode())
    }

    /// Completes all moves, and returns their number.
    fn settle(directory: &mut Directory) -> usize {
        let mut moves = 0;
        while let Some(shard) = directory.moving() {
            let epoch = directory.get(shard).epoch;
            apply(directory, Command::Arrived { shard, epoch });
            moves += 1;
        }
        moves
    }

    #[test]
    fn a_group_that_leaves_moves_its_shards_one_at_a_time() {
        let mut directory = Directory::new(Groups { nodes: 3 }, 12);
        let owned = directory.shards().filter(|(_, shard)| shard.owner == GroupId(2)).count();
        assert_eq!(apply(&mut directory, Command::Leave(GroupId(2))), DirectoryOutput::Done);
        assert_eq!(directory.shards().filter(|(_, shard)| shard.from == Some(GroupId(2))).count(), 1);
        assert!(settle(&mut directory) >= owned);
        assert!(directory.shards().all(|(_, shard)| shard.owner != GroupId(2)));
        assert_eq!(apply(&mut directory, Command::Join(GroupId(2))), DirectoryOutput::Done);
        assert!(settle(&mut directory) > 0);
        assert!(directory.shards().any(|(_, shard)| shard.owner == GroupId(2)));
    }

    #[test]
    fn a_late_report_does_not_end_a_later_move() {
        let mut directory = Directory::new(Groups { nodes: 2 }, 1);
        let owner = directory.get(ShardId(0)).owner;
        apply(&mut directory, Command::Leave(owner));
        settle(&mut directory);
        apply(&mut directory, Command::Join(owner));
        let other = directory.get(ShardId(0)).owner;
        apply(&mut directory, Command::Leave(other));
        let moving = directory.get(ShardId(0));
        assert!(moving.from.is_some());
        apply(&mut directory, Command::Arrived { shard: ShardId(0), epoch: moving.epoch - 1 });
        assert_eq!(directory.get(ShardId(0)), moving);
    }

    #[test]
    fn impossible_changes_are_rejected() {
        let mut directory = Directory::new(Groups { nodes: 2 }, 4);
        assert_eq!(apply(&mut directory, Command::Leave(GroupId(1))), DirectoryOutput::Done);
        assert_eq!(
            apply(&mut directory, Command::Leave(GroupId(2))),
            DirectoryOutput::Impossible("the last group can't leave")
        );
        assert_eq!(
            apply(&mut directory, Command::Join(GroupId(9))),
            DirectoryOutput::Impossible("there is no such group")
        );
    }

    #[test]
    fn every_group_leaves_and_returns_in_turn() {
        let mut directory = Directory::new(Groups { nodes: 3 }, 8);
        let changes = (0..6).map(|_| {
            let change = directory.next_change();
            apply(&mut directory, change);
            change
        });
        let expected = [1, 2, 3].map(GroupId).map(|group| [Command::Leave(group), Command::Join(group)]);
        assert_eq!(changes.collect::<Vec<_>>(), expected.concat());
    }
}
