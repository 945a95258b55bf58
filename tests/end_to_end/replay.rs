//! Plans that are run again.

use std::fs;
use std::path::Path;

use serde_json::Value;

use crate::rashomon::{CommandOutput, Finish, Run, can_build_sandboxes, rashomon, read_json, run_rashomon};

/// Runs a plan again, with this results folder.
fn replay(run: &Path, out: &Path, more: &[&str]) -> CommandOutput {
    rashomon(&["replay"]).arg(run).args(more).arg("--out").arg(out).finish()
}

/// Repeats a run that nearly always fails in the same way.
fn expect_reproduced(arguments: &str) {
    let run = Run::of(arguments);
    run.expect_verdict("invalid", 1);
    let out = tempfile::tempdir().unwrap();
    let output = replay(&run.folder(), out.path(), &["--tries", "3", "--json", "--allow-commands"]);
    output.expect_code(1);
    let tried: Value = serde_json::from_str(&output.stdout).unwrap();
    let signature = &run.verdict()["failures"][0]["signature"];
    assert!(signature.is_string());
    assert_eq!((&tried["signature"], &tried["runs"]), (signature, &3.into()), "{tried}");
    let same: Vec<&Value> = tried["tries"].as_array().unwrap().iter().filter(|one| one["result"] == "same").collect();
    assert!(same.len() >= 2 && tried["same"] == same.len(), "{tried}");
    assert_eq!(tried["rate"], same.len() as f64 / 3.0);
    for one in same {
        let folder = Path::new(one["folder"].as_str().unwrap());
        assert!(folder.starts_with(out.path().canonicalize().unwrap()) && folder.join("report.html").exists(), "{one}");
        let verdict = read_json(&folder.join("verdict.json"));
        let failures = verdict["failures"].as_array().unwrap();
        assert!(failures.iter().any(|failure| failure["signature"] == *signature), "{one}");
        assert_eq!(read_json(&folder.with_file_name("tries.json")), tried);
    }
}

#[test]
fn replays_reproduce_a_planted_bug_on_real_servers() {
    if can_build_sandboxes() {
        expect_reproduced("raft --bug RR-02 --nodes 3 --nemesis none --time-limit 2s --seed 1");
    }
}

#[test]
fn replays_reproduce_the_bug_of_an_example() {
    if can_build_sandboxes() {
        expect_reproduced(
            "examples/python/http.toml --set bug=stale-reads --nodes 3 --nemesis none --time-limit 3s --seed 1",
        );
    }
}

#[test]
fn only_runs_that_fail_are_kept_unless_all_are_wanted() {
    if !can_build_sandboxes() {
        return;
    }
    let run = Run::of("raft --nodes 1 --nemesis none --time-limit 1s --seed 1");
    for (more, is_kept) in [(&[][..], false), (&["--keep-all"], true)] {
        let out = tempfile::tempdir().unwrap();
        let output = replay(&run.folder(), out.path(), &[&["--tries", "2"], more].concat());
        assert!(output.stdout.starts_with("0 of 2: the same violation; "), "{output}");
        // On a busy machine, a run may show too little.
        assert!(matches!(output.code, Some(0 | 2)), "{}", output.stdout);
        assert!(output.stderr.contains("try 2 of 2: "), "{}", output.stderr);
        let group = out.path().join("raft-register");
        let tries = fs::read_dir(&group).unwrap().next().unwrap().unwrap().path();
        assert!(tries.join("tries.json").exists() && tries.join("plan.json").exists());
        assert_eq!((tries.join("1").exists(), tries.join("2").exists()), (is_kept, is_kept));
    }
}

#[test]
fn tries_without_a_verdict_never_pass() {
    if !can_build_sandboxes() {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let server = folder.path().join("odd_server.py");
    let description = folder.path().join("odd.toml");
    fs::copy("tests/end_to_end/odd_server.py", &server).unwrap();
    fs::copy("tests/end_to_end/odd_server.toml", &description).unwrap();
    let run = Run::of(&format!("{} --nemesis none --time-limit 1s", description.display()));
    fs::write(server, "exit(3)").unwrap();
    let tries = run.replay(&["--tries", "2", "--allow-commands", "--fail-on-unknown", "false"]);
    tries.output.expect_printed(2, &["2 no verdict"]);
}

#[test]
fn the_replay_of_a_real_run_warns_that_it_is_not_exact() {
    if !can_build_sandboxes() {
        return;
    }
    let run = Run::of("raft --nodes 3 --nemesis kill --time-limit 8s --seed 11");
    let again = run.replay(&[]);
    again.output.expect_error(0, &["the timing of real servers will differ"]);
    assert_eq!(again.plan(), run.plan());
}

/// A simulated run of a second or two.
fn simulated(seed: &str, more: &[&str]) -> Run {
    Run::new(&[&["raft", "--simulate", "--seed", seed], more].concat())
}

#[test]
fn a_simulated_run_replays_byte_for_byte() {
    for (seed, more) in [("21", &["--workload", "register"][..]), ("22", &["--bug", "RR-02", "--workload", "register"])]
    {
        let run = simulated(seed, more);
        let again = run.replay(&[]);
        again.output.expect_printed(run.output.code.unwrap(), &["the history is identical"]);
        assert!(run.read("history.jsonl").len() > 1000);
        assert_eq!(again.read("history.jsonl"), run.read("history.jsonl"));
        assert_eq!(again.output.stderr, "");
    }
}

#[test]
fn a_simulated_run_is_not_tried_several_times() {
    let run = simulated("26", &["--time-limit", "1s"]);
    run.replay(&["--tries", "2"]).output.expect_error(254, &["a simulated run is repeated exactly"]);
}

#[test]
fn a_replay_reports_the_first_line_that_differs_from_the_saved_history() {
    let run = simulated("23", &[]);
    let history = run.folder().join("history.jsonl");
    let text = fs::read_to_string(&history).unwrap();
    fs::write(&history, text.replace("{\"index\":9,", "{\"index\": 9,")).unwrap();
    let out = tempfile::tempdir().unwrap();
    let output = replay(&run.folder().join("plan.json"), out.path(), &[]);
    assert!(output.stdout.contains("from line 10 on"), "{}", output.stdout);
    fs::remove_file(&history).unwrap();
    let output = run.replay(&[]).output;
    assert!(output.stdout.contains("no history to compare with"), "{}", output.stdout);
}

#[test]
fn a_replay_is_compared_with_a_compressed_history() {
    let run = simulated("26", &[]);
    let packed = std::process::Command::new("gzip").arg(run.folder().join("history.jsonl")).status().unwrap();
    assert!(packed.success());
    let output = run.replay(&[]).output;
    assert!(output.stdout.contains("the history is identical"), "{output}");
}

#[test]
fn a_plan_of_another_version_runs_and_says_that_it_may_differ() {
    let run = simulated("24", &[]);
    let plan = run.folder().join("plan.json");
    let mut older = read_json(&plan);
    older["rashomon_version"] = "0.0.1".into();
    fs::write(&plan, older.to_string()).unwrap();
    let out = tempfile::tempdir().unwrap();
    let output = replay(&plan, out.path(), &[]);
    assert_eq!(output.code, run.output.code, "{output}");
    assert!(output.stderr.contains("created by rashomon 0.0.1"), "{}", output.stderr);
}

#[test]
fn the_newest_run_can_be_replayed_into_the_same_results() {
    let run = simulated("25", &[]);
    let first = run.folder();
    let results = first.parent().and_then(Path::parent).unwrap();
    let output = replay(&results.join("latest"), results, &[]);
    assert!(output.stdout.contains("the history is identical"), "{}", output.stdout);
    assert_ne!(run.folder(), first);
}

#[test]
fn an_invalid_plan_is_reported_in_one_line() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("plan.json");
    let out = folder.path().join("out");
    for (text, expected) in [
        (r#"{"plan_version": 99, "rashomon_version": "9.9.9"}"#, "plan_version 99"),
        (r#"{"plan_version": 3, "system": "chubby"}"#, "unknown system \"chubby\""),
        (r#"{"plan_version": 3, "bug": "RR-99"}"#, "no planted bug \"RR-99\""),
        (r#"{"plan_version": 3, "nemesis": ["meteor"]}"#, "unknown fault \"meteor\""),
        ("never", "not JSON"),
    ] {
        fs::write(&path, text).unwrap();
        let output = replay(&path, &out, &[]);
        assert_eq!((output.code, output.stdout.as_str()), (Some(254), ""), "{text}: {}", output.stderr);
        assert_eq!(output.stderr.lines().count(), 1, "{}", output.stderr);
        assert!(output.stderr.contains(expected) && output.stderr.contains("plan.json"), "{}", output.stderr);
        assert!(!out.exists(), "nothing is written");
    }
    run_rashomon(&["replay", folder.path().join("nowhere").to_str().unwrap()]).expect_code(254);
}
