//! A regression test with rounds must not pass just because the server has become slower.

use std::fs;
use std::path::Path;

use crate::rashomon::{CommandOutput, Finish, can_build_sandboxes, has, rashomon};

const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/end_to_end/scenarios");

/// Runs the saved plan, and then its variation with long gaps.
fn run_test(server: &str, workload: &str, steps: &str, setting: &str) -> Option<CommandOutput> {
    if !cfg!(target_arch = "x86_64") || !has(&["python3"]) || !can_build_sandboxes() {
        return None;
    }
    let project = tempfile::tempdir().unwrap();
    for file in [format!("{server}.py"), format!("{server}.toml")] {
        fs::copy(Path::new(FOLDER).join(&file), project.path().join(&file)).unwrap();
    }
    let test = format!(
        r#"
        regression = "linearizability: stale read"
        system = "./{server}.toml"
        reproduced = {{ failed = 20, runs = 20 }}
        checks = []

        [plan]
        environment = "virtual-time"
        workload = "{workload}"
        nodes = 3
        clients = 9
        max_keys = 1
        rate = 20
        operation_deadline_ms = 1000
        time_limit_ms = 6000
        schedule = []

        [[plan.rounds]]
        seed = 1
        steps = [{{ do = "pick", node = "a", choice = {{ node = 2 }} }}, {steps}]
        "#
    );
    fs::write(project.path().join("kept.toml"), test).unwrap();
    let arguments = ["test", "kept.toml", "--threads", "1", "--count", "2", "--set", setting];
    Some(rashomon(&arguments).current_dir(&project).finish())
}

#[test]
fn a_slow_response_still_comes_during_its_fault() {
    let steps = r#"
        { do = "await-successes", request = "write", count = 1 },
        { do = "gate", node = "a", gate = "closed" },
        { do = "await-successes", request = "write", count = 1 },
        { do = "send", node = "a", request = "read", count = 1 },
        { do = "heal" },
    "#;
    let Some(output) = run_test("failover", "append", steps, "mode=stale-read") else { return };
    output.expect_printed(1, &["stale read"]);
}

#[test]
fn a_request_that_never_reaches_its_restarted_node_makes_the_test_unknown() {
    let steps = r#"
        { do = "await-successes", request = "write", count = 1 },
        { do = "inject", node = "a", fault = "kill" },
        { do = "await-successes", request = "write", count = 1 },
        { do = "restore", node = "a" },
        { do = "send", node = "a", request = "read", count = 1 },
    "#;
    let Some(output) = run_test("echo", "pings", steps, "start_s=1") else { return };
    output.expect_code(0);
    let Some(output) = run_test("echo", "pings", steps, "start_s=4") else { return };
    output.expect_printed(2, &["was not ready for a request"]);
}

#[test]
fn an_event_that_never_comes_makes_the_test_unknown() {
    let steps = r#"
        { do = "await-successes", request = "write", count = 1 },
        { do = "send", node = "a", request = "write", count = 1 },
        { do = "await-event", node = "a", event = "sync", timeout = { ms = 200 } },
        { do = "inject", node = "a", fault = "kill" },
        { do = "await-successes", request = "write", count = 1 },
        { do = "restore", node = "a" },
        { do = "await-successes", request = "read", count = 1 },
    "#;
    let Some(output) = run_test("echo", "pings", steps, "start_s=0") else { return };
    output.expect_printed(2, &["event did not come in time"]);
}

#[test]
fn a_request_without_a_free_client_makes_the_test_unknown() {
    // The server ignores these writes, so they occupy all three clients of their node.
    let steps = r#"
        { do = "pick", node = "b", choice = { node = 1 } },
        { do = "await-successes", request = "write", count = 1 },
        { do = "gate", node = "a", gate = "closed" },
        { do = "sleep", time = { ms = 1000 } },
        { do = "send", node = "b", request = "write", count = 3 },
        { do = "send", node = "b", request = "read", count = 1 },
        { do = "heal" },
        { do = "await-successes", request = "write", count = 1 },
    "#;
    let Some(output) = run_test("failover", "append", steps, "mode=needs-all") else { return };
    output.expect_printed(2, &["was not ready for a request"]);
}
