//! A system under test as plain data: how its nodes are installed, configured, started and set up, and how clients talk to them.
//!
//! Users write it as a TOML file; `docs/reference/fields.md` lists all fields. A plan contains the whole description, so that a run
//! can be repeated without the file.

mod built_in_roles;
mod container;
mod defaults;
mod effects;
mod external;
mod faults;
mod misplaced_fields;
mod parts;
pub(crate) mod promises;
mod protocol;
mod release;
mod requirements;
mod roles;
mod rules;
mod safe_values;
mod setting;
mod test_commands;
mod tls;
mod workloads;

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::mem::take;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use rashomon_clients::http::api::HttpApi;
use rashomon_command::{RunError, masked, remove_own_secrets, run_watched};
use rashomon_custom::WorkloadDefinition;
use rashomon_install::Install;
use rashomon_nemesis::FaultKind;
use rashomon_template::command_line;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{compose, logs};
pub(crate) use container::{Volume, VolumeSource, is_host_path};
pub use defaults::Defaults;
pub use external::ErrorResponse;
pub use faults::{CustomFault, Membership};
pub use parts::{File, Probe, Process, Restart, Step, SystemVersion};
pub use promises::Documented;
pub use protocol::Protocol;
pub use release::Release;
pub use roles::Role;
pub(crate) use rules::applies;
pub use rules::{GuardRule, InvariantRule};
pub use setting::{Setting, SettingType};
pub use test_commands::TestDefinition;
pub use tls::Tls;

/// The largest number of nodes in a sandbox.
pub(crate) const MAX_NODES: u16 = 64;
const DEFAULT_BUILD_SECONDS: u64 = 600;

/// A system under test.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Description {
    /// The name in the results folder: lower-case letters, digits, dashes and dots.
    pub name: String,
    /// One sentence for lists and reports.
    #[serde(default)]
    pub about: String,
    /// The version of the system, for reports; by default the output of the command in `install.version`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<SystemVersion>,
    /// How clients talk to it. Test commands need no protocol.
    #[serde(default)]
    pub protocol: Protocol,
    /// The names of the workloads that it supports; the first is the default. Those that it defines need not be listed.
    #[serde(default)]
    pub workloads: Vec<String>,
    /// Templates of the workloads that the system promises to pass with the settings of a run; all if left out. `--simulate` chooses
    /// among them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub safe_workloads: Option<Vec<String>>,
    /// Workloads with operations of the user, by name.
    #[serde(default, rename = "workload", skip_serializing_if = "BTreeMap::is_empty")]
    pub custom_workloads: BTreeMap<String, WorkloadDefinition>,
    /// Programs that test the system, such as `pytest`. Together they are the workload `test-commands`.
    #[serde(default, rename = "test", skip_serializing_if = "Vec::is_empty")]
    pub tests: Vec<TestDefinition>,
    /// What must always hold.
    #[serde(default, rename = "invariant", skip_serializing_if = "Vec::is_empty")]
    pub invariants: Vec<InvariantRule>,
    /// What must occur at least once in a valid run.
    #[serde(default, rename = "guard", skip_serializing_if = "Vec::is_empty")]
    pub guards: Vec<GuardRule>,
    /// The default number of nodes.
    #[serde(default = "three")]
    pub nodes: u16,
    /// The smallest number of nodes that works.
    #[serde(default = "one")]
    pub min_nodes: u16,
    /// The largest number of nodes that works [default: 9, or `nodes` if that is more].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_nodes: Option<u16>,
    /// Further numbers of nodes with which the system promises the same. `--simulate` chooses among them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub safe_nodes: Vec<u16>,
    /// Promises that a majority of the nodes accepts writes within `ready_s`, while the other nodes are down or cut off.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub majority_serves: bool,
    /// Harsher disks than ext4 and XFS that the system promises to survive. `--simulate` uses each in some runs.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub disk_model: Vec<DiskModel>,
    /// Whether all files of the very first start count as synced, and no crash interrupts that start. That is always so with
    /// `[[setup]]` steps, a Compose file, or `first_start` in a template.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub durable_first_start: bool,
    /// The faults that make sense for it; all if left out. Those that it defines by commands need not be listed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<Vec<String>>")]
    pub faults: Option<Vec<FaultKind>>,
    /// The port on which a node serves clients. Test commands need none.
    #[serde(default)]
    pub port: u16,
    /// Whether locks come with a fencing token: a number that grows with every grant.
    #[serde(default)]
    pub fencing_tokens: bool,
    /// Whether a lock is held for the lease time from the start of the last answered command. Otherwise a response only says that
    /// the session was alive at that moment.
    #[serde(default = "yes")]
    pub promises_leases: bool,
    /// Whether clients can read everything that one node stores, so that the copies of all nodes are compared at the end.
    #[serde(default)]
    pub copies: bool,
    /// URL (a template) at which the first node has to answer before the others start. All nodes start at once if it is left out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_node_url: Option<String>,
    /// When a node is ready: a URL that answers with success, or a command that exits with 0. By default, when its port accepts
    /// connections.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ready: Option<Probe>,
    /// Which node is the leader, for `--fault-target leader`: a URL or a command that returns the name or address of a node, or
    /// `true` if the node that was asked is the leader.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader: Option<Probe>,
    /// Time limit in seconds until all nodes are ready, after the start and after the faults. A cluster that does not
    /// recover in this time is `invalid`.
    #[serde(default = "a_minute")]
    pub ready_s: u64,
    /// A shell command that builds the programs before each run, in the folder of the TOML file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub build: Option<String>,
    /// Time limit in seconds for `build` [default: 600].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub build_s: Option<u64>,
    /// Environment variables of the user that servers, setup commands, probes and client programs get, in addition to those
    /// that the commands name as `$NAME`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pass_environment: Vec<String>,
    /// Folders or existing files, relative to the TOML file, in which the writes of servers, clients and test commands outlive the run.
    /// A missing folder is created. All their other writes outside of the run's folder are discarded.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub outputs: Vec<String>,
    /// The user that servers and their steps see themselves as [default: root, or the user of the image].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// A template of the level that the system promises with the settings of a run; the strongest one if it is empty.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub consistency: Option<String>,
    /// What the documentation of the system says about violations.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub documented: Vec<Documented>,
    /// The size of a run, if the command line does not choose it.
    #[serde(default, skip_serializing_if = "Defaults::is_empty")]
    pub defaults: Defaults,
    /// The path of a compose file, relative to the TOML file. Its services are the nodes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub compose: Option<String>,
    /// Changes to the services of the compose file, by name.
    // Empty after that file was read.
    #[serde(default, skip_serializing)]
    pub(crate) services: BTreeMap<String, compose::ServiceOptions>,
    /// The result of reading the compose file, besides roles and processes. Never part of a file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    pub(crate) composed: Option<compose::Composed>,
    /// The groups of nodes; none if all nodes are alike.
    #[serde(default, rename = "role", skip_serializing_if = "Vec::is_empty")]
    pub roles: Vec<Role>,
    /// A command that compiles the client into the folder `{{ build }}`. It only runs again if it or its files change.
    #[serde(default, skip_serializing_if = "Vec::is_empty", deserialize_with = "command_line")]
    pub client_build: Vec<String>,
    /// The program of one client, for `protocol = "process"`. Templates can use `root` and `build`.
    #[serde(default, skip_serializing_if = "Vec::is_empty", deserialize_with = "command_line")]
    pub client: Vec<String>,
    /// The request of each operation, for `protocol = "http"`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub http: Option<Box<HttpApi>>,
    /// Makes the built-in clients and the requests of faults use TLS. Probes use it for `https://` URLs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tls: Option<Tls>,
    /// A run fails if the log of a node contains one of these texts. `^` in front means at the beginning of a line.
    #[serde(default = "logs::default_patterns")]
    pub fail_on_log: Vec<String>,
    /// Whether the processes of a node are traced, to notice crashes. Commands that use ptrace themselves, such as `strace`,
    /// `gdb` and `LeakSanitizer`, need `false`. Clocks can't be changed then.
    #[serde(default = "yes")]
    pub trace: bool,
    /// The programs that have to be installed.
    #[serde(default, skip_serializing_if = "Install::is_empty")]
    pub install: Install,
    /// What can be changed with `--set NAME=VALUE`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub settings: BTreeMap<String, Setting>,
    /// Files that are written to the data folder of every node before its first start.
    #[serde(default, rename = "file", skip_serializing_if = "Vec::is_empty")]
    pub files: Vec<File>,
    /// The program and the arguments of a node. It is short for a single `[[process]]`.
    // Empty after the file was read.
    #[serde(default, skip_serializing_if = "Vec::is_empty", deserialize_with = "command_line")]
    command: Vec<String>,
    /// The container image of a node. Like `command`, it is short for the field of a single `[[process]]`.
    #[serde(default, skip_serializing)]
    image: Option<String>,
    /// Short for `entrypoint` of a single `[[process]]`.
    #[serde(default, skip_serializing)]
    entrypoint: Option<Vec<String>>,
    /// Short for `workdir` of a single `[[process]]`.
    #[serde(default, skip_serializing)]
    workdir: Option<String>,
    /// Short for `volumes` of a single `[[process]]`.
    #[serde(default, skip_serializing)]
    volumes: Vec<String>,
    /// Environment variables of all processes, `[[init]]` and `[[setup]]` steps; the values are templates. A `[[process]]` can replace them.
    #[serde(default, skip_serializing)]
    environment: BTreeMap<String, String>,
    /// The processes of a node.
    #[serde(default, rename = "process")]
    pub processes: Vec<Process>,
    /// Commands that run once, one after the other, when all nodes are up for the first time.
    #[serde(default, rename = "setup", skip_serializing_if = "Vec::is_empty")]
    pub setup: Vec<Step>,
    /// Commands that run on a node before its first start, one after the other.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub init: Vec<Step>,
    /// A command that runs once, with the variables of the application: when the roles with `system` or `external` are ready, and
    /// before the other nodes start.
    #[serde(default, skip_serializing_if = "Vec::is_empty", deserialize_with = "command_line")]
    pub migrate: Vec<String>,
    /// The next release, which the fault `upgrade` rolls out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upgrade: Option<Release>,
    /// Promises that nodes can start from the data folders of a cluster that was stopped right after its first start, also with another
    /// workload and other `safe` settings. `--simulate` then skips `[[init]]` and `[[setup]]` in most runs, and writes each `[[file]]` again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub cache_first_start: bool,
    /// How a member is removed and added.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub membership: Option<Membership>,
    /// Faults of the user.
    #[serde(default, rename = "fault", skip_serializing_if = "Vec::is_empty")]
    pub custom_faults: Vec<CustomFault>,
    /// The folder of the TOML file, which paths that begin with `./` are relative to. Never part of a file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    pub(crate) folder: Option<PathBuf>,
}

/// What a disk may do, although a common one with ext4 or XFS does not.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum DiskModel {
    /// A new, renamed or deleted name is only durable after a sync of its directory. Until then, such changes survive in any order.
    Posix,
    /// An overwritten sector can have a mix of old and new bytes.
    TornSectors,
    /// In a cluster of three or more nodes, bits flip in the files of one node, also in its last synced write. It may refuse to start.
    BitFlips,
}

impl Description {
    pub(crate) fn parse_unchecked(text: &str, path: &str) -> Result<Self, DescriptionError> {
        let malformed = |problem: String| DescriptionError::Malformed { path: path.into(), problem };
        let explain = |error: toml::de::Error| {
            let problem = misplaced_fields::hint(text).unwrap_or_else(|| error.to_string().trim().into());
            malformed(problem)
        };
        let mut description: Self = toml::from_str(text).map_err(explain)?;
        if description.folder.is_some() {
            return Err(malformed("folder can't be set: it is the folder of the file".into()));
        }
        if description.composed.is_some() {
            return Err(malformed("composed can't be set: use compose".into()));
        }
        if description.roles.iter().any(|role| role.part.is_some()) {
            return Err(malformed("part can't be set: use system".into()));
        }
        for step in description.init.iter_mut().chain(&mut description.setup) {
            step.environment = description.environment.clone().into_iter().chain(take(&mut step.environment)).collect();
        }
        if !description.processes.is_empty() {
            for (name, value) in take(&mut description.environment) {
                for process in &mut description.processes {
                    process.environment.entry(name.clone()).or_insert_with(|| value.clone());
                }
            }
        }
        let single = Process {
            command: take(&mut description.command),
            environment: take(&mut description.environment),
            user: description.user.take_if(|_| description.image.is_some()),
            image: description.image.take(),
            entrypoint: description.entrypoint.take(),
            workdir: description.workdir.take(),
            volumes: take(&mut description.volumes),
            ..Process::default()
        };
        if single != Process::default() {
            if !description.processes.is_empty() {
                let field =
                    if single.command.is_empty() { "a field of a process, such as image," } else { "a command" };
                return Err(malformed(format!("there is both {field} and a [[process]]: use one of them")));
            }
            description.processes.push(single);
        }
        description.list_custom_workloads();
        description.fit_nodes_to_roles();
        if description.about.is_empty() {
            description.about = format!("described in {path}");
        }
        Ok(description)
    }

    /// Builds the programs, if the description has a build command. It prints to standard error.
    ///
    /// # Errors
    /// The command fails.
    pub fn build(&self) -> Result<(), DescriptionError> {
        let Some(command) = &self.build else { return Ok(()) };
        let folder = self.folder.as_deref().unwrap_or(Path::new("."));
        let mut shell = Command::new("sh");
        remove_own_secrets(&mut shell, &[]).args(["-c", command]).current_dir(folder);
        let deadline = Duration::from_secs(self.build_seconds());
        // The build continues if standard error is closed.
        let mut print =
            |line: &str| drop(writeln!(io::stderr(), "{}", rashomon_command::without_ci_commands(&masked(line))));
        let problem = match run_watched(&mut shell, deadline, &mut print) {
            Ok(finished) if finished.status.success() => return Ok(()),
            Ok(finished) => finished.status.to_string(),
            Err(error @ RunError::Timeout(_)) => format!("{error}; if it needs longer, increase build_s"),
            Err(error) => error.to_string(),
        };
        let system = self.name.clone();
        let command = command.clone();
        let folder = folder.display().to_string();
        Err(DescriptionError::Build { system, command, folder, problem })
    }

    /// The time limit for `build` and for `client_build`.
    pub(crate) fn build_seconds(&self) -> u64 {
        self.build_s.unwrap_or(DEFAULT_BUILD_SECONDS)
    }

    /// The folder of the TOML file, if it was read from one.
    pub(crate) fn folder(&self) -> Option<&Path> {
        self.folder.as_deref()
    }

    /// The paths of `outputs`.
    pub(crate) fn output_paths(&self) -> Vec<PathBuf> {
        let folder = self.folder().unwrap_or(Path::new("."));
        self.outputs.iter().map(|output| folder.join(output)).collect()
    }

    /// The version that `NAME@VERSION` selected, or the default; `None` without `install.versions`.
    #[must_use]
    pub fn selected_version(&self) -> Option<&str> {
        self.install.selected_version()
    }

    /// The command that prints the version of the system.
    pub(crate) fn version_command(&self) -> Option<&Vec<String>> {
        match self.version.as_ref()? {
            SystemVersion::Command(command) => Some(command),
            SystemVersion::Text(_) => None,
        }
    }

    /// Like [`Self::resolve`], for the value of an environment variable. One such as `PYTHONPATH` is a list of paths.
    pub(crate) fn resolve_variable(&self, name: &str, value: &str) -> String {
        let paths = value.split(|c| c == ':' && name.ends_with("PATH"));
        Vec::from_iter(paths.map(|path| self.resolve(path.into()))).join(":")
    }

    /// A word of a command: a path relative to the TOML file becomes an absolute one.
    pub(crate) fn resolve(&self, word: String) -> String {
        match &self.folder {
            Some(folder) if word.starts_with("./") => folder.join(&word[2..]).to_string_lossy().into_owned(),
            Some(folder) if word.starts_with("../") => folder.join(&word).to_string_lossy().into_owned(),
            _ => word,
        }
    }
}

fn yes() -> bool {
    true
}

fn one() -> u16 {
    1
}

fn three() -> u16 {
    3
}

pub(crate) fn a_minute() -> u64 {
    60
}

/// A problem with a description.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum DescriptionError {
    /// There is no system of that name.
    #[error("there is no system {name:?}; choose one of {known}, or the path of a TOML file that describes one")]
    Unknown {
        /// The given name.
        name: String,
        /// The built-in systems.
        known: String,
    },
    /// A version was selected, but the description has none.
    #[error("{name} has no versions to choose from: leave out @{version}, or name a program with --binary")]
    NoVersions {
        /// The system.
        name: String,
        /// The given version.
        version: String,
    },
    /// The file can't be read.
    #[error("can't read {path}: {problem}")]
    Unreadable {
        /// The path of the TOML file.
        path: String,
        /// The error of the operating system.
        problem: String,
    },
    /// The file is not a valid description.
    #[error("{path} does not describe a system: {problem}")]
    Malformed {
        /// The path of the TOML file.
        path: String,
        /// What is wrong, and on which line.
        problem: String,
    },
    /// The programs could not be built.
    #[error("building {system} failed: `{command}` in {folder}: {problem}")]
    Build {
        /// The `name` of the description.
        system: String,
        /// The shell command in `build`.
        command: String,
        /// Where it ran.
        folder: String,
        /// How it ended.
        problem: String,
    },
}

#[cfg(test)]
mod tests;
