//! Tests with the installed etcd.

use crate::rashomon::{Run, can_install};

/// E-2 of docs/evidence/findings.md.
#[test]
fn etcd_grants_a_lock_under_an_expired_lease_without_any_fault() {
    if !can_install("etcd@3.4") {
        return;
    }
    let locks = "etcd@3.4 --workload lock --nemesis none --set ttl=2s --set keepalive=none";
    let run = Run::of(&format!("{locks} --clients 10 --rate 10 --operation-deadline 10s --time-limit 10s"));
    run.expect_verdict("invalid", 1);
    assert_eq!(run.verdict()["anomalies"][0]["kind"], "granted-without-hold", "{}", run.output.stdout);
}

/// E-5 of docs/evidence/findings.md.
#[test]
fn etcd_is_linearizable_and_its_members_converge_after_faults() {
    if !can_install("etcd") {
        return;
    }
    let run = Run::of("etcd --workload register --nemesis partition,kill,pause --time-limit 10s");
    run.expect_verdict("valid", 0);
    let copies = run.checker("copies");
    assert_eq!(copies["verdict"], "valid", "{copies}");

    // Members that start together wait for each other for seconds.
    let first_started = logged(&run, "n1", "starting local member");
    let second_started = logged(&run, "n2", "");
    assert!(first_started < second_started, "{first_started} < {second_started}");
}

/// The time of the member's first log line with this message.
fn logged(run: &Run, node: &str, message: &str) -> String {
    let log = run.read(&format!("nodes/{node}/node.log"));
    let mut lines = log.lines().filter_map(|line| serde_json::from_str::<serde_json::Value>(line).ok());
    let found = lines.find(|line| line["msg"].as_str().is_some_and(|text| text.contains(message)));
    found.expect("the member logs it")["ts"].as_str().unwrap().to_owned()
}

#[test]
fn a_single_etcd_member_is_valid() {
    if !can_install("etcd") {
        return;
    }
    Run::of("etcd --workload set --nodes 1 --nemesis none --time-limit 2s").expect_verdict("valid", 0);
}

#[test]
fn etcd_reads_and_deletes_ranges_atomically() {
    if !can_install("etcd") {
        return;
    }
    let run = Run::of("etcd --workload range --nodes 1 --nemesis none --time-limit 2s");
    run.expect_verdict("valid", 0);
    assert!(run.history().contains(r#""value":{"t0k"#), "no range read found a key");
}
