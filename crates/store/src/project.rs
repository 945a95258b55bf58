//! A project is a folder with a [project file](FILE). `rashomon test` runs its regression tests, and then its searches.

use std::env;
use std::path::{Path, PathBuf};

/// The campaign file of a project.
pub const FILE: &str = "rashomon.toml";
/// The folder with the regression tests, beside the project file.
pub const REGRESSIONS: &str = "regressions";

/// The project that contains the current folder, as a relative path such as `../..`. The path is empty for the current folder itself.
#[must_use]
pub fn current() -> Option<PathBuf> {
    let current = env::current_dir().ok()?;
    let project = containing(&current)?;
    let below = current.strip_prefix(project).ok()?;
    Some(below.components().map(|_| "..").collect())
}

/// The innermost project that contains this folder.
pub(crate) fn containing(folder: &Path) -> Option<&Path> {
    folder.ancestors().find(|ancestor| ancestor.join(FILE).is_file())
}

/// Whether a campaign file is that of a project.
#[must_use]
pub fn is_project_file(path: &Path) -> bool {
    path.file_name().is_some_and(|name| name == FILE)
}
