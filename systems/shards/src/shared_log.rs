//! The members of several Raft groups share one log on disk.
//!
//! Each record starts with its group. If one group replaces its log with a snapshot, the whole log is replaced: with the
//! snapshots of all groups, and what they have written since. So this is kept in memory, too.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use rashomon_server::{RecoverError, Recovered, Write, WriteId};

use super::GroupId;

/// The snapshot of a group, and its records since.
type Contents = (GroupId, Option<Bytes>, Vec<Bytes>);

/// The log of a node.
#[derive(Debug, Default)]
pub(super) struct SharedLog {
    groups: BTreeMap<GroupId, Recovered>,
    last_id: WriteId,
    /// Writes that are not durable yet: the ID here, and the ID in the group.
    in_flight: VecDeque<(WriteId, GroupId, WriteId)>,
}

impl SharedLog {
    /// Reads what all groups have written.
    ///
    /// # Errors
    /// [`RecoverError`] if the disk does not hold what a node of this version wrote.
    pub(super) fn recover(recovered: Recovered) -> Result<Self, RecoverError> {
        let mut log = Self::default();
        if let Some(snapshot) = recovered.snapshot {
            let groups: Vec<Contents> = postcard::from_bytes(&snapshot).map_err(RecoverError::Snapshot)?;
            log.groups =
                groups.into_iter().map(|(group, snapshot, records)| (group, Recovered { snapshot, records })).collect();
        }
        for (number, record) in (1..).zip(recovered.records) {
            let (group, record) = split(&record).map_err(|error| RecoverError::Record { number, error })?;
            log.groups.entry(group).or_default().records.push(record);
        }
        Ok(log)
    }

    /// What a group has written.
    pub(super) fn of(&self, group: GroupId) -> Recovered {
        self.groups.get(&group).cloned().unwrap_or_default()
    }

    /// Turns the write of a group into one of the node.
    pub(super) fn write(&mut self, group: GroupId, id: WriteId, write: Write) -> (WriteId, Write) {
        self.last_id.0 += 1;
        self.in_flight.push_back((self.last_id, group, id));
        let own = self.groups.entry(group).or_default();
        let write = match write {
            Write::Append(records) => {
                let tagged = records.iter().map(|record| encode(&(group, record))).collect();
                own.records.extend(records);
                Write::Append(tagged)
            }
            Write::Checkpoint { snapshot, tail } => {
                *own = Recovered { snapshot: Some(snapshot), records: tail };
                let contents =
                    |(group, log): (&GroupId, &Recovered)| (*group, log.snapshot.clone(), log.records.clone());
                let groups: Vec<Contents> = self.groups.iter().map(contents).collect();
                Write::Checkpoint { snapshot: encode(&groups), tail: Vec::new() }
            }
        };
        (self.last_id, write)
    }

    /// The write `id` and all before it are durable. Returns the writes of the groups.
    pub(super) fn on_durable(&mut self, id: WriteId) -> Vec<(GroupId, WriteId)> {
        let durable = self.in_flight.partition_point(|(own, ..)| *own <= id);
        self.in_flight.drain(..durable).map(|(_, group, id)| (group, id)).collect()
    }

    /// The writes of the groups in a write of the node.
    pub(super) fn parts(write: &Write) -> Vec<(GroupId, Write)> {
        match write {
            Write::Append(records) => {
                let parts = records.iter().filter_map(|record| split(record).ok());
                parts.map(|(group, record)| (group, Write::Append(vec![record]))).collect()
            }
            Write::Checkpoint { snapshot, .. } => {
                let groups: Vec<Contents> = postcard::from_bytes(snapshot).unwrap_or_default();
                let part =
                    |(group, snapshot, tail): Contents| Some((group, Write::Checkpoint { snapshot: snapshot?, tail }));
                groups.into_iter().filter_map(part).collect()
            }
        }
    }
}

fn encode(value: &impl serde::Serialize) -> Bytes {
    postcard::to_stdvec(value).expect("numbers and bytes encode in memory").into()
}

fn split(record: &[u8]) -> Result<(GroupId, Bytes), postcard::Error> {
    postcard::from_bytes(record)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn append(record: &'static str) -> Write {
        Write::Append(vec![Bytes::from_static(record.as_bytes())])
    }

    #[test]
    fn every_group_recovers_its_own_writes() {
        let first = GroupId(1);
        let second = GroupId(2);
        let mut log = SharedLog::default();
        let mut disk = Recovered::default();
        let checkpoint = Write::Checkpoint { snapshot: "s".into(), tail: vec!["t".into()] };
        let writes = [
            (first, append("a")),
            (second, append("b")),
            (first, checkpoint),
            (second, append("c")),
            (first, append("d")),
        ];
        for (group, write) in writes {
            match log.write(group, WriteId(7), write).1 {
                Write::Append(records) => disk.records.extend(records),
                Write::Checkpoint { snapshot, tail } => disk = Recovered { snapshot: Some(snapshot), records: tail },
            }
        }
        let log = SharedLog::recover(disk).unwrap();
        assert_eq!(log.of(first), Recovered { snapshot: Some("s".into()), records: vec!["t".into(), "d".into()] });
        assert_eq!(log.of(second), Recovered { snapshot: None, records: vec!["b".into(), "c".into()] });
        assert_eq!(log.of(GroupId(3)), Recovered::default());
    }

    #[test]
    fn a_durable_write_covers_those_before_it() {
        let mut log = SharedLog::default();
        let ids: Vec<WriteId> =
            [(1, 1), (2, 1), (1, 2)].map(|(group, id)| log.write(GroupId(group), WriteId(id), append("x")).0).into();
        assert_eq!(log.on_durable(ids[1]), [(GroupId(1), WriteId(1)), (GroupId(2), WriteId(1))]);
        assert_eq!(log.on_durable(ids[2]), [(GroupId(1), WriteId(2))]);
    }
}
