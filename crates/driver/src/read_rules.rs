//! The rules for linearizable reads from a replicated log (Raft thesis, section 6.4), checked at every response.
//!
//! A history only shows a stale read if its object changed at the right time. These rules hold for every kind of query.

use rashomon_core::{NodeId, Time};

/// See the [module](self).
pub struct ReadRules {
    /// The index of each command, and when the first member knew that it is committed.
    commands: Vec<(u64, Time)>,
    /// When each member last sent a message.
    sent_at: Vec<Time>,
    /// False if leaders have leases, or if the members change.
    pub needs_majority: bool,
}

impl ReadRules {
    /// Rules for the members n1 to `members`.
    pub fn new(members: u16, needs_majority: bool) -> Self {
        Self { commands: Vec::new(), sent_at: vec![Time::ZERO; members.into()], needs_majority }
    }

    /// Records that the command at `index` is committed. Call it in the order of the log.
    pub fn committed(&mut self, now: Time, index: u64) {
        self.commands.push((index, now));
    }

    /// Records that a member sent a message, which may confirm the leader.
    pub fn sent(&mut self, now: Time, from: NodeId) {
        self.sent_at[usize::from(from.0) - 1] = now;
    }

    /// Checks a read that a member has answered with the entries up to `applied`.
    pub fn check(&self, received_at: Time, applied: u64) -> Result<(), String> {
        let unapplied = self.commands.get(self.commands.partition_point(|(index, _)| *index <= applied));
        if let Some((index, _)) = unapplied.filter(|(_, at)| *at < received_at) {
            return Err(format!("it has not applied entry {index}, which was committed before the read"));
        }
        let members = self.sent_at.len();
        let active = self.sent_at.iter().filter(|at| **at >= received_at).count();
        match !self.needs_majority || members == 1 || 2 * active > members {
            true => Ok(()),
            false => Err("no majority has confirmed the leader since the read arrived".into()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_read_needs_the_commands_that_were_committed_before_it() {
        let mut rules = ReadRules::new(3, false);
        rules.committed(Time::from_micros(5), 1);
        let is_fresh = |(at, applied)| rules.check(Time::from_micros(at), applied).is_ok();
        assert_eq!([(5, 0), (6, 0), (6, 1)].map(is_fresh), [true, false, true]);
    }

    #[test]
    fn a_read_needs_later_messages_of_a_majority_unless_the_leader_is_alone() {
        let mut rules = ReadRules::new(4, true);
        for (node, at) in [(1, 1), (2, 5), (3, 6), (4, 6)] {
            rules.sent(Time::from_micros(at), NodeId(node));
        }
        assert_eq!([5, 6].map(|at| rules.check(Time::from_micros(at), 0).is_ok()), [true, false]);
        assert_eq!(ReadRules::new(1, true).check(Time::from_micros(6), 0), Ok(()));
    }
}
