//! The order in which an application starts: first what it uses, then its migration, and then its own nodes.

use rashomon_system::{Cluster, Host, SetupCommand, StartAction, StartTask, System, SystemError};

use super::DescribedSystem;

const MIGRATION_LOG: &str = "migrate.log";

impl DescribedSystem {
    /// Empty if all nodes may start at once.
    pub(super) fn application_tasks(&self, cluster: &Cluster<'_>) -> Result<Vec<StartTask>, SystemError> {
        let plan = cluster.plan;
        let description = &self.description;
        if description.migrate.is_empty() && description.roles.iter().all(|role| !role.external) {
            return Ok(Vec::new());
        }
        let is_used =
            |host: &&Host| self.role_of(plan, host.node).is_some_and(|role| role.external || role.part.is_some());
        let (used, own): (Vec<_>, Vec<_>) = cluster.hosts.iter().take(self.servers(plan).into()).partition(is_used);
        let mut tasks = Vec::new();
        for node in used.iter().map(|host| host.node) {
            tasks.push(StartTask { after: Vec::new(), action: StartAction::Node(node) });
            if self.port(plan, node) != 0 {
                tasks.push(StartTask { after: vec![tasks.len() - 1], action: StartAction::AwaitReady(node) });
            }
        }
        if let Some(host) = own.first().filter(|_| !description.migrate.is_empty())
            && let Some(step) = self.migration(cluster, host, &description.migrate)?
        {
            let purpose = "running `migrate`".into();
            let action = StartAction::Run { purpose, log: MIGRATION_LOG, step: step.into(), attempt_limit: None };
            tasks.push(StartTask { after: (0..tasks.len()).collect(), action });
        }
        let after = Vec::from_iter(0..tasks.len());
        tasks.extend(own.iter().map(|host| StartTask { after: after.clone(), action: StartAction::Node(host.node) }));
        Ok(tasks)
    }

    pub(super) fn migration(
        &self,
        cluster: &Cluster<'_>,
        host: &Host,
        command: &[String],
    ) -> Result<Option<SetupCommand>, SystemError> {
        let Some(step) = self.template(cluster, host)?.migration(command)? else { return Ok(None) };
        // The command may need the files or the container of the node.
        self.start_server(cluster, host)?;
        self.setup_command(self.installed(cluster.plan)?, step, host).map(Some)
    }
}
