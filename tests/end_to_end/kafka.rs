//! Tests with the installed Kafka.

use serde_json::Value;

use crate::rashomon::{Run, can_install};

#[test]
fn kafka_keeps_acknowledged_records_when_its_leader_is_killed() {
    if !can_install("kafka") {
        return;
    }
    let run =
        Run::of("kafka --nemesis kill --fault-target leader --fault-gap 8s --fault-duration 10s --time-limit 18s");
    run.expect_verdict("valid", 0);
    assert_eq!(run.checker("set-full")["verdict"], "valid");

    let events: Vec<Value> = run.history().lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let successes = |f: &'static str| events.iter().filter(move |event| event["type"] == "ok" && event["f"] == f);
    let final_poll = successes("poll").find(|poll| poll["final"] == true).expect("a final poll");
    let sent = successes("send").count();
    let polled = final_poll["value"].as_array().unwrap().len();
    assert!(0 < sent && sent <= polled, "{sent} records were acknowledged, and {polled} were polled");

    let logs = ["n1", "n2", "n3"].map(|node| run.read(&format!("nodes/{node}/node.log"))).concat();
    assert_eq!(logs.matches("Kafka Server started").count(), 4, "one broker starts twice");
}
