//! Follows a schedule without doing any I/O. Real and simulated runs drive the same executor.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;

use rashomon_core::{NodeId, list_nodes};
use rashomon_history::{FaultPhase, FaultTargets};
use serde::{Deserialize, Serialize};

use crate::{Fault, FaultCommand, FaultKind, NodeGroup, NodeState, Schedule, Step, Targets};

/// Decides on the commands that start and end faults, on their events in the history, and on their results.
///
/// A driver waits for each [step](Self::next_step), calls [`start`](Self::start) or [`end`](Self::end), carries out the commands,
/// and reports the result with [`started`](Self::started) or [`ended`](Self::ended). It reports evidence with
/// [`observe`](Self::observe). After each call it records the [events](Self::take_events).
#[derive(Debug)]
pub struct Executor {
    steps: VecDeque<Step>,
    active: ActiveFaults,
    events: Vec<FaultEvent>,
    summary: Summary,
    is_finishing: bool,
    /// What it means if other faults leave a fault nothing to do.
    if_nothing_to_do: fn(String) -> Effect,
}

/// The faults that have started and not ended, by number. Faults may overlap.
#[derive(Debug)]
pub struct ActiveFaults {
    cluster_size: u16,
    faults: BTreeMap<u64, ActiveFault>,
}

/// A fault that has started. It is ended even if its start had no effect.
#[derive(Debug)]
pub struct ActiveFault {
    /// The fault as in the plan.
    pub fault: Fault,
    /// Its targets, with the leader at its start.
    pub targets: Targets,
    /// The last evidence that changed its result; `None` before the first.
    pub effect: Option<Effect>,
    /// The result of its commands.
    description: String,
    /// Whether a command failed. Then its nodes may be running or not.
    has_failed: bool,
}

/// A fault whose last commands are being carried out. Pass it to [`Executor::ended`].
#[derive(Debug)]
pub struct EndingFault {
    /// The commands in order; none if other faults need all of its effects.
    pub commands: Vec<FaultCommand>,
    number: u64,
    active: ActiveFault,
    is_recorded: bool,
}

/// An event for the history.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FaultEvent {
    /// The number of the fault.
    pub number: u64,
    /// Its name is the `f` of the event.
    pub kind: FaultKind,
    /// What has happened to the fault.
    pub phase: FaultPhase,
    /// The parameters, the evidence or the error.
    pub detail: String,
    /// Empty, except at the start.
    pub targets: FaultTargets,
}

/// What a fault has done to the system so far.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Effect {
    /// It took effect. The text is the evidence, or empty if the result of the fault's commands is enough.
    Observed(String),
    /// Nothing shows an effect yet. The text says what is missing.
    Missing(String),
    /// The system did what the fault should have made impossible.
    Contradicted(String),
}

/// A fault could not be ended. The cluster may still be affected.
#[derive(Debug, thiserror::Error)]
#[error("fault {number} ({kind}) can't be ended: {reason}")]
pub struct NemesisError {
    /// The number of the fault.
    pub number: u64,
    /// Its kind.
    pub kind: FaultKind,
    /// The error of the command.
    pub reason: String,
}

impl Executor {
    /// An executor for a cluster of `cluster_size` nodes. The number of a fault is its index in the schedule.
    #[must_use]
    pub fn new(schedule: &Schedule, cluster_size: u16) -> Self {
        let kinds = schedule.kinds().into_iter().map(|kind| (kind, KindSummary::default())).collect();
        Self {
            steps: schedule.timeline().into(),
            active: ActiveFaults { cluster_size, faults: BTreeMap::new() },
            events: Vec::new(),
            summary: Summary { kinds },
            is_finishing: false,
            if_nothing_to_do: Effect::Contradicted,
        }
    }

    /// A fault that other faults leave nothing to do is only not confirmed, instead of failed. In a real run, a failed fault
    /// makes the verdict `unknown`.
    pub(crate) fn allowing_overlaps(self) -> Self {
        Self { if_nothing_to_do: Effect::Missing, ..self }
    }

    pub(crate) fn has_active_faults(&self) -> bool {
        !self.active.faults.is_empty()
    }

    /// Adds a step to the schedule.
    pub(crate) fn insert(&mut self, step: Step) {
        self.steps.insert(self.steps.partition_point(|other| *other < step), step);
    }

    /// The time of the next step, in milliseconds since the start of the schedule.
    #[must_use]
    pub fn next_step_ms(&self) -> Option<u64> {
        self.steps.front().map(|step| step.at_ms)
    }

    /// Takes the next step of the schedule.
    pub fn next_step(&mut self) -> Option<Step> {
        self.steps.pop_front()
    }

    /// Starts a fault, and returns its commands; `None` if other faults leave nothing to do. `leader` is needed only if the fault
    /// [wants it](Fault::wants_leader). `remark` is added to the description in the history.
    pub fn start(
        &mut self,
        number: u64,
        fault: &Fault,
        leader: Option<NodeId>,
        remark: &str,
    ) -> Option<Vec<FaultCommand>> {
        let kind = fault.kind();
        let mut targets = fault.targets(leader, self.active.cluster_size);
        let commands = match leader {
            None if fault.wants_leader() && fault.has_fixed_targets() => Err("no leader is known".into()),
            _ => fault.start(&targets, &self.active),
        };
        if commands.is_err() && kind.info().needs_working_cluster {
            // A request that was never sent needs no undoing.
            targets = Targets::default();
        }
        let description = (**fault).to_string();
        let size = self.active.cluster_size;
        // The system may have no leader at all. Then the fault hits a node that the plan has chosen.
        let is_substitute = |node: &NodeId| !fault.has_fixed_targets() && fault.targets(Some(*node), size) == targets;
        let target = match leader {
            _ if !fault.wants_leader() => description,
            Some(node) if size == 1 => description.replace(NodeGroup::Leader.name(), &node.to_string()),
            Some(node) => format!("{description} ({node})"),
            None => match NodeId::all(size).find(is_substitute) {
                Some(node) => description.replace(NodeGroup::Leader.name(), &node.to_string()),
                None => format!("{description} (unknown)"),
            },
        };
        let detail = target + remark;
        self.events.push(FaultEvent { number, kind, phase: FaultPhase::Begin, detail, targets: (&targets).into() });
        self.summary.kinds.entry(kind).or_default().injected += 1;
        let active =
            ActiveFault { fault: fault.clone(), targets, effect: None, description: String::new(), has_failed: false };
        self.active.faults.insert(number, active);
        commands.map_err(|reason| self.observe(number, (self.if_nothing_to_do)(reason))).ok()
    }

    /// Reports the result of the commands that start a fault: what they did, or why one failed.
    pub fn started(&mut self, number: u64, result: Result<String, String>) {
        let Some(active) = self.active.faults.get_mut(&number) else { return };
        match result {
            Ok(description) => active.description = description,
            Err(reason) => {
                active.has_failed = true;
                self.observe(number, Effect::Contradicted(reason));
            }
        }
    }

    /// Reports evidence about an active fault. It is confirmed at most once, and a contradiction is final.
    pub fn observe(&mut self, number: u64, effect: Effect) {
        let Some(active) = self.active.faults.get_mut(&number) else { return };
        let kind = active.fault.kind();
        let summary = self.summary.kinds.entry(kind).or_default();
        let event = match (&active.effect, &effect) {
            (Some(Effect::Contradicted(_)), _)
            | (Some(Effect::Observed(_)), Effect::Observed(_) | Effect::Missing(_)) => return,
            (_, Effect::Missing(_)) => None,
            (_, Effect::Observed(evidence)) => {
                summary.confirmed += 1;
                let separator = if active.description.is_empty() || evidence.is_empty() { "" } else { "; " };
                Some((FaultPhase::Confirmed, format!("{}{separator}{evidence}", active.description)))
            }
            (before, Effect::Contradicted(reason)) => {
                summary.confirmed -= u64::from(matches!(before, Some(Effect::Observed(_))));
                summary.failed += 1;
                Some((FaultPhase::Failed, reason.clone()))
            }
        };
        active.effect = Some(effect);
        if let Some((phase, detail)) = event {
            self.record(number, kind, phase, detail);
        }
    }

    /// Ends a fault; `None` if it is not active.
    pub fn end(&mut self, number: u64) -> Option<EndingFault> {
        let active = self.active.faults.remove(&number)?;
        let commands = active.fault.end(&active.targets, &self.active);
        // A resumed node responds at once. No response may appear before the end of its pause.
        let is_recorded = matches!(commands.as_slice(), [FaultCommand::Resume(_)]);
        if is_recorded {
            let detail = match &active.effect {
                Some(Effect::Missing(reason)) => format!("{}; {reason}", commands[0]),
                _ => commands[0].to_string(),
            };
            self.record(number, active.fault.kind(), FaultPhase::End, detail);
        }
        Some(EndingFault { commands, number, active, is_recorded })
    }

    /// Reports the result of the commands that end a fault.
    ///
    /// # Errors
    /// The fault can't be ended. One that [needs a working cluster](crate::FaultInfo::needs_working_cluster) stays active
    /// instead, until [`finish`](Self::finish).
    pub fn ended(&mut self, ending: EndingFault, result: Result<String, String>) -> Result<(), NemesisError> {
        let EndingFault { commands, number, active, is_recorded } = ending;
        let kind = active.fault.kind();
        let (phase, mut detail) = match &result {
            Ok(_) if is_recorded => return Ok(()),
            Ok(description) if !commands.is_empty() => (FaultPhase::End, description.clone()),
            Ok(_) if active.targets.nodes.is_empty() => (FaultPhase::End, "nothing to undo".into()),
            Ok(_) => {
                (FaultPhase::End, format!("{} still affected by another fault", list_nodes(&active.targets.nodes)))
            }
            Err(reason) if kind.info().needs_working_cluster && !self.is_finishing => {
                self.active.faults.insert(number, ActiveFault { has_failed: false, ..active });
                self.record(number, kind, FaultPhase::Confirmed, format!("can't be ended yet: {reason}"));
                return Ok(());
            }
            Err(reason) => (FaultPhase::Failed, reason.clone()),
        };
        if let Some(Effect::Missing(reason)) = active.effect {
            detail = format!("{detail}; {reason}");
        }
        self.record(number, kind, phase, detail);
        result.map(drop).map_err(|reason| NemesisError { number, kind, reason })
    }

    /// Skips the rest of the schedule, and returns the numbers of the active faults in the order in which the driver must end
    /// them.
    pub fn finish(&mut self) -> Vec<u64> {
        self.steps.clear();
        self.is_finishing = true;
        self.ending_order()
    }

    pub(crate) fn active_faults(&self) -> &ActiveFaults {
        &self.active
    }

    /// The numbers of the active faults. Those whose end needs a working cluster come last.
    pub(crate) fn ending_order(&self) -> Vec<u64> {
        let mut numbers: Vec<u64> = self.active.faults.keys().copied().collect();
        numbers.sort_by_key(|number| self.active.faults[number].fault.kind().info().needs_working_cluster);
        numbers
    }

    /// The events since the last call.
    pub fn take_events(&mut self) -> Vec<FaultEvent> {
        std::mem::take(&mut self.events)
    }

    /// The fault with this number, if it is active.
    #[must_use]
    pub fn active(&self, number: u64) -> Option<&ActiveFault> {
        self.active.faults.get(&number)
    }

    /// All active faults for a progress display; empty if there are none.
    #[must_use]
    pub fn describe(&self) -> String {
        self.active.iter().map(|(fault, targets)| fault.describe(targets)).collect::<Vec<_>>().join(", ")
    }

    /// The results of all faults.
    #[must_use]
    pub fn into_summary(self) -> Summary {
        self.summary
    }

    fn record(&mut self, number: u64, kind: FaultKind, phase: FaultPhase, detail: String) {
        self.events.push(FaultEvent { number, kind, phase, detail, targets: FaultTargets::default() });
    }
}

impl ActiveFaults {
    /// The number of nodes.
    #[must_use]
    pub fn cluster_size(&self) -> u16 {
        self.cluster_size
    }

    /// The faults with their targets, by number.
    pub fn iter(&self) -> impl Iterator<Item = (&Fault, &Targets)> {
        self.faults.values().map(|active| (&active.fault, &active.targets))
    }

    /// The fault with this number, if it is active.
    #[must_use]
    pub fn get(&self, number: u64) -> Option<&Fault> {
        self.faults.get(&number).map(|active| &active.fault)
    }

    /// The nodes that are certainly in one of these states.
    #[must_use]
    pub fn nodes_in(&self, states: &[NodeState]) -> BTreeSet<NodeId> {
        let counts = |active: &&ActiveFault| {
            !active.has_failed && active.fault.node_state().is_some_and(|state| states.contains(&state))
        };
        self.faults.values().filter(counts).flat_map(|active| &active.targets.nodes).copied().collect()
    }

    /// The nodes whose server has ended or whose machine has no power.
    #[must_use]
    pub fn down(&self) -> BTreeSet<NodeId> {
        self.nodes_in(&[NodeState::Down, NodeState::PoweredOff])
    }

    /// The nodes that are down or paused.
    #[must_use]
    pub fn not_running(&self) -> BTreeSet<NodeId> {
        self.nodes_in(&[NodeState::Down, NodeState::PoweredOff, NodeState::Paused])
    }

    /// Starts those of these nodes that no fault keeps down or would make exit again. Nodes that a fault pauses are paused again.
    #[must_use]
    pub fn restart(&self, nodes: &BTreeSet<NodeId>) -> Vec<FaultCommand> {
        let start = nodes - &self.nodes_in(&[NodeState::Down, NodeState::PoweredOff, NodeState::MayExit]);
        let pause = &start & &self.nodes_in(&[NodeState::Paused]);
        let commands = [(start, FaultCommand::Start as fn(_) -> _), (pause, FaultCommand::Pause)];
        commands.into_iter().filter(|(nodes, _)| !nodes.is_empty()).map(|(nodes, command)| command(nodes)).collect()
    }
}

/// The number of faults of one kind.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct KindSummary {
    /// Faults that were started.
    pub injected: u64,
    /// Faults that took effect.
    pub confirmed: u64,
    /// Faults that could not be injected, or that the system contradicted.
    pub failed: u64,
}

/// The faults of a run and their results.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Summary {
    /// The results by kind, including all kinds of the schedule.
    pub kinds: BTreeMap<FaultKind, KindSummary>,
}

impl Summary {
    /// Adds the faults of another run.
    pub fn add(&mut self, other: &Self) {
        for (kind, summary) in &other.kinds {
            let sum = self.kinds.entry(*kind).or_default();
            sum.injected += summary.injected;
            sum.confirmed += summary.confirmed;
            sum.failed += summary.failed;
        }
    }
}

impl fmt::Display for Summary {
    /// The faults that took effect: `partition 4 of 4, kill 2 of 3`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts: Vec<String> =
            self.kinds.iter().map(|(kind, sum)| format!("{kind} {} of {}", sum.confirmed, sum.injected)).collect();
        f.write_str(if parts.is_empty() { "no faults" } else { "" })?;
        f.write_str(&parts.join(", "))
    }
}
