//! The rules for dependencies between the crates of the workspace, as the architecture page states them.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde::Deserialize;

/// The part of the output of `cargo metadata` that is needed here.
#[derive(Deserialize)]
struct Metadata {
    packages: Vec<Package>,
    workspace_root: PathBuf,
}

#[derive(Deserialize)]
struct Package {
    manifest_path: PathBuf,
    dependencies: Vec<Dependency>,
}

#[derive(Deserialize)]
struct Dependency {
    /// `None` for a crate from a registry.
    path: Option<PathBuf>,
}

/// The folders of each crate and of a crate that it or its tests depend on, relative to the top folder. The folder of the crate
/// `rashomon` is empty.
fn dependencies() -> BTreeSet<(PathBuf, PathBuf)> {
    let arguments = ["metadata", "--no-deps", "--offline", "--format-version", "1"];
    let output = Command::new(env!("CARGO")).args(arguments).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let Metadata { packages, workspace_root } = serde_json::from_slice(&output.stdout).unwrap();
    let relative = |folder: &Path| folder.strip_prefix(&workspace_root).unwrap().to_owned();
    let mut pairs = BTreeSet::new();
    for package in &packages {
        let user = relative(package.manifest_path.parent().unwrap());
        let local = package.dependencies.iter().filter_map(|dependency| dependency.path.as_deref());
        pairs.extend(local.map(|used| (user.clone(), relative(used))));
    }
    assert!(pairs.contains(&("systems/raft".into(), "crates/server".into())), "{pairs:?}");
    pairs
}

#[test]
fn the_harness_depends_on_no_system_under_test() {
    let is_harness = |folder: &Path| ["crates", "workloads", "nemesis"].iter().any(|top| folder.starts_with(top));
    let wrong: Vec<_> =
        dependencies().into_iter().filter(|(user, used)| is_harness(user) && !is_harness(used)).collect();
    assert_eq!(wrong, [], "move what both need into crates/, or move the test to tests/");
}

#[test]
fn the_sandbox_does_not_depend_on_the_harness() {
    let is_basic = |folder: &Path| {
        ["crates/core", "crates/command", "crates/disk", "crates/supervisor", "crates/testing"]
            .iter()
            .any(|basic| folder == Path::new(basic))
    };
    let wrong: Vec<_> = dependencies()
        .into_iter()
        .filter(|(user, used)| user == Path::new("crates/sandbox") && !is_basic(used))
        .collect();
    assert_eq!(wrong, []);
}
