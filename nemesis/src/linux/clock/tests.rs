use std::io::{BufRead, BufReader, Write};
use std::ops::RangeInclusive;
use std::os::unix::process::CommandExt;
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::time::{SystemTime, UNIX_EPOCH};

use super::*;

/// A process of its own that says what time it is by three functions, and by its monotonic clock, in microseconds.
const TELLER: &str = "$| = 1; while (<STDIN>) { printf qq(%.0f %.0f %.0f %.0f\\n), map { $_ * 1e6 } \
                      clock_gettime(CLOCK_REALTIME), Time::HiRes::time, CORE::time, clock_gettime(CLOCK_MONOTONIC) }";

fn perl(program: &str) -> Command {
    let mut command = Command::new("perl");
    command.args(["-MTime::HiRes=clock_gettime,CLOCK_REALTIME,CLOCK_MONOTONIC", "-e", program]);
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).process_group(0);
    command
}

struct Teller {
    child: Child,
    ask: ChildStdin,
    answers: BufReader<ChildStdout>,
}

impl Teller {
    fn start() -> Self {
        let mut child = perl(TELLER).spawn().unwrap();
        let (ask, answers) = (child.stdin.take().unwrap(), BufReader::new(child.stdout.take().unwrap()));
        Self { child, ask, answers }
    }

    fn group(&self) -> ProcessGroup {
        ProcessGroup::led_by(self.child.id())
    }

    /// `clock_gettime`, `gettimeofday`, `time` and the monotonic clock.
    fn times(&mut self) -> [i64; 4] {
        writeln!(self.ask).unwrap();
        let mut line = String::new();
        self.answers.read_line(&mut line).unwrap();
        let numbers: Vec<i64> = line.split_whitespace().map(|number| number.parse().unwrap()).collect();
        numbers.try_into().unwrap()
    }

    /// How far its clock is ahead of ours, at least and at most: by all three functions.
    fn ahead_us(&mut self) -> RangeInclusive<i64> {
        let before = now_us();
        let [time, of_day, seconds, _] = self.times();
        let after = now_us();
        assert!((time - 1..=time + after - before + 1).contains(&of_day), "{time} {of_day}");
        assert!((0..=1_000_000 + after - before).contains(&(time + after - before - seconds)), "{time} {seconds}");
        time - after - 1..=time - before + 1
    }
}

impl Drop for Teller {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn now_us() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_micros().try_into().unwrap()
}

#[test]
fn a_clock_jumps_and_comes_back_in_one_process_alone() {
    let (mut wrong, mut right) = (Teller::start(), Teller::start());
    let monotonic = wrong.times()[3];
    assert_eq!(wrong.group().set_wall_clock(&WallClock::default().jumped(3_600_000)).unwrap(), 1);
    let ahead = wrong.ahead_us();
    assert!(ahead.contains(&3_600_000_000), "{ahead:?}");
    assert!((0..3_000_000_000).contains(&(wrong.times()[3] - monotonic)), "the monotonic clock goes on as ever");
    assert!(right.ahead_us().contains(&0));
    wrong.group().set_wall_clock(&WallClock::default()).unwrap();
    assert!(wrong.ahead_us().contains(&0));
}

#[test]
fn a_clock_runs_at_another_rate() {
    let mut teller = Teller::start();
    for rate_ppm in [100_000, -100_000] {
        let clock = WallClock::default().at_rate(rate_ppm);
        teller.group().set_wall_clock(&clock).unwrap();
        let began = clock.since_ns / 1000;
        // Until a tenth is more than what a look takes.
        while now_us() < began + 50_000 {
            teller.times();
        }
        let expected = |now: i64| now + (now - began) * i64::from(rate_ppm) / 1_000_000;
        let (before, told, after) = (now_us(), teller.times()[0], now_us());
        assert!((expected(before) - 2..=expected(after) + 2).contains(&told), "{rate_ppm}: {before} {told} {after}");
    }
}

#[test]
fn a_stopped_process_stays_stopped() {
    let mut teller = Teller::start();
    teller.group().stop().unwrap();
    teller.group().set_wall_clock(&WallClock::default().jumped(1000)).unwrap();
    assert_eq!(teller.group().thread_states().into_keys().collect::<Vec<_>>(), ['T']);
    teller.group().go_on().unwrap();
    assert!(teller.ahead_us().contains(&1_000_000));
}

/// What is written under the feet of a thread ends its process.
#[test]
fn a_process_that_does_nothing_but_ask_for_the_time_survives() {
    let mut asker = perl("$| = 1; print qq(\\n); clock_gettime(CLOCK_REALTIME) while 1").spawn().unwrap();
    BufReader::new(asker.stdout.as_mut().unwrap()).read_line(&mut String::new()).unwrap();
    let group = ProcessGroup::led_by(asker.id());
    for ahead_ms in 0..50 {
        group.set_wall_clock(&WallClock::default().jumped(ahead_ms)).unwrap();
    }
    assert!(asker.try_wait().unwrap().is_none(), "it is still there");
    group.kill().unwrap();
    asker.wait().unwrap();
}
