//! What a run of drawn rounds contains. A move or a fault that is in every run could hide the effect of another.

use rashomon_core::NodeId;
use rashomon_nemesis::FaultKind;

use super::strikes::Strike;
use crate::scenarios::draft::{DISK_ERRORS, MaintenanceCommand};
use crate::scenarios::{Draft, FaultName, Gate};

/// A few steps that belong together. See the method of each in `moves.rs`, `repairs.rs` and `handovers.rs`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Move {
    Leave,
    Return,
    Swap,
    Shift,
    Bounce,
    Ask,
    Work,
    Wait,
    Maintain,
    ChangeMembers,
    Blackout,
    Depend,
    Slow,
    Stall,
    CutLink,
    Repair,
    Carry,
    Damage,
    Outvote,
}

/// Each move, with the share of the runs that have it, and its usual weight in those.
const MOVES: [(Move, u32, f64); 19] = [
    (Move::Leave, 80, 3.0),
    (Move::Return, 100, 3.0),
    (Move::Swap, 85, 6.0),
    (Move::Shift, 60, 2.0),
    (Move::Bounce, 70, 3.0),
    (Move::Ask, 80, 2.0),
    (Move::Work, 100, 3.0),
    (Move::Wait, 70, 1.0),
    (Move::Maintain, 60, 2.5),
    (Move::ChangeMembers, 50, 1.5),
    (Move::Blackout, 35, 0.6),
    (Move::Depend, 60, 1.0),
    (Move::Slow, 25, 1.0),
    (Move::Stall, 15, 1.0),
    (Move::CutLink, 20, 1.0),
    (Move::Repair, 70, 3.0),
    (Move::Carry, 70, 5.0),
    (Move::Damage, 100, 40.0),
    (Move::Outvote, 80, 5.0),
];
/// The weight of that move in a run that is about repairs.
const REPAIR_WEIGHT: f64 = 150.0;

// The shares of the runs that have each feature.
const CRASH_PERCENT: u32 = 80;
const SECOND_CRASH_PERCENT: u32 = 30;
const PAUSE_PERCENT: u32 = 45;
const DISK_ERROR_PERCENT: u32 = 25;
const DAMAGE_PERCENT: u32 = 40;
const HALF_OPEN_GATE_PERCENT: u32 = 55;
const MEMBERSHIP_PERCENT: u32 = 55;
const MEMBERSHIP_PERCENT_FOR_REPAIRS: u32 = 75;
const COMMAND_PERCENT: u32 = 50;
const SLOW_PERCENT: u32 = 25;
const LOAD_PERCENT: u32 = 10;

const SLOWNESS: [[&str; 2]; 2] =
    [["packet:delay=5ms", "packet:delay=20ms"], ["disk:slow-sync=5ms", "disk:slow-sync=20ms"]];
pub(super) const DELAYS: [&str; 4] =
    ["packet:delay=40ms", "packet:delay=150ms", "disk:slow-sync=60ms", "disk:slow-sync=300ms"];
/// Long enough for the other threads of the node to take part in an election.
pub(super) const LONG_HOLDS: [&str; 3] = ["hold:file=2s", "hold:lock=2s", "hold:call=1s"];

/// Percentages are shares of the occasions in one run.
pub(super) struct Mix {
    pub(super) moves: Vec<(Move, f64)>,
    /// The ways in which a node can be taken out.
    pub(super) strikes: Vec<Strike>,
    /// Empty if the run may not cut links.
    pub(super) gates: Vec<Gate>,
    pub(super) commands: Vec<MaintenanceCommand>,
    pub(super) removal: Option<FaultName>,
    /// Only if the system promises to survive it. It comes with its node.
    pub(super) damage: Option<(FaultName, NodeId)>,
    /// It lasts for whole rounds, and leaves more unfinished work to each new leader.
    pub(super) slowness: Vec<FaultName>,
    pub(super) has_load: bool,
    /// New keys let the data outgrow a message.
    pub(super) max_calls_per_key: Option<u32>,
    /// A fault waits for a special moment of its node.
    pub(super) aim_percent: u32,
    /// A node that leaves is halted, and not just cut off.
    pub(super) halt_percent: u32,
    /// A node that is out of date gets a request.
    pub(super) doubt_percent: u32,
    /// A node that returns has lost its old messages.
    pub(super) reset_percent: u32,
    /// The next fault does not wait for the new leader.
    pub(super) haste_percent: u32,
}

impl Mix {
    pub(super) fn is_possible(draft: &Draft) -> bool {
        draft.allows(FaultKind::Partition) || draft.allows(FaultKind::Pause) || draft.crash().is_some()
    }

    pub(super) fn random(draft: &mut Draft) -> Self {
        let damage = random_damage(draft);
        Self::with(MEMBERSHIP_PERCENT, damage, draft)
    }

    /// The other moves still change the state in which the repairs begin.
    pub(super) fn for_repairs(draft: &mut Draft) -> Self {
        let mut mix = Self::with(MEMBERSHIP_PERCENT_FOR_REPAIRS, None, draft);
        mix.moves.retain(|(next, _)| *next != Move::Repair);
        // Each run needs all faults that the user has named.
        let weight =
            if draft.has_named_faults { mix.moves.iter().map(|(_, weight)| weight).sum() } else { REPAIR_WEIGHT };
        mix.moves.push((Move::Repair, weight));
        mix
    }

    fn with(membership_percent: u32, damage: Option<(FaultName, NodeId)>, draft: &mut Draft) -> Self {
        let mut gates = Vec::new();
        if draft.allows(FaultKind::Partition) {
            gates = vec![Gate::Closed, Gate::Closed];
            let others = [Gate::Deaf, Gate::Mute, Gate::Lagging];
            gates.extend(others.into_iter().filter(|_| draft.rng.chance(HALF_OPEN_GATE_PERCENT)));
        }
        let mut commands = draft.commands();
        commands.retain(|_| draft.has_feature(COMMAND_PERCENT));
        let mut slowness = Vec::new();
        for names in &SLOWNESS {
            if draft.has_feature(SLOW_PERCENT) {
                slowness.extend(draft.fault(names));
            }
        }
        // A replaced node has no data either, and the damaged one would no longer be a minority.
        let may_remove = draft.plan.voters().len() >= 3 && damage.is_none() && draft.has_feature(membership_percent);
        let mut mix = Self {
            moves: Vec::new(),
            strikes: random_strikes(draft),
            gates,
            commands,
            removal: if may_remove { draft.fault(&["membership"]) } else { None },
            damage,
            slowness,
            has_load: draft.may_add_load() && draft.rng.chance(LOAD_PERCENT),
            max_calls_per_key: draft.rng.pick(&[None, None, Some(40), Some(15)]),
            aim_percent: draft.rng.pick(&[15, 50, 85]),
            halt_percent: draft.rng.pick(&[10, 25, 50]),
            doubt_percent: draft.rng.pick(&[30, 60, 90]),
            reset_percent: draft.rng.pick(&[0, 30, 80]),
            haste_percent: draft.rng.pick(&[10, 25, 50]),
        };
        mix.moves = mix.random_moves(draft);
        mix
    }

    fn random_moves(&self, draft: &mut Draft) -> Vec<(Move, f64)> {
        let mut moves = Vec::new();
        for (next, percent, weight) in MOVES {
            if self.allows(next, draft) && draft.has_feature(percent) {
                moves.push((next, weight * draft.rng.pick(&[0.5, 1.0, 2.0])));
            }
        }
        moves
    }

    fn allows(&self, next: Move, draft: &Draft) -> bool {
        let allows_any = |names: &[&str]| names.iter().any(|name| draft.allowed_fault(name).is_some());
        match next {
            Move::Maintain => !self.commands.is_empty(),
            Move::ChangeMembers => self.removal.is_some(),
            Move::Blackout => self.crash().is_some(),
            Move::Slow => allows_any(&DELAYS),
            Move::Stall => allows_any(&LONG_HOLDS),
            Move::CutLink | Move::Carry => !self.gates.is_empty() && draft.plan.voters().len() >= 3,
            Move::Damage => self.damage.is_some(),
            // With fewer nodes, the leader is alone, as in a swap.
            Move::Outvote => !self.gates.is_empty() && draft.plan.voters().len() >= 4,
            _ => true,
        }
    }

    pub(super) fn crash(&self) -> Option<&FaultName> {
        self.halts().find(|fault| fault.kind().is_some_and(FaultKind::restarts_nodes))
    }

    pub(super) fn halts(&self) -> impl Iterator<Item = &FaultName> {
        self.strikes.iter().filter_map(|strike| if let Strike::Halt(fault) = strike { Some(fault) } else { None })
    }
}

fn random_damage(draft: &mut Draft) -> Option<(FaultName, NodeId)> {
    let voters = draft.plan.voters();
    let is_promised = draft.plan.system.abilities().configuration.survives_bit_flips() && voters.len() >= 3;
    if !is_promised || !draft.allows(FaultKind::Partition) || !draft.rng.chance(DAMAGE_PERCENT) {
        return None;
    }
    let exclusions = draft.plan.exclusions();
    // Shrinking removes the last nodes.
    let node = voters.into_iter().find(|node| exclusions.allows(FaultKind::Disk, *node))?;
    Some((draft.allowed_fault("disk:bit-flip")?, node))
}

fn random_strikes(draft: &mut Draft) -> Vec<Strike> {
    let has_gates = draft.allows(FaultKind::Partition);
    let mut halts = Vec::new();
    if draft.has_feature(CRASH_PERCENT) || !has_gates {
        halts.extend(draft.crash());
        if draft.has_feature(SECOND_CRASH_PERCENT) {
            halts.extend(draft.other_crash());
        }
    }
    if draft.has_feature(PAUSE_PERCENT) || (halts.is_empty() && !has_gates) {
        halts.extend(draft.fault(&["pause"]));
    }
    if draft.has_feature(DISK_ERROR_PERCENT) {
        halts.extend(draft.fault(&DISK_ERRORS));
    }
    halts.into_iter().map(Strike::Halt).chain(has_gates.then_some(Strike::Cut)).collect()
}
