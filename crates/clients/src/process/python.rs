//! Lets programs import the Python package `rashomon` in the version of this binary, without installing it.

use std::env;
use std::ffi::{OsStr, OsString};
use std::path::PathBuf;
use std::process::Command;
use std::sync::LazyLock;

use rashomon_custom::PYTHON_PACKAGE;
use rashomon_install::{BuiltInFolder, Installer};

/// `None` if the cache can't be written. Then programs need the wheel.
static FOLDER: LazyLock<Option<PathBuf>> = LazyLock::new(|| {
    let hash = blake3::hash(format!("{PYTHON_PACKAGE:?}").as_bytes());
    let folder = Installer::new().ok()?.cache().join("python").join(&hash.to_hex()[..16]);
    BuiltInFolder { name: "python", files: PYTHON_PACKAGE }.write_to(&folder).ok().map(|()| folder)
});

/// Appends the package to the `PYTHONPATH` of the command.
pub fn provide_python_package(command: &mut Command) {
    let own = command.get_envs().find(|(name, _)| *name == "PYTHONPATH").map(|(_, path)| path.map(OsStr::to_owned));
    let before: Option<OsString> = own.unwrap_or_else(|| env::var_os("PYTHONPATH"));
    if let Ok(path) = env::join_paths(before.iter().flat_map(env::split_paths).chain(FOLDER.clone())) {
        command.env("PYTHONPATH", path);
    }
    // The folder of a description may be read-only, or under version control.
    command.env("PYTHONDONTWRITEBYTECODE", "1");
}
