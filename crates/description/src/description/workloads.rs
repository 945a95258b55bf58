//! The workloads of a description: built-in ones, and those that it defines.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, OnceLock};

use rashomon_custom::{CustomWorkload, Launcher};
use rashomon_workloads::WorkloadRef;

use super::Description;
use crate::process::{ClientTools, Program};
use crate::{Installer, Protocol};

impl Description {
    /// The supported workloads that are built in.
    pub(crate) fn built_in_workloads(&self) -> impl Iterator<Item = WorkloadRef> {
        self.workloads.iter().filter_map(|name| name.parse().ok())
    }

    /// Creates all supported workloads, the default first.
    pub(crate) fn create_workloads(&self) -> Vec<WorkloadRef> {
        let create = |name: &String| match self.custom_workloads.get(name) {
            Some(definition) => Some(CustomWorkload::leak(name, definition, self.launcher())),
            None => name.parse().ok(),
        };
        self.workloads.iter().filter_map(create).collect()
    }

    /// Whether a workload of this description defines an operation with this name.
    pub(crate) fn defines_operation(&self, name: &str) -> bool {
        self.custom_workloads.values().any(|workload| workload.operations.contains_key(name))
    }

    /// Adds the workloads that are defined, but not listed.
    pub(super) fn list_custom_workloads(&mut self) {
        let unlisted =
            Vec::from_iter(self.custom_workloads.keys().filter(|name| !self.workloads.contains(name)).cloned());
        self.workloads.extend(unlisted);
    }

    /// Starts models and generators like clients, but without a cluster.
    fn launcher(&self) -> Launcher {
        let (description, tools) = (self.clone(), OnceLock::new());
        Arc::new(move |argv| {
            let prepare = || {
                let installed =
                    Installer::new().and_then(|installer| installer.find(&description.install, &BTreeMap::new()));
                ClientTools::prepare(&description, installed.ok()).map_err(|error| error.to_string())
            };
            let tools = tools.get_or_init(prepare).as_ref().map_err(|error| io::Error::other(error.as_str()))?;
            let argv = tools.fill("the command", argv).map_err(io::Error::other)?;
            Ok(Program::without_cluster(&description, tools, &argv).command_without_timeout())
        })
    }

    pub(super) fn check_workloads(&self) -> Result<(), String> {
        if self.workloads.is_empty() {
            return Err(
                "workloads is empty: list at least one workload that it supports, or define one in [workload.NAME]"
                    .into(),
            );
        }
        for name in self.workloads.iter().filter(|name| !self.custom_workloads.contains_key(*name)) {
            name.parse::<WorkloadRef>().map_err(|error| format!("{error}; or define it in [workload.{name}]"))?;
        }
        for (name, definition) in &self.custom_workloads {
            let is_name = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
            let mut operations = definition.operations.keys();
            let lacks_request =
                |operation: &&String| self.http.as_ref().is_some_and(|http| http.named(operation).is_none());
            let checked = if !name.starts_with(|c: char| c.is_ascii_lowercase()) || !name.chars().all(is_name) {
                Err("its name must have lower-case letters, digits and dashes".into())
            } else if name.parse::<WorkloadRef>().is_ok() {
                Err("a built-in workload has this name: choose another one".into())
            } else if matches!(self.protocol, Protocol::Native(_)) {
                Err("only the protocols \"http\" and \"process\" can send operations of your own".into())
            } else if definition.model.is_empty() && self.invariants_of(name).next().is_none() {
                Err("nothing would be checked: add a model or an [[invariant]]".into())
            } else if let Some(operation) = operations.find(lacks_request) {
                Err(format!("[http] has no request for the operation {operation}"))
            } else {
                definition.check()
            };
            checked.map_err(|problem| format!("in [workload.{name}]: {problem}"))?;
        }
        Ok(())
    }
}
