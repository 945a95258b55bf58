//! What a history shows about the records of its logs: their sends, offsets and polls, and which of them committed.

use rashomon_history::{Call, Key, Operation, Outcome, Record, Value};

use crate::properties::run::{Halt, Numbers, Run};
use crate::recorded::describe::Describer;

/// One value of one log. Operations are given by their positions.
#[derive(Clone, Copy)]
pub(super) struct Entry<'a> {
    pub(super) log: u32,
    pub(super) value: &'a Value,
    /// The number of sends that did not fail, and the first of them.
    pub(super) sends: u32,
    pub(super) first_send: Option<u32>,
    pub(super) first_failed_send: Option<u32>,
    /// The number of sends that are known to have committed.
    pub(super) committed: u32,
    /// Of the polls that returned the value, the one that completed first.
    pub(super) first_poll: Option<Report>,
    /// The number of offsets that have the value, and the first two of them.
    pub(super) offsets: u32,
    pub(super) first_reports: [Option<Report>; 2],
    /// The number of offsets at which a poll that did not fail returned the value.
    pub(super) consumed: u32,
}

impl Entry<'_> {
    /// The send that all records with this value come from; `None` if the value was sent several times.
    pub(super) fn only_send(&self) -> Option<u32> {
        self.first_send.filter(|_| self.sends == 1)
    }
}

/// A send or a poll that shows a value at an offset.
#[derive(Clone, Copy)]
pub(super) struct Report {
    pub(super) operation: u32,
    pub(super) entry: u32,
    pub(super) offset: u64,
}

/// A value at an offset.
#[derive(Clone, Copy)]
pub(super) struct Slot {
    /// The send, if it is known to have committed; otherwise the first poll.
    pub(super) report: Report,
    /// A poll that returned the record: if possible one that did not fail.
    pub(super) poll: Option<u32>,
}

pub(super) struct Records<'a> {
    log_numbers: Numbers<&'a Key>,
    keys: Vec<&'a Key>,
    entry_numbers: Numbers<(&'a Key, &'a Value)>,
    pub(super) entries: Vec<Entry<'a>>,
    slot_numbers: Numbers<(u32, u64)>,
    slots: Vec<Slot>,
    /// The report of each slot, sorted by log and offset.
    pub(super) sorted: Vec<Report>,
    /// For each operation, the first step of its transaction.
    transactions: Vec<u32>,
    /// For the first step of each transaction with an unknown outcome, the first poll of one of its records.
    commit_proofs: Vec<Option<Report>>,
}

impl<'a> Records<'a> {
    pub(super) fn of(run: &mut Run<'a>) -> Result<Self, Halt> {
        let mut records = Self {
            log_numbers: Numbers::new(),
            keys: Vec::new(),
            entry_numbers: Numbers::new(),
            entries: Vec::new(),
            slot_numbers: Numbers::new(),
            slots: Vec::new(),
            sorted: Vec::new(),
            transactions: run.filled(run.operations.len(), 0)?,
            commit_proofs: run.filled(run.operations.len(), None)?,
        };
        let mut previous = None;
        for index in 0..run.order.len() {
            run.step()?;
            let position = run.order[index];
            let operation = run.operation(position);
            let first_step = previous.filter(|first| {
                operation.log_details().continues_transaction && run.operation(*first).process == operation.process
            });
            records.transactions[position as usize] = *previous.insert(first_step.unwrap_or(position));
            if let Call::Send { key, value } = &operation.call {
                records.add_send(run, key, value, position)?;
            }
            for record in operation.polled_records().unwrap_or_default() {
                run.step()?;
                records.add_polled(run, record, position)?;
            }
        }
        records.find_commit_proofs(run)?;
        records.add_committed_sends(run)?;
        records.sort(run)?;
        Ok(records)
    }

    fn add_entry(&mut self, run: &mut Run<'a>, key: &'a Key, value: &'a Value) -> Result<usize, Halt> {
        let number = self.entry_numbers.number(run, (key, value))?;
        if number == self.entries.len() {
            let log = self.log_numbers.number(run, key)?;
            if log == self.keys.len() {
                run.push(&mut self.keys, key)?;
            }
            let entry = Entry {
                log: log as u32,
                value,
                sends: 0,
                first_send: None,
                first_failed_send: None,
                committed: 0,
                first_poll: None,
                offsets: 0,
                first_reports: [None; 2],
                consumed: 0,
            };
            run.push(&mut self.entries, entry)?;
        }
        Ok(number)
    }

    fn add_slot(&mut self, run: &mut Run<'a>, report: Report) -> Result<&mut Slot, Halt> {
        let number = self.slot_numbers.number(run, (report.entry, report.offset))?;
        if number == self.slots.len() {
            run.push(&mut self.slots, Slot { report, poll: None })?;
        }
        Ok(&mut self.slots[number])
    }

    fn add_send(&mut self, run: &mut Run<'a>, key: &'a Key, value: &'a Value, send: u32) -> Result<(), Halt> {
        let number = self.add_entry(run, key, value)?;
        let entry = &mut self.entries[number];
        if has_failed(run.operation(send)) {
            entry.first_failed_send.get_or_insert(send);
        } else {
            entry.first_send.get_or_insert(send);
            entry.sends += 1;
        }
        Ok(())
    }

    fn add_polled(&mut self, run: &mut Run<'a>, record: &'a Record, poll: u32) -> Result<(), Halt> {
        let number = self.add_entry(run, &record.key, &record.value)?;
        let report = Report { operation: poll, entry: number as u32, offset: record.offset };
        keep_earlier(run, &mut self.entries[number].first_poll, report);
        let slot = self.add_slot(run, report)?;
        if slot.poll.is_none_or(|earlier| has_failed(run.operation(earlier))) {
            slot.poll = Some(poll);
        }
        Ok(())
    }

    /// A transaction with an unknown outcome has committed if one of its records was polled.
    fn find_commit_proofs(&mut self, run: &mut Run<'a>) -> Result<(), Halt> {
        for entry in &self.entries {
            run.step()?;
            if let (Some(send), Some(poll)) = (entry.only_send(), entry.first_poll)
                && !is_ok(run.operation(send))
            {
                keep_earlier(run, &mut self.commit_proofs[self.transactions[send as usize] as usize], poll);
            }
        }
        Ok(())
    }

    fn add_committed_sends(&mut self, run: &mut Run<'a>) -> Result<(), Halt> {
        for index in 0..run.order.len() {
            run.step()?;
            let send = run.order[index];
            let Some(entry) = self.committed_entry(run, send) else { continue };
            self.entries[entry as usize].committed += 1;
            if let Some(offset) = run.operation(send).sent_offset() {
                let report = Report { operation: send, entry, offset };
                self.add_slot(run, report)?.report = report;
            }
        }
        Ok(())
    }

    fn sort(&mut self, run: &mut Run<'a>) -> Result<(), Halt> {
        run.hold(self.slots.len() * size_of::<Report>())?;
        let mut sorted = Vec::with_capacity(self.slots.len());
        for Slot { report, poll } in &self.slots {
            run.step()?;
            let entry = &mut self.entries[report.entry as usize];
            if let Some(free) = entry.first_reports.get_mut(entry.offsets as usize) {
                *free = Some(*report);
            }
            entry.offsets += 1;
            entry.consumed += u32::from(poll.is_some_and(|poll| !has_failed(run.operation(poll))));
            sorted.push(*report);
        }
        sorted.sort_unstable_by_key(|report| (self.location(*report), report.entry));
        self.sorted = sorted;
        Ok(())
    }

    pub(super) fn logs(&self) -> usize {
        self.keys.len()
    }

    /// The number of a log; `None` if nothing was sent to it or polled from it.
    pub(super) fn log(&self, key: &'a Key) -> Option<usize> {
        self.log_numbers.get(key)
    }

    pub(super) fn entry(&self, entry: u32) -> &Entry<'a> {
        &self.entries[entry as usize]
    }

    pub(super) fn key(&self, entry: u32) -> &'a Key {
        self.keys[self.entry(entry).log as usize]
    }

    /// The log and the offset.
    pub(super) fn location(&self, report: Report) -> (u32, u64) {
        (self.entry(report.entry).log, report.offset)
    }

    pub(super) fn slot(&self, entry: u32, offset: u64) -> Option<Slot> {
        self.slot_numbers.get((entry, offset)).map(|number| self.slots[number])
    }

    /// The first step of the transaction that an operation is part of.
    pub(super) fn transaction(&self, operation: u32) -> u32 {
        self.transactions[operation as usize]
    }

    /// The poll that shows that a send with an unknown outcome committed.
    pub(super) fn commit_proof(&self, send: u32) -> Option<Report> {
        self.commit_proofs[self.transaction(send) as usize]
    }

    /// The entry of the operation, if it is a send that is known to have committed.
    pub(super) fn committed_entry(&self, run: &Run<'a>, position: u32) -> Option<u32> {
        let operation = run.operation(position);
        let Call::Send { key, value } = &operation.call else { return None };
        let is_committed = is_ok(operation) || self.commit_proof(position).is_some();
        is_committed.then(|| self.entry_numbers.get((key, value))).flatten().map(|entry| entry as u32)
    }

    pub(super) fn polled(&self, run: &Run<'a>, poll: u32) -> impl Iterator<Item = Report> + use<'_, 'a> {
        run.operation(poll).polled_records().unwrap_or_default().iter().filter_map(move |record| {
            let entry = self.entry_numbers.get((&record.key, &record.value))? as u32;
            Some(Report { operation: poll, entry, offset: record.offset })
        })
    }

    /// The first known record of the same log, if it has a lower offset.
    pub(super) fn before(&self, higher: Report) -> Option<Report> {
        let log = self.entry(higher.entry).log;
        let first = self.sorted.partition_point(|report| self.location(*report) < (log, 0));
        self.sorted.get(first).copied().filter(|first| self.location(*first) < self.location(higher))
    }

    /// The first known record of the same log that lies between two records.
    pub(super) fn between(&self, lower: Report, higher: Report) -> Option<Report> {
        if higher.offset.saturating_sub(lower.offset) < 2 {
            return None;
        }
        let next = self.sorted.partition_point(|report| self.location(*report) <= self.location(lower));
        self.sorted.get(next).copied().filter(|next| self.location(*next) < self.location(higher))
    }

    /// The operations that prove a report: for a send with an unknown outcome also the poll that shows its commit.
    pub(super) fn evidence(&self, run: &Run<'a>, reports: &[Report]) -> Vec<u32> {
        let proofs = reports.iter().filter_map(|report| self.needed_proof(run.describer, *report));
        reports.iter().copied().chain(proofs).map(|report| report.operation).collect()
    }

    fn needed_proof(&self, describer: Describer<'_>, report: Report) -> Option<Report> {
        let is_send = matches!(describer.operations[report.operation as usize].call, Call::Send { .. });
        self.commit_proof(report.operation).filter(|_| is_send)
    }

    /// "process 3 polled 7 from offset 2 of x, from 1.204 s to 1.210 s". Leaves out the other records of a poll.
    pub(super) fn describe(&self, describer: Describer<'_>, report: Report) -> String {
        let value = self.entry(report.entry).value;
        let key = self.key(report.entry);
        let process = describer.process(report.operation);
        let offset = report.offset;
        let did = match describer.operations[report.operation as usize].call {
            Call::Send { .. } => format!("{process} sent {value} to offset {offset} of {key}"),
            _ => format!("{process} polled {value} from offset {offset} of {key}"),
        };
        let described = describer.with_outcome(&did, report.operation);
        match self.needed_proof(describer, report) {
            Some(proof) => format!("{described} (its transaction committed: {})", self.describe(describer, proof)),
            None => described,
        }
    }
}

/// Keeps the poll that completed first.
fn keep_earlier(run: &Run<'_>, kept: &mut Option<Report>, poll: Report) {
    let time = |poll: Report| received_by(run.operation(poll.operation));
    if kept.is_none_or(|kept| time(poll) < time(kept)) {
        *kept = Some(poll);
    }
}

pub(super) fn is_ok(operation: &Operation) -> bool {
    matches!(operation.outcome, Outcome::Ok(_))
}

pub(super) fn has_failed(operation: &Operation) -> bool {
    matches!(operation.outcome, Outcome::Fail(_))
}

/// The latest event by which a poll had its records. Unlike its effect, this is known for an `info`, too.
pub(super) fn received_by(poll: &Operation) -> u64 {
    poll.complete_index.unwrap_or(u64::MAX)
}
