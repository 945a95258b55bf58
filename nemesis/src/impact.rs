//! What a fault does to a cluster, and the properties that follow from that.
//!
//! Code outside of this crate asks for these properties instead of naming kinds, so that it also treats a new fault correctly.

use crate::FaultKind;

/// One thing that a fault does. Each kind lists its own in [`FaultInfo`](crate::FaultInfo).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Impact {
    CutsLinks,
    DisturbsPackets,
    /// Ends servers at once, and starts them again.
    Kills,
    /// Ends servers cleanly, and starts them again.
    ShutsDown,
    Pauses,
    HoldsThreads,
    LosesUnsyncedData,
    ErasesData,
    /// Slows down, fails or damages disks. That includes the restart or power loss that may follow.
    DisturbsDisks,
    SkewsClocks,
    ChangesMembers,
    ChangesVersion,
    PausesClients,
    RunsCommands,
    FailsCalls,
}

impl FaultKind {
    fn has(self, impact: Impact) -> bool {
        self.info().impacts.contains(&impact)
    }

    /// Whether it drops or holds all packets between some nodes.
    #[must_use]
    pub fn cuts_links(self) -> bool {
        self.has(Impact::CutsLinks)
    }

    /// Whether it delays, loses or repeats packets on links that still work.
    #[must_use]
    pub fn disturbs_packets(self) -> bool {
        self.has(Impact::DisturbsPackets)
    }

    /// Whether it fails single calls between roles.
    #[must_use]
    pub fn fails_calls(self) -> bool {
        self.has(Impact::FailsCalls)
    }

    /// Whether it acts on links. It needs both of their ends, and iptables in real time.
    #[must_use]
    pub fn affects_network(self) -> bool {
        self.cuts_links() || self.disturbs_packets()
    }

    /// Whether it ends servers without a warning.
    #[must_use]
    pub fn kills_nodes(self) -> bool {
        self.has(Impact::Kills)
    }

    /// Whether it asks servers to end.
    #[must_use]
    pub fn shuts_down_nodes(self) -> bool {
        self.has(Impact::ShutsDown)
    }

    /// Whether it stops all threads of a server for a while.
    #[must_use]
    pub fn pauses_nodes(self) -> bool {
        self.has(Impact::Pauses)
    }

    /// Whether it preempts single threads.
    #[must_use]
    pub fn holds_threads(self) -> bool {
        self.has(Impact::HoldsThreads)
    }

    /// Whether its nodes always lose power, and with it what they have not synced.
    #[must_use]
    pub fn loses_unsynced_data(self) -> bool {
        self.has(Impact::LosesUnsyncedData)
    }

    /// Whether its nodes come back with an empty disk.
    #[must_use]
    pub fn erases_data(self) -> bool {
        self.has(Impact::ErasesData)
    }

    /// Whether it slows down, fails or damages disks. Such a fault may end with a restart or a power loss.
    #[must_use]
    pub fn disturbs_disks(self) -> bool {
        self.has(Impact::DisturbsDisks)
    }

    /// Whether it makes wall clocks wrong.
    #[must_use]
    pub fn skews_clocks(self) -> bool {
        self.has(Impact::SkewsClocks)
    }

    /// Whether it removes members from the cluster, and adds them again.
    #[must_use]
    pub fn changes_members(self) -> bool {
        self.has(Impact::ChangesMembers)
    }

    /// Whether it moves one node after the other to the next release, or back.
    #[must_use]
    pub fn changes_version(self) -> bool {
        self.has(Impact::ChangesVersion)
    }

    /// Whether it pauses clients.
    #[must_use]
    pub fn pauses_clients(self) -> bool {
        self.has(Impact::PausesClients)
    }

    /// Whether it runs commands of the user, which may do anything.
    #[must_use]
    pub fn runs_commands(self) -> bool {
        self.has(Impact::RunsCommands)
    }

    /// Whether its servers are killed, and must recover from their own disk.
    #[must_use]
    pub fn crashes_nodes(self) -> bool {
        self.kills_nodes() && !self.erases_data()
    }

    /// Whether its servers are shut down, and start again in the same version.
    #[must_use]
    pub fn restarts_cleanly(self) -> bool {
        self.shuts_down_nodes() && !self.changes_version()
    }

    /// Whether every such fault ends with a restart of its nodes, with the same disk and version.
    #[must_use]
    pub fn restarts_nodes(self) -> bool {
        self.crashes_nodes() || self.restarts_cleanly()
    }

    /// Whether its servers stop in the middle of their work, by a crash or a pause.
    #[must_use]
    pub fn halts_nodes(self) -> bool {
        self.crashes_nodes() || self.pauses_nodes()
    }

    /// Whether it only interrupts work, and so tests nothing on a node that is idle or still starting.
    #[must_use]
    pub fn needs_serving_nodes(self) -> bool {
        self.halts_nodes() && !self.loses_unsynced_data()
    }

    /// Whether it acts within its nodes, and so tests nothing on a node that no client uses.
    #[must_use]
    pub fn needs_used_nodes(self) -> bool {
        let disturbs_machine = self.disturbs_disks() || self.skews_clocks();
        let disturbs_server =
            self.kills_nodes() || self.restarts_cleanly() || self.pauses_nodes() || self.holds_threads();
        disturbs_machine || disturbs_server
    }

    /// Whether it tests nothing of its own on a node without files.
    #[must_use]
    pub fn needs_files(self) -> bool {
        self.loses_unsynced_data() || self.disturbs_disks()
    }

    /// Whether it can explain that a node has lost data.
    #[must_use]
    pub fn may_lose_data(self) -> bool {
        self.kills_nodes() || self.shuts_down_nodes() || self.disturbs_disks() || self.runs_commands()
    }

    /// Whether it only makes processes wait, and leaves their memory, files and clocks alone.
    #[must_use]
    pub fn keeps_state(self) -> bool {
        use Impact::{CutsLinks, DisturbsPackets, FailsCalls, HoldsThreads, Pauses};
        let mut impacts = self.info().impacts.iter();
        impacts.all(|impact| matches!(impact, CutsLinks | DisturbsPackets | FailsCalls | Pauses | HoldsThreads))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Seeds and verdicts depend on these. An opt-in fault that is added later needs no entry.
    #[test]
    fn derived_properties_select_these_kinds() {
        let known = || FaultKind::ALL.into_iter().filter(|kind| *kind <= FaultKind::Hold);
        let with = |property: fn(FaultKind) -> bool| {
            Vec::from_iter(known().filter(|kind| property(*kind)).map(FaultKind::name)).join(" ")
        };
        assert_eq!(with(FaultKind::affects_network), "partition packet");
        assert_eq!(with(FaultKind::crashes_nodes), "kill power");
        assert_eq!(with(FaultKind::restarts_cleanly), "stop");
        assert_eq!(with(FaultKind::restarts_nodes), "kill power stop");
        assert_eq!(with(FaultKind::halts_nodes), "kill pause power");
        assert_eq!(with(FaultKind::needs_serving_nodes), "kill pause");
        assert_eq!(with(FaultKind::needs_used_nodes), "kill pause power disk clock stop wipe hold");
        assert_eq!(with(FaultKind::may_lose_data), "kill power disk stop wipe upgrade custom");
        assert_eq!(with(FaultKind::keeps_state), "partition pause packet hold");
    }

    #[test]
    fn each_kind_says_what_it_does() {
        for kind in FaultKind::ALL {
            assert!(!kind.info().impacts.is_empty(), "{kind} lists no impacts");
        }
    }
}
