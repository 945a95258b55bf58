//! Imports go in one direction.

use std::fs;
use std::path::Path;

/// The top-level modules. Each may import only those before it.
const MODULES: &[&str] = &[
    "options",
    "budget",
    "minimize",
    "operation",
    "report",
    "model",
    "search",
    "linearizability",
    "recorded",
    "properties",
    "transactions",
    "models",
    "sequential",
    "verify",
    "catalog",
    "checker",
    "timeline",
    "assertion",
    "recorder",
];

/// The modules whose verdicts `verify` checks again, so it must not call them.
const ALGORITHMS: &[&str] = &["search", "linearizability", "models", "sequential"];

/// The first segment of each `crate::` path in a file or folder, without comments and unit tests.
fn imports(path: &Path) -> Vec<String> {
    if path.is_dir() {
        return fs::read_dir(path).unwrap().flat_map(|entry| imports(&entry.unwrap().path())).collect();
    }
    let text = fs::read_to_string(path).unwrap();
    let lines = text.lines().take_while(|line| *line != "#[cfg(test)]");
    let code = lines.filter(|line| !line.trim_start().starts_with("//"));
    let paths = code.flat_map(|line| line.split("crate::").skip(1));
    paths.map(|path| path.chars().take_while(|c| c.is_alphanumeric() || *c == '_').collect()).collect()
}

#[test]
fn modules_import_only_earlier_modules() {
    for entry in fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("src")).unwrap() {
        let path = entry.unwrap().path();
        let module = path.file_stem().unwrap().to_str().unwrap();
        if module == "lib" {
            continue;
        }
        let rank = MODULES.iter().position(|name| *name == module).unwrap_or_else(|| panic!("add {module} to MODULES"));
        for import in imports(&path) {
            assert!(MODULES[..=rank].contains(&import.as_str()), "{module} must not import crate::{import}");
            assert!(module != "verify" || !ALGORITHMS.contains(&import.as_str()), "verify must not import {import}");
        }
    }
}
