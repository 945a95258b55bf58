//! Finds the files that the commands of a system may run: those that they name, and the code beside them.
//!
//! Other files don't count. Logs and results are often in the same folder, and they change while a campaign runs.

use std::collections::{BTreeSet, VecDeque};
use std::env;
use std::fs::{self, File};
use std::io::Read;
use std::path::{Path, PathBuf};

/// The search ends after this many files and folders.
const MAX_ENTRIES: usize = 200_000;
/// Only the beginning of a script is searched for paths.
const SCRIPT_BYTES: u64 = 1 << 20;
/// The extensions of scripts, which import files beside them.
const SCRIPTS: &str = "bash cjs clj exs groovy jl js lua mjs php pl py rb sh tcl ts";
/// The extensions of other code, libraries and configuration.
const OTHER_CODE: &str = "beam c cc cfg class conf cpp cs dll edn erl ex go h hpp hs ini jar java kt lock ml mod node pm properties rs scala so \
                          sql sum swift wasm yaml yml zig";
/// A folder with one of these files has results or a cache.
const SKIPPED_FOLDERS: [&str; 3] = ["plan.json", "campaign.json", "CACHEDIR.TAG"];

/// Folders of the machine. Only single files in them count.
const SYSTEM_FOLDERS: [&str; 9] = ["/dev", "/etc", "/lib", "/proc", "/run", "/sys", "/usr", "/var/lib", "/var/log"];
/// Variables with folders from which programs load code.
const SEARCH_PATHS: [&str; 4] = ["CLASSPATH", "LD_LIBRARY_PATH", "NODE_PATH", "PYTHONPATH"];

/// The files that were found so far.
#[derive(Default)]
pub(super) struct CodeFiles {
    /// Canonical paths.
    files: BTreeSet<PathBuf>,
    /// Folders that are not searched yet.
    folders: VecDeque<PathBuf>,
}

impl CodeFiles {
    /// Adds a file, without the code beside it.
    pub(super) fn add_file(&mut self, path: &Path) {
        self.files.extend(path.canonicalize().ok().filter(|path| path.is_file()));
    }

    /// Adds the code in a folder and below it.
    pub(super) fn add_folder(&mut self, path: &Path) {
        self.folders.extend(path.canonicalize().ok());
    }

    /// Adds the programs in `PATH` that a command names.
    pub(super) fn add_programs(&mut self, command: &str) {
        let folders = env::var_os("PATH").unwrap_or_default();
        for name in words(command).filter(|word| !word.contains('/')) {
            if let Some(path) = env::split_paths(&folders).map(|folder| folder.join(name)).find(|path| path.is_file()) {
                self.add_file(&path);
            }
        }
    }

    /// Adds the files and folders that a text names, and the code that those files name. Paths are relative to `folder`.
    pub(super) fn add_named(&mut self, text: &str, folder: &Path) {
        for word in words(text).chain([text]) {
            self.add_path(word, folder);
            let path = folder.join(word);
            let script = path.is_file().then(|| beginning(&path, SCRIPT_BYTES)).filter(|bytes| !bytes.contains(&0));
            let file_folder = path.parent().unwrap_or(folder);
            for word in words(&String::from_utf8_lossy(&script.unwrap_or_default())).filter(|word| word.contains('/')) {
                // Scripts often begin a path with their own folder: `$HERE/../lib`.
                let word = word.find("../").map_or(word, |start| &word[start..]);
                if file_folder.join(word).is_dir() || is_code(&file_folder.join(word)) {
                    self.add_path(word, file_folder);
                }
            }
        }
    }

    /// Adds the code in the search paths that servers inherit.
    pub(super) fn add_search_paths(&mut self) {
        for value in SEARCH_PATHS.into_iter().filter_map(|name| env::var(name).ok()) {
            value.split(':').filter(|word| word.starts_with('/')).for_each(|word| self.add_path(word, Path::new("/")));
        }
    }

    fn add_path(&mut self, word: &str, folder: &Path) {
        // A template or a pattern may name any file in its folder: `../bin/server-{{ settings.build }}`, `lib/*`.
        let fixed = word.find(['{', '*']).map(|start| &word[..start]);
        let word = fixed.and_then(|fixed| fixed.rsplit_once('/')).map_or(word, |(parent, _)| parent);
        let path = folder.join(word);
        let is_relative = Path::new(word).is_relative();
        if path.is_file() && !path.starts_with("/proc") && !path.starts_with("/sys") {
            self.add_file(&path);
            // What is beside `/usr/bin/env` is unrelated.
            if is_relative {
                self.add_folder(path.parent().unwrap_or(folder));
            }
            if let Some(script) = path.canonicalize().ok().filter(|path| has_extension(path, SCRIPTS)) {
                self.add_folder(script.parent().unwrap_or(folder));
            }
        } else if path.is_dir() && Path::new(word).file_name().is_some() && (is_relative || may_be_user_code(&path)) {
            self.add_folder(&path);
        }
    }

    /// All files, and whether all folders were searched to their end.
    pub(super) fn search(mut self) -> (BTreeSet<PathBuf>, bool) {
        let mut searched = BTreeSet::new();
        let mut entries = 0;
        while let Some(folder) = self.folders.pop_front() {
            if !searched.insert(folder.clone()) {
                continue;
            }
            let visible = fs::read_dir(&folder).into_iter().flatten().flatten();
            let visible = visible.filter(|entry| !entry.file_name().as_encoded_bytes().starts_with(b"."));
            for path in visible.map(|entry| entry.path()).collect::<BTreeSet<_>>() {
                entries += 1;
                if entries > MAX_ENTRIES {
                    return (self.files, false);
                } else if is_code(&path) {
                    self.add_file(&path);
                } else if path.is_dir() && !SKIPPED_FOLDERS.iter().any(|name| path.join(name).exists()) {
                    self.add_folder(&path);
                }
            }
        }
        (self.files, true)
    }
}

/// The words of a command that may be paths. The target of `>` is left out: it is written, not run.
fn words(text: &str) -> impl Iterator<Item = &str> {
    let parts = text.split('>').enumerate();
    parts.flat_map(|(index, part)| {
        let words = part.split(|char: char| char.is_whitespace() || "\"'=:,;&|<".contains(char));
        words.filter(|word| !word.is_empty()).skip(usize::from(index > 0))
    })
}

/// Whether an absolute path may be the user's code. `/tmp` and `/data` are not: they may also be the paths of requests.
fn may_be_user_code(folder: &Path) -> bool {
    folder.components().count() > 2 && !SYSTEM_FOLDERS.iter().any(|system| folder.starts_with(system))
}

fn has_extension(path: &Path, extensions: &str) -> bool {
    path.extension().is_some_and(|extension| extensions.split(' ').any(|known| extension == known))
}

fn is_code(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    if !path.is_file() {
        false
    } else if name.ends_with(".toml") {
        // A change of a campaign file or of the known findings keeps the finished runs.
        let text = String::from_utf8_lossy(&beginning(path, SCRIPT_BYTES)).into_owned();
        !text.contains("[[runs]]") && !text.contains("[[known]]")
    } else if name.ends_with(".json") {
        ["package", "config", "settings"].iter().any(|part| name.contains(part))
    } else {
        has_extension(path, SCRIPTS)
            || has_extension(path, OTHER_CODE)
            || name == "Makefile"
            || matches!(beginning(path, 4)[..], [b'#', b'!', ..] | [0x7f, b'E', b'L', b'F'])
    }
}

/// The first bytes of a file. Empty if it can't be read.
fn beginning(path: &Path, length: u64) -> Vec<u8> {
    let mut bytes = Vec::new();
    File::open(path).and_then(|file| file.take(length).read_to_end(&mut bytes)).map_or(Vec::new(), |_| bytes)
}
