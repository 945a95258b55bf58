//! Compares what the members of a stopped cluster have on their disks.

use crate::{Payload, StateMachine};
use rashomon_core::NodeId;

/// The name of a rule, and how it was broken.
type Checked = Result<(), (&'static str, String)>;

/// The log of a member that was just recovered.
pub struct StoredLog<'a, M> {
    /// The member.
    pub node: NodeId,
    /// The state in its snapshot.
    pub machine: &'a M,
    /// The last index in its snapshot.
    pub base: u64,
    /// The entries after `base`, with their terms. Entries with equal index and term must be equal.
    pub entries: Vec<(u64, &'a Payload)>,
    /// The last index for which it has stored anything.
    pub last_index: u64,
    /// It knew that the entries up to here are committed.
    pub commit_index: u64,
    /// Its term.
    pub term: u64,
    /// The voters that committed the entry at the commit index; empty if they are not known.
    pub voters: &'a [NodeId],
}

impl<M: StateMachine + Clone> StoredLog<'_, M> {
    /// Checks the logs of all members of one cluster.
    ///
    /// # Errors
    /// The name of the first rule that they break, and an explanation.
    pub fn compare(logs: &[Self]) -> Checked {
        for (position, log) in logs.iter().enumerate() {
            if let Some((term, _)) = log.entries.last().filter(|(term, _)| *term > log.term) {
                return Err((
                    "monotonic-term",
                    format!("{} has stored term {}, but an entry of term {term}", log.node, log.term),
                ));
            }
            logs[..position].iter().try_for_each(|other| log.agrees_with(other))?;
        }
        let Some(Self { node, commit_index, voters, .. }) = logs.iter().max_by_key(|log| log.commit_index) else {
            return Ok(());
        };
        let holders = logs.iter().filter(|log| voters.contains(&log.node) && log.last_index >= *commit_index).count();
        if 2 * holders <= voters.len() && !voters.is_empty() {
            return Err((
                "commit-majority",
                format!(
                    "{node} had committed entry {commit_index}, but only {holders} of {} voters have stored it",
                    voters.len()
                ),
            ));
        }
        Ok(())
    }

    fn agrees_with(&self, other: &Self) -> Checked {
        let one = self.node;
        let two = other.node;
        let base = self.base.max(other.base);
        let committed = self.commit_index.min(other.commit_index);
        let both = (base + 1..).map_while(|index| Some((index, self.get(index)?, other.get(index)?)));
        // Logs must agree up to the last entry with the same term (log matching).
        let matching = both.clone().filter(|(_, own, others)| own.0 == others.0).last();
        let agreed = matching.map_or(0, |(index, ..)| index).max(committed);
        if let Some((index, ..)) =
            both.take_while(|(index, ..)| *index <= agreed).find(|(_, own, others)| own != others)
        {
            return Err((
                "log-matching",
                format!(
                    "{one} and {two} have stored different entries at index {index}, but must agree up to {agreed}"
                ),
            ));
        }
        match (agreed >= base).then(|| self.state_at(base).zip(other.state_at(base))).flatten() {
            Some((own, others)) if own.snapshot() != others.snapshot() => Err((
                "same-state",
                format!("the data of {one} differs from that of {two} after entry {base}: {}", own.difference(&others)),
            )),
            Some(_) | None => Ok(()),
        }
    }

    fn get(&self, index: u64) -> Option<(u64, &Payload)> {
        self.entries.get(usize::try_from(index - self.base - 1).ok()?).copied()
    }

    /// The state after an entry; `None` if the log is too short.
    pub fn state_at(&self, until: u64) -> Option<M> {
        let mut machine = self.machine.clone();
        for index in self.base + 1..=until {
            if let (_, Payload::Command(command)) = self.get(index)? {
                machine.apply(index, command);
            }
        }
        Some(machine)
    }
}
