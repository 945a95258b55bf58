//! The commands with which faults change a described cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::path::Path;
use std::sync::PoisonError;
use std::time::Duration;

use rashomon_core::NodeId;
use rashomon_nemesis::{NodeGroup, NodeSelector};
use rashomon_system::{
    Access, Administration, Cluster, Deploy, FaultRequest, FaultStep, FaultSteps, Host, Plan, Settings, SetupCommand,
    SystemError,
};
use rashomon_workloads::WorkloadRef;

use super::DescribedSystem;
use crate::description::{CustomFault, Step};
use crate::requests::fault_request;
use crate::template::{NodeValues, Template};

/// The nodes of each custom fault. Each step of a round needs them, and a template may take a new process.
#[derive(Debug)]
pub(super) struct CustomTargets {
    /// The settings, the workload and the number of servers.
    inputs: (Settings, WorkloadRef, u16),
    targets: BTreeMap<String, NodeSelector>,
}

impl DescribedSystem {
    fn request_step(
        &self,
        cluster: &Cluster<'_>,
        host: &Host,
        fault: &CustomFault,
    ) -> Result<Option<FaultStep>, String> {
        let plan = cluster.plan;
        let servers = cluster.hosts.iter().take(plan.layout().servers.into());
        let nodes = Vec::from_iter(servers.map(|host| SocketAddr::new(host.ip, plan.system.port(plan, host.node))));
        let request = fault_request(&self.description, fault, &nodes, host.node.index(), plan.settings.as_map())?;
        let Some(request) = request else { return Ok(None) };
        let within = Duration::from_secs(fault.within_s);
        let access = Access::in_sandbox(plan).map_err(|error| error.to_string())?;
        let step = FaultRequest { node: host.node, request, access, retries: fault.retry, within };
        Ok(Some(FaultStep::Request(step)))
    }
}

impl Administration for DescribedSystem {
    fn custom_faults(&self) -> Vec<String> {
        self.description.custom_faults.iter().map(|fault| fault.name.clone()).collect()
    }

    fn is_safe(&self, name: &str) -> bool {
        self.description.custom_faults.iter().any(|fault| fault.name == name && fault.safe)
    }

    fn adds_voter(&self) -> bool {
        self.description.membership.as_ref().is_some_and(|membership| membership.adds_voter)
    }

    fn custom_targets(&self, plan: &Plan) -> Result<BTreeMap<String, NodeSelector>, SystemError> {
        let inputs = (plan.settings.clone(), plan.workload, plan.layout().servers);
        let mut last = self.last_targets.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(last) = last.as_ref().filter(|last| last.inputs == inputs) {
            return Ok(last.targets.clone());
        }
        let nodes = NodeValues::examples(plan.layout().servers);
        let mut targets = BTreeMap::new();
        for node in &nodes {
            let template = Template::new(&self.description, plan.settings.as_map(), &nodes, node, Path::new("/"))
                .with_workload(plan.workload.name());
            for fault in &self.description.custom_faults {
                let is_target = template.is_target_of(fault)?;
                let group = if fault.is_for_leader() { NodeGroup::Leader } else { NodeGroup::One };
                let selector =
                    targets.entry(fault.name.clone()).or_insert(NodeSelector { group, nodes: BTreeSet::new() });
                selector.nodes.extend(is_target.then_some(NodeId(node.number)));
            }
        }
        *last = Some(CustomTargets { inputs, targets: targets.clone() });
        Ok(targets)
    }

    fn steps(&self, cluster: &Cluster<'_>, host: &Host, name: Option<&str>) -> Result<FaultSteps, SystemError> {
        let mut request = None;
        let ([begin, end], may_exit, erases) = match name {
            None => {
                let membership = self.description.membership.as_ref().ok_or("the description has no [membership]")?;
                (membership.steps(), true, !membership.keeps_data)
            }
            Some(name) => {
                let fault = self.description.custom_faults.iter().find(|fault| fault.name == name);
                let fault = fault.ok_or_else(|| format!("the description has no fault {name}"))?;
                request = self.request_step(cluster, host, fault)?;
                (fault.steps(), fault.may_exit, false)
            }
        };
        let programs = self.programs_on(cluster.plan, host.node)?;
        let template = self.template(cluster, host)?;
        let commands = |steps: Vec<Step>| -> Result<Vec<_>, SystemError> {
            let filled =
                steps.iter().filter_map(|step| template.fault_step(name.unwrap_or("membership"), step).transpose());
            filled.map(|step| self.setup_command(programs, step?, host).map(FaultStep::Command)).collect()
        };
        let begin = request.into_iter().chain(commands(begin)?).collect();
        Ok(FaultSteps { begin, end: commands(end)?, may_exit, erases })
    }

    fn deploy(&self, plan: &Plan) -> Option<Deploy> {
        self.deploy_of(plan)
    }

    fn next_release(&self, plan: &Plan) -> Result<Plan, SystemError> {
        self.plan_of_next_release(plan)
    }

    fn release_migration(&self, cluster: &Cluster<'_>, host: &Host) -> Result<Option<SetupCommand>, SystemError> {
        self.migration_to_release(cluster, host)
    }

    fn files(&self, cluster: &Cluster<'_>, host: &Host) -> Result<BTreeMap<String, String>, SystemError> {
        if let Some(part) = self.part_on(cluster.plan, host.node)? {
            return part.files(cluster, host);
        }
        let files = self.template(cluster, host)?.files()?;
        Ok(files.into_iter().map(|(path, content)| (path.into(), content)).collect())
    }
}
