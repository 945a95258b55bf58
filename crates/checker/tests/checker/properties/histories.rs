//! Small recorded histories, and counts over many of them.

use std::time::Duration;

use rashomon_checker::properties::{Property, PropertyReport};
use rashomon_checker::verify::{Verification, verify_property};
use rashomon_checker::{Options, Verdict};
use rashomon_history::{Call, Operation, Outcome, ProcessId, Returned, Time};

use crate::source::Source;

/// An operation whose events have these positions, one millisecond each.
pub(crate) fn operation(process: u64, call: Call, outcome: Outcome, invoked: u64, completed: u64) -> Operation {
    const MILLISECOND: u64 = 1_000_000;
    Operation {
        invoked: Time(invoked * MILLISECOND),
        completed: Some(Time(completed * MILLISECOND)),
        ..Operation::new(ProcessId(process), call, outcome, invoked, Some(completed))
    }
}

/// A random interval below `times`, short or long.
pub(super) fn interval(source: &mut Source, times: u64) -> (u64, u64) {
    let width = if source.percent(50) { 3 } else { times };
    let invoked = source.below(times);
    (invoked, invoked + source.below(times - invoked).min(source.below(width)))
}

/// The intervals of processes that each run one operation after the other, with at most `max` operations in total:
/// process, invocation and completion. They are sorted by invocation, and all invocations are different.
pub(super) fn sessions(source: &mut Source, processes: u64, max: u64) -> Vec<(u64, u64, u64)> {
    let mut intervals: Vec<(u64, u64, u64)> = Vec::new();
    for process in 0..processes {
        let mut time = 0;
        for _ in 0..1 + source.below(max / processes) {
            let invoked = time + 1 + source.below(4);
            let completed = invoked + 1 + source.below(4);
            // Events of different processes have different positions.
            intervals.push((process, invoked * processes + process, completed * processes + process));
            time = completed;
        }
    }
    intervals.sort_by_key(|(_, invoked, _)| *invoked);
    intervals
}

/// Whether the same process invoked one operation before the other.
pub(super) fn is_earlier(one: &Operation, other: &Operation) -> bool {
    one.process == other.process && one.invoke_index < other.invoke_index
}

/// `ok` with this result, or one of the other outcomes.
pub(super) fn outcome(source: &mut Source, returned: Returned, unknown_percent: u64, failed_percent: u64) -> Outcome {
    match source.below(100) {
        percent if percent < unknown_percent => Outcome::Info("timed out".into()),
        percent if percent < unknown_percent + failed_percent => Outcome::Fail("refused".into()),
        _ => Outcome::Ok(returned),
    }
}

pub(super) fn is_ok(operation: &Operation) -> bool {
    matches!(operation.outcome, Outcome::Ok(_))
}

pub(super) fn is_failed(operation: &Operation) -> bool {
    matches!(operation.outcome, Outcome::Fail(_))
}

/// The completion; after everything else if the outcome is unknown.
pub(super) fn completion_index(operation: &Operation) -> u64 {
    match operation.outcome {
        Outcome::Ok(_) | Outcome::Fail(_) => operation.complete_index.unwrap_or(u64::MAX),
        Outcome::Info(_) => u64::MAX,
    }
}

pub(super) fn check(property: &Property, history: &[Operation]) -> PropertyReport {
    let report = property.check(history, &Options::default()).unwrap_or_else(|error| panic!("{error}: {history:#?}"));
    let verification = verify_property(property, history, &report, Duration::MAX);
    if matches!(report.verdict, Verdict::Unknown { .. }) {
        assert_eq!(verification, None);
    } else {
        assert_eq!(verification, Some(Verification::Verified), "{report:#?} of {history:#?}");
        let opposite = if report.verdict.is_valid() { Verdict::INVALID } else { Verdict::VALID };
        let wrong = PropertyReport { verdict: opposite, ..report.clone() };
        let verification = verify_property(property, history, &wrong, Duration::MAX);
        assert!(matches!(verification, Some(Verification::Refuted { .. })), "{wrong:#?} of {history:#?}");
    }
    report
}

pub(super) fn count(report: &PropertyReport, name: &str) -> u64 {
    *report.counts.get(name).unwrap_or_else(|| panic!("no {name} in {report:#?}"))
}

/// The positions of the operations of the first anomaly.
pub(super) fn positions(report: &PropertyReport) -> Vec<usize> {
    report.anomalies[0].operations.iter().map(|operation| operation.position).collect()
}

#[derive(Default, Debug)]
pub(super) struct Tally {
    pub(super) valid: usize,
    pub(super) invalid: usize,
    pub(super) unknown: usize,
}

impl Tally {
    pub(super) fn add(&mut self, report: &PropertyReport) {
        match report.verdict {
            Verdict::Valid { .. } => self.valid += 1,
            Verdict::Invalid(()) => self.invalid += 1,
            Verdict::Unknown { .. } => self.unknown += 1,
        }
    }

    pub(super) fn assert_at_least(&self, each: usize) {
        eprintln!("{self:?}");
        assert!(self.valid >= each && self.invalid >= each && self.unknown >= each, "{self:?}");
    }
}
