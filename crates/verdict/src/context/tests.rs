use serde_json::{Value, json};

use super::*;
use crate::Missing;
use crate::testing::{MS, TestHistory};

/// Five nodes, each with an operation at the start.
fn history() -> TestHistory {
    let mut history = TestHistory::default();
    for node in 1..=5 {
        history.ok(node, &format!("n{node}"), 0, MS, "read", "x", "null");
    }
    history
}

/// A confirmed fault; the times are in milliseconds.
fn inject(history: &mut TestHistory, fault: u64, kind: &str, from: u64, to: u64, targets: &Value) {
    history.fault_begins(from * MS, fault, kind, "", targets);
    history.fault((from + 1) * MS, fault, kind, "confirmed", "");
    history.fault(to * MS, fault, kind, "end", "");
}

fn kill(history: &mut TestHistory, fault: u64, from: u64, to: u64, node: &str) {
    inject(history, fault, "kill", from, to, &json!({"nodes": [node]}));
}

/// Cuts these nodes off from all others.
fn cut(history: &mut TestHistory, fault: u64, from: u64, to: u64, nodes: &[&str]) {
    let all = ["n1", "n2", "n3", "n4", "n5"];
    let rest: Vec<&str> = all.into_iter().filter(|node| !nodes.contains(node)).collect();
    let drops: serde_json::Map<_, _> = all
        .into_iter()
        .map(|node| (node.to_owned(), if nodes.contains(&node) { json!(rest) } else { json!(nodes) }))
        .collect();
    inject(history, fault, "partition", from, to, &json!({"nodes": all, "drops": drops}));
}

/// A change that `n1` had acknowledged at 100 ms, and that a read at `n5` from 200 ms to 210 ms lacks.
fn missing(history: &TestHistory, status: MissingStatus) -> Anomaly {
    missing_after(history, status, Vec::new())
}

fn missing_after(history: &TestHistory, status: MissingStatus, operations: Vec<OperationRecord>) -> Anomaly {
    let missing = Missing {
        status,
        observed_ns: Time(100 * MS),
        observed_at: Some("n1".into()),
        missed_ns: Time(200 * MS),
        missed_until_ns: Time(210 * MS),
        missed_at: Some("n5".into()),
    };
    let summary = "a client read 1".into();
    let mut anomaly = Anomaly { summary, missing: Some(missing), operations, ..Anomaly::default() };
    FaultContext::new(&history.build(), &[]).describe(&mut anomaly);
    anomaly
}

#[test]
fn a_response_after_the_end_of_a_partition_is_not_called_one_during_it() {
    let mut history = history();
    cut(&mut history, 0, 150, 205, &["n5"]);
    let summary = missing(&history, MissingStatus::Behind).summary;
    assert!(summary.contains("meanwhile") && !summary.contains("still answered"), "{summary}");
}

#[test]
fn a_node_that_was_cut_off_but_responded_comes_first() {
    let mut history = history();
    kill(&mut history, 0, 120, 140, "n5");
    cut(&mut history, 1, 150, 300, &["n4", "n5"]);
    let anomaly = missing(&history, MissingStatus::Behind);
    let expected = "n5 was cut off from n1, n2 and n3 (partition #1) but still answered: a client read 1";
    assert_eq!(anomaly.summary, expected);
    let effects: Vec<&str> = anomaly.faults.iter().map(|fault| fault.effect.as_str()).collect();
    assert_eq!(effects, ["n5 was killed and restarted", "n5 was cut off from n1, n2 and n3"]);
}

#[test]
fn the_power_loss_of_a_disk_fault_without_failed_syncs_is_named_before_wrong_clocks() {
    let mut history = history();
    let targets = json!({"nodes": ["n5"]});
    history.fault_begins(110 * MS, 0, "disk", "one sync fails, one node", &targets);
    history.fault(120 * MS, 0, "disk", "end", "");
    inject(&mut history, 1, "clock", 130, 140, &targets);
    inject(&mut history, 2, "clock", 150, 160, &targets);
    let summary = missing(&history, MissingStatus::Behind).summary;
    assert!(summary.contains("n5 had trouble with its disk and then lost power (disk #0)"), "{summary}");
}

#[test]
fn a_lost_write_names_the_kill_between_write_and_read() {
    let mut history = history();
    kill(&mut history, 0, 20, 60, "n1");
    kill(&mut history, 1, 120, 140, "n1");
    cut(&mut history, 2, 150, 180, &["n5"]);
    kill(&mut history, 3, 250, 280, "n1");
    let summary = missing(&history, MissingStatus::Lost).summary;
    let expected = "a client read 1; in between, n1 was killed and restarted (kill #1), and n5 was cut off from the other \
                    nodes (partition #2)";
    assert_eq!(summary, expected);
}

#[test]
fn faults_with_the_same_effect_are_named_together() {
    let mut history = history();
    kill(&mut history, 0, 120, 140, "n1");
    kill(&mut history, 1, 150, 170, "n1");
    let summary = missing(&history, MissingStatus::Lost).summary;
    assert_eq!(summary, "a client read 1; in between, n1 was killed and restarted (kill #0 and kill #1)");
    kill(&mut history, 2, 175, 190, "n1");
    let summary = missing(&history, MissingStatus::Lost).summary;
    assert!(summary.ends_with("n1 was killed and restarted (3 times, from kill #0 to kill #2)"), "{summary}");
}

#[test]
fn a_fault_during_the_write_may_explain_its_loss() {
    let mut history = history();
    kill(&mut history, 0, 60, 80, "n1");
    history.ok(6, "n1", 50 * MS, 100 * MS, "write", "x", "2");
    let write = OperationRecord::from(&history.build().operations()[5]);
    let summary = missing_after(&history, MissingStatus::Lost, vec![write]).summary;
    assert_eq!(summary, "a client read 1; in between, n1 was killed and restarted (kill #0)");
}

#[test]
fn a_write_may_be_lost_on_a_node_that_clients_reach_through_others() {
    let mut history = history();
    kill(&mut history, 0, 120, 140, "n3");
    let summary = missing(&history, MissingStatus::Lost).summary;
    assert_eq!(summary, "a client read 1; in between, n3 was killed and restarted (kill #0)");
}

#[test]
fn a_node_that_was_paused_shortly_before_may_not_know_what_it_missed() {
    let mut history = history();
    inject(&mut history, 0, "pause", 20, 80, &json!({"nodes": ["n5"]}));
    let expected = "a client read 1; shortly before, n5 was paused for 60.0 ms (pause #0)";
    assert_eq!(missing(&history, MissingStatus::Behind).summary, expected);
    assert_eq!(missing(&history, MissingStatus::Lost).summary, "a client read 1");
}

#[test]
fn faults_of_other_nodes_and_times_are_not_mentioned() {
    let mut history = history();
    kill(&mut history, 0, 120, 140, "n2");
    kill(&mut history, 1, 20, 60, "n4");
    // The reader was with the majority.
    cut(&mut history, 2, 150, 300, &["n3"]);
    // Without a confirmed effect.
    history.fault_begins(160 * MS, 3, "pause", "", &json!({"nodes": ["n5"]}));
    history.fault(161 * MS, 3, "pause", "failed", "n5 already paused");
    let anomaly = missing(&history, MissingStatus::Behind);
    assert_eq!((anomaly.summary.as_str(), anomaly.faults.len()), ("a client read 1", 0));
}

#[test]
fn a_one_way_partition_is_described_as_such() {
    let mut history = history();
    let targets = json!({"nodes": ["n5"], "drops": {"n5": ["n1", "n2", "n3", "n4"]}});
    history.fault_begins(150 * MS, 0, "partition", "", &targets);
    history.fault(151 * MS, 0, "partition", "confirmed", "");
    let summary = missing(&history, MissingStatus::Unknown).summary;
    assert_eq!(summary, "n5 received nothing from the other nodes (partition #0) but still answered: a client read 1");
}

#[test]
fn a_paused_client_is_named_by_its_process() {
    let mut history = history();
    history.ok(7, "n1", 100 * MS, 400 * MS, "add", "s", "3");
    inject(&mut history, 0, "client", 150, 350, &json!({"clients": [2]}));
    let built = history.build();
    let operations = vec![OperationRecord::from(&built.operations()[5])];
    let violation = Anomaly { summary: "two clients held a lock at once".into(), operations, ..Anomaly::default() };
    let describe = |clients: &[u64]| {
        let mut anomaly = violation.clone();
        FaultContext::new(&built, clients).describe(&mut anomaly);
        anomaly.summary
    };
    let expected = "two clients held a lock at once; meanwhile, process 7 was paused for 200 ms (client pause #0)";
    assert_eq!(describe(&[0, 1, 2, 3, 4, 5, 0, 2]), expected);
    assert_eq!(describe(&[0, 1, 2, 3, 4, 5, 0, 1]), violation.summary);
}

#[test]
fn the_longest_pause_of_a_client_is_named_first() {
    let mut history = history();
    history.ok(7, "n1", 100 * MS, 400 * MS, "add", "s", "3");
    for (number, from, to) in [(0, 110, 130), (1, 140, 340), (2, 350, 360)] {
        inject(&mut history, number, "client", from, to, &json!({"clients": [2]}));
    }
    let built = history.build();
    let operations = vec![OperationRecord::from(&built.operations()[5])];
    let mut anomaly = Anomaly { summary: "a late write was accepted".into(), operations, ..Anomaly::default() };
    FaultContext::new(&built, &[0, 1, 2, 3, 4, 5, 0, 2]).describe(&mut anomaly);
    let expected = "a late write was accepted; meanwhile, process 7 was paused for 200 ms (client pause #1), and ";
    assert!(anomaly.summary.starts_with(expected), "{}", anomaly.summary);
}

#[test]
fn random_holds_are_listed_but_not_named_in_the_summary() {
    let mut history = history();
    inject(&mut history, 0, "hold", 50, 300, &json!({"nodes": ["n1", "n5"]}));
    let anomaly = missing(&history, MissingStatus::Lost);
    assert_eq!(anomaly.faults.len(), 1);
    assert!(!anomaly.summary.contains("held"), "{}", anomaly.summary);
}
