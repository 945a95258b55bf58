//! Servers that wait in a loop without a system call, or for a listener, in virtual time.

use std::fs;
use std::process::Command;

use crate::rashomon::{Run, has};
use crate::virtual_time::server_with;

const OPTIONS: &str = "--nemesis none --clients 2 --time-limit 1s";

const COUNTS_LAPS: &str = r#"
#include <signal.h>
#include <stdio.h>
#include <unistd.h>
static volatile long is_set, laps;
static void set(int signal) { is_set = signal; }
int main(void) {
    signal(SIGALRM, set);
    ualarm(20000, 0);
    while (!is_set) laps++;
    printf("left the loop after %ld laps\n", laps);
}
"#;

#[test]
fn a_run_starts_again_with_its_spin_loop_in_the_plan() {
    if !has(&["python3", "cc"]) {
        return;
    }
    let (folder, description) = server_with("import os; os.system(os.path.dirname(__file__) + '/spin')");
    fs::write(folder.path().join("spin.c"), COUNTS_LAPS).unwrap();
    assert!(Command::new("cc").args(["spin.c", "-o", "spin"]).current_dir(&folder).status().unwrap().success());
    let run = Run::in_virtual_time(&format!("{description} {OPTIONS}"));
    assert!(run.read("nodes/n1/node.log").contains("left the loop"), "{}", run.output);
    assert!(run.read("plan.json").contains("\"spin+0x"));
}

#[test]
fn ss_lists_a_listener_with_its_process() {
    if !has(&["python3", "ss"]) {
        return;
    }
    let (_folder, description) =
        server_with("import os, socket; extra = socket.create_server(('', 4444)); os.system('ss -nltp')");
    let log = Run::in_virtual_time(&format!("{description} {OPTIONS}")).read("nodes/n1/node.log");
    assert!(log.lines().any(|line| line.contains("0.0.0.0:4444") && line.contains("pid=")), "{log}");
}
