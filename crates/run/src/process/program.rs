//! The program `rashomon`, whose subcommands run sandboxes, the supervisor and some nodes. The library has to find it first.

use std::env;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::OnceLock;

/// The running program, even if its file was replaced meanwhile.
pub(crate) const THIS_PROGRAM: &str = "/proc/self/exe";
const VARIABLE: &str = "RASHOMON_PROGRAM";
const VERSION: &str = env!("CARGO_PKG_VERSION");

static PROGRAM: OnceLock<Result<PathBuf, MissingProgram>> = OnceLock::new();

/// There is no program `rashomon` with the version of this library.
#[derive(Clone, Debug, thiserror::Error)]
#[error(
    "real servers need the program rashomon {VERSION}, but {reason}. Run `cargo install --locked --path .` in the source folder of \
     Rashomon, or set {VARIABLE} to the path of the program"
)]
pub struct MissingProgram {
    reason: String,
}

/// Declares that this process is the program `rashomon`. Its `main` calls this first.
pub fn use_this_program() {
    PROGRAM.get_or_init(|| Ok(THIS_PROGRAM.into()));
}

/// The absolute path of the program `rashomon`.
///
/// # Errors
/// It was not found, or has another version.
pub fn program() -> Result<&'static Path, MissingProgram> {
    let found = PROGRAM.get_or_init(|| find().map_err(|reason| MissingProgram { reason }));
    found.as_deref().map_err(Clone::clone)
}

fn find() -> Result<PathBuf, String> {
    let path = match env::var_os(VARIABLE).filter(|path| !path.is_empty()) {
        Some(path) => path.into(),
        None => {
            let search_path = env::var_os("PATH").unwrap_or_default();
            let folders = build_folder().into_iter().chain(env::split_paths(&search_path));
            folders.map(|folder| folder.join("rashomon")).find(|path| path.is_file()).ok_or("it is not in the PATH")?
        }
    };
    let failed = |error| format!("starting {} failed: {error}", path.display());
    // Runs have other working directories.
    let absolute = path.canonicalize().map_err(failed)?;
    let output = Command::new(&absolute).arg("--version").stdin(Stdio::null()).output().map_err(failed)?;
    let output = String::from_utf8_lossy(&output.stdout);
    let version = output.lines().next().unwrap_or_default();
    // The plans and results that the two exchange have no stable format.
    if version != format!("rashomon {VERSION}") {
        return Err(format!("{} is {version:?}", path.display()));
    }
    Ok(absolute)
}

/// For a test in `target/debug/deps`, the folder `target/debug`. A program there was built from the same source.
fn build_folder() -> Option<PathBuf> {
    let test = env::current_exe().ok()?;
    let tests = test.parent().filter(|folder| folder.ends_with("deps"))?;
    tests.parent().map(Into::into)
}
