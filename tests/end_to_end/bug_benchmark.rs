//! The benchmark in `tools/bug-benchmark`.

use std::process::Command;

use crate::rashomon::{BINARY, has};

#[test]
fn the_bug_benchmark_passes_its_own_tests() {
    if !has(&["python3"]) {
        return;
    }
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tools/bug-benchmark/tests.py");
    let output = Command::new("python3").args(["-B", script]).env("RASHOMON", BINARY).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}
