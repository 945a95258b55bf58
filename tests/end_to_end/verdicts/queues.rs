//! Losses that dequeues with an unknown outcome must not hide.

use std::fs;

use crate::rashomon::{Run, has, run_rashomon};

const DESCRIPTION: &str = r#"
name = "jobs"
port = 8000
nodes = 1
command = ["python3", "./queues.py", "serve", "{{ settings.mode }}"]
protocol = "process"
client = ["python3", "./queues.py"]
workloads = ["total-queue"]
settings.mode = { default = "correct", values = ["correct", "lossy", "slow"] }
defaults = { clients = 2, rate = 100, time-limit = "6s", operation-deadline = "10s" }
"#;

fn project() -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("jobs.toml"), DESCRIPTION).unwrap();
    fs::write(folder.path().join("queues.py"), include_str!("queues.py")).unwrap();
    folder
}

#[test]
fn many_values_that_never_came_out_make_a_run_unknown() {
    if !has(&["python3"]) {
        return;
    }
    let folder = project();
    let run = |options: &str| Run::of(&format!("{}/jobs.toml --nemesis none --set {options}", folder.path().display()));

    let correct = run("mode=correct");
    correct.expect_verdict("valid", 0);
    assert!(correct.read("verdict.json").contains("with an unknown outcome may have taken"), "{}", correct.output);
    let lossy = run("mode=lossy");
    lossy.expect_verdict("unknown", 2);
    assert!(lossy.read("verdict.json").contains("values never came out of their queue"), "{}", lossy.output);
    run_rashomon(&["check", lossy.folder().to_str().unwrap()]).expect_code(2);
}

#[test]
fn a_drain_may_take_longer_than_other_requests() {
    if !cfg!(target_arch = "x86_64") || !has(&["python3"]) {
        return;
    }
    let folder = project();
    let options = "--simulate --nemesis none --set mode=slow --operation-deadline 1s --time-limit 3s --seed 1";
    Run::of(&format!("{}/jobs.toml {options}", folder.path().display())).expect_verdict("valid", 0);
}
