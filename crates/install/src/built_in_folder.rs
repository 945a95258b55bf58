//! Files that are part of the binary, and are written to the cache when a run needs them.

use std::error::Error;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use crate::atomic_folder::create_atomically;

/// A folder with descriptions and their clients that is part of the binary.
#[derive(Debug)]
pub struct BuiltInFolder {
    /// The name of its copy in the cache. It must change with the content.
    pub name: &'static str,
    /// The name and the content of each file. Those that end with `.toml` are descriptions.
    pub files: &'static [(&'static str, &'static str)],
}

impl BuiltInFolder {
    /// Creates the folder, unless it exists. Scripts are executable.
    pub fn write_to(&self, folder: &Path) -> Result<(), Box<dyn Error + Send + Sync>> {
        if folder.is_dir() {
            return Ok(());
        }
        create_atomically(folder, |fresh| {
            for (name, content) in self.files {
                let path = fresh.join(name);
                let mode = if content.starts_with("#!") { 0o755 } else { 0o644 };
                let written =
                    fs::write(&path, content).and_then(|()| fs::set_permissions(&path, Permissions::from_mode(mode)));
                written.map_err(|error| format!("writing {}: {error}", path.display()))?;
            }
            Ok(())
        })
    }
}
