//! What a scenario may use, and the rounds or timed faults that it has added so far.

use std::collections::BTreeMap;

use rashomon_core::{HoldSites, NodeId, Rng};
use rashomon_nemesis::rounds::{Delay, FaultName, Round, RoundStep};
use rashomon_nemesis::{
    Event, ExactFault, ExactTargets, FaultKind, NodeGroup, NodeSelector, Schedule, ScheduleOptions, Selection, Variant,
};
use rashomon_plan::{Environment, Plan, PlanError, TestOptions, max_value_bytes};

pub(crate) const ALL_NODES: ExactTargets = ExactTargets::Group(NodeGroup::All);
/// However short a run is, it has time for this many failovers.
pub(crate) const MIN_FAILOVERS: u64 = 5;
const FAST_PERCENT: u32 = 25;
const FAST_DIVISOR: u64 = 3;
const LEADER_PERCENT: u32 = 35;
/// The share of the crashes that wait for a sync, among those that are meant to interrupt some work.
const AT_SYNC_PERCENT: u32 = 35;
/// The ways in which the servers of a run can end, each as often as it should be chosen.
const CRASHES: [&str; 8] = ["kill", "kill", "kill", "power", TEAR, TEAR, "power:unsynced", "stop"];
pub(crate) const TEAR: &str = "power:torn";
/// The share of the runs with large values that have this crash in any case.
const TEAR_PERCENT: u32 = 35;

/// A plan to which a scenario adds its faults. It only offers those that the system promises to survive, and that the user allows.
pub struct Draft {
    /// The source of all random choices.
    pub rng: Rng,
    /// The system, the workload, the settings and the nodes. Changes have no effect.
    pub plan: Plan,
    /// Whether the user has chosen the time limit, or the rate.
    pub(crate) has_fixed_time: bool,
    pub(crate) has_fixed_load: bool,
    pub(crate) servers: u16,
    pub(crate) time_limit_ms: u64,
    /// The default duration of a fault, which is about that of a failover. All times follow it.
    pub(crate) failover_ms: u64,
    knows_failover: bool,
    pub(crate) knows_leader: bool,
    /// The maintenance commands, with the nodes that can run them.
    pub(crate) maintenance: BTreeMap<String, NodeSelector>,
    /// How servers end in this draft; `None` if they must not.
    pub(crate) crash: Option<&'static str>,
    /// The last result of [`Self::next_node`].
    last_node: Option<NodeId>,
    allowed: Vec<FaultKind>,
    /// A kind that has some here is limited to them.
    named_variants: Vec<Variant>,
    has_named_faults: bool,
    faults: Vec<ExactFault>,
    pub(crate) rounds: Vec<Round>,
}

impl Draft {
    pub(crate) fn new(options: &TestOptions, plan: &Plan, rng: Rng) -> Result<Self, PlanError> {
        let abilities = plan.system.abilities();
        let servers = plan.layout().servers;
        let sizes = plan.system.sizes(plan.workload, &plan.settings);
        let mut allowed = options.possible_faults(plan.workload);
        if let Some(named) = options.named_faults() {
            allowed.retain(|kind| named.contains(kind));
        } else {
            let all = options.all_faults()?;
            // In real time, a maintenance command would block the other faults.
            let has_maintenance = plan.environment == Environment::VirtualTime;
            allowed.retain(|kind| {
                all.contains(kind) || *kind == FaultKind::Stop || (*kind == FaultKind::Custom && has_maintenance)
            });
        }
        let mut draft = Self {
            rng,
            plan: plan.clone(),
            has_fixed_time: options.time_limit_ms.is_some(),
            has_fixed_load: options.rate.is_some(),
            servers,
            time_limit_ms: plan.time_limit_ms,
            failover_ms: sizes.failover_ms().min(plan.time_limit_ms / MIN_FAILOVERS),
            knows_failover: sizes.fault_duration_ms.is_some(),
            knows_leader: abilities.health.reports_leader(),
            maintenance: plan.maintenance(),
            crash: None,
            last_node: None,
            allowed,
            named_variants: options.faults.variants.clone(),
            has_named_faults: options.named_faults().is_some(),
            faults: Vec::new(),
            rounds: Vec::new(),
        };
        // A disk only tears a write that is longer than a sector or a page.
        let prefers_tears = max_value_bytes(&plan.settings, plan.workload) > 0 && draft.rng.chance(TEAR_PERCENT);
        let tear = draft.pick_allowed(&[TEAR]).filter(|_| prefers_tears);
        draft.crash = tear.or(draft.pick_allowed(&CRASHES));
        Ok(draft)
    }

    /// Adds a round, whose steps `write` adds.
    pub fn add_round(&mut self, write: impl FnOnce(&mut Self, &mut Round)) {
        let mut round = Round::new(self.rng.next_u64() as u32);
        write(self, &mut round);
        self.rounds.push(round);
    }

    /// Whether all variants of this kind may be used. Gates need [`FaultKind::Partition`].
    #[must_use]
    pub fn allows(&self, kind: FaultKind) -> bool {
        self.allowed.contains(&kind) && self.named_variants.iter().all(|variant| variant.kind != kind)
    }

    /// A random one of these faults, named as in `--nemesis`; `None` if none is allowed.
    ///
    /// # Panics
    /// If a name is wrong.
    pub fn fault(&mut self, names: &[&str]) -> Option<FaultName> {
        let name = self.pick_allowed(names)?;
        self.selection(name).map(FaultName)
    }

    /// How servers end in this run: a kill, a power loss or a clean stop. `None` if none is allowed.
    #[must_use]
    pub fn crash(&self) -> Option<FaultName> {
        self.selection(self.crash?).map(FaultName)
    }

    /// A random time up to this percentage of a failover.
    pub fn part_of_failover(&mut self, max_percent: u16) -> Delay {
        Delay::FailoverPercent(self.rng.between(0, max_percent.into()) as u16)
    }

    /// Some [events](Event::needs_virtual_time) only exist there.
    #[must_use]
    pub fn is_in_virtual_time(&self) -> bool {
        self.plan.environment == Environment::VirtualTime
    }

    /// Without a default of its own, a system may fail over much faster than we assume.
    pub(crate) fn vary_speed(&mut self) {
        if !self.knows_failover && self.rng.chance(FAST_PERCENT) {
            self.failover_ms /= FAST_DIVISOR;
        }
    }

    /// One of these faults, named as in `--nemesis`; `None` if the system allows none.
    pub(crate) fn pick_allowed<'a>(&mut self, names: &[&'a str]) -> Option<&'a str> {
        let allowed = Vec::from_iter(names.iter().copied().filter(|name| self.selection(name).is_some()));
        (!allowed.is_empty()).then(|| self.rng.pick(&allowed))
    }

    fn selection(&self, name: &str) -> Option<Selection> {
        let selection =
            Selection::parse(name, &[]).unwrap_or_else(|error| panic!("a scenario has a wrong fault: {error}"));
        let is_named = selection.variants.iter().any(|variant| self.named_variants.contains(variant));
        (is_named || selection.kinds.iter().all(|kind| self.allows(*kind))).then_some(selection)
    }

    /// A random time between these percentages of a failover.
    pub(crate) fn time_ms(&mut self, min_percent: u64, max_percent: u64) -> u64 {
        self.rng.between(self.failover_ms * min_percent / 100, self.failover_ms * max_percent / 100).max(1)
    }

    /// A time up to `max_ms`. Each power of two is equally likely, because we don't know how long the work of a server takes.
    pub(crate) fn delay_ms(&mut self, max_ms: u64) -> u64 {
        let halvings = self.rng.between(0, (max_ms / 4).max(1).ilog2().into());
        let limit_ms = max_ms >> halvings;
        self.rng.between(limit_ms / 2, limit_ms).max(1)
    }

    pub(crate) fn node(&mut self) -> NodeId {
        self.rng.pick(&Vec::from_iter(NodeId::all(self.servers)))
    }

    /// The nodes in turn. A node that has just failed is not the leader, so this hits the leader more often than random nodes do.
    pub(crate) fn next_node(&mut self) -> NodeId {
        let last = self.last_node.unwrap_or_else(|| self.node());
        *self.last_node.insert(NodeId(last.0 % self.servers + 1))
    }

    pub(crate) fn node_or_leader(&mut self) -> ExactTargets {
        if self.rng.chance(LEADER_PERCENT) { self.leader() } else { only(self.node()) }
    }

    /// A random node if the system does not report its leader.
    pub(crate) fn leader(&mut self) -> ExactTargets {
        if self.knows_leader && self.servers > 1 { ExactTargets::Group(NodeGroup::Leader) } else { only(self.node()) }
    }

    /// Adds a fault, named as in `--nemesis`, unless it is not allowed or would end after the run. Returns the time of its end.
    pub(crate) fn add(&mut self, name: &str, targets: &ExactTargets, at_ms: u64, duration_ms: u64) -> u64 {
        self.add_waiting(name, targets, at_ms, duration_ms, None)
    }

    /// Adds a crash that should interrupt some work of the nodes. Returns the earliest time of its end.
    pub(crate) fn interrupt(&mut self, targets: &ExactTargets, at_ms: u64, duration_ms: u64) -> u64 {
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
    pub(crate) fn add_at_file_operation(
        &mut self,
        name: &str,
        targets: &ExactTargets,
        at_ms: u64,
        duration_ms: u64,
    ) -> u64 {
        let event = Event::any_hold(HoldSites::File);
        let when = self.allows(FaultKind::Hold).then_some(event);
        self.add_waiting(name, targets, at_ms, duration_ms, when)
    }

    /// Adds a fault that may wait for an event. Returns the earliest time of its end.
    pub(crate) fn add_waiting(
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

    /// Adds the faults and the rounds to those of the plan.
    pub(crate) fn add_to(mut self, plan: &mut Plan) -> Result<(), PlanError> {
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
        for step in self.rounds.iter().flat_map(|round| &round.steps) {
            match step {
                RoundStep::Inject { fault, .. } => include(plan, fault.0.clone()),
                RoundStep::Gate { .. } => {
                    include(plan, Selection { kinds: vec![FaultKind::Partition], variants: Vec::new() })
                }
                _ => {}
            }
        }
        plan.rounds.extend(self.rounds);
        plan.faults.forces_stops = !self.has_named_faults && plan.nemesis.contains(&FaultKind::Stop);
        Ok(())
    }
}

pub(crate) fn only(node: NodeId) -> ExactTargets {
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
