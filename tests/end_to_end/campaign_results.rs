//! A campaign is green only if everything ran and passed: missing runs, retries, versions and signals.

use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;

use crate::campaigns::Campaign;
use crate::process::{Background, interrupt_twice, wait_until};
use crate::rashomon::{Finish, rashomon, read_json};
use crate::shards::merge;

/// A block with short runs that are valid.
const VALID: &str =
    "[[runs]]\nsystem = 'raft'\nsimulate = true\nnodes = 3\nclients = 3\ntime-limit = '1s'\nnemesis = 'none'\n";
/// A block whose runs are all invalid.
const INVALID: &str = "[[runs]]\nsystem = 'raft'\nsimulate = true\nseed = 1\nbug = 'RC-03'\n";
/// A block with the system that [`describe`] writes.
const DESCRIBED: &str = "[[runs]]\nsystem = './kv.toml'\n";

/// Writes `kv.toml`, a system whose server does not start.
fn describe(campaign: &Campaign, build: &str) {
    let text = "name = 'kv'\nprotocol = 'redis'\nworkloads = ['register']\nport = 1\ncommand = ['false']";
    fs::write(campaign.path().join("kv.toml"), format!("{text}\nbuild = '{build}'")).unwrap();
}

#[track_caller]
fn expect_in_junit(campaign: &Campaign, text: &str) {
    let junit = campaign.read("junit.xml");
    assert!(junit.contains(text), "{text:?} is missing: {junit}");
}

/// Changes the valid runs in a file of records into violations, as if real servers had had another timing.
fn make_invalid(records: &Path) {
    fs::write(records, fs::read_to_string(records).unwrap().replace("\"valid\"", "\"invalid\"")).unwrap();
}

#[test]
fn a_missing_shard_is_an_error_even_if_the_expected_violation_was_found() {
    let campaign = Campaign::new(&format!("{INVALID}count = 2\nexpect = 'invalid'"));
    campaign.run(&["--shard", "1/2", "--seed", "1", "--out", "first"], 0);
    merge(&campaign, &["first", "--fail-on-unknown=false"], 2);
    expect_in_junit(&campaign, "<error message=\"the results of 1 of 2 runs are missing");
}

#[test]
fn a_huge_count_runs_until_the_time_budget_ends_and_is_not_green() {
    let campaign = Campaign::new(&format!("time-budget = '300ms'\n{VALID}count = 9000000000"));
    campaign.run(&["--fail-on-unknown=false", "--store", "store"], 2);
    expect_in_junit(&campaign, "of 9000000000 runs did not finish: the time budget");
    merge(&campaign, &["store", "--fail-on-unknown=false"], 2);
}

#[test]
fn a_run_that_fails_is_killed_or_hangs_is_an_error() {
    for (limit, build, message) in [
        ("10m", "echo compiling >&2; false", "echo compiling &gt;&amp;2; false"),
        ("10m", "grep -q run-plan /proc/$PPID/cmdline && kill -9 $PPID", "the run was killed by signal 9"),
        ("500ms", "while kill -0 $PPID; do sleep 0.1; done", "longer than the run-timeout"),
    ] {
        let campaign = Campaign::new(&format!("run-timeout = '{limit}'\n{DESCRIBED}"));
        describe(&campaign, build);
        campaign.run(&["--fail-on-unknown=false"], 2);
        let junit = campaign.read("junit.xml");
        assert!(junit.lines().any(|line| line.contains("<error message=") && line.contains(message)), "{junit}");
    }
}

#[test]
fn a_retry_does_not_hide_a_violation_from_the_merge_or_from_the_next_campaign() {
    let campaign = Campaign::new(&format!("{VALID}count = 2"));
    let run = |shard, seed, out| campaign.run(&["--shard", shard, "--seed", seed, "--out", out], 0);
    run("1/2", "1", "same-seed");
    run("1/2", "50", "other-seed");
    run("1/2", "1", "retry");
    run("2/2", "1", "retry");
    merge(&campaign, &["retry"], 0);
    for first in ["same-seed", "other-seed"] {
        make_invalid(&campaign.path().join(first).join("campaigns/nightly/latest/runs.jsonl"));
        fs::remove_dir_all(campaign.campaigns()).unwrap();
        merge(&campaign, &[first, "retry"], 1);
        expect_in_junit(&campaign, "<failure");
    }
    campaign.run(&["--seed", "7"], 1);
    expect_in_junit(&campaign, "an earlier run with seed 50 found a violation");
}

#[test]
fn a_retry_of_a_shard_does_not_hide_its_violation() {
    let campaign = Campaign::new(&format!("{VALID}count = 2"));
    let arguments = ["--shard", "1/2", "--seed", "1"];
    campaign.run(&arguments, 0);
    make_invalid(&campaign.file("runs.jsonl"));
    fs::remove_file(campaign.file("summary.json")).unwrap();
    campaign.run(&arguments, 1);
    let output = campaign.run(&arguments, 1);
    assert!(output.stdout.contains("an earlier run with seed 1"), "{}", output.stdout);
}

#[test]
fn a_violation_that_was_saved_just_before_a_kill_is_not_run_again_and_latest_follows() {
    let campaign = Campaign::new(INVALID);
    campaign.run(&[], 1);
    let folder = campaign.file("").canonicalize().unwrap();
    // As if real servers had made the run: theirs may not repeat.
    let run = folder.join(campaign.summary()["findings"][0]["smallest"]["folder"].as_str().unwrap());
    let mut verdict = read_json(&run.join("verdict.json"));
    verdict["replay"] = serde_json::json!({ "hash": "1" });
    fs::write(run.join("verdict.json"), verdict.to_string()).unwrap();
    fs::remove_file(folder.join("summary.json")).unwrap();
    fs::write(folder.join("runs.jsonl"), "").unwrap();
    fs::create_dir(campaign.path().join("other")).unwrap();
    fs::write(campaign.path().join("other/nightly.toml"), VALID).unwrap();
    rashomon(&["campaign", "other/nightly.toml", "--seed", "1"]).current_dir(campaign.path()).finish().expect_code(0);

    let output = campaign.run(&[], 1);
    assert!(output.stderr.contains("1 of 1 run finished"), "{}", output.stderr);
    assert_eq!(campaign.file("").canonicalize().unwrap(), folder);
}

#[test]
fn the_files_are_written_after_signals() {
    // A run that is stuck does not react to SIGTERM, so only a later signal ends it.
    for is_stuck in [false, true] {
        let campaign = Campaign::new(&format!("{INVALID}{DESCRIBED}"));
        let stop = if is_stuck { "kill -STOP $PPID;" } else { "" };
        let wait = "while kill -0 $PPID; do sleep 0.1; done";
        describe(&campaign, &format!("grep -q run-plan /proc/$PPID/cmdline || exit 0; {stop} touch building; {wait}"));
        let Background(child) = &mut Background::start(&mut campaign.command(&[]));
        wait_until("the second run starts", || campaign.path().join("building").exists());
        // CI servers send another signal later.
        let has_ended = || {
            interrupt_twice(child);
            child.try_wait().unwrap().is_some()
        };
        wait_until("the campaign ends", has_ended);
        assert_eq!(child.wait().unwrap().code(), Some(1));
        assert_eq!(campaign.summary()["stopped"], "interrupted");
        ["<failure", "<error"].iter().for_each(|tag| expect_in_junit(&campaign, tag));
    }
}

#[test]
fn a_dry_run_starts_no_program() {
    let campaign = Campaign::new(&format!("{DESCRIBED}[[runs]]\nsystem = 'etcd'\nbinary = 'etcd=./program'"));
    let program = campaign.path().join("program");
    let mark = campaign.path().join("ran");
    fs::write(&program, format!("#!/bin/sh\ntouch {}", mark.display())).unwrap();
    fs::set_permissions(&program, fs::Permissions::from_mode(0o755)).unwrap();
    describe(&campaign, "./program");
    let output = campaign.run(&["--dry-run"], 0);
    assert!(output.stdout.contains("2 runs in 2 combinations") && !mark.exists(), "{}", output.stdout);
}

#[test]
fn links_in_a_store_are_not_followed() {
    let campaign = Campaign::new(INVALID);
    campaign.run(&["--store", "store"], 1);
    let records = campaign.path().join("store/records");
    let outside = campaign.path().join("outside");
    fs::rename(&records, &outside).unwrap();
    symlink(&outside, &records).unwrap();
    let output = merge(&campaign, &["store", "--out", "merged"], 2);
    assert!(output.stderr.contains("1 of 1 runs are missing"), "{}", output.stderr);

    fs::remove_dir_all(&outside).unwrap();
    fs::create_dir(&outside).unwrap();
    let output = campaign.run(&["--store", "store"], 1);
    assert!(output.stderr.contains("the path has a link"), "{}", output.stderr);
    assert_eq!(fs::read_dir(&outside).unwrap().count(), 0);
}
