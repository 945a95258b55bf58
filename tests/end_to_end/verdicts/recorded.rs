//! `rashomon check` on runs, pipes and logs.

use std::fs;
use std::io::Write;
use std::process::Stdio;

use nix::sys::signal::{Signal, kill};
use serde_json::json;

use crate::histories::{check, file};
use crate::process::{pid, wait_until};
use crate::rashomon::{CommandOutput, Finish, Run, rashomon, split};

const VALID_RUN: &str = "raft --simulate --workload register --nemesis none --rate 100 --time-limit 3s --seed 1";

fn on_folder(run: &Run, line: &str) -> CommandOutput {
    rashomon(&split(line)).arg(run.folder()).finish()
}

/// Writes and reads of a register, with enough blanks to fill any pipe.
fn large_history() -> String {
    let events = [("invoke", "write", "1"), ("ok", "write", "1"), ("invoke", "read", "nil"), ("ok", "read", "1")];
    let lines = events.map(|(kind, f, value)| format!("{{:process 0 :type :{kind} :f :{f} :value {value}}}\n"));
    (lines.concat() + &" ".repeat(20_000) + "\n").repeat(100)
}

#[test]
fn a_valid_history_does_not_hide_the_other_failures_of_its_run() {
    let run = Run::of(VALID_RUN);
    on_folder(&run, "check").expect_code(0);
    let original = run.verdict();
    let path = run.folder().join("verdict.json");
    let checker = |name: &str, verdict: &str, operations: u64| json!({"name": name, "verdict": verdict, "algorithm": "", "seconds": 0, "operations": operations, "reason": ""});
    let stale = || checker("register", "invalid", 9);
    // The exit codes of the same check, and of a weaker one.
    for (verdict, checkers, held, codes) in [
        ("invalid", vec![checker("no overdraft", "invalid", 0)], true, [1, 1]),
        ("invalid", vec![stale(), checker("log", "invalid", 0)], true, [1, 1]),
        ("invalid", vec![stale()], true, [1, 0]),
        ("invalid", vec![stale()], false, [1, 2]),
        ("unknown", vec![], false, [2, 2]),
        ("unknown", vec![checker("register", "unknown", 9)], true, [0, 0]),
    ] {
        let mut changed = original.clone();
        changed["verdict"] = json!(verdict);
        changed["checkers"] = json!(checkers);
        changed["goals"] =
            json!([{"id": {"fault": "kill"}, "count": u8::from(held), "attempts": 1, "min": 1, "required": "always"}]);
        fs::write(&path, changed.to_string()).unwrap();
        on_folder(&run, "check").expect_code(codes[0]);
        on_folder(&run, "check --consistency sequential").expect_code(codes[1]);
    }
    fs::remove_file(path).unwrap();
    on_folder(&run, "check").expect_printed(2, &["no verdict.json"]);
}

#[test]
fn options_that_a_finished_run_would_ignore_are_rejected() {
    let run = Run::of(VALID_RUN);
    for line in ["check --init 0", "check --ttl 1s", "compare --seed 1", "compare --cap", "compare --nemesis kill"] {
        on_folder(&run, line).expect_error(254, &[split(line)[1], "does not apply"]);
    }
}

#[test]
fn a_stream_rejects_the_same_options() {
    let history = file(large_history().as_bytes());
    check(&history, &split("--memory-budget 8MiB")).expect_printed(0, &["streaming"]);
    check(&history, &split("--memory-budget 8MiB --total 5")).expect_error(254, &["--total does not apply"]);
}

#[test]
fn ctrl_c_on_a_pipe_prints_the_result_so_far() {
    for (line, code, text) in [("check -", 2, "interrupted"), ("check --follow -", 0, "valid")] {
        let mut child = rashomon(&split(line)).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let mut pipe = child.stdin.take().unwrap();
        // This only returns when the check reads, so it already handles signals.
        pipe.write_all(large_history().as_bytes()).unwrap();
        kill(pid(&child), Signal::SIGINT).unwrap();
        wait_until("the check exits", || child.try_wait().unwrap().is_some());
        CommandOutput::from(child.wait_with_output().unwrap()).expect_printed(code, &[text]);
    }
}

#[test]
fn a_record_that_was_polled_must_be_there_in_the_end() {
    let history = "\
{:process 0 :type :invoke :f :send :value [[:send 0 7]]}
{:process 0 :type :ok :f :send :value [[:send 0 [0 7]]]}
{:process 1 :type :invoke :f :poll :value [[:poll]]}
{:process 1 :type :ok :f :poll :value [[:poll {0 [[0 7]]}]]}
{:process 2 :type :invoke :f :assign :value [0] :seek-to-beginning? true}
{:process 2 :type :ok :f :assign :value [0] :seek-to-beginning? true}
{:process 2 :type :invoke :f :poll :value [[:poll]] :final? true}
{:process 2 :type :ok :f :poll :value [[:poll RECORDS]] :final? true}
";
    let ending_with = |records: &str| check(&file(history.replace("RECORDS", records).as_bytes()), &[]);
    ending_with("{0 [[0 7]]}").expect_code(0);
    ending_with("{}").expect_printed(1, &["lost", "The log ended before this record"]);
}
