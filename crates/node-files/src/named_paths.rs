//! Finds the files that a run needs, in texts such as its plan and its environment variables.

use std::fs;
use std::path::{Path, PathBuf};

/// The entries of a folder whose paths occur in the text, such as `/tmp/project` for `python3 /tmp/project/server.py`.
pub fn entries_named_in(folder: &Path, text: &str) -> Vec<PathBuf> {
    if !is_named_in(folder, text) {
        return Vec::new();
    }
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    entries.map(|entry| entry.path()).filter(|path| is_named_in(path, text)).collect()
}

/// `/tmp/a` is named in `/tmp/a/b`, but not in `/tmp/ab`.
fn is_named_in(path: &Path, text: &str) -> bool {
    let Some(path) = path.to_str() else { return false };
    let continues_name = |next: char| next.is_alphanumeric() || "-_.".contains(next);
    text.split(path).skip(1).any(|rest| !rest.starts_with(continues_name))
}
