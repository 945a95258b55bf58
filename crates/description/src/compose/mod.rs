//! Compose files. When a description is loaded, their services become its roles, processes and settings.

mod clients;
mod command_line;
mod env_file;
mod environment;
mod fault_label;
mod lifecycle;
mod merge;
mod networks;
mod products;
mod restrictions;
mod service;
mod syntax;
mod tmpfs;
mod unsupported;
mod variables;
mod volumes;
mod yaml;

use std::collections::{BTreeMap, BTreeSet};
use std::env;
use std::mem::take;
use std::net::{IpAddr, Ipv4Addr};
use std::path::{Path, PathBuf};

use rashomon_command::with_limits;
use rashomon_nemesis::FaultKind;
use rashomon_sandbox::{Restrictions, TmpfsOptions};
use rashomon_system::FaultTarget;
use rashomon_template::fill;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::description::{
    Description, DescriptionError, ErrorResponse, File, MAX_NODES, Probe, Process, Role, Setting, a_minute,
};
pub use clients::ClientTarget;
use lifecycle::HealthOptions;
pub(crate) use lifecycle::health_command;
use merge::{Merger, override_files};
use products::words;
use service::{Definition, Project};
use unsupported::{Unsupported, has_word, ignored_key_notices};
use variables::Variables;
use volumes::{ProjectVolume, ServiceMount, inherit_volumes, project_volumes};
use yaml::{Document, Entry};

const PROJECT_NAME: &str = "COMPOSE_PROJECT_NAME";
/// A service without ports is expected to exit if a word of its name begins or ends with one of these.
const JOB_WORDS: [&str; 6] = ["init", "creat", "migrat", "setup", "seed", "bootstrap"];
/// In the name of a folder, these words say nothing about the system.
const GENERIC_WORDS: &str = "antithesis build ci compose conf config configs deploy deployment deployments dev \
    devcontainer docker example examples infra local scripts test testing tests";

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
    /// The faults that may hit its nodes, or `[]` for none [default: all that its labels and the description allow].
    #[schemars(with = "Option<Vec<String>>")]
    pub faults: Option<Vec<FaultKind>>,
    /// Whether it stands for somebody else's service. It keeps running and keeps its data, but calls to it fail.
    #[serde(default)]
    pub external: bool,
    /// The errors of that service, besides 429, 500, 502, 503 and 504.
    #[serde(default)]
    pub errors: Vec<ErrorResponse>,
    /// Further host names of its nodes, such as the one that the service has in production.
    #[serde(default)]
    pub hosts: Vec<String>,
    /// Its unsupported keys that it works without, such as `privileged`.
    #[serde(default)]
    pub ignore: Vec<String>,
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
    #[serde(default)]
    pub(crate) volumes: Vec<ProjectVolume>,
    /// An address in the network of the nodes, if the file chooses it.
    pub(crate) network: Option<Ipv4Addr>,
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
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
    /// Whether the user builds its image.
    pub(crate) is_built: bool,
    /// The fixed address of its only node.
    pub(crate) address: Option<Ipv4Addr>,
    /// Names that only resolve in its containers.
    pub(crate) extra_hosts: BTreeMap<String, IpAddr>,
    /// The same for names of other services: the service by its alias.
    pub(crate) links: BTreeMap<String, String>,
    /// More groups of its user, as names or numbers.
    pub(crate) groups: Vec<String>,
    /// Whether its standard input stays open.
    pub(crate) has_open_input: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) health: HealthOptions,
    /// Replaces the `StopSignal` of its image.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) stop_signal: Option<String>,
    /// How long it may take to exit after that signal.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) stop_grace_ms: Option<u64>,
    /// The variables of its image that it does not get.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) unset_variables: Vec<String>,
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) restrictions: Restrictions,
    /// By the paths in the `tmpfs` of its process. Those without options are left out.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) tmpfs_options: BTreeMap<String, TmpfsOptions>,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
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
    folder: PathBuf,
    network: Option<Ipv4Addr>,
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
        // Aliases, variables and `extends` can repeat each other, so a small file may grow exponentially.
        let trial = with_limits(|| drop(Self::read_unlimited(path, options, variables.clone())));
        let path_text = path.display().to_string();
        trial.map_err(|error| DescriptionError::Unreadable { path: path_text, problem: error.to_string() })?;
        Self::read_unlimited(path, options, variables)
    }

    fn read_unlimited(
        path: &Path,
        options: &BTreeMap<String, ServiceOptions>,
        mut variables: Variables,
    ) -> Result<Self, DescriptionError> {
        let unreadable = |problem: String| DescriptionError::Unreadable { path: path.display().to_string(), problem };
        let absolute = std::path::absolute(path).map_err(|error| unreadable(error.to_string()))?;
        let folder = absolute.parent().and_then(|folder| folder.canonicalize().ok()).unwrap_or_default();
        variables.values.entry("PWD".into()).or_insert(folder.display().to_string());
        if folder.join(".env").is_file() {
            variables.add_defaults(&folder.join(".env")).map_err(unreadable)?;
        }
        let overrides = override_files(&absolute, &variables.values);
        let paths = Vec::from_iter([absolute].into_iter().chain(overrides.clone()));
        let merged = Merger::new(&mut variables).project(&paths, &folder, 0).map_err(unreadable)?;
        let document = Document::new(merged, variables);
        let root = document.root();
        if !root.get("services").value.is_mapping() {
            return Err(unreadable("it has no `services`, so it is not a compose file".into()));
        }
        root.get("version");
        let name = project_name(&root, &folder);
        let project = Project { name, folder: &folder, root };
        let mut definitions = read_services(&project, options);
        mark_jobs(&mut definitions, options);
        let network = project.network_address(&definitions);

        let mut notices = document.notices.take();
        let settings = document.variables.borrow().settings();
        notices
            .extend(overrides.iter().map(|file| format!("{}: merged", file.file_name().unwrap_or_default().display())));
        let ignored_keys = project.root.unread();
        Ok(Self {
            project: project.name,
            folder,
            network,
            definitions,
            ignored_keys,
            settings,
            notices,
            errors: document.errors.take(),
        })
    }

    /// The name of the project, or of the nearest folder whose name is not generic.
    #[must_use]
    pub fn system_name(&self) -> &str {
        let folders = self.folder.iter().rev().filter_map(|name| name.to_str());
        let is_specific = |name: &&str| words(name).iter().any(|word| !has_word(GENERIC_WORDS, word));
        [self.project.as_str()].into_iter().chain(folders).find(is_specific).unwrap_or(&self.project)
    }

    /// The value of an environment variable of a service, unless it is empty.
    #[must_use]
    pub fn variable(&self, service: &str, name: &str) -> Option<String> {
        let settings: BTreeMap<_, _> = self.settings.iter().map(|(name, setting)| (name, &setting.default)).collect();
        let template =
            self.definitions.iter().find(|own| own.service.name == service)?.process.environment.get(name)?;
        fill(template, &minijinja::context! { settings }).ok().filter(|value| !value.is_empty())
    }

    /// Removes the consoles and monitoring tools that have unsupported keys, and returns their names.
    pub fn remove_unsupported_tools(&mut self) -> Vec<String> {
        let removed = self.definitions.extract_if(.., |own| own.is_tool() && !own.unsupported.is_empty());
        removed.map(|own| own.service.name).collect()
    }

    /// Like [`Description::compose_summary`], before the clients are chosen. For messages, `path` is that of the description.
    ///
    /// # Errors
    /// The services can't be run.
    pub fn into_summary(self, path: &str, compose: &str) -> Result<Vec<String>, DescriptionError> {
        let mut description = Description::parse_unchecked("name = 'preview'\nprotocol = 'http'\nport = 0", path)?;
        description.compose = Some(compose.into());
        description.add_services(self).map_err(|problem| DescriptionError::Malformed { path: path.into(), problem })?;
        Ok(description.compose_summary())
    }

    /// The services that are nodes.
    fn servers(&self) -> Vec<&Definition> {
        self.definitions.iter().filter(|own| !own.service.is_job).collect()
    }

    /// An unsupported key is an error, unless the description ignores it.
    fn report_unsupported(&mut self, options: &BTreeMap<String, ServiceOptions>) {
        for Definition { service: Service { name, .. }, unsupported, .. } in &self.definitions {
            // TOML allows only one `ignore` for each service.
            let keys = Vec::from_iter(BTreeSet::from_iter(unsupported.iter().map(|own| &own.key)));
            for Unsupported { key, reason } in unsupported {
                let problem = format!("services.{name}.{key} is not supported: {reason}");
                if options.get(name).is_some_and(|options| options.ignore.contains(key)) {
                    self.notices.push(problem);
                } else {
                    let line = format!("services.{name:?}.ignore = {keys:?}");
                    self.errors.push(format!("{problem}. If the service works anyway, add to the description: {line}"));
                }
            }
        }
    }
}

/// Also makes it the value of its variable.
fn project_name(root: &Entry<'_>, folder: &Path) -> String {
    let in_file = root.get("name").string();
    let values = &mut root.document.variables.borrow_mut().values;
    let chosen = [values.get(PROJECT_NAME).cloned(), in_file].into_iter().flatten().find(|name| !name.is_empty());
    let mut name = chosen.unwrap_or_else(|| folder.file_name().unwrap_or_default().to_string_lossy().into());
    name.retain(|c| c.is_ascii_alphanumeric() || "-_".contains(c));
    let name = name.trim_start_matches(['-', '_']).to_lowercase();
    values.insert(PROJECT_NAME.into(), name.clone());
    name
}

fn mark_jobs(definitions: &mut [Definition], options: &BTreeMap<String, ServiceOptions>) {
    let is_job_word = |word: &str| JOB_WORDS.iter().any(|part| word.starts_with(part) || word.ends_with(part));
    let is_job = |own: &Definition| {
        let Service { name, .. } = &own.service;
        let is_awaited =
            definitions.iter().any(|other| other.service.depends_on.get(name) == Some(&Condition::Completed));
        // Other members connect to the seed of a cluster. A single word, such as `init`, may also be part of a command.
        let is_host = name.contains(['-', '_']) && definitions.iter().any(|other| other.mentions(own));
        let has_job_name = own.ports.is_empty() && !is_host && name.split(['-', '_']).any(is_job_word);
        options.get(name).and_then(|options| options.once).unwrap_or(own.service.is_job || is_awaited || has_job_name)
    };
    let jobs = Vec::from_iter(definitions.iter().map(is_job));
    for (own, is_job) in definitions.iter_mut().zip(jobs) {
        own.service.is_job = is_job;
    }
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
    let is_active_profile = |own: &String| profiles.split(',').any(|active| ["*", own].contains(&active.trim()));
    let is_inactive = |name: &String| {
        let own = root.get("services").get(name).get("profiles").strings();
        let has_replicas = options.get(name).is_some_and(|options| options.replicas.is_some());
        !(has_replicas || own.is_empty() || own.iter().any(is_active_profile))
    };
    for (name, entry) in &services {
        let options = options.get(name).cloned().unwrap_or_default();
        if is_inactive(name) || options.replicas == Some(0) {
            entry.ignore(if is_inactive(name) { "its profile is not active" } else { "it has no replicas" });
            continue;
        }
        let definition = project.read_service(name, entry, &options);
        for missing in definition.service.depends_on.keys().filter(|name| !is_defined(name)) {
            entry.get("depends_on").error(format!("there is no service {missing}"));
        }
        for (other, dependency) in entry.get("depends_on").entries() {
            let is_required = !dependency.get("required").is_false();
            if is_required && is_inactive(&other) {
                dependency
                    .error(format!("the profile of {other} is not active: set its `replicas` in the description"));
            }
        }
        waiting.extend((definition.replicas > 0).then_some(definition));
    }
    let mut sorted = Vec::new();
    let is_free = |own: &Definition, all: &[Definition]| {
        all.iter().all(|other| !own.service.depends_on.contains_key(&other.service.name))
    };
    while let Some(index) = waiting.iter().position(|own| is_free(own, &waiting)) {
        let mut own = waiting.remove(index);
        inherit_volumes(&mut own, &mut sorted);
        sorted.push(own);
    }
    if let Some(first) = waiting.first() {
        root.get("services").get(&first.service.name).error("depends_on leads to a cycle");
    }
    sorted
}

fn is_node_name(name: &str) -> bool {
    name.strip_prefix('n').is_some_and(|number| number.parse::<u16>().is_ok())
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
            return if self.services.is_empty() {
                Ok(())
            } else {
                Err(malformed("[services] needs `compose`; without it, use [[role]]".into()))
            };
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

    fn add_services(&mut self, mut file: ComposeFile) -> Result<(), String> {
        let all_options = take(&mut self.services);
        file.report_unsupported(&all_options);
        if !file.errors.is_empty() {
            return Err(format!("in {}:\n  {}", self.compose.as_deref().unwrap_or_default(), file.errors.join("\n  ")));
        }
        let options = |own: &Definition| all_options.get(&own.service.name).cloned().unwrap_or_default();
        let servers = file.servers();
        if servers.is_empty() {
            return Err("no service keeps running: set `replicas`, or once = false, in [services.NAME]".into());
        }
        self.roles = servers.iter().map(|own| self.role_for(own, &servers, options(own))).collect();
        if self.port != 0 && !self.roles.iter().any(|role| role.clients) {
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
        let mut services = Vec::from_iter(file.definitions.iter().map(|own| own.service.clone()));
        // Steps and probes run in the first container of a node, so jobs come last.
        let mut in_order: Vec<_> = file.definitions.iter().zip(&mut services).collect();
        in_order.sort_by_key(|(_, service)| service.is_job);
        for (own, service) in in_order {
            let host = if service.is_job { host_of_job(own, &servers) } else { own };
            (service.role, service.process) = (role_name(&host.service.name), self.processes.len());
            self.files.extend(own.files.iter().map(|file| File { role: Some(service.role.clone()), ..file.clone() }));
            let mut process = Process { role: Some(service.role.clone()), ..own.process.clone() };
            process.volumes.extend(own.mounts.iter().map(ServiceMount::template));
            // The default, such as n1, may be the name of another service.
            if own.replicas == 1
                && servers.iter().flat_map(|server| &server.service.names).any(|name| is_node_name(name))
            {
                process.hostname.get_or_insert_with(|| service.name.clone());
            }
            self.processes.push(process);
        }
        let ComposeFile { project, folder, network, definitions, ignored_keys, mut notices, .. } = file;
        let volumes = project_volumes(&definitions, &folder);
        let shared =
            Vec::from_iter(volumes.iter().filter(|volume| volume.role.is_none()).map(|volume| volume.name(&folder)));
        notices.extend(
            (!shared.is_empty()).then(|| format!("shared volumes, which no fault hits: {}", shared.join(", "))),
        );
        notices.extend(ignored_key_notices(&ignored_keys));
        // A service that may need that long for its first start may also need it after a fault.
        if self.ready_s == a_minute() {
            let start_periods = services.iter().map(|service| service.health.start_period().as_secs());
            self.ready_s = start_periods.fold(self.ready_s, u64::max);
        }
        self.composed = Some(Composed { project, services, notices, volumes, network });
        self.fit_nodes_to_roles();
        Ok(())
    }

    fn role_for(&self, own: &Definition, servers: &[&Definition], options: ServiceOptions) -> Role {
        let client_port = own.client_port(self.port, servers);
        let clients = !options.external && options.clients.unwrap_or(client_port.is_some());
        let port = client_port.or(if clients { Some(self.port) } else { own.ports.first().copied() });
        let ServiceOptions { ready, leader, faults, external, errors, hosts, .. } = options;
        let faults = faults.or_else(|| own.faults.clone().filter(|_| !external));
        let name = role_name(&own.service.name);
        let nodes = Some(own.replicas);
        Role {
            name,
            nodes,
            port: options.port.or(port).or(Some(0)),
            ready,
            leader,
            clients,
            faults,
            external,
            errors,
            hosts,
            ..Role::default()
        }
    }

    /// Whether this process is that of a service that runs once.
    pub(crate) fn is_job(&self, process: &Process) -> bool {
        self.service_with(process).is_some_and(|service| service.is_job)
    }

    pub(crate) fn service_with(&self, process: &Process) -> Option<&Service> {
        let mut services = self.composed.iter().flat_map(|composed| &composed.services);
        services.find(|service| self.processes.get(service.process).is_some_and(|own| std::ptr::eq(own, process)))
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
        let exclusions = Vec::from_iter(self.roles.iter().filter_map(exclusion_notice));
        [services].into_iter().chain(exclusions.iter().chain(notices).map(|notice| format!("  {notice}"))).collect()
    }
}

fn exclusion_notice(role: &Role) -> Option<String> {
    if role.external {
        return Some(format!("{} is external, so only calls to it fail", role.name));
    }
    let excluded = FaultKind::ALL.into_iter().filter(|kind| !role.lists(*kind));
    let names = Vec::from_iter(excluded.map(FaultKind::name));
    (!names.is_empty()).then(|| format!("{} is excluded from these faults: {}", role.name, names.join(", ")))
}

/// The service on whose first node a job runs: best one that needs what the job writes to a volume.
fn host_of_job<'a>(job: &Definition, servers: &[&'a Definition]) -> &'a Definition {
    servers.iter().find(|server| job.writes_for(server)).unwrap_or(&servers[0])
}

#[cfg(test)]
mod tests;
