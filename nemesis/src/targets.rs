//! The nodes, links and clients that a fault targets.

use std::collections::BTreeSet;
use std::fmt;

use rashomon_core::{Deck, NodeId, Rng, list_nodes};
use rashomon_history::FaultTargets;
use serde::{Deserialize, Serialize};

use crate::{Direction, Fault, FaultGenerator, Grudge};

/// Names the targets of a fault in a plan, before the leader is known.
pub trait Selector {
    /// Whether the targets depend on the leader.
    fn wants_leader(&self) -> bool;

    /// The targets in a cluster of `count` nodes with this leader.
    fn resolve(&self, leader: Option<NodeId>, count: u16) -> Targets;
}

/// The targets of a fault that has started.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Targets {
    /// All affected nodes, including both ends of affected links.
    pub nodes: BTreeSet<NodeId>,
    /// The links that drop all packets.
    pub grudge: Grudge,
    /// The links that are disturbed.
    pub links: Links,
    /// The affected clients.
    pub clients: Clients,
}

impl Targets {
    /// The nodes without those that are already in this state; an error if none is left.
    pub(crate) fn except(&self, others: &BTreeSet<NodeId>, state: &str) -> Result<BTreeSet<NodeId>, String> {
        let nodes = &self.nodes - others;
        if nodes.is_empty() { Err(format!("{} already {state}", list_nodes(&self.nodes))) } else { Ok(nodes) }
    }
}

impl From<&Targets> for FaultTargets {
    fn from(targets: &Targets) -> Self {
        let mut recorded = Self {
            nodes: targets.nodes.iter().map(ToString::to_string).collect(),
            clients: targets.clients.0.iter().copied().map(Into::into).collect(),
            ..Self::default()
        };
        for (sender, receiver) in targets.grudge.edges() {
            recorded.drops.entry(receiver.to_string()).or_default().push(sender.to_string());
        }
        recorded
    }
}

/// The nodes that a fault targets.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct NodeSelector {
    /// How the nodes were chosen.
    #[serde(rename = "choice")]
    pub group: NodeGroup,
    /// The nodes. For [`NodeGroup::Leader`], the node to use if no leader is known.
    pub nodes: BTreeSet<NodeId>,
}

/// How many nodes a fault targets.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum NodeGroup {
    /// One random node.
    One,
    /// The largest minority.
    Minority,
    /// The smallest majority.
    Majority,
    /// Every node.
    All,
    /// The leader at the begin of the fault.
    Leader,
}

impl NodeGroup {
    /// All groups.
    pub const ALL: [Self; 5] = [Self::One, Self::Minority, Self::Majority, Self::All, Self::Leader];

    /// The name in messages.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::One => "one node",
            Self::Minority => "a minority",
            Self::Majority => "a majority",
            Self::All => "all nodes",
            Self::Leader => "the leader",
        }
    }

    /// The group with this name on the command line: `one`, `minority`, `majority`, `all` or `leader`.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|group| group.argument() == name)
    }

    /// See [`Self::named`].
    #[must_use]
    pub fn argument(self) -> &'static str {
        match self {
            Self::One => "one",
            Self::Minority => "minority",
            Self::Majority => "majority",
            Self::All => "all",
            Self::Leader => "leader",
        }
    }

    /// The groups of random nodes that make sense for `count` nodes.
    pub(crate) fn deck(count: u16) -> Deck<Self> {
        Deck::new(Self::ALL.into_iter().filter(|group| *group == Self::One || group.size(count) > 1).collect())
    }

    /// The number of targets in a cluster of `count` nodes.
    #[must_use]
    pub fn size(self, count: u16) -> u16 {
        match self {
            Self::One | Self::Leader => count.min(1),
            Self::Minority => count.saturating_sub(1) / 2,
            Self::Majority => count / 2 + 1,
            Self::All => count,
        }
    }
}

impl NodeSelector {
    /// Random nodes of a cluster of `count` nodes.
    pub(crate) fn random(group: NodeGroup, count: u16, rng: &mut Rng) -> Self {
        Self { group, nodes: shuffled_nodes(count, rng).into_iter().take(group.size(count).max(1).into()).collect() }
    }

    /// A generator that uses each group that makes sense for `count` nodes before it repeats one.
    pub(crate) fn generator(count: u16, build: impl Fn(Self, &mut Rng) -> Fault + 'static) -> Box<dyn FaultGenerator> {
        let mut groups = NodeGroup::deck(count);
        Box::new(move |targets_leader: bool, rng: &mut Rng| {
            let group = if targets_leader { NodeGroup::Leader } else { groups.deal(rng) };
            build(Self::random(group, count, rng), rng)
        })
    }

    /// A generator that targets one node after the other, in a random order.
    pub(crate) fn in_turn(count: u16, rng: &mut Rng, build: fn(Self) -> Fault) -> Box<dyn FaultGenerator> {
        let mut order = Vec::from_iter(NodeId::all(count));
        rng.shuffle(&mut order);
        Box::new(move |_: bool, _: &mut Rng| {
            order.rotate_left(1);
            build(order[0].into())
        })
    }

    /// Exactly these nodes of a cluster of `count` nodes.
    pub(crate) fn these(nodes: BTreeSet<NodeId>, count: u16) -> Self {
        let group = match nodes.len() {
            1 => NodeGroup::One,
            len if len == usize::from(count) => NodeGroup::All,
            len if len * 2 > usize::from(count) => NodeGroup::Majority,
            _ => NodeGroup::Minority,
        };
        Self { group, nodes }
    }

    /// See [`FaultType::without`](crate::FaultType::without).
    pub(crate) fn without(&self, gone: NodeId) -> Option<Self> {
        let nodes: BTreeSet<NodeId> = self.nodes.iter().filter_map(|node| node.without(gone)).collect();
        (!nodes.is_empty()).then_some(Self { group: self.group, nodes })
    }
}

impl From<NodeId> for NodeSelector {
    fn from(node: NodeId) -> Self {
        Self { group: NodeGroup::One, nodes: [node].into() }
    }
}

impl Selector for NodeSelector {
    fn wants_leader(&self) -> bool {
        self.group == NodeGroup::Leader
    }

    fn resolve(&self, leader: Option<NodeId>, _count: u16) -> Targets {
        let nodes = leader.filter(|_| self.wants_leader()).map_or_else(|| self.nodes.clone(), |leader| [leader].into());
        Targets { nodes, ..Targets::default() }
    }
}

impl fmt::Display for NodeSelector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.group.name())?;
        if self.wants_leader() { Ok(()) } else { write!(f, " ({})", list_nodes(&self.nodes)) }
    }
}

pub(crate) fn random_node(count: u16, rng: &mut Rng) -> NodeId {
    NodeId(1 + rng.below(usize::from(count)) as u16)
}

pub(crate) fn shuffled_nodes(count: u16, rng: &mut Rng) -> Vec<NodeId> {
    let mut nodes: Vec<NodeId> = NodeId::all(count).collect();
    rng.shuffle(&mut nodes);
    nodes
}

/// Links between nodes, each with a sender and a receiver.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Links(pub BTreeSet<(NodeId, NodeId)>);

impl Links {
    /// Stands for all clients, as one end of a link.
    pub const CLIENTS: NodeId = NodeId(0);

    /// The links between these nodes and the clients: `deaf` for the links to the nodes, `mute` for the links from them.
    #[must_use]
    pub fn with_clients(nodes: &BTreeSet<NodeId>, direction: Direction) -> Self {
        let to = nodes.iter().map(|node| (Self::CLIENTS, *node)).filter(|_| direction != Direction::Mute);
        let from = nodes.iter().map(|node| (*node, Self::CLIENTS)).filter(|_| direction != Direction::Deaf);
        Self(to.chain(from).collect())
    }

    /// All links of a cluster of `count` nodes.
    #[must_use]
    pub fn all(count: u16) -> Self {
        Self::at(&NodeId::all(count).collect(), count, Direction::Both)
    }

    /// All links of these nodes in a cluster of `count` nodes: `deaf` for the links to them, `mute` for the links from them.
    #[must_use]
    pub fn at(nodes: &BTreeSet<NodeId>, count: u16, direction: Direction) -> Self {
        let pairs = NodeId::all(count).flat_map(|from| NodeId::all(count).map(move |to| (from, to)));
        let touched = |from: &NodeId, to: &NodeId| match direction {
            Direction::Both => nodes.contains(from) || nodes.contains(to),
            Direction::Deaf => nodes.contains(to),
            Direction::Mute => nodes.contains(from),
        };
        Self(pairs.filter(|(from, to)| from != to && touched(from, to)).collect())
    }
}

impl fmt::Display for Links {
    /// `n1>n2 n3>n2`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = |end: &NodeId| if *end == Self::CLIENTS { "clients".into() } else { end.to_string() };
        let links: Vec<String> = self.0.iter().map(|(from, to)| format!("{}>{}", name(from), name(to))).collect();
        f.write_str(if links.is_empty() { "no links" } else { "" })?;
        f.write_str(&links.join(" "))
    }
}

/// The numbers of clients, from 0. Numbers without a client are ignored.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Clients(pub BTreeSet<u16>);

impl Selector for Clients {
    fn wants_leader(&self) -> bool {
        false
    }

    fn resolve(&self, _leader: Option<NodeId>, _count: u16) -> Targets {
        Targets { clients: self.clone(), ..Targets::default() }
    }
}

impl fmt::Display for Clients {
    /// `client 3`, `clients 1, 4`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let numbers: Vec<String> = self.0.iter().map(ToString::to_string).collect();
        write!(f, "{} {}", if numbers.len() == 1 { "client" } else { "clients" }, numbers.join(", "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_minority_is_less_and_a_majority_more_than_half() {
        for count in 1..=9 {
            assert!(NodeGroup::Minority.size(count) * 2 < count);
            assert!(NodeGroup::Majority.size(count) * 2 > count);
        }
    }

    #[test]
    fn a_node_has_incoming_and_outgoing_links() {
        let node = BTreeSet::from([NodeId(2)]);
        assert_eq!(Links::at(&node, 3, Direction::Deaf).to_string(), "n1>n2 n3>n2");
        assert_eq!(Links::at(&node, 3, Direction::Mute).to_string(), "n2>n1 n2>n3");
        assert_eq!(Links::at(&node, 3, Direction::Both).to_string(), "n1>n2 n2>n1 n2>n3 n3>n2");
        assert_eq!(Links::all(4).0.len(), 12);
    }
}
