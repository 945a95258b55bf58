//! Compose files. When a description is loaded, their services become its roles, processes and settings.

mod service;
mod variables;
mod yaml;

use std::collections::{BTreeMap, BTreeSet};
use std::env;
use std::mem::take;
use std::path::Path;

use rashomon_plan::FaultTarget;
use rashomon_template::fill;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Description, DescriptionError, File, MAX_NODES, Probe, Process, Role, Setting};
use crate::limited_file::read_limited;
pub(crate) use service::health_command;
use service::{Definition, Project, Source};
use variables::Variables;
use yaml::Document;

/// A service without ports is expected to exit if a word of its name begins with one of these.
const JOB_WORDS: [&str; 5] = ["init", "migrat", "setup", "seed", "bootstrap"];

/// What `[services.NAME]` changes about a service of the compose file.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ServiceOptions {
    /// Replaces its image; a path is relative to the TOML file.
    pub image: Option<String>,
    /// The number of its nodes; 0 leaves it out. It also starts a service whose profile is not active.
    pub replicas: Option<u16>,
    /// The port in the container [default: `port` if the service lists it, otherwise its first one].
    pub port: Option<u16>,
    /// Whether clients are assigned to its nodes [default: if it lists `port`].
    pub clients: Option<bool>,
    /// Whether it runs once and exits, like a migration.
    pub once: Option<bool>,
    /// `false` disables its health check.
    pub healthcheck: Option<bool>,
    /// Replaces the `ready` of the description.
    pub ready: Option<Probe>,
    /// Replaces the `leader` of the description.
    pub leader: Option<Probe>,
}

/// What a compose file says that roles and processes can't express.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Composed {
    pub(crate) project: String,
    /// Each one comes after those that it depends on.
    pub(crate) services: Vec<Service>,
    /// The keys that are ignored, and other differences to Docker Compose.
    pub(crate) notices: Vec<String>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Service {
    pub(crate) name: String,
    /// The role of its nodes. A job has no nodes: it runs on the first node of this role.
    pub(crate) role: String,
    /// The names that resolve to its nodes.
    pub(crate) names: Vec<String>,
    pub(crate) depends_on: BTreeMap<String, Condition>,
    /// The templates of a command in its container. `None` for the check of the image; empty for no check.
    pub(crate) health_check: Option<Vec<String>>,
    /// The index of its process in the description.
    pub(crate) process: usize,
    /// Whether it runs once and exits.
    pub(crate) is_job: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Condition {
    Started,
    Healthy,
    Completed,
}

/// A compose file that was read.
pub struct ComposeFile {
    project: String,
    definitions: Vec<Definition>,
    settings: BTreeMap<String, Setting>,
    ignored_keys: Vec<String>,
    notices: Vec<String>,
    errors: Vec<String>,
}

impl ComposeFile {
    /// Reads a file. Problems that a description can solve are only reported when a description refers to the file.
    ///
    /// # Errors
    /// The file can't be read, or has no services.
    pub fn read(path: &Path) -> Result<Self, DescriptionError> {
        Self::read_with(path, &BTreeMap::new(), Variables::default())
    }

    fn read_with(
        path: &Path,
        options: &BTreeMap<String, ServiceOptions>,
        variables: Variables,
    ) -> Result<Self, DescriptionError> {
        let unreadable = |problem: String| DescriptionError::Unreadable { path: path.display().to_string(), problem };
        let text = read_limited(path).map_err(|error| unreadable(error.to_string()))?;
        let absolute = std::path::absolute(path).map_err(|error| unreadable(error.to_string()))?;
        let folder = absolute.parent().and_then(|folder| folder.canonicalize().ok()).unwrap_or_default();
        let variables =
            read_variables(&folder, variables).map_err(|problem| unreadable(format!("in .env: {problem}")))?;
        let document = Document::parse(&text, variables).map_err(|error| unreadable(error.to_string()))?;
        let root = document.root();
        if !root.get("services").value.is_mapping() {
            return Err(unreadable("it has no `services`, so it is not a compose file".into()));
        }
        root.get("version");
        let name = root
            .get("name")
            .string()
            .or_else(|| document.variables.borrow().values.get("COMPOSE_PROJECT_NAME").cloned());
        let mut name = name.unwrap_or_else(|| folder.file_name().unwrap_or_default().to_string_lossy().to_lowercase());
        name.retain(|c| c.is_ascii_alphanumeric() || "-_".contains(c));
        let project = Project { name, folder: &folder, root };
        let definitions = read_services(&project, options);

        let mut notices = document.notices.take();
        let settings = document.variables.borrow().settings();
        let extra = path.with_extension(format!("override.{}", path.extension().unwrap_or_default().display()));
        notices.extend(extra.exists().then(|| format!("{}: ignored", extra.display())));
        let ignored_keys = project.root.unread();
        Ok(Self { project: project.name, definitions, ignored_keys, settings, notices, errors: document.errors.take() })
    }

    /// The `name` of the project, by default that of its folder.
    #[must_use]
    pub fn project(&self) -> &str {
        &self.project
    }

    /// The most likely port for clients: that of the service with the longest chain of dependencies, or else with the most
    /// nodes.
    #[must_use]
    pub fn likely_port(&self) -> Option<u16> {
        self.likely_server().map(|server| server.ports[0])
    }

    /// The value of an environment variable of the service that has the [likely port](Self::likely_port), unless it is empty.
    #[must_use]
    pub fn likely_variable(&self, name: &str) -> Option<String> {
        let settings: BTreeMap<_, _> = self.settings.iter().map(|(name, setting)| (name, &setting.default)).collect();
        let template = self.likely_server()?.process.environment.get(name)?;
        fill(template, &minijinja::context! { settings }).ok().filter(|value| !value.is_empty())
    }

    fn likely_server(&self) -> Option<&Definition> {
        let mut depths = BTreeMap::new();
        for Definition { service, .. } in &self.definitions {
            let below = service.depends_on.keys().filter_map(|name| depths.get(name)).max();
            depths.insert(&service.name, below.map_or(0, |depth| depth + 1));
        }
        let peers = |own: &Definition| self.definitions.iter().filter(|other| are_peers(own, other)).count();
        let with_ports = self.definitions.iter().rev().filter(|definition| !definition.ports.is_empty());
        with_ports.max_by_key(|own| (depths[&own.service.name], peers(own), own.replicas))
    }
}

fn read_variables(folder: &Path, mut variables: Variables) -> Result<Variables, String> {
    variables.values.entry("PWD".into()).or_insert(folder.display().to_string());
    if folder.join(".env").is_file() {
        let text = read_limited(&folder.join(".env")).map_err(|error| error.to_string())?;
        for (name, text) in variables.read_env_file(&text)? {
            let value = variables.fix(&text);
            variables.values.entry(name).or_insert(value);
        }
    }
    Ok(variables)
}

/// The services that are started, each after those that it depends on.
fn read_services(project: &Project<'_>, options: &BTreeMap<String, ServiceOptions>) -> Vec<Definition> {
    let Project { root, .. } = project;
    let profiles = root.document.variables.borrow().values.get("COMPOSE_PROFILES").cloned().unwrap_or_default();
    let services = root.get("services").entries();
    let mut waiting = Vec::new();
    let is_defined = |name: &String| services.iter().any(|(defined, _)| defined == name);
    for name in options.keys().filter(|name| !is_defined(name)) {
        root.get("services").error(format!("the description has [services.{name}], but there is no such service"));
    }
    let others = services.iter().map(|(_, entry)| entry.get("extends")).chain([root.get("include")]);
    for other in others.filter(|other| !other.value.is_null()) {
        other.error("this is not supported: use the output of `docker compose config --no-interpolate`");
    }
    for (name, entry) in &services {
        let options = options.get(name).cloned().unwrap_or_default();
        let own = entry.get("profiles").entries();
        let is_active = own.is_empty() || own.iter().any(|(own, _)| profiles.split(',').any(|active| active == own));
        if options.replicas.map_or(!is_active, |replicas| replicas == 0) {
            entry.ignore(if is_active { "it has no replicas" } else { "its profile is not active" });
            continue;
        }
        let definition = project.read_service(name, entry, &options);
        for missing in definition.service.depends_on.keys().filter(|name| !is_defined(name)) {
            entry.get("depends_on").error(format!("there is no service {missing}"));
        }
        waiting.extend((definition.replicas > 0).then_some(definition));
    }
    let mut sorted = Vec::new();
    let is_free = |own: &Definition, all: &[Definition]| {
        all.iter().all(|other| !own.service.depends_on.contains_key(&other.service.name))
    };
    while let Some(index) = waiting.iter().position(|own| is_free(own, &waiting)) {
        sorted.push(waiting.remove(index));
    }
    if let Some(first) = waiting.first() {
        root.get("services").get(&first.service.name).error("depends_on leads to a cycle");
    }
    sorted
}

/// Whether two services are members of one cluster, such as etcd1 and etcd2.
fn are_peers(one: &Definition, other: &Definition) -> bool {
    let stem = |definition: &Definition| definition.service.name.replace(|c: char| c.is_ascii_digit(), "");
    one.process.image == other.process.image && stem(one) == stem(other)
}

fn role_name(service: &str) -> String {
    let name = service.to_lowercase().replace(|c: char| !c.is_ascii_alphanumeric(), "_");
    let is_free = name.starts_with(|c: char| c.is_ascii_lowercase()) && !FaultTarget::NAMES.contains(&name.as_str());
    if is_free { name } else { format!("service_{name}") }
}

impl Description {
    /// Adds the services of the compose file, if there is one. `folder` is that of the TOML file, and `name` its path.
    pub(crate) fn add_compose_file(&mut self, folder: &Path, name: &str) -> Result<(), DescriptionError> {
        let malformed = |problem: String| DescriptionError::Malformed { path: name.into(), problem };
        let Some(path) = self.compose.clone() else {
            return if self.services.is_empty() { Ok(()) } else { Err(malformed("[services] needs `compose`".into())) };
        };
        if !self.processes.is_empty() || !self.roles.is_empty() {
            return Err(malformed(
                "the compose file defines processes and roles: change them in [services.NAME]".into(),
            ));
        }
        let mut variables = Variables::default();
        variables.passed.clone_from(&self.pass_environment);
        variables.values =
            self.settings.iter().map(|(name, setting)| (name.clone(), setting.default.clone())).collect();
        let mut file = ComposeFile::read_with(&folder.join(&path), &self.services, variables)?;
        if !file.errors.is_empty() {
            return Err(malformed(format!("in {path}:\n  {}", file.errors.join("\n  "))));
        }
        for (name, setting) in take(&mut file.settings) {
            if self.pass_environment.contains(&name) {
                file.notices.push(format!("${name}: your value is only used in `environment` and `env_file`"));
            } else if env::var(&name).is_ok_and(|value| value != setting.default) && name != "PWD" {
                let advice = "use --set, .env or [settings], or pass_environment for a secret";
                file.notices.push(format!("${name}: your environment is ignored; {advice}"));
            }
            // A setting of the description stays as it is, unless a run can't change the variable.
            if !setting.values.is_empty() || !self.settings.contains_key(&name) {
                self.settings.insert(name, setting);
            }
        }
        self.add_services(file).map_err(malformed)
    }

    fn add_services(&mut self, file: ComposeFile) -> Result<(), String> {
        let ComposeFile { project, definitions, ignored_keys, mut notices, .. } = file;
        let all_options = take(&mut self.services);
        let options = |own: &Definition| all_options.get(&own.service.name).cloned().unwrap_or_default();
        let is_job_word = |word: &str| JOB_WORDS.iter().any(|start| word.starts_with(start));
        let is_job = |own: &Definition| {
            let Service { name, .. } = &own.service;
            let is_awaited =
                definitions.iter().any(|other| other.service.depends_on.get(name) == Some(&Condition::Completed));
            options(own).once.unwrap_or(is_awaited || own.ports.is_empty() && name.split(['-', '_']).any(is_job_word))
        };
        let servers: Vec<&Definition> = definitions.iter().filter(|own| !is_job(own)).collect();
        self.roles = servers.iter().map(|own| self.role_for(own, &servers, options(own))).collect();
        if !self.roles.iter().any(|role| role.clients) {
            return Err(format!(
                "no service lists the port {}: change `port`, or add clients = true to [services.NAME]",
                self.port
            ));
        }
        let nodes: usize = servers.iter().map(|own| usize::from(own.replicas)).sum();
        if nodes > MAX_NODES.into() {
            return Err(format!(
                "the services need {nodes} nodes, but the limit is {MAX_NODES}: lower `replicas` in [services.NAME]; 0 leaves a service out"
            ));
        }
        let mut services: Vec<Service> =
            definitions.iter().map(|own| Service { is_job: is_job(own), ..own.service.clone() }).collect();
        // Steps and probes run in the first container of a node, so jobs come last.
        let mut in_order: Vec<_> = definitions.iter().zip(&mut services).collect();
        in_order.sort_by_key(|(_, service)| service.is_job);
        for (own, service) in in_order {
            let host = if service.is_job { host_of_job(own, &servers) } else { own };
            (service.role, service.process) = (role_name(&host.service.name), self.processes.len());
            self.files.extend(own.files.iter().map(|file| File { role: Some(service.role.clone()), ..file.clone() }));
            self.processes.push(Process { role: Some(service.role.clone()), ..own.process.clone() });
        }
        let is_on_several_nodes = |source: &&Source| {
            let users = definitions.iter().zip(&services).filter(|(own, _)| source.reaches(own));
            let roles: BTreeSet<&String> = users.map(|(_, service)| &service.role).collect();
            self.roles.iter().filter(|role| roles.contains(&role.name)).filter_map(|role| role.nodes).sum::<u16>() > 1
        };
        let split = definitions.iter().flat_map(|own| &own.sources).filter(is_on_several_nodes);
        let names: BTreeSet<_> = split.map(|source| &source.name).collect();
        notices.extend(names.iter().map(|name| format!("{name}: not shared; each node has its own")));
        notices.extend((!ignored_keys.is_empty()).then(|| format!("ignored keys: {}", ignored_keys.join(", "))));
        self.composed = Some(Composed { project, services, notices });
        self.fit_nodes_to_roles();
        Ok(())
    }

    fn role_for(&self, own: &Definition, servers: &[&Definition], options: ServiceOptions) -> Role {
        let has_port = servers.iter().any(|other| are_peers(own, other) && other.ports.contains(&self.port));
        let is_only_kind =
            own.ports.is_empty() && servers.iter().all(|other| are_peers(own, other) && other.ports.is_empty());
        let clients = options.clients.unwrap_or(has_port || is_only_kind);
        let port = if has_port || clients { Some(self.port) } else { own.ports.first().copied() };
        let ServiceOptions { ready, leader, .. } = options;
        let name = role_name(&own.service.name);
        let nodes = Some(own.replicas);
        Role { name, nodes, port: options.port.or(port).or(Some(0)), ready, leader, clients, ..Role::default() }
    }

    /// Whether this process is that of a service that runs once.
    pub(crate) fn is_job(&self, process: &Process) -> bool {
        let mut jobs = self.composed.iter().flat_map(|composed| &composed.services).filter(|service| service.is_job);
        jobs.any(|job| self.processes.get(job.process).is_some_and(|own| std::ptr::eq(own, process)))
    }

    /// What became of the compose file, as one line each: the nodes of each service, and every key that is ignored.
    #[must_use]
    pub fn compose_summary(&self) -> Vec<String> {
        let Some(Composed { services, notices, .. }) = &self.composed else { return Vec::new() };
        let count = usize::from(self.nodes);
        let line = |Service { name, role, is_job, .. }: &Service| {
            let indexes = (0..count).filter(|index| self.role_of(*index, count).is_some_and(|own| own.name == *role));
            let nodes: Vec<String> = indexes.map(|index| format!("n{}", index + 1)).collect();
            match self.roles.iter().find(|own| own.name == *role).filter(|own| own.clients).and_then(|own| own.port) {
                _ if *is_job => format!("{name} (once, on {})", nodes.first().map_or("", String::as_str)),
                Some(port) => format!("{name} ({}; clients use port {port})", nodes.join(", ")),
                None => format!("{name} ({})", nodes.join(", ")),
            }
        };
        let services = format!(
            "services of {}: {}",
            self.compose.as_deref().unwrap_or_default(),
            services.iter().map(line).collect::<Vec<_>>().join(", ")
        );
        [services].into_iter().chain(notices.iter().map(|notice| format!("  {notice}"))).collect()
    }
}

/// The service on whose first node a job runs: best one that needs what the job writes to a volume.
fn host_of_job<'a>(job: &Definition, servers: &[&'a Definition]) -> &'a Definition {
    let shares_volume = |server: &&&Definition| job.sources.iter().any(|source| source.reaches(server));
    servers.iter().find(shares_volume).unwrap_or(&servers[0])
}

#[cfg(test)]
mod tests;
