//! Hides the stub library of Antithesis from the SDKs, which would send their assertions to it instead of to our files.
//!
//! The SDKs only look at one path. Instrumented programs are linked to the library, so it moves to where the loader still finds it.
//! A program may also call the library without an SDK, so the moved copy writes assertions to our files.

use std::env::consts::ARCH;
use std::fs::{File, Permissions};
use std::io::{self, Read, Write};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};

use nix::libc::{O_NOFOLLOW, O_NONBLOCK};
use rashomon_binary::redirect_to_file;
use rashomon_sandbox::{Container, PinnedPath, resolve_in};

use crate::sdk_output::{SDK_FOLDER_IN_CONTAINER, SDK_STUB};

const FOLDER: &str = "/usr/lib";
const NAME: &str = "libvoidstar.so";
/// It gets each assertion as JSON.
const REPORT_FUNCTION: &str = "fuzz_json_data";
const MAX_STUB_BYTES: u64 = 64 << 20;
/// The loader of musl searches this folder.
const FALLBACK_FOLDER: &str = "/usr/local/lib";

/// Moves the stub, whether it is in the image or in a volume. The layer may be that of an earlier start.
pub(super) fn hide_stub(container: &mut Container) -> io::Result<()> {
    let root = container.layer.root();
    let folder = other_library_folder(&root)?;
    let moved = folder.join(NAME);
    let mut stub = None;
    if resolve_in(&root, SDK_STUB.as_ref())?.is_file() {
        stub = Some(read_in(&root, SDK_STUB.as_ref())?);
        PinnedPath::remove_file(&root, FOLDER.as_ref(), NAME)?;
    }
    for mount in container.mounts.extract_if(.., |mount| mount.target == Path::new(SDK_STUB)) {
        stub = Some(read_in(&mount.base.canonicalize()?, &mount.source)?);
    }
    if let Some(stub) = stub {
        let library = with_output(stub)?;
        // There may be an earlier copy, or a link to the stub. If it stays, the next step fails.
        let _ = PinnedPath::remove_file(&root, &folder, NAME);
        let mut file = File::create_new(PinnedPath::new(&root, &moved)?.path())?;
        file.write_all(&library)?;
        file.set_permissions(Permissions::from_mode(0o755))?;
    }
    if let Some(libraries) = container.environment.get_mut("LD_PRELOAD") {
        *libraries = libraries.replace(SDK_STUB, &moved.to_string_lossy());
    }
    Ok(())
}

fn read_in(root: &Path, path: &Path) -> io::Result<Vec<u8>> {
    let pinned = PinnedPath::new(root, path)?;
    let file = File::options().read(true).custom_flags(O_NOFOLLOW | O_NONBLOCK).open(pinned.path())?;
    let mut bytes = Vec::new();
    file.take(MAX_STUB_BYTES).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Fails if the stub would still swallow assertions.
fn with_output(stub: Vec<u8>) -> io::Result<Vec<u8>> {
    if !stub.windows(REPORT_FUNCTION.len()).any(|bytes| bytes == REPORT_FUNCTION.as_bytes()) {
        return Ok(stub);
    }
    let output = format!("{SDK_FOLDER_IN_CONTAINER}/sdk-library.jsonl");
    let library = redirect_to_file(&stub, REPORT_FUNCTION, &output);
    library.ok_or_else(|| io::Error::other("it would hide assertions, and can't be patched; remove it from the image"))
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
