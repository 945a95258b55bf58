//! One service of a compose file.

use std::collections::BTreeMap;
use std::env;
use std::path::{Component, Path, PathBuf};

use rashomon_nemesis::FaultKind;

use super::fault_label::allowed_faults;
use super::unsupported::Unsupported;
use super::variables::literal;
use super::volumes::ServiceMount;
use super::yaml::Entry;
use super::{Condition, Service, ServiceOptions};
use crate::description::{File, Process, Restart, is_host_path};
use crate::limited_file::read_limited;

/// What services have in common.
pub(super) struct Project<'a> {
    pub(super) name: String,
    /// The folder of the compose file.
    pub(super) folder: &'a Path,
    pub(super) root: Entry<'a>,
}

/// A service, as the file and the options define it.
#[derive(Default)]
pub(super) struct Definition {
    pub(super) service: Service,
    pub(super) process: Process,
    pub(super) replicas: u16,
    /// The TCP ports in the container: those of `ports`, then those of `expose`.
    pub(super) ports: Vec<u16>,
    pub(super) mounts: Vec<ServiceMount>,
    /// The services whose volumes it also mounts, and whether read-only.
    pub(super) volumes_from: Vec<(String, bool)>,
    pub(super) unsupported: Vec<Unsupported>,
    /// Its `image` with the default values of variables; empty if it only has `build`.
    pub(super) image_name: String,
    /// The configs whose content is in the compose file.
    pub(super) files: Vec<File>,
    /// The faults that its label allows; `None` without that label.
    pub(super) faults: Option<Vec<FaultKind>>,
}

impl Definition {
    /// The templates of its entry point, command and environment.
    pub(super) fn configuration(&self) -> impl Iterator<Item = &String> {
        let Process { entrypoint, command, environment, .. } = &self.process;
        entrypoint.iter().flatten().chain(command).chain(environment.values())
    }

    /// The host names, numbers and options in its configuration.
    pub(super) fn tokens(&self) -> impl Iterator<Item = &str> {
        self.configuration().flat_map(|text| text.split(|c: char| !c.is_ascii_alphanumeric() && !"-_.".contains(c)))
    }

    /// Whether its configuration has a host name of the other service.
    pub(super) fn mentions(&self, other: &Self) -> bool {
        self.service.name != other.service.name
            && self.tokens().any(|token| other.service.names.iter().any(|name| name == token))
    }
}

impl Project<'_> {
    pub(super) fn read_service(&self, name: &str, entry: &Entry<'_>, options: &ServiceOptions) -> Definition {
        let host_name = entry.get("hostname").string().filter(|name| !name.is_empty());
        let process = Process {
            image: Some(self.image(name, entry, options)),
            command: entry.get("command").command().unwrap_or_default(),
            entrypoint: entry
                .get("entrypoint")
                .command()
                .map(|words| words.into_iter().skip_while(String::is_empty).collect()),
            user: entry.get("user").template(),
            workdir: entry.get("working_dir").template(),
            hostname: host_name.as_deref().map(literal),
            environment: self.environment(entry),
            restart: restart(entry),
            ..Process::default()
        };
        let counts = [entry.get("deploy").get("replicas"), entry.get("scale")];
        let count = |entry: &Entry<'_>| entry.string()?.parse().map_err(|_| entry.error("expected a number")).ok();
        let replicas = options.replicas.or(counts.iter().find_map(count)).unwrap_or(1);
        let ports = [entry.get("ports").items(), entry.get("expose").items()].concat();
        let names =
            [Some(name.into()), entry.get("container_name").string().filter(|name| !name.is_empty())].into_iter();
        let service = Service {
            name: name.into(),
            names: host_name.into_iter().chain(names.flatten()).collect(),
            depends_on: entry
                .get("depends_on")
                .entries()
                .into_iter()
                .map(|(name, on)| (name, condition(&on)))
                .collect(),
            health_check: health_check(&entry.get("healthcheck"), options),
            is_job: entry.get("deploy").get("mode").string().is_some_and(|mode| mode.ends_with("-job")),
            groups: entry.get("group_add").strings(),
            has_open_input: [entry.get("stdin_open"), entry.get("tty")].iter().any(Entry::is_true),
            is_built: !entry.get("build").value.is_null() || process.image.as_deref().is_some_and(is_host_path),
            ..Service::default()
        };
        let ports = ports.iter().filter_map(port).collect();
        let image_name =
            entry.get("image").text().map(|text| entry.document.variables.borrow().preview(&text)).unwrap_or_default();
        let mut definition = Definition { service, process, replicas, ports, image_name, ..Definition::default() };
        definition.service.names.iter().for_each(|name| check_name(name, entry));
        definition.faults = allowed_faults(entry);
        self.add_networks(entry, &mut definition);
        self.add_volumes(entry, &mut definition);
        self.add_configs(entry, &mut definition);
        definition.unsupported.extend(Unsupported::find(entry));
        definition
    }

    fn image(&self, name: &str, entry: &Entry<'_>, options: &ServiceOptions) -> String {
        let image = entry.get("image");
        let build = entry.get("build");
        let template = match (&options.image, image.template()) {
            (Some(other), _) => other.clone(),
            (None, Some(template)) if is_host_path(&template) => {
                literal(&self.path(&image.string().unwrap_or_default()).display().to_string())
            }
            (None, Some(template)) => template,
            (None, None) => {
                if image.value.is_null() && build.value.is_null() {
                    entry.error("there is no image");
                }
                literal(&format!("{}-{name}", self.name))
            }
        };
        if !build.value.is_null() {
            build.ignore(format!("the image {template} must exist; `docker compose build` creates it"));
        }
        template
    }

    /// As in Docker Compose, `..` also leaves a folder that does not exist.
    pub(super) fn path(&self, path: &str) -> PathBuf {
        let in_home = Path::new(path).strip_prefix("~").ok().and_then(|rest| Some(env::home_dir()?.join(rest)));
        let mut cleaned = PathBuf::new();
        for part in in_home.unwrap_or_else(|| self.folder.join(path)).components() {
            if part == Component::ParentDir {
                cleaned.pop();
            } else {
                cleaned.push(part);
            }
        }
        cleaned
    }

    fn environment(&self, entry: &Entry<'_>) -> BTreeMap<String, String> {
        let variables = &entry.document.variables;
        let mut texts = BTreeMap::new();
        for file in entry.get("env_file").items() {
            let path = self.path(&file.short_or("path").string().unwrap_or_default());
            if file.long("required").string().as_deref() == Some("false") && !path.exists() {
                continue;
            }
            let content = read_limited(&path).map_err(|error| error.to_string());
            match content.and_then(|content| variables.borrow_mut().read_env_file(&content)) {
                Ok(assigned) => texts.extend(assigned),
                Err(problem) => file.error(format!("can't read {}: {problem}", path.display())),
            }
        }
        let environment = entry.get("environment");
        let assignments: Vec<_> = if environment.value.is_mapping() {
            environment.entries().into_iter().map(|(name, value)| (name, value.text())).collect()
        } else {
            let items = environment.items().into_iter().filter_map(|item| Some(item.text()?.split_assignment()));
            items.map(|(name, value)| (variables.borrow_mut().fix(&name), value)).collect()
        };
        let mut variables = variables.borrow_mut();
        for (name, value) in assignments {
            texts.extend(value.or_else(|| variables.inherit(&name)).map(|value| (name, value)));
        }
        texts.into_iter().map(|(name, text)| (name, variables.environment_template(&text))).collect()
    }

    fn add_configs(&self, entry: &Entry<'_>, definition: &mut Definition) {
        for (kind, folder) in [("configs", "/"), ("secrets", "/run/secrets")] {
            for config in entry.get(kind).items() {
                let name = config.short_or("source").string().unwrap_or_default();
                check_name(&name, &config);
                let target = Path::new(folder).join(config.long("target").string().as_ref().unwrap_or(&name));
                let defined = self.root.get(kind).get(&name);
                let source = if let Some(file) = defined.get("file").string() {
                    self.path(&file).display().to_string()
                } else if let Some(content) = defined.get("content").template() {
                    definition.files.push(File { path: format!("{kind}%{name}"), content, on: None, role: None });
                    format!("{kind}%{name}")
                } else {
                    config.error(format!("{kind}.{name} needs `file` or `content`"));
                    continue;
                };
                definition.process.volumes.push(literal(&format!("{source}:{}:ro", target.display())));
            }
        }
    }
}

/// Names become host names and file names.
pub(super) fn check_name(name: &str, entry: &Entry<'_>) {
    if name.trim_matches('.').is_empty() || name.contains(|c: char| !c.is_ascii_alphanumeric() && !"._-".contains(c)) {
        entry.error(format!("the name {name:?} is invalid: use letters, digits, `.`, `_` and `-`"));
    }
}

/// The TCP port in the container: 80 of `127.0.0.1:8000-8002:80/tcp`.
fn port(entry: &Entry<'_>) -> Option<u16> {
    let text = entry.short_or("target").string().unwrap_or_default();
    let protocol = entry.long("protocol").string();
    let (ports, protocol) = text.split_once('/').unwrap_or((&text, protocol.as_deref().unwrap_or("tcp")));
    let port = ports.rsplit(':').next()?.split('-').next()?.parse();
    port.map_err(|_| entry.error(format!("{text:?} is not a port")))
        .ok()
        .filter(|_| protocol.eq_ignore_ascii_case("tcp"))
}

fn condition(dependency: &Entry<'_>) -> Condition {
    let condition = dependency.get("condition");
    match condition.string().as_deref() {
        Some("service_healthy") => Condition::Healthy,
        Some("service_completed_successfully") => Condition::Completed,
        None | Some("service_started") => Condition::Started,
        Some(_) => {
            condition.error("use service_started, service_healthy or service_completed_successfully");
            Condition::Started
        }
    }
}

/// `None` for the check of the image; empty for no check.
fn health_check(check: &Entry<'_>, options: &ServiceOptions) -> Option<Vec<String>> {
    let test = check.get("test");
    let shell = test.value.is_string().then(|| "CMD-SHELL".into());
    let words: Vec<String> = shell.into_iter().chain(test.items().iter().filter_map(Entry::template)).collect();
    if check.get("disable").is_true() || options.healthcheck == Some(false) {
        return Some(Vec::new());
    }
    let command = health_command(&words);
    if words.first()? != "NONE" && command.is_empty() {
        test.error(r#"write ["CMD", PROGRAM, ...], ["CMD-SHELL", SCRIPT] or ["NONE"]"#);
    }
    Some(command)
}

/// The command of a health check in Docker's form, such as `["CMD", "true"]`; empty for `["NONE"]`.
pub(crate) fn health_command(test: &[String]) -> Vec<String> {
    match test {
        [kind, script @ ..] if kind == "CMD-SHELL" => vec!["/bin/sh".into(), "-c".into(), script.join(" ")],
        [kind, command @ ..] if kind == "CMD" => command.into(),
        _ => Vec::new(),
    }
}

/// No fault on another service explains a crash by a signal. A service that exits with 0 may be a job.
fn restart(entry: &Entry<'_>) -> Option<Restart> {
    let deployed = entry.get("deploy").get("restart_policy");
    let condition = deployed.value.is_mapping().then(|| deployed.get("condition").string().unwrap_or_default());
    let policy = condition.or(entry.get("restart").string());
    let policy = policy.filter(|policy| !["no", "none", "false"].contains(&policy.as_str()));
    policy.map(|_| Restart { status: (1..128).chain([255]).collect(), log: Vec::new(), within_s: None })
}
