//! What follows from the [rounds](rashomon_nemesis::rounds) of a plan, and what a run records about them.

use std::collections::{BTreeMap, BTreeSet};

use rashomon_core::{HoldSites, NodeId, Time};
use rashomon_nemesis::faults::partition::Partition;
use rashomon_nemesis::rounds::{NodeChoice, Request, Round, RoundStep};
use rashomon_nemesis::{
    DiskBehavior, Event, ExactTargets, Fault, FaultKind, NodeGroup, ScheduleError, ScheduleOptions,
};
use rashomon_workloads::{
    APPEND, APPEND_TXN, BANK, COUNTER, DELETE, MIXED, QUEUE, REGISTER, RW_TXN, SET, TOTAL_QUEUE, WorkloadRef,
};
use serde::{Deserialize, Serialize};

use crate::Plan;

/// The built-in workloads in which any client may send any call at any time.
pub const STATELESS_WORKLOADS: [WorkloadRef; 11] =
    [REGISTER, DELETE, APPEND, SET, MIXED, APPEND_TXN, RW_TXN, QUEUE, TOTAL_QUEUE, COUNTER, BANK];

/// What has happened in one round.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct PlayedRound {
    /// In the time of the history.
    pub started_at: Time,
    /// The steps that had an effect, each with its time: `cut off n2`.
    pub steps: Vec<(Time, String)>,
    /// The indexes of the steps whose request did not reach its node, or whose wait was in vain.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub missed_steps: BTreeSet<usize>,
    /// By step: the site that it has reached, [by name](rashomon_nemesis::EventSource::pinned).
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub pinned_events: BTreeMap<usize, Event>,
    /// Whether it reached its last step, and missed no [required](Plan::requires) one.
    pub is_complete: bool,
}

/// The position of a step in [`Plan::rounds`]. Earlier steps are smaller.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize, Deserialize)]
pub struct StepIndex {
    /// From 0.
    pub round: usize,
    /// In that round, from 0.
    pub step: usize,
}

impl StepIndex {
    /// All steps that these rounds have missed.
    #[must_use]
    pub fn missed_in(rounds: &[PlayedRound]) -> Vec<Self> {
        let mut missed = Vec::new();
        for (round, played) in rounds.iter().enumerate() {
            missed.extend(played.missed_steps.iter().map(|step| Self { round, step: *step }));
        }
        missed
    }
}

/// A connected majority that accepted no write for `ready_s`, although the system promises that.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct StalledMajority {
    /// The nodes that were running, and could reach each other.
    pub nodes: BTreeSet<NodeId>,
    /// When the first write was sent.
    pub from: Time,
    /// When Rashomon gave up.
    pub until: Time,
    /// The number of requests that failed in this period.
    pub attempts: u64,
    /// The error of the last one.
    pub last_error: String,
    /// The number of messages between the nodes in this period, if it is far more than any catch-up needs.
    pub endless_messages: Option<u64>,
}

impl Plan {
    /// The faults of the schedule and of the rounds. The latter only get their nodes during the run, so n1 stands in.
    #[must_use]
    pub fn planned_faults(&self) -> Vec<Fault> {
        let mut faults = Vec::from_iter(self.schedule().entries.iter().map(|entry| entry.fault.clone()));
        for round in self.rounds() {
            // Reading a plan reports the errors.
            faults.extend(round.steps.iter().filter_map(|step| self.fault_of_step(round, step, NodeId(1)).ok()?));
        }
        faults
    }

    /// The kinds of the [planned faults](Self::planned_faults).
    #[must_use]
    pub fn fault_kinds(&self) -> BTreeSet<FaultKind> {
        self.planned_faults().iter().map(Fault::kind).collect()
    }

    /// The events that faults or rounds wait for.
    pub fn awaited_events(&self) -> impl Iterator<Item = &Event> {
        let of_schedule = self.schedule().entries.iter().filter_map(|entry| Some(&entry.when.as_ref()?.event));
        let steps = self.rounds().iter().flat_map(|round| &round.steps);
        of_schedule.chain(steps.filter_map(|step| match step {
            RoundStep::AwaitEvent { event, .. } => Some(event),
            _ => None,
        }))
    }

    /// Whether a round [starts the nodes](Round::start_for_first_time), instead of the setup.
    #[must_use]
    pub fn starts_nodes_in_round(&self) -> bool {
        self.rounds().first().is_some_and(|round| round.steps.contains(&RoundStep::FirstStart))
    }

    /// `None` if the plan has no such step.
    #[must_use]
    pub fn step(&self, index: StepIndex) -> Option<&RoundStep> {
        self.rounds().get(index.round)?.steps.get(index.step)
    }

    /// Whether a round is incomplete if it misses this step.
    #[must_use]
    pub fn requires(&self, index: StepIndex) -> bool {
        match self.step(index) {
            // A missing log line may have been reworded.
            Some(
                RoundStep::AwaitSuccesses { optional, .. }
                | RoundStep::AwaitEvent { event: Event::Log(_), optional, .. },
            ) => !optional,
            // A search takes its chances with these, but the failure of a regression test depends on them.
            Some(RoundStep::Send { optional, .. } | RoundStep::AwaitEvent { optional, .. }) => {
                !optional && self.origin.kept.is_some()
            }
            _ => false,
        }
    }

    /// Whether real servers need a disk that can fail and lose data.
    #[must_use]
    pub fn needs_disk(&self) -> bool {
        self.planned_faults().iter().any(|fault| fault.needs_disk())
    }

    /// Gives the disks the file system of the seed, if a fault needs them. Call it when all faults are planned.
    pub fn choose_file_system(&mut self) {
        self.faults.disk_behavior.retain(|behavior| !behavior.is_file_system());
        if self.needs_disk() && self.environment() != crate::Environment::Simulation {
            self.faults.disk_behavior.insert(DiskBehavior::random_file_system(self.seed));
        }
    }

    /// Whether such a disk must be mounted: for its faults, or to see the syncs that they wait for.
    #[must_use]
    pub fn needs_fuse(&self) -> bool {
        let waits_for_sync = |event: &Event| match event {
            // In virtual time, the supervisor sees syncs without a disk.
            Event::Sync => !self.environment().controls_threads(),
            Event::LargeSync | Event::MetadataSync => true,
            _ => false,
        };
        self.needs_disk() || self.awaited_events().any(waits_for_sync)
    }

    /// Where its faults hold threads, or wait for that.
    pub fn hold_sites(&self) -> impl Iterator<Item = HoldSites> {
        let of_faults = self.planned_faults().into_iter().filter_map(|fault| match fault {
            Fault::Hold(hold) => Some(hold.options.sites),
            _ => None,
        });
        of_faults.chain(self.awaited_events().filter_map(Event::hold_sites))
    }

    /// The fault that a step starts, if its name stands for this node.
    ///
    /// # Errors
    /// The fault does not fit the cluster.
    pub fn fault_of_step(&self, round: &Round, step: &RoundStep, node: NodeId) -> Result<Option<Fault>, ScheduleError> {
        match step {
            RoundStep::Gate { gate, .. } => {
                let holds = self.environment().emulates_kernel();
                let partition = |direction| Partition::around(node, self.layout().servers, direction, holds);
                Ok(gate.direction().map(partition).map(Fault::Partition))
            }
            // Its peer is only known during the run, so another node stands in.
            RoundStep::Link { open: false, .. } => {
                Ok(Some(self.cut_link(node, NodeId(if node.0 == 1 { 2 } else { 1 }))))
            }
            RoundStep::Inject { fault, node: name } => {
                let mut options = ScheduleOptions::new(self.layout().servers, Vec::new(), self.load.time_limit_ms);
                options.is_real = true;
                if fault.0.kinds.iter().any(|kind| kind.runs_commands()) {
                    options.custom = self.maintenance();
                }
                let targets = match name {
                    Some(_) => ExactTargets::Nodes([node].into()),
                    None => ExactTargets::Group(NodeGroup::All),
                };
                round.fault(fault, targets, &options).map(Some)
            }
            _ => Ok(None),
        }
    }

    /// The fault that closes the link between two nodes.
    #[must_use]
    pub fn cut_link(&self, node: NodeId, peer: NodeId) -> Fault {
        Fault::Partition(Partition::of_link(node, peer, self.environment().emulates_kernel()))
    }

    /// The nodes among which rounds look for a majority: those of the largest role, or all servers.
    #[must_use]
    pub fn voters(&self) -> Vec<NodeId> {
        let layout = self.layout();
        // Among equals, a backend is more likely to vote than the servers in front of it.
        let is_backend = |nodes: &[NodeId]| nodes.iter().all(|node| !layout.client_nodes.contains(node));
        let largest = self.roles().into_values().max_by_key(|nodes| (nodes.len(), is_backend(nodes)));
        largest.unwrap_or_default()
    }

    /// The default duration of a fault, which is about that of a slow failover.
    #[must_use]
    pub fn default_failover_ms(&self) -> u64 {
        self.system.sizes(self.workload, &self.settings).failover_ms()
    }

    /// Whether clients can stay idle until a round wants a read or a write. Those with sessions, locks or watches must keep working.
    #[must_use]
    pub fn has_stateless_clients(&self) -> bool {
        STATELESS_WORKLOADS.contains(&self.workload) || self.workload.has_independent_calls()
    }

    fn can_start_nodes_at(&self, step: &RoundStep) -> bool {
        let behaviors = self.system.abilities().configuration.disk_behaviors();
        let mut steps = self.rounds().iter().take(1).flat_map(|round| &round.steps);
        let first = steps.find(|step| !matches!(step, RoundStep::Pick { .. }));
        let is_first = first.is_some_and(|first| std::ptr::eq(first, step));
        let is_simulated_node = self.nodes == 1 && self.environment().controls_threads();
        is_first && is_simulated_node && behaviors.contains(&DiskBehavior::UnsyncedFirstStart)
    }

    /// Checks a round that may come from a file.
    ///
    /// # Errors
    /// What is wrong with it.
    pub fn check_round(&self, round: &Round) -> Result<(), String> {
        let mut picked = BTreeSet::new();
        for step in &round.steps {
            if let Some(name) = step.used_names().find(|name| !picked.contains(name)) {
                return Err(format!("it uses the node `{name}` before it has picked one"));
            }
            if matches!(step, RoundStep::Inject { fault, .. } if fault.0.kinds.iter().any(|kind| kind.cuts_links())) {
                return Err("it injects a partition; use the step `gate` instead".into());
            }
            if matches!(step, RoundStep::AwaitSuccesses { request: Request::Delete | Request::Change, .. }) {
                return Err("`await-successes` needs a `read` or a `write`; use `send` for other requests".into());
            }
            if *step == RoundStep::FirstStart && !self.can_start_nodes_at(step) {
                return Err(
                    "`first-start` must be the first step of the plan after its picks, and needs --simulate and a single node \
                            without [[setup]] steps or `durable_first_start`"
                        .into(),
                );
            }
            self.fault_of_step(round, step, NodeId(1)).map_err(|error| error.to_string())?;
            let RoundStep::Pick { node, choice, .. } = step else { continue };
            picked.insert(node);
            let servers = self.layout().servers;
            if let NodeChoice::Node(id) = choice
                && !(1..=servers).contains(&id.0)
            {
                return Err(format!("it picks {id}, but there are {servers} nodes"));
            }
        }
        Ok(())
    }
}
