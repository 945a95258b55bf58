//! Creates folders in the cache that other processes see complete or not at all.

use std::error::Error;
use std::fs;
use std::path::{Path, PathBuf};

/// Lets `write` fill a new folder, and renames that. Of several processes that do so at the same time, the first one wins.
pub fn create_atomically(
    folder: &Path,
    write: impl FnOnce(&Path) -> Result<(), Box<dyn Error + Send + Sync>>,
) -> Result<(), Box<dyn Error + Send + Sync>> {
    let fresh = PathBuf::from(format!("{}.{}.unfinished", folder.display(), std::process::id()));
    fs::create_dir_all(&fresh).map_err(|error| format!("creating {}: {error}", fresh.display()))?;
    let created = write(&fresh).and_then(|()| match fs::rename(&fresh, folder) {
        Err(error) if !folder.is_dir() => Err(format!("creating {}: {error}", folder.display()).into()),
        _ => Ok(()),
    });
    // If it was renamed, there is nothing to remove.
    let _ = fs::remove_dir_all(&fresh);
    created
}
