//! Changes of members and custom faults: by the API of one of our own systems, or by the commands of a description.

use std::time::SystemTime;

use rashomon_core::NodeId;
use rashomon_nemesis::{InjectError, NoEffect};
use rashomon_sandbox::{Cause, Node, Sandbox};

use super::Faults;
use crate::environment::administrator::Administrator;

impl Faults {
    pub(super) fn remove_member(&mut self, node: NodeId) -> Result<String, InjectError> {
        // Together with a damaged node, the removed one may be a majority.
        self.repair_damaged(true)?;
        if let Some(membership) = &self.membership {
            return Ok(membership.remove(node.index())?);
        }
        if let Some(failed) =
            self.sandbox.nodes().find(|other| *other != node && self.sandbox.node(*other).is_ok_and(Node::has_failed))
        {
            return Err(NoEffect(format!("{failed} is down because of another fault")).into());
        }
        self.require_working_disk(node).map_err(NoEffect)?;
        self.run_removal(node)
    }

    /// The commands may be in a `[[file]]` of the node, and a shell that can't read its script exits with 0.
    fn require_working_disk(&self, node: NodeId) -> Result<(), String> {
        if self.expected_exits.contains(&(node, Cause::FailingDisk)) {
            return Err(format!("the disk of {node} fails because of another fault"));
        }
        Ok(())
    }

    fn run_removal(&mut self, node: NodeId) -> Result<String, InjectError> {
        // Many servers exit when they learn that they are no member.
        self.set_expected_exit(node, Cause::Removed, true);
        self.administer(|admin, sandbox| admin.run(sandbox, &admin.steps(None, node)?.begin))?;
        self.removed.insert(node);
        Ok(format!("{node} was removed"))
    }

    pub(super) fn add_member(&mut self, node: NodeId) -> Result<String, InjectError> {
        if let Some(membership) = &self.membership {
            return Ok(membership.add(node.index())?);
        }
        if !self.expected_exits.contains(&(node, Cause::Removed)) {
            return Ok("nothing to undo".into());
        }
        self.require_working_disk(node)?;
        if !self.removed.contains(&node) {
            // A member that loses its data may break any promise.
            self.run_removal(node)?;
        }
        let erases = self.administer(|admin, _| admin.steps(None, node))?.erases;
        if erases {
            self.sandbox.node(node)?.kill()?;
            self.erase(node)?;
        }
        self.administer(|admin, sandbox| admin.run(sandbox, &admin.steps(None, node)?.end))?;
        self.removed.remove(&node);
        self.restore(node, "restarted as a new member")?;
        self.set_expected_exit(node, Cause::Removed, false);
        Ok(format!("{node} was added{}", if erases { " with an empty disk" } else { "" }))
    }

    pub(super) fn erase(&mut self, node: NodeId) -> Result<String, InjectError> {
        let description = self.administer(|admin, sandbox| admin.erase(sandbox, node))?;
        self.prepared_at.insert(node, SystemTime::now());
        self.damaged.remove(&node);
        self.unrepaired.remove(&node);
        self.sandbox.excuses().set(node, Cause::DamagedFile, false);
        Ok(description)
    }

    pub(super) fn begin_custom(&mut self, name: &str, node: NodeId) -> Result<String, InjectError> {
        if self.sandbox.node(node)?.has_failed() {
            return Err(NoEffect(format!("{node} had exited because of another fault")).into());
        }
        let steps = self.administer(|admin, _| admin.steps(Some(name), node))?;
        if self.runs_in_background(name) {
            return self.begin_maintenance(name, node, steps.begin);
        }
        self.set_expected_exit(node, Cause::Custom(name.into()), steps.may_exit);
        self.sandbox.excuses().set(node, Cause::Command(name.into()), true);
        self.custom.insert((node, name.into()));
        self.administer(|admin, sandbox| admin.run(sandbox, &steps.begin))?;
        Ok(format!("{name} began on {node}"))
    }

    pub(super) fn end_custom(&mut self, name: &str, node: NodeId) -> Result<String, InjectError> {
        if self.runs_in_background(name) {
            return self.end_maintenance(name, node);
        }
        if !self.custom.contains(&(node, name.into())) {
            return Ok("nothing to undo".into());
        }
        let steps = self.administer(|admin, _| admin.steps(Some(name), node))?;
        self.administer(|admin, sandbox| admin.run(sandbox, &steps.end))?;
        self.sandbox.excuses().set(node, Cause::Command(name.into()), false);
        self.custom.remove(&(node, name.into()));
        if steps.may_exit {
            self.restore(node, &format!("restarted at the end of the fault {name}"))?;
            self.set_expected_exit(node, Cause::Custom(name.into()), false);
        }
        Ok(format!("{name} ended on {node}"))
    }

    pub(super) fn administer<T>(
        &mut self,
        act: impl FnOnce(&mut Administrator, &Sandbox) -> anyhow::Result<T>,
    ) -> Result<T, InjectError> {
        let administrator = self.administrator.as_mut().ok_or("the system has no description")?;
        act(administrator, &self.sandbox).map_err(|error| format!("{error:#}").into())
    }
}
