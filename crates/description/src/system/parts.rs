//! Runs the built-in systems of roles. Each of these parts sees only its own nodes and settings.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use rashomon_command::NodeCommand;
use rashomon_core::NodeId;
use rashomon_install::Programs;
use rashomon_system::{
    Access, Administration, ClientConfig, Cluster, Future, Health, HealthProbe, Host, NodeRole, NodeStatus, Plan,
    SetupCommand, System, SystemError,
};

use super::DescribedSystem;

const MISSING_NODES: &str = "the run lacks the nodes of a role";

/// The system of a role in one run.
pub(super) struct RunningPart<'a> {
    system: &'a DescribedSystem,
    /// The plan of the run, with the size and the settings of the part.
    plan: Plan,
    /// The indexes of its nodes among all nodes.
    nodes: Range<usize>,
}

impl DescribedSystem {
    /// `None` if the node runs the processes of the description itself.
    pub(super) fn part_on(&self, plan: &Plan, node: NodeId) -> Result<Option<RunningPart<'_>>, SystemError> {
        let Some(role) = self.role_of(plan, node) else { return Ok(None) };
        let Some(system) = self.parts.get(&role.name) else { return Ok(None) };
        let mut settings = system.description.default_settings()?;
        for (name, value) in plan.settings.iter() {
            if let Some((_, name)) = name.split_once('.').filter(|(owner, _)| *owner == role.name) {
                settings.set(name, value);
            }
        }
        let count = role.nodes.unwrap_or(1);
        let first = NodeId::all(node.0).take_while(|other| self.role_of(plan, *other) != Some(role)).count();
        let extra_nodes = plan.nodes - self.servers(plan);
        let plan = Plan { nodes: count + extra_nodes, settings, programs: BTreeMap::new(), ..plan.clone() };
        Ok(Some(RunningPart { system, plan, nodes: first..first + usize::from(count) }))
    }

    /// The programs for the steps of a node. On a part, they include tools such as `psql`.
    pub(super) fn programs_on(&self, plan: &Plan, node: NodeId) -> Result<&Programs, SystemError> {
        self.part_on(plan, node)?.map_or_else(|| self.installed(plan), |part| part.programs())
    }

    pub(super) fn is_setting_of_part(&self, name: &str) -> bool {
        name.split_once('.').is_some_and(|(role, _)| self.parts.contains_key(role))
    }

    /// The first node that runs no part.
    pub(super) fn first_own_host<'a>(&self, cluster: &Cluster<'a>) -> &'a Host {
        cluster.hosts.iter().find(|host| !self.runs_part(cluster.plan, host)).unwrap_or(&cluster.hosts[0])
    }

    /// Many applications exit if their database is not up. A node that a fault replaces does not wait: a part may be down then.
    pub(super) fn wait_for_parts(&self, cluster: &Cluster<'_>, host: &Host) -> Option<SetupCommand> {
        let address = |other: &Host| SocketAddr::new(other.ip, self.port(cluster.plan, other.node)).to_string();
        let wait_for = cluster.hosts.iter().filter(|other| self.runs_part(cluster.plan, other)).map(address).collect();
        let within = Duration::from_secs(self.description.parts().map(|(_, part)| part.ready_s).max()?);
        let step = SetupCommand { node: host.node, command: None, wait_for, retries: false, within };
        (host.replacements == 0).then_some(step)
    }

    fn runs_part(&self, plan: &Plan, host: &Host) -> bool {
        self.role_of(plan, host.node).is_some_and(|role| role.part.is_some())
    }
}

impl<'a> RunningPart<'a> {
    pub(super) fn programs(&self) -> Result<&'a Programs, SystemError> {
        self.system.installed(&self.plan)
    }

    pub(super) fn start(&self, whole: &Cluster<'_>, host: &Host) -> Result<NodeCommand, SystemError> {
        self.system.start_server(&self.cluster(whole)?, host)
    }

    pub(super) fn init_steps(&self, whole: &Cluster<'_>, host: &Host) -> Result<Vec<SetupCommand>, SystemError> {
        self.system.init_steps(&self.cluster(whole)?, host)
    }

    pub(super) fn files(&self, whole: &Cluster<'_>, host: &Host) -> Result<BTreeMap<String, String>, SystemError> {
        self.system.files(&self.cluster(whole)?, host)
    }

    pub(super) fn health_probe(&self, whole: &ClientConfig) -> Result<Box<dyn HealthProbe>, SystemError> {
        let config = ClientConfig {
            nodes: whole.nodes.get(self.nodes.clone()).ok_or(MISSING_NODES)?.into(),
            assigned_node: whole.assigned_node - self.nodes.start,
            settings: Arc::new(self.plan.settings.as_map().clone()),
            resource: None,
            // `[tls]` is about the servers of the description itself.
            access: Arc::new(without_tls(&whole.access)),
            is_part: true,
            ..whole.clone()
        };
        Ok(Box::new(PartProbe(self.system.health_probe(&self.plan, &config)?)))
    }

    fn cluster<'b>(&'b self, whole: &Cluster<'b>) -> Result<Cluster<'b>, SystemError> {
        let hosts = whole.hosts.get(self.nodes.clone()).ok_or(MISSING_NODES)?;
        Ok(Cluster { plan: &self.plan, hosts, ..*whole })
    }
}

fn without_tls(access: &Access) -> Access {
    let mut plain = access.clone();
    plain.tls = None;
    plain
}

/// Reports only whether a node is ready: the leader of a part is not the leader of the system.
struct PartProbe(Box<dyn HealthProbe>);

impl HealthProbe for PartProbe {
    fn status(&mut self) -> Future<'_, Option<NodeStatus>> {
        Box::pin(async {
            let status = self.0.status().await?;
            let is_ready = status.is_ready && status.role != NodeRole::Candidate;
            Some(NodeStatus { commit_index: 0, role: NodeRole::Standalone, term: 0, leader: None, is_ready })
        })
    }

    fn last_error(&self) -> Option<String> {
        self.0.last_error()
    }
}
