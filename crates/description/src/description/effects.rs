//! What a description does on this machine: the commands that it runs, the files that it writes, and the variables that
//! it reads. The user sees this before a file of someone else is used.

use std::collections::{BTreeMap, BTreeSet};
use std::env;
use std::ffi::OsString;

use rashomon_command::{OWN_SECRETS, named_variables};
use rashomon_install::Install;
use rashomon_system::quote;

use super::{Description, Probe};

impl Description {
    /// What `rashomon install` does, as one line each.
    #[must_use]
    pub fn install_effects(&self) -> Vec<String> {
        let install = self.filled_install();
        let lines = install.sources().into_iter().flat_map(|(source, packages)| {
            packages.iter().map(move |package| format!("{} {package}", source.action()))
        });
        let mut images: BTreeSet<_> = self.processes.iter().flat_map(|process| &process.image).collect();
        images.extend(self.upgrade.iter().flat_map(|release| release.services.values()).map(|service| &service.image));
        let lines = lines.chain(images.into_iter().map(|image| format!("pull or unpack the image {}", quote(image))));
        let of_parts = self.parts().flat_map(|(_, part)| part.install_effects());
        lines.chain(self.version_effect()).chain(of_parts).collect()
    }

    /// What a run does, as one line each. Templates are shown as they are written.
    #[must_use]
    pub fn run_effects(&self) -> Vec<String> {
        let on = |condition: &Option<String>| condition.as_ref().map_or(String::new(), |on| format!(" if {on}"));
        let mut lines = Vec::new();
        lines.extend(self.folder.iter().map(|folder| format!("use the folder {}", folder.display())));
        let install = self.filled_install();
        let packages = install.packages();
        if !packages.is_empty() {
            lines.push(format!("use programs of the packages {}", packages.join(", ")));
        }
        lines.extend(self.build.iter().map(|build| format!("run to build: {build}")));
        lines.extend(self.version_effect());
        for file in &self.files {
            lines.push(format!("write the file {} in the data folder{}:", quote(&file.path), on(&file.on)));
            lines.extend(file.content.split_terminator('\n').map(|line| format!("  | {line}")));
        }
        for process in &self.processes {
            let variables = assignments(&process.environment);
            let Some(image) = &process.image else {
                lines.push(format!("run as a server{}: {variables}{}", on(&process.on), self.line(&process.command)));
                continue;
            };
            let words =
                Vec::from_iter(process.entrypoint.iter().flatten().chain(&process.command).map(|word| quote(word)));
            lines.push(format!(
                "run the image {} as a server{}: {variables}{}",
                quote(image),
                on(&process.on),
                words.join(" ")
            ));
            lines.extend(process.volumes.iter().map(|volume| format!("  with the volume {}", quote(volume))));
        }
        let volumes = self.composed.iter().flat_map(|composed| &composed.volumes).filter(|it| it.source.is_absolute());
        lines.extend(volumes.map(|volume| format!("copy {} to a volume", quote(&volume.source.to_string_lossy()))));
        let checks = self.composed.iter().flat_map(|composed| &composed.services).flat_map(|it| &it.health_check);
        lines.extend(checks.map(|command| format!("run as a health check: {}", self.line(command))));
        let steps =
            self.init.iter().map(|step| ("initialize", step)).chain(self.setup.iter().map(|step| ("set up", step)));
        for (purpose, step) in steps {
            let on = on(&step.on);
            let variables = assignments(&step.environment);
            lines.extend(step.wait_for.iter().map(|address| format!("connect to {address}")));
            if !step.command.is_empty() {
                lines.push(format!("run to {purpose}{on}: {variables}{}", self.line(&step.command)));
            }
        }
        lines.extend(self.migrations().map(|command| format!("run to migrate: {}", self.line(command))));
        lines.extend(self.upgrade.iter().map(|release| format!("run after an upgrade: {}", release.name())));
        lines.extend(
            self.fault_steps()
                .iter()
                .map(|(name, step)| format!("run for the fault {name}: {}", self.line(&step.command))),
        );
        lines.extend(self.version_command().map(|command| format!("run to get the version: {}", self.line(command))));
        for probe in self.probes() {
            lines.push(match probe {
                Probe::Command(command) | Probe::Watch { watch: command } => {
                    format!("run as a probe: {}", self.line(command))
                }
                Probe::Url(url) => format!("send as a probe: GET {url}"),
            });
        }
        lines.extend(self.first_node_url.iter().map(|url| format!("send as a probe: GET {url}")));
        if !self.client_build.is_empty() {
            lines.push(format!("run to build the client: {}", self.line(&self.client_build)));
        }
        if !self.client.is_empty() {
            lines.push(format!("run as a client: {}", self.line(&self.client)));
        }
        lines.extend(self.own_programs().map(|(purpose, argv)| format!("run as {purpose}: {}", self.line(argv))));
        let folders = self.tests.iter().flat_map(|test| &test.folder);
        lines.extend(folders.map(|folder| format!("run as tests: the programs in {}", quote(folder))));
        for rule in &self.invariants {
            let database = rule.database.as_deref().unwrap_or("the first node");
            lines.extend(rule.query.iter().map(|query| format!("send to {database}: {query}")));
        }
        let requests = self.http.iter().flat_map(|http| http.requests().chain(http.snapshot_requests()));
        lines.extend(requests.map(|(_, request)| format!("send as a client: {}", request.request)));
        let identity = self.tls_files().and_then(|files| files.identity);
        lines.extend(identity.map(|(_, key)| format!("connect with the TLS key {}", quote(&key.to_string_lossy()))));
        lines.extend(self.passed_names().iter().map(|name| format!("pass your environment variable {name}")));
        lines.extend(self.outputs.iter().map(|output| format!("let its programs change {}", quote(output))));
        // A plan may have changed them.
        for (role, part) in self.parts() {
            lines.push(format!("for the role {}:", role.name));
            lines.extend(part.run_effects().iter().map(|line| format!("  {line}")));
        }
        lines
    }

    /// The models, generators, invariants and tests that are programs, each with its purpose.
    pub(crate) fn own_programs(&self) -> impl Iterator<Item = (&'static str, &Vec<String>)> {
        let workloads =
            self.custom_workloads.values().flat_map(|it| [("a model", &it.model), ("a generator", &it.generator)]);
        let invariants = self.invariants.iter().map(|rule| ("an invariant", &rule.program));
        let tests = self.tests.iter().map(|test| ("a test", &test.command));
        workloads.chain(invariants).chain(tests).filter(|(_, argv)| !argv.is_empty())
    }

    /// The variables of this process that servers, setup commands, probes and client programs get.
    pub(crate) fn passed_variables(&self) -> Vec<(OsString, OsString)> {
        self.passed_names().into_iter().filter_map(|name| Some((name.into(), env::var_os(name)?))).collect()
    }

    /// The variables in `pass_environment`, and those that a command names for a shell. Never our own secrets.
    pub(crate) fn passed_names(&self) -> BTreeSet<&str> {
        let processes = self.processes.iter().flat_map(|process| &process.command);
        let setup =
            self.init.iter().chain(&self.setup).map(|step| &step.command).chain(self.version_command()).flatten();
        let probes = self.probes().flat_map(Probe::templates);
        let membership = self.membership.iter().flat_map(|membership| [&membership.remove, &membership.add]);
        let faults =
            self.custom_faults.iter().flat_map(|fault| [&fault.begin, &fault.confirm, &fault.end]).chain(membership);
        let named = processes
            .chain(setup)
            .chain(self.migrations().flatten())
            .chain(probes)
            .chain(faults.flatten())
            .chain(&self.client)
            .chain(self.own_programs().flat_map(|(_, argv)| argv))
            .flat_map(|word| named_variables(word));
        let names = named.chain(self.pass_environment.iter().map(String::as_str));
        names.filter(|name| !OWN_SECRETS.contains(name)).collect()
    }

    /// If the templates are wrong, nothing is installed.
    fn filled_install(&self) -> Install {
        self.install.filled().unwrap_or_else(|_| self.install.clone())
    }

    fn version_effect(&self) -> Option<String> {
        self.filled_install().version.map(|version| format!("run to get the version: {}", self.line(&version.command)))
    }

    fn line(&self, command: &[String]) -> String {
        command.iter().map(|word| quote(&self.resolve(word.clone()))).collect::<Vec<_>>().join(" ")
    }
}

/// Environment variables as they stand in front of a command in a shell.
fn assignments(environment: &BTreeMap<String, String>) -> String {
    environment.iter().map(|(name, value)| format!("{}={} ", quote(name), quote(value))).collect()
}
