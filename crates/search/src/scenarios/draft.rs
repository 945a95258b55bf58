//! What a scenario may use, and the rounds or timed faults that it has added so far.

use std::collections::BTreeMap;
use std::num::NonZeroU16;

use rashomon_core::{CallRole, HoldSites, NodeId, Rng};
use rashomon_nemesis::rounds::{Delay, FaultName, Round, RoundStep};
use rashomon_nemesis::{
    CountedOperations, Event, ExactFault, ExactTargets, FaultKind, NodeGroup, NodeSelector, Schedule, ScheduleOptions,
    ScheduledFault, Selection, Trigger, Variant,
};
use rashomon_plan::{PlanError, TestOptions};
use rashomon_rules::Activity;
use rashomon_system::{Plan, SimulationLimits, max_value_bytes};

use crate::map::{Aim, Targets};

pub(crate) const ALL_NODES: ExactTargets = ExactTargets::Group(NodeGroup::All);
/// However short a run is, it has time for this many failovers.
pub(crate) const MIN_FAILOVERS: u64 = 5;
/// A node that does not serve after this many failovers may be a standby, so it gets its fault anyway.
const PACING_FAILOVERS: u64 = 2;
/// In the in-process simulation, each run has its own election timeout.
const ELECTIONS_PER_FAILOVER: u64 = 2;
const LEADER_PERCENT: u32 = 35;
/// The share of the crashes that wait for a sync, among those that are meant to interrupt some work.
const AT_SYNC_PERCENT: u32 = 35;
/// The ways in which the servers of a run can end, each as often as it should be chosen.
const CRASHES: [&str; 8] = ["kill", "kill", "kill", "power", TEAR, TEAR, LOSS_OF_UNSYNCED, "stop"];
pub(crate) const TEAR: &str = "power:torn";
pub(super) const LOSS_OF_UNSYNCED: &str = "power:unsynced";
/// A few holds at a time, which hardly delay a round.
pub(super) const LIGHT_PREEMPTION: [&str; 2] = ["hold:lock=20ms", "hold:file=20ms"];
/// None of them damages what was synced.
pub(super) const DISK_ERRORS: [&str; 4] = ["disk:full", "disk:io-error", "disk:sync-error", "disk:sync-error-once"];
/// Most values up to this size span several pages.
pub(crate) const LARGE_VALUE_BYTES: u64 = 16_384;
/// A few values up to this size fill a page.
pub(crate) const MEDIUM_VALUE_BYTES: u64 = 1_000;
/// The share of the runs with large values that have this crash in any case.
const TEAR_PERCENT: u32 = 35;
/// A little more than the writes in which the map has seen a site of the load.
const WRITES_PER_WAIT: u16 = 40;

/// Such as a snapshot or a leader transfer.
#[derive(Clone)]
pub(super) struct MaintenanceCommand {
    name: String,
    pub(super) fault: FaultName,
    pub(super) needs_leader: bool,
    /// Those that can run it.
    pub(super) nodes: Vec<NodeId>,
}

impl MaintenanceCommand {
    pub(super) fn activity(&self) -> Activity {
        Activity::Command(self.name.clone())
    }
}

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
    /// How long a paced fault waits for its targets.
    pacing_ms: u64,
    pub(crate) knows_leader: bool,
    /// The maintenance commands, with the nodes that can run them.
    pub(crate) maintenance: BTreeMap<String, NodeSelector>,
    /// How servers end in this draft; `None` if they must not.
    pub(crate) crash: Option<&'static str>,
    allowed: Vec<FaultKind>,
    /// A kind that has some here is limited to them.
    named_variants: Vec<Variant>,
    pub(crate) has_named_faults: bool,
    faults: Vec<(ExactFault, Option<Trigger>)>,
    pub(crate) rounds: Vec<Round>,
    /// Empty unless a search has learned them from earlier runs.
    pub(crate) targets: Targets,
    /// If set, they replace those of the plan.
    pub(super) max_keys: Option<u16>,
    pub(super) max_calls_per_key: Option<u32>,
}

impl Draft {
    pub(crate) fn new(options: &TestOptions, plan: &Plan, rng: Rng) -> Result<Self, PlanError> {
        Self::with_limits(options, plan, &SimulationLimits::default(), rng)
    }

    pub(crate) fn with_limits(
        options: &TestOptions,
        plan: &Plan,
        limits: &SimulationLimits,
        rng: Rng,
    ) -> Result<Self, PlanError> {
        let abilities = plan.system.abilities();
        let servers = plan.layout().servers;
        let sizes = plan.system.sizes(plan.workload, &plan.settings);
        let mut allowed = options.possible_faults(plan.workload);
        if let Some(named) = options.named_faults() {
            allowed.retain(|kind| named.contains(kind));
        } else {
            let all = options.all_faults()?;
            // In real time, a maintenance command would block the other faults.
            let has_maintenance = plan.environment().controls_time();
            allowed.retain(|kind| match kind {
                FaultKind::Stop | FaultKind::Call => true,
                FaultKind::Custom => has_maintenance,
                FaultKind::Upgrade => plan.deploy().is_some(),
                _ => all.contains(kind),
            });
            allowed.retain(|kind| limits.faults.as_ref().is_none_or(|faults| faults.contains(kind)));
            allowed.retain(|kind| !kind.needs_files() || plan.has_target_for(*kind));
        }
        let failover_ms = match &plan.simulation {
            Some(simulation) => simulation.consensus.election_max_us * ELECTIONS_PER_FAILOVER / 1000,
            None => sizes.failover_ms(),
        };
        let mut draft = Self {
            rng,
            plan: plan.clone(),
            has_fixed_time: options.time_limit_ms.is_some(),
            has_fixed_load: options.rate.is_some(),
            servers,
            time_limit_ms: plan.load.time_limit_ms,
            failover_ms: failover_ms.min(plan.load.time_limit_ms / MIN_FAILOVERS),
            pacing_ms: failover_ms.saturating_mul(PACING_FAILOVERS),
            knows_leader: abilities.health.reports_leader(),
            maintenance: plan.maintenance(),
            crash: None,
            allowed,
            named_variants: options.faults.variants.clone(),
            has_named_faults: options.named_faults().is_some(),
            faults: Vec::new(),
            rounds: Vec::new(),
            targets: Targets::default(),
            max_keys: None,
            max_calls_per_key: None,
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
        self.allowed_fault(name)
    }

    pub(super) fn allowed_fault(&self, name: &str) -> Option<FaultName> {
        self.selection(name).map(FaultName)
    }

    /// The number of servers, without those of external roles. A storage engine on S3 is a single server, too.
    pub(super) fn own_servers(&self) -> usize {
        let roles = self.plan.system.abilities().configuration.call_roles(&self.plan);
        usize::from(self.servers) - roles.values().filter(|role| is_external(role)).count()
    }

    /// The maintenance commands that a round may run.
    pub(super) fn commands(&self) -> Vec<MaintenanceCommand> {
        let mut commands = Vec::new();
        for (name, allowed) in &self.maintenance {
            let needs_leader = allowed.group == NodeGroup::Leader;
            if let Some(fault) = self.allowed_fault(&format!("custom:{name}"))
                && (self.knows_leader || !needs_leader)
            {
                let nodes = allowed.nodes.iter().copied().collect();
                commands.push(MaintenanceCommand { name: name.clone(), fault, needs_leader, nodes });
            }
        }
        commands
    }

    /// One of the next `max` file operations of a node. Early ones are more likely, because we don't know how many it will make.
    pub fn file_operation(&mut self, max: u16, is_held: bool) -> Event {
        let halvings = self.rng.between(0, (max / 2).max(1).ilog2().into());
        let number = self.rng.between(1, u64::from(max.max(1)) >> halvings);
        Event::FileOperation { number: NonZeroU16::new(number as u16), is_held, counted: CountedOperations::All }
    }

    /// The first file operation at one of the next `max` different sites. Rare operations are then as likely as those on the log.
    pub fn file_site(&mut self, max: u16, is_held: bool) -> Event {
        let number = self.rng.between(1, max.max(1).into());
        Event::FileOperation { number: NonZeroU16::new(number as u16), is_held, counted: CountedOperations::NewSites }
    }

    /// How servers end in this run: a kill, a power loss or a clean stop. `None` if none is allowed.
    #[must_use]
    pub fn crash(&self) -> Option<FaultName> {
        self.selection(self.crash?).map(FaultName)
    }

    /// A further way in which servers can end. It may be the same as [`Self::crash`].
    pub(super) fn other_crash(&mut self) -> Option<FaultName> {
        self.fault(&CRASHES)
    }

    /// In this share of the calls: a site of the activity that one of these faults should hit, if the map has any.
    pub(super) fn aim(&mut self, activity: &Activity, faults: &[FaultKind], percent: u32) -> Option<Aim> {
        // Without a map, this must draw no random number.
        let is_aimed = self.targets.promise(activity, faults) > 0.0 && self.rng.chance(percent);
        if is_aimed { self.targets.aim(activity, faults, &mut self.rng) } else { None }
    }

    /// Whether some writes span several pages, so that a power loss can tear them.
    pub(super) fn has_large_values(&self) -> bool {
        max_value_bytes(&self.plan.settings, self.plan.workload) >= LARGE_VALUE_BYTES
    }

    /// Whether a few writes mostly cause a sync of several pages.
    pub(super) fn has_large_syncs(&self) -> bool {
        max_value_bytes(&self.plan.settings, self.plan.workload) >= MEDIUM_VALUE_BYTES
    }

    /// Lets writes bring about the event of the last wait, unless the clients work anyway.
    pub(super) fn write_during_wait(&self, round: &mut Round) {
        if self.may_add_load() {
            round.write_during_wait(WRITES_PER_WAIT);
        }
    }

    /// Whether rounds may add requests at a rate of their own.
    pub(super) fn may_add_load(&self) -> bool {
        !self.has_fixed_load && self.plan.has_stateless_clients()
    }

    /// Whether the run has a feature that is only on in this percentage of the runs. With `--nemesis` it always has, because each run
    /// needs all named faults.
    pub fn has_feature(&mut self, percent: u32) -> bool {
        self.rng.chance(percent) || self.has_named_faults
    }

    /// A random time up to this percentage of a failover.
    pub fn part_of_failover(&mut self, max_percent: u16) -> Delay {
        Delay::FailoverPercent(self.rng.between(0, max_percent.into()) as u16)
    }

    /// Some [events](Event::needs_virtual_time) only exist there.
    #[must_use]
    pub fn is_in_virtual_time(&self) -> bool {
        self.plan.environment().controls_threads()
    }

    /// Whether the servers run in the in-process simulation. They start at once, and their faults have neither variants nor events.
    pub(crate) fn is_in_process(&self) -> bool {
        !self.plan.environment().has_real_servers()
    }

    /// One of these faults, named as in `--nemesis`; `None` if the system allows none.
    pub(crate) fn pick_allowed<'a>(&mut self, names: &[&'a str]) -> Option<&'a str> {
        let allowed = Vec::from_iter(names.iter().copied().filter(|name| self.selection(name).is_some()));
        (!allowed.is_empty()).then(|| self.rng.pick(&allowed))
    }

    fn selection(&self, name: &str) -> Option<Selection> {
        let mut selection =
            Selection::parse(name, &[]).unwrap_or_else(|error| panic!("a scenario has a wrong fault: {error}"));
        if self.is_in_process() {
            selection.variants.clear();
        }
        for variant in &mut selection.variants {
            if let Some(named) = self.named_variants.iter().find(|named| variant.includes(named)) {
                variant.clone_from(named);
            }
        }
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

    pub(crate) fn node_or_leader(&mut self) -> ExactTargets {
        if self.knows_leader && self.servers > 1 && self.rng.chance(LEADER_PERCENT) {
            return ExactTargets::Group(NodeGroup::Leader);
        }
        only(self.node())
    }

    /// Waits for an event, but not for long: a system need not sync, for example. `None` if the environment lacks the event.
    pub(crate) fn trigger(&mut self, event: Event) -> Option<Trigger> {
        if self.is_in_process() || (event.needs_virtual_time() && !self.is_in_virtual_time()) {
            return None;
        }
        // In real time, only the disk of power losses shows syncs, and the machine may lack it.
        if event == Event::Sync && !self.is_in_virtual_time() && self.plan.faults.excluded.contains(FaultKind::Power) {
            return None;
        }
        let timeout_ms = self.failover_ms / 4;
        Some(Trigger { timeout_ms: Some(timeout_ms), ..Trigger::new(event.with_choices(&mut self.rng)) })
    }

    /// For a crash that should interrupt some work of its nodes.
    pub(crate) fn crash_trigger(&mut self) -> Option<Trigger> {
        if self.crash == Some(TEAR) && self.has_large_values() && self.is_in_virtual_time() {
            return self.trigger(Event::LargeSync);
        }
        if self.rng.chance(AT_SYNC_PERCENT) {
            let event = self.rng.pick(&[&Event::Sync, &Event::AfterSync]);
            return self.trigger(event.clone());
        }
        // At other times, there is rarely anything to tear.
        if self.crash == Some(TEAR) && self.rng.chance(50) { self.trigger(Event::Sync) } else { None }
    }

    /// For a fault that begins before one of the next file operations. `None` if the system allows no holds.
    pub(crate) fn file_trigger(&mut self) -> Option<Trigger> {
        if self.allows(FaultKind::Hold) { self.trigger(Event::any_hold(HoldSites::File)) } else { None }
    }

    /// Lets a fault first wait until its targets serve.
    pub(crate) fn paced(&self, when: Option<Trigger>) -> Option<Trigger> {
        if self.is_in_process() {
            return None;
        }
        let paced = Trigger::paced(self.pacing_ms);
        Some(when.map_or(paced.clone(), |when| Trigger { pacing_ms: paced.pacing_ms, ..when }))
    }

    /// Adds a fault, named as in `--nemesis`, unless it is not allowed or would end after the run. Returns the earliest time of its end.
    pub(crate) fn add(
        &mut self,
        name: &str,
        targets: &ExactTargets,
        at_ms: u64,
        duration_ms: u64,
        when: Option<Trigger>,
    ) -> u64 {
        let end_ms = at_ms + duration_ms;
        if let Some(selection) = self.selection(name).filter(|_| end_ms <= self.time_limit_ms) {
            let fault = ExactFault { at_ms, duration_ms, selection, targets: Some(targets.clone()), when: None };
            self.faults.push((fault, when));
        }
        end_ms
    }

    /// Adds the [crash](Self::crash) of this run. Returns the earliest time of its end.
    pub(crate) fn add_crash(&mut self, targets: &ExactTargets, at_ms: u64, down_ms: u64, when: Option<Trigger>) -> u64 {
        self.crash.map_or(at_ms, |crash| self.add(crash, targets, at_ms, down_ms, when))
    }

    /// Adds the faults and the rounds to those of the plan.
    pub(crate) fn add_to(mut self, plan: &mut Plan) -> Result<(), PlanError> {
        let options = ScheduleOptions {
            is_real: !self.is_in_process(),
            custom: self.maintenance,
            ..ScheduleOptions::new(self.servers, Vec::new(), self.time_limit_ms)
        };
        // In the order of the schedule.
        self.faults.sort_by_key(|(fault, _)| fault.at_ms);
        let (faults, triggers): (Vec<_>, Vec<_>) = self.faults.into_iter().unzip();
        let entries = Schedule::exact(&faults, &options, self.rng.next_u64())?.entries;
        let added = entries.into_iter().zip(triggers).map(|(entry, when)| ScheduledFault { when, ..entry });
        let mut entries = Vec::from_iter(plan.schedule().entries.iter().cloned().chain(added));
        entries.sort_by_key(|entry| entry.at_ms);
        if !entries.is_empty() && !self.rounds.is_empty() {
            return Err(PlanError::Impossible(
                "a scenario can't have both rounds and timed faults: add only one of them".into(),
            ));
        }
        plan.set_schedule(Schedule { entries });
        for fault in faults {
            include(plan, fault.selection);
        }
        for step in self.rounds.iter().flat_map(|round| &round.steps) {
            match step {
                RoundStep::Inject { fault: FaultName(selection), .. } => {
                    // Each round has its own site, so the list would be as long as the plan.
                    let is_aimed =
                        |variant: &Variant| variant.calls().is_some() && !self.named_variants.contains(variant);
                    let variants = selection.variants.iter().filter(|variant| !is_aimed(variant)).cloned().collect();
                    include(plan, Selection { kinds: selection.kinds.clone(), variants })
                }
                RoundStep::Gate { .. } | RoundStep::Link { .. } => {
                    include(plan, Selection { kinds: vec![FaultKind::Partition], variants: Vec::new() })
                }
                _ => {}
            }
        }
        plan.set_rounds(self.rounds);
        // Clients of locks need their default number of keys.
        if !plan.workload.has_leases() {
            plan.load.max_keys = self.max_keys.or(plan.load.max_keys);
            plan.load.max_calls_per_key = self.max_calls_per_key.or(plan.load.max_calls_per_key);
        }
        plan.faults.settings.forces_stops =
            !self.has_named_faults && plan.faults.kinds.iter().any(|kind| kind.shuts_down_nodes());
        Ok(())
    }
}

pub(super) fn is_external(role: &CallRole) -> bool {
    !role.errors.is_empty()
}

pub(crate) fn only(node: NodeId) -> ExactTargets {
    ExactTargets::Nodes([node].into())
}

/// Lists a fault among those of the plan. A kind without variants stands for all of them.
fn include(plan: &mut Plan, selection: Selection) {
    let variants = &mut plan.faults.settings.variants;
    for kind in selection.kinds {
        let is_new = !plan.faults.kinds.contains(&kind);
        if selection.variants.is_empty() {
            variants.retain(|variant| variant.kind != kind);
        } else if is_new || variants.iter().any(|variant| variant.kind == kind) {
            variants.extend_from_slice(&selection.variants);
        }
        plan.faults.kinds.extend(is_new.then_some(kind));
    }
    plan.faults.kinds.sort_unstable();
    variants.sort();
    variants.dedup();
}
