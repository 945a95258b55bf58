//! Faults that depend on each other, written one by one as in a file for `--schedule`.

use std::collections::BTreeMap;

use rashomon_core::{HoldSites, NodeId, Rng};
use rashomon_nemesis::{
    Event, ExactFault, ExactTargets, FaultKind, NodeGroup, NodeSelector, Schedule, ScheduleOptions, Selection,
};
use rashomon_plan::{FaultSettings, Plan, PlanError, Sizes, max_value_bytes};

pub(super) const ALL_NODES: ExactTargets = ExactTargets::Group(NodeGroup::All);
/// However short a run is, it has time for this many failovers.
pub(super) const MIN_FAILOVERS: u64 = 5;
const FAST_PERCENT: u32 = 25;
const FAST_DIVISOR: u64 = 3;
const LEADER_PERCENT: u32 = 35;
/// The share of the crashes that wait for a sync, among those that are meant to interrupt some work.
const AT_SYNC_PERCENT: u32 = 35;
/// The ways in which the servers of a run can end, each as often as it should be chosen.
const CRASHES: [&str; 8] = ["kill", "kill", "kill", "power", TEAR, TEAR, "power:unsynced", "stop"];
pub(super) const TEAR: &str = "power:torn";
/// The share of the runs with large values that have this crash in any case.
const TEAR_PERCENT: u32 = 35;

/// A part of a schedule. It ignores faults that the system does not allow, or that would end after the run.
pub(super) struct Draft {
    pub(super) rng: Rng,
    pub(super) servers: u16,
    pub(super) time_limit_ms: u64,
    /// The default duration of a fault, which is about that of a failover. All times follow it.
    pub(super) failover_ms: u64,
    knows_failover: bool,
    pub(super) knows_leader: bool,
    /// The maintenance commands, with the nodes that can run them.
    pub(super) maintenance: BTreeMap<String, NodeSelector>,
    /// How servers end in this draft; `None` if they must not.
    pub(super) crash: Option<&'static str>,
    /// The last result of [`Self::next_node`].
    last_node: Option<NodeId>,
    allowed: Vec<FaultKind>,
    faults: Vec<ExactFault>,
}

impl Draft {
    /// `all` has the kinds of `--nemesis all`.
    pub(super) fn new(plan: &Plan, sizes: &Sizes, all: &[FaultKind], rng: Rng) -> Self {
        let abilities = plan.system.abilities();
        let servers = plan.layout().servers;
        let mut allowed = abilities.configuration.faults(plan.workload, plan.environment);
        allowed.retain(|kind| all.contains(kind) || matches!(kind, FaultKind::Stop | FaultKind::Custom));
        let mut draft = Self {
            rng,
            servers,
            time_limit_ms: plan.time_limit_ms,
            failover_ms: default_failover_ms(sizes).min(plan.time_limit_ms / MIN_FAILOVERS),
            knows_failover: sizes.fault_duration_ms.is_some(),
            knows_leader: abilities.health.reports_leader(),
            maintenance: plan.maintenance(),
            crash: None,
            last_node: None,
            allowed,
            faults: Vec::new(),
        };
        // A disk only tears a write that is longer than a sector or a page.
        let prefers_tears = max_value_bytes(&plan.settings, plan.workload) > 0 && draft.rng.chance(TEAR_PERCENT);
        let tear = draft.pick_allowed(&[TEAR]).filter(|_| prefers_tears);
        draft.crash = tear.or(draft.pick_allowed(&CRASHES));
        draft
    }

    /// Without a default of its own, a system may fail over much faster than we assume.
    pub(super) fn vary_speed(&mut self) {
        if !self.knows_failover && self.rng.chance(FAST_PERCENT) {
            self.failover_ms /= FAST_DIVISOR;
        }
    }

    /// One of these faults, named as in `--nemesis`; `None` if the system allows none.
    pub(super) fn pick_allowed(&mut self, names: &[&'static str]) -> Option<&'static str> {
        let allowed = Vec::from_iter(names.iter().copied().filter(|name| self.selection(name).is_some()));
        (!allowed.is_empty()).then(|| self.rng.pick(&allowed))
    }

    fn selection(&self, name: &str) -> Option<Selection> {
        let selection = Selection::parse(name, &[]).ok()?;
        selection.kinds.iter().all(|kind| self.allowed.contains(kind)).then_some(selection)
    }

    /// A random time between these percentages of a failover.
    pub(super) fn time_ms(&mut self, min_percent: u64, max_percent: u64) -> u64 {
        self.rng.between(self.failover_ms * min_percent / 100, self.failover_ms * max_percent / 100).max(1)
    }

    /// A time up to `max_ms`. Each power of two is equally likely, because we don't know how long the work of a server takes.
    pub(super) fn delay_ms(&mut self, max_ms: u64) -> u64 {
        let halvings = self.rng.between(0, (max_ms / 4).max(1).ilog2().into());
        let limit_ms = max_ms >> halvings;
        self.rng.between(limit_ms / 2, limit_ms).max(1)
    }

    pub(super) fn node(&mut self) -> NodeId {
        self.rng.pick(&Vec::from_iter(NodeId::all(self.servers)))
    }

    /// The nodes in turn. A node that has just failed is not the leader, so this hits the leader more often than random nodes do.
    pub(super) fn next_node(&mut self) -> NodeId {
        let last = self.last_node.unwrap_or_else(|| self.node());
        *self.last_node.insert(NodeId(last.0 % self.servers + 1))
    }

    pub(super) fn node_or_leader(&mut self) -> ExactTargets {
        if self.rng.chance(LEADER_PERCENT) { self.leader() } else { only(self.node()) }
    }

    /// A random node if the system does not report its leader.
    pub(super) fn leader(&mut self) -> ExactTargets {
        if self.knows_leader && self.servers > 1 { ExactTargets::Group(NodeGroup::Leader) } else { only(self.node()) }
    }

    /// Adds a fault, named as in `--nemesis`. Returns the time of its end.
    pub(super) fn add(&mut self, name: &str, targets: &ExactTargets, at_ms: u64, duration_ms: u64) -> u64 {
        self.add_waiting(name, targets, at_ms, duration_ms, None)
    }

    /// Adds a crash that should interrupt some work of the nodes. Returns the earliest time of its end.
    pub(super) fn interrupt(&mut self, targets: &ExactTargets, at_ms: u64, duration_ms: u64) -> u64 {
        let Some(crash) = self.crash else { return at_ms };
        let event = self.rng.pick(&[&Event::Sync, &Event::AfterSync]);
        let when = match self.rng.chance(AT_SYNC_PERCENT) {
            true => Some(event.clone()),
            // At other times, there is rarely anything to tear.
            false if crash == TEAR && self.rng.chance(50) => Some(Event::Sync),
            false => None,
        };
        self.add_waiting(crash, targets, at_ms, duration_ms, when)
    }

    /// Adds a fault that begins before one of the next file operations, if the system allows holds. Returns the earliest time of its end.
    pub(super) fn add_at_file_operation(
        &mut self,
        name: &str,
        targets: &ExactTargets,
        at_ms: u64,
        duration_ms: u64,
    ) -> u64 {
        let event = Event::any_hold(HoldSites::File);
        let when = self.allowed.contains(&FaultKind::Hold).then_some(event);
        self.add_waiting(name, targets, at_ms, duration_ms, when)
    }

    /// Adds a fault that may wait for an event. Returns the earliest time of its end.
    pub(super) fn add_waiting(
        &mut self,
        name: &str,
        targets: &ExactTargets,
        at_ms: u64,
        duration_ms: u64,
        when: Option<Event>,
    ) -> u64 {
        let end_ms = at_ms + duration_ms;
        if let Some(selection) = self.selection(name).filter(|_| end_ms <= self.time_limit_ms) {
            self.faults.push(ExactFault { at_ms, duration_ms, selection, targets: Some(targets.clone()), when });
        }
        end_ms
    }

    /// Makes these faults the only ones of the plan, unless there are none.
    pub(super) fn replace_schedule(self, plan: &mut Plan) -> Result<(), PlanError> {
        if !self.faults.is_empty() {
            remove_faults(plan);
        }
        self.extend_schedule(plan)
    }

    /// Adds these faults to those of the plan.
    pub(super) fn extend_schedule(mut self, plan: &mut Plan) -> Result<(), PlanError> {
        let options = ScheduleOptions {
            is_real: true,
            custom: self.maintenance,
            ..ScheduleOptions::new(self.servers, Vec::new(), self.time_limit_ms)
        };
        let mut entries = Schedule::exact(&self.faults, &options, self.rng.next_u64())?.entries;
        for trigger in entries.iter_mut().filter_map(|entry| entry.when.as_mut()) {
            // A system need not sync, or elect another leader.
            let is_slow = matches!(trigger.event, Event::LeaderChange | Event::LargeSync);
            trigger.timeout_ms = Some(if is_slow { self.failover_ms } else { self.failover_ms / 4 });
        }
        plan.schedule.entries.extend(entries);
        plan.schedule.entries.sort_by_key(|entry| entry.at_ms);
        for fault in self.faults {
            include(plan, fault.selection);
        }
        plan.faults.forces_stops = plan.nemesis.contains(&FaultKind::Stop);
        Ok(())
    }
}

pub(super) fn default_failover_ms(sizes: &Sizes) -> u64 {
    let defaults = ScheduleOptions::new(sizes.nodes, Vec::new(), sizes.time_limit_ms);
    sizes.fault_duration_ms.unwrap_or(defaults.duration_ms.max)
}

pub(super) fn remove_faults(plan: &mut Plan) {
    plan.schedule = Schedule::default();
    plan.nemesis.clear();
    plan.faults = FaultSettings::default();
}

pub(super) fn only(node: NodeId) -> ExactTargets {
    ExactTargets::Nodes([node].into())
}

/// Lists a fault among those of the plan. A kind without variants stands for all of them.
fn include(plan: &mut Plan, selection: Selection) {
    let variants = &mut plan.faults.variants;
    for kind in selection.kinds {
        let is_new = !plan.nemesis.contains(&kind);
        if selection.variants.is_empty() {
            variants.retain(|variant| variant.kind != kind);
        } else if is_new || variants.iter().any(|variant| variant.kind == kind) {
            variants.extend_from_slice(&selection.variants);
        }
        plan.nemesis.extend(is_new.then_some(kind));
    }
    plan.nemesis.sort_unstable();
    variants.sort();
    variants.dedup();
}
