//! The table `[upgrade]`: how the next release differs from the one with which a run begins.

use std::collections::BTreeMap;

use rashomon_nemesis::FaultKind;
use rashomon_system::{Settings, is_version};
use rashomon_template::command_line;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Description, Process, Role};
use crate::template::variables::words_in_tags;

/// The next release. A search with `--simulate` rolls it out.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Release {
    /// Its values of settings.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub settings: BTreeMap<String, String>,
    /// Words of the commands of processes, each with its replacement: `"./server" = "./server-2"`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub programs: BTreeMap<String, String>,
    /// Its images, by the name of a service or a role.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub services: BTreeMap<String, ServiceRelease>,
    /// Its version, as in `NAME@VERSION`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// A command of this release that runs once, before the first node gets it. A rollback does not undo it.
    #[serde(skip_serializing_if = "Vec::is_empty", deserialize_with = "command_line")]
    pub migrate: Vec<String>,
    /// Whether nodes can go back to the old release [default: true].
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rollback: Option<bool>,
}

/// A service in the next release.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ServiceRelease {
    /// Replaces its image; a path is relative to the TOML file.
    pub image: String,
}

impl Release {
    /// `release=2, ./server-2`.
    pub(crate) fn name(&self) -> String {
        let settings = self.settings.iter().map(|(name, value)| format!("{name}={value}"));
        let images = self.services.values().map(|service| &service.image);
        let others = self.programs.values().chain(images).chain(&self.version).cloned();
        Vec::from_iter(settings.chain(others)).join(", ")
    }
}

impl Description {
    /// The description with the programs, the images and the version of a release. Its settings are a part of the plan.
    pub(crate) fn in_release(&self, release: &Release) -> Self {
        let mut next = self.clone();
        for (process, old) in next.processes.iter_mut().zip(&self.processes) {
            for word in &mut process.command {
                *word = release.programs.get(word).unwrap_or(word).clone();
            }
            process.image = self.image_in(release, old).or(old.image.as_ref()).cloned();
        }
        if let Some(version) = &release.version {
            next.install.select(version);
        }
        next
    }

    fn image_in<'a>(&self, release: &'a Release, process: &Process) -> Option<&'a String> {
        let name = self.service_with(process).map(|service| &service.name).or(process.role.as_ref())?;
        Some(&release.services.get(name).filter(|_| process.image.is_some())?.image)
    }

    /// The release without the entries that a run with these settings has from its start.
    pub(crate) fn changes_of(&self, release: &Release, settings: &Settings) -> Release {
        let mut changes = release.clone();
        changes.settings.retain(|name, value| settings.get(name) != Some(value));
        changes.programs.retain(|old, new| old != new);
        let is_new_image = |process: &Process| self.image_in(release, process) != process.image.as_ref();
        let is_new = |image: &String| {
            self.processes.iter().any(|it| self.image_in(release, it) == Some(image) && is_new_image(it))
        };
        changes.services.retain(|_, service| is_new(&service.image));
        changes
    }

    /// Whether the nodes of a role need a restart for a release. `None` stands for the nodes of a description without roles.
    pub(crate) fn is_changed_by(&self, release: &Release, role: Option<&Role>) -> bool {
        let name = role.map(|role| role.name.as_str());
        if role.is_some_and(|role| role.part.is_some()) {
            return release.settings.keys().any(|setting| setting.split_once('.').map(|(owner, _)| owner) == name);
        }
        let processes = self.processes_of(name);
        let files =
            Vec::from_iter(self.files.iter().filter(|file| file.role.is_none() || file.role.as_deref() == name));
        let words = words_in_tags(&(&processes, files));
        // `settings` alone is an index or a loop.
        let reads =
            |setting: &String| words.iter().any(|word| word == "settings" || *word == format!("settings.{setting}"));
        let is_replaced = |process: &&Process| {
            self.image_in(release, process).is_some()
                || process.command.iter().any(|word| release.programs.contains_key(word))
        };
        let has_version = self.composed.is_none() || words.iter().any(|word| word == "version");
        (release.version.is_some() && has_version)
            || release.settings.keys().any(reads)
            || processes.iter().any(is_replaced)
    }

    /// Whether a command of the role has the name of this program.
    pub(crate) fn runs_program(&self, program: &str, role: Option<&Role>) -> bool {
        let processes = self.processes_of(role.map(|role| role.name.as_str()));
        let words = processes.iter().flat_map(|process| &process.command);
        let mut names = words.flat_map(|word| word.split(|c: char| !c.is_alphanumeric() && !"-_+".contains(c)));
        names.any(|name| name == program)
    }

    fn processes_of(&self, role: Option<&str>) -> Vec<&Process> {
        let is_own = |process: &&Process| process.role.is_none() || process.role.as_deref() == role;
        self.processes.iter().filter(is_own).filter(|process| !self.is_job(process)).collect()
    }

    /// Finds the entries that would change nothing. A search would pass without testing a deploy.
    pub(crate) fn check_release(&self, release: &Release) -> Result<(), String> {
        let is_word = |word: &&String| self.processes.iter().any(|process| process.command.contains(word));
        if let Some(word) = release.programs.keys().find(|word| !is_word(word)) {
            return Err(format!("programs has {word:?}, but the command of no process has this word"));
        }
        let has_image = |name: &&String| {
            let only =
                Release { services: [((*name).clone(), release.services[*name].clone())].into(), ..Release::default() };
            self.processes.iter().any(|process| self.image_in(&only, process).is_some())
        };
        if let Some(name) = release.services.keys().find(|name| !has_image(name)) {
            return Err(format!("services has {name:?}, but there is no such service or role with an image"));
        }
        if let Some(version) = release.version.as_ref().filter(|it| !is_version(it) || self.install.versions.is_empty())
        {
            return Err(format!("{} has no version {version:?}: name one of `install.versions`", self.name));
        }
        let settings = Settings::from_iter(release.settings.clone());
        settings.check(&self.name, &self.declared_settings()).map_err(|error| error.to_string())
    }

    pub(crate) fn check_upgrade(&self) -> Result<(), String> {
        let Some(release) = &self.upgrade else { return Ok(()) };
        self.check_release(release)?;
        let release = &self.changes_of(release, &self.default_settings().map_err(|error| error.to_string())?);
        let is_deployed =
            |role: &Role| self.allows(role, FaultKind::Upgrade) && self.is_changed_by(release, Some(role));
        if self.roles.iter().any(is_deployed) || (self.roles.is_empty() && self.is_changed_by(release, None)) {
            return Ok(());
        }
        Err("it changes no node that may get the fault upgrade: name a new value of a setting that a process uses, a program or an image".into())
    }
}
