//! The one rule for exits: an exit is excused only by a cause that was in effect at its time.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use rashomon_core::NodeId;
use rashomon_crash::Defect;

use super::Cause;

/// Health probes need this long to notice what a fault has done.
const PROBE_DELAY: Duration = Duration::from_millis(500);
/// A server may open its port before it reads its files. Its start is over when it has been ready for this long.
const START_MARGIN: Duration = Duration::from_secs(2);

/// What the rule needs to know about an exit.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ExitFacts {
    pub(crate) node: NodeId,
    /// How long the process had run.
    pub(crate) age: Duration,
    /// Whether it was ready for connections. Otherwise it may have been waiting for another service.
    pub(crate) has_served: bool,
    /// `None` if it may have chosen to exit.
    pub(crate) defect: Option<Defect>,
    /// Whether the current failure of its disk has affected a request.
    pub(crate) has_disk_errors: bool,
    /// Whether the last error in its log is a failed connection, a timeout or the like.
    pub(crate) has_io_error: bool,
    /// Whether it ended with a stack trace or a failed assertion.
    pub(crate) has_trace: bool,
    /// `None` unless the node is made to go on after such an exit.
    pub(crate) replacement: Option<Replacement>,
}

/// A master or a restart rule replaces the process. So it may give up if another part of the cluster is unavailable.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Replacement {
    /// How long after the cluster has recovered the process may still react.
    pub(crate) grace: Duration,
    /// Whether the process logged a reason that its description lists.
    pub(crate) has_declared_reason: bool,
}

/// The cause that explains an exit.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Excuse {
    pub(crate) node: NodeId,
    pub(crate) cause: Cause,
    /// Whether the exit may as well be a crash.
    pub(crate) is_doubtful: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Phase {
    Active,
    /// It ended at this time, but the cluster is not ready yet.
    Ended(Instant),
    /// The cluster was ready again at this time.
    Recovered(Instant),
}

/// The latest occurrence of each cause on each node.
#[derive(Debug, Default)]
pub(super) struct Timeline {
    pub(super) has_several_nodes: bool,
    causes: BTreeMap<(Cause, NodeId), Phase>,
    /// By node with a health probe: since when it is ready.
    ready_since: BTreeMap<NodeId, Option<Instant>>,
    /// By node: when it first was ready after its latest start.
    pub(super) first_ready_at: BTreeMap<NodeId, Instant>,
    /// By node: whether its latest start is over.
    has_started: BTreeMap<NodeId, bool>,
}

impl Timeline {
    pub(super) fn set(&mut self, node: NodeId, cause: Cause, is_active: bool, now: Instant) {
        if cause == Cause::Down {
            self.has_started.insert(node, false);
            self.first_ready_at.remove(&node);
            self.ready_since.entry(node).and_modify(|since| *since = None);
        }
        // The setup itself waits until the cluster is ready.
        let ended = if cause == Cause::FirstStart { Phase::Recovered(now) } else { Phase::Ended(now) };
        let key = (cause, node);
        if is_active {
            self.causes.insert(key, Phase::Active);
        } else if self.causes.get(&key) == Some(&Phase::Active) {
            self.causes.insert(key, ended);
        }
    }

    pub(super) fn set_ready(&mut self, node: NodeId, is_ready: bool, now: Instant) {
        let is_down = self.causes.get(&(Cause::Down, node)) == Some(&Phase::Active);
        let since = self.ready_since.entry(node).or_default();
        *since = (is_ready && !is_down).then_some(since.unwrap_or(now));
        if since.is_some() {
            self.first_ready_at.entry(node).or_insert(now);
        }
        let has_started = self.has_started.entry(node).or_default();
        *has_started |= since.is_some_and(|since| now - since >= START_MARGIN);

        let is_cluster_ready = self.ready_since.values().all(Option::is_some);
        for ((cause, target), phase) in &mut self.causes {
            let Phase::Ended(ended_at) = *phase else { continue };
            let has_recovered = match cause {
                Cause::DamagedFile => *target == node && *has_started,
                _ => is_cluster_ready && now - ended_at >= PROBE_DELAY,
            };
            if has_recovered {
                *phase = Phase::Recovered(now);
            }
        }
    }

    pub(super) fn active_causes(&self) -> impl Iterator<Item = &(Cause, NodeId)> {
        self.causes.iter().filter(|(_, phase)| **phase == Phase::Active).map(|(key, _)| key)
    }

    pub(super) fn unavailable_nodes(&self) -> impl Iterator<Item = NodeId> {
        self.causes.iter().filter_map(|((cause, node), phase)| {
            let is_outage = matches!(cause, Cause::Down | Cause::Paused | Cause::Partition);
            (is_outage && !matches!(phase, Phase::Recovered(_))).then_some(*node)
        })
    }

    /// The causes for which any server on this node may now exit and log errors.
    pub(super) fn direct_causes(&self, node: NodeId) -> impl Iterator<Item = &Cause> {
        self.causes.iter().filter_map(move |((cause, target), phase)| {
            let is_in_effect = match phase {
                Phase::Active => cause.is_direct(),
                // A restored file may not fit the files that the server has written meanwhile. The next start shows that.
                Phase::Ended(_) => *cause == Cause::DamagedFile,
                Phase::Recovered(_) => false,
            };
            (*target == node && is_in_effect).then_some(cause)
        })
    }

    /// The best explanation for an exit that has just happened; `None` for a crash.
    pub(super) fn excuse(&self, exit: &ExitFacts, now: Instant) -> Option<Excuse> {
        let direct = self.direct_causes(exit.node).filter_map(|cause| self.direct_excuse(exit, cause));
        direct.chain(self.indirect_excuse(exit, now)).min_by_key(|excuse| excuse.is_doubtful)
    }

    fn direct_excuse(&self, exit: &ExitFacts, cause: &Cause) -> Option<Excuse> {
        let has_noticed = *cause != Cause::FailingDisk || exit.has_disk_errors;
        let is_normal = match exit.defect {
            None => true,
            // This is how the kernel reports that a page of a mapped file is missing.
            Some(Defect::BusError) => matches!(cause, Cause::FailingDisk | Cause::DamagedFile),
            Some(Defect::Trap | Defect::RuntimeError) => false,
        };
        // A server may read the damaged part at any time, but nothing shows that it did.
        let is_doubtful = *cause == Cause::DamagedFile && self.has_started.get(&exit.node) == Some(&true);
        (has_noticed && is_normal).then(|| Excuse { node: exit.node, cause: cause.clone(), is_doubtful })
    }

    fn indirect_excuse(&self, exit: &ExitFacts, now: Instant) -> Option<Excuse> {
        let Replacement { grace, has_declared_reason } = exit.replacement?;
        let mut candidates = Vec::new();
        for ((cause, node), phase) in &self.causes {
            let is_own = *node == exit.node;
            let is_start = *cause == Cause::FirstStart || (*cause == Cause::Down && is_own);
            let is_relevant = match cause {
                _ if is_start => true,
                Cause::DamagedFile => false,
                Cause::Exited | Cause::FailingDisk => !is_own,
                Cause::WrongClock => has_declared_reason,
                // The only node depends on no other one.
                _ => self.has_several_nodes || has_declared_reason,
            };
            let since_recovery = if let Phase::Recovered(at) = phase { Some(now - *at) } else { None };
            let is_in_time = since_recovery.is_none_or(|elapsed| {
                // A process that began later, and got as far as serving, has not experienced the cause.
                let was_affected = !exit.has_served || (!is_start && exit.age > elapsed);
                was_affected && elapsed <= grace
            });
            if is_relevant && is_in_time {
                candidates.push((*phase != Phase::Active, since_recovery, cause, *node));
            }
        }
        // The most recent cause is the most likely one.
        let (_, since_recovery, cause, node) = candidates.into_iter().min()?;
        // Some fault is in effect for most of a run, so the time alone would excuse almost every crash.
        let is_during_setup = *cause == Cause::FirstStart && since_recovery.is_none();
        let has_given_up_at_start = !exit.has_served && !exit.has_trace && exit.age <= grace;
        let is_explained = has_declared_reason || exit.has_io_error || has_given_up_at_start || is_during_setup;
        // An application may stumble over a service that is not there yet. Before the set-up ends, no fault has caused that.
        let is_normal = exit.defect.is_none() || (exit.defect == Some(Defect::RuntimeError) && is_during_setup);
        is_normal.then(|| Excuse { node, cause: cause.clone(), is_doubtful: !is_explained })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const APP: NodeId = NodeId(1);
    const DATABASE: NodeId = NodeId(2);
    const SERVER: ExitFacts = ExitFacts {
        node: APP,
        age: Duration::from_secs(100),
        has_served: true,
        defect: None,
        has_disk_errors: false,
        has_io_error: true,
        has_trace: false,
        replacement: None,
    };
    const WORKER: ExitFacts = ExitFacts {
        replacement: Some(Replacement { grace: Duration::from_secs(5), has_declared_reason: false }),
        ..SERVER
    };

    /// A cause that begins at second 0, and a function from seconds to times.
    fn with_cause(node: NodeId, cause: Cause) -> (Timeline, impl Fn(u64) -> Instant) {
        let start = Instant::now();
        let mut timeline = Timeline { has_several_nodes: true, ..Timeline::default() };
        timeline.set(node, cause, true, start);
        (timeline, move |seconds| start + Duration::from_secs(seconds))
    }

    #[test]
    fn an_exit_during_a_fault_of_another_node_may_be_a_crash_unless_its_error_is_about_io() {
        let (timeline, at) = with_cause(DATABASE, Cause::Down);
        assert!(!timeline.excuse(&WORKER, at(1)).unwrap().is_doubtful);
        assert!(timeline.excuse(&ExitFacts { has_io_error: false, ..WORKER }, at(1)).unwrap().is_doubtful);
    }

    #[test]
    fn a_process_without_a_port_may_only_give_up_quietly_at_its_start() {
        let (timeline, at) = with_cause(DATABASE, Cause::Down);
        let old = ExitFacts { has_served: false, has_io_error: false, ..WORKER };
        let young = ExitFacts { age: Duration::from_secs(1), ..old };
        assert!(!timeline.excuse(&young, at(1)).unwrap().is_doubtful);
        assert!(timeline.excuse(&ExitFacts { has_trace: true, ..young }, at(1)).unwrap().is_doubtful);
        assert!(timeline.excuse(&old, at(1)).unwrap().is_doubtful);
    }

    #[test]
    fn a_dependency_that_is_down_excuses_a_worker_until_shortly_after_the_recovery() {
        let (mut timeline, at) = with_cause(DATABASE, Cause::Down);
        assert!(timeline.excuse(&SERVER, at(1)).is_none());
        timeline.set(DATABASE, Cause::Down, false, at(2));
        timeline.set_ready(DATABASE, false, at(3));
        assert!(timeline.excuse(&WORKER, at(19)).is_some());
        timeline.set_ready(DATABASE, true, at(20));
        assert!(timeline.excuse(&WORKER, at(24)).is_some());
        assert!(timeline.excuse(&ExitFacts { age: Duration::from_secs(3), ..WORKER }, at(24)).is_none());
        assert!(timeline.excuse(&WORKER, at(26)).is_none());
    }

    #[test]
    fn a_finished_start_excuses_no_process_that_has_served() {
        for cause in [Cause::FirstStart, Cause::Down] {
            let (mut timeline, at) = with_cause(APP, cause.clone());
            timeline.set(APP, cause, false, at(1));
            timeline.set_ready(APP, true, at(2));
            assert!(timeline.excuse(&WORKER, at(3)).is_none());
            assert!(timeline.excuse(&ExitFacts { has_served: false, ..WORKER }, at(3)).is_some());
        }
    }

    #[test]
    fn a_failing_disk_excuses_an_exit_only_between_its_first_error_and_its_end() {
        let (mut timeline, at) = with_cause(APP, Cause::FailingDisk);
        let after_error = ExitFacts { has_disk_errors: true, ..SERVER };
        assert!(timeline.excuse(&SERVER, at(1)).is_none());
        assert!(timeline.excuse(&after_error, at(1)).is_some());
        timeline.set(APP, Cause::FailingDisk, false, at(2));
        assert!(timeline.excuse(&after_error, at(2)).is_none());
    }

    #[test]
    fn no_fault_excuses_a_defect_except_a_bus_error_from_its_disk() {
        for (node, cause, explains_bus_error) in [
            (APP, Cause::FailingDisk, true),
            (APP, Cause::DamagedFile, true),
            (APP, Cause::Removed, false),
            (APP, Cause::Custom("backup".into()), false),
            (DATABASE, Cause::Down, false),
        ] {
            let (timeline, at) = with_cause(node, cause.clone());
            let is_excused =
                |defect| timeline.excuse(&ExitFacts { defect, has_disk_errors: true, ..WORKER }, at(1)).is_some();
            assert!(is_excused(None), "{cause:?}");
            assert!(!is_excused(Some(Defect::Trap)) && !is_excused(Some(Defect::RuntimeError)), "{cause:?}");
            assert_eq!(is_excused(Some(Defect::BusError)), explains_bus_error, "{cause:?}");
        }
    }

    #[test]
    fn a_damaged_file_only_excuses_a_start() {
        for is_restored in [false, true] {
            let (mut timeline, at) = with_cause(APP, Cause::DamagedFile);
            timeline.set(APP, Cause::DamagedFile, !is_restored, at(1));
            timeline.set_ready(APP, true, at(2));
            assert!(!timeline.excuse(&SERVER, at(3)).unwrap().is_doubtful);
            timeline.set_ready(APP, true, at(4));
            let is_doubtful = timeline.excuse(&SERVER, at(5)).map(|excuse| excuse.is_doubtful);
            assert_eq!(is_doubtful, (!is_restored).then_some(true));
        }
    }
}
