//! Disturbed packets and wrong clocks.

use std::collections::BTreeMap;

use super::{SERVER, events, expect_all_confirmed, expect_valid, scheduled};
use crate::rashomon::{Run, has};

const LINKS: &str = "target = 'clients>n1'";

/// The shortest operation in milliseconds before the first fault, during it, after it, during the second one, and so on.
///
/// The end of a fault is recorded when its commands have finished, and packets may pass long before that. So only the first
/// `certain_ms` of a fault count.
fn shortest_operations(run: &Run, certain_ms: u64) -> Vec<u64> {
    let mut shortest = vec![u64::MAX];
    let mut invoked = BTreeMap::new();
    let mut is_certain = true;
    let mut until = u64::MAX;
    for event in events(run) {
        let time = event["time"].as_u64().unwrap() / 1_000_000;
        let process = event["process"].to_string();
        match (event["phase"].as_str(), event["type"].as_str().unwrap()) {
            (Some("begin"), _) => (is_certain, invoked, until) = (false, BTreeMap::new(), time + certain_ms),
            (Some(phase), _) => {
                until = if phase == "end" { u64::MAX } else { until };
                (is_certain, invoked) = (true, BTreeMap::new());
                shortest.push(u64::MAX);
            }
            (None, "invoke") if is_certain => drop(invoked.insert(process, time)),
            (None, "ok") if time < until => {
                let last = shortest.last_mut().unwrap();
                *last = invoked.remove(&process).map_or(*last, |start| (time - start).min(*last));
            }
            _ => {}
        }
    }
    shortest
}

#[test]
fn packets_are_delayed_only_during_the_fault() {
    if has(&["python3"]) {
        // A sync can take longer than the delay.
        let run = scheduled(&format!("{SERVER} --set mode=never"), &[(2.0, 5.0, "packet:delay=200ms", LINKS)]);
        expect_valid(&run);
        let shortest = shortest_operations(&run, 4500);
        assert!(matches!(shortest[..], [..180, 180..3000, ..180]), "{shortest:?}");
    }
}

#[test]
fn the_kernel_of_the_server_sees_duplicates_and_clients_see_resets_and_losses() {
    if !has(&["python3"]) {
        return;
    }
    let faults = [
        (0.5, 2.0, "count-packets", ""),
        (1.0, 1.0, "packet:duplicate=100%", LINKS),
        (3.0, 1.0, "packet:reset=100%", LINKS),
        (4.5, 2.0, "packet:loss=100%", LINKS),
        (7.0, 1.0, "packet:bandwidth=64kbit", LINKS),
    ];
    let run = scheduled(&format!("{SERVER} --operation-deadline 1s"), &faults);
    expect_valid(&run);
    expect_all_confirmed(&run);
    // Lines with names and lines with numbers alternate.
    let counters = run.read("nodes/n1/faults.log");
    let lines: Vec<Vec<&str>> = counters.lines().map(|line| line.split(' ').collect()).collect();
    let column = lines[0].iter().position(|name| *name == "TCPDSACKOldSent").unwrap();
    let [before, after] = [1, 3].map(|line| lines[line][column].parse::<u64>().unwrap());
    assert!(after > before, "{before} duplicates before, {after} after");
    let errors = String::from_iter(events(&run).iter().filter_map(|event| event["error"].as_str()));
    assert!(errors.contains("Connection reset"), "{errors}");
    let mut during_loss = events(&run)
        .into_iter()
        .skip_while(|event| event["fault"] != 3 || event["phase"] != "confirmed")
        .skip(1)
        .take_while(|event| event["fault"] != 3);
    assert!(during_loss.any(|event| event["error"].as_str().is_some_and(|error| !error.contains("reset"))));
}

#[test]
fn a_server_reads_a_clock_that_goes_back_strobes_and_is_right_again() {
    if !has(&["python3"]) {
        return;
    }
    let run = scheduled(SERVER, &[(1.0, 1.0, "clock:jump=-1h", ""), (3.0, 2.0, "clock:strobe=1m", "")]);
    expect_valid(&run);
    let log = run.read("nodes/n1/node.log");
    let clocks: Vec<i64> = log.lines().filter_map(|line| line.strip_prefix("clock ")?.parse().ok()).collect();
    let mut minutes: Vec<i64> = clocks.iter().map(|clock| (clock - clocks[0] + 30_000).div_euclid(60_000)).collect();
    minutes.dedup();
    assert!(matches!(minutes[..], [0, -60, 0, 1, 0, 1, .., 0]), "{minutes:?}");
}
