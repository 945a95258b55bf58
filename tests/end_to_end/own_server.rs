//! Servers of the user: described in a TOML file, with clients in any language.

use std::fs;
use std::path::Path;

use crate::rashomon::{CommandOutput, Run, has};

/// Runs an example without and with one of its bugs, which these faults show.
fn expect_bug(example: &str, bug: &str, faults: &[&str]) {
    let description = format!("examples/{example}");
    let arguments = [description.as_str(), "--time-limit", "15s"];
    Run::new(&arguments).expect_verdict("valid", 0);
    Run::new(&[&arguments[..], &["--set", bug], faults].concat()).expect_verdict("invalid", 1);
}

const KILLS: [&str; 4] = ["--nemesis", "kill", "--fault-target", "leader"];

#[test]
fn a_server_is_tested_through_its_http_api_with_only_a_toml_file() {
    if has(&["python3"]) {
        expect_bug("python/http.toml", "bug=stale-reads", &[]);
    }
}

#[test]
fn a_server_is_tested_with_a_client_program() {
    if has(&["python3"]) {
        expect_bug("python/kv.toml", "bug=lost-writes", &KILLS);
    }
}

#[test]
fn a_server_and_its_client_are_built_before_the_run() {
    if has(&["go"]) {
        expect_bug("go/kv.toml", "bug=lost-updates", &[]);
    }
}

#[test]
fn the_clients_in_other_languages_work() {
    for (example, program) in [("javascript", "node"), ("rust-client", "cargo")] {
        if has(&["python3", program]) {
            let run = Run::of(&format!("examples/{example}/kv.toml --time-limit 5s --rate 60 --seed 1"));
            run.expect_verdict("valid", 0);
        }
    }
}

/// A server without a cluster, which returns 1 for every read.
const SERVER: &str = r#"
name = "probe"
workloads = ["register"]
nodes = 1
port = 8000
ready_s = 20
command = ["python3", "-m", "http.server", "8000"]
"#;

/// Runs a description with these lines for a short time.
fn test(folder: &Path, lines: &str) -> CommandOutput {
    let path = folder.join("probe.toml");
    fs::write(&path, format!("{SERVER}{lines}")).unwrap();
    Run::new(&[path.to_str().unwrap(), "--time-limit", "2s", "--nemesis", "none"]).output
}

#[test]
fn a_client_that_can_not_work_ends_the_run_with_the_reason() {
    if !has(&["python3"]) {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let client = |command: &str| test(folder.path(), &format!("protocol = \"process\"\nclient = {command}"));
    client("[\"./client\"]").expect_error(255, &["can't start the client", "/client`", "No such file"]);
    let exits = client("[\"sh\", \"-c\", \"echo no module named kv >&2; exit 1\"]");
    exits
        .expect_error(255, &["exited (exit status: 1) before it read the call", "clients.log", "| no module named kv"]);
    client("[\"echo\", \"connected\"]").expect_error(255, &["client-error", "connected"]);
    let build =
        test(folder.path(), "protocol = \"process\"\nclient = [\"x\"]\nbuild = \"echo no compiler >&2; exit 2\"");
    build.expect_error(255, &["no compiler", "building probe failed", "exit status: 2"]);
}

#[test]
fn a_run_without_writes_is_not_valid() {
    if !has(&["python3"]) {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    // This server has no such path, so reads find nothing, and writes are rejected.
    let http = "protocol = \"http\"\nhttp = { read = \"GET /{{ key }}\", write = \"PUT /{{ key }}\" }";
    test(folder.path(), http).expect_printed(2, &["calls of write succeeded", "HTTP 501"]);
}

#[test]
fn reads_that_never_return_anything_are_not_a_violation() {
    if !has(&["python3"]) {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    fs::copy("examples/python/server.py", folder.path().join("server.py")).unwrap();
    let description = fs::read_to_string("examples/python/http.toml").unwrap();
    let path = folder.path().join("kv.toml");
    fs::write(&path, description.replace("GET /kv/", "GET /wrong/")).unwrap();
    let output = Run::new(&[path.to_str().unwrap(), "--time-limit", "3s", "--nemesis", "none"]).output;
    output.expect_printed(2, &["no read returned anything, although writes succeeded"]);
}

#[test]
fn an_error_in_the_log_of_a_server_fails_the_run() {
    if !has(&["python3"]) {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let server = "import sys; print('panic: index out of range', file=sys.stderr, flush=True)\n\
                  import http.server as s; s.test(s.SimpleHTTPRequestHandler, port=8000)";
    fs::write(folder.path().join("server.py"), server).unwrap();
    let client = "import json, sys\n\
                  for line in sys.stdin: print(json.dumps({'type': 'ok', 'value': None}), flush=True)";
    fs::write(folder.path().join("client.py"), client).unwrap();
    let lines = "protocol = \"process\"\nclient = [\"python3\", \"./client.py\"]";
    let path = folder.path().join("probe.toml");
    let text = format!("{SERVER}{lines}").replace("\"-m\", \"http.server\", \"8000\"", "\"./server.py\"");
    fs::write(&path, text).unwrap();
    let run = Run::new(&[path.to_str().unwrap(), "--time-limit", "2s", "--nemesis", "none"]);
    run.expect_verdict("invalid", 1);
    let log = run.checker("log");
    let reason = log["reason"].as_str().unwrap();
    assert!(reason.contains("n1 wrote on line 2 of nodes/n1/node.log: panic: index out of range"), "{reason}");
}

#[test]
fn commands_of_a_plan_need_consent() {
    if !has(&["python3"]) {
        return;
    }
    let run = Run::of("examples/python/http.toml --time-limit 2s --nemesis none --seed 1");
    run.expect_verdict("valid", 0);
    run.replay(&[]).output.expect_error(254, &["examples/python/server.py", "--allow-commands"]);
    run.replay(&["--allow-commands"]).output.expect_code(0);
}
