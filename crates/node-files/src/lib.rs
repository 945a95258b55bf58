//! The files that the programs of a run see, in real and in virtual time.
//!
//! They see the files of the machine through a [`Layer`], which keeps all their changes in memory. Clients and nodes share that layer,
//! but each node has another one for `/tmp` and the home folder. The controller stays outside, and writes the results.

mod layer;
pub mod mounts;
mod named_paths;
mod private_folder;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::{env, fs, io};

use serde::{Deserialize, Serialize};

pub use layer::{Layer, NodeMounts};
pub use named_paths::entries_named_in;

const TMP: &str = "/tmp";
/// Programs expect that they can add files to these folders, and to those in a home folder.
const SYSTEM_FOLDERS: [&str; 7] = [TMP, "/run", "/run/lock", "/var/cache", "/var/lib", "/var/log", "/var/tmp"];
const USER_FOLDERS: [&str; 5] = [".cache", ".config", ".local", ".local/share", ".local/state"];
/// The files of the kernel don't work through an overlay. A device accepts writes even if `/dev` is read-only.
const SYSTEM_MOUNTS: [(&str, Access); 5] = [
    ("/", Access::Layered),
    ("/dev", Access::ReadOnly),
    ("/dev/shm", Access::Layered),
    ("/proc", Access::Direct),
    ("/sys", Access::Direct),
];

/// The paths that matter to a run. Those that don't exist are ignored.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct RunPaths {
    /// The value of `HOME`.
    pub home: Option<PathBuf>,
    /// The folder of the description.
    pub project: Option<PathBuf>,
    /// The folder of the run. Programs see the changes of the controller there, which a layer may hide.
    pub results: Option<PathBuf>,
    /// The only files and folders in which the changes of programs are real.
    pub writable: Vec<PathBuf>,
}

/// What happens to the writes below a path.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Access {
    Layered,
    ReadOnly,
    Direct,
}

/// The layout of the files of a run. All paths are absolute and without links; the innermost one decides.
#[derive(Clone, Debug)]
pub struct NodeFiles {
    mounts: BTreeMap<PathBuf, Access>,
    /// The folders that must accept new files, even if the kernel only allows a part of the layer.
    expected: BTreeSet<PathBuf>,
    /// Each node has a layer of its own there.
    private: BTreeSet<PathBuf>,
    /// The parts of the private folders that nodes and clients share nevertheless.
    shared: BTreeSet<PathBuf>,
}

impl NodeFiles {
    /// Makes `/tmp` and the home folder private, if they can be listed.
    #[must_use]
    pub fn new(paths: &RunPaths) -> Self {
        let home = paths.home.as_deref().filter(|home| home.parent().is_some());
        let user_folders = Vec::from_iter(home.iter().flat_map(|home| USER_FOLDERS.map(|name| home.join(name))));

        let mut mounts = Vec::from(SYSTEM_MOUNTS.map(|(path, access)| (Path::new(path), access)));
        mounts.extend(paths.results.as_deref().map(|path| (path, Access::ReadOnly)));
        mounts.extend(paths.writable.iter().map(|path| (path.as_path(), Access::Direct)));
        let mounts = mounts.into_iter().filter_map(|(path, access)| Some((path.canonicalize().ok()?, access)));
        let mounts = BTreeMap::from_iter(mounts);

        let mut private = vec![PathBuf::from(TMP)];
        private.extend(home.map(PathBuf::from));
        // A cache is often on another disk.
        private.extend(user_folders.iter().filter(|folder| folder.is_symlink()).cloned());
        let mut private = existing(private);
        private.retain(|folder| !mounts.contains_key(folder) && fs::read_dir(folder).is_ok());

        let mut expected = user_folders;
        expected.extend(SYSTEM_FOLDERS.map(PathBuf::from));
        expected.extend(home.map(PathBuf::from));
        expected.extend(paths.project.clone());
        expected.extend(env::current_dir());
        let mut expected = existing(expected);
        expected.retain(|folder| folder.parent().is_some() && folder.is_dir());

        let mut files = Self { mounts, expected, private, shared: BTreeSet::new() };
        for path in paths.results.iter().chain(&paths.writable) {
            files.share(path);
        }
        files
    }

    /// Lets the nodes share an existing file or folder, unless it is one of the private folders.
    pub fn share(&mut self, path: &Path) {
        if let Ok(path) = path.canonicalize()
            && self.private.iter().any(|folder| path.starts_with(folder))
            && !self.private.contains(&path)
        {
            self.shared.insert(path);
        }
    }

    /// Lets the nodes share the entries of the private folders that a text names, such as `~/src` for `~/src/kv/server.py`.
    pub fn share_named_in(&mut self, text: &str) {
        for folder in self.private.clone() {
            for entry in entries_named_in(&folder, text) {
                // A program in `~/.local` is no reason to let nodes see each other's settings and caches.
                let is_hidden = entry.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"."));
                if !is_hidden || folder == Path::new(TMP) {
                    self.share(&entry);
                }
            }
        }
    }

    /// Lets the nodes share all that is in `/tmp` now. In virtual time, it only has what the run needs.
    pub fn share_entries_of_tmp(&mut self) -> io::Result<()> {
        for entry in fs::read_dir(TMP)? {
            self.share(&entry?.path());
        }
        Ok(())
    }

    /// Whether each node has its own copy of this file.
    #[must_use]
    pub fn is_private(&self, path: &Path) -> bool {
        let mut outer_paths = path.ancestors().take_while(|outer| !self.shared.contains(*outer));
        outer_paths.any(|outer| self.private.contains(outer))
    }
}

fn existing(paths: Vec<PathBuf>) -> BTreeSet<PathBuf> {
    paths.iter().filter_map(|path| path.canonicalize().ok()).collect()
}
