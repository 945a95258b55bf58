//! What an administrator does with the commands of a description: replace and upgrade nodes, and run custom faults.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use crate::clients::system_error;
use anyhow::{Context, Result};
use rashomon_core::NodeId;
use rashomon_sandbox::{PinnedPath, Sandbox};
use rashomon_system::{Administration, Cluster, FaultStep, FaultSteps, Host, Plan};
use tokio::runtime::Handle;

use super::data_archive::clear_folder;
use super::fault_request::run_request;
use super::setup::{node_command, prepare_node, run_step};

/// The file beside the log of a node with the output of the commands of faults.
pub(super) const FAULT_LOG: &str = "faults.log";

#[derive(Clone, Copy)]
enum Release {
    First,
    Next,
}

/// Its methods block, so they must not be called by a task.
pub(crate) struct Administrator {
    plan: Plan,
    /// The same plan for the next release.
    upgraded_plan: Option<Plan>,
    has_migrated: bool,
    upgraded: BTreeSet<NodeId>,
    hosts: Vec<Host>,
    folder: PathBuf,
    runtime: Handle,
}

impl Administrator {
    pub(super) fn new(plan: &Plan, hosts: &[Host], folder: PathBuf) -> Result<Self> {
        let has_deploy = plan.fault_kinds().iter().any(|kind| kind.changes_version());
        let upgraded_plan = if has_deploy { plan.upgraded().map_err(|error| system_error(&error))? } else { None };
        let plan = plan.clone();
        let upgraded = BTreeSet::new();
        let hosts = hosts.to_vec();
        Ok(Self { plan, upgraded_plan, has_migrated: false, upgraded, hosts, folder, runtime: Handle::current() })
    }

    /// Deletes the data of a node that is not running, and prepares it like a new one.
    pub(super) fn erase(&mut self, sandbox: &Sandbox, node: NodeId) -> Result<String> {
        let host = &mut self.hosts[node.index()];
        host.replacements += 1;
        clear_folder(&host.data).with_context(|| format!("deleting the data of {node}"))?;
        let command = self.runtime.block_on(prepare_node(&self.cluster(node), &self.hosts[node.index()], sandbox))?;
        sandbox.node(node)?.sync_all();
        sandbox.node(node)?.set_command(command)?;
        Ok(format!("the data of {node} was deleted"))
    }

    /// Makes the next start of a node use the next release.
    pub(super) fn upgrade(&mut self, sandbox: &Sandbox, node: NodeId) -> Result<String> {
        let plan = self.upgraded_plan.as_ref().context("the plan has no version to upgrade to")?;
        let version = plan.system_version().filter(|version| Some(version) != self.plan.system_version().as_ref());
        let name = version.or(self.plan.deploy().map(|deploy| deploy.name)).unwrap_or_default();
        if !self.has_migrated {
            self.migrate(sandbox).context("migrating to the next release")?;
            self.has_migrated = true;
        }
        self.install(sandbox, node, Release::Next)?;
        Ok(format!("{node} starts {name} from now on"))
    }

    /// While the migration runs, its node has the files of the next release.
    fn migrate(&mut self, sandbox: &Sandbox) -> Result<()> {
        let Some(plan) = &self.upgraded_plan else { return Ok(()) };
        let Some(node) = self.plan.deploy().and_then(|deploy| deploy.nodes.first().copied()) else { return Ok(()) };
        let cluster = Cluster { plan, hosts: &self.hosts, folder: &self.folder };
        let step = administration(plan)?.release_migration(&cluster, &self.hosts[node.index()]);
        let Some(step) = step.map_err(|error| system_error(&error))? else { return Ok(()) };
        self.install(sandbox, node, Release::Next)?;
        let result = self.run(sandbox, &[FaultStep::Command(step)]);
        self.install(sandbox, node, Release::First)?;
        result
    }

    /// Undoes that, except for the migration.
    pub(super) fn roll_back(&mut self, sandbox: &Sandbox, node: NodeId) -> Result<String> {
        self.install(sandbox, node, Release::First)?;
        Ok(format!("{node} starts the old release from now on"))
    }

    fn files(&self, node: NodeId) -> Result<BTreeMap<String, String>> {
        let cluster = self.cluster(node);
        administration(cluster.plan)?.files(&cluster, &self.hosts[node.index()]).map_err(|error| system_error(&error))
    }

    /// A file that is the same in both releases stays as it is: the server may have changed it.
    fn install(&mut self, sandbox: &Sandbox, node: NodeId, release: Release) -> Result<()> {
        let old_files = self.files(node)?;
        match release {
            Release::First => self.upgraded.remove(&node),
            Release::Next => self.upgraded.insert(node),
        };
        let host = &self.hosts[node.index()];
        for (path, content) in self.files(node)?.iter().filter(|(path, new)| old_files.get(*path) != Some(new)) {
            replace_durably(&host.data, path, content).with_context(|| format!("writing {path} of {node}"))?;
        }
        Ok(sandbox.node(node)?.set_command(node_command(&self.cluster(node), host)?)?)
    }

    /// Whether other faults go on while the commands of this custom fault run. In real time, a busy machine could end the fault
    /// before its command has done anything.
    pub(super) fn runs_in_background(&self, name: &str) -> bool {
        let is_safe =
            self.plan.system.abilities().administration.is_some_and(|administration| administration.is_safe(name));
        is_safe && self.plan.environment().controls_time()
    }

    pub(super) fn has_rounds(&self) -> bool {
        self.plan.has_rounds()
    }

    pub(super) fn forces_stops(&self) -> bool {
        self.plan.faults.settings.forces_stops
    }

    /// The steps of a custom fault, or without a name those that remove and add the node.
    pub(super) fn steps(&self, name: Option<&str>, node: NodeId) -> Result<FaultSteps> {
        let cluster = self.cluster(node);
        administration(cluster.plan)?
            .steps(&cluster, &self.hosts[node.index()], name)
            .map_err(|error| system_error(&error))
    }

    pub(super) fn run(&self, sandbox: &Sandbox, steps: &[FaultStep]) -> Result<()> {
        steps.iter().try_for_each(|step| match step {
            FaultStep::Command(step) => self.runtime.block_on(run_step(step, sandbox, FAULT_LOG)).map(drop),
            FaultStep::Request(step) => {
                let log = sandbox.log(step.node)?.with_file_name(FAULT_LOG);
                self.runtime.block_on(run_request(step, &log))
            }
        })
    }

    pub(super) fn runtime(&self) -> &Handle {
        &self.runtime
    }

    fn cluster(&self, node: NodeId) -> Cluster<'_> {
        let upgraded = self.upgraded_plan.as_ref().filter(|_| self.upgraded.contains(&node));
        Cluster { plan: upgraded.unwrap_or(&self.plan), hosts: &self.hosts, folder: &self.folder }
    }
}

fn administration(plan: &Plan) -> Result<&dyn Administration> {
    plan.system.abilities().administration.context("the system has no description")
}

/// A container may have left a link in the place of the file.
fn replace_durably(data: &Path, path: &str, content: &str) -> io::Result<()> {
    let path = PinnedPath::new(data, path.as_ref())?;
    // A new file of the release does not exist yet.
    let _ = fs::remove_file(path.path());
    let mut file = File::create_new(path.path())?;
    file.write_all(content.as_bytes())?;
    file.sync_all()
}
