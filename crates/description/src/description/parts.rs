//! The tables of a description: programs, files and processes.

use std::collections::BTreeMap;
use std::time::Duration;

use rashomon_command::RestartRule;
use rashomon_template::command_line;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The version of the system under test.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(
    untagged,
    expecting = "expected a version in quotes, such as \"15.4\", or a command, such as [\"./server\", \"--version\"]"
)]
pub enum SystemVersion {
    /// The version itself.
    Text(String),
    /// A command that prints it: program and arguments, each a template.
    Command(Vec<String>),
}

/// A file of a node.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct File {
    /// The path in the data folder of the node.
    pub path: String,
    /// The text of the file: a template that is filled in for each node.
    pub content: String,
    /// A template that is `true` on the nodes that have the file; all have it if left out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub on: Option<String>,
    /// The role of the nodes that it is limited to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
}

/// A process of a node.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Process {
    /// Program and arguments, each a template. Those that become empty are left out. With an image, it replaces the image's `Cmd`.
    #[serde(default, deserialize_with = "command_line")]
    pub command: Vec<String>,
    /// A template of the container image: a name such as `postgres:16`, or the path of an archive or an OCI folder.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,
    /// Templates that replace the image's `Entrypoint`. Then its `Cmd` is not used either.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub entrypoint: Option<Vec<String>>,
    /// A template that replaces the image's `User`: `name`, `uid` or `uid:gid`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// A template that replaces the image's `WorkingDir`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub workdir: Option<String>,
    /// A template of the container's host name [default: the name of the node].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hostname: Option<String>,
    /// Templates of what is mounted in the container: `SOURCE:/path[:ro]` or `/path`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub volumes: Vec<String>,
    /// Templates of folders in the container that are in memory, and empty at each start.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tmpfs: Vec<String>,
    /// Environment variables; the values are templates.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub environment: BTreeMap<String, String>,
    /// A template that is `true` on the nodes that run the process; all run it if left out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub on: Option<String>,
    /// The role of the nodes that it is limited to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
    /// The exits after which the process is started again. Without a cause, such as a fault, they are still crashes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restart: Option<Restart>,
}

/// Which exits of a process are by design.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Restart {
    /// The exit codes. As in a shell, a signal counts as 128 plus its number.
    pub status: Vec<i32>,
    /// If not empty, the node must have logged one of these texts since the start of the process.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub log: Vec<String>,
    /// For how many seconds after the cluster has recovered from a fault the process may still exit [default: 5].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub within_s: Option<u64>,
}

impl Restart {
    pub(crate) fn rule(&self) -> RestartRule {
        let grace = self.within_s.map_or(RestartRule::DEFAULT_GRACE, Duration::from_secs);
        RestartRule { codes: self.status.clone(), log_texts: self.log.clone(), grace }
    }
}

/// A command that runs once: `[[init]]` before the first start of a node, `[[setup]]` when all nodes are up.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Step {
    /// Program and arguments, each a template. Those that become empty are left out. Optional with `wait_for`.
    #[serde(default, deserialize_with = "command_line")]
    pub command: Vec<String>,
    /// Environment variables; the values are templates.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub environment: BTreeMap<String, String>,
    /// A template that is `true` on the nodes where the command runs. If left out, `[[init]]` runs on all nodes, and
    /// `[[setup]]` on the first one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub on: Option<String>,
    /// The role of the nodes that it is limited to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
    /// Templates of addresses (`host:port`) that must accept connections first. Spaces separate several in one template.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub wait_for: Vec<String>,
    /// Whether the command is repeated until it succeeds.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub retry: bool,
    /// The time limit in seconds.
    #[serde(default = "half_a_minute")]
    pub within_s: u64,
}

pub(super) fn half_a_minute() -> u64 {
    30
}

/// A URL or a command.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(untagged, expecting = "expected a URL, a command as a list of words, or { watch = [...] }")]
pub enum Probe {
    /// A template of a URL. A JSON pointer may follow after `#`, such as `http://{{ ip }}:{{ port }}/status#/leader`.
    Url(String),
    /// Program and arguments, each a template. The response is the first line that it prints.
    Command(Vec<String>),
    /// For programs that take long to start.
    Watch {
        /// A command that keeps running. Each line that it prints is a new response.
        watch: Vec<String>,
    },
}

impl Probe {
    /// All words that are templates.
    pub(crate) fn templates(&self) -> &[String] {
        match self {
            Self::Url(url) => std::slice::from_ref(url),
            Self::Command(argv) | Self::Watch { watch: argv } => argv,
        }
    }
}
