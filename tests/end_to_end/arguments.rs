//! Wrong arguments: one clear line, exit code 254, and no files.

use crate::rashomon::{Finish, rashomon, run_rashomon, split};

/// Runs `rashomon test`. Expects exit code 254, nothing on stdout, and an error that contains all of these texts.
#[track_caller]
fn rejected(arguments: &str, expected_texts: &[&str]) {
    let folder = tempfile::tempdir().unwrap();
    let out = folder.path().join("results");
    let output = rashomon(&["test"]).args(split(arguments)).arg("--out").arg(&out).finish();
    output.expect_error(254, expected_texts);
    assert_eq!(output.stdout, "", "{arguments:?}");
    assert!(!out.exists(), "{arguments:?} wrote results");
}

#[test]
fn unknown_names_list_the_known_ones() {
    rejected("reft", &["reft", "raft"]);
    rejected("raft --workload regster", &["regster", "register, append, set"]);
    rejected("raft --nemesis partition,meteor", &["meteor", "partition", "kill", "pause"]);
    rejected(
        "raft --simulate --nemesis kill,wipe",
        &["the fault wipe has no effect on raft", "partition, kill, pause"],
    );
    rejected("raft --bug RR-99", &["RR-99", "RR-01"]);
    rejected("raft --bug LK-01", &["LK-01 is a bug of lock", "rashomon test lock --bug LK-01"]);
    rejected("raft --simulate --bug LK-01", &["rashomon test lock --simulate --bug LK-01"]);
    rejected("txn --workload register", &["txn does not support", "bank"]);
    rejected("txn --set protocol=2pc-raft --nodes 3", &["at least 4"]);
}

#[test]
fn numbers_out_of_range_name_the_range() {
    rejected("raft --nodes 0", &["0", "use 1 to 9"]);
    rejected("raft --nodes many", &["many"]);
    rejected("raft --nodes 1 --nemesis partition", &["partition needs at least two nodes"]);
    rejected("raft --time-limit soon", &["soon", "30s"]);
    rejected("raft --time-limit 10ms", &["at least 1s"]);
    rejected("raft --fault-duration 28s", &["28000 ms", "no fault fits", "30000 ms"]);
    rejected("raft --fault-gap 31s", &["31000 ms", "no fault fits", "30000 ms"]);
}

#[test]
fn a_fault_without_effect_is_rejected_with_the_supported_ones() {
    let membership = ["the fault membership has no effect on lock", "partition, kill, pause, power"];
    rejected("lock --nemesis kill,membership", &membership);
    let client = ["the fault client has no effect on txn", "packet"];
    rejected("txn --simulate --nemesis client", &client);
}

#[test]
fn help_and_version_succeed_and_help_has_examples() {
    for arguments in [&["--help"][..], &["test", "--help"], &["check", "--help"], &["node", "raft", "--help"]] {
        let output = run_rashomon(arguments);
        assert_eq!(output.code, Some(0), "{arguments:?}");
        assert!(output.stdout.contains("xample") || output.stdout.contains("Exit codes"), "{}", output.stdout);
    }
    assert!(run_rashomon(&["--version"]).stdout.starts_with("rashomon "));
    assert_eq!(run_rashomon(&[]).code, Some(254));
}

#[test]
fn list_names_everything_that_can_be_chosen() {
    let names = split("raft register append set partition kill pause RR-01 RR-02 RL-11 LK-01 TC-01");
    run_rashomon(&["list"]).expect_printed(0, &names);
    let bugs = run_rashomon(&["list", "bugs"]);
    assert!(bugs.stdout.lines().all(|line| line.len() > 40), "each bug is described: {}", bugs.stdout);
}

#[test]
fn an_option_that_would_be_ignored_is_an_error() {
    let odd = "tests/end_to_end/odd_server.toml";
    rejected(&format!("{odd} --nodes 3 --fault-target leader"), &["--fault-target leader", "add `leader`"]);
    rejected(&format!("{odd} --partition-clients"), &["--partition-clients needs partitions"]);
    rejected(&format!("{odd} --consistency serializable"), &["register", "--consistency serializable"]);
    rejected(&format!("{odd} --hosts localhost:1 --user me"), &["does not support --user"]);
    rejected("txn --consistency linearizable", &["--consistency linearizable"]);
    rejected("lock --consistency sequential", &["--consistency sequential"]);
    rejected("postgres --workload bank --consistency read-committed", &["allows every"]);
    rejected("lock --consistency linearizable", &["--consistency linearizable"]);
    rejected("postgres --workload bank --consistency strict-serializable", &["bank can't be checked"]);
    rejected("raft --nemesis none --fault-gap 1s", &["--fault-gap does not apply"]);
    rejected("raft --simulate --nemesis none --fault-target leader", &["--fault-target does not apply"]);
    rejected("redis --hosts localhost:1 --fault-duration 1s", &["--fault-duration does not apply"]);
    rejected("raft --shrink-time 1m", &["--shrink-time does not apply to a single run", "--count"]);
    rejected("raft --threads 2", &["--threads", "--simulate"]);
    rejected("raft --hosts localhost:1 --bug RR-01", &["--bug", "--hosts"]);
    rejected("redis --hosts localhost:1 --set appendfsync=no", &["--set appendfsync", "--hosts"]);
    rejected("redis --hosts localhost:1 --binary redis-server=/bin/sh", &["--binary", "Rashomon starts"]);
    rejected("redis --hosts localhost:1 --kill-command true", &["--start-command"]);
}
