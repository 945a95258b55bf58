//! The neighbors that the workload `broadcast` suggests to each node.

use std::collections::BTreeMap;

/// The default is first.
pub(crate) const TOPOLOGIES: [&str; 7] = ["grid", "line", "total", "tree", "tree2", "tree3", "tree4"];

pub(crate) fn neighbors<'a>(topology: &str, nodes: &[&'a str]) -> BTreeMap<&'a str, Vec<&'a str>> {
    let side = (1..).find(|side| side * side >= nodes.len()).unwrap_or(1);
    let are_linked = |low: usize, high: usize| match topology {
        "line" => high - low == 1,
        "total" => true,
        "tree" | "tree2" => (high - 1) / 2 == low,
        "tree3" => (high - 1) / 3 == low,
        "tree4" => (high - 1) / 4 == low,
        _ => high - low == side || high - low == 1 && !high.is_multiple_of(side),
    };
    let neighbors = |one: usize| {
        let others = (0..nodes.len()).filter(|&other| other != one && are_linked(one.min(other), one.max(other)));
        (nodes[one], others.map(|other| nodes[other]).collect())
    };
    (0..nodes.len()).map(neighbors).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn five_nodes_have_the_neighbors_that_maelstrom_gives_them() {
        let nodes = ["0", "1", "2", "3", "4"];
        let links = |topology| Vec::from_iter(neighbors(topology, &nodes).values().map(|all| all.concat()));
        assert_eq!(links("grid"), ["13", "024", "1", "04", "13"]);
        assert_eq!(links("line"), ["1", "02", "13", "24", "3"]);
        assert_eq!(links("tree3"), ["123", "04", "0", "0", "1"]);
    }
}
