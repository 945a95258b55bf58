//! The date in virtual time.

use jiff::{SignedDuration, Timestamp};

use super::can_simulate_python;
use crate::rashomon::{BINARY, Run, rashomon, split};
use crate::virtual_time::server_with;

#[test]
fn the_clock_starts_within_a_day_and_the_run_repeats_on_another_date() {
    if !can_simulate_python() {
        return;
    }
    let (_folder, server) = server_with("import time; print('now', int(time.time()), flush=True)");
    let mut today = std::process::Command::new("env");
    today.args(["-u", "RASHOMON_CLOCK_START", BINARY, "test", &server]);
    let first = Run::by(today, &split("--simulate --nemesis none --clients 2 --time-limit 1s"));
    let log = first.read("nodes/n1/node.log");
    let seconds = log.lines().find_map(|line| line.strip_prefix("now ")?.parse().ok()).unwrap();
    let lead = Timestamp::from_second(seconds).unwrap().duration_since(Timestamp::now());
    assert!(lead > SignedDuration::from_hours(1) && lead < SignedDuration::from_hours(23), "{lead}");

    // These two have the fixed date of all other tests as their default.
    let verdict = first.verdict();
    let command = split(verdict["command"].as_str().unwrap());
    for again in [first.replay(&["--allow-commands"]), Run::by(rashomon(&[]), &command[1..])] {
        assert_eq!(again.verdict()["replay"]["hash"], verdict["replay"]["hash"]);
        assert_eq!(again.read("nodes/n1/node.log"), log);
    }
}
