//! Finds the project of a saved plan in another checkout, for example after a run in CI.

use std::env;
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::loaded::{FileContent, LoadedFiles};

/// The text of the plan with the new folder of its description. `None` if the old one still exists, or no other fits.
pub(crate) fn with_moved_project(text: &str, plan_path: &Path, loaded: &LoadedFiles) -> Option<String> {
    let mut plan: Value = serde_json::from_str(text).ok()?;
    let folder = plan.pointer_mut("/system/description/folder")?;
    let old = folder.as_str().map(Path::new).filter(|old| !old.exists())?;
    let new = candidates(old, plan_path).into_iter().find(|folder| has_files(folder, loaded))?;
    *folder = new.to_str()?.into();
    Some(plan.to_string())
}

/// Each end of the old path, the longest first, below the working directory and below the folders around the plan.
fn candidates(old: &Path, plan_path: &Path) -> Vec<PathBuf> {
    let current = env::current_dir().ok();
    let names = Vec::from_iter(old.iter().skip(1));
    let mut candidates = Vec::new();
    for base in current.as_deref().into_iter().chain(plan_path.ancestors().skip(1)) {
        for start in 0..=names.len() {
            candidates.push(base.iter().chain(names[start..].iter().copied()).collect());
        }
    }
    candidates
}

/// Whether the folder has a file that the run has loaded from its project. The others may have to be built first.
fn has_files(folder: &Path, loaded: &LoadedFiles) -> bool {
    let existing = loaded.files.iter().filter(|(_, content)| **content != FileContent::Missing);
    let names_with = |prefix| Vec::from_iter(existing.clone().filter(|(name, _)| name.starts_with(prefix)));
    // A file outside of the folder also fits its neighbors.
    let files = ["./", "../"].map(names_with).into_iter().find(|files| !files.is_empty());
    folder.is_dir() && files.is_none_or(|files| files.iter().any(|(name, _)| folder.join(name).is_file()))
}
