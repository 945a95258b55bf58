//! How each process goes through a log.
//!
//! A process that assigned itself logs by name reads on where it stopped. One that named none, as Kafka's subscribers do, may
//! get a log back at another place whenever its group is balanced anew: only what one operation brought is in order.

use rashomon_history::Call;

use super::super::report::AnomalyKind;
use super::super::run::{Halt, Numbers, Run};
use super::records::{NONE, Ranks, Records};

/// A record that a process polled, or that it no longer reads on where it stopped.
#[derive(Clone, Copy)]
struct Step {
    position: u32,
    /// The slot of the record; [`NONE`] of a new beginning.
    slot: u32,
}

/// A process, as far as its steps are known.
#[derive(Clone, Copy, Default)]
struct Reader {
    /// How often it began anew.
    beginnings: u32,
    is_subscribed: bool,
}

pub(super) struct Polls {
    /// By invocation; those of one process are in their order.
    steps: Vec<Step>,
}

impl Polls {
    pub(super) fn new() -> Self {
        Self { steps: Vec::new() }
    }

    /// From here on a process reads elsewhere.
    pub(super) fn begin(&mut self, run: &mut Run<'_>, position: u32) -> Result<(), Halt> {
        run.push(&mut self.steps, Step { position, slot: NONE })
    }

    pub(super) fn poll(&mut self, run: &mut Run<'_>, slot: u32, position: u32) -> Result<(), Halt> {
        run.push(&mut self.steps, Step { position, slot })
    }

    /// Finds the steps of a process that go back in a log, stay where it was, or leave out a record.
    pub(super) fn check<'a>(&self, run: &mut Run<'a>, records: &Records<'a>, ranks: &Ranks) -> Result<(), Halt> {
        let mut processes: Numbers<u64> = Numbers::new();
        let mut readers: Vec<Reader> = Vec::new();
        let mut streams: Numbers<(usize, u32)> = Numbers::new();
        // The last step of each process in each log, and how often the process had begun anew by then.
        let mut last: Vec<(Step, u32)> = Vec::new();
        for step in &self.steps {
            run.step()?;
            let process = processes.number(run, run.operation(step.position).process.0)?;
            if process == readers.len() {
                run.push(&mut readers, Reader::default())?;
            }
            let reader = &mut readers[process];
            if step.slot == NONE {
                reader.beginnings += 1;
                if let Call::Assign { keys } = &run.operation(step.position).call {
                    reader.is_subscribed = keys.is_empty();
                }
                continue;
            }
            let (log, _) = records.place(step.slot);
            let stream = streams.number(run, (process, log))?;
            let now = (*step, reader.beginnings);
            if stream == last.len() {
                run.push(&mut last, now)?;
                continue;
            }
            let (before, beginnings) = std::mem::replace(&mut last[stream], now);
            let is_one_operation =
                run.operation(before.position).invoke_index == run.operation(step.position).invoke_index;
            if beginnings == reader.beginnings && (is_one_operation || !reader.is_subscribed) {
                hold_against(run, records, ranks, before, *step);
            }
        }
        Ok(())
    }
}

fn hold_against<'a>(run: &mut Run<'a>, records: &Records<'a>, ranks: &Ranks, before: Step, now: Step) {
    let [from, to] = [before, now].map(|step| ranks.rank_of[step.slot as usize]);
    let (log, offset) = records.place(now.slot);
    let (_, offset_before) = records.place(before.slot);
    let key = Some(records.key(log));
    if to <= from {
        run.violation(AnomalyKind::NonmonotonicPoll, key, &[before.position, now.position], |story| {
            let what = if to == from { "stayed at" } else { "went back to" };
            format!(
                "{} and came to offset {offset_before}; then it {what} {offset}: {}.",
                story.whole(before.position),
                story.whole(now.position)
            )
        });
    } else if to - from > 1 {
        let skipped = ranks.slots[from as usize + 1];
        let (told_by, (_, skipped)) = (records.told_by(skipped), records.place(skipped));
        let more = to - from - 2;
        run.violation(AnomalyKind::PollSkip, key, &[before.position, now.position, told_by], |story| {
            let others = if more == 0 { String::new() } else { format!(" and {more} more") };
            format!(
                "{} and came to offset {offset_before}; then it went on with {offset}: {}. It left out offset \
                 {skipped}{others}: {}.",
                story.whole(before.position),
                story.whole(now.position),
                story.whole(told_by)
            )
        });
    }
}
