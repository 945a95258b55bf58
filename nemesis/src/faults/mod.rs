//! The faults, one in each file, and the commands that they give to an environment.
//!
//! To add a fault, write a type that implements [`FaultType`] and a [`FaultInfo`] in a new file, and add a row to the table below.
//! If it needs a new [`FaultCommand`], carry that out in each environment. Schedules, shrinking, goals, reports and the
//! command line need no change.

pub mod call;
pub mod client;
pub mod clock;
pub mod custom;
pub mod disk;
pub mod hold;
pub mod kill;
pub mod membership;
pub mod packet;
pub mod partition;
pub mod pause;
pub mod power;
pub mod stop;
pub mod upgrade;
pub mod wipe;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Deref;

use rashomon_core::{CallFault, NodeId, Preemption, list_nodes};
use serde::{Deserialize, Serialize};

use crate::{Clients, FaultInfo, FaultType, Grudge, Links};
use clock::{ClockSkew, Strobe};
use disk::{Damage, DiskState};
use packet::LinkDisturbance;

/// Derives [`Fault`] and [`FaultKind`] from one table of types.
macro_rules! faults {
    ($($module:ident::$name:ident),* $(,)?) => {
        /// A fault in a plan. All random choices are made when the schedule is generated; only the leader is determined when the
        /// fault starts. It dereferences to its [`FaultType`].
        #[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
        #[serde(rename_all = "kebab-case")]
        pub enum Fault {
            $(#[doc = concat!("See [`", stringify!($module), "`].")] $name($module::$name),)*
        }

        /// A fault without its parameters, as in `--nemesis kill`.
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
        #[serde(rename_all = "kebab-case")]
        pub enum FaultKind {
            $(#[doc = concat!("See [`", stringify!($module), "`].")] $name,)*
        }

        impl Fault {
            /// The fault without its parameters.
            #[must_use]
            pub fn kind(&self) -> FaultKind {
                match self { $(Self::$name(_) => FaultKind::$name,)* }
            }
        }

        impl Deref for Fault {
            type Target = dyn FaultType;

            fn deref(&self) -> &Self::Target {
                match self { $(Self::$name(fault) => fault,)* }
            }
        }

        impl FaultKind {
            /// All kinds, in the order in which they are listed.
            pub const ALL: [Self; [$(Self::$name),*].len()] = [$(Self::$name),*];

            /// What is true for all faults of this kind.
            #[must_use]
            pub fn info(self) -> &'static FaultInfo {
                match self { $(Self::$name => &$module::INFO,)* }
            }
        }
    };
}

// Random choices depend on this order, so new faults go to the end.
faults! {
    partition::Partition,
    kill::Kill,
    pause::Pause,
    power::Power,
    packet::Packet,
    disk::Disk,
    clock::Clock,
    membership::Membership,
    client::Client,
    stop::Stop,
    wipe::Wipe,
    upgrade::Upgrade,
    custom::Custom,
    hold::Hold,
    call::Call,
}

/// A command for the environment that runs the cluster. Faults start and end with them.
///
/// A server may have exited because its disk failed, was full or was damaged. Commands for running servers skip it, and
/// [`FaultCommand::Start`] starts it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum FaultCommand {
    /// Drop exactly these packets from now on.
    Cut(Grudge),
    /// Hold exactly these packets from now on, and deliver the others that were held.
    Gates(Grudge),
    /// Disturb exactly these links from now on, each from a sender to a receiver.
    Packets(BTreeMap<(NodeId, NodeId), LinkDisturbance>),
    /// Kill these processes.
    Kill(BTreeSet<NodeId>),
    /// Shut these servers down cleanly, and wait until they have ended.
    Stop(BTreeSet<NodeId>),
    /// Cut the power of these machines, even if no server runs on them.
    PowerOff {
        /// The affected nodes.
        nodes: BTreeSet<NodeId>,
        /// See [`power::Power::is_torn`].
        is_torn: bool,
    },
    /// Start those of these servers that are not running.
    Start(BTreeSet<NodeId>),
    /// Pause these processes.
    Pause(BTreeSet<NodeId>),
    /// Resume these processes.
    Resume(BTreeSet<NodeId>),
    /// Disturb exactly these disks from now on.
    Disks(BTreeMap<NodeId, DiskState>),
    /// Flip a bit of the durable data on the disks of these nodes.
    FlipBit(BTreeSet<NodeId>),
    /// Kill these servers, and damage one file of each.
    Damage {
        /// The affected nodes.
        nodes: BTreeSet<NodeId>,
        /// What happens to which file.
        damage: Damage,
    },
    /// Delete the data of this server, which is not running, and prepare it like a new one.
    Erase(NodeId),
    /// Use the other version from the next start of this server on.
    Upgrade(NodeId),
    /// Use the first version again from the next start of this server on.
    RollBack(NodeId),
    /// Run the commands that begin a custom fault.
    BeginCustom {
        /// Its name in the description.
        name: String,
        /// Where the commands run.
        node: NodeId,
    },
    /// Run the commands that end a custom fault, if it has begun.
    EndCustom {
        /// Its name in the description.
        name: String,
        /// Where the commands run.
        node: NodeId,
    },
    /// Move the clocks of these nodes.
    JumpClocks {
        /// The affected nodes.
        nodes: BTreeSet<NodeId>,
        /// Milliseconds; negative for a jump back.
        ahead_ms: i32,
    },
    /// Change the rate of exactly these clocks from now on, in microseconds gained or lost per second.
    ClockRates(BTreeMap<NodeId, i32>),
    /// Make exactly these clocks jump forth and back from now on.
    StrobeClocks(BTreeMap<NodeId, Strobe>),
    /// Remove this member from the cluster. Its server keeps running.
    RemoveMember(NodeId),
    /// Add this member to the cluster again.
    AddMember(NodeId),
    /// Pause exactly these clients from now on.
    PauseClients(Clients),
    /// Hold the threads of exactly these nodes from now on.
    Hold(BTreeMap<NodeId, Preemption>),
    /// Fail exactly these calls from now on. Each fault has the nodes from or to which they go.
    FailCalls(BTreeMap<CallFault, BTreeSet<NodeId>>),
}

impl fmt::Display for FaultCommand {
    /// `kill n1, n3`, `links normal`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Cut(grudge) if grudge.is_empty() => f.write_str("heal all partitions"),
            Self::Cut(grudge) => write!(f, "cut {grudge}"),
            Self::Gates(grudge) if grudge.is_empty() => f.write_str("open all gates"),
            Self::Gates(grudge) => write!(f, "hold messages: {grudge}"),
            Self::Packets(links) => {
                list(f, "links", links.iter().map(|(link, bad)| format!("{} {bad}", Links([*link].into()))))
            }
            Self::Kill(nodes) => write!(f, "kill {}", list_nodes(nodes)),
            Self::Stop(nodes) => write!(f, "stop {}", list_nodes(nodes)),
            Self::PowerOff { nodes, .. } => write!(f, "power off {}", list_nodes(nodes)),
            Self::Start(nodes) => write!(f, "start {}", list_nodes(nodes)),
            Self::Pause(nodes) => write!(f, "pause {}", list_nodes(nodes)),
            Self::Resume(nodes) => write!(f, "resume {}", list_nodes(nodes)),
            Self::Disks(disks) => list(f, "disks", disks.iter().map(|(node, state)| format!("{node} {state}"))),
            Self::FlipBit(nodes) => write!(f, "flip a bit on {}", list_nodes(nodes)),
            Self::Damage { nodes, damage } => write!(f, "{damage} on {}", list_nodes(nodes)),
            Self::Erase(node) => write!(f, "erase {node}"),
            Self::Upgrade(node) => write!(f, "upgrade {node}"),
            Self::RollBack(node) => write!(f, "roll back {node}"),
            Self::FailCalls(faults) => list(f, "calls", faults.keys().map(|fault| format!("fail: {fault}"))),
            Self::BeginCustom { name, node } => write!(f, "begin {name} on {node}"),
            Self::EndCustom { name, node } => write!(f, "end {name} on {node}"),
            Self::JumpClocks { nodes, ahead_ms } => {
                write!(
                    f,
                    "clocks of {} {}",
                    list_nodes(nodes),
                    ClockSkew { ahead_ms: *ahead_ms, ..ClockSkew::default() }
                )
            }
            Self::StrobeClocks(strobes) => {
                list(f, "clocks", strobes.iter().map(|(node, strobe)| format!("{node} {strobe}")))
            }
            Self::ClockRates(rates) => {
                let rate = |rate_ppm| ClockSkew { rate_ppm, ..ClockSkew::default() };
                list(f, "clock rates", rates.iter().map(|(node, rate_ppm)| format!("{node} {}", rate(*rate_ppm))))
            }
            Self::RemoveMember(node) => write!(f, "remove {node}"),
            Self::AddMember(node) => write!(f, "add {node}"),
            Self::PauseClients(clients) if clients.0.is_empty() => f.write_str("resume all clients"),
            Self::PauseClients(clients) => write!(f, "pause {clients}"),
            Self::Hold(nodes) => {
                list(f, "threads", nodes.iter().map(|(node, options)| format!("of {node} wait {options}")))
            }
        }
    }
}

fn list(f: &mut fmt::Formatter<'_>, what: &str, parts: impl Iterator<Item = String>) -> fmt::Result {
    let parts: Vec<String> = parts.collect();
    if parts.is_empty() { write!(f, "{what} normal") } else { write!(f, "{what} {}", parts.join(", ")) }
}

#[cfg(test)]
mod tests {
    use super::clock::Clock;
    use super::disk::{Disk, DiskFailure};
    use super::kill::Kill;
    use super::membership::Membership;
    use super::packet::{LinkSelector, Packet};
    use super::partition::{Cut, Partition, Shape};
    use super::pause::Pause;
    use super::power::Power;
    use super::*;
    use crate::{Direction, NodeGroup, NodeSelector};

    fn describe(fault: &Fault, leader: Option<u16>, count: u16) -> String {
        fault.describe(&fault.targets(leader.map(NodeId), count))
    }

    fn target(group: NodeGroup, number: u16) -> NodeSelector {
        NodeSelector { group, nodes: BTreeSet::from([NodeId(number)]) }
    }

    #[test]
    fn the_leader_is_determined_when_the_fault_begins() {
        let kill = Fault::Kill(Kill(target(NodeGroup::Leader, 2)));
        assert_eq!(describe(&kill, Some(4), 5), "kill n4");
        assert_eq!(describe(&kill, None, 5), "kill n2");
        let cut = Cut::Leader { direction: Direction::Both, otherwise: NodeId(1) };
        let partition = Fault::Partition(Partition { shape: Shape::Leader, cut });
        assert_eq!(describe(&partition, Some(4), 5), "partition n1 n2 n3 n5 | n4");
        let links = LinkSelector::Leader { direction: Direction::Mute, otherwise: NodeId(1) };
        let disturbance = LinkDisturbance { loss_per_mille: 100, ..LinkDisturbance::default() };
        let packet = Fault::Packet(Packet { links, disturbance });
        assert_eq!(describe(&packet, Some(3), 3), "packet n3>n1 n3>n2: 10% lost");
        assert!(kill.wants_leader() && partition.wants_leader() && packet.wants_leader());
    }

    #[test]
    fn randomly_chosen_nodes_do_not_depend_on_the_leader() {
        let pause = Fault::Pause(Pause(target(NodeGroup::One, 2)));
        assert_eq!(describe(&pause, Some(4), 5), describe(&pause, None, 5));
    }

    #[test]
    fn faults_have_a_short_description_and_can_be_serialized() {
        let packets = LinkDisturbance { delay_max_us: 20_000, ..LinkDisturbance::default() };
        let slow = DiskFailure::SlowSync { us: 20_000 };
        let clock = ClockSkew { ahead_ms: 300, rate_ppm: -50_000, strobe: None };
        let faults = [
            (Fault::Power(Power { nodes: target(NodeGroup::Leader, 2), is_torn: false }), "power: the leader"),
            (
                Fault::Packet(Packet { links: LinkSelector::All, disturbance: packets }),
                "packet: all links, delayed 0 to 20 ms",
            ),
            (Fault::Disk(Disk::new(target(NodeGroup::One, 2), slow)), "disk: syncs 20 ms slower, one node (n2)"),
            (
                Fault::Disk(Disk::new(target(NodeGroup::Leader, 2), DiskFailure::SyncError)),
                "disk: syncs fail, the leader",
            ),
            (
                Fault::Clock(Clock { nodes: target(NodeGroup::One, 1), skew: clock, jumps_back: false }),
                "clock: 300 ms ahead, 5% slower, one node (n1)",
            ),
            (Fault::Membership(Membership(target(NodeGroup::One, 3))), "membership: remove one node (n3)"),
            (Fault::Client(client::Client(Clients([0, 3].into()))), "client: clients 0, 3"),
        ];
        for (fault, expected) in faults {
            assert_eq!(fault.to_string(), expected);
            let text = serde_json::to_string(&fault).unwrap();
            assert_eq!(serde_json::from_str::<Fault>(&text).unwrap(), fault);
        }
    }

    fn nodes(numbers: &[u16]) -> BTreeSet<NodeId> {
        numbers.iter().copied().map(NodeId).collect()
    }

    #[test]
    fn later_nodes_move_up() {
        let kill = Fault::Kill(Kill(NodeSelector { group: NodeGroup::Minority, nodes: nodes(&[2, 3, 5]) }));
        assert_eq!(kill.without(NodeId(3)).unwrap().to_string(), "kill: a minority (n2, n4)");
        assert_eq!(
            Fault::Kill(Kill(NodeSelector { group: NodeGroup::One, nodes: nodes(&[3]) })).without(NodeId(3)),
            None
        );

        let grudge = Grudge::between(&[nodes(&[1, 2]), nodes(&[3, 4, 5])]);
        let partition = Fault::Partition(Partition { shape: Shape::Halves, cut: Cut::Grudge(grudge) });
        let smaller = partition.without(NodeId(2)).unwrap();
        assert_eq!(describe(&smaller, None, 4), "partition n1 | n2 n3 n4");
        assert_eq!(smaller.without(NodeId(1)), None, "one side alone is no partition");

        let links = Links([(NodeId(1), NodeId(2)), (NodeId(2), NodeId(3))].into());
        let packet =
            Fault::Packet(Packet { links: LinkSelector::These(links), disturbance: LinkDisturbance::default() });
        assert_eq!(packet.without(NodeId(1)).unwrap().to_string(), "packet: n1>n2, normal");
        assert_eq!(packet.without(NodeId(2)), None);
    }

    #[test]
    fn faults_of_the_leader_still_target_the_leader() {
        let cut = Cut::Leader { direction: Direction::Both, otherwise: NodeId(3) };
        let partition = Fault::Partition(Partition { shape: Shape::Leader, cut });
        let smaller = partition.without(NodeId(3)).unwrap();
        assert!(smaller.wants_leader());
        assert_eq!(describe(&smaller, None, 2), "partition n1 | n2");
    }
}
