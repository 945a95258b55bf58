//! The benchmark in `tools/real-bugs`.

use std::process::Command;

use crate::rashomon::{BINARY, has};

#[test]
fn the_list_of_real_bugs_is_consistent_and_its_descriptions_are_valid() {
    if !has(&["python3"]) {
        return;
    }
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tools/real-bugs/benchmark");
    let output = Command::new(script).arg("check").env("RASHOMON", BINARY).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}
