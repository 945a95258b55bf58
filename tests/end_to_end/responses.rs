//! Servers and clients of the user that respond with something that makes no sense.

use std::fs;

use serde_json::Value;

use crate::rashomon::{Run, has};

const SHORT: [&str; 4] = ["--time-limit", "2s", "--nemesis", "none"];

/// Runs `odd_server.py` with these arguments.
fn odd(more: &[&str]) -> Run {
    Run::new(&[&["tests/end_to_end/odd_server.toml"], &SHORT[..], more].concat())
}

#[track_caller]
fn expect_problem(run: &Run, kind: &str, expected: &[&str]) {
    let verdict = run.verdict();
    let mut problems = verdict["trust_problems"].as_array().unwrap().iter();
    let detail = problems.find(|problem| problem["kind"] == kind).unwrap()["detail"].as_str().unwrap();
    for expected in expected {
        assert!(detail.contains(expected), "should say {expected:?}: {detail}");
    }
}

#[test]
fn a_response_of_the_wrong_type_is_only_a_finding_after_sensible_ones() {
    if !has(&["python3"]) {
        return;
    }
    let cases = [
        ("register", "odd={\"a\": 1}", "register needs a single value, not {a: 1}"),
        ("register", "odd=[1, {}]", "invalid type: map"),
        ("counter", "odd=<html>", "counter needs a whole number, not \"<html>\""),
    ];
    for (workload, setting, expected) in cases {
        let run = odd(&["--workload", workload, "--set", setting]);
        run.expect_verdict("unknown", 2);
        expect_problem(&run, "invalid-response", &[expected]);

        let run = odd(&["--workload", workload, "--set", &setting.replace("odd=", "odd=later:")]);
        run.expect_verdict("invalid", 1);
        assert_eq!(run.verdict()["failures"][0]["signature"], "responses: garbled read");
        assert!(run.checker("responses")["reason"].as_str().unwrap().contains(expected), "{}", run.output);
    }
}

#[test]
fn a_violation_is_found_between_invalid_responses() {
    if !has(&["python3"]) {
        return;
    }
    let run = odd(&["--set", "odd=[1]", "--set", "stale=yes"]);
    run.expect_verdict("invalid", 1);
    expect_problem(&run, "invalid-response", &["register needs a single value, not [1]"]);
}

#[test]
fn errors_with_changing_numbers_are_counted_together() {
    if !has(&["python3"]) {
        return;
    }
    let run = odd(&[]);
    run.expect_verdict("valid", 0);
    let verdict = run.verdict();
    let errors = verdict["statistics"]["errors"].as_array().unwrap();
    let rejected: Vec<&Value> =
        errors.iter().filter(|error| error["error"].as_str().unwrap().starts_with("HTTP 409: ")).collect();
    assert_eq!(rejected.len(), 1, "{errors:?}");
    assert!(rejected[0]["texts"].as_u64().unwrap() > 1, "{errors:?}");
    assert!(run.output.stdout.contains("similar texts"), "{}", run.output.stdout);
}

#[test]
fn a_response_to_another_call_is_reported() {
    if !has(&["python3"]) {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let project = folder.path().join("kv");
    fs::create_dir(&project).unwrap();
    for name in ["kv.toml", "server.py", "client.py"] {
        fs::copy(format!("examples/python/{name}"), project.join(name)).unwrap();
    }
    let client = project.join("client.py");
    let text = fs::read_to_string(&client).unwrap();
    let print = "    print(json.dumps(call), flush=True)";
    assert!(text.contains(print));
    let mixed_up = format!("    if call[\"f\"] == \"write\":\n        call[\"value\"] += 1\n{print}");
    fs::write(&client, text.replace(print, &mixed_up)).unwrap();
    // The folder is enough.
    let run = Run::new(&[&[project.to_str().unwrap()], &SHORT[..]].concat());
    run.expect_verdict("unknown", 2);
    expect_problem(&run, "client-error", &["client.py", "\"value\" is ", "but in the call `write r", "{\"process\""]);
}
