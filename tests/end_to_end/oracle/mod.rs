//! Tests the harness against an oracle: a server with switches for defects, which reports when one of them takes effect.
//!
//! `make oracle COMBINATIONS=17..18` repeats one combination.

mod combination;
mod trial;
mod truth;

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::Path;
use std::process::Command;
use std::sync::Mutex;
use std::{env, fs, thread};

use rashomon_testing::shifted_seed;

use crate::rashomon::{Finish, has, has_fuse};
use combination::{Combination, Defect};
use trial::{Observation, Trial};
use truth::Truth;

const SAMPLE: u64 = 16;
/// Runs in real time mostly wait.
const CONCURRENT_RUNS: usize = 8;
const MAX_UNKNOWN_PERCENT: usize = 10;
/// In a small sample, chance alone may exceed the percentage.
const ALWAYS_ALLOWED_UNKNOWN: usize = 5;

#[test]
fn verdicts_agree_with_what_the_server_really_did() {
    if !has(&["rustc", "python3"]) || !has_fuse() {
        return;
    }
    // The folder stays if the test fails.
    let programs = tempfile::tempdir_in("/var/tmp").unwrap().keep();
    let build = fs::canonicalize("tests/end_to_end/oracle/programs/build").unwrap();
    Command::new(build).current_dir(&programs).finish().expect_code(0);

    let numbers = Mutex::new(numbers());
    let next_number = || numbers.lock().unwrap().next();
    let results: Mutex<BTreeMap<_, Vec<u64>>> = Mutex::default();
    thread::scope(|scope| {
        for _ in 0..CONCURRENT_RUNS {
            scope.spawn(|| {
                while let Some(number) = next_number() {
                    let result = try_combination(&programs, number);
                    results.lock().unwrap().entry(result).or_default().push(number);
                }
            });
        }
    });

    let results = results.into_inner().unwrap();
    let mut wrong: Vec<u64> = Vec::new();
    let mut unknown = 0;
    for ((truth, code), numbers) in &results {
        println!("{truth:?}, exit code {code}: {}", numbers.len());
        if is_right(*truth, *code) {
            continue;
        }
        if *code == UNKNOWN {
            unknown += numbers.len();
        } else {
            wrong.extend(numbers);
        }
    }
    let total = results.values().flatten().count();
    assert!(wrong.is_empty(), "wrong verdicts: {wrong:?}; see {}", programs.display());
    let max_unknown = ALWAYS_ALLOWED_UNKNOWN.max(total * MAX_UNKNOWN_PERCENT / 100);
    assert!(unknown <= max_unknown, "{unknown} of {total} are unknown; see {}", programs.display());
    fs::remove_dir_all(programs).unwrap();
}

const VALID: i32 = 0;
const INVALID: i32 = 1;
const UNKNOWN: i32 = 2;

fn is_right(truth: Truth, code: i32) -> bool {
    match truth {
        Truth::Correct => code == VALID,
        Truth::Doubtful => [VALID, INVALID].contains(&code),
        Truth::Unproven => [INVALID, UNKNOWN].contains(&code),
        Truth::Broken => code == INVALID,
    }
}

fn numbers() -> Range<u64> {
    let Ok(range) = env::var("RASHOMON_COMBINATIONS") else { return shifted_seed(0)..shifted_seed(SAMPLE) };
    let (start, end) = range.split_once("..").expect("a range such as 0..500");
    start.parse().unwrap()..end.parse().unwrap()
}

/// Returns what has really happened, and the exit code.
fn try_combination(programs: &Path, number: u64) -> (Truth, i32) {
    let combination = Combination::random(number);
    let trial = Trial::new(programs, number);
    let Observation { arguments, output, events, truth } = trial.run(&combination);
    let code = output.code.expect("no signal");
    if combination.defect == Defect::HangsAtStop && truth == Truth::Broken && combination.is_single_test() {
        let failures = trial.last_verdict()["failures"].to_string();
        assert!(failures.contains("liveness: stalled shutdown"), "{combination:?}\nrashomon {arguments}\n{output}");
    }
    if is_right(truth, code) {
        println!("{truth:?}: {combination:?}");
        assert!(events.contains("storing "), "{combination:?} has no events");
    } else {
        println!("== {truth:?}, exit code {code}: {combination:?}\nrashomon {arguments}\n{output}");
        fs::write(trial.folder.join("events.txt"), events).unwrap();
    }
    (truth, code)
}
