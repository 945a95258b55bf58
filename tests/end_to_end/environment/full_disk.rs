//! A disk that is too small for the results.

use std::process::Command;

use super::can_simulate_python;
use crate::rashomon::{BINARY, Finish, TEST_VARIABLES, has, split};
use crate::virtual_time::server_with;

/// Tests a server with stale reads. Its history needs more space than there is.
fn expect_violation(options: &str) {
    const SCRIPT: &str = r#"mkdir results && mount -t tmpfs -o size=64k tmpfs results && exec "$@""#;
    if !can_simulate_python() || !has(&["unshare"]) {
        return;
    }
    let (folder, server) = server_with("");
    let mut command = Command::new("unshare");
    command.args(["--map-root-user", "--mount", "sh", "-c", SCRIPT, "sh", BINARY, "test", &server]);
    command.args(split("--set stale=yes --nemesis none --clients 2 --rate 200 --seed 1")).args(split(options));
    command.envs(TEST_VARIABLES).current_dir(folder.path()).finish().expect_printed(1, &["linearizability: "]);
}

#[test]
fn a_search_in_virtual_time_reports_its_violation() {
    expect_violation("--simulate --time-limit 3s --count 2 --threads 1");
}

#[test]
fn a_run_in_real_time_reports_its_violation() {
    expect_violation("--time-limit 30s");
}
