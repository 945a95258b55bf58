//! Which faults a run has, and when.

use std::collections::{BTreeMap, BTreeSet};

use rashomon_core::NodeId;
use rashomon_nemesis::rounds::Round;
use rashomon_nemesis::{DiskBehavior, Exclusions, FaultKind, Schedule, ScheduledFault};

use crate::{ExcludedFaults, FaultSettings, Plan};

static NO_SCHEDULE: Schedule = Schedule { entries: Vec::new() };

/// Which faults a run has, and when.
#[derive(Clone, PartialEq, Debug)]
pub struct FaultPlan {
    /// The requested kinds.
    pub kinds: Vec<FaultKind>,
    /// The kinds that could not be chosen for this run. The verdict lists them as not tested.
    pub excluded: ExcludedFaults,
    /// Further settings.
    pub settings: FaultSettings,
    /// What the disks of real servers may lose, in addition to what they always do.
    pub disk_behavior: BTreeSet<DiskBehavior>,
    /// When each fault is injected.
    pub timing: FaultTiming,
}

/// What decides when faults are injected.
#[derive(Clone, PartialEq, Debug)]
pub enum FaultTiming {
    /// Each fault has its time. A run without faults has an empty schedule.
    Schedule(Schedule),
    /// Faults and requests react to the cluster. The run ends after the last round, and there is at least one.
    Rounds(Vec<Round>),
}

impl Plan {
    /// The timed faults. A plan with rounds has none.
    #[must_use]
    pub fn schedule(&self) -> &Schedule {
        match &self.faults.timing {
            FaultTiming::Schedule(schedule) => schedule,
            FaultTiming::Rounds(_) => &NO_SCHEDULE,
        }
    }

    /// The timed faults, to change them.
    pub fn scheduled_mut(&mut self) -> &mut [ScheduledFault] {
        match &mut self.faults.timing {
            FaultTiming::Schedule(schedule) => &mut schedule.entries,
            FaultTiming::Rounds(_) => &mut [],
        }
    }

    /// Removes the timed faults for which `keep` returns false. It may change the others.
    pub fn retain_scheduled(&mut self, keep: impl FnMut(&mut ScheduledFault) -> bool) {
        if let FaultTiming::Schedule(schedule) = &mut self.faults.timing {
            schedule.entries.retain_mut(keep);
        }
    }

    /// Replaces the timed faults.
    ///
    /// # Panics
    /// If that would add faults to a plan with rounds.
    pub fn set_schedule(&mut self, new: Schedule) {
        match &mut self.faults.timing {
            FaultTiming::Schedule(schedule) => *schedule = new,
            FaultTiming::Rounds(_) => assert!(new.entries.is_empty(), "a plan with rounds has no timed faults"),
        }
    }

    /// A copy with these timed faults, as for [`set_schedule`](Self::set_schedule).
    #[must_use]
    pub fn with_scheduled(&self, entries: Vec<ScheduledFault>) -> Self {
        self.changed(|plan| plan.set_schedule(Schedule { entries }))
    }

    /// Adds a timed fault at this position of the schedule.
    ///
    /// # Panics
    /// If the plan has rounds, or its schedule is shorter.
    pub fn insert_scheduled(&mut self, index: usize, fault: ScheduledFault) {
        let mut schedule = self.schedule().clone();
        schedule.entries.insert(index, fault);
        self.set_schedule(schedule);
    }

    /// Adds a timed fault, after those that don't start later.
    ///
    /// # Panics
    /// If the plan has rounds.
    pub fn add_scheduled(&mut self, fault: ScheduledFault) {
        self.insert_scheduled(self.schedule().entries.len(), fault);
        self.scheduled_mut().sort_by_key(|entry| entry.at_ms);
    }

    /// Whether rounds decide when faults are injected and requests are sent.
    #[must_use]
    pub fn has_rounds(&self) -> bool {
        matches!(self.faults.timing, FaultTiming::Rounds(_))
    }

    /// A plan with a schedule has none.
    #[must_use]
    pub fn rounds(&self) -> &[Round] {
        match &self.faults.timing {
            FaultTiming::Schedule(_) => &[],
            FaultTiming::Rounds(rounds) => rounds,
        }
    }

    /// The rounds, to change them.
    pub fn rounds_mut(&mut self) -> &mut [Round] {
        match &mut self.faults.timing {
            FaultTiming::Schedule(_) => &mut [],
            FaultTiming::Rounds(rounds) => rounds,
        }
    }

    /// Replaces the rounds.
    ///
    /// # Panics
    /// If that would add rounds to a plan with timed faults.
    pub fn set_rounds(&mut self, rounds: Vec<Round>) {
        let schedule = self.schedule().clone();
        assert!(rounds.is_empty() || schedule.entries.is_empty(), "a plan with timed faults has no rounds");
        self.faults.timing =
            if rounds.is_empty() { FaultTiming::Schedule(schedule) } else { FaultTiming::Rounds(rounds) };
    }

    /// The servers of each role. If the system names no roles, they all have the role `server`.
    #[must_use]
    pub fn roles(&self) -> BTreeMap<String, Vec<NodeId>> {
        let roles = self.system.abilities().configuration.roles(self);
        if roles.is_empty() { [("server".into(), NodeId::all(self.layout().servers).collect())].into() } else { roles }
    }

    /// Whether some node may get a fault of this kind.
    #[must_use]
    pub fn has_target_for(&self, kind: FaultKind) -> bool {
        let exclusions = self.exclusions();
        NodeId::all(self.layout().servers).any(|node| exclusions.allows(kind, node))
    }

    /// The nodes that some faults must spare, because the description says so, or because they can't affect them.
    #[must_use]
    pub fn exclusions(&self) -> Exclusions {
        let mut exclusions = self.system.abilities().configuration.exclusions(self);
        let mut roles = self.roles();
        roles.retain(|name, _| self.faults.settings.roles_without_files.contains(name));
        for kind in FaultKind::ALL.into_iter().filter(|kind| kind.needs_files()) {
            roles.values().flatten().for_each(|node| exclusions.add(kind, *node));
        }
        for kind in self.faults.kinds.iter().filter(|kind| kind.changes_version()) {
            let changed = self.deploy().map(|deploy| deploy.nodes).unwrap_or_default();
            let unchanged = NodeId::all(self.layout().servers).filter(|node| !changed.contains(node));
            unchanged.for_each(|node| exclusions.add(*kind, node));
        }
        exclusions
    }

    /// Moves the faults of the schedule that would only hit [excluded](Self::exclusions) nodes.
    pub fn avoid_excluded_nodes(&mut self) {
        let exclusions = self.exclusions();
        let servers = self.layout().servers;
        if let FaultTiming::Schedule(schedule) = &mut self.faults.timing {
            schedule.avoid(&exclusions, servers, self.seed);
        }
    }
}
