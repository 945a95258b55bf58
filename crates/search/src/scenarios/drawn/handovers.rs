//! The moves in which the next majority has only one node, or none, in common with those that have the last writes.

use rashomon_rules::Activity;

use super::cluster::Cluster;
use crate::scenarios::NodeChoice::{Connected, Follower, Leader, Node};
use crate::scenarios::Request::Write;
use crate::scenarios::{Delay, Gate, NodeName};

/// Most writes have reached the disks of the followers by then.
const WRITE_TIME: Delay = Delay::Ms(20);
const MAX_WRITES_DURING_ERROR: u64 = 3;

impl Cluster<'_> {
    /// A node of a bare majority is hit in the middle of its work. The others leave before they can repair it.
    pub(super) fn carry(&mut self) {
        self.suspect = None;
        while self.has_spare_node() {
            let spare = self.pick(Follower);
            self.set_gate(&spare, Gate::Closed);
        }
        self.round.await_successes(Write, 1);
        self.activity = Activity::Load;
        let successors = self.returning();
        let follower = self.pick(Follower);
        let carrier = self.interrupt(&follower, 100);
        if self.absence(&carrier).has_failing_disk() {
            let leader = self.pick(Leader);
            for _ in 0..self.draft.rng.between(1, MAX_WRITES_DURING_ERROR) {
                self.round.send(Write, &leader, 1);
                self.round.sleep(WRITE_TIME);
            }
        }
        self.hand_over(successors.iter().chain([&carrier]));
    }

    /// The same with a flipped bit. It always hits the same node, because a system may notice the damage much later.
    pub(super) fn damage_carrier(&mut self) {
        let Some((damage, id)) = &self.mix.damage else { return };
        self.returning().iter().for_each(|node| self.bring_back(node));
        let carrier = self.round.pick(&self.new_name("damaged"), Node(*id));
        while self.has_spare_node() {
            self.cut_off_other(&carrier, Follower);
        }
        let count = self.draft.count_near_threshold();
        self.round.await_successes(Write, self.draft.rng.pick(&[1, 3, count]));
        let successors = self.returning();
        self.set_halt(&carrier, Some(damage));
        self.hand_over(successors.iter().chain([&carrier]));
    }

    /// The leader replicates writes to too few followers. The other nodes take over, and replace these writes.
    pub(super) fn outvote(&mut self) {
        self.suspect = None;
        let leader = self.pick(Leader);
        while self.has_majority() {
            self.cut_off_other(&leader, Connected);
        }
        let count = self.draft.count_near_threshold();
        self.round.send(Write, &leader, self.draft.rng.pick(&[1, 3, count]));
        self.round.sleep(WRITE_TIME);
        let successors = self.returning();
        self.set_gate(&leader, Gate::Closed);
        self.hand_over(successors.iter());
    }

    /// All connected nodes leave, and these return.
    fn hand_over<'n>(&mut self, successors: impl Iterator<Item = &'n NodeName>) {
        self.suspect = None;
        while self.connected() > 0 {
            let node = self.pick(Connected);
            self.set_gate(&node, Gate::Closed);
        }
        for node in successors {
            self.bring_back(node);
        }
        self.work();
    }
}
