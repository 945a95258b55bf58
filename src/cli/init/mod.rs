//! `rashomon init`: creates a folder with a small server, a client and their description, as a start for testing your
//! own server.

mod compose;

use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, anyhow};
use clap::{Args, ValueEnum};

use super::Failure;
use rashomon_plan::quote;

#[derive(Args)]
pub(crate) struct InitArgs {
    /// Folder to create; its name becomes the name of the system
    #[arg(required_unless_present = "from")]
    folder: Option<PathBuf>,
    /// Describe the services of this compose file instead of an example [default folder: that of the file]
    #[arg(long, value_name = "FILE", conflicts_with = "language")]
    from: Option<PathBuf>,
    /// Language of the client program; `http` needs no program, only a TOML file
    #[arg(long, value_enum, default_value_t = Language::Python)]
    language: Language,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
enum Language {
    Python,
    Go,
    Javascript,
    Rust,
    Http,
}

/// A file of `examples/`, where it is tested.
macro_rules! example {
    ($path:literal) => {
        include_str!(concat!("../../../examples/", $path))
    };
}

const SERVER: (&str, &str) = ("server.py", example!("python/server.py"));

impl Language {
    /// The description, and the other files with their names.
    fn files(self) -> (&'static str, &'static [(&'static str, &'static str)]) {
        match self {
            Self::Python => (example!("python/kv.toml"), &[SERVER, ("client.py", example!("python/client.py"))]),
            Self::Go => (
                example!("go/kv.toml"),
                &[("server.go", example!("go/server.go")), ("client.go", example!("go/client.go"))],
            ),
            Self::Javascript => {
                (example!("javascript/kv.toml"), &[SERVER, ("client.js", example!("javascript/client.js"))])
            }
            Self::Rust => (
                include_str!("kv.toml"),
                // Links to `examples/rust-client/`: `cargo package` leaves out folders with a Cargo.toml.
                &[SERVER, ("Cargo.toml", include_str!("manifest.toml")), ("src/main.rs", include_str!("client.rs"))],
            ),
            Self::Http => (example!("python/http.toml"), &[SERVER]),
        }
    }
}

/// Writes the files, and prints the command for the first test. Existing files are never changed.
pub(crate) fn run(args: &InitArgs) -> Result<ExitCode, Failure> {
    if let Some(file) = &args.from {
        return compose::run(file, args.folder.as_deref());
    }
    let folder = &args.folder.clone().unwrap_or_default();
    let name = folder.file_name().and_then(|name| name.to_str()).unwrap_or_default();
    let is_name = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
    if !name.starts_with(|c: char| c.is_ascii_lowercase()) || !name.chars().all(is_name) {
        return Err(Failure::Input(anyhow!("{name:?} can't be a name: use lower-case letters, digits and dashes")));
    }
    let (description, others) = args.language.files();
    let description = description.replace("name = \"kv\"", &format!("name = \"{name}\"")).replace("../python/", "./");
    let description = description + include_str!("safe.toml");
    let toml = format!("{name}.toml");
    let mut files = vec![(toml.as_str(), description.as_str())];
    files.extend(others);
    create(folder, &files)?;
    let path = folder.join(&toml);
    outln!("\n`command` in {toml} starts the server. `--set bug=lost-writes --nemesis kill` shows a failure.");
    outln!("\nRun the first test:\n\n  rashomon test {} --time-limit 10s", quote(&path.to_string_lossy()));
    Ok(ExitCode::SUCCESS)
}

/// Writes files, each with its name and content, unless one of them exists.
fn create(folder: &Path, files: &[(&str, &str)]) -> Result<(), Failure> {
    if let Some((existing, _)) = files.iter().find(|(file, _)| folder.join(file).symlink_metadata().is_ok()) {
        let path = folder.join(existing);
        return Err(Failure::Input(anyhow!("{} exists already: choose another folder", path.display())));
    }
    for (file, content) in files {
        let path = folder.join(file);
        let write = || {
            fs::create_dir_all(path.parent().unwrap_or(folder))?;
            File::create_new(&path)?.write_all(content.as_bytes())
        };
        write().with_context(|| format!("writing {}", path.display())).map_err(Failure::Internal)?;
        outln!("created {}", path.display());
    }
    Ok(())
}
