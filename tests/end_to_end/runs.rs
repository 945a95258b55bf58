//! Runs of the correct Raft in the sandbox.

use std::fs;
use std::process::Command;

use rashomon_testing::not_run;

use crate::rashomon::{Finish, Run, can_build_sandboxes, rashomon, run_rashomon};

/// Long enough for each kind of fault to happen at least once.
const SHORT: &str = "12s";

fn valid_run(workload: &str, seed: &str, more: &[&str]) -> Run {
    let arguments = ["raft", "--workload", workload, "--time-limit", SHORT, "--seed", seed, "--rate", "300"];
    let run = Run::new(&[&arguments, more].concat());
    run.expect_verdict("valid", 0);
    run
}

#[test]
fn a_register_run_is_valid_and_leaves_its_files() {
    if !can_build_sandboxes() {
        return;
    }
    let run = valid_run("register", "1", &[]);
    let folder = run.folder();
    for file in ["plan.json", "verdict.json", "report.html"] {
        let length = fs::metadata(folder.join(file)).unwrap_or_else(|error| panic!("{file}: {error}")).len();
        assert!(length > 200, "{file} has {length} bytes");
    }
    for node in 1..=5 {
        let log = fs::read_to_string(folder.join(format!("nodes/n{node}/node.log"))).unwrap();
        assert!(!log.is_empty(), "n{node} logged nothing");
    }
    let verdict = run.verdict();
    let statistics = &verdict["statistics"];
    assert!(statistics["operations"]["ok"].as_u64() > Some(500), "{statistics}");
    for kind in ["partition", "kill", "pause"] {
        let counts = &statistics["faults"][kind];
        assert!(
            counts["confirmed"].as_u64() >= Some(1) && counts["confirmed"] == counts["injected"],
            "{kind}: {counts}"
        );
    }
    assert!(statistics["leader_changes"].as_u64() >= Some(1), "{statistics}");
    let report = fs::read_to_string(folder.join("report.html")).unwrap();
    assert!(report.contains("valid") && report.contains("--seed 1"), "the report says what was run");
    assert!(!report.contains("src=\"http") && !report.contains("href=\"http"), "the report needs no network");
    assert!(run.output.stdout.contains("report.html"), "{}", run.output.stdout);
    let again = run_rashomon(&["check", folder.to_str().unwrap()]);
    assert_eq!(again.code, Some(0), "check agrees: {again}");
}

#[test]
fn a_run_with_membership_changes_is_valid() {
    if !can_build_sandboxes() {
        return;
    }
    let run = valid_run("register", "5", &["--nemesis", "membership"]);
    let counts = &run.verdict()["statistics"]["faults"]["membership"];
    assert!(counts["confirmed"].as_u64() >= Some(2) && counts["confirmed"] == counts["injected"], "{counts}");
    let history = run.history();
    assert!(history.contains(" removed by n") && history.contains("a voter again after"), "changes are recorded");
}

#[test]
fn an_append_run_with_sessions_is_valid() {
    if can_build_sandboxes() {
        valid_run("append", "2", &["--set", "sessions=true"]);
    }
}

#[test]
fn a_set_run_is_valid() {
    if can_build_sandboxes() {
        valid_run("set", "3", &[]);
    }
}

#[test]
fn three_nodes_without_faults_are_valid() {
    if !can_build_sandboxes() {
        return;
    }
    let run = Run::of("raft --nodes 3 --nemesis none --time-limit 3s --seed 4");
    run.expect_verdict("valid", 0);
    assert!(run.verdict()["statistics"]["faults"].as_object().is_some_and(serde_json::Map::is_empty));
}

#[test]
fn a_run_with_too_few_operations_is_unknown() {
    if !can_build_sandboxes() {
        return;
    }
    let run = Run::of("raft --rate 2 --clients 1 --nemesis none --time-limit 2s");
    run.expect_verdict("unknown", 2);
    let reason = run.verdict()["reason"].as_str().unwrap().to_owned();
    assert!(reason.contains("too few successful operations"), "{reason}");
}

#[test]
fn two_runs_at_the_same_time_do_not_disturb_each_other() {
    if !can_build_sandboxes() {
        return;
    }
    std::thread::scope(|scope| {
        let run = |seed| Run::of(&format!("raft --nodes 3 --time-limit 12s --rate 300 --seed {seed}"));
        let runs = [5, 6].map(|seed| scope.spawn(move || run(seed)));
        for run in runs {
            run.join().unwrap().expect_verdict("valid", 0);
        }
    });
}

#[test]
fn results_that_cant_be_written_are_an_internal_error_and_leave_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("file");
    fs::write(&file, "in the way").unwrap();
    let output = run_rashomon(&["test", "raft", "--time-limit", "1s", "--out", file.to_str().unwrap()]);
    output.expect_code(255);
    assert_eq!(output.stderr.lines().count(), 1, "{}", output.stderr);
    assert!(output.stderr.contains("results folder"), "{}", output.stderr);
    assert_eq!(fs::read_to_string(&file).unwrap(), "in the way");
}

/// A small disk that is mounted until this is dropped.
struct SmallDisk(tempfile::TempDir);

impl SmallDisk {
    /// `None` if this process may not mount disks; then the reason is recorded.
    fn mount(megabytes: u32) -> Option<Self> {
        let folder = tempfile::tempdir().unwrap();
        let size = format!("size={megabytes}m");
        let mounted = Command::new("mount").args(["-t", "tmpfs", "-o", &size, "tmpfs"]).arg(folder.path()).output();
        if mounted.as_ref().is_ok_and(|output| output.status.success()) {
            return Some(Self(folder));
        }
        not_run(format!("a small disk can't be mounted here: {mounted:?}"));
        None
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        let _ = Command::new("umount").arg("--lazy").arg(self.0.path()).status();
    }
}

#[test]
fn a_disk_that_stays_full_ends_the_run_and_is_reported() {
    if !can_build_sandboxes() {
        return;
    }
    // Full at the start of the servers, and full while the history grows.
    for (megabytes, arguments) in
        [(2, &["--nodes", "3"][..]), (12, &["--nodes", "1", "--rate", "0", "--time-limit", "5m"])]
    {
        let Some(disk) = SmallDisk::mount(megabytes) else { return };
        let mut command = rashomon(&["test", "raft", "--nemesis", "none", "--clients", "20"]);
        let output = command.args(arguments).arg("--out").arg(disk.0.path()).finish();
        let all = format!("{megabytes} MB: {output}");
        // 255 if there was no space for the verdict either.
        assert!(matches!(output.code, Some(2 | 255)), "{all}");
        assert!(all.contains("No space left"), "{all}");
    }
}

#[test]
fn a_port_in_use_is_reported_in_one_line() {
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = taken.local_addr().unwrap();
    let data = tempfile::tempdir().unwrap();
    let mut command = rashomon(&["node", "raft", "--id", "1", "--client", "1=127.0.0.1:0"]);
    command.args(["--peer", &format!("1={address}"), "--data"]).arg(data.path().join("n1"));
    command.finish().expect_error(255, &[&address.to_string(), "in use"]);
    assert!(!data.path().join("n1").exists(), "nothing is left behind");
}
