//! Tests with the installed PostgreSQL. `examples/campaigns/systems/postgres.toml` has more workloads and seeds.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::rashomon::{Run, can_install};

/// On a busy machine, a new connection can take seconds.
const OPTIONS: &str = "--seed 1 --clients 4 --operation-deadline 15s --fault-duration 1s --fault-gap 1s";

#[test]
fn a_bank_is_valid_under_kills_and_nothing_succeeds_inside_a_pause() {
    if !can_install("postgres") {
        return;
    }
    let run = Run::of(&format!("postgres --workload bank --nodes 1 --nemesis kill,pause --time-limit 8s {OPTIONS}"));
    run.expect_verdict("valid", 0);

    // All processes of PostgreSQL must stop, although each has a session of its own.
    let mut pauses = 0;
    let mut current_pause = None;
    let mut pause_at_invocation = BTreeMap::new();
    for line in run.history().lines() {
        let event: Value = serde_json::from_str(line).unwrap();
        let process = event["process"].to_string();
        if event["process"] == "nemesis" {
            let is_paused = event["phase"] == "confirmed" && event["f"].as_str().unwrap().contains("pause");
            pauses += u32::from(is_paused);
            current_pause = is_paused.then_some(pauses);
        } else if event["type"] == "invoke" {
            pause_at_invocation.insert(process, current_pause);
        } else if event["type"] == "ok" {
            assert!(current_pause.is_none() || pause_at_invocation[&process] != current_pause, "{event}");
        }
    }
    assert!(pauses > 0, "{}", run.output);
}

#[test]
fn a_bank_has_wrong_totals_at_read_committed() {
    if !can_install("postgres") {
        return;
    }
    let bank = "postgres --workload bank --nodes 1 --set isolation=read-committed --consistency snapshot-isolation";
    let run = Run::of(&format!("{bank} --nemesis none --rate 0 --time-limit 2s --operation-deadline 15s"));
    run.expect_verdict("invalid", 1);
    assert!(run.verdict()["anomalies"].to_string().contains("wrong-total"), "{}", run.output);
}

#[test]
fn transactions_at_a_lagging_replica_are_stale_and_not_lost() {
    if !can_install("postgres") {
        return;
    }
    let replica =
        "postgres --nodes 2 --set replication=async --set reads=replicas --consistency strong-snapshot-isolation";
    let run = Run::of(&format!("{replica} --nemesis partition --time-limit 4s {OPTIONS}"));
    run.expect_verdict("invalid", 1);
    let summary = run.verdict()["summary"].to_string();
    assert!(summary.contains("stale") && !summary.contains("lost"), "{summary}");
}

#[test]
fn repeatable_read_has_phantom_write_skew_that_snapshot_isolation_allows() {
    if !can_install("postgres") {
        return;
    }
    let ranges = "postgres --workload range-txn --nodes 1 --set isolation=repeatable-read --consistency serializable";
    let run = Run::of(&format!("{ranges} --nemesis none --rate 0 --time-limit 1s --operation-deadline 15s"));
    run.expect_verdict("invalid", 1);
    let verdict = run.verdict();
    let is_phantom = |anomaly: &Value| anomaly["kind"] == "G2" && anomaly["summary"].to_string().contains("phantom");
    assert!(verdict["anomalies"].as_array().unwrap().iter().any(is_phantom), "{}", run.output);
    assert!(verdict["remarks"].to_string().contains("but it is snapshot-isolation"), "{}", run.output);
}
