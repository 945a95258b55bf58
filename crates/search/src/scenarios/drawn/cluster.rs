//! The state that the steps so far have given the cluster.
//!
//! Names only get their nodes during the run, where a pick may also find none. So this state is the worst case: the real cluster has
//! at least the connected nodes that it counts.

use rashomon_nemesis::FaultKind;
use rashomon_rules::Activity;

use super::mix::Mix;
use crate::scenarios::NodeChoice::{self, Connected, Follower, Leader};
use crate::scenarios::{Draft, FaultName, Gate, NodeName, Round};

/// The share of the targets that are the suspect, if there is one.
const SUSPECT_PERCENT: u32 = 40;

pub(super) struct Cluster<'a> {
    pub(super) draft: &'a mut Draft,
    pub(super) round: &'a mut Round,
    pub(super) mix: &'a Mix,
    pub(super) voters: usize,
    /// In the order in which they have left.
    absent: Vec<Absence>,
    /// The connected node that has last returned. If its repair went wrong, later steps should bring that out.
    pub(super) suspect: Option<NodeName>,
    /// What the last change of a node has started.
    pub(super) activity: Activity,
    pub(super) has_just_worked: bool,
}

#[derive(Clone)]
pub(super) struct Absence {
    pub(super) node: NodeName,
    pub(super) gate: Gate,
    pub(super) halt: Option<FaultName>,
}

impl Absence {
    fn has_halt(&self, property: fn(FaultKind) -> bool) -> bool {
        self.halt.as_ref().and_then(FaultName::kind).is_some_and(property)
    }

    pub(super) fn is_removed(&self) -> bool {
        self.has_halt(FaultKind::changes_members)
    }

    pub(super) fn has_failing_disk(&self) -> bool {
        self.has_halt(FaultKind::disturbs_disks)
    }

    /// A paused node gets its requests when it goes on.
    pub(super) fn takes_requests(&self) -> bool {
        self.halt.is_none() || self.has_halt(FaultKind::pauses_nodes)
    }
}

impl<'a> Cluster<'a> {
    pub(super) fn new(draft: &'a mut Draft, round: &'a mut Round, mix: &'a Mix) -> Self {
        let voters = draft.plan.voters().len();
        Self {
            draft,
            round,
            mix,
            voters,
            absent: Vec::new(),
            suspect: None,
            activity: Activity::Load,
            has_just_worked: false,
        }
    }

    pub(super) fn connected(&self) -> usize {
        self.voters.saturating_sub(self.absent.len())
    }

    pub(super) fn majority(&self) -> usize {
        self.voters / 2 + 1
    }

    pub(super) fn has_majority(&self) -> bool {
        self.connected() >= self.majority()
    }

    pub(super) fn has_spare_node(&self) -> bool {
        self.connected() > self.majority()
    }

    pub(super) fn absence(&self, node: &NodeName) -> Absence {
        let absence = self.absent.iter().find(|absence| absence.node == *node);
        absence.cloned().unwrap_or_else(|| Absence { node: node.clone(), gate: Gate::Open, halt: None })
    }

    pub(super) fn is_absent(&self, node: &NodeName) -> bool {
        self.absent.iter().any(|absence| absence.node == *node)
    }

    /// The absent nodes that are still members, the longest absent first.
    pub(super) fn returning(&self) -> Vec<NodeName> {
        self.absent.iter().filter(|absence| !absence.is_removed()).map(|absence| absence.node.clone()).collect()
    }

    pub(super) fn removed(&self) -> Option<NodeName> {
        self.absent.iter().find(|absence| absence.is_removed()).map(|absence| absence.node.clone())
    }

    /// A name that no earlier step of the round has.
    pub(super) fn new_name(&self, role: &str) -> String {
        format!("{role}-{}", self.round.steps.len() + 1)
    }

    /// A connected node. It is only the suspect if there is no other one.
    pub(super) fn pick(&mut self, choice: NodeChoice) -> NodeName {
        let others = self.connected().saturating_sub(self.suspect.iter().count());
        if let Some(suspect) = self.suspect.clone().filter(|_| others == 0) {
            return suspect;
        }
        let (role, choice) = match choice {
            Leader => ("leader", Leader),
            Follower if others > 1 => ("follower", Follower),
            _ => ("node", Connected),
        };
        self.round.pick_except(&self.new_name(role), choice, self.suspect.as_ref())
    }

    /// The leader, even if that is the suspect.
    pub(super) fn pick_leader(&mut self) -> NodeName {
        self.round.pick(&self.new_name("leader"), Leader)
    }

    pub(super) fn target(&mut self, leader_percent: u32) -> NodeName {
        if let Some(suspect) = self.suspect.clone().filter(|_| self.draft.rng.chance(SUSPECT_PERCENT)) {
            return suspect;
        }
        let choice = if self.draft.rng.chance(leader_percent) { Leader } else { Follower };
        self.pick(choice)
    }

    pub(super) fn set_gate(&mut self, node: &NodeName, gate: Gate) {
        let before = self.absence(node);
        if before.gate == gate {
            return;
        }
        self.round.gate(node, gate);
        if gate != Gate::Open {
            self.activity = Activity::Failover;
        } else if self.activity == Activity::Failover || self.has_just_worked {
            self.activity = Activity::CatchUp;
        }
        self.update(Absence { gate, ..before });
    }

    /// Ends the earlier halt of the node, and starts this one.
    pub(super) fn set_halt(&mut self, node: &NodeName, halt: Option<&FaultName>) {
        let before = self.absence(node);
        if before.halt.is_some() {
            self.round.restore(node);
            self.activity = activity_after(before.halt.as_ref());
        }
        if let Some(fault) = halt {
            self.round.inject(fault, node);
            self.activity = Activity::Failover;
        }
        self.update(Absence { halt: halt.cloned(), ..before });
    }

    fn update(&mut self, new: Absence) {
        self.has_just_worked = false;
        let position = self.absent.iter().position(|absence| absence.node == new.node);
        let is_back = new.gate == Gate::Open && new.halt.is_none();
        match position {
            Some(position) if is_back => self.suspect = Some(self.absent.remove(position).node),
            Some(position) => self.absent[position] = new,
            None if is_back => {}
            None => {
                self.suspect.take_if(|suspect| *suspect == new.node);
                self.absent.push(new);
            }
        }
    }
}

/// What a node does when this halt ends, or else when its gate opens.
fn activity_after(halt: Option<&FaultName>) -> Activity {
    match halt.and_then(FaultName::kind) {
        Some(kind) if kind.changes_members() => Activity::Join,
        Some(kind) if !kind.pauses_nodes() => Activity::Recovery,
        _ => Activity::CatchUp,
    }
}
