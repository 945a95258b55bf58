//! Recovery is about every node and every key. The runs are in virtual time, in which waiting for `ready_s` is cheap.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::PermissionsExt;

use serde_json::Value;

use crate::faults::scheduled;
use crate::rashomon::{Run, has, rashomon, split};

const PYTHON: &str = "/usr/bin/python3";

const HTTP: &str = r#"
protocol = "http"
http = { read = "GET /{{ key }}", write = "PUT /{{ key }}", add = "PUT /{{ key }}" }
"#;

const HTTP_WITH_SNAPSHOTS: &str = r#"
protocol = "http"
[http]
read = "GET /{{ key }}"
write = "PUT /{{ key }}"
add = "PUT /{{ key }}"
[http.snapshots]
open = "PUT /snapshots/{{ snapshot }}/open"
read = "GET /snapshots/{{ snapshot }}/{{ key }}"
close = "PUT /snapshots/{{ snapshot }}/close"
"#;

const PROGRAM: &str = r#"
protocol = "process"
client = ["/usr/bin/python3", "-S", "-c", """
import json, os, socket, sys
for call in map(json.loads, sys.stdin):
    body = '' if call['f'] == 'read' else json.dumps(call['value'])
    with socket.create_connection(os.environ['RASHOMON_ADDRESS'].split(':')) as connection:
        connection.sendall(f"PUT /{call['key']} HTTP/1.0\\nContent-Length: {len(body)}\\n\\n{body}".encode())
        status, *_, result = connection.makefile()
    if '200' not in status:
        call.update(type='fail', error=result)
    else:
        call.update(type='ok', value=json.loads(body or result))
    print(json.dumps(call), flush=True)
"""]
"#;

const MAELSTROM_NODE: &str = r#"#!/usr/bin/python3
import json, sys
values = {}
for message in map(json.loads, sys.stdin):
    body = message["body"]
    response = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if body["type"] == "init":
        leader = body["node_ids"][-1]
    elif message["dest"] != leader:
        response.update(type="error", code=11, text="not the leader")
    elif body["type"] == "write":
        values[body["key"]] = body["value"]
    elif body["key"] not in values:
        response.update(type="error", code=20)
    elif body["type"] == "read":
        response.update(value=values[body["key"]])
    elif values[body["key"]] == body["from"]:
        values[body["key"]] = body["to"]
    else:
        response.update(type="error", code=22)
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": response}), flush=True)
"#;

/// Runs `recovery_server.py` with this behavior. `clients` is the end of its description.
fn run(behavior: &str, clients: &str, options: &str) -> Run {
    let options = format!("--nodes 3 --time-limit 3s {options}");
    run_server(include_str!("recovery_server.py"), behavior, clients, &options)
}

fn run_server(source: &str, behavior: &str, clients: &str, options: &str) -> Run {
    let folder = tempfile::tempdir().unwrap();
    let path = describe(&folder, source, behavior, clients);
    Run::in_virtual_time(&format!("{path} --clients 6 --rate 100 --nemesis none {options}"))
}

/// Returns the path of the description.
fn describe(folder: &tempfile::TempDir, source: &str, behavior: &str, clients: &str) -> String {
    fs::write(folder.path().join("server.py"), source).unwrap();
    let description = format!(
        r#"name = "store"
workloads = ["set", "register"]
port = 8000
ready_s = 12
command = ["{PYTHON}", "./server.py", "{{{{ name }}}}", "{{{{ ip }}}}", "{behavior}"]
{clients}"#
    );
    let path = folder.path().join("store.toml");
    fs::write(&path, description).unwrap();
    path.display().to_string()
}

/// Expects a violation with this headline, and none of the wrong texts in the output.
#[track_caller]
fn expect_violation(run: &Run, headline: &str, wrong_texts: &[&str]) {
    run.expect_verdict("invalid", 1);
    assert!(run.verdict()["summary"].to_string().contains(headline), "{}", run.output);
    let output = Vec::from_iter(run.output.stdout.split_whitespace()).join(" ");
    for text in wrong_texts {
        assert!(!output.contains(text), "{text}: {}", run.output);
    }
}

#[test]
fn an_old_key_must_accept_writes_again() {
    if has(&[PYTHON]) {
        for (behavior, options) in [("blocked-423", "--workload set"), ("blocked-500", "--workload register")] {
            expect_violation(&run(behavior, HTTP, options), "no longer accepts writes", &["ready_s"]);
        }
    }
}

#[test]
fn a_key_may_reject_writes_while_our_snapshots_are_open() {
    if has(&[PYTHON]) {
        let options = "--workload register --set snapshots=true";
        run("held-423", HTTP_WITH_SNAPSHOTS, options).expect_verdict("valid", 0);
        expect_violation(&run("blocked-423", HTTP_WITH_SNAPSHOTS, options), "no longer accepts writes", &[]);
    }
}

#[test]
fn snapshots_that_block_all_writes_cause_no_stall() {
    if has(&[PYTHON]) {
        let options = "--nodes 1 --time-limit 20s --workload register --set snapshots=true";
        for behavior in ["reject", "wait"] {
            let run = run_server(include_str!("locking_server.py"), behavior, HTTP_WITH_SNAPSHOTS, options);
            run.expect_verdict("valid", 0);
        }
    }
}

#[test]
fn the_writes_of_the_recovery_replace_no_value_of_the_workload() {
    if !has(&[PYTHON]) {
        return;
    }
    let run = run("correct", HTTP, "--workload register");
    run.expect_verdict("valid", 0);
    let mut keys_of_clients = BTreeSet::new();
    let mut keys_of_recovery = BTreeSet::new();
    for line in run.history().lines() {
        let event: Value = serde_json::from_str(line).unwrap();
        if event["f"] == "write" && event["type"] == "ok" {
            let keys = if event["process"].as_u64() < Some(6) { &mut keys_of_clients } else { &mut keys_of_recovery };
            keys.insert(event["key"].to_string());
        }
    }
    assert_eq!(keys_of_recovery.len(), 1);
    assert!(keys_of_recovery.is_disjoint(&keys_of_clients), "{keys_of_recovery:?}");
}

#[test]
fn a_node_that_stays_behind_is_neither_stale_nor_a_loss() {
    if has(&[PYTHON]) {
        let wrong_texts = ["stale", "lost", "check --consistency"];
        expect_violation(&run("behind", HTTP, "--workload set"), "n3 did not catch up", &wrong_texts);
        expect_violation(&run("any-replica", HTTP, "--workload set"), "a replica did not catch up", &wrong_texts);
    }
}

#[test]
fn replicas_must_agree_at_a_weak_level() {
    if has(&[PYTHON]) {
        let run = run("behind", HTTP, "--workload register --consistency sequential");
        expect_violation(&run, "the replicas do not agree", &["if the system is correct"]);
    }
}

#[test]
fn a_node_that_catches_up_after_the_final_reads_is_only_stale() {
    if has(&[PYTHON]) {
        expect_violation(&run("late", HTTP, "--workload set"), "stale", &["catch up", "lost"]);
    }
}

#[test]
fn followers_may_reject_all_requests() {
    if has(&[PYTHON]) {
        for clients in [HTTP, PROGRAM] {
            let run = run("leader", clients, "--workload set");
            run.expect_verdict("valid", 0);
            assert!(run.verdict()["not_tested"].to_string().contains("only one node serves reads"), "{}", run.output);
        }
        expect_violation(&run("leader-forgets", HTTP, "--workload set"), "lost", &["stale"]);
    }
}

#[test]
fn followers_of_maelstrom_may_reject_all_requests() {
    if has(&[PYTHON]) {
        let folder = tempfile::tempdir().unwrap();
        let node = folder.path().join("node.py");
        fs::write(&node, MAELSTROM_NODE).unwrap();
        fs::set_permissions(&node, fs::Permissions::from_mode(0o755)).unwrap();
        let command = rashomon(&["maelstrom", "test", "--bin", node.to_str().unwrap()]);
        let options = "-w lin-kv --node-count 3 --concurrency 2n --rate 30 --time-limit 10 --seed 1";
        Run::by(command, &split(options)).expect_verdict("valid", 0);
    }
}

#[test]
fn a_broken_node_does_not_pass_as_a_follower() {
    if has(&[PYTHON]) {
        expect_violation(&run("leader-and-500", HTTP, "--workload set"), "n3 no longer serves reads", &[]);
        let run = run("leader-and-403", HTTP, "--workload set");
        run.expect_verdict("unknown", 2);
        assert!(run.verdict()["reason"].to_string().contains("always failed on n3"), "{}", run.output);
    }
}

#[test]
fn a_node_must_serve_again_what_all_nodes_served_before_the_faults() {
    for (kind, problem) in [("reads", "n3 no longer serves reads"), ("writes", "n3 no longer accepts writes")] {
        if has(&[PYTHON]) {
            let folder = tempfile::tempdir().unwrap();
            let path = describe(&folder, include_str!("recovery_server.py"), &format!("n3-rejects-{kind}"), HTTP);
            let options = format!("{path} --simulate --workload set --nodes 3 --clients 6 --rate 100 --time-limit 4s");
            expect_violation(&scheduled(&options, &[(2.0, 0.2, "kill", "target = 'n3'")]), problem, &[]);
        }
    }
}

#[test]
fn a_former_leader_must_not_hang_if_other_followers_serve() {
    if has(&[PYTHON]) {
        let clients = HTTP.to_owned() + "leader = 'http://{{ ip }}:{{ port }}/leader'";
        expect_violation(&run("stuck", &clients, "--workload set"), "got no response on n2", &[]);
    }
}

#[test]
fn more_time_does_not_help_a_cluster_without_data() {
    if has(&[PYTHON]) {
        let run = run("gone", HTTP, "--workload set");
        expect_violation(&run, "succeeds on no node", &["ready_s"]);
        assert!(run.verdict()["reason"].to_string().contains("it may be lost"), "{}", run.output);
    }
}

#[test]
fn a_run_without_the_final_reads_of_a_damaged_node_is_not_valid() {
    if !has(&[PYTHON]) {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("server.py"), include_str!("recovery_server.py")).unwrap();
    // Each node writes a file while it runs, and never starts again.
    let script = "[ -e state ] && exec sleep 600; while sleep 0.5; do echo data >> state; done & exec $0 $@";
    let command = format!("['sh', '-c', '{script}', '{PYTHON}', './server.py', 'n', '{{{{ ip }}}}', 'correct']");
    let path = folder.path().join("store.toml");
    fs::write(
        &path,
        format!("name = 'store'\nworkloads = ['set']\nport = 8000\nready_s = 4\ncommand = {command}{HTTP}"),
    )
    .unwrap();
    let options = format!("{} --simulate --nodes 3 --clients 6 --rate 50", path.display());
    let run = scheduled(&options, &[(2.0, 1.0, "disk:bit-flip", "target = 'n3'")]);
    run.expect_verdict("unknown", 2);
    assert!(run.verdict()["reason"].to_string().contains("the final reads left out n3"), "{}", run.output);
}
