//! A run leaves nothing behind: after its end, after Ctrl-C, and after `kill -9` of the controller at any time.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use nix::sys::signal::{Signal, killpg};
use rashomon_core::Rng;

use crate::process::{Background, eventually, pid, wait_until};
use crate::rashomon::{Finish, can_build_sandboxes, rashomon, read_json, run_rashomon, split};

/// What a run could leave on the host: interfaces, mounts, rules, and processes that carry its mark.
#[derive(PartialEq, Eq, Debug)]
pub(crate) struct Host {
    interfaces: BTreeSet<String>,
    named_namespaces: BTreeSet<String>,
    mounts: BTreeSet<String>,
    rules: String,
}

impl Host {
    pub(crate) fn snapshot() -> Self {
        let names = |folder: &str| {
            let entries = fs::read_dir(folder).into_iter().flatten().flatten();
            entries.map(|entry| entry.file_name().to_string_lossy().into_owned()).collect()
        };
        let mounts = fs::read_to_string("/proc/self/mounts").unwrap_or_default();
        let rules = Command::new("iptables-save").output();
        Self {
            interfaces: names("/sys/class/net"),
            named_namespaces: names("/run/netns"),
            mounts: mounts.lines().filter(|mount| !belongs_to_another_test(mount)).map(str::to_owned).collect(),
            rules: rules.map(|output| String::from_utf8_lossy(&output.stdout).into_owned()).unwrap_or_default(),
        }
    }
}

/// Small disks of tests that run at the same time, and the storage that Podman mounts while it runs.
fn belongs_to_another_test(mount: &str) -> bool {
    let target = mount.split(' ').nth(1).unwrap_or_default();
    Path::new(target).starts_with(std::env::temp_dir()) || target.starts_with("/var/lib/containers/")
}

/// The processes of this test: the results folder is in their command line, or contains their working directory.
fn processes_of(results: &Path) -> Vec<(u32, String)> {
    let mark = results.to_str().unwrap();
    let entries = fs::read_dir("/proc").unwrap().flatten();
    let pids = entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    pids.filter_map(|pid: u32| {
        let command = fs::read(format!("/proc/{pid}/cmdline")).ok()?;
        let command = String::from_utf8_lossy(&command).replace('\0', " ");
        let is_inside = fs::read_link(format!("/proc/{pid}/cwd")).is_ok_and(|folder| folder.starts_with(results));
        (is_inside || command.contains(mark)).then_some((pid, command))
    })
    .collect()
}

/// Starts `rashomon test` in a separate process group, so that a signal can reach it as Ctrl-C does.
pub(crate) fn start(results: &Path, arguments: &str) -> Background {
    Background::start(rashomon(&["test"]).args(split(arguments)).arg("--out").arg(results).process_group(0))
}

/// Waits until the clients of a run below this folder send requests.
pub(crate) fn wait_for_requests(results: &Path) {
    let mut find = Command::new("find");
    find.arg(results).args(["-name", "history.jsonl", "-size", "+20k"]);
    wait_until("clients send requests", || !find.finish().stdout.is_empty());
}

pub(crate) fn expect_nothing_left(results: &Path, before: &Host) {
    let gone = eventually(Duration::from_secs(5), || processes_of(results).is_empty());
    assert!(gone, "processes are left: {:?}", processes_of(results));
    assert_eq!(&Host::snapshot(), before);
}

/// Times from the first instant to the middle of the faults, in milliseconds. `RASHOMON_KILLS` sets their number.
fn kill_times_ms() -> impl Iterator<Item = u64> {
    let seed = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap().subsec_nanos();
    println!("the times follow from {seed}");
    let mut rng = Rng::stream(seed.into(), "kill times");
    // Half of them are during the set-up, when it is hardest to clean up.
    let count = std::env::var("RASHOMON_KILLS").map_or(20, |count| count.parse().unwrap());
    (0..count).map(move |number| rng.between(0, if number % 2 == 0 { 599 } else { 5999 }))
}

#[test]
fn kill_9_of_the_controller_at_any_time_leaves_only_a_readable_history() {
    if !can_build_sandboxes() {
        return;
    }
    let before = Host::snapshot();
    for (number, kill_after_ms) in kill_times_ms().enumerate() {
        let results = tempfile::tempdir().unwrap();
        let faults = if number % 4 == 0 { "" } else { "--nemesis all --fault-overlap 3 --fault-duration 300ms" };
        let controller = start(results.path(), &format!("raft --nodes 3 --time-limit 20s --seed {number} {faults}"));
        std::thread::sleep(Duration::from_millis(kill_after_ms));
        drop(controller);
        expect_nothing_left(results.path(), &before);
        let history = results.path().join("latest/history.jsonl");
        if fs::metadata(&history).is_ok_and(|file| file.len() > 0) {
            let output = run_rashomon(&["check", history.to_str().unwrap()]);
            let too_early = output.stderr.contains("the history is empty")
                || output.stdout.contains("no operation succeeded")
                || output.stdout.contains("no read succeeded");
            assert!(output.code == Some(0) || too_early, "after {kill_after_ms} ms: {output}");
        }
    }
}

#[test]
fn ctrl_c_ends_the_run_cleanly_and_leaves_nothing() {
    if !can_build_sandboxes() {
        return;
    }
    let before = Host::snapshot();
    let results = tempfile::tempdir().unwrap();
    let Background(child) = &mut start(results.path(), "raft --nodes 3 --time-limit 20s --seed 77");
    wait_for_requests(results.path());
    killpg(pid(child), Signal::SIGINT).unwrap();
    let ended = eventually(Duration::from_secs(30), || child.try_wait().unwrap().is_some());
    assert!(ended, "the run did not end");
    assert_eq!(child.wait().unwrap().code(), Some(2), "an interrupted run is unknown");
    let verdict = read_json(&results.path().join("latest/verdict.json"));
    assert!(verdict["reason"].as_str().unwrap().contains("interrupted"), "{}", verdict["reason"]);
    expect_nothing_left(results.path(), &before);
}
