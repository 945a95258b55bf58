//! Dropped packets between nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};

use rashomon_core::NodeId;

/// For each node, the nodes whose packets it drops. Clients always stay connected, so that they can observe stale reads of an
/// isolated node.
///
/// The term and the shapes are from Jepsen (`jepsen.nemesis`).
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Grudge {
    drops: BTreeMap<NodeId, BTreeSet<NodeId>>,
}

/// The direction in which packets between two sides are dropped.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Direction {
    /// Both directions.
    Both,
    /// The side receives nothing, but can send.
    Deaf,
    /// The side can't send, but receives.
    Mute,
}

impl Grudge {
    /// Nodes receive packets only from their own side. Nodes that are on no side stay connected to all.
    #[must_use]
    pub fn between(sides: &[BTreeSet<NodeId>]) -> Self {
        let mut grudge = Self::default();
        for (position, side) in sides.iter().enumerate() {
            for (_, other) in sides.iter().enumerate().filter(|(other, _)| *other != position) {
                grudge.drop_from(side, other);
            }
        }
        grudge
    }

    /// Isolates one side of a cluster of `count` nodes.
    #[must_use]
    pub fn around(side: &BTreeSet<NodeId>, count: u16, direction: Direction) -> Self {
        let rest: BTreeSet<NodeId> = NodeId::all(count).filter(|node| !side.contains(node)).collect();
        let mut grudge = Self::default();
        match direction {
            Direction::Both => {
                grudge.drop_from(side, &rest);
                grudge.drop_from(&rest, side);
            }
            Direction::Deaf => grudge.drop_from(side, &rest),
            Direction::Mute => grudge.drop_from(&rest, side),
        }
        grudge
    }

    /// Two disconnected halves, and a `bridge` that is connected to both.
    #[must_use]
    pub fn bridge(left: &BTreeSet<NodeId>, bridge: NodeId, right: &BTreeSet<NodeId>) -> Self {
        let without = |side: &BTreeSet<NodeId>| side.iter().copied().filter(|node| *node != bridge).collect();
        Self::between(&[without(left), without(right)])
    }

    /// Each node is connected to a different majority: its nearest neighbors in a ring. With fewer than 4 nodes, no packets are
    /// dropped.
    #[must_use]
    pub fn majorities_ring(ring: &[NodeId]) -> Self {
        let majority = ring.len() / 2 + 1;
        let reach = majority / 2;
        let mut grudge = Self::default();
        for (position, node) in ring.iter().enumerate() {
            for (other_position, other) in ring.iter().enumerate() {
                let apart = position.abs_diff(other_position);
                if apart.min(ring.len() - apart) > reach {
                    grudge.drops.entry(*node).or_default().insert(*other);
                }
            }
        }
        grudge
    }

    fn drop_from(&mut self, receivers: &BTreeSet<NodeId>, senders: &BTreeSet<NodeId>) {
        for receiver in receivers {
            for sender in senders.iter().filter(|sender| *sender != receiver) {
                self.drops.entry(*receiver).or_default().insert(*sender);
            }
        }
    }

    /// Whether `receiver` drops the packets of `sender`.
    #[must_use]
    pub fn is_cut(&self, sender: NodeId, receiver: NodeId) -> bool {
        self.drops.get(&receiver).is_some_and(|senders| senders.contains(&sender))
    }

    /// All pairs of sender and receiver whose packets are dropped, sorted by receiver.
    pub fn edges(&self) -> impl Iterator<Item = (NodeId, NodeId)> {
        self.drops.iter().flat_map(|(receiver, senders)| senders.iter().map(|sender| (*sender, *receiver)))
    }

    /// Drops the packets on exactly these links.
    pub(crate) fn of_links(links: &crate::Links) -> Self {
        let mut grudge = Self::default();
        for (sender, receiver) in &links.0 {
            grudge.drops.entry(*receiver).or_default().insert(*sender);
        }
        grudge
    }

    /// The same grudge with renamed nodes. Nodes without a new name are left out.
    pub(crate) fn renamed(&self, name: impl Fn(NodeId) -> Option<NodeId>) -> Self {
        let mut renamed = Self::default();
        for (sender, receiver) in self.edges() {
            if let (Some(sender), Some(receiver)) = (name(sender), name(receiver)) {
                renamed.drops.entry(receiver).or_default().insert(sender);
            }
        }
        renamed
    }

    /// Whether no packets are dropped.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.drops.values().all(BTreeSet::is_empty)
    }

    /// The dropped packets of both.
    #[must_use]
    pub fn union(mut self, other: &Self) -> Self {
        for (sender, receiver) in other.edges() {
            self.drops.entry(receiver).or_default().insert(sender);
        }
        self
    }

    /// All affected nodes.
    pub(crate) fn nodes(&self) -> BTreeSet<NodeId> {
        self.edges().flat_map(|(sender, receiver)| [sender, receiver]).collect()
    }

    /// The sides, if every node is connected to exactly its own side.
    fn sides(&self) -> Option<Vec<BTreeSet<NodeId>>> {
        let nodes = self.nodes();
        let mut sides: Vec<BTreeSet<NodeId>> = Vec::new();
        for node in &nodes {
            let heard: BTreeSet<NodeId> = nodes.iter().copied().filter(|other| !self.is_cut(*other, *node)).collect();
            if !sides.contains(&heard) {
                sides.push(heard);
            }
        }
        let apart = sides.iter().map(BTreeSet::len).sum::<usize>() == nodes.len();
        apart.then_some(sides)
    }
}

impl fmt::Display for Grudge {
    /// `n1 n2 | n3 n4 n5` if there are separate sides, otherwise `n3 drops n1 n2; n4 drops n1`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let join = |nodes: &BTreeSet<NodeId>| nodes.iter().map(NodeId::to_string).collect::<Vec<_>>().join(" ");
        if self.is_empty() {
            return f.write_str("no packets are dropped");
        }
        let parts: Vec<String> = match self.sides() {
            Some(sides) => return f.write_str(&sides.iter().map(join).collect::<Vec<_>>().join(" | ")),
            None => self.drops.iter().map(|(node, drops)| format!("{node} drops {}", join(drops))).collect(),
        };
        f.write_str(&parts.join("; "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(numbers: &[u16]) -> BTreeSet<NodeId> {
        numbers.iter().map(|number| NodeId(*number)).collect()
    }

    fn symmetric(grudge: &Grudge) -> bool {
        grudge.edges().all(|(sender, receiver)| grudge.is_cut(receiver, sender))
    }

    fn hears(grudge: &Grudge, node: NodeId, count: u16) -> BTreeSet<NodeId> {
        NodeId::all(count).filter(|other| !grudge.is_cut(*other, node)).collect()
    }

    #[test]
    fn separate_sides_are_disconnected() {
        let grudge = Grudge::between(&[set(&[1, 2]), set(&[3, 4, 5])]);
        assert!(symmetric(&grudge));
        assert_eq!(grudge.edges().count(), 12);
        assert_eq!(hears(&grudge, NodeId(1), 5), set(&[1, 2]));
        assert_eq!(hears(&grudge, NodeId(4), 5), set(&[3, 4, 5]));
        assert_eq!(grudge.to_string(), "n1 n2 | n3 n4 n5");
    }

    #[test]
    fn one_way_cuts_are_not_symmetric() {
        let deaf = Grudge::around(&set(&[2]), 3, Direction::Deaf);
        assert_eq!(deaf.edges().collect::<Vec<_>>(), [(NodeId(1), NodeId(2)), (NodeId(3), NodeId(2))]);
        assert_eq!(deaf.to_string(), "n2 drops n1 n3");
        let mute = Grudge::around(&set(&[2]), 3, Direction::Mute);
        assert_eq!(mute.edges().collect::<Vec<_>>(), [(NodeId(2), NodeId(1)), (NodeId(2), NodeId(3))]);
        assert_eq!(mute.to_string(), "n1 drops n2; n3 drops n2");
        assert_eq!(deaf.union(&mute), Grudge::around(&set(&[2]), 3, Direction::Both));
    }

    #[test]
    fn a_bridge_is_connected_to_both_halves() {
        let grudge = Grudge::bridge(&set(&[1, 2]), NodeId(3), &set(&[3, 4, 5]));
        assert!(symmetric(&grudge));
        assert_eq!(hears(&grudge, NodeId(3), 5), set(&[1, 2, 3, 4, 5]));
        assert_eq!(hears(&grudge, NodeId(1), 5), set(&[1, 2, 3]));
        assert_eq!(hears(&grudge, NodeId(5), 5), set(&[3, 4, 5]));
    }

    #[test]
    fn in_a_ring_every_node_is_connected_to_a_different_majority() {
        for count in 4..=15 {
            let ring: Vec<NodeId> = NodeId::all(count).collect();
            let grudge = Grudge::majorities_ring(&ring);
            assert!(symmetric(&grudge), "{count} nodes");
            assert!(!grudge.is_empty(), "{count} nodes");
            let heard: BTreeSet<BTreeSet<NodeId>> = ring.iter().map(|node| hears(&grudge, *node, count)).collect();
            assert_eq!(heard.len(), usize::from(count), "{count} nodes: two nodes have the same majority");
            for (node, majority) in ring.iter().zip(ring.iter().map(|node| hears(&grudge, *node, count))) {
                assert!(majority.contains(node) && majority.len() > usize::from(count) / 2, "{count} nodes: {node}");
            }
        }
        assert!(Grudge::majorities_ring(&[NodeId(1), NodeId(2), NodeId(3)]).is_empty());
    }

    #[test]
    fn no_node_drops_its_own_packets() {
        let overlapping = Grudge::between(&[set(&[1, 2]), set(&[2, 3])]);
        assert!(overlapping.edges().all(|(sender, receiver)| sender != receiver));
    }

    #[test]
    fn a_grudge_can_be_serialized() {
        let grudge = Grudge::around(&set(&[1]), 3, Direction::Deaf);
        let text = serde_json::to_string(&grudge).unwrap();
        assert_eq!(text, r#"{"1":[2,3]}"#);
        assert_eq!(serde_json::from_str::<Grudge>(&text).unwrap(), grudge);
    }
}
