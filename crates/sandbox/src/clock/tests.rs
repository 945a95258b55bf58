use std::io::{BufRead, BufReader, Write};
use std::ops::RangeInclusive;
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::time::{SystemTime, UNIX_EPOCH};

use super::*;
use crate::processes::thread_states;

/// Prints the time from three functions and the monotonic clock in microseconds.
const CLOCK_SCRIPT: &str = "$| = 1; while (<STDIN>) { printf qq(%.0f %.0f %.0f %.0f\\n), map { $_ * 1e6 } \
                      clock_gettime(CLOCK_REALTIME), Time::HiRes::time, CORE::time, clock_gettime(CLOCK_MONOTONIC) }";

fn perl(program: &str) -> Command {
    let mut command = Command::new("perl");
    command.args(["-MTime::HiRes=clock_gettime,CLOCK_REALTIME,CLOCK_MONOTONIC", "-e", program]);
    command.stdin(Stdio::piped()).stdout(Stdio::piped());
    command
}

struct ClockProcess {
    child: Child,
    requests: ChildStdin,
    responses: BufReader<ChildStdout>,
}

impl ClockProcess {
    fn start() -> Self {
        let mut child = perl(CLOCK_SCRIPT).spawn().unwrap();
        let requests = child.stdin.take().unwrap();
        let responses = BufReader::new(child.stdout.take().unwrap());
        Self { child, requests, responses }
    }

    fn processes(&self) -> Processes {
        Processes::below(self.child.id())
    }

    /// `clock_gettime`, `gettimeofday`, `time` and the monotonic clock.
    fn times(&mut self) -> [i64; 4] {
        writeln!(self.requests).unwrap();
        let mut line = String::new();
        self.responses.read_line(&mut line).unwrap();
        let numbers: Vec<i64> = line.split_whitespace().map(|number| number.parse().unwrap()).collect();
        numbers.try_into().unwrap()
    }

    /// The minimum and the maximum that the clock is ahead of ours, according to all three functions.
    fn ahead_us(&mut self) -> RangeInclusive<i64> {
        let before = now_us();
        let [time, of_day, seconds, _] = self.times();
        let after = now_us();
        assert!((time - 1..=time + after - before + 1).contains(&of_day), "{time} {of_day}");
        assert!((0..=1_000_000 + after - before).contains(&(time + after - before - seconds)), "{time} {seconds}");
        time - after - 1..=time - before + 1
    }
}

impl Drop for ClockProcess {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn now_us() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_micros().try_into().unwrap()
}

#[test]
fn a_clock_jumps_and_returns_only_in_one_process() {
    let mut wrong = ClockProcess::start();
    let mut right = ClockProcess::start();
    let monotonic = wrong.times()[3];
    assert_eq!(wrong.processes().set_wall_clock(&WallClock::default().jumped(3_600_000), false).unwrap(), 1);
    let ahead = wrong.ahead_us();
    assert!(ahead.contains(&3_600_000_000), "{ahead:?}");
    assert!((0..3_000_000_000).contains(&(wrong.times()[3] - monotonic)), "the monotonic clock is not affected");
    assert!(right.ahead_us().contains(&0));
    wrong.processes().set_wall_clock(&WallClock::default(), false).unwrap();
    assert!(wrong.ahead_us().contains(&0));
}

#[test]
fn a_clock_runs_at_another_rate() {
    let mut process = ClockProcess::start();
    for rate_ppm in [100_000, -100_000] {
        let clock = WallClock::default().at_rate(rate_ppm);
        process.processes().set_wall_clock(&clock, false).unwrap();
        let started_at = clock.since_ns / 1000;
        // The error must become larger than the duration of a measurement.
        while now_us() < started_at + 50_000 {
            process.times();
        }
        let expected = |now: i64| now + (now - started_at) * i64::from(rate_ppm) / 1_000_000;
        let before = now_us();
        let measured = process.times()[0];
        let after = now_us();
        assert!(
            (expected(before) - 2..=expected(after) + 2).contains(&measured),
            "{rate_ppm}: {before} {measured} {after}"
        );
    }
}

#[test]
fn a_stopped_process_stays_stopped() {
    let mut process = ClockProcess::start();
    process.processes().stop().unwrap();
    process.processes().set_wall_clock(&WallClock::default().jumped(1000), true).unwrap();
    assert_eq!(thread_states(process.processes().list()[0]).collect::<String>(), "T");
    process.processes().resume().unwrap();
    assert!(process.ahead_us().contains(&1_000_000));
}

/// Changing code that a thread is executing would crash the process.
#[test]
fn a_process_that_constantly_reads_the_clock_survives() {
    let mut reader = perl("$| = 1; print qq(\\n); clock_gettime(CLOCK_REALTIME) while 1").spawn().unwrap();
    BufReader::new(reader.stdout.as_mut().unwrap()).read_line(&mut String::new()).unwrap();
    let processes = Processes::below(reader.id());
    for ahead_ms in 0..50 {
        processes.set_wall_clock(&WallClock::default().jumped(ahead_ms), false).unwrap();
    }
    assert!(reader.try_wait().unwrap().is_none(), "the process is still running");
    processes.kill().unwrap();
    reader.wait().unwrap();
}
