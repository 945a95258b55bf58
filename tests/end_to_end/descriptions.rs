//! Mistakes in the TOML file of a server. Each is reported before the run, with what to do.

use std::fs;

use crate::rashomon::{CommandOutput, Finish, Run, has, rashomon, run_rashomon};

const KV: &str = r#"
name = "kv"
protocol = "http"
workloads = ["register"]
nodes = 1
port = 8000
command = ["python3", "./server.py"]

[http]
read = "GET /kv/{{ key }}"
write = "PUT /kv/{{ key }}"
"#;

/// Replaces a line of the description. The files `server.py` and `server` are beside it.
fn test(line: &str, instead: &str, more: &[&str]) -> CommandOutput {
    assert!(KV.contains(line), "{line}");
    let folder = tempfile::tempdir().unwrap();
    for file in ["server.py", "rashomon-test-server"] {
        fs::write(folder.path().join(file), "").unwrap();
    }
    let path = folder.path().join("kv.toml");
    fs::write(&path, KV.replace(line, instead)).unwrap();
    let mut command = rashomon(&["test", path.to_str().unwrap(), "--time-limit", "1s", "--nemesis", "none"]);
    let out = folder.path().join("results");
    let output = command.args(more).arg("--out").arg(&out).finish();
    assert!(!out.exists(), "{instead}: the run started");
    output
}

#[test]
fn mistakes_are_reported_with_what_to_do() {
    let command = "command = [\"python3\", \"./server.py\"]";
    let cases: &[(&str, &str, &[&str])] = &[
        ("GET /kv/{{ key }}", "GET /kv", &["http.read does not contain {{ key }}", "GET /kv/{{ key }}"]),
        ("\"PUT /kv/{{ key }}\"", "\"GET /set?key={{ key }}\"", &["http.write does not contain {{ value }}"]),
        ("PUT /kv/", "PTU /kv/", &["\"PTU\"", "GET, HEAD, POST, PUT"]),
        ("port = 8000", "port = 0", &["port is 0"]),
        ("port = 8000", "port = 8000\nready_s = 0", &["ready_s", "above 0"]),
        (
            "port = 8000",
            "port = 8000\nready = \"/health\"",
            &["ready is \"/health\"", "http://{{ ip }}:{{ port }}/health"],
        ),
        ("port = 8000", "port = 8000\nleader = \"http://{{ ip }}/#name\"", &["JSON pointer", "#/name"]),
        (command, "command = \"python3 ./server.py\"", &["line 7", "write [\"python3\", \"./server.py\"]"]),
        (command, "command = [\"python3\", 8000]", &["a command as a list of texts"]),
        (command, "command = [\"python3\", \"server.py\"]", &["write \"./server.py\""]),
        (command, "command = [\"rashomon-test-server\"]", &["write \"./rashomon-test-server\""]),
        ("[\"register\"]", "[\"lock\"]", &["the workload lock needs the requests acquire and release"]),
    ];
    for (line, instead, expected) in cases {
        test(line, instead, &[]).expect_error(254, expected);
    }
}

#[test]
fn options_are_checked_before_the_run() {
    let name = "name = \"kv\"";
    test(name, name, &["--operation-deadline", "0s"]).expect_error(254, &["--operation-deadline", "at least 1ms"]);
    test(name, name, &["--binary", "x=/bin/sh"]).expect_error(254, &["--binary x", "no programs that can be replaced"]);
    test(name, name, &["--binary", "x=/nowhere"]).expect_error(254, &["--binary", "there is no file \"/nowhere\""]);
    let unknown = run_rashomon(&["test", "redis", "--binary", "x=/bin/sh"]);
    unknown.expect_error(254, &["redis has no such program", "redis-server, redis-cli"]);
}

#[test]
fn a_folder_selects_the_description_with_its_name() {
    let folder = tempfile::tempdir().unwrap();
    let project = folder.path().join("my-kv");
    fs::create_dir(&project).unwrap();
    let project = project.to_str().unwrap();
    run_rashomon(&["test", project]).expect_error(254, &["this folder has no my-kv.toml"]);
    fs::write(format!("{project}/my-kv.toml"), "port = 0").unwrap();
    run_rashomon(&["test", project]).expect_error(254, &["my-kv does not describe a system", "name"]);
}

#[test]
fn a_server_on_another_port_ends_the_run_early() {
    if !has(&["python3"]) {
        return;
    }
    let cases = [
        ("\"8080\"", "n1 listens on port 8080, but clients connect to port 8000"),
        ("\"8000\", \"--bind\", \"127.0.0.1\"", "n1 only listens on 127.0.0.1:8000"),
    ];
    for (arguments, expected) in cases {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("kv.toml");
        let command = format!("command = [\"python3\", \"-m\", \"http.server\", {arguments}]");
        fs::write(&path, KV.replace("command = [\"python3\", \"./server.py\"]", &command)).unwrap();
        let output = Run::new(&[path.to_str().unwrap()]).output;
        output.expect_error(255, &["the cluster was not ready after", expected]);
        assert_eq!(output.stderr.matches(expected).count(), 1, "{}", output.stderr);
        assert!(!output.stderr.contains("not ready after 60 s"), "it ends early: {}", output.stderr);
    }
}
