//! The files and commands of a description, filled in for each node.

mod containers;
pub(crate) mod variables;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use minijinja::{Value, context};
use rashomon_clients::http::ttl_ms;
use rashomon_history::shortened;
use rashomon_nemesis::FaultKind;
use rashomon_template::{fill, parse_condition};
use serde::Serialize;

pub(crate) use containers::{DATA_IN_CONTAINER, FilledContainer, Target};

use crate::description::{CustomFault, Description, Process, Restart, Step};

/// A node, as templates see it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NodeValues {
    /// The number, from 1.
    pub number: u16,
    /// The name: n1, n2, ...
    pub name: String,
    /// The address of the node, without a port.
    pub ip: IpAddr,
    /// The data folder.
    pub data: PathBuf,
}

/// A command that is ready to run.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, serde::Deserialize)]
pub struct Command {
    /// Program and arguments.
    pub argv: Vec<String>,
    /// Environment variables.
    pub environment: BTreeMap<String, String>,
    #[serde(skip)]
    pub(crate) target: Target,
}

/// A step that is ready to run.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FilledStep {
    /// `None` if the step only waits.
    pub command: Option<Command>,
    /// The addresses that must accept connections first.
    pub wait_for: Vec<String>,
    /// Whether the command is repeated until it succeeds.
    pub retries: bool,
    /// The time limit.
    pub within: Duration,
}

/// The templates of one node and their values.
#[derive(Debug)]
pub struct Template<'a> {
    description: &'a Description,
    node: u16,
    role: Option<&'a str>,
    /// Whether no earlier node has the same role.
    is_first_of_role: bool,
    /// Whether the node runs a built-in system. Then only what names its role applies to it.
    is_part: bool,
    /// Whether it is the first node that runs no built-in system.
    is_first: bool,
    values: Value,
}

/// A template is wrong.
#[derive(Debug, thiserror::Error)]
#[error("in {field}: {problem}")]
pub struct TemplateError {
    field: String,
    problem: String,
}

impl NodeValues {
    /// Nodes that look like those of a run, to try templates.
    #[must_use]
    pub fn examples(nodes: u16) -> Vec<Self> {
        let example = |number: u16| Self {
            number,
            name: format!("n{number}"),
            ip: [10, 0, 0, number.to_be_bytes()[1]].into(),
            data: format!("/nodes/n{number}/data").into(),
        };
        (1..=nodes).map(example).collect()
    }
}

impl<'a> Template<'a> {
    /// The templates of `own`, which is one of `nodes`. `root` is the folder of the unpacked packages.
    #[must_use]
    pub fn new(
        description: &'a Description,
        settings: &BTreeMap<String, String>,
        nodes: &[NodeValues],
        own: &NodeValues,
        root: &Path,
    ) -> Self {
        let root = root.to_string_lossy();
        let role_of = |node: &NodeValues| {
            description.role_of(usize::from(node.number) - 1, nodes.len()).map(|role| role.name.as_str())
        };
        let port_of = |node: &NodeValues| description.port_of(usize::from(node.number) - 1, nodes.len());
        let value_of = |node: &NodeValues| {
            let NodeValues { number, name, ip, data } = node;
            context! { number, name, ip, data, port => port_of(node), role => role_of(node) }
        };
        let with_role = |role: &'a str| nodes.iter().filter(move |node| role_of(node) == Some(role));
        let roles = description.roles.iter().map(|role| (&role.name, with_role(&role.name).map(value_of).collect()));
        let roles: BTreeMap<&String, Vec<Value>> = roles.collect();
        let role = role_of(own);
        let is_first_of_role = role.is_some_and(|role| with_role(role).next() == Some(own));
        let is_part =
            |node: &NodeValues| description.parts().any(|(role, _)| role_of(node) == Some(role.name.as_str()));
        let is_first = nodes.iter().find(|node| !is_part(node)) == Some(own);
        let binaries: BTreeMap<&String, &String> =
            description.install.binaries.iter().map(|name| (name, name)).collect();
        let values = context! {
            node => own.number,
            name => own.name,
            ip => own.ip,
            data => own.data,
            port => port_of(own),
            role => role,
            roles => roles,
            nodes => Vec::from_iter(nodes.iter().map(value_of)),
            first_start => true,
            replaced => 0,
            workload => "",
            settings => settings,
            version => description.selected_version().map_or(Value::UNDEFINED, Value::from),
            binaries => binaries,
            ttl_ms => ttl_ms(settings),
            // Templates append paths such as `/usr` to the root.
            root => root.trim_end_matches('/'),
        };
        Self { description, node: own.number, role, is_first_of_role, is_part: is_part(own), is_first, values }
    }

    /// Lets `binaries` contain the paths of the programs instead of their names.
    pub(crate) fn with_paths(self, path_of: impl Fn(&str) -> PathBuf) -> Self {
        let names = self.description.install.binaries.iter();
        let binaries: BTreeMap<&String, String> =
            names.map(|name| (name, path_of(name).display().to_string())).collect();
        Self { values: context! { binaries => binaries, ..self.values.clone() }, ..self }
    }

    /// The templates after faults have deleted the data of the node this many times.
    pub(crate) fn replaced(self, times: u32) -> Self {
        Self { values: context! { replaced => times, ..self.values.clone() }, ..self }
    }

    /// The templates for a run of the workload with this name.
    pub(crate) fn with_workload(self, name: &str) -> Self {
        Self { values: context! { workload => name, ..self.values.clone() }, ..self }
    }

    /// The templates for all starts after the first one.
    pub(crate) fn for_restarts(&self) -> Self {
        Self { values: context! { first_start => false, ..self.values.clone() }, ..*self }
    }

    /// The files of the node: path in the data folder, and content.
    ///
    /// # Errors
    /// What is wrong, and in which template.
    pub fn files(&self) -> Result<Vec<(&'a str, String)>, TemplateError> {
        let reader = self.for_target(self.target_of(&[])?);
        let mut files = Vec::new();
        for file in &self.description.files {
            let field = format!("file {:?}", file.path);
            if self.has_role(file.role.as_deref()) && self.is_on(&field, file.on.as_deref(), true)? {
                files.push((file.path.as_str(), reader.fill(&field, &file.content)?));
            }
        }
        Ok(files)
    }

    /// The processes of the node.
    ///
    /// # Errors
    /// What is wrong, and in which template; or that the node has no process.
    pub fn commands(&self) -> Result<Vec<Command>, TemplateError> {
        Ok(self.processes()?.into_iter().map(|(command, _)| command).collect())
    }

    /// The processes of the node, each with its exits by design.
    pub(crate) fn processes(&self) -> Result<Vec<(Command, Option<&'a Restart>)>, TemplateError> {
        let mut processes = Vec::new();
        let mut containers = (0..).map(Target::Container);
        for (field, process) in self.own_processes()? {
            let command = match process.image.as_ref().and_then(|_| containers.next()) {
                None => self.command_for(Target::Machine, &field, &process.command, &process.environment)?,
                // The container has the variables, and may have the command.
                Some(target) => {
                    let argv = self.for_target(target).words(&field, &process.command)?;
                    Command { argv, environment: BTreeMap::new(), target }
                }
            };
            if !self.description.is_job(process) {
                processes.push((command, process.restart.as_ref()));
            }
        }
        Ok(processes)
    }

    /// The processes of the node, each with its name for errors.
    fn own_processes(&self) -> Result<Vec<(String, &'a Process)>, TemplateError> {
        let mut processes = Vec::new();
        for (number, process) in self.description.processes.iter().enumerate() {
            let field = format!("process {}", number + 1);
            if self.has_role(process.role.as_deref()) && self.is_on(&field, process.on.as_deref(), true)? {
                processes.push((field, process));
            }
        }
        if processes.is_empty() && !self.is_part {
            return Err(TemplateError { field: format!("n{}", self.node), problem: "this node has no process".into() });
        }
        Ok(processes)
    }

    /// The URL at which the first node has to answer before the others start.
    ///
    /// # Errors
    /// What is wrong.
    pub fn first_node_url(&self) -> Result<Option<String>, TemplateError> {
        let url = self.description.first_node_url.as_deref();
        url.map(|template| self.fill("first_node_url", template)).transpose()
    }

    /// For every setup command of the description: the command on this node, if it runs here.
    ///
    /// # Errors
    /// What is wrong, and in which template.
    pub fn setup(&self) -> Result<Vec<Option<FilledStep>>, TemplateError> {
        let is_first = |step: &Step| if step.role.is_some() { self.is_first_of_role } else { self.is_first };
        let steps = (1..).zip(&self.description.setup);
        steps.map(|(number, step)| self.step(&format!("setup {number}"), step, is_first(step))).collect()
    }

    /// The steps before the first start of the node.
    pub(crate) fn init(&self) -> Result<Vec<FilledStep>, TemplateError> {
        let steps = (1..).zip(&self.description.init);
        steps.filter_map(|(number, step)| self.step(&format!("init {number}"), step, true).transpose()).collect()
    }

    /// A command that has the variables of the first process of the node. `None` if the node has no process of its own.
    pub(crate) fn migration(&self, words: &[String]) -> Result<Option<FilledStep>, TemplateError> {
        let Some((_, process)) = self.own_processes()?.into_iter().next() else { return Ok(None) };
        let command = Some(self.command("migrate", words, &process.environment)?);
        let within = Duration::from_secs(self.description.ready_s);
        Ok(Some(FilledStep { command, wait_for: Vec::new(), retries: false, within }))
    }

    /// A command of the fault with this name.
    pub(crate) fn fault_step(&self, name: &str, step: &Step) -> Result<Option<FilledStep>, TemplateError> {
        // The schedule has chosen this node.
        let step = Step { role: self.role.map(Into::into), ..step.clone() };
        self.step(&format!("the fault {name}"), &step, true)
    }

    pub(crate) fn is_target_of(&self, fault: &CustomFault) -> Result<bool, TemplateError> {
        let own_role = self.description.roles.iter().find(|role| Some(role.name.as_str()) == self.role);
        let is_allowed = fault.role.is_some() || own_role.is_none_or(|role| role.lists(FaultKind::Custom));
        Ok(is_allowed
            && self.has_role(fault.role.as_deref())
            && self.is_on(
                &format!("the fault {}", fault.name),
                fault.on.as_deref().filter(|_| !fault.is_for_leader()),
                true,
            )?)
    }

    fn step(&self, field: &str, step: &Step, is_default_node: bool) -> Result<Option<FilledStep>, TemplateError> {
        if !self.has_role(step.role.as_deref()) || !self.is_on(field, step.on.as_deref(), is_default_node)? {
            return Ok(None);
        }
        let only_waits = step.command.is_empty() && !step.wait_for.is_empty();
        let command = if only_waits { None } else { Some(self.command(field, &step.command, &step.environment)?) };
        let wait_for: Vec<String> =
            self.fill(field, &step.wait_for.join(" "))?.split_whitespace().map(Into::into).collect();
        let has_port =
            |address: &&String| address.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok());
        if let Some(address) = wait_for.iter().find(|address| !has_port(address)) {
            return Err(TemplateError {
                field: field.into(),
                problem: format!("wait_for has {address:?}: write host:port"),
            });
        }
        Ok(Some(FilledStep { command, wait_for, retries: step.retry, within: Duration::from_secs(step.within_s) }))
    }

    /// The command that prints the version of the system.
    ///
    /// # Errors
    /// What is wrong.
    pub fn version(&self) -> Result<Option<Command>, TemplateError> {
        self.description.version_command().map(|command| self.command("version", command, &BTreeMap::new())).transpose()
    }

    fn command(
        &self,
        field: &str,
        words: &[String],
        environment: &BTreeMap<String, String>,
    ) -> Result<Command, TemplateError> {
        self.command_for(self.target_of(words)?, field, words, environment)
    }

    fn command_for(
        &self,
        target: Target,
        field: &str,
        words: &[String],
        environment: &BTreeMap<String, String>,
    ) -> Result<Command, TemplateError> {
        let template = self.for_target(target);
        // This command is from the TOML file, also if there is a compose file.
        let mut argv = template.optional_words(field, words)?;
        let mut environment = template.variables(field, environment)?;
        if argv.is_empty() {
            return Err(TemplateError { field: field.into(), problem: "the command is empty".into() });
        }
        if target == Target::Machine {
            argv = argv.into_iter().map(|word| self.description.resolve(word)).collect();
            for (name, value) in &mut environment {
                *value = self.description.resolve_variable(name, value);
            }
        }
        Ok(Command { argv, environment, target })
    }

    /// In a compose file, an empty variable is still a word.
    fn words(&self, field: &str, templates: &[String]) -> Result<Vec<String>, TemplateError> {
        match self.description.composed {
            Some(_) => templates.iter().map(|template| self.fill(field, template)).collect(),
            None => self.optional_words(field, templates),
        }
    }

    /// Leaves out the words that become empty. An argument that is written as `""` stays, as in `redis-server --save ""`.
    fn optional_words(&self, field: &str, templates: &[String]) -> Result<Vec<String>, TemplateError> {
        let mut words = Vec::new();
        for template in templates {
            let word = self.fill(field, template)?;
            let is_empty_argument = template.is_empty() && !words.is_empty();
            if is_empty_argument || !word.is_empty() {
                words.push(word);
            }
        }
        Ok(words)
    }

    fn variables(
        &self,
        field: &str,
        templates: &BTreeMap<String, String>,
    ) -> Result<BTreeMap<String, String>, TemplateError> {
        templates.iter().map(|(name, value)| Ok((name.clone(), self.fill(field, value)?))).collect()
    }

    fn has_role(&self, role: Option<&str>) -> bool {
        role.is_none() && !self.is_part || role == self.role
    }

    fn is_on(&self, field: &str, condition: Option<&str>, default: bool) -> Result<bool, TemplateError> {
        let Some(condition) = condition else { return Ok(default) };
        parse_condition(&self.fill(field, condition)?).map_err(|problem| TemplateError { field: field.into(), problem })
    }

    fn fill(&self, field: &str, template: &str) -> Result<String, TemplateError> {
        fill(template, &self.values).map_err(|problem| TemplateError {
            field: field.into(),
            problem: format!(
                "{problem} of {:?}; there are node, name, ip, data, port, role, nodes, roles, settings, first_start, replaced, workload, ttl_ms and root",
                shortened(template, 500)
            ),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn description(more: &str) -> Result<Description, crate::description::DescriptionError> {
        let text = format!(
            "name = \"x\"\nabout = \"x\"\nprotocol = \"native\"\nworkloads = [\"register\"]\nnodes = 3\nport = 6379\n\
             [install]\ndebian = [\"x\"]\nbinaries = [\"x\"]\n\
             [settings]\nmode = {{ default = \"a\", values = [\"a\", \"b\"], about = \"\" }}\n{more}"
        );
        crate::test_config::catalog().parse(&text, "x.toml")
    }

    fn problem(more: &str) -> String {
        description(more).unwrap_err().to_string()
    }

    #[test]
    fn a_shell_command_gets_the_path_of_a_replaced_program() {
        let description = description("[[process]]\ncommand = ['sh', '-c', 'exec {{ binaries.x }}']").unwrap();
        let nodes = NodeValues::examples(1);
        let template = Template::new(&description, &BTreeMap::new(), &nodes, &nodes[0], Path::new("/r"));
        let template = template.with_paths(|name| format!("/opt/{name}-2").into());
        assert_eq!(template.for_restarts().commands().unwrap()[0].argv[2], "exec /opt/x-2");
    }

    #[test]
    fn every_node_gets_its_own_files_and_commands() {
        let description = description(
            r#"
            [[file]]
            path = "x.conf"
            content = "{% for node in nodes %}{{ node.name }}={{ node.ip }}:{{ port }} {% endfor %}{{ settings.mode }}\n"
            [[process]]
            command = ["x", "{{ data }}/x.conf", "{% if node == 2 %}--first{% endif %}"]
            environment = { ROOT = "{{ root }}/usr" }
            [[process]]
            command = ["y", "{{ ip }}"]
            on = "{{ node > 1 }}"
            [[setup]]
            command = ["join", "{{ nodes | map(attribute='ip') | join(',') }}"]
            "#,
        )
        .unwrap();
        let nodes = NodeValues::examples(3);
        let settings = BTreeMap::from([("mode".to_owned(), "b".to_owned())]);
        let template = |node: usize| Template::new(&description, &settings, &nodes, &nodes[node - 1], Path::new("/r"));
        let files = template(1).files().unwrap();
        assert_eq!(files, [("x.conf", "n1=10.0.0.1:6379 n2=10.0.0.2:6379 n3=10.0.0.3:6379 b\n".to_owned())]);
        let argv = |node| template(node).commands().unwrap().into_iter().map(|command| command.argv.join(" "));
        assert_eq!(argv(1).collect::<Vec<_>>(), ["x /nodes/n1/data/x.conf"]);
        assert_eq!(argv(2).collect::<Vec<_>>(), ["x /nodes/n2/data/x.conf --first", "y 10.0.0.2"]);
        assert_eq!(template(1).commands().unwrap()[0].environment["ROOT"], "/r/usr");
        let setup = template(1).setup().unwrap().remove(0).unwrap();
        assert_eq!(setup.command.unwrap().argv, ["join", "10.0.0.1,10.0.0.2,10.0.0.3"]);
        assert_eq!(template(2).setup().unwrap(), [None]);
    }

    #[test]
    fn mistakes_are_reported_before_a_run() {
        let unknown = problem("[[process]]\ncommand = [\"x\", \"{{ hosts }}\"]");
        assert!(unknown.contains("process 1") && unknown.contains("there are node, name, ip"), "{unknown}");
        let setting = problem("[[process]]\ncommand = [\"x\", \"{{ settings.moode }}\"]");
        assert!(setting.contains("undefined"), "{setting}");
        let condition = problem("[[process]]\ncommand = [\"x\"]\non = \"{{ node }}\"");
        assert!(condition.contains("true or false"), "{condition}");
        let nothing = problem("[[process]]\ncommand = [\"x\"]\non = \"{{ node < 3 }}\"");
        assert!(nothing.contains("n3: this node has no process"), "{nothing}");
        let syntax = problem("[[process]]\ncommand = [\"x\", \"{{ node\"]");
        assert!(syntax.contains("syntax error"), "{syntax}");
    }
}
