//! Every built-in system runs at least once. The campaigns in `examples/campaigns/systems` have the runs with faults.

use std::collections::BTreeSet;

use crate::rashomon::{Run, can_build_sandboxes, can_install, run_rashomon};

/// Systems whose servers run in other tests, with the source code of these tests.
const TESTED_ELSEWHERE: &[(&str, &str)] = &[
    ("consul", include_str!("consul.rs")),
    ("etcd", include_str!("etcd.rs")),
    ("hdfs", include_str!("hdfs.rs")),
    ("kafka", include_str!("kafka.rs")),
    ("lock", include_str!("own_systems.rs")),
    ("maelstrom", include_str!("maelstrom.rs")),
    ("paxos", include_str!("own_systems.rs")),
    ("postgres", include_str!("postgres.rs")),
    ("raft", include_str!("runs.rs")),
    ("redis", include_str!("redis.rs")),
    ("redis-cluster", include_str!("redis.rs")),
    ("redis-sentinel", include_str!("redis.rs")),
    ("redlock", include_str!("redis.rs")),
    ("shards", include_str!("own_systems.rs")),
    ("txn", include_str!("own_systems.rs")),
    ("zookeeper", include_str!("zookeeper.rs")),
];

/// Defines one test for each system, and the list of these systems.
macro_rules! without_faults {
    ($($test:ident: $system:literal, $workload:literal, $can_run:expr;)*) => {
        const TESTED_HERE: &[&str] = &[$($system),*];

        mod without_faults {
            use super::*;

            $(#[test]
            fn $test() {
                if $can_run {
                    expect_valid_without_faults($system, $workload);
                }
            })*
        }
    };
}

without_faults! {
    fast_paxos: "fast-paxos", "register", can_build_sandboxes();
    galera: "galera", "set", can_install("galera");
    mongodb: "mongodb", "set", can_install("mongodb");
    nats: "nats", "set", can_install("nats");
    rabbitmq: "rabbitmq", "total-queue", can_install("rabbitmq");
    valkey: "valkey", "register", can_install("valkey");
    valkey_sentinel: "valkey-sentinel", "set", can_install("valkey-sentinel");
}

fn expect_valid_without_faults(system: &str, workload: &str) {
    // On a busy machine, the first request of a client can take seconds.
    let load = "--clients 3 --rate 50 --time-limit 8s --operation-deadline 15s";
    Run::of(&format!("{system} --workload {workload} --nemesis none --seed 1 {load}")).expect_verdict("valid", 0);
}

#[test]
fn every_built_in_system_has_a_test() {
    let mut tested = BTreeSet::from_iter(TESTED_HERE.iter().copied());
    for (system, source) in TESTED_ELSEWHERE {
        let is_named = source.contains(&format!("\"{system} ")) || source.contains(&format!("\"{system}\""));
        assert!(is_named, "the test of {system} has moved or is gone");
        tested.insert(system);
    }

    let list = run_rashomon(&["list"]).stdout;
    let systems = list.lines().find_map(|line| line.strip_prefix("Systems: ")).expect("a list of systems");
    assert_eq!(BTreeSet::from_iter(systems.split(", ")), tested, "add a new system to a list in this file");
}
