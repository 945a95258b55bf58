//! What `majority_serves` promises, and what it does not.

use crate::rashomon::{Run, has};

const FAILOVER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/end_to_end/scenarios/failover.toml");

fn simulate(options: &str) -> Option<Run> {
    let can_run = cfg!(target_arch = "x86_64") && has(&["python3"]);
    let common = "--nodes 3 --kernel-behavior none --fail-on-unknown false";
    can_run.then(|| Run::in_virtual_time(&format!("{FAILOVER} {common} {options}")))
}

fn relay(options: &str) -> Option<Run> {
    simulate(&format!("--scenario relay --time-limit 20s {options}"))
}

#[track_caller]
fn expect_late_write(run: &Run) {
    run.output.expect_code(0);
    assert!(run.read("observations.json").contains("a write succeeded after a long wait"), "{}", run.output);
}

#[test]
fn a_slow_failover_is_no_stall_even_if_the_only_client_of_each_node_was_waiting() {
    let Some(run) = relay("--clients 3 --set mode=slow-failover") else { return };
    expect_late_write(&run);
}

#[test]
fn a_single_write_may_take_most_of_the_promised_time() {
    let Some(run) = relay("--set mode=slow-writes") else { return };
    expect_late_write(&run);
}

#[test]
fn an_outage_that_only_our_slow_links_cause_is_no_livelock() {
    let Some(run) = relay("--set mode=tight-timeout --set heartbeat_s=0.005") else { return };
    expect_late_write(&run);
}

#[test]
fn a_catch_up_that_our_slow_links_delay_is_no_livelock() {
    let Some(run) = relay("--set mode=long-catch-up") else { return };
    expect_late_write(&run);
}

#[test]
fn a_catch_up_that_repeats_itself_is_a_livelock() {
    let Some(run) = relay("--set mode=livelock") else { return };
    run.output.expect_printed(1, &["liveness: livelocked majority"]);
}

#[test]
fn frequent_heartbeats_hide_no_hang() {
    let Some(run) = simulate("--nemesis none --rate 20 --time-limit 8s --set mode=hang --set heartbeat_s=0.015") else {
        return;
    };
    run.output.expect_printed(1, &["stalled"]);
}

#[test]
fn frequent_heartbeats_hide_no_outage_that_ends_by_itself() {
    let options = "--nemesis none --rate 20 --time-limit 20s --set mode=outage --set heartbeat_s=0.015";
    let Some(run) = simulate(options) else { return };
    run.output.expect_printed(1, &["liveness: failing writes"]);
}

#[test]
fn a_write_does_not_complete_a_round_that_waits_for_a_read() {
    let Some(run) = relay("--set mode=reads-need-all") else { return };
    run.output.expect_printed(0, &["rounds were incomplete"]);
}
