//! Finds the programs of this machine.

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::{env, fs};

/// The folders of programs in a Debian package, in the order of the search.
pub(crate) const FOLDERS: [&str; 6] = ["usr/local/bin", "usr/bin", "bin", "usr/local/sbin", "usr/sbin", "sbin"];

/// The path of a program that is installed on this machine.
#[must_use]
pub fn on_machine(name: &str) -> Option<PathBuf> {
    // The PATH of ordinary users often lacks the folders of the administrator.
    on_path(name)
        .or_else(|| FOLDERS.iter().map(|folder| Path::new("/").join(folder).join(name)).find(|path| is_here(path)))
}

pub(crate) fn on_path(name: &str) -> Option<PathBuf> {
    env::split_paths(&env::var_os("PATH")?).map(|folder| folder.join(name)).find(|path| is_here(path))
}

pub(crate) fn is_here(path: &Path) -> bool {
    path.metadata().is_ok_and(|meta| is_program(&meta))
}

pub(crate) fn is_program(meta: &fs::Metadata) -> bool {
    meta.is_file() && meta.permissions().mode() & 0o111 != 0
}
