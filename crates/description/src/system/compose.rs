//! The names and the order in which the services of a compose file start.

use std::collections::BTreeMap;
use std::time::Duration;

use rashomon_core::NodeId;
use rashomon_plan::{Cluster, Host, Plan, SetupCommand, StartAction, StartTask, SystemError};

use super::DescribedSystem;
use crate::description::compose::{Condition, Service};

impl DescribedSystem {
    fn services(&self) -> impl Iterator<Item = &Service> {
        self.description.composed.iter().flat_map(|composed| &composed.services)
    }

    /// The service of a node, not a job that runs there.
    pub(super) fn service_of(&self, plan: &Plan, node: NodeId) -> Option<&Service> {
        let role = self.role_of(plan, node)?;
        self.services().find(|service| service.role == role.name && service.job.is_none())
    }

    /// As in Docker Compose, a replica also has a name of its own, such as `shop-app-2`.
    pub(super) fn service_names(&self, plan: &Plan) -> Vec<(NodeId, String)> {
        let Some(composed) = &self.description.composed else { return Vec::new() };
        let (mut names, mut replicas) = (Vec::new(), BTreeMap::<&str, u16>::new());
        for node in NodeId::all(self.servers(plan)) {
            let Some(service) = self.service_of(plan, node) else { continue };
            let replica = replicas.entry(&service.name).and_modify(|number| *number += 1).or_insert(1);
            let own = format!("{}-{}-{replica}", composed.project, service.name);
            for name in service.names.iter().chain([&own]).map(|name| (node, name.clone())) {
                if !names.contains(&name) {
                    names.push(name);
                }
            }
        }
        names
    }

    fn job_command(
        &self,
        _: &Cluster<'_>,
        _: &Host,
        _: &Service,
        _: &crate::description::Process,
    ) -> Result<rashomon_sandbox::NodeCommand, SystemError> {
        todo!()
    }
    fn health_check(
        &self,
        _: &Cluster<'_>,
        _: &Host,
        _: &Service,
    ) -> Result<Option<rashomon_sandbox::NodeCommand>, SystemError> {
        todo!()
    }
    pub(super) fn service_tasks(&self, cluster: &Cluster<'_>) -> Result<Vec<StartTask>, SystemError> {
        let mut tasks = Vec::new();
        // By service: the tasks that start it, and all of its tasks.
        let mut done = BTreeMap::<&String, (Vec<usize>, Vec<usize>)>::new();
        for service in self.services() {
            let awaited = service.depends_on.iter().filter_map(|(name, condition)| {
                done.get(name).map(|(started, all)| if *condition == Condition::Started { started } else { all })
            });
            let after: Vec<usize> = awaited.flatten().copied().collect();
            let has_role =
                |host: &&Host| self.role_of(cluster.plan, host.node).is_some_and(|role| role.name == service.role);
            let (first, mut started) = (tasks.len(), Vec::new());
            for host in cluster.hosts.iter().filter(has_role) {
                let step = |purpose: String, log, command, retries| {
                    let within = Duration::from_secs(self.description.ready_s);
                    let step =
                        SetupCommand { node: host.node, command: Some(command), wait_for: Vec::new(), retries, within };
                    StartAction::Run { purpose, log, step: step.into() }
                };
                if let Some(job) = &service.job {
                    let (purpose, command) = (
                        format!("running the service {} once", service.name),
                        self.job_command(cluster, host, service, job)?,
                    );
                    started.extend(&after);
                    tasks.push(StartTask { after, action: step(purpose, "jobs.log", command, job.restart.is_some()) });
                    break;
                }
                started.push(tasks.len());
                tasks.push(StartTask { after: after.clone(), action: StartAction::Node(host.node) });
                if let Some(command) = self.health_check(cluster, host, service)? {
                    let action = step(
                        format!("waiting until the service {} is healthy", service.name),
                        "health.log",
                        command,
                        true,
                    );
                    tasks.push(StartTask { after: vec![tasks.len() - 1], action });
                }
            }
            done.insert(&service.name, (started, (first..tasks.len()).collect()));
        }
        Ok(tasks)
    }
}
