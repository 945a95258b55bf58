//! What a description must be for a run to be possible.

use std::collections::BTreeMap;
use std::path::{Component, Path};

use rashomon_clients::http::api::{HttpApi, Request};
use rashomon_clients::http::of_node;
use rashomon_command::OWN_SECRETS;
use rashomon_install::on_machine;
use rashomon_system::{Sizes, is_version};
use rashomon_template::{fill, within_limits};
use reqwest::Url;

use crate::client_tools::ClientTools;
use crate::description::{Description, MAX_NODES, Probe, SystemVersion};
use crate::requests::{example_nodes, fault_request, try_requests};
use crate::template::{NodeValues, Template};
use crate::{NativeProtocol, Protocol};

/// The longest time limit: a day.
pub(crate) const MAX_SECONDS: u64 = 86_400;

impl Description {
    /// Returns what is wrong, as a sentence.
    pub(crate) fn check(&self, protocols: &[NativeProtocol]) -> Result<(), String> {
        if let Protocol::Native(name) = &self.protocol {
            NativeProtocol::find(protocols, name)?;
        }
        if !self.name.starts_with(|c: char| c.is_ascii_lowercase()) || !self.name.chars().all(is_name) {
            return Err(format!("name is {:?}: use lower-case letters, digits, dashes and dots", self.name));
        }
        self.check_test_commands()?;
        self.check_workloads()?;
        self.check_roles()?;
        self.check_servers(protocols)?;
        self.check_next_release(protocols).map_err(|problem| format!("in [upgrade]: {problem}"))
    }

    fn check_next_release(&self, protocols: &[NativeProtocol]) -> Result<(), String> {
        self.check_upgrade()?;
        self.upgrade.as_ref().map_or(Ok(()), |release| self.in_release(release).check_servers(protocols))
    }

    /// The checks that also apply without workloads.
    pub(crate) fn check_servers(&self, protocols: &[NativeProtocol]) -> Result<(), String> {
        if !self.migrate.is_empty() && self.composed.is_some() {
            return Err("migrate does not work with `compose`: use a service that runs once".into());
        }
        self.check_parts(protocols)?;
        self.check_faults()?;
        self.check_containers()?;
        self.check_tls()?;
        self.defaults.apply(Sizes::default())?;
        let is_user = |user: &str| {
            user.starts_with(|c: char| c.is_ascii_lowercase()) && user.chars().all(|c| is_name(c) || c == '_')
        };
        if let Some(user) = self.user.as_deref().filter(|user| !is_user(user) || *user == "root") {
            return Err(format!("user is {user:?}: use a name such as \"postgres\", or leave it out for root"));
        }
        if self
            .processes
            .iter()
            .filter_map(|process| process.restart.as_ref())
            .any(|restart| restart.status.is_empty() || restart.log.contains(&String::new()))
        {
            return Err("restart needs at least one exit code in `status`, and no empty text in `log`".into());
        }
        if !(1..=MAX_NODES).contains(&self.nodes) || self.min_nodes == 0 || self.min_nodes > self.nodes {
            return Err(format!(
                "nodes is {} and min_nodes is {}: they must be 1 to {MAX_NODES}, and min_nodes not larger than nodes",
                self.nodes, self.min_nodes
            ));
        }
        let max_nodes = self.max_nodes.unwrap_or(MAX_NODES);
        if let Some(nodes) = self.safe_nodes.iter().find(|nodes| !(self.min_nodes..=max_nodes).contains(nodes)) {
            return Err(format!("safe_nodes has {nodes}: each entry must be {} to {max_nodes}", self.min_nodes));
        }
        if self.port == 0 && self.protocol != Protocol::None {
            return Err(
                "port is 0 or missing: at the top level, set it to the port on which a node serves clients".into()
            );
        }
        let fault_steps = self.fault_steps();
        let mut limits = self
            .init
            .iter()
            .chain(&self.setup)
            .chain(fault_steps.iter().map(|(_, step)| step))
            .map(|step| step.within_s)
            .chain([self.ready_s])
            .chain(self.build_s);
        // These may be 0.
        let mut grace_periods = self.processes.iter().filter_map(|process| process.restart.as_ref()?.within_s);
        if limits.any(|seconds| !(1..=MAX_SECONDS).contains(&seconds))
            || grace_periods.any(|seconds| seconds > MAX_SECONDS)
        {
            return Err(format!(
                "ready_s, within_s and build_s are time limits in seconds: they must be above 0 and at most {MAX_SECONDS}"
            ));
        }
        if self.membership.as_ref().is_some_and(|membership| membership.adds_voter && membership.add.is_empty()) {
            return Err("[membership] has adds_voter, but no add command: add one, or remove adds_voter".into());
        }
        if self.processes.is_empty() {
            return Err("there is no command: add one that starts a node, such as command = [\"./server\"]".into());
        }
        if let Some(odd) =
            self.install.versions.iter().chain(&self.install.selected).find(|version| !is_version(version))
        {
            return Err(format!("install has the version {odd:?}: write a version such as \"3.6.17\""));
        }
        self.install.check(self.has_images())?;
        if matches!(self.version, Some(SystemVersion::Text(_))) && self.selected_version().is_some() {
            return Err("results would name `version` for each of install.versions: remove `version`".into());
        }
        self.check_protocol()?;
        self.check_rules(protocols)?;
        let settings = self.default_settings().map_err(|error| format!("a default is wrong: {error}"))?;
        self.check_safe_values().map_err(|error| format!("a safe value is wrong: {error}"))?;
        self.promised_workloads(settings.as_map())?;
        if let Some(secret) = self.pass_environment.iter().find(|name| OWN_SECRETS.contains(&name.as_str())) {
            return Err(format!(
                "pass_environment has {secret}, which is only for Rashomon: copy the value to a variable with another name"
            ));
        }
        if self.outputs.iter().any(|output| output.is_empty() || output.contains("{{")) {
            return Err("outputs needs plain paths such as \"./coverage\", without templates".into());
        }
        for file in &self.files {
            if !Path::new(&file.path).components().all(|part| matches!(part, Component::Normal(_))) {
                return Err(format!("file {:?} is not in the data folder", file.path));
            }
        }
        if self.fail_on_log.iter().any(String::is_empty) {
            return Err("fail_on_log has an empty text, which every line contains".into());
        }
        within_limits(|| self.try_templates(settings.as_map()))
            .map_err(|error| format!("its templates can't be filled in: {error}"))?
    }

    /// Each protocol has the fields that it needs, and no others.
    fn check_protocol(&self) -> Result<(), String> {
        let Self { protocol, client, http, .. } = self;
        if (*protocol == Protocol::Process) == client.is_empty() {
            return Err(
                "protocol \"process\" needs the program of a client, such as client = [\"./client\"]; others have none"
                    .into(),
            );
        }
        if (*protocol == Protocol::Http) == http.is_none() {
            return Err(
                "protocol \"http\" needs a table [http] with a request for each operation; others have none".into()
            );
        }
        if !matches!(protocol, Protocol::Process | Protocol::Http) {
            return Ok(());
        }
        if let Some(workload) = self.built_in_workloads().find(|workload| workload.requirements().decisions) {
            return Err(format!("the workload {workload} is not possible with the protocols \"process\" and \"http\""));
        }
        http.as_ref().map_or(Ok(()), |http| self.check_requests(http))
    }

    /// Fills in all templates once, so that mistakes are reported before a run.
    fn try_templates(&self, settings: &BTreeMap<String, String>) -> Result<(), String> {
        let nodes = NodeValues::examples(self.nodes);
        for node in &nodes {
            let template = Template::new(self, settings, &nodes, node, Path::new("/"));
            let filled = template
                .files()
                .and(template.commands())
                .and(template.containers())
                .and(template.init())
                .and(template.setup())
                .and(self.migrations().try_for_each(|command| template.migration(command).map(drop)))
                .and(template.version());
            let filled = filled
                .and(self.custom_faults.iter().try_for_each(|fault| template.is_target_of(fault).map(drop)))
                .and(self.fault_steps().iter().try_for_each(|(name, step)| template.fault_step(name, step).map(drop)));
            let url = filled.and(template.first_node_url()).map_err(|error| error.to_string())?;
            url.map_or(Ok(()), |url| check_url("first_node_url", &url, self.scheme()))?;
        }
        for fault in &self.custom_faults {
            fault_request(self, fault, &example_nodes(self), 0, settings)?;
        }
        (0..nodes.len()).try_for_each(|index| self.check_probes(index, settings))?;
        self.built_in_workloads().try_for_each(|workload| self.check_promises(settings, workload))?;
        let tools = ClientTools::default();
        tools.fill("client_build", &self.client_build).and(tools.fill("client", &self.client))?;
        self.http.as_ref().map_or(Ok(()), |http| try_requests(self, http, settings))
    }
}

impl Description {
    /// Finds a command that names a file in `folder`, that of the TOML file, without `./`. Nodes run in folders of their
    /// own, so they would not find it.
    pub(crate) fn check_commands(&self, folder: &Path) -> Result<(), String> {
        if self.has_images() {
            // The names may be those of files in an image.
            return Ok(());
        }
        let of_nodes = self.commands_of_nodes();
        // These run in the folder, so only the program needs a path.
        let in_folder = self.commands_in_folder().filter_map(|command| command.first());
        let is_beside = |word: &String| !word.contains('/') && folder.join(word).is_file();
        let lacks_path = |program: &String| {
            is_beside(program) && !self.install.binaries.contains(program) && on_machine(program).is_none()
        };
        // An argument may be the name of something else, unless it looks like a file.
        let is_file =
            |word: &String| is_beside(word) && word.contains('.') && !self.files.iter().any(|file| file.path == *word);
        let wrong = of_nodes
            .iter()
            .filter_map(|command| command.split_first())
            .find_map(|(program, arguments)| {
                Some(program).filter(|program| lacks_path(program)).or(arguments.iter().find(|word| is_file(word)))
            })
            .or_else(|| in_folder.into_iter().find(|program| lacks_path(program)));
        match wrong {
            Some(word) => {
                Err(format!("a command contains {word:?}, which is a file in this folder: write \"./{word}\""))
            }
            None => Ok(()),
        }
    }

    /// The commands that run in folders of their own.
    pub(crate) fn commands_of_nodes(&self) -> Vec<Vec<String>> {
        let processes = self.processes.iter().map(|process| &process.command);
        let fault_steps = self.fault_steps();
        let steps = self
            .init
            .iter()
            .chain(&self.setup)
            .chain(fault_steps.iter().map(|(_, step)| step))
            .map(|step| &step.command);
        let others = self.migrations().chain(self.version_command()).chain([&self.client_build]);
        processes.chain(steps).chain(others).cloned().collect()
    }

    /// Those of the first and of the next release.
    pub(crate) fn migrations(&self) -> impl Iterator<Item = &Vec<String>> {
        let of_release = self.upgrade.iter().map(|release| &release.migrate);
        [&self.migrate].into_iter().chain(of_release).filter(|command| !command.is_empty())
    }

    /// The commands that run in the folder of the TOML file.
    pub(crate) fn commands_in_folder(&self) -> impl Iterator<Item = &Vec<String>> {
        let probes = self.probes().filter_map(|probe| match probe {
            Probe::Command(command) | Probe::Watch { watch: command } => Some(command),
            Probe::Url(_) => None,
        });
        probes.chain([&self.client]).chain(self.own_programs().map(|(_, argv)| argv))
    }
}

impl Description {
    /// Fills in the templates of `ready` and `leader` once, so that mistakes are reported before a run.
    fn check_probes(&self, index: usize, settings: &BTreeMap<String, String>) -> Result<(), String> {
        let node = ClientTools::default().with_values(of_node(&example_nodes(self), index, settings));
        for (name, probe) in ["ready", "leader"].into_iter().zip(self.probes_of(index, self.nodes.into())) {
            let Some(probe) = probe else { continue };
            let argv: Result<Vec<String>, String> = probe.templates().iter().map(|word| fill(word, &node)).collect();
            let argv = argv.map_err(|problem| {
                format!("in {name}: {problem}; there are node, name, ip, port, nodes, settings, root and build")
            })?;
            match (probe, argv.concat()) {
                (Probe::Url(_), text) if !text.contains("://") => {
                    return Err(format!(
                        "{name} is {text:?}: write a URL such as \"http://{{{{ ip }}}}:{{{{ port }}}}/health\", or a command as a \
                         list of words such as [\"./check\", \"{{{{ ip }}}}\"]"
                    ));
                }
                (Probe::Url(_), text) => check_url(name, &text, self.scheme())?,
                (_, text) if text.is_empty() => return Err(format!("{name} is an empty command")),
                (Probe::Command(_) | Probe::Watch { .. }, _) => {}
            }
        }
        Ok(())
    }
}

fn is_name(c: char) -> bool {
    c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-' || c == '.'
}

/// Checks a URL that may be followed by `#` and a JSON pointer. `scheme` is that of the clients.
fn check_url(name: &str, text: &str, scheme: &str) -> Result<(), String> {
    let (url, pointer) = text.split_once('#').unwrap_or((text, ""));
    if url.starts_with("https:") && scheme != "https" {
        return Err(format!("{name} is {text:?}, but there is no table [tls]: add one, even if it is empty"));
    }
    if !Url::parse(url).is_ok_and(|url| ["http", scheme].contains(&url.scheme()) && url.has_host()) {
        return Err(format!(
            "{name} is {text:?}, which is not a URL of HTTP: write for example \"http://{{{{ ip }}}}:{{{{ port }}}}/health\""
        ));
    }
    if pointer.is_empty() || pointer.starts_with('/') {
        return Ok(());
    }
    Err(format!("{name} ends with \"#{pointer}\": after # there must be a JSON pointer, such as #/{pointer}"))
}

const METHODS: [&str; 7] = ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"];

impl Description {
    /// Every workload needs its requests, and each of them must be one.
    fn check_requests(&self, http: &HttpApi) -> Result<(), String> {
        if let Some(name) = http.custom.keys().find(|name| !self.defines_operation(name)) {
            let known = http.all_requests().map(|(name, _)| name).join(", ");
            return Err(format!(
                "[http] has the unknown field `{name}`: use headers, status, redirects, {known}, snapshots, or the name of an operation \
                 in [workload.NAME.operations]"
            ));
        }
        for workload in self.built_in_workloads() {
            let calls = workload.requirements().calls;
            if !calls.iter().all(|call| http.all_requests().iter().any(|(name, _)| name == call)) {
                return Err(format!("the workload {workload} is not possible with the protocol \"http\""));
            }
            if !calls.iter().all(|call| http.requests().any(|(name, _)| name == *call)) {
                let needed = match calls {
                    [first @ .., last] if !first.is_empty() => format!("{} and {last}", first.join(", ")),
                    _ => calls.concat(),
                };
                return Err(format!("the workload {workload} needs the requests {needed} in [http]"));
            }
        }
        if self.fencing_tokens && http.acquire.as_ref().is_some_and(|acquire| acquire.value.is_none()) {
            return Err(
                "fencing_tokens needs the token in the response to acquire: add a JSON pointer to it, such as \
                        value = \"/token\""
                    .into(),
            );
        }
        http.status.check()?;
        http.requests().chain(http.snapshot_requests()).try_for_each(|(_, request)| check_request(request))
    }
}

fn check_request(request: &Request) -> Result<(), String> {
    let text = &request.request;
    let (method, path) = text.split_once(' ').unwrap_or((text, ""));
    if method.is_empty() || !path.trim_start().starts_with('/') {
        return Err(format!("the request {text:?} must be a method and a path, such as \"GET /kv/{{{{ key }}}}\""));
    }
    if !METHODS.contains(&method) {
        return Err(format!("the request {text:?} begins with {method:?}, which is not one of {}", METHODS.join(", ")));
    }
    request.status.check()?;
    match &request.value {
        Some(pointer) if !pointer.is_empty() && !pointer.starts_with('/') => {
            Err(format!("value is {pointer:?}; it must be a JSON pointer, such as \"/value\""))
        }
        Some(_) | None => Ok(()),
    }
}
