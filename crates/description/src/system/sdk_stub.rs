//! Hides the stub library of Antithesis from the SDKs, which would send their assertions to it instead of to our files.
//!
//! The SDKs only look at one path. Instrumented programs are linked to the library, so it moves to where the loader still finds it.

use std::env::consts::ARCH;
use std::io;
use std::path::{Path, PathBuf};

use rashomon_sandbox::{Container, PinnedPath, copy_tree, resolve_in};

use crate::sdk_output::SDK_STUB;

const FOLDER: &str = "/usr/lib";
const NAME: &str = "libvoidstar.so";
/// The loader of musl searches this folder.
const FALLBACK_FOLDER: &str = "/usr/local/lib";

/// Moves the stub, whether it is in the image or in a volume. The layer may be that of an earlier start.
pub(super) fn hide_stub(container: &mut Container) -> io::Result<()> {
    let root = container.layer.root();
    let moved = other_library_folder(&root)?.join(NAME);
    if resolve_in(&root, SDK_STUB.as_ref())?.is_file() {
        if !resolve_in(&root, &moved)?.exists() {
            let stub = PinnedPath::new(&root, SDK_STUB.as_ref())?;
            copy_tree(stub.path(), PinnedPath::new(&root, &moved)?.path(), None)?;
        }
        PinnedPath::remove_file(&root, FOLDER.as_ref(), NAME)?;
    }
    for mount in container.mounts.iter_mut().filter(|mount| mount.target == Path::new(SDK_STUB)) {
        mount.target.clone_from(&moved);
    }
    if let Some(libraries) = container.environment.get_mut("LD_PRELOAD") {
        *libraries = libraries.replace(SDK_STUB, &moved.to_string_lossy());
    }
    Ok(())
}

/// A default folder of the loader, as on Debian or Fedora.
fn other_library_folder(root: &Path) -> io::Result<PathBuf> {
    let original = resolve_in(root, FOLDER.as_ref())?;
    for folder in [format!("/usr/lib/{ARCH}-linux-gnu"), "/usr/lib64".into()] {
        let resolved = resolve_in(root, folder.as_ref())?;
        if resolved != original && resolved.is_dir() {
            return Ok(folder.into());
        }
    }
    Ok(FALLBACK_FOLDER.into())
}
