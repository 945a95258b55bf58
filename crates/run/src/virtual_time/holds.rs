//! Shows where threads were held.

use rashomon_core::Time;
use rashomon_events::{Action, Event};
use rashomon_report::describe::between;
use rashomon_report::{OperationRecord, Remark, VerdictFile};
use rashomon_supervisor::HeldThread;

/// It has one line for each hold.
pub(super) const HOLDS_FILE: &str = "holds.log";
const MAX_NAMED_HOLDS: usize = 4;

pub(super) fn log(holds: &[HeldThread]) -> String {
    holds.iter().map(|hold| describe(hold) + "\n").collect()
}

/// For a failed run: all holds if they are few, or else those during the operations of the first violation.
pub(super) fn remark(holds: &[HeldThread], verdict: &VerdictFile) -> Option<Remark> {
    let operations = &verdict.anomalies.first()?.operations;
    let end = |operation: &OperationRecord| operation.completed_ns.unwrap_or(Time::MAX);
    // An operation may be the one that was held, or one that has overtaken it.
    let overlaps = |hold: &&HeldThread| operations.iter().any(|it| it.invoked_ns <= hold.to && hold.from <= end(it));
    let during = Vec::from_iter(holds.iter().filter(overlaps).take(MAX_NAMED_HOLDS).map(describe));
    let (title, mut sentences) = match holds.len() {
        0..=MAX_NAMED_HOLDS => ("holds", holds.iter().map(describe).collect()),
        _ if holds.iter().all(|hold| hold.place == holds[0].place) => {
            ("holds", vec![format!("Each thread was held {}", holds[0].place)])
        }
        _ if during.is_empty() => ("holds", vec!["To see which ones the failure needs, use `rashomon shrink`".into()]),
        _ => ("holds during the operations of the violation", during),
    };
    sentences.push(format!("{HOLDS_FILE} lists all holds."));
    Some(Remark { title: title.into(), text: sentences.join(". "), source: None })
}

pub(super) fn event(hold: &HeldThread) -> Event {
    let HeldThread { host, program, thread, from, to, place, .. } = hold;
    let text = format!("thread {thread} of {program} was held for {} {place}", between(*from, *to));
    let action = Action::Hold { text: rashomon_command::masked(&text).into(), until_ns: *to };
    Event { time: *from, node: host.parse().ok(), action }
}

fn describe(hold: &HeldThread) -> String {
    let HeldThread { host, program, thread, from, to, place, .. } = hold;
    format!("{from}: thread {thread} of {program} on {host} was held for {} {place}", between(*from, *to))
}
