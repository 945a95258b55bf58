//! What has really happened, according to the events of the server. It uses no file of the run.

use std::collections::BTreeSet;

use super::combination::{Combination, Defect, Workload};

/// As in the server.
const WRITES_BEFORE_DEFECT: usize = 30;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Truth {
    /// No defect took effect. `invalid` is wrong.
    Correct,
    /// A defect took effect, but clients may have no proof: the lost value was overwritten, or its response may not have arrived.
    Doubtful,
    /// A defect took effect, but only a long wait can prove that. In real time, `unknown` is as right as `invalid`.
    Unproven,
    /// A client could have observed a defect. `valid` is wrong.
    Broken,
}

/// The events of one run. A record is `KEY/VALUE`.
#[derive(Default)]
struct Events<'a> {
    /// The log of the primary.
    stored: Vec<&'a str>,
    /// Records that were missing after a start.
    lost: Vec<&'a str>,
    /// Records whose acknowledgement has reached the client.
    received: BTreeSet<&'a str>,
    has_crashed: bool,
    /// Whether a defect of one key has changed a response.
    has_hit_victim: bool,
    has_served_garbage: bool,
    has_hung_at_stop: bool,
}

/// The worst of all runs.
pub(super) fn truth(combination: &Combination, events: &str) -> Truth {
    let runs = events.split("new-run\n").map(Events::parse);
    runs.map(|run| run.truth(combination)).fold(Truth::Correct, Truth::max)
}

fn key(record: &str) -> &str {
    record.split_once('/').expect("a record").0
}

impl<'a> Events<'a> {
    fn parse(lines: &'a str) -> Self {
        let mut events = Self::default();
        for line in lines.lines() {
            match line.split_once(' ').unwrap_or((line, "")) {
                ("storing", record) => events.stored.push(record),
                ("received", record) => events.received.extend([record]),
                ("loaded", count) => events.lost.extend(events.stored.split_off(count.parse().unwrap())),
                ("crashing", _) => events.has_crashed = true,
                ("victim", _) => events.has_hit_victim = true,
                ("garbage", _) => events.has_served_garbage = true,
                ("hanging", _) => events.has_hung_at_stop = true,
                _ => panic!("unknown event {line:?}"),
            }
        }
        events
    }

    fn truth(&self, combination: &Combination) -> Truth {
        let has_begun = self.stored.len() >= WRITES_BEFORE_DEFECT;
        match combination.defect {
            Defect::Exits | Defect::Aborts if self.has_crashed && combination.works_after_disk_errors() => {
                Truth::Doubtful
            }
            Defect::Exits | Defect::Aborts | Defect::TrapsAfterDiskError if self.has_crashed => Truth::Broken,
            Defect::Garbles if self.has_served_garbage => Truth::Broken,
            Defect::HangsAtStop if self.has_hung_at_stop && combination.is_virtual => Truth::Broken,
            Defect::HangsAtStop if self.has_hung_at_stop => Truth::Unproven,
            Defect::BlocksKey | Defect::LosesOld | Defect::Diverges if has_begun && self.has_begun_too_late() => {
                Truth::Doubtful
            }
            Defect::Hangs | Defect::BlocksKey if has_begun => Truth::Broken,
            Defect::LosesNew | Defect::NeverSyncs => self.truth_of_loss(combination.workload, &self.lost, &self.stored),
            Defect::LosesOld | Defect::Diverges if has_begun => {
                let (early, later) = self.stored.split_at(WRITES_BEFORE_DEFECT);
                let lost: Vec<&str> = early.iter().copied().filter(|record| key(record) == key(early[0])).collect();
                self.truth_of_loss(combination.workload, &lost, later)
            }
            _ => Truth::Correct,
        }
    }

    /// A run ends with one write to each old key. On a busy machine, one of these may be the write that starts the defect.
    fn has_begun_too_late(&self) -> bool {
        let (earlier, last) = self.stored.split_at(WRITES_BEFORE_DEFECT - 1);
        let mut old_keys = BTreeSet::from_iter(earlier.iter().map(|record| key(record)));
        !self.has_hit_victim && last.iter().all(|record| old_keys.remove(key(record)))
    }

    fn truth_of_loss(&self, workload: Workload, lost: &[&str], kept: &[&str]) -> Truth {
        // In a register, another value may rightly have replaced the lost one.
        let is_replaced = |record| workload == Workload::Register && kept.iter().any(|other| key(other) == key(record));
        if lost.iter().any(|record| self.received.contains(*record) && !is_replaced(*record)) {
            Truth::Broken
        } else if lost.is_empty() {
            Truth::Correct
        } else {
            Truth::Doubtful
        }
    }
}
