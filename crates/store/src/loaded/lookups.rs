//! The names that programs have searched for. A new file can change a system although no loaded file has changed: a plugin, a
//! newer build beside the old one, or a marker whose existence is tested.
//!
//! A *lookup* is a path, or a pattern for a folder that was listed: `conf.d/*` or `*.py`.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::FileContent;
use super::output::RunOutput;

/// The last part of a lookup that has listed a whole folder.
pub const ANY_NAME: &str = "*";
/// The folder in which Python keeps compiled modules.
pub const PYTHON_CACHE: &str = "__pycache__";
const PYTHON_EXTENSION: &str = "py";
/// Keeps a plan small if a server lists a large folder.
const MAX_NAMES: usize = 500;
/// A larger file that no program reads is probably data, and only its size is compared.
const MAX_COMPARED_BYTES: u64 = 1 << 20;

/// What a lookup has found.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LookupResult {
    /// Runs create these names themselves, so they are never compared.
    Output,
    /// A folder that also gets output.
    AmongOutput {
        /// What any run has found. A further name is a change.
        names: BTreeSet<String>,
        /// The files that each run has found, and none has created. They must not be missing.
        inputs: BTreeSet<String>,
    },
    /// The target of a symbolic link that does not lead to a file.
    Link(String),
    /// Runs have found different names.
    Changing,
    /// A file of which programs have only read the status. Its content stands for its times, which differ between checkouts.
    File {
        /// In bytes.
        size: u64,
        /// Whether its owner may execute it.
        is_executable: bool,
        /// `None` for a large file.
        content: Option<FileContent>,
    },
    /// The names that match, without their folder.
    #[serde(untagged)]
    Names(BTreeSet<String>),
    /// The CRC-32 of very many names.
    #[serde(untagged)]
    Checksum(u32),
}

impl LookupResult {
    /// Repeats a lookup now.
    pub fn of(lookup: &Path) -> Self {
        if let Some(status) = lookup.metadata().ok().filter(fs::Metadata::is_file) {
            return Self::File {
                size: status.len(),
                is_executable: status.mode() & nix::libc::S_IXUSR != 0,
                content: (status.len() <= MAX_COMPARED_BYTES).then(|| FileContent::of(lookup)),
            };
        }
        if let Ok(target) = fs::read_link(lookup) {
            return Self::Link(target.to_string_lossy().into());
        }
        let names = matching_names(lookup);
        if names.len() <= MAX_NAMES {
            return Self::Names(names);
        }
        Self::Checksum(crc32fast::hash(Vec::from_iter(names).join("/").as_bytes()))
    }

    /// Repeats a lookup in a folder that also gets output.
    pub fn among_output(lookup: &Path, output: &RunOutput) -> Self {
        let names = names_without_logs(lookup);
        let is_input = |path: PathBuf| path.is_file() && !output.contains(&path) && !output.resembles(&path);
        let inputs = names.iter().filter(|name| is_input(lookup.with_file_name(name))).cloned().collect();
        Self::AmongOutput { names, inputs }
    }

    /// The name of the lookup for a message, with a new file as an example. `None` if it would still have this result.
    pub(super) fn describe_change(&self, name: &str, project: &Path) -> Option<String> {
        let lookup = project.join(name);
        if !self.has_changed(&lookup) {
            return None;
        }
        if let Self::Names(before) | Self::AmongOutput { names: before, .. } = self
            && let Some(new) = names_without_logs(&lookup).difference(before).find(|new| !lookup.ends_with(new))
        {
            return Some(format!("{name} ({new} is new)"));
        }
        Some(name.into())
    }

    fn has_changed(&self, lookup: &Path) -> bool {
        match self {
            Self::AmongOutput { names, inputs } => {
                let now = names_without_logs(lookup);
                !now.is_subset(names) || !now.is_superset(inputs)
            }
            _ => self.differs_from(&Self::of(lookup)),
        }
    }

    /// Compares the results of two runs.
    pub(super) fn differs_from(&self, other: &Self) -> bool {
        self != other && !self.has_output() && !other.has_output()
    }

    fn has_output(&self) -> bool {
        matches!(self, Self::Output | Self::AmongOutput { .. })
    }

    /// Adds the result of another run.
    pub(super) fn add(&mut self, other: &Self) {
        if let Self::AmongOutput { names, inputs } = self {
            if let Self::AmongOutput { names: more, inputs: other_inputs } = other {
                names.extend(more.iter().cloned());
                inputs.retain(|name| other_inputs.contains(name));
            }
        } else if other.has_output() {
            *self = other.clone();
        } else if self.differs_from(other) {
            *self = Self::Changing;
        }
    }

    /// The paths that only the later result of this lookup has.
    pub(super) fn new_paths(&self, later: &Self, lookup: &Path) -> Vec<PathBuf> {
        if matches!(later, Self::File { .. } | Self::Link(_)) && self.differs_from(later) {
            return vec![lookup.to_owned()];
        }
        let (Self::Names(before), Self::Names(after)) = (self, later) else { return Vec::new() };
        after.difference(before).map(|name| lookup.with_file_name(name)).collect()
    }
}

/// The patterns for a listed folder that also gets output: only the kinds of files that were loaded from it count.
pub fn loaded_patterns(folder: &Path, loaded: &BTreeSet<PathBuf>) -> Vec<PathBuf> {
    // A new module in any folder that Python searches may replace one of another folder.
    let files = loaded.iter().filter(|file| file.parent() == Some(folder) || is_python(file));
    let extensions: BTreeSet<&OsStr> = files.filter_map(|file| file.extension()).collect();
    extensions.into_iter().map(|extension| folder.join(ANY_NAME).with_extension(extension)).collect()
}

/// Whether its name is that of a Python module.
pub fn is_python(file: &Path) -> bool {
    file.extension() == Some(OsStr::new(PYTHON_EXTENSION))
}

/// Whether it belongs to the compiled modules that Python writes by itself.
pub fn is_python_cache(path: &Path) -> bool {
    path.iter().any(|part| part == PYTHON_CACHE)
}

/// Whether an editor, a file manager or version control has created this name.
fn is_state_of_tool(name: &str) -> bool {
    let Some(hidden) = name.strip_prefix('.') else { return false };
    matches!(hidden, "git" | "idea" | "vscode" | "DS_Store") || hidden.starts_with('#') || hidden.ends_with(".swp")
}

/// The user may keep the output of Rashomon beside the description.
fn names_without_logs(lookup: &Path) -> BTreeSet<String> {
    let mut names = matching_names(lookup);
    names.retain(|name| !name.ends_with(".log"));
    names
}

fn matching_names(lookup: &Path) -> BTreeSet<String> {
    let to_text = |name: &OsStr| name.to_string_lossy().into_owned();
    let is_pattern = lookup.file_stem() == Some(OsStr::new(ANY_NAME));
    let Some(folder) = lookup.parent().filter(|_| is_pattern) else {
        let name = lookup.file_name().filter(|_| lookup.exists());
        return name.into_iter().map(to_text).collect();
    };
    let matches = |name: &String| match lookup.extension() {
        _ if is_state_of_tool(name) => false,
        None => name != PYTHON_CACHE,
        Some(extension) => {
            let path = folder.join(name);
            let is_package = extension == PYTHON_EXTENSION && path.join("__init__.py").exists();
            is_package || path.extension() == Some(extension)
        }
    };
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    entries.map(|entry| to_text(&entry.file_name())).filter(matches).collect()
}
