//! ZooKeeper in the sandbox, and comparisons of its runs with those of our own systems.

use std::fs;

use tempfile::tempdir;

use crate::rashomon::{Finish, Run, can_install, rashomon, run_rashomon, split};

#[test]
fn a_partitioned_follower_serves_stale_reads() {
    if !can_install("zookeeper") {
        return;
    }
    let run = Run::of("zookeeper --set reads=plain --nemesis partition --time-limit 20s --rate 200 --seed 1");
    run.expect_verdict("invalid", 1);
    let kinds = run.verdict()["anomalies"].to_string();
    // A compare-and-set begins with a read, so it may be the first to return an old value.
    assert!(kinds.contains("stale read") || kinds.contains("not swapped, found"), "{kinds}");
}

#[test]
fn quorum_reads_and_writes_are_valid_while_servers_are_paused() {
    if !can_install("zookeeper") {
        return;
    }
    // After a kill, a server of 3.8.0 may lack committed data: docs/systems/zookeeper.md, Z-5.
    let run = Run::of("zookeeper --set reads=quorum --nemesis pause --time-limit 12s --rate 200 --seed 2");
    run.expect_verdict("valid", 0);
    assert!(run.verdict()["statistics"]["faults"]["pause"]["confirmed"].as_u64() >= Some(1));
}

#[test]
fn counters_queues_and_locks_are_valid_without_faults() {
    if !can_install("zookeeper") {
        return;
    }
    // A sync that a client sends to the leader waits for nothing: docs/systems/zookeeper.md, Z-2.
    let calm = "zookeeper --set reads=quorum --nemesis none --seed 3";
    // On a busy machine, requests time out, and their unknown outcomes make a queue hard to check.
    let slow = "--rate 80 --operation-deadline 10s";
    // A client that dies with a lock keeps it until its session expires, and the others wait for that.
    for (workload, time_limit) in [("counter", "4s"), ("queue", "4s"), ("fenced-lock", "12s")] {
        Run::of(&format!("{calm} {slow} --workload {workload} --time-limit {time_limit}")).expect_verdict("valid", 0);
    }
}

#[test]
fn systems_are_compared_in_one_table() {
    if !can_install("zookeeper") {
        return;
    }
    let results = tempdir().expect("room on the disk");
    let out = results.path().to_str().expect("a plain path");
    let systems = split("compare raft zookeeper+reads=quorum --nemesis none --time-limit 3s --seed 4");
    let output = rashomon(&systems).args(["--out", out]).finish();
    output.expect_code(0);
    for name in ["raft ", "zookeeper+reads=quorum "] {
        let row = output.stdout.lines().find(|line| line.starts_with(name));
        assert!(row.is_some_and(|row| row.contains(" valid ")), "{name}: {}", output.stdout);
    }
    let page = output.stdout.lines().find_map(|line| line.strip_prefix("page  ")).expect("the output contains the URL");
    let page = fs::read_to_string(page).expect("a page");
    assert!(page.contains("/report.html\"") && page.matches("<svg").count() == 2);

    // The same runs once more, from their folders.
    let folder = |number: &str| {
        fs::canonicalize(fs::read_dir(out).unwrap().flatten().next().unwrap().path().join(number).join("latest"))
    };
    let [first, second] = ["1", "2"].map(|number| folder(number).unwrap().to_str().unwrap().to_owned());
    let again = run_rashomon(&["compare", &first, &second, "--report", &format!("{out}/again.html")]);
    again.expect_code(0);
    assert!(fs::read_to_string(results.path().join("again.html")).unwrap().contains("zookeeper+reads=quorum"));
    run_rashomon(&["compare", &first, "raft"]).expect_code(254);
}
