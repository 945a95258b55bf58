//! What a fault excuses, and what it does not.

use std::fs;
use std::process::Command;

use tempfile::TempDir;

use crate::rashomon::{Finish, Run, has, has_fuse};

const DESCRIPTION: &str = r#"
name = "store"
nodes = 1
port = 8000
command = ["./store", "{{ settings.behavior }}"]
settings.behavior = { default = "correct", type = "text" }
protocol = "http"
workloads = ["set"]
http = { read = "GET /{{ key }}", add = "POST /{{ key }}" }
defaults = { clients = 2, rate = 50 }
"#;
const DISK_ERROR: &str = "{ at = '1s', duration = '1s', name = 'disk:io-error=1000000' }";
/// Each one exposes a wrong order with a chance of about a quarter.
const TEARS: usize = 60;

struct Store(TempDir);

impl Store {
    /// `None` if this machine can't run it.
    fn build() -> Option<Self> {
        if !has(&["cc"]) || !has_fuse() {
            return None;
        }
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("store.c"), include_str!("store.c")).unwrap();
        fs::write(folder.path().join("store.toml"), DESCRIPTION).unwrap();
        Command::new("cc").args(["-o", "store", "store.c"]).current_dir(&folder).finish().expect_code(0);
        Some(Self(folder))
    }

    fn run(&self, behavior: &str, faults: &str, options: &str) -> Run {
        fs::write(self.0.path().join("faults.toml"), format!("fault = [{faults}]")).unwrap();
        let folder = self.0.path().display();
        Run::of(&format!("{folder}/store.toml --schedule {folder}/faults.toml --set behavior={behavior} {options}"))
    }
}

#[track_caller]
fn expect_failure(run: &Run, text: &str) {
    run.expect_verdict("invalid", 1);
    assert!(run.verdict()["failures"][0]["signature"].to_string().contains(text), "{}", run.output);
}

#[test]
fn a_server_may_give_up_after_a_disk_error() {
    let Some(store) = Store::build() else { return };
    for behavior in ["correct", "aborts", "survives-trap"] {
        let run = store.run(behavior, DISK_ERROR, "--simulate");
        run.output.expect_printed(0, &["excused"]);
    }
}

#[test]
fn a_disk_error_excuses_no_trap_and_no_report_of_a_sanitizer() {
    let Some(store) = Store::build() else { return };
    expect_failure(&store.run("segfaults", DISK_ERROR, "--simulate"), "SIGSEGV");
    expect_failure(&store.run("reports-undefined", DISK_ERROR, "--simulate"), "undefined behavior");
    for environment in ["--simulate", ""] {
        expect_failure(&store.run("handles-segfault", DISK_ERROR, environment), "handle_disk_error");
    }
}

#[test]
fn a_truncated_file_excuses_a_bus_error() {
    let Some(store) = Store::build() else { return };
    let run = store.run("correct", "{ at = '1s', duration = '1s', name = 'disk:truncate=sets' }", "--simulate");
    run.output.expect_printed(0, &["SIGBUS", "excused"]);
}

#[test]
fn a_fault_may_send_the_signal_of_a_trap() {
    let Some(store) = Store::build() else { return };
    let command = "command = ['sh', '-c', 'echo $$ > pid; exec $0 correct', './store']";
    let fault = "[[fault]]\nname = 'signal'\nbegin = ['sh', '-c', 'kill -SEGV $(cat pid)']\nmay_exit = true";
    let description = DESCRIPTION.replace(r#"command = ["./store", "{{ settings.behavior }}"]"#, command);
    fs::write(store.0.path().join("store.toml"), format!("{description}{fault}")).unwrap();
    let run = store.run("correct", "{ at = '1s', duration = '1s', name = 'custom:signal' }", "--simulate");
    run.output.expect_printed(0, &["SIGSEGV", "excused"]);
}

#[test]
fn data_that_a_restart_garbles_is_a_finding() {
    let Some(store) = Store::build() else { return };
    let run = store.run("garbles", "{ at = '1s', duration = '500ms', name = 'kill' }", "--simulate");
    expect_failure(&run, "responses: garbled read");
    // Otherwise the search could not pass if the finding is known.
    assert!(!run.verdict()["trust_problems"].to_string().contains("kind"), "{}", run.output);
}

#[test]
fn mapped_pages_reach_the_disk_in_any_order() {
    let Some(store) = Store::build() else { return };
    let tear =
        |number| format!("{{ at = '{number}00ms', duration = '20ms', name = 'power:torn', when = 'large-sync' }},");
    let tears = String::from_iter((1..=TEARS).map(tear));
    let options = "--simulate --time-limit 30s --rate 20";
    store.run("correct", &tears, options).expect_verdict("valid", 0);
    let run = store.run("syncs-once", &tears, options);
    expect_failure(&run, "load");
}
