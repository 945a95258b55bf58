//! The moves that change the state of single nodes, or send requests.

use rashomon_rules::Activity;

use super::cluster::Cluster;
use super::mix::{DELAYS, LONG_HOLDS};
use crate::scenarios::NodeChoice::{Connected, Follower, Leader};
use crate::scenarios::Request::{Read, Write};
use crate::scenarios::{Delay, Gate, NodeName};

/// The share of the nodes that leave as the leader.
const LEADER_PERCENT: u32 = 75;
/// The share of the short strikes that halt their node.
const HALT_PERCENT_OF_BOUNCES: u32 = 65;
/// A leader that has only served a read may not have committed anything.
const ONLY_READ_PERCENT: u32 = 25;
/// Without a further request, the followers may not learn that the last write is committed.
const FINAL_READ_PERCENT: u32 = 45;
/// The share of the returns in which the links open one direction after the other.
const HALF_OPEN_PERCENT: u32 = 30;
/// An operator may not know that a node is cut off. A change that it starts there must never take effect.
const COMMAND_PERCENT_OF_ABSENCES: u32 = 30;
const MAX_SHORT_WAIT_MS: u64 = 256;
const MAX_WAIT_PERCENT: u16 = 160;
const COMMAND_TIMES_MS: [u32; 6] = [1, 5, 15, 40, 150, 400];
/// How long a cluster that need not serve gets for a request.
const PATIENCE: Delay = Delay::FailoverPercent(250);

impl Cluster<'_> {
    /// A node is taken out, and stays out.
    pub(super) fn leave(&mut self) {
        let node = self.target(LEADER_PERCENT);
        let victim = self.hit(&node, self.mix.halt_percent);
        self.linger(&victim);
    }

    /// Takes a node out, now or at a special moment. Returns the victim.
    fn hit(&mut self, node: &NodeName, halt_percent: u32) -> NodeName {
        if self.draft.rng.chance(self.mix.aim_percent) {
            return self.interrupt(node, halt_percent);
        }
        self.strike(node, halt_percent);
        node.clone()
    }

    /// A node that was just cut off gets requests and commands that it can't complete. Then it may be cut off completely, and halted.
    pub(super) fn linger(&mut self, node: &NodeName) {
        let absence = self.absence(node);
        if absence.halt.is_some() {
            return;
        }
        if self.draft.rng.chance(self.mix.doubt_percent) {
            self.ask(node, if absence.gate == Gate::Deaf { 60 } else { 20 });
        }
        if !self.mix.commands.is_empty() && self.draft.rng.chance(COMMAND_PERCENT_OF_ABSENCES) {
            let command = &self.mix.commands[self.draft.rng.below(self.mix.commands.len())];
            self.round.inject(&command.fault, node);
            self.round.sleep(Delay::Ms(self.draft.rng.pick(&COMMAND_TIMES_MS)));
            self.round.restore(node);
        }
        if matches!(absence.gate, Gate::Deaf | Gate::Mute) && self.draft.rng.chance(60) {
            self.wait();
            let gate = self.draft.rng.pick(&[Gate::Closed, Gate::Lagging]);
            self.set_gate(node, gate);
        }
        if self.mix.halts().next().is_some() && self.draft.rng.chance(self.mix.halt_percent) {
            self.strike(node, 100);
        }
    }

    /// A node returns, and may be hit again while it catches up.
    pub(super) fn welcome_back(&mut self) {
        self.bring_any_back();
        if let Some(node) = self.suspect.clone().filter(|_| self.draft.rng.chance(self.mix.aim_percent / 2)) {
            let victim = self.interrupt(&node, 50);
            self.undo_strike(&victim);
        }
    }

    pub(super) fn bring_any_back(&mut self) {
        let returning = self.returning();
        // The one that has been absent the longest is the most out of date.
        let index = self.draft.rng.below(returning.len() + 1).saturating_sub(1);
        self.bring_back(&returning[index]);
    }

    /// The node gets requests before it can know what it has missed. The last step is the one that starts its repair.
    pub(super) fn bring_back(&mut self, node: &NodeName) {
        let absence = self.absence(node);
        let is_cut_off = absence.gate != Gate::Open;
        if is_cut_off && self.draft.rng.chance(self.mix.reset_percent) {
            self.round.drop_messages(node);
        }
        if absence.takes_requests() && self.draft.rng.chance(self.mix.doubt_percent) {
            self.ask(node, 80);
        }
        if is_cut_off {
            for _ in 0..self.draft.rng.pick(&[0, 0, 0, 1, 2]) {
                self.round.pass_message(node);
            }
        }
        self.set_halt(node, None);
        if is_cut_off && self.draft.rng.chance(HALF_OPEN_PERCENT) {
            let gate = self.draft.rng.pick(&[Gate::Deaf, Gate::Mute]);
            self.set_gate(node, gate);
            self.round.send(self.draft.rng.pick(&[Read, Read, Write]), node, 1);
            self.round.sleep(Delay::Ms(self.draft.rng.pick(&[1, 10, 60])));
        }
        self.set_gate(node, Gate::Open);
    }

    /// The leader leaves, and another node returns if the majority needs it. The election may be disturbed.
    pub(super) fn swap(&mut self) {
        // The leader then has no time to repair that node.
        if self.has_just_worked && self.draft.rng.chance(self.mix.halt_percent) {
            self.bounce();
        }
        let replacement = self.returning().into_iter().next().filter(|_| !self.has_spare_node());
        if self.draft.rng.chance(LEADER_PERCENT) {
            self.suspect = None;
            let leader = self.pick(Leader);
            self.strike(&leader, self.mix.halt_percent);
            self.linger(&leader);
        } else {
            self.leave();
        }
        if let Some(node) = replacement {
            self.bring_back(&node);
        }
        if self.connected() > 0 && self.draft.rng.chance(self.mix.haste_percent) {
            self.disturb_election();
        } else {
            self.work();
        }
    }

    pub(super) fn disturb_election(&mut self) {
        let node = self.target(0);
        self.activity = Activity::Failover;
        let victim = self.interrupt(&node, 50);
        if self.draft.rng.chance(50) { self.undo_strike(&victim) } else { self.linger(&victim) }
    }

    /// An absent node changes its state, but stays absent.
    pub(super) fn shift(&mut self) {
        let returning = self.returning();
        let node = &returning[self.draft.rng.below(returning.len())];
        let absence = self.absence(node);
        if absence.gate == Gate::Open {
            if !self.mix.gates.is_empty() {
                self.strike(node, 0);
            }
            return self.wait();
        }
        match self.draft.rng.below(5) {
            0 | 1 => {
                let gate = self.draft.rng.pick(&[Gate::Closed, Gate::Deaf, Gate::Mute]);
                self.set_gate(node, gate);
            }
            2 => self.round.pass_message(node),
            3 => self.round.drop_messages(node),
            _ if absence.halt.is_some() => self.set_halt(node, None),
            _ => self.strike(node, 100),
        }
    }

    /// A restart, a short stall, or lost messages.
    pub(super) fn bounce(&mut self) {
        let node = self.target(35);
        let victim = self.hit(&node, HALT_PERCENT_OF_BOUNCES);
        self.undo_strike(&victim);
    }

    /// A request goes to a node, preferably one that may be out of date.
    pub(super) fn ask_any(&mut self) {
        let mut doubtful = self.returning();
        doubtful.retain(|node| self.absence(node).takes_requests());
        doubtful.extend(self.suspect.clone());
        let is_doubtful = !doubtful.is_empty() && self.draft.rng.chance(75);
        let node =
            if is_doubtful { doubtful.swap_remove(self.draft.rng.below(doubtful.len())) } else { self.target(50) };
        self.ask(&node, 60);
    }

    fn ask(&mut self, node: &NodeName, read_percent: u32) {
        if self.draft.rng.chance(read_percent) {
            return self.round.send(Read, node, 1);
        }
        let near_threshold = self.draft.count_near_threshold();
        self.round.send(Write, node, self.draft.rng.pick(&[1, 1, 1, 2, 3, near_threshold, near_threshold]));
    }

    /// A majority serves requests.
    pub(super) fn work(&mut self) {
        // A watch also responds on a node that has no leader.
        if self.draft.plan.has_stateless_clients() && self.draft.rng.chance(ONLY_READ_PERCENT) {
            self.restore_majority();
            self.round.await_successes(Read, 1);
            return self.ask_outdated_nodes();
        }
        let near_threshold = self.draft.count_near_threshold();
        let count = self.draft.rng.pick(&[1, 1, 1, 2, 3, near_threshold]);
        self.write(count);
    }

    pub(super) fn write(&mut self, count: u16) {
        self.restore_majority();
        self.round.await_successes(Write, count);
        self.ask_outdated_nodes();
        if self.draft.rng.chance(FINAL_READ_PERCENT) {
            self.round.await_successes(Read, 1);
        }
    }

    fn restore_majority(&mut self) {
        while !self.has_majority() && !self.returning().is_empty() {
            self.bring_any_back();
        }
        // A node that only sends may depose each leader, and one that only receives may stay the leader of nobody.
        for node in self.returning() {
            if self.absence(&node).gate == Gate::Deaf {
                self.set_gate(&node, Gate::Closed);
            }
        }
    }

    fn ask_outdated_nodes(&mut self) {
        for node in self.returning().into_iter().chain(self.suspect.clone()) {
            let absence = self.absence(&node);
            if absence.takes_requests() && self.draft.rng.chance(self.mix.doubt_percent) {
                self.round.send(Read, &node, 1);
            }
            if absence.gate == Gate::Lagging {
                self.round.pass_message(&node);
                self.round.send(Read, &node, 1);
            }
        }
        self.activity = Activity::Load;
        self.has_just_worked = true;
    }

    pub(super) fn wait(&mut self) {
        let short = Delay::Ms(self.draft.delay_ms(MAX_SHORT_WAIT_MS) as u32);
        let long = self.draft.part_of_failover(MAX_WAIT_PERCENT);
        self.round.sleep(self.draft.rng.pick(&[short, long]));
    }

    /// A maintenance command starts, and may be interrupted.
    pub(super) fn maintain(&mut self) {
        let command = &self.mix.commands[self.draft.rng.below(self.mix.commands.len())];
        let node = if command.needs_leader { self.pick(Leader) } else { self.target(50) };
        self.round.inject(&command.fault, &node);
        self.activity = command.activity();
        self.has_just_worked = false;
        if self.draft.rng.chance(self.mix.aim_percent / 2) {
            let victim = self.interrupt(&node, 50);
            self.undo_strike(&victim);
        } else {
            self.round.sleep(Delay::Ms(self.draft.rng.pick(&COMMAND_TIMES_MS)));
            self.ask(&node, 60);
        }
        self.round.restore(&node);
    }

    /// All connected nodes crash at once. A majority returns, in any order.
    pub(super) fn black_out(&mut self) {
        let Some(crash) = self.mix.crash() else { return };
        self.suspect = None;
        while self.connected() > 0 {
            let node = self.pick(Connected);
            self.set_halt(&node, Some(crash));
        }
        let mut returning = self.returning();
        self.draft.rng.shuffle(&mut returning);
        returning.truncate(self.draft.rng.between(self.majority() as u64, self.voters as u64) as usize);
        returning.iter().for_each(|node| self.bring_back(node));
    }

    /// The links or the disk of one node are slow for a while.
    pub(super) fn slow_down(&mut self) {
        let Some(delay) = self.draft.fault(&DELAYS) else { return };
        let node = self.target(50);
        self.round.inject(&delay, &node);
        self.ask(&node, 40);
        match self.draft.rng.below(3) {
            0 => self.wait(),
            1 if self.has_majority() => self.swap(),
            _ => self.work(),
        }
        // Otherwise the node would also be restarted. The end of the round ends the delay.
        if self.returning().is_empty() {
            self.round.restore(&node);
        }
    }

    /// Some threads of a node are held in the middle of their work, while the others go through an election.
    pub(super) fn stall(&mut self) {
        let Some(hold) = self.draft.fault(&LONG_HOLDS) else { return };
        self.suspect = None;
        let leader = self.pick(Leader);
        let node = if self.draft.rng.chance(50) { leader.clone() } else { self.pick(Follower) };
        self.round.inject(&hold, &node);
        self.round.send(Write, &leader, self.draft.rng.pick(&[1, 3]));
        self.round.sleep(Delay::Ms(self.draft.rng.pick(&COMMAND_TIMES_MS)));
        if !self.mix.gates.is_empty() {
            self.set_gate(&leader, Gate::Closed);
        }
        if let Some(other) = self.returning().into_iter().find(|other| *other != leader) {
            self.bring_back(&other);
        }
        self.round.try_successes(Write, 1, PATIENCE);
        self.set_gate(&leader, Gate::Open);
        self.round.try_successes(Write, 1, PATIENCE);
        self.round.restore(&node);
    }

    /// The leader and one follower can't reach each other, but both reach all others.
    pub(super) fn cut_link(&mut self) {
        self.suspect = None;
        let leader = self.pick(Leader);
        let follower = self.pick(Follower);
        self.round.link(&leader, &follower, false);
        for _ in 0..self.draft.rng.between(1, 2) {
            self.round.try_successes(Write, self.draft.rng.pick(&[1, 3]), PATIENCE);
            self.wait();
            self.ask(&leader, 60);
            self.ask(&follower, 60);
        }
        self.round.link(&leader, &follower, true);
        self.activity = Activity::CatchUp;
        self.suspect = Some(follower);
    }
}
