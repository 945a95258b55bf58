//! The moves in which a node falls behind or is replaced, and the cluster then depends on its repair.

use super::cluster::Cluster;
use super::strikes::Strike;
use crate::scenarios::NodeChoice::{self, Connected, Follower, Leader};
use crate::scenarios::Request::{Read, Write};
use crate::scenarios::{Delay, Gate, NodeName};

/// If the run may replace nodes: the share of the repairs that do. A new member has missed everything, so its repair is the longest.
const REPLACEMENT_PERCENT: u32 = 55;
/// Snapshots and the removal of old entries may run on timers.
const IDLE_TIMES_MS: [u32; 4] = [0, 100, 300, 500];
/// The share of the strikes that last. What the node has begun stays unfinished, or arrives when the others have gone on.
const LASTING_PERCENT: u32 = 25;
/// The share of the nodes that leave as the leader, and get writes that their repair must replace.
const DIVERGENCE_PERCENT: u32 = 40;
const DEPEND_PERCENT: u32 = 60;
/// How often a repair is interrupted. The map only learns its late sites from those that are not.
const STRIKES: [u8; 6] = [0, 1, 1, 1, 1, 2];
const STRIKES_WITHOUT_MAP: [u8; 6] = [0, 0, 0, 1, 1, 2];
/// A leader has mostly tried again by then.
const REPAIR_TIME: Delay = Delay::FailoverPercent(100);

impl Cluster<'_> {
    /// A node misses many writes and returns. Its repair is interrupted, but the leader stays: an election would start it afresh.
    pub(super) fn repair(&mut self) {
        let Some(node) = self.fall_behind() else { return self.work() };
        let missed = self.draft.count_near_threshold();
        self.write(missed);
        if !self.is_absent(&node) {
            return;
        }
        self.round.sleep(Delay::Ms(self.draft.rng.pick(&IDLE_TIMES_MS)));
        if self.absence(&node).is_removed() {
            self.restore_members();
        } else {
            self.bring_back(&node);
        }
        let activity = self.activity.clone();
        let is_known = self.draft.targets.promise(&activity, &self.strike_kinds()) > 0.0;
        let strikes = self.draft.rng.pick(if is_known { &STRIKES } else { &STRIKES_WITHOUT_MAP });
        if strikes == 0 {
            self.round.sleep(REPAIR_TIME);
        }
        for _ in 0..strikes {
            let victim = self.interrupt(&node, 50);
            if self.draft.rng.chance(LASTING_PERCENT) {
                let missed = self.draft.count_near_threshold();
                self.write(missed);
                self.bring_back(&victim);
                break;
            }
            self.undo_strike(&victim);
            self.activity.clone_from(&activity);
        }
        if self.draft.rng.chance(DEPEND_PERCENT) {
            self.depend_on(&node);
        }
    }

    /// Takes a node out. `None` if the others would have no majority.
    fn fall_behind(&mut self) -> Option<NodeName> {
        if let Some(removed) = self.removed() {
            return Some(removed);
        }
        if !self.has_spare_node() && self.draft.rng.chance(50) {
            return self.returning().into_iter().next();
        }
        self.returning().iter().for_each(|node| self.bring_back(node));
        if !self.has_spare_node() {
            return None;
        }
        let mix = self.mix;
        let is_removal = mix.removal.is_some() && self.draft.rng.chance(REPLACEMENT_PERCENT);
        let halt = match &mix.strikes[self.draft.rng.below(mix.strikes.len())] {
            _ if is_removal => mix.removal.as_ref(),
            Strike::Halt(fault) => Some(fault),
            Strike::Cut => None,
        };
        if is_removal {
            self.write(1);
        }
        let may_diverge = !self.mix.gates.is_empty() && !is_removal;
        let diverges = may_diverge && self.draft.rng.chance(DIVERGENCE_PERCENT);
        let node = self.target(if diverges { 100 } else { 20 });
        if diverges || halt.is_none() {
            self.set_gate(&node, Gate::Closed);
        }
        if diverges {
            self.round.send(Write, &node, self.draft.count_near_threshold());
        }
        if halt.is_some() {
            self.set_halt(&node, halt);
        }
        Some(node)
    }

    /// A member is removed, or the removed one is added again. Other moves happen in between.
    pub(super) fn change_members(&mut self) {
        if let Some(removed) = self.removed() {
            self.restore_members();
            if self.draft.rng.chance(self.mix.aim_percent) {
                let victim = self.interrupt(&removed, 50);
                self.undo_strike(&victim);
            }
            return;
        }
        // The commands wait until the cluster has accepted the change, and the remaining nodes must be a majority.
        while !self.has_spare_node() && !self.returning().is_empty() {
            self.bring_any_back();
        }
        self.write(1);
        let member = self.target(40);
        self.set_halt(&member, self.mix.removal.as_ref());
    }

    /// Some clusters only accept a new member while all others are healthy.
    pub(super) fn restore_members(&mut self) {
        let Some(removed) = self.removed() else { return };
        let returning = self.returning();
        if !returning.is_empty() || !self.has_just_worked {
            returning.iter().for_each(|node| self.bring_back(node));
            self.write(1);
        }
        self.set_halt(&removed, None);
    }

    pub(super) fn depend_on_any(&mut self) {
        let node = self.suspect.clone().unwrap_or_else(|| self.target(0));
        self.depend_on(&node);
    }

    /// First no write succeeds without this node. Then it may be the only connected one that has the last write, so it must lead.
    pub(super) fn depend_on(&mut self, node: &NodeName) {
        if self.mix.gates.is_empty() || self.is_absent(node) || !self.has_majority() {
            return self.work();
        }
        while self.has_spare_node() {
            self.cut_off_other(node, Follower);
        }
        self.write(1);
        self.round.send(Read, node, 1);

        let mut returning = self.returning();
        returning.truncate(self.majority() - 1);
        if returning.is_empty() || self.draft.rng.chance(35) {
            return;
        }
        for index in 0..returning.len() {
            self.cut_off_other(node, if index == 0 { Leader } else { Connected });
        }
        returning.iter().for_each(|other| self.bring_back(other));
        self.suspect = Some(node.clone());
        if self.draft.rng.chance(self.mix.haste_percent) {
            return self.disturb_election();
        }
        self.write(1);
        self.round.send(Read, node, 1);
    }

    pub(super) fn cut_off_other(&mut self, node: &NodeName, choice: NodeChoice) {
        self.suspect = Some(node.clone());
        let other = self.pick(choice);
        self.set_gate(&other, Gate::Closed);
    }
}
