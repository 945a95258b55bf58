//! What any release has stored opens whole and means the same, and no format changes without a new version.

mod migrations;
mod probe;
mod releases;
mod schemas;
mod strictness;

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

/// A path below the top folder of the repository.
fn in_repository(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(path)
}

fn read_json(path: &Path) -> Value {
    serde_json::from_slice(&fs::read(path).unwrap()).unwrap()
}
