//! The names of nodes for people.

use std::collections::BTreeMap;

use rashomon_core::NodeId;
use serde::{Deserialize, Serialize};

/// The role or the service of each node that has one.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Roles(pub BTreeMap<NodeId, String>);

impl Roles {
    /// `worker n4`, or `n4` without a role. The number stays, because folders, options and servers use it.
    #[must_use]
    pub fn name(&self, node: NodeId) -> String {
        self.0.get(&node).map_or_else(|| node.to_string(), |role| format!("{role} {node}"))
    }

    /// The name of the sender or the receiver of a message.
    #[must_use]
    pub fn name_or_client(&self, node: Option<NodeId>) -> String {
        node.map_or_else(|| "a client".into(), |node| self.name(node))
    }

    /// One of our own sentences, with the [name](Self::name) of each node. Paths and quoted words stay as they are.
    #[must_use]
    pub fn add_to(&self, text: &str) -> String {
        // Lines that begin with a bar quote a log.
        let name_nodes = |line: &str| if line.starts_with('|') { line.into() } else { self.add_to_line(line) };
        text.split_inclusive('\n').map(name_nodes).collect()
    }

    fn add_to_line(&self, text: &str) -> String {
        let ends_word = |char: char| " (),;:{}".contains(char);
        let mut named = String::new();
        for part in text.split_inclusive(ends_word) {
            let node = part.trim_end_matches(ends_word).trim_end_matches('.').parse().ok();
            if let Some(role) = node.and_then(|node| self.0.get(&node))
                && !named.trim_end_matches([' ', '(']).ends_with(role)
            {
                named.push_str(role);
                named.push(' ');
            }
            named.push_str(part);
        }
        named
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_names_of_nodes_get_a_role_and_only_once() {
        let roles = Roles([(NodeId(1), "db".into())].into());
        let named = roles.add_to("n1, n10 (n1) \"n1\" nodes/n1/node.log n1.");
        assert_eq!(named, "db n1, n10 (db n1) \"n1\" nodes/n1/node.log db n1.");
        assert_eq!(roles.add_to(&named), named);
        assert_eq!(roles.add_to("n1 logged:\n| n1 is down"), "db n1 logged:\n| n1 is down");
    }
}
