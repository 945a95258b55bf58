//! The neighbors that the workload `broadcast` suggests to each node.

use std::collections::BTreeMap;

use serde::Deserialize;

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Topology {
    Grid,
    Line,
    Total,
    #[serde(alias = "tree")]
    Tree2,
    Tree3,
    Tree4,
}

impl Topology {
    pub(crate) fn neighbors(self, nodes: &[String]) -> BTreeMap<&str, Vec<&str>> {
        let side = (1..).find(|side| side * side >= nodes.len()).unwrap_or(1);
        let are_linked = |low: usize, high: usize| match self {
            Self::Grid => high - low == side || high - low == 1 && !high.is_multiple_of(side),
            Self::Line => high - low == 1,
            Self::Total => true,
            Self::Tree2 => (high - 1) / 2 == low,
            Self::Tree3 => (high - 1) / 3 == low,
            Self::Tree4 => (high - 1) / 4 == low,
        };
        let neighbors = |one: usize| {
            let others = (0..nodes.len()).filter(|&other| other != one && are_linked(one.min(other), one.max(other)));
            (nodes[one].as_str(), others.map(|other| nodes[other].as_str()).collect())
        };
        (0..nodes.len()).map(neighbors).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn five_nodes_have_the_neighbors_that_maelstrom_gives_them() {
        let nodes = Vec::from_iter((0..5).map(|number| number.to_string()));
        let links = |topology: Topology| Vec::from_iter(topology.neighbors(&nodes).values().map(|all| all.concat()));
        assert_eq!(links(Topology::Grid), ["13", "024", "1", "04", "13"]);
        assert_eq!(links(Topology::Line), ["1", "02", "13", "24", "3"]);
        assert_eq!(links(Topology::Tree3), ["123", "04", "0", "0", "1"]);
    }
}
