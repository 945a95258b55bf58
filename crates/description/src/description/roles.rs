//! Roles: groups of nodes with their own processes, port and probes, such as name nodes and data nodes.

use std::collections::BTreeMap;

use rashomon_nemesis::FaultKind;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Description, ErrorResponse, Probe};

/// A group of nodes. Nodes are numbered in the order of the roles.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Role {
    /// The name in templates, as a host name and as a target of faults: lower-case letters, digits and underscores.
    pub name: String,
    /// The number of its nodes; if left out, all that the other roles don't need, or 1 with `system` or `external`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub nodes: Option<u16>,
    /// Replaces the `port` of the description; 0 if its nodes have no clients and open no port.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub port: Option<u16>,
    /// Replaces the `ready` of the description.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ready: Option<Probe>,
    /// Replaces the `leader` of the description.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader: Option<Probe>,
    /// Whether clients are assigned to its nodes; never with `system` or `external`.
    #[serde(default = "super::yes")]
    pub clients: bool,
    /// The faults that may hit its nodes, or `[]` for none [default: all that the description allows].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<Vec<String>>")]
    pub faults: Option<Vec<FaultKind>>,
    /// Whether it stands for somebody else's service. It keeps running and keeps its data, but calls to it fail.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub external: bool,
    /// The errors of that service, besides 429, 500, 502, 503 and 504.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub errors: Vec<ErrorResponse>,
    /// Further host names of its nodes, such as the one that the service has in production.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub hosts: Vec<String>,
    /// The built-in system that its nodes run: `postgres`, `postgres@17`, or `s3`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub system: Option<String>,
    /// Other defaults for the settings of `system`. `--set ROLE.NAME=VALUE` changes them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub settings: BTreeMap<String, String>,
    /// The description of `system`. Never part of a file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    pub(crate) part: Option<Box<Description>>,
}

impl Role {
    /// Whether `faults` and `external` allow this kind.
    pub(crate) fn lists(&self, kind: FaultKind) -> bool {
        self.faults.as_ref().map_or(!self.external || kind.fails_calls(), |faults| faults.contains(&kind))
    }
}

impl Description {
    /// A `[[fault]]` that names a role is meant for it, whatever that role lists.
    pub(crate) fn allows(&self, role: &Role, kind: FaultKind) -> bool {
        let is_named = || self.custom_faults.iter().any(|fault| fault.role.as_ref() == Some(&role.name));
        role.lists(kind) || (kind.runs_commands() && is_named())
    }

    /// Whether the roles leave enough nodes for this fault kind. A network fault needs both ends of a link.
    pub(crate) fn has_targets_for(&self, kind: FaultKind) -> bool {
        let allowing = self.roles.iter().filter(|role| self.allows(role, kind));
        if kind.fails_calls() {
            return allowing.count() >= 2;
        }
        if kind.pauses_clients() || self.roles.iter().all(|role| self.allows(role, kind)) {
            return true;
        }
        let needed = if kind.affects_network() { 2 } else { 1 };
        allowing.map(|role| role.nodes.unwrap_or(needed)).fold(0, u16::saturating_add) >= needed
    }

    /// The role of the node with this index, from 0, in a cluster of `count` servers.
    pub(crate) fn role_of(&self, index: usize, count: usize) -> Option<&Role> {
        let rest = count.saturating_sub(self.fixed_nodes().into());
        let mut by_node =
            self.roles.iter().flat_map(|role| std::iter::repeat_n(role, role.nodes.map_or(rest, Into::into)));
        by_node.nth(index)
    }

    /// The port of the node with this index.
    pub(crate) fn port_of(&self, index: usize, count: usize) -> u16 {
        self.role_of(index, count).and_then(|role| role.port).unwrap_or(self.port)
    }

    /// The probes `ready` and `leader` of the node with this index.
    pub(crate) fn probes_of(&self, index: usize, count: usize) -> [Option<&Probe>; 2] {
        let role = self.role_of(index, count);
        [
            role.and_then(|role| role.ready.as_ref()).or(self.ready.as_ref()),
            role.and_then(|role| role.leader.as_ref()).or(self.leader.as_ref()),
        ]
    }

    /// The probes of all roles.
    pub(crate) fn probes(&self) -> impl Iterator<Item = &Probe> {
        let of_roles = self.roles.iter().flat_map(|role| [&role.ready, &role.leader]);
        [&self.ready, &self.leader].into_iter().chain(of_roles).flatten()
    }

    /// Whether the nodes of one role may stand in for those of the other: both serve clients, both run the same processes, or
    /// their names only differ in digits, such as etcd1 and etcd2.
    pub(crate) fn are_alike(&self, one: &Role, other: &Role) -> bool {
        if [one, other].iter().any(|role| role.part.is_some() || role.external) {
            return one.name == other.name;
        }
        let stem = |role: &Role| role.name.replace(|c: char| c.is_ascii_digit(), "");
        let mut own_processes = self.processes.iter().flat_map(|process| &process.role);
        one.clients && other.clients
            || stem(one) == stem(other)
            || !own_processes.any(|role| *role == one.name || *role == other.name)
    }

    /// Whether some nodes may be consoles or exporters. A role that only runs the processes of all nodes is none.
    pub(crate) fn may_include_tools(&self) -> bool {
        let has_own_process =
            |role: &Role| self.processes.iter().any(|process| process.role.as_ref() == Some(&role.name));
        let may_be_tool = |role: &Role| !role.clients && (role.port == Some(0) || has_own_process(role));
        // Beside built-in systems, the other roles are the application. Its workers only connect to others.
        let has_parts = self.roles.iter().any(|role| role.part.is_some() || role.external);
        self.composed.is_some() || !has_parts && self.roles.iter().any(may_be_tool)
    }

    /// The nodes of the roles that have a number.
    fn fixed_nodes(&self) -> u16 {
        self.roles.iter().filter_map(|role| role.nodes).fold(0, u16::saturating_add)
    }

    /// The smallest and the largest number of nodes with which every role has a node, and every node a role.
    fn node_limits(&self) -> (u16, Option<u16>) {
        let fixed = self.fixed_nodes();
        let has_rest = self.roles.iter().any(|role| role.nodes.is_none());
        if has_rest { (fixed.saturating_add(1), None) } else { (fixed, Some(fixed)) }
    }

    /// Makes the numbers of nodes fit the roles. A number that is not the default stays, and is checked later.
    pub(crate) fn fit_nodes_to_roles(&mut self) {
        if self.roles.is_empty() {
            return;
        }
        for role in self.roles.iter_mut().filter(|role| role.system.is_some() || role.external) {
            role.nodes.get_or_insert(1);
            role.clients &= !role.external;
        }
        let (min, max) = self.node_limits();
        (self.min_nodes, self.max_nodes) = (self.min_nodes.max(min), max.or(self.max_nodes));
        if self.nodes == super::three() {
            self.nodes = max.unwrap_or(self.nodes.max(min));
        }
    }

    pub(crate) fn check_roles(&self) -> Result<(), String> {
        let is_known = |name: &&String| self.roles.iter().any(|role| role.name == **name);
        let steps = self.init.iter().chain(&self.setup).map(|step| &step.role);
        let used = self.processes.iter().map(|process| &process.role).chain(self.files.iter().map(|file| &file.role));
        if let Some(name) = used.chain(steps).flatten().find(|name| !is_known(name)) {
            return Err(format!("role is {name:?}, but there is no [[role]] with this name"));
        }
        if self.roles.is_empty() {
            return Ok(());
        }
        for (index, Role { name, nodes, port, clients, .. }) in self.roles.iter().enumerate() {
            let is_name = name.starts_with(|c: char| c.is_ascii_lowercase())
                && name.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_');
            let is_taken = rashomon_system::FaultTarget::NAMES.contains(&name.as_str())
                || self.roles[..index].iter().any(|other| other.name == *name);
            if !is_name || is_taken {
                return Err(format!(
                    "a role is named {name:?}: use a new name of lower-case letters, digits and underscores, that --fault-target does not have already"
                ));
            }
            if *nodes == Some(0) || *clients && *port == Some(0) {
                return Err(format!("the role {name} has 0 as its nodes or port: use at least 1"));
            }
        }
        for role in &self.roles {
            role.check_external().map_err(|problem| format!("in the role {}: {problem}", role.name))?;
        }
        let gets_calls = |role: &Role| role.lists(FaultKind::Call);
        if let Some(role) = self.roles.iter().find(|role| role.external && gets_calls(role))
            && self.roles.iter().all(|other| other.external || !gets_calls(other))
        {
            return Err(format!("no call to {} could fail: add \"call\" to the `faults` of its callers", role.name));
        }
        if self.roles.iter().filter(|role| role.nodes.is_none()).count() > 1 {
            return Err("several roles have no `nodes`: only one role can get the remaining nodes".into());
        }
        if self.protocol != super::Protocol::None && !self.roles.iter().any(|role| role.clients) {
            return Err(
                "all roles have `clients = false`, `system` or `external`: clients need the nodes of at least one role"
                    .into(),
            );
        }
        match self.node_limits() {
            (min, None) if self.min_nodes >= min && self.nodes >= min => Ok(()),
            (min, Some(_)) if [self.nodes, self.min_nodes] == [min; 2] => Ok(()),
            (min, _) => Err(format!("nodes is {}, but the roles need {min}: leave it out", self.nodes)),
        }
    }
}
