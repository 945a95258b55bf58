//! The files that a server writes outside of its disk, where a power loss takes nothing back.
//!
//! Most of them don't matter. A file is data if the server changes it after its start, and opens it for reading after a power loss.
//! Its name may be data if the server then looks it up, or lists its folder.

mod location;
mod names;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use rashomon_command::{AccessKind, FileAccess, OpenedPath};
use serde::{Deserialize, Serialize};

use location::{Fingerprint, Folder};

/// One file is enough to show that a power loss has missed data. Each folder needs two descriptors.
const MAX_FOLDERS: usize = 64;
const MAX_FILES: usize = 4096;
/// Temporary files are forgotten after this many new names.
const PRUNE_EVERY: usize = 1024;
const MAX_LISTED_FILES: usize = 3;
/// Fewer names may be locks and markers.
const MIN_NAMES_OF_DATA: usize = 8;

/// What a server has written outside of its disk after it had started.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct OutsideWrites {
    /// Some of the files.
    pub examples: Vec<PathBuf>,
    /// One that the server opened for reading after a power loss, or one of many names that it then used.
    pub data: Option<PathBuf>,
    /// The same, but it may be a log, a lock or shared memory, or the server has only looked for its name.
    pub possible_data: Option<PathBuf>,
    /// Whether the server has synced a file on its disk since its first start ended.
    pub has_synced_disk: bool,
}

#[derive(Debug, Default)]
pub(crate) struct OutsideFiles {
    folders: BTreeMap<PathBuf, Folder>,
    files: BTreeMap<OpenedPath, OutsideFile>,
    new_names: usize,
    /// What a server writes while it starts, such as its configuration, is no data of clients.
    is_serving: bool,
    /// The missed files that the server has looked up or listed.
    used_names: BTreeSet<PathBuf>,
    data: Option<PathBuf>,
    possible_data: Option<PathBuf>,
}

#[derive(Debug, Default)]
struct OutsideFile {
    /// When the server had started, or when it first opened the file after that.
    fingerprint: Option<Fingerprint>,
    has_changed: bool,
    /// Whether it still has content that a power loss has missed.
    is_missed: bool,
}

fn fingerprint(folders: &BTreeMap<PathBuf, Folder>, file: &OpenedPath) -> Option<Fingerprint> {
    location::fingerprint(folders.get(file.path.parent()?)?, file)
}

impl OutsideFiles {
    pub(crate) fn note_access(&mut self, mount_point: &Path, access: &FileAccess) {
        let path = &access.file.path;
        if (access.is_write() || (access.kind == AccessKind::CreateName && self.accepts_names()))
            && !names::is_never_data(path)
            && let Some(folder) = location::folder_outside_of(mount_point, access)
        {
            self.add(&access.file, folder);
        }
        if self.data.is_some() {
            return;
        }
        if access.is_read() && self.folders.contains_key(path) {
            self.note_listing(path);
        }
        let Some(file) = self.files.get_mut(&access.file).filter(|file| file.is_missed) else { return };
        let current = fingerprint(&self.folders, &access.file);
        if access.is_replacement() || current.is_none() {
            file.is_missed = false;
        } else if access.is_read() && matches!(current, Some(Fingerprint::Content(_))) {
            let is_doubtful = access.is_write() && names::may_be_disposable(path);
            let example = if is_doubtful { &mut self.possible_data } else { &mut self.data };
            *example = Some(path.clone());
        } else if access.shows_existence() {
            self.note_used_name(&access.file);
        }
    }

    /// Some servers create thousands of folders. They must leave capacity for files.
    fn accepts_names(&self) -> bool {
        self.is_serving && self.files.len() < MAX_FILES / 2 && self.folders.len() < MAX_FOLDERS / 2
    }

    fn note_listing(&mut self, folder: &Path) {
        let missed = self.files.iter().filter(|(_, state)| state.is_missed).map(|(file, _)| file);
        let listed = Vec::from_iter(missed.filter(|file| file.path.parent() == Some(folder)).cloned());
        for file in &listed {
            self.note_used_name(file);
        }
    }

    /// The server has found a name that a real power loss might have removed.
    fn note_used_name(&mut self, file: &OpenedPath) {
        if self.data.is_some() || self.used_names.contains(&file.path) || names::may_be_disposable(&file.path) {
            return;
        }
        let Some(current) = fingerprint(&self.folders, file) else { return };
        self.used_names.insert(file.path.clone());
        if self.used_names.len() >= MIN_NAMES_OF_DATA {
            self.data = Some(file.path.clone());
        } else if current != Fingerprint::Folder {
            // Many servers create a few folders for temporary files when they first need them.
            self.possible_data = Some(file.path.clone());
        }
    }

    pub(crate) fn set_serving(&mut self, is_serving: bool) {
        for (path, file) in &mut self.files {
            let current = fingerprint(&self.folders, path);
            file.has_changed |= self.is_serving && current.is_some() && current != file.fingerprint;
            file.fingerprint = current;
        }
        self.is_serving = is_serving;
    }

    pub(crate) fn note_power_loss(&mut self) {
        self.set_serving(false);
        for file in self.files.values_mut() {
            file.is_missed = file.has_changed;
        }
    }

    pub(crate) fn summary(&mut self, has_synced_disk: bool) -> OutsideWrites {
        self.set_serving(self.is_serving);
        let changed = self.files.iter().filter(|(_, file)| file.has_changed);
        OutsideWrites {
            examples: changed.take(MAX_LISTED_FILES).map(|(file, _)| file.path.clone()).collect(),
            data: self.data.clone(),
            possible_data: self.possible_data.clone(),
            has_synced_disk,
        }
    }

    fn add(&mut self, file: &OpenedPath, folder: Folder) {
        let Some(parent) = file.path.parent() else { return };
        let is_new = !self.files.contains_key(file);
        if is_new {
            self.new_names += 1;
            if self.new_names.is_multiple_of(PRUNE_EVERY) {
                let find = |file: &OpenedPath| location::find(self.folders.get(file.path.parent()?)?, file);
                self.files.retain(|file, _| find(file).is_some());
            }
        }
        if self.folders.len() >= MAX_FOLDERS && !self.folders.contains_key(parent) {
            // The files of a start, such as unpacked libraries, must not keep the data out.
            let Some((evicted, _)) = self.folders.pop_last() else { return };
            self.files.retain(|file, _| file.path.parent() != Some(evicted.as_path()));
        }
        // The server may have replaced the folder.
        self.folders.insert(parent.into(), folder);
        if is_new && self.files.len() >= MAX_FILES {
            // The same goes for many files in one folder.
            self.files.pop_last();
        }
        if is_new {
            let fingerprint = fingerprint(&self.folders, file);
            self.files.insert(file.clone(), OutsideFile { fingerprint, ..OutsideFile::default() });
        }
    }
}
