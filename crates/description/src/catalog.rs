//! Finds described systems: by name, in a file, or in a saved plan.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use rashomon_clients::lock::GuardedStore;
use rashomon_input::{has_extension, normalized, read_toml};
use rashomon_install::BuiltInFolder;
use rashomon_system::split_version;
use serde::Deserialize;
use serde_json::Value;

use crate::limited_file::MAX_FILE_BYTES;
use crate::system::SavedSystem;
use crate::{DescribedSystem, Description, DescriptionError, NativeProtocol};

/// The native protocols that descriptions can use, and their built-in systems. The default has none.
#[derive(Debug, Default)]
pub struct Catalog {
    protocols: &'static [NativeProtocol],
    built_in: Vec<Description>,
    /// Those that can only be the `system` of a role.
    services: Vec<Description>,
    /// The folders of built-in systems, by the name of the system.
    folders: BTreeMap<String, &'static BuiltInFolder>,
    guarded_store: Option<GuardedStore>,
}

impl Catalog {
    /// Parses the descriptions of these protocols. [`Catalog::verify`] checks them completely, which takes longer.
    ///
    /// # Panics
    /// One of the descriptions can't be parsed.
    #[must_use]
    pub fn new(protocols: &'static [NativeProtocol]) -> Self {
        let texts = protocols.iter().flat_map(|protocol| protocol.descriptions);
        Self { protocols, built_in: texts.copied().map(parse_built_in).collect(), ..Self::default() }
    }

    /// Adds the systems in these folders.
    ///
    /// # Panics
    /// One of the descriptions can't be parsed.
    #[must_use]
    pub fn with_folders(mut self, folders: &'static [BuiltInFolder]) -> Self {
        for folder in folders {
            for (_, text) in
                folder.files.iter().filter(|(name, _)| Path::new(name).extension().is_some_and(|end| end == "toml"))
            {
                let description = parse_built_in(text);
                if description.is_service() {
                    self.services.push(description);
                    continue;
                }
                self.folders.insert(description.name.clone(), folder);
                self.built_in.push(description);
            }
        }
        self
    }

    /// Adds the store that workloads with leases need.
    #[must_use]
    pub fn with_guarded_store(self, store: GuardedStore) -> Self {
        Self { guarded_store: Some(store), ..self }
    }

    /// The descriptions of the built-in systems, in the order of their protocols.
    #[must_use]
    pub fn descriptions(&self) -> &[Description] {
        &self.built_in
    }

    /// The built-in systems, in the order of their protocols.
    #[must_use]
    pub fn built_in(&self) -> Vec<DescribedSystem> {
        self.built_in.iter().map(|description| self.system(description.clone(), description.name.clone())).collect()
    }

    /// The JSON Schema of the TOML files that this catalog reads.
    #[must_use]
    pub fn schema(&self) -> Value {
        Description::schema(self.protocols)
    }

    /// Finds a built-in system by name, or reads the TOML file with this path. In a folder, the file has the folder's name.
    /// `@VERSION` may follow.
    ///
    /// # Errors
    /// There is no such name or file, or the file is not a valid description.
    pub fn find(&self, argument: &str) -> Result<DescribedSystem, DescriptionError> {
        let (name, version) = split_version(argument);
        if let Some((system, rest)) = argument.split_once('@')
            && system != name
            && self.built_in.iter().any(|description| description.name == system)
            && !Path::new(name).exists()
        {
            let problem = format!("{rest:?} is not a version: write a number such as 3.6, or leave out @{rest}");
            return Err(DescriptionError::Malformed { path: argument.into(), problem });
        }
        let mut description = self.find_description(name)?;
        let Some(version) = version else { return Ok(self.system(description, name.into())) };
        if description.install.versions.is_empty() {
            return Err(DescriptionError::NoVersions { name: name.into(), version: version.into() });
        }
        let exact = format!("{name}@{}", description.install.select(version));
        description
            .check(self.protocols)
            .map_err(|problem| DescriptionError::Malformed { path: exact.clone(), problem })?;
        Ok(self.system(description, exact))
    }

    /// Restores the system from a plan.
    ///
    /// # Errors
    /// The plan does not describe a system.
    pub fn restore(&self, saved: &Value) -> Result<DescribedSystem, DescriptionError> {
        let malformed = |error: serde_json::Error| DescriptionError::Malformed {
            path: "the system in the plan".into(),
            problem: error.to_string(),
        };
        let SavedSystem { named, description, images } = SavedSystem::deserialize(saved).map_err(malformed)?;
        self.verify(&description)?;
        // Results are named after the version that runs, also if the plan was edited.
        let named = match (split_version(&named), description.selected_version()) {
            ((name, Some(_)), Some(version)) => format!("{name}@{version}"),
            ((name, _), _) => name.to_owned(),
        };
        let mut system = self.system(description, named);
        system.planned_digests = images;
        Ok(system)
    }

    fn system(&self, description: Description, argument: String) -> DescribedSystem {
        let mut with_default_version = description.clone();
        with_default_version.install.selected = None;
        let is_built_in = self.built_in.contains(&with_default_version);
        let folder = self.folders.get(&description.name).filter(|_| description.folder.is_none());
        let system = DescribedSystem::new(description, self.protocols, self.guarded_store, argument, is_built_in);
        match folder {
            Some(folder) => system.with_folder(folder),
            None => system,
        }
    }

    fn possible_parts(&self) -> Vec<&Description> {
        self.built_in.iter().chain(&self.services).collect()
    }

    fn find_description(&self, name: &str) -> Result<Description, DescriptionError> {
        if let Some(found) = self.built_in.iter().find(|description| description.name == name) {
            return Ok(found.clone());
        }
        let unreadable =
            |path: &Path, problem: String| DescriptionError::Unreadable { path: path.display().to_string(), problem };
        let path = Path::new(name);
        let is_file = name.contains('/') || has_extension(path, "toml");
        if is_file || path.is_dir() {
            let path = fs::canonicalize(path).map_err(|error| unreadable(path, error.to_string()))?;
            let path = if path.is_dir() { file_in(&path).map_err(|problem| unreadable(&path, problem))? } else { path };
            let text = read_toml(&path, MAX_FILE_BYTES).map_err(|error| unreadable(&path, error.to_string()))?;
            let folder = path.parent().unwrap_or(Path::new("/"));
            let mut description = Description::parse_unchecked(&text, name)?;
            description.add_compose_file(folder, name)?;
            description.folder = Some(folder.into());
            let malformed = |problem| DescriptionError::Malformed { path: name.into(), problem };
            description.add_requirements(folder).map_err(malformed)?;
            description.add_parts(&self.possible_parts()).map_err(malformed)?;
            description.check(self.protocols).and_then(|()| description.check_commands(folder)).map_err(malformed)?;
            return Ok(description);
        }
        let names: Vec<&str> = self.built_in.iter().map(|description| description.name.as_str()).collect();
        Err(DescriptionError::Unknown { name: name.into(), known: names.join(", ") })
    }

    /// Reads a description; `path` is for the error.
    ///
    /// # Errors
    /// What is wrong, and on which line.
    pub fn parse(&self, text: &str, path: &str) -> Result<Description, DescriptionError> {
        let mut description = Description::parse_unchecked(&normalized(text), path)?;
        description
            .add_parts(&self.possible_parts())
            .and_then(|()| description.check(self.protocols))
            .map_err(|problem| DescriptionError::Malformed { path: path.into(), problem })?;
        Ok(description)
    }

    /// Checks a description that was not read from a file, but from a plan.
    ///
    /// # Errors
    /// What is wrong.
    pub fn verify(&self, description: &Description) -> Result<(), DescriptionError> {
        let path = format!("the plan for {}", description.name);
        description.check(self.protocols).map_err(|problem| DescriptionError::Malformed { path, problem })
    }
}

fn parse_built_in(text: &str) -> Description {
    Description::parse_unchecked(&normalized(text), "a built-in file").unwrap_or_else(|error| panic!("{error}"))
}

/// The description in a folder: `kv/kv.toml`, as `rashomon init kv` creates it.
fn file_in(folder: &Path) -> Result<PathBuf, String> {
    let name = folder.file_name().unwrap_or_default().to_string_lossy();
    let file = folder.join(format!("{name}.toml"));
    if file.is_file() {
        Ok(file)
    } else {
        Err(format!("this folder has no {name}.toml; name the file that describes a system"))
    }
}
