use std::collections::BTreeMap;

use rashomon_core::Time;
use rashomon_history::{FaultPhase, FaultTargets, History, NemesisEvent};
use rashomon_nemesis::faults::upgrade::ROLLBACK;
use rashomon_nemesis::{FaultKind, QUIET_PERIOD};

use super::FaultCounts;

/// One fault of a run.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FaultInterval {
    /// Its number in the run.
    pub number: u64,
    /// Its kind: `partition`, `kill`, ...
    pub kind: String,
    /// The affected nodes, such as `n1 | n2 n3` for a partition.
    pub detail: String,
    /// The affected nodes and clients, if the history names them.
    pub targets: FaultTargets,
    /// When it began.
    pub started_at: Time,
    /// When its effect was confirmed, and how.
    pub confirmed: Option<(Time, String)>,
    /// When it ended; `None` if it did not end before the history does.
    pub ended: Option<Time>,
    /// The description of its end. For a fault without effect, it includes the reason.
    pub end_detail: String,
    /// Why the injection failed, or what the system did that contradicts it.
    pub failed: Option<String>,
}

impl FaultInterval {
    /// The name that a custom fault has in the description of its system.
    #[must_use]
    pub fn custom_name(&self) -> Option<&str> {
        self.detail.split(',').next().filter(|_| self.has_property(FaultKind::runs_commands))
    }

    /// Whether it has moved its nodes back to the release with which the run began.
    #[must_use]
    pub fn is_rollback(&self) -> bool {
        self.has_property(FaultKind::changes_version) && self.detail.contains(ROLLBACK)
    }

    fn new(event: &NemesisEvent) -> Self {
        Self {
            number: event.fault,
            kind: event.f.clone(),
            detail: event.detail.clone(),
            targets: event.targets.clone(),
            started_at: event.time,
            confirmed: None,
            ended: None,
            end_detail: String::new(),
            failed: None,
        }
    }

    fn update(&mut self, event: &NemesisEvent) {
        match event.phase {
            FaultPhase::Begin => {}
            FaultPhase::Confirmed => {
                if self.confirmed.is_none() {
                    self.confirmed = Some((event.time, event.detail.clone()));
                }
            }
            FaultPhase::End => (self.ended, self.end_detail) = (Some(event.time), event.detail.clone()),
            FaultPhase::Failed => {
                self.failed = Some(event.detail.clone());
                // A fault that was never active does not last until the end of the run.
                self.ended.get_or_insert(event.time);
            }
        }
    }

    /// The parsed kind; `None` for a fault that only other tools have.
    #[must_use]
    pub fn known_kind(&self) -> Option<FaultKind> {
        self.kind.parse().ok()
    }

    /// Whether its kind has a property, such as [`FaultKind::cuts_links`]. The faults of other tools have none.
    #[must_use]
    pub fn has_property(&self, property: impl FnOnce(FaultKind) -> bool) -> bool {
        self.known_kind().is_some_and(property)
    }

    /// Whether its effect was confirmed, and nothing contradicted that.
    #[must_use]
    pub fn took_effect(&self) -> bool {
        self.confirmed.is_some() && self.failed.is_none()
    }

    /// Whether it is a kill, a pause or a power loss whose commands did not fail. Such a fault may explain a violation, even if it
    /// does not count because its nodes were idle or still starting.
    #[must_use]
    pub fn has_halted_nodes(&self) -> bool {
        self.has_property(FaultKind::halts_nodes) && self.failed.is_none()
    }

    /// Its name in explanations: `partition #4`.
    #[must_use]
    pub fn name(&self) -> String {
        fault_name(&self.kind, self.number)
    }

    /// When it ended, at the latest with the run, which ended at `end`.
    #[must_use]
    pub fn ended_by(&self, end: Time) -> Time {
        self.ended.unwrap_or(end).max(self.started_at)
    }
}

/// The name of a fault in sentences. "client #17" would be read as the number of a client.
pub fn fault_name(kind: &str, number: u64) -> String {
    if kind == QUIET_PERIOD {
        return "a quiet period".into();
    }
    let kind = kind.parse().ok().and_then(|known: FaultKind| known.info().labels.numbered).unwrap_or(kind);
    format!("{kind} #{number}")
}

/// The faults of a run, ordered by start.
#[must_use]
pub fn fault_intervals(history: &History) -> Vec<FaultInterval> {
    let mut faults: Vec<FaultInterval> = Vec::new();
    let mut positions: BTreeMap<u64, usize> = BTreeMap::new();
    for event in history.nemesis().filter(|event| event.f != QUIET_PERIOD) {
        let position = *positions.entry(event.fault).or_insert_with(|| {
            faults.push(FaultInterval::new(event));
            faults.len() - 1
        });
        faults[position].update(event);
    }
    faults
}

pub(super) fn by_kind(history: &History) -> BTreeMap<String, FaultCounts> {
    let mut counts: BTreeMap<String, FaultCounts> = BTreeMap::new();
    for fault in fault_intervals(history) {
        let counts = counts.entry(fault.kind.clone()).or_default();
        counts.injected += 1;
        counts.confirmed += u64::from(fault.took_effect());
        counts.failed += u64::from(fault.failed.is_some());
    }
    counts
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{MS, TestHistory};

    #[test]
    fn events_with_the_same_number_belong_to_one_fault() {
        let mut history = TestHistory::default();
        history.ok(0, "n1", 0, MS, "read", "x", "null");
        history.fault(2 * MS, 0, "partition", "begin", "n1 | n2 n3");
        history.fault(3 * MS, 1, "pause", "begin", "n3");
        history.fault(4 * MS, 0, "partition", "confirmed", "12 packets dropped");
        history.fault(9 * MS, 0, "partition", "end", "healed");
        let faults = fault_intervals(&history.build());
        assert_eq!(faults.len(), 2);
        assert_eq!(faults[0].detail, "n1 | n2 n3");
        assert_eq!(faults[0].confirmed, Some((Time(4 * MS), "12 packets dropped".into())));
        assert_eq!((faults[0].started_at, faults[0].ended), (Time(2 * MS), Some(Time(9 * MS))));
        assert_eq!((faults[1].ended, faults[1].ended_by(Time(30 * MS))), (None, Time(30 * MS)));
    }

    #[test]
    fn a_failed_fault_ends_at_once() {
        let mut history = TestHistory::default();
        history.ok(0, "n1", 0, MS, "read", "x", "null");
        history.fault(2 * MS, 0, "kill", "begin", "n1");
        history.fault(3 * MS, 0, "kill", "failed", "no such process");
        let faults = fault_intervals(&history.build());
        assert_eq!(faults[0].ended, Some(Time(3 * MS)));
        assert_eq!(faults[0].failed.as_deref(), Some("no such process"));
    }
}
