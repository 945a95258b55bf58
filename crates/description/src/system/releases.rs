//! The release that the fault `upgrade` rolls out: that of `--upgrade-to`, or else that of the table `[upgrade]`.

use std::borrow::Cow;
use std::collections::BTreeSet;

use rashomon_core::NodeId;
use rashomon_nemesis::FaultKind;
use rashomon_system::{Cluster, Deploy, Host, Plan, SetupCommand, SystemError, SystemRef, split_version};

use super::DescribedSystem;
use crate::description::{Release, Role};

/// The name and the path of the program that `--upgrade-to` replaces.
fn replaced_binary(plan: &Plan) -> Option<(&str, &str)> {
    plan.faults.settings.upgrade_to.as_ref()?.split_once('=')
}

impl DescribedSystem {
    /// It lacks the [`replaced_binary`], which is a part of the plan.
    pub(super) fn release_of(&self, plan: &Plan) -> Option<Cow<'_, Release>> {
        let Some(target) = &plan.faults.settings.upgrade_to else {
            return self.description.upgrade.as_ref().map(Cow::Borrowed);
        };
        let version = replaced_binary(plan).is_none().then(|| target.clone());
        Some(Cow::Owned(Release { version, rollback: Some(false), ..Release::default() }))
    }

    pub(super) fn deploy_of(&self, plan: &Plan) -> Option<Deploy> {
        let description = &self.description;
        let release = self.release_of(plan)?;
        let changes = description.changes_of(&release, &plan.settings);
        let mut nodes = match replaced_binary(plan) {
            None => self.nodes_with(plan, |role| description.is_changed_by(&changes, role)),
            Some((name, _)) => self.nodes_with(plan, |role| is_own(role) && description.runs_program(name, role)),
        };
        if nodes.is_empty() && replaced_binary(plan).is_some() {
            // A script may run it on any node.
            nodes = self.nodes_with(plan, is_own);
        }
        let name = plan.faults.settings.upgrade_to.clone().unwrap_or_else(|| release.name());
        Some(Deploy { name, nodes, allows_rollback: release.rollback.unwrap_or(true) })
    }

    /// Only those that may get the fault.
    fn nodes_with(&self, plan: &Plan, is_selected: impl Fn(Option<&Role>) -> bool) -> BTreeSet<NodeId> {
        let is_deployed = |node: &NodeId| {
            let role = self.role_of(plan, *node);
            role.is_none_or(|role| role.lists(FaultKind::Upgrade)) && is_selected(role)
        };
        NodeId::all(self.servers(plan)).filter(is_deployed).collect()
    }

    pub(super) fn plan_of_next_release(&self, plan: &Plan) -> Result<Plan, SystemError> {
        let release = self.release_of(plan).ok_or("there is no next release")?;
        self.description.check_release(&release)?;
        let mut next = plan.clone();
        if let Some((name, path)) = replaced_binary(plan) {
            if !self.description.install.binaries.iter().any(|known| known == name) {
                return Err(format!("{name} is not in `install.binaries` of the description").into());
            }
            next.programs.insert(name.into(), path.into());
        } else {
            for (name, value) in &release.settings {
                next.settings.set(name, value);
            }
        }
        let description = self.description.in_release(&release);
        let mut argument = self.argument.clone();
        if let Some(version) = description.selected_version().filter(|_| release.version.is_some()) {
            argument = format!("{}@{version}", split_version(&argument).0);
            description.check_servers(self.protocols)?;
            next.programs.clear();
        }
        // It looks for its programs anew.
        let system = Self::new(description, self.protocols, self.guarded_store, argument, self.is_built_in);
        next.system = SystemRef::new(Self { built_in_folder: self.built_in_folder, ..system });
        Ok(next)
    }

    pub(super) fn migration_to_release(
        &self,
        cluster: &Cluster<'_>,
        host: &Host,
    ) -> Result<Option<SetupCommand>, SystemError> {
        let Some(release) = self.release_of(cluster.plan).filter(|release| !release.migrate.is_empty()) else {
            return Ok(None);
        };
        self.migration(cluster, host, &release.migrate)
    }
}

fn is_own(role: Option<&Role>) -> bool {
    role.is_none_or(|role| role.part.is_none())
}
