//! What a run has really loaded: images, programs, libraries, scripts and configuration files.
//!
//! Runs load different subsets of the files of a system, for example only after a crash. So two records are of the same version
//! unless they differ in something that both have.

mod content;
mod lookups;
mod names;
mod output;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

pub use content::FileContent;
pub use lookups::{ANY_NAME, LookupResult, PYTHON_CACHE, is_python, is_python_cache, loaded_patterns};
pub use names::FileNames;
pub use output::{RunOutput, is_temporary_folder};

/// How many names a message lists.
const MAX_LISTED_NAMES: usize = 5;

/// The record of one run, or the union of those of several runs.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct LoadedFiles {
    /// The digest of each image by its name. It covers the files in the image.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub images: BTreeMap<String, String>,
    /// The files of this machine, by their [names](FileNames).
    #[serde(default)]
    pub files: BTreeMap<String, FileContent>,
    /// The paths and patterns that programs have searched for.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub lookups: BTreeMap<String, LookupResult>,
    /// Rashomon itself, if the run can only repeat exactly with the same build. It is not part of the system under test.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rashomon: Option<FileContent>,
    /// Whether further files may have been loaded, for example by a server with `trace = false`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_incomplete: bool,
}

impl LoadedFiles {
    /// Whether it has no images, files or lookups, and lacks none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.images.is_empty() && self.files.is_empty() && self.lookups.is_empty() && !self.is_incomplete
    }

    /// Adds what another run has loaded. A file that differs becomes [`FileContent::Changing`].
    pub fn add(&mut self, other: &Self) {
        self.is_incomplete |= other.is_incomplete;
        self.images.extend(other.images.clone());
        for (name, content) in &other.files {
            let known = self.files.entry(name.clone()).or_insert(*content);
            if known != content {
                *known = FileContent::Changing;
            }
        }
        for (lookup, result) in &other.lookups {
            self.lookups.entry(lookup.clone()).or_insert_with(|| result.clone()).add(result);
        }
    }

    /// The record without the files that have changed during or between its runs.
    #[must_use]
    pub fn stable(&self) -> Self {
        let mut stable = self.clone();
        stable.files.retain(|_, content| *content != FileContent::Changing);
        stable
    }

    /// The record without the lookups through which `later` has loaded no new file.
    ///
    /// Any new name is a reason to test again. But a name that nothing loads may be unrelated, and must not hide a violation.
    #[must_use]
    pub fn without_unused_lookups(&self, later: &Self) -> Self {
        let is_loaded = |path: &PathBuf| later.files.keys().any(|name| names::is_below(name, path));
        let mut rest = self.clone();
        rest.lookups.retain(|lookup, result| {
            let Some(later_result) = later.lookups.get(lookup) else { return false };
            result.new_paths(later_result, Path::new(lookup)).iter().any(is_loaded)
        });
        rest
    }

    /// Whether `other` has all of its files, with the same content.
    #[must_use]
    pub fn is_part_of(&self, other: &Self) -> bool {
        self.files.iter().all(|(name, content)| other.files.get(name) == Some(content))
    }

    /// The part that `known` lacks, or in which it differs.
    #[must_use]
    pub fn without(&self, known: &Self) -> Self {
        let mut rest = Self { rashomon: None, ..self.clone() };
        rest.images.retain(|name, digest| known.images.get(name) != Some(&*digest));
        rest.files.retain(|name, content| known.files.get(name) != Some(&*content));
        rest.lookups.retain(|lookup, result| known.lookups.get(lookup) != Some(&*result));
        rest
    }

    /// The names of all that differs between the two, for a message. `None` if they are of the same version.
    #[must_use]
    pub fn difference(&self, other: &Self) -> Option<String> {
        let is_other_build = self.rashomon.zip(other.rashomon).is_some_and(|(ours, theirs)| ours != theirs);
        let names = differing(&self.images, &other.images).chain(differing(&self.files, &other.files));
        let names =
            names.chain(self.lookups_with(|lookup, ours| {
                other.lookups.get(lookup).is_some_and(|theirs| theirs.differs_from(ours))
            }));
        list(names.chain(is_other_build.then_some("rashomon")))
    }

    /// The names of the files and lookups that have another content on this machine now, for a message.
    #[must_use]
    pub fn changed_on_disk(&self, names: &FileNames) -> Option<String> {
        let changed = self.files.iter().filter(|(name, content)| names.content(name) != **content);
        let lookups =
            self.lookups.iter().filter_map(|(lookup, result)| result.describe_change(lookup, names.project()));
        let lookups = Vec::from_iter(lookups);
        list(changed.map(|(name, _)| name).chain(&lookups).map(String::as_str))
    }

    fn lookups_with(&self, condition: impl Fn(&str, &LookupResult) -> bool) -> Vec<&str> {
        let selected = self.lookups.iter().filter(|(lookup, result)| condition(lookup, result));
        selected.map(|(lookup, _)| lookup.as_str()).collect()
    }

    /// A version for people: what the system declares, and a checksum of the files. Runs of the same version may have different ones.
    #[must_use]
    pub fn label(&self, declared: &str) -> String {
        if self.files.is_empty() {
            return declared.into();
        }
        format!("{declared}, files {:08x}", crc32fast::hash(format!("{:?}", self.files).as_bytes()))
    }
}

fn differing<'a, T: PartialEq>(
    ours: &'a BTreeMap<String, T>,
    theirs: &'a BTreeMap<String, T>,
) -> impl Iterator<Item = &'a str> {
    let differing = ours.iter().filter(move |(name, value)| theirs.get(*name).is_some_and(|other| other != *value));
    differing.map(|(name, _)| name.as_str())
}

fn list<'a>(names: impl Iterator<Item = &'a str>) -> Option<String> {
    // A missing file is also a lookup.
    let mut names = BTreeSet::from_iter(names).into_iter();
    let first = Vec::from_iter(names.by_ref().take(MAX_LISTED_NAMES)).join(", ");
    // Servers choose the names.
    let first = rashomon_verdict::printable(&first).to_string();
    match names.count() {
        _ if first.is_empty() => None,
        0 => Some(first),
        more => Some(format!("{first} and {more} more")),
    }
}
