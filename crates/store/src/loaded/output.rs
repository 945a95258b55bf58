//! What a run creates on this machine. A later run may find it, but it is not part of the version.

use std::collections::BTreeSet;
use std::env;
use std::ffi::OsString;
use std::path::{Path, PathBuf};

use super::lookups::is_python_cache;

/// They get the output of all programs on the machine.
const TEMPORARY_FOLDERS: [&str; 2] = ["/tmp", "/var/tmp"];

/// The files, folders and links that a run has tried to create.
pub struct RunOutput {
    created: BTreeSet<PathBuf>,
    /// Those that contain output at any depth, also the results.
    folders: BTreeSet<PathBuf>,
    /// The folder and the extension of each created file.
    kinds: BTreeSet<(PathBuf, OsString)>,
}

impl RunOutput {
    /// `created` has the absolute paths that the processes of the run have tried to create.
    pub fn new(mut created: BTreeSet<PathBuf>, run_folder: &Path, project: &Path) -> Self {
        created.retain(|path| !is_python_cache(path));
        let mut parents = Vec::from_iter(created.iter().filter_map(|path| path.parent()).map(Path::to_owned));
        parents.push(project.to_owned());
        parents.extend(run_folder.canonicalize());
        parents.extend(env::current_dir());
        parents.push(env::temp_dir());
        parents.extend(TEMPORARY_FOLDERS.map(PathBuf::from));
        let folders = parents.iter().flat_map(|path| path.ancestors()).map(Path::to_owned).collect();
        let kinds = created.iter().filter_map(|path| kind_of(path)).collect();
        Self { created, folders, kinds }
    }

    /// Whether the path may only exist because of the run.
    pub fn contains(&self, path: &Path) -> bool {
        self.created.contains(path) || self.is_in(path)
    }

    /// Whether there is output in or below this folder.
    pub fn is_in(&self, folder: &Path) -> bool {
        self.folders.contains(folder)
    }

    /// Whether it looks like the output of an earlier run, such as yesterday's log beside today's.
    pub fn resembles(&self, path: &Path) -> bool {
        path.exists() && kind_of(path).is_some_and(|kind| self.kinds.contains(&kind))
    }
}

/// Whether unrelated programs keep adding names to the folder.
pub fn is_temporary_folder(folder: &Path) -> bool {
    folder == env::temp_dir() || TEMPORARY_FOLDERS.iter().any(|temporary| folder == Path::new(temporary))
}

fn kind_of(path: &Path) -> Option<(PathBuf, OsString)> {
    Some((path.parent()?.to_owned(), path.extension()?.to_owned()))
}
