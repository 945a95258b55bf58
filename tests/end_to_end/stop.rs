//! The fault `stop`: a clean shutdown, and then a restart.

use std::fs;

use crate::rashomon::{Run, has, run_rashomon};

/// A store that saves its data only when it gets SIGTERM. Its exit status is that of a failure, as with Java.
const SERVER: &str = r#"
import json, os, signal, sys, threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

path = sys.argv[1] + "/values.json"
values = json.load(open(path)) if os.path.exists(path) else {}
mutex = threading.Lock()

def shut_down(*_):
    mutex.acquire()
    with open(path, "w") as file:
        json.dump(values, file)
    print("saved after SIGTERM", flush=True)
    os._exit(143)

class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        with mutex:
            if self.command == "PUT":
                values[self.path] = body
            value = values.get(self.path, "null").encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(value)))
        self.end_headers()
        self.wfile.write(value)

    do_PUT = do_GET

    def log_message(self, *_):
        pass

signal.signal(signal.SIGTERM, shut_down)
ThreadingHTTPServer(("0.0.0.0", 8000), Handler).serve_forever()
"#;

const DESCRIPTION: &str = r#"
name = "saves-on-sigterm"
protocol = "http"
workloads = ["register"]
nodes = 1
port = 8000
command = ["python3", "./server.py", "{{ data }}"]

[http]
read = "GET /{{ key }}"
write = "PUT /{{ key }}"
"#;

fn stop_twice(server: &str) -> Run {
    let folder = tempfile::tempdir().unwrap();
    let description = folder.path().join("server.toml");
    fs::write(folder.path().join("server.py"), server).unwrap();
    fs::write(&description, DESCRIPTION).unwrap();
    let faults = ["--nemesis", "stop", "--fault-duration", "1s", "--fault-gap", "3s", "--time-limit", "9s"];
    Run::new(&[&[description.to_str().unwrap()], &faults[..]].concat())
}

#[test]
fn a_crash_during_the_shutdown_is_a_violation() {
    if has(&["python3"]) {
        let run = stop_twice(&SERVER.replace("os._exit(143)", "os.abort()"));
        run.expect_verdict("invalid", 1);
        assert!(run.verdict().to_string().contains("SIGABRT"));
    }
}

#[test]
fn a_server_that_ignores_sigterm_was_not_tested() {
    if has(&["python3"]) {
        let run = stop_twice(&SERVER.replace("signal.SIGTERM, shut_down", "signal.SIGTERM, signal.SIG_IGN"));
        assert_ne!(run.verdict()["verdict"], "valid");
        assert!(run.history().contains("s after SIGTERM and was killed"));
        assert!(!run.verdict()["trust_problems"].to_string().contains("may hang"), "{}", run.output);
    }
}

#[test]
fn a_stopped_server_shuts_down_cleanly_and_has_not_crashed() {
    if !has(&["python3"]) {
        return;
    }
    let run = stop_twice(SERVER);
    run.expect_verdict("valid", 0);
    assert_eq!(run.verdict()["statistics"]["faults"]["stop"]["confirmed"], 2);
    assert_eq!(run.history().matches("n1 ended after SIGTERM").count(), 2);
    let log = run.read("nodes/n1/node.log");
    assert_eq!(log.matches("saved after SIGTERM").count(), 2, "{log}");
    let report = run.read("report.html");
    assert!(report.contains("--fault-stop: #") && report.contains("var(--fault-stop)"));
}

#[test]
fn simulated_servers_are_stopped_and_started_again() {
    for seed in ["1", "2", "3"] {
        let run = Run::new(&["raft", "--simulate", "--nemesis", "stop", "--seed", seed]);
        run.expect_verdict("valid", 0);
        let history = run.history();
        assert!(history.contains(r#""detail":"stop n"#) && history.contains(r#""detail":"start n"#));
    }
}

#[test]
fn stop_is_listed_but_is_not_part_of_all() {
    assert!(run_rashomon(&["list", "faults"]).stdout.contains("SIGTERM, then restart"));
    let run = Run::of("raft --simulate --nemesis all --seed 1");
    assert!(run.history().contains(r#""f":"kill""#) && !run.history().contains(r#""f":"stop""#));
}
