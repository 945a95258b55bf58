//! Verifies an order of transactions as evidence that a history satisfies a level.

use std::collections::{HashMap, HashSet};

use rashomon_history::Key;

use super::history::{Status, Step, Transactions};
use super::visible::{Ordered, Visible};
use crate::transactions::{Consistency, Event};
use crate::verify::verification::{Clock, Verification, Verified, refuted};

impl<'a> Transactions<'a> {
    /// Verifies that all committed transactions are in the order once, that the order respects what the level requires,
    /// and that every read returns the last write that is visible to it.
    pub(super) fn verify_order(&self, order: &[Event], level: Consistency, clock: &Clock) -> Verified {
        let commits: Vec<usize> = order.iter().filter(|event| !event.is_snapshot).map(|event| event.position).collect();
        let mut commit = vec![usize::MAX; self.all.len()];
        let mut begin = vec![usize::MAX; self.all.len()];
        for (index, event) in order.iter().enumerate() {
            self.get(event.position)?;
            let indices = if event.is_snapshot { &mut begin } else { &mut commit };
            if std::mem::replace(&mut indices[event.position], index) != usize::MAX {
                return Err(refuted(format!("the order contains operation {} twice", event.position)));
            }
        }
        for (position, transaction) in self.all.iter().enumerate() {
            if (transaction.status == Status::Committed && commit[position] == usize::MAX)
                || (transaction.status == Status::Failed && commit[position] != usize::MAX)
            {
                return Err(refuted(format!("operation {position} is missing in the order, or should be")));
            }
            begin[position] = begin[position].min(commit[position]);
        }
        self.keeps_time(order, level)?;
        let writers = self.writers(&commits, clock)?;
        self.keeps_lists(&writers, level)?;
        if !level.implies(Consistency::ReadCommitted) {
            return self.reads_were_written(&commits, level);
        }
        let wins = level.implies(Consistency::SnapshotIsolation) && !level.implies(Consistency::Serializable);
        for writers in writers.values().filter(|_| wins) {
            if let Some(pair) = writers.windows(2).find(|pair| commit[pair[0]] > begin[pair[1]]) {
                return Err(refuted(format!("operations {} and {} both committed a write", pair[0], pair[1])));
            }
        }
        let visible = Visible::at(level);
        // Only levels at which all earlier transactions are visible have snapshots. At the others, a transaction reads
        // when it commits.
        let mut index = commit;
        if visible == Visible::Earlier {
            return self.sees_newest(order, &index, level, clock);
        }
        index.iter_mut().filter(|index| **index == usize::MAX).for_each(|index| *index = 0);
        let process = self.processes(level);
        let readers = self.readers(visible);
        let ordered = Ordered { history: self, visible, index, writers, process, readers };
        for &reader in &commits {
            self.reads_are_possible(reader, level)?;
            for read in self.external(reader) {
                clock.tick()?;
                let is_early = read.source.is_some_and(|source| ordered.index[source] >= ordered.index[reader]);
                if is_early || ordered.overlooked(reader, read, clock)?.is_some() {
                    return Err(refuted(format!("operation {reader} does not see what is visible to it")));
                }
            }
        }
        Ok(())
    }

    /// Runs the transactions in this order, and verifies that every read returns the newest value.
    fn sees_newest(&self, order: &[Event], commit: &[usize], level: Consistency, clock: &Clock) -> Verified {
        let has_snapshots = order.iter().any(|event| event.is_snapshot);
        let mut newest: HashMap<&Key, usize> = HashMap::new();
        for event in order {
            let id = event.position;
            if event.is_snapshot || !has_snapshots {
                self.reads_are_possible(id, level)?;
                for read in self.external(id) {
                    clock.tick()?;
                    if newest.get(read.key).copied() != read.source {
                        return Err(refuted(format!("operation {id} does not see the newest value of {}", read.key)));
                    }
                }
            }
            if !event.is_snapshot && commit[id] != usize::MAX {
                newest.extend(self.all[id].steps.iter().filter_map(|step| step.written()).map(|(key, _)| (key, id)));
            }
        }
        Ok(())
    }

    /// Verifies that the values that each read returned were written.
    fn reads_were_written(&self, commits: &[usize], level: Consistency) -> Verified {
        for &id in commits {
            let reader = &self.all[id];
            if (0..reader.steps.len()).any(|index| self.is_impossible(id, reader, index, level)) {
                return Err(refuted(format!("operation {id} saw what nobody wrote")));
            }
        }
        Ok(())
    }

    /// Verifies that each read, by itself and within its own transaction, returned something that existed.
    fn reads_are_possible(&self, id: usize, level: Consistency) -> Verified {
        let reader = &self.all[id];
        for (index, step) in reader.steps.iter().enumerate().filter(|_| reader.status == Status::Committed) {
            let Some((key, observed)) = step.read(self.initial) else { continue };
            let is_own = reader.steps[..index].iter().any(|step| step.written().is_some_and(|(own, _)| own == key));
            let is_final = match (self.source((id, index), key, observed), observed) {
                (Some(Some(writer)), Some(observed)) => {
                    writer == id || self.all[writer].last_written(key) == Some(observed)
                }
                (Some(_), None) => true,
                (None, None) if matches!(step, Step::ReadList(..)) => true,
                (Some(None), Some(_)) => false,
                (None, None) => is_own,
                (None, Some(observed)) => is_own && matches!(step, Step::Read(..)) && self.is_written(key, observed),
            };
            if !is_final || self.contradicts_own(reader, index, level) {
                let observed = observed.unwrap_or(self.initial);
                return Err(refuted(format!("operation {id} can't have read {observed} from {key}")));
            }
        }
        Ok(())
    }

    /// Verifies that the order respects real time and the order of each process, if the level requires it.
    fn keeps_time(&self, order: &[Event], level: Consistency) -> Verified {
        let is_strict = level.implies(Consistency::StrongReadUncommitted);
        let has_processes = level.implies(Consistency::StrongSessionReadUncommitted);
        let mut first_completion = u64::MAX;
        let mut over_in: HashMap<u64, (u64, usize)> = HashMap::new();
        let has_snapshots = order.iter().any(|event| event.is_snapshot);
        for event in order.iter().rev() {
            let one = &self.all[event.position];
            if event.is_snapshot || !has_snapshots {
                let later = over_in
                    .get(&one.process)
                    .filter(|(first_completion, id)| *first_completion <= one.invoked && *id != event.position);
                if is_strict && first_completion < one.invoked || has_processes && later.is_some() {
                    return Err(refuted(format!("operation {} comes before one that was over", event.position)));
                }
            }
            if !event.is_snapshot {
                first_completion = first_completion.min(one.completed);
                let last = over_in.entry(one.process).or_insert((u64::MAX, event.position));
                *last = (*last).min((one.completed, event.position));
            }
        }
        Ok(())
    }

    fn writers(&self, commits: &[usize], clock: &Clock) -> Result<HashMap<&'a Key, Vec<usize>>, Verification> {
        let mut writers: HashMap<&Key, Vec<usize>> = HashMap::new();
        for &id in commits {
            clock.tick()?;
            for (key, _) in self.all[id].steps.iter().filter_map(|step| step.written()) {
                let writers = writers.entry(key).or_default();
                if writers.last() != Some(&id) {
                    writers.push(id);
                }
            }
        }
        Ok(writers)
    }

    /// Verifies that the lists grew in this order. Below read committed, they may contain elements of failed
    /// transactions, and need not agree.
    fn keeps_lists(&self, writers: &HashMap<&'a Key, Vec<usize>>, level: Consistency) -> Verified {
        let is_committed = level.implies(Consistency::ReadCommitted);
        let lists = self.all.iter().filter(|one| one.status == Status::Committed).flat_map(|one| &one.steps);
        let odd = lists.filter_map(|step| match step {
            Step::ReadList(key, list) if !self.longest[key].starts_with(list) => Some(*key),
            _ => None,
        });
        let odd: HashSet<&Key> = odd.collect();
        for (key, longest) in self.longest.iter().filter(|(key, _)| is_committed || !odd.contains(*key)) {
            let of_key = writers.get(key).map_or(&[][..], Vec::as_slice);
            let grows = if is_committed {
                let appended =
                    of_key.iter().flat_map(|id| self.all[*id].steps.iter().filter_map(|step| step.written()));
                let mut appended = appended.filter(|(own, _)| own == key).map(|(_, value)| value);
                longest.iter().all(|value| appended.next() == Some(value))
            } else {
                let index = |writer| of_key.iter().position(|id| *id == writer);
                longest.iter().filter_map(|value| self.writer(key, value).map(index)).is_sorted()
            };
            if odd.contains(key) || !grows {
                return Err(refuted(format!("the list {key} did not grow in this order")));
            }
        }
        Ok(())
    }

    /// For each transaction, the previous one of its process.
    fn processes(&self, level: Consistency) -> HashMap<usize, usize> {
        let mut ids: Vec<usize> = (0..self.all.len()).filter(|id| self.all[*id].status == Status::Committed).collect();
        ids.retain(|_| level.implies(Consistency::StrongSessionReadUncommitted));
        ids.sort_by_key(|id| (self.all[*id].process, self.all[*id].invoked));
        let pairs = ids.windows(2).filter(|pair| self.all[pair[0]].process == self.all[pair[1]].process);
        pairs.map(|pair| (pair[1], pair[0])).collect()
    }

    fn readers(&self, visible: Visible) -> HashMap<(&'a Key, Option<usize>), Vec<usize>> {
        let mut readers: HashMap<_, Vec<usize>> = HashMap::new();
        let updates = (0..self.all.len()).filter(|id| visible == Visible::EarlierUpdates && self.all[*id].has_writes());
        for id in updates {
            self.external(id).for_each(|read| readers.entry((read.key, read.source)).or_default().push(id));
        }
        readers
    }
}
