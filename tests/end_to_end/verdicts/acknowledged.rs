//! Losses and errors that custom workloads, client programs and long runs must not hide.

use std::fs;
use std::process::Command;

use tempfile::TempDir;

use crate::process::{Background, free_port, wait_for_port};
use crate::rashomon::{Run, has, run_rashomon};

const SERVER: &str = r#"
name = "shop"
port = 8000
nodes = 1
command = ["python3", "./server.py", "8000"]
defaults = { clients = 2, rate = 60, time-limit = "4s", operation-deadline = "10s" }
"#;
const HTTP: &str = r#"
protocol = "http"
http.order = "PUT /{{ value }}"
http.find = { request = "GET /{{ value }}", value = "" }
http.ping = { request = "GET /ping", value = "" }
"#;
const HTTP_REGISTERS: &str = r#"
protocol = "http"
http = { read = "GET /{{ key }}", write = "PUT /{{ key }}" }
"#;
const PROGRAM: &str = r#"
protocol = "process"
client = ["python3", "./rules.py"]
"#;
const REGISTERS: &str = "workloads = ['register']\n";
const TABLE: &str = r#"
[workload.orders]
model = ["python3", "./rules.py"]
keys = [""]
operations.order = { weight = 6, value = { unique = "o" } }
operations.find = { reads = true, value = { value_of = "order" } }
operations.ping = { reads = true }
"#;
const GENERATOR: &str = r#"
[workload.orders]
model = ["python3", "./rules.py"]
generator = ["python3", "./rules.py"]
operations = { order = {}, find = { reads = true } }
"#;
const IN_SERVER: &str = "pass  # in the server";
const IN_CLIENT: &str = "pass  # in the client";

/// A folder with the server, its rules, and a description.
struct Shop(TempDir);

impl Shop {
    fn new(description: &[&str], replacements: &[(&str, &str)]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("shop.toml"), SERVER.to_owned() + &description.concat()).unwrap();
        for (name, text) in [("server.py", include_str!("shop_server.py")), ("rules.py", include_str!("shop_rules.py"))]
        {
            let text = replacements.iter().fold(text.to_owned(), |text, (old, new)| text.replace(old, new));
            fs::write(folder.path().join(name), text).unwrap();
        }
        Self(folder)
    }

    fn run(&self, options: &str) -> Run {
        Run::of(&format!("{}/shop.toml --nemesis none {options}", self.0.path().display()))
    }
}

#[track_caller]
fn expect(run: &Run, code: i32, text: &str) {
    run.output.expect_code(code);
    assert!(run.read("verdict.json").contains(text), "{}", run.output);
}

#[test]
fn an_old_object_that_is_not_found_at_the_end_is_a_violation() {
    if !has(&["python3"]) {
        return;
    }
    expect(&Shop::new(&[HTTP, TABLE], &[]).run(""), 0, "no violation was found");
    for client in [HTTP, PROGRAM] {
        let shop = Shop::new(&[client, TABLE], &[(IN_SERVER, "if len(stored) > 20: del stored[next(iter(stored))]")]);
        expect(&shop.run(""), 1, "find returned null instead of");
    }
}

#[test]
fn a_generator_must_read_all_objects_at_the_end() {
    if !has(&["python3"]) {
        return;
    }
    Shop::new(&[PROGRAM, GENERATOR], &[]).run("").expect_verdict("valid", 0);
    let shop = Shop::new(&[PROGRAM, GENERATOR], &[("in self.orders]", "in self.orders[-5:]]")]);
    expect(&shop.run(""), 2, "were not, such as `order");
}

#[test]
fn a_final_list_must_have_all_its_pages() {
    if !has(&["python3"]) {
        return;
    }
    for (page, code, text) in [("[:]", 0, "no violation was found"), ("[:10]", 2, "were not, such as `order")] {
        let in_server = format!("200, sorted(stored.values()){page}");
        let in_model = format!("orders{page}");
        let find_lists_orders = [
            ("200 if self.path in stored else 404, stored.get(self.path)", in_server.as_str()),
            ("op.value if op.value in orders else None", in_model.as_str()),
            (r#""find", "", self.orders[-1]"#, r#""find", "", None"#),
            ("order) for order in self.orders]", "None)]"),
        ];
        expect(&Shop::new(&[PROGRAM, GENERATOR], &find_lists_orders).run(""), code, text);
    }
}

#[test]
fn the_model_shows_which_writes_a_final_read_leaves_out() {
    if !has(&["python3"]) {
        return;
    }
    const UNOBSERVED: &str = "accepts the final reads also without";
    // The history alone does not show that these results are lists of orders.
    for (result, code, text) in [
        ("sorted(ALL)[-2:]", 2, UNOBSERVED),
        ("[it.encode().hex() for it in sorted(ALL)[:10]]", 2, UNOBSERVED),
        ("[it.encode().hex() for it in sorted(ALL)]", 0, "no violation was found"),
        ("len(ALL)", 0, "no violation was found"),
    ] {
        let in_server = format!("200, {}", result.replace("ALL", "stored.values()"));
        let in_model = result.replace("ALL", "orders");
        let find_shows_orders = [
            ("200 if self.path in stored else 404, stored.get(self.path)", in_server.as_str()),
            ("op.value if op.value in orders else None", in_model.as_str()),
            ("o{len(self.orders)}", "o{len(self.orders):04}"),
            (r#""find", "", self.orders[-1]"#, r#""find", "", None"#),
            ("order) for order in self.orders]", "None)]"),
        ];
        expect(&Shop::new(&[PROGRAM, GENERATOR], &find_shows_orders).run(""), code, text);
    }
}

#[test]
fn only_io_errors_of_a_client_are_unknown_outcomes() {
    if !has(&["python3"]) {
        return;
    }
    for (statement, code, text) in [
        ("assert False, f'order {call.value} is missing'", 1, "assertion in order: order _ is missing"),
        ("{}['connection']", 2, "client-error: KeyError"),
        ("raise RuntimeError('the order is closed')", 2, "client-error: RuntimeError"),
        ("raise SystemExit(3)", 2, "client-error"),
        ("raise SystemExit", 2, "client-error: SystemExit"),
        ("open('/no/connection.conf')", 2, "client-error: FileNotFoundError"),
        ("import socket; socket.socket(socket.AF_UNIX).connect('/no/socket')", 0, "No such file"),
        ("import re; re.compile('(')", 2, "client-error"),
        ("import subprocess; subprocess.check_call(['false', '--timeout'])", 2, "client-error: CalledProcessError"),
        (
            "import subprocess; subprocess.check_output('echo no connection; false', shell=True)",
            0,
            "CalledProcessError",
        ),
        // A response that is cut off, and one that is no JSON.
        ("import json; json.loads('[1, nu')", 0, "JSONDecodeError"),
        ("import json; json.loads('nonsense')", 2, "client-error: JSONDecodeError"),
        // This class is not an `OSError`.
        ("import http.client; raise http.client.BadStatusLine('HT')", 0, "BadStatusLine"),
    ] {
        let statement = format!("if call.value in ('o3', 'o7'): {statement}");
        expect(&Shop::new(&[PROGRAM, TABLE], &[(IN_CLIENT, &statement)]).run(""), code, text);
    }
}

#[test]
fn an_old_key_is_not_blocked_if_only_the_arguments_of_new_writes_are_wrong() {
    if !has(&["python3"]) {
        return;
    }
    // Without a status, only a repetition of an old write shows that the key works.
    for error in ["HTTP 404", "no such object"] {
        let reject = format!("if call.value.startswith('wrong'): raise rashomon.Info('{error}')");
        let replacements = [
            ("class Orders:", "class Orders:\n    prefix = 'o'"),
            ("o{len(", "{self.prefix}{len("),
            ("def final_reads(self):", "def final_reads(self):\n        self.prefix = 'wrong'"),
            (IN_CLIENT, reject.as_str()),
        ];
        let shop = Shop::new(&["ready_s = 15", PROGRAM, GENERATOR], &replacements);
        expect(&shop.run(""), 0, "writes to 1 old key after the recovery");
    }
}

#[test]
fn operations_that_a_client_does_not_support_are_not_generated() {
    if !has(&["python3"]) {
        return;
    }
    // A program reports it in response to the first one, which has two events.
    for (client, events) in [(HTTP_REGISTERS, 0), (PROGRAM, 2)] {
        let run = Shop::new(&[client, REGISTERS], &[]).run("");
        expect(&run, 0, "calls of cas");
        assert_eq!(run.history().matches(r#""f":"cas""#).count(), events);
    }
}

#[test]
fn a_disk_budget_keeps_the_log_of_a_violated_invariant() {
    if !has(&["python3"]) {
        return;
    }
    let invariant = "[[invariant]]\nname = 'large'\noperation = 'write'\nalways = 'value > 5'";
    let verbose = [(IN_SERVER, "import os; print(os.urandom(20000).hex(), flush=True)")];
    let shop = Shop::new(&[HTTP_REGISTERS, REGISTERS, invariant], &verbose);
    expect(&shop.run("--time-limit 2m"), 1, "the run ended early");
    let run = shop.run("--disk-budget 1MiB --keep-going");
    run.expect_verdict("invalid", 1);
    assert!(run.folder().join("nodes/n1/node.log.000001.gz").exists(), "{}", run.output);
    assert!(run.read("progress.json").contains(r#""verdict":"invalid""#));
}

#[test]
fn data_of_an_earlier_run_on_hosts_is_not_a_violation() {
    if !has(&["python3"]) {
        return;
    }
    let shop = Shop::new(&[HTTP, TABLE], &[("0.0.0.0", "127.0.0.1")]);
    let port = free_port();
    let _server = Background::start(Command::new("python3").arg(shop.0.path().join("server.py")).arg(port.to_string()));
    wait_for_port(port);
    let hosts = format!("--hosts 127.0.0.1:{port}");
    shop.run(&hosts).expect_verdict("valid", 0);
    shop.run(&hosts).output.expect_error(255, &["before the first write"]);
}

#[test]
fn a_violation_on_hosts_is_only_certain_if_the_requests_use_their_keys() {
    if !has(&["python3"]) {
        return;
    }
    // The server keeps the first value of an order. No read shows the old one before the order is sent again.
    let old_order = (IN_SERVER, "if self.path.endswith('o3'): stored[self.path] = 'old'");
    let http_with_keys = HTTP.replace(" /", " /{{ key }}/");
    for (client, path, code, text) in [
        (HTTP, "", 2, "does not contain the key"),
        (&http_with_keys, "", 1, "old"),
        (&HTTP.replace(" /", " /{{ raw.key }}/"), "", 1, "old"),
        (PROGRAM, "/{call.value}", 2, "no read has shown"),
        (PROGRAM, "/{call.key}/{call.value}", 1, "old"),
    ] {
        let shop = Shop::new(&[client, TABLE], &[("0.0.0.0", "127.0.0.1"), old_order, ("/{call.value}", path)]);
        let port = free_port();
        let _server =
            Background::start(Command::new("python3").arg(shop.0.path().join("server.py")).arg(port.to_string()));
        wait_for_port(port);
        let run = shop.run(&format!("--hosts 127.0.0.1:{port} --time-limit 2s"));
        expect(&run, code, text);
        run_rashomon(&["check", run.folder().to_str().unwrap(), "--allow-commands"]).expect_code(code);
    }
}

#[test]
fn a_read_with_its_key_does_not_vouch_for_one_without() {
    if !has(&["python3"]) {
        return;
    }
    // Only `ping` ignores its key. It finds old data, but not before the first write.
    let replacements = [
        ("0.0.0.0", "127.0.0.1"),
        (IN_SERVER, "stored['/shared'] = 'old'"),
        (r#"f"/{call.value}""#, r#""/shared" if call.f == "ping" else f"/{call.key}/{call.value}""#),
    ];
    let shop = Shop::new(&[PROGRAM, TABLE], &replacements);
    let port = free_port();
    let _server = Background::start(Command::new("python3").arg(shop.0.path().join("server.py")).arg(port.to_string()));
    wait_for_port(port);
    let run = shop.run(&format!("--hosts 127.0.0.1:{port} --time-limit 2s"));
    expect(&run, 2, "may_have_earlier_data");
}
