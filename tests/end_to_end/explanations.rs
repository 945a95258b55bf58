//! The first sentences about a failure are true, and easy to understand. The bugs are planted, and the runs simulated.

use serde_json::Value;

use crate::rashomon::{Run, split};

/// The first failing simulated run from this seed on. Some bugs also fail in other ways with other seeds.
fn failure(seed: u64, arguments: &str) -> Run {
    let run = Run::of(&format!("{arguments} --simulate --seed {seed} --count 1000 --threads 1"));
    run.expect_verdict("invalid", 1);
    run
}

/// Fails if these fragments, separated by `…`, are not in the output in this order. Line breaks count as spaces.
#[track_caller]
fn expect_in_order(run: &Run, fragments: &str) {
    let text = split(&run.output.stdout).join(" ");
    let mut rest = text.as_str();
    for fragment in fragments.split('…') {
        rest = rest.split_once(fragment).unwrap_or_else(|| panic!("{fragment:?} is missing, or too early: {text}")).1;
    }
}

fn responder(operation: &Value) -> &Value {
    operation.get("answered_by").unwrap_or(&operation["node"])
}

/// The fault that the explanation names first, which must have been active during the last operation of the proof.
fn named_fault<'a>(anomaly: &'a Value, read: &Value) -> &'a Value {
    let summary = anomaly["summary"].as_str().unwrap();
    let faults = anomaly["faults"].as_array().expect("faults");
    let is_named = |fault: &&Value| summary.contains(&format!("({})", fault["name"].as_str().unwrap()));
    let fault = faults.iter().find(is_named).unwrap_or_else(|| panic!("{anomaly}"));
    let is_over = fault["to_ns"].as_u64().is_some_and(|ended| ended < read["invoked_ns"].as_u64().unwrap());
    assert!(fault["from_ns"].as_u64() <= read["completed_ns"].as_u64() && !is_over, "{fault} {read}");
    fault
}

#[test]
fn a_stale_read_names_the_leader_that_was_cut_off_and_the_age_of_its_value() {
    let run = failure(3, "raft --bug RR-01 --nodes 5 --workload register --nemesis partition --fault-target leader");
    let verdict = run.verdict();
    let anomaly = &verdict["anomalies"][0];
    let read = verdict["witness"].as_array().unwrap().last().unwrap();
    let fault = named_fault(anomaly, read);
    assert!(fault["nodes"].as_array().unwrap().contains(responder(read)), "{fault} {read}");
    let node = responder(read).as_str().unwrap();
    let expected = format!(
        "INVALID … reads returned old values …{node} was cut off from the other nodes (partition #\
         …) but still answered: a client read …, although … had replaced it … earlier. Proof: "
    );
    expect_in_order(&run, &expected);
}

#[test]
fn a_node_that_lags_behind_is_named_without_any_fault() {
    let run = failure(1, "raft --bug RR-02 --workload set --nemesis none --nodes 5");
    let anomaly = &run.verdict()["anomalies"][0];
    assert_eq!((&anomaly["missing"]["fate"], anomaly.get("faults")), (&"behind".into(), None), "{anomaly}");
    let expected = "INVALID … lacked acknowledged elements (stale read) A client read s… without … earlier. Proof: ";
    expect_in_order(&run, expected);
}

#[test]
fn a_lost_write_names_the_crash_that_lost_it() {
    let run = failure(22, "shards --bug SH-07 --time-limit 3s --workload commit --nemesis kill");
    let anomaly = &run.verdict()["anomalies"][0];
    assert_eq!(anomaly["kind"], "lost", "{anomaly}");
    let expected = "INVALID …an acknowledged change was lost…in between, n… killed and restarted (…kill #… committed ";
    expect_in_order(&run, expected);
}

#[test]
fn a_lock_with_two_holders_is_explained_by_them_and_not_by_its_tokens() {
    let run = failure(3, "lock --bug LK-11 --workload lock --nemesis partition --fault-target leader");
    let verdict = run.verdict();
    assert_eq!(verdict["anomalies"][0]["kind"], "double-hold", "{verdict}");
    let expected = "INVALID …two clients held a lock at the same time… was cut off from … acquired l… acquired l\
                    …both held it for ";
    expect_in_order(&run, expected);
}

#[test]
fn a_broken_transaction_is_explained_before_its_level_is_named() {
    let run = failure(1, "txn --bug TC-19 --workload rw --set isolation=snapshot --nemesis none");
    let expected = "INVALID an update was lost: several transactions replaced the same value … each read \
                    …So the history is not strong-snapshot-isolation, and not even ";
    expect_in_order(&run, expected);
}

#[test]
fn a_violated_invariant_is_reported_as_found_inside_the_servers() {
    let run = failure(1, "raft --bug RD-01 --nemesis power");
    let expected = "INVALID n… lost its …although its log had confirmed the write…This breaks the rule durable-kept\
                    …found inside the servers";
    expect_in_order(&run, expected);
}
