//! Finds programs, and installs missing ones into the cache.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::{env, fs};

use crate::fetch::{self, Job};
use crate::packages::{Install, Source};
use crate::programs::{MANIFEST, is_server_replaced};
use crate::{InstallError, Programs, Progress};

/// Finds and unpacks programs.
#[derive(Clone, Debug)]
pub struct Installer {
    cache: PathBuf,
}

impl Installer {
    /// Uses the cache folder of the user: `$XDG_CACHE_HOME/rashomon`, or `~/.cache/rashomon`.
    ///
    /// # Errors
    /// Neither variable is set.
    pub fn new() -> Result<Self, InstallError> {
        let folder = |name: &str| env::var_os(name).map(PathBuf::from).filter(|path| path.is_absolute());
        let cache = folder("XDG_CACHE_HOME").or_else(|| folder("HOME").map(|home| home.join(".cache")));
        Ok(Self::at(cache.ok_or(InstallError::NoCache)?.join("rashomon")))
    }

    /// Uses this cache folder.
    #[must_use]
    pub fn at(cache: PathBuf) -> Self {
        Self { cache }
    }

    /// The cache folder.
    #[must_use]
    pub fn cache(&self) -> &Path {
        &self.cache
    }

    /// Finds the programs: those given by `--binary`, those of the machine if their version is right, or those that
    /// were unpacked before. A system with `versions` never uses the server of the machine.
    ///
    /// # Errors
    /// They are missing or have the wrong version; the error says how to get them.
    pub fn find(&self, install: &Install, own: &BTreeMap<String, PathBuf>) -> Result<Programs, InstallError> {
        if let Some(name) = own.keys().find(|name| !install.binaries.contains(name)) {
            return Err(InstallError::NotOne { name: name.clone(), known: install.binaries.join(", ") });
        }
        let install = &install.filled().map_err(InstallError::Malformed)?;
        let root = self.root(install);
        let in_root = |root: &Path| Programs::seek(install, own, root)?.checked(install, own);
        if install.sources().is_empty() {
            // Its versions are those of images, and its programs are the user's own.
            let programs = Install { binaries: install.binaries.clone(), ..Install::default() };
            return Programs::seek(&programs, own, Path::new("/"));
        }
        if needs_cache(install) {
            let has_libraries = !install.maven.is_empty() || !install.python.is_empty();
            return match root.join(MANIFEST).is_file() {
                true => in_root(&root),
                false if is_server_replaced(install, own) && !has_libraries => in_root(Path::new("/")),
                false => Err(InstallError::NotInCache { package: first_package(install).into() }),
            };
        }
        match in_root(Path::new("/")) {
            Ok(programs) => Ok(programs),
            // The program would hang again.
            Err(problem @ InstallError::Timeout { .. }) if !own.is_empty() => Err(problem),
            Err(problem) if !root.join(MANIFEST).is_file() => Err(problem),
            Err(_) => in_root(&root),
        }
    }

    /// Finds the programs, and unpacks them if they are missing. `report` gets the progress.
    ///
    /// # Errors
    /// The packages can't be downloaded, or lack a program.
    pub fn install(&self, install: &Install, report: &mut dyn FnMut(Progress<'_>)) -> Result<Programs, InstallError> {
        let own = BTreeMap::new();
        if let Ok(programs) = self.find(install, &own) {
            return Ok(programs);
        }
        let filled = install.filled().map_err(InstallError::Malformed)?;
        let name = folder_name(&filled);
        let _lock = fetch::lock(&self.cache, &lock_name(&name), report)?;
        // Another process may have installed it in the meantime.
        match self.find(install, &own) {
            Err(error) if error.is_fixed_by_install() => {}
            found => return found,
        }
        let unfinished = self.systems().join(format!(".{name}-{}", std::process::id()));
        // A killed process in another container may have had the same id.
        let _ = fs::remove_dir_all(&unfinished);
        let unpacked = self.unpack(&filled, &unfinished, report);
        remove_if_incomplete(&self.root(&filled));
        // `remove_unfinished` tries again.
        let _ = fs::remove_dir_all(&unfinished);
        unpacked?;
        Programs::seek(&filled, &own, &self.root(&filled))?.checked(&filled, &own)
    }

    /// The tested versions that are in the cache. This runs no program.
    #[must_use]
    pub fn cached_versions<'a>(&self, install: &'a Install) -> Vec<&'a str> {
        let is_cached = |version: &&String| {
            let filled = Install { selected: Some((*version).clone()), ..install.clone() }.filled();
            filled.is_ok_and(|filled| self.root(&filled).join(MANIFEST).is_file())
        };
        install.versions.iter().filter(is_cached).map(String::as_str).collect()
    }

    /// Removes unfinished installations of dead processes and of this process, which must not continue.
    pub fn remove_unfinished(&self) {
        for entry in fs::read_dir(self.systems()).into_iter().flatten().flatten() {
            let name = entry.file_name().to_string_lossy().into_owned();
            let Some((name, process)) = name.strip_prefix('.').and_then(|name| name.rsplit_once('-')) else { continue };
            // Only the lock shows whether the process is alive: it may run in another container with the same cache.
            let lock = fetch::try_lock(&self.cache, &lock_name(name));
            if lock.is_some() || process == std::process::id().to_string() {
                // Other names would lead to a folder that contains all installations.
                if name.starts_with(char::is_alphanumeric) {
                    remove_if_incomplete(&self.systems().join(name));
                }
                // The next installation tries again.
                let _ = fs::remove_dir_all(entry.path());
            }
        }
    }

    /// Installs the packages below `unfinished`, and moves them into place.
    fn unpack(
        &self,
        install: &Install,
        unfinished: &Path,
        report: &mut dyn FnMut(Progress<'_>),
    ) -> Result<(), InstallError> {
        let into = &unfinished.join("root");
        let root = &self.root(install);
        let scratch = &unfinished.join("scratch");
        let packages = Job { cache: &self.cache, into, root, scratch, report }.install(install)?;
        fetch::write(&into.join(MANIFEST), &(packages.join("\n") + "\n"))?;
        put(into, root)
    }

    fn systems(&self) -> PathBuf {
        self.cache.join("systems")
    }

    fn root(&self, install: &Install) -> PathBuf {
        self.systems().join(folder_name(install))
    }
}

/// Conda installs in the final folder, and leaves it behind if it fails or is killed. The caller must hold the lock.
fn remove_if_incomplete(root: &Path) {
    if !root.join(MANIFEST).exists() {
        // The folder may not exist.
        let _ = fs::remove_dir_all(root);
    }
}

/// Whether the programs of the machine can't stand in for the packages.
fn needs_cache(install: &Install) -> bool {
    let is_on_machines = |(source, _): &(Source, &[String])| matches!(source, Source::Debian | Source::Pypi);
    install.selected_version().is_some() || !install.sources().iter().all(is_on_machines)
}

/// The lock that a process holds while it installs into the folder with this name.
fn lock_name(folder: &str) -> String {
    format!("system-{folder}")
}

fn first_package(install: &Install) -> &str {
    install.packages().first().copied().unwrap_or_default()
}

/// Systems with the same packages share a folder. Only the folders of PyPI have `==` in their names, and Debian has no
/// names with `_`, so packages of one kind never replace those of another.
fn folder_name(install: &Install) -> String {
    match install.sources()[..] {
        [(Source::Debian, packages)] if !packages.concat().contains(':') => packages.join("+"),
        [(Source::Pypi, [package])] if package.contains("==") => package.clone(),
        [(Source::Pypi, [package])] => format!("{package}==newest"),
        ref sources => {
            // Short and without special characters, because it becomes part of scripts, PATH and class paths.
            let name = first_package(install).replace(|c: char| !c.is_ascii_alphanumeric() && c != '.', "-");
            let hash = blake3::hash(format!("{sources:?}").as_bytes()).to_hex();
            format!("{}_{}", name[name.len().saturating_sub(32)..].trim_start_matches(['.', '-']), &hash[..16])
        }
    }
}

/// Moves a folder into place, and replaces a broken one.
fn put(fresh: &Path, root: &Path) -> Result<(), InstallError> {
    let doing = || format!("put the programs into {}", root.display());
    match fs::rename(fresh, root) {
        Ok(()) => Ok(()),
        Err(_) if root.is_dir() => {
            // The old folder is broken, otherwise its packages would not have been unpacked again.
            let old = fresh.with_extension("old");
            fs::rename(root, &old).map_err(InstallError::io(doing()))?;
            let renamed = fs::rename(fresh, root).map_err(InstallError::io(doing()));
            let _ = fs::remove_dir_all(&old);
            renamed
        }
        Err(error) => Err(InstallError::io(doing())(error)),
    }
}

#[cfg(test)]
mod tests;
