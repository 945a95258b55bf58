//! A few hundred random runs of TiKV's Raft.

use std::sync::atomic::AtomicBool;

use example_raft_rs::TikvRaft;
use rashomon::search::old_swarm::{SwarmOptions, SwarmReport, run_all};
use rashomon::{Settings, SystemRef, TestOptions};

fn run(reads: &str, keep_going: bool) -> SwarmReport {
    let settings = Settings::default().with("reads", reads);
    let options = TestOptions { settings, ..TestOptions::new(SystemRef::new(TikvRaft)).simulated() };
    let swarm = SwarmOptions { count: 300, keep_going, threads: None };
    run_all(&options, 1, &swarm, &AtomicBool::new(false), |_| ()).unwrap()
}

#[test]
fn it_is_linearizable_under_all_faults() {
    let report = run("confirmed", true);
    assert_eq!((report.runs, report.violations), (300, vec![]));
    assert!(report.coverage.operations()[0] > 10_000, "{:?}", report.coverage.operations());
}

#[test]
fn stale_reads_of_an_unconfirmed_leader_are_found() {
    let report = run("trusting", false);
    assert!(!report.violations.is_empty());
}
