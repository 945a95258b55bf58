//! The templates of processes that run from an image.

use std::collections::BTreeMap;
use std::env;

use minijinja::context;

use super::{Command, Template, TemplateError};
use crate::compose::Service;
use crate::description::{Process, Volume};

/// Where a container sees the data folder of its node.
pub(crate) const DATA_IN_CONTAINER: &str = "/rashomon";

/// Where a command runs.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum Target {
    #[default]
    Machine,
    /// An index of [`Template::containers`].
    Container(usize),
}

/// The options of a container. Those that are `None` come from the image.
#[derive(Debug)]
pub(crate) struct FilledContainer {
    /// The service of the compose file that it belongs to; the default if there is none.
    pub(crate) service: Service,
    pub(crate) image: String,
    pub(crate) entrypoint: Option<Vec<String>>,
    pub(crate) user: Option<String>,
    pub(crate) workdir: Option<String>,
    pub(crate) hostname: Option<String>,
    pub(crate) volumes: Vec<Volume>,
    pub(crate) tmpfs: Vec<String>,
    pub(crate) environment: BTreeMap<String, String>,
}

impl Template<'_> {
    /// One for each process of the node that has an image.
    pub(crate) fn containers(&self) -> Result<Vec<FilledContainer>, TemplateError> {
        let inside = self.for_target(Target::Container(0));
        let mut containers = Vec::new();
        // Only for the environment of a container, which gets these variables anyway.
        let own = |name| (name, env::var(name).unwrap_or_default());
        let passed: BTreeMap<&String, String> = self.description.pass_environment.iter().map(own).collect();
        let with_passed = Self { values: context! { passed, ..inside.values.clone() }, ..inside };
        for (field, process) in self.own_processes()? {
            let Some(image) = &process.image else { continue };
            let fill = |template: &String| inside.fill(&field, template);
            let volume =
                |template| fill(template)?.parse().map_err(|problem| TemplateError { field: field.clone(), problem });
            containers.push(FilledContainer {
                service: self.description.service_with(process).cloned().unwrap_or_default(),
                image: fill(image)?,
                entrypoint: process.entrypoint.as_ref().map(|words| inside.words(&field, words)).transpose()?,
                user: process.user.as_ref().map(fill).transpose()?,
                workdir: process.workdir.as_ref().map(fill).transpose()?,
                hostname: process.hostname.as_ref().map(fill).transpose()?,
                tmpfs: process.tmpfs.iter().map(fill).collect::<Result<_, _>>()?,
                volumes: process.volumes.iter().map(volume).collect::<Result<_, _>>()?,
                environment: with_passed.variables(&field, &process.environment)?,
            });
        }
        Ok(containers)
    }

    /// The command of a service of the compose file, in the container of this process.
    pub(crate) fn service_command(
        &self,
        service: &str,
        process: &Process,
        words: &[String],
    ) -> Result<Command, TemplateError> {
        let field = format!("the service {service}");
        let mut with_image = self.own_processes()?.into_iter().filter(|(_, own)| own.image.is_some());
        let Some(target) = with_image.position(|(_, own)| std::ptr::eq(own, process)).map(Target::Container) else {
            return Err(TemplateError { field, problem: "its nodes lack its container".into() });
        };
        let argv = self.for_target(target).words(&field, words)?;
        Ok(Command { argv, environment: BTreeMap::new(), target })
    }

    /// Where a step or a probe with this command runs.
    pub(crate) fn target_of(&self, command: &[String]) -> Result<Target, TemplateError> {
        let has_image = self.own_processes()?.iter().any(|(_, process)| process.image.is_some());
        Ok(if has_image && !self.description.is_host_command(command) { Target::Container(0) } else { Target::Machine })
    }

    /// The templates with the paths that a command sees there.
    pub(super) fn for_target(&self, target: Target) -> Self {
        let values = match target {
            Target::Machine => self.values.clone(),
            Target::Container(_) => context! { data => DATA_IN_CONTAINER, ..self.values.clone() },
        };
        Self { values, ..*self }
    }
}
