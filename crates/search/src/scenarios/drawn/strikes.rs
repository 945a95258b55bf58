//! Takes a node out, often at a special moment.

use rashomon_nemesis::{FaultKind, Site};
use rashomon_rules::Activity;

use super::cluster::Cluster;
use crate::map::Aim;
use crate::scenarios::Request::Write;
use crate::scenarios::{Delay, Event, FaultName, Gate, NodeName};

/// The share of the special moments that are sites of the map, if it has any for the activity.
const MAP_PERCENT: u32 = 75;
/// The share of the faults at a site of any node that hit this node. The others hit the node that the activity is about.
const SOURCE_PERCENT: u32 = 70;
/// The share of the sites of the load that are awaited at the target. The others may only exist at the leader, or at a follower.
const TARGET_PERCENT_UNDER_LOAD: u32 = 60;
/// The share of the waits for a file operation at which the other threads go on for a while.
const HOLD_PERCENT: u32 = 15;
const MAX_FILE_OPERATION: u16 = 8;
const MAX_FILE_SITE: u16 = 12;
/// The writes that were just sent are over by then.
const WRITE_TIME: Delay = Delay::FailoverPercent(15);
const FAILOVER_TIME: Delay = Delay::FailoverPercent(110);
/// Snapshots and flushes may run on timers.
const LOAD_TIME: Delay = Delay::Ms(800);
/// The longest wait in real time, where nodes can't be stopped.
const MAX_DELAY_MS: u64 = 256;
/// The share of the short cuts that lose their messages. The others only delay them.
const RESET_PERCENT: u32 = 75;

#[derive(Clone)]
pub(super) enum Strike {
    /// A crash, a pause or a disk error.
    Halt(FaultName),
    /// A gate closes, at least in one direction.
    Cut,
}

impl Strike {
    fn kind(&self) -> Option<FaultKind> {
        match self {
            Self::Halt(fault) => fault.kind(),
            Self::Cut => Some(FaultKind::Partition),
        }
    }
}

impl Cluster<'_> {
    /// The kinds of the strikes of this run.
    pub(super) fn strike_kinds(&self) -> Vec<FaultKind> {
        self.mix.strikes.iter().filter_map(Strike::kind).collect()
    }

    /// Takes the node out now.
    pub(super) fn strike(&mut self, node: &NodeName, halt_percent: u32) {
        let halts = Vec::from_iter(self.mix.halts());
        let is_halted = !halts.is_empty() && (self.mix.gates.is_empty() || self.draft.rng.chance(halt_percent));
        let strike = if is_halted { Strike::Halt(self.draft.rng.pick(&halts).clone()) } else { Strike::Cut };
        self.apply(&strike, node);
    }

    fn apply(&mut self, strike: &Strike, node: &NodeName) {
        match strike {
            Strike::Halt(fault) => self.set_halt(node, Some(fault)),
            Strike::Cut => {
                let gate = self.draft.rng.pick(&self.mix.gates);
                self.set_gate(node, gate);
            }
        }
    }

    /// Waits for a special moment of the current activity, and takes a node out there. That is mostly `node`. Returns the victim.
    pub(super) fn interrupt(&mut self, node: &NodeName, halt_percent: u32) -> NodeName {
        let kinds = self.strike_kinds();
        let activity = self.activity.clone();
        let may_aim = activity != Activity::Load || self.draft.may_add_load();
        let aim = if may_aim { self.draft.aim(&activity, &kinds, MAP_PERCENT) } else { None };
        let Some(aim) = aim else {
            self.await_any_moment(node);
            self.strike(node, halt_percent);
            return node.clone();
        };
        let timeout = if activity == Activity::Load { LOAD_TIME } else { aim.timeout };
        let victim = self.await_site(&aim, node, timeout);
        let mix = self.mix;
        let strikes = Vec::from_iter(mix.strikes.iter().filter(|strike| strike.kind() == Some(aim.fault)));
        let strike = self.draft.rng.pick(&strikes);
        self.apply(strike, &victim);
        victim
    }

    /// Returns the node to hit.
    fn await_site(&mut self, aim: &Aim, node: &NodeName, timeout: Delay) -> NodeName {
        let event = aim.site.event(aim.number, self.holds_thread());
        let is_under_load = self.activity == Activity::Load;
        // All nodes handle the same writes, but a log line counts at any of them.
        let is_at_node = aim.is_at_own_node || (is_under_load && self.draft.rng.chance(TARGET_PERCENT_UNDER_LOAD));
        let is_line = matches!(aim.site, Site::Log(_));
        let source = if is_at_node && !is_line {
            self.round.await_event(event.clone(), node, timeout);
            None
        } else {
            Some(self.round.await_anywhere(&self.new_name("source"), event.clone(), timeout))
        };
        if is_under_load {
            self.draft.write_during_wait(self.round);
        }
        let Some(mut source) = source else { return node.clone() };
        let repetitions = if is_line { aim.number.get() } else { 1 };
        for _ in 1..repetitions {
            source = self.round.await_anywhere(&self.new_name("source"), event.clone(), WRITE_TIME);
        }
        if !self.draft.rng.chance(SOURCE_PERCENT) {
            return node.clone();
        }
        // It may be the same node.
        self.suspect = None;
        source
    }

    /// Without the map: one of the next syncs, file operations or bursts of messages.
    fn await_any_moment(&mut self, node: &NodeName) {
        if !self.draft.is_in_virtual_time() {
            let ms = self.draft.delay_ms(MAX_DELAY_MS);
            self.round.sleep(Delay::Ms(ms as u32));
            return;
        }
        let is_held = self.holds_thread();
        let operation = self.draft.file_operation(MAX_FILE_OPERATION, is_held);
        let site = self.draft.file_site(MAX_FILE_SITE, is_held);
        let mut events = vec![Event::Sync, Event::AfterSync, Event::AfterSync, Event::AfterBurst, operation, site];
        if self.activity == Activity::Failover && self.draft.knows_leader {
            events.extend([Event::LeaderChange, Event::LeaderChange]);
        }
        let event = events.swap_remove(self.draft.rng.below(events.len()));
        let repetitions =
            if matches!(event, Event::Sync | Event::AfterSync) { self.draft.rng.pick(&[1, 1, 2, 3]) } else { 1 };
        let writer = (self.activity == Activity::Load).then(|| self.pick_leader());
        for _ in 0..repetitions {
            if let Some(writer) = &writer {
                self.round.send(Write, writer, self.draft.rng.pick(&[1, 3, 5]));
            }
            self.round.await_event(event.clone(), node, if writer.is_some() { WRITE_TIME } else { FAILOVER_TIME });
        }
    }

    fn holds_thread(&mut self) -> bool {
        self.draft.allows(FaultKind::Hold) && self.draft.rng.chance(HOLD_PERCENT)
    }

    /// Ends a strike before the others can react to it.
    pub(super) fn undo_strike(&mut self, node: &NodeName) {
        let absence = self.absence(node);
        if absence.halt.as_ref().and_then(FaultName::kind).is_none_or(|kind| !kind.restarts_nodes()) {
            self.round.sleep(Delay::FailoverPercent(self.draft.rng.pick(&[0, 2, 10, 30])));
        }
        if absence.gate != Gate::Open && self.draft.rng.chance(RESET_PERCENT) {
            self.round.drop_messages(node);
        }
        self.set_gate(node, Gate::Open);
        self.set_halt(node, None);
    }
}
