//! `rashomon clean`, and what runs leave on the disk.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::Command;

use crate::campaigns::Campaign;
use crate::rashomon::{Run, read_json, run_rashomon};

#[test]
fn only_old_runs_are_removed_and_failing_ones_only_on_request() {
    let run = Run::of("raft --simulate --seed 1");
    let folder = run.folder();
    let results = folder.parent().and_then(Path::parent).unwrap();
    let copy = |name: &str, started_at: &str, verdict: &str| {
        let to = results.join(name);
        fs::create_dir_all(&to).unwrap();
        fs::copy(folder.join("plan.json"), to.join("plan.json")).unwrap();
        let mut file = read_json(&folder.join("verdict.json"));
        file["began"] = started_at.into();
        file["verdict"] = verdict.into();
        fs::write(to.join("verdict.json"), file.to_string()).unwrap();
    };
    let group = folder.parent().unwrap().file_name().unwrap().to_str().unwrap();
    let [old, failed, new] = [1, 2, 3].map(|day| format!("{group}/2020010{day}T000000Z-1"));
    copy(&old, "2020-01-01T00:00:00Z", "valid");
    copy(&failed, "2020-01-01T00:00:00Z", "invalid");
    copy(&new, "2999-01-01T00:00:00Z", "valid");
    fs::create_dir_all(results.join("terraform")).unwrap();
    fs::write(results.join("terraform/plan.json"), r#"{"format_version":"1.2"}"#).unwrap();

    fs::write(results.join(&failed).join("notes.md"), "precious").unwrap();

    let clean = |more: &[&str]| {
        let output = run_rashomon(&[&["clean", results.to_str().unwrap(), "--keep", "30d"], more].concat());
        output.expect_code(0);
        output.stdout
    };
    let exist = || [&old, &failed, &new, "terraform"].map(|name| results.join(name).join("plan.json").exists());
    let printed = clean(&["--dry-run"]);
    assert!(printed.contains(&old) && printed.contains("would remove 1 run,"), "{printed}");
    assert_eq!(exist(), [true, true, true, true]);
    let printed = clean(&[]);
    assert!(printed.contains("removed 1 run,") && printed.contains("kept 1 old run"), "{printed}");
    assert_eq!(exist(), [false, true, true, true]);
    assert!(clean(&["--failed"]).contains("removed 1 run,"));
    assert_eq!(exist(), [false, false, true, true]);
    assert!(!results.join(&old).exists());
    assert_eq!(fs::read_to_string(results.join(&failed).join("notes.md")).unwrap(), "precious");
    run_rashomon(&["clean", results.to_str().unwrap(), "--keep", "0s"]).expect_code(0);
    assert!(folder.exists(), "the run to which `latest` points is kept");
}

#[test]
fn copies_links_and_files_of_the_user_are_kept() {
    let run = Run::of("raft --simulate --seed 1 --time-limit 1s");
    let folder = run.folder();
    let group = folder.parent().unwrap();
    let name = folder.file_name().unwrap().to_str().unwrap();
    let results = group.parent().unwrap();
    fs::remove_file(results.join("latest")).unwrap();
    let write = |path: &Path| {
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, "precious").unwrap();
        path.to_owned()
    };
    let copy = |to: &Path, files: &[&str]| {
        fs::create_dir_all(to).unwrap();
        for file in files {
            fs::copy(folder.join(file), to.join(file)).unwrap();
        }
        to.join("plan.json")
    };
    let all = ["plan.json", "verdict.json", "history.jsonl"];
    let outside = tempfile::tempdir().unwrap();
    let kept = [
        copy(&results.join("plans"), &["plan.json"]),
        write(&results.join("plans/nodes/mine.conf")),
        copy(&results.join("archive").join(name), &all),
        copy(&group.join(format!("{name}-backup")), &all),
        write(&folder.join("nodes/notes.md")),
        write(&folder.join("nodes/n1/notes.md")),
        write(&folder.join("history.jsonl.gz/notes.md")),
        write(&outside.path().join("n1/node.log")),
        write(&outside.path().join("n1/data/wal")),
    ];
    let removed =
        [write(&folder.join("nodes/n1/node.log")), write(&folder.join("nodes/n1/data/wal")), folder.join("plan.json")];
    let linked = group.join("20200101T000000Z-1");
    copy(&linked, &all);
    symlink(outside.path(), linked.join("nodes")).unwrap();
    symlink(outside.path().join("n1"), folder.join("nodes/n2")).unwrap();
    symlink(outside.path(), folder.join("nodes/n1/data/link")).unwrap();

    let output = run_rashomon(&["clean", results.to_str().unwrap(), "--keep", "0s", "--failed"]);
    assert!(output.stdout.contains("removed 2 runs,"), "{output}");
    kept.iter().for_each(|file| assert!(file.exists(), "{}", file.display()));
    removed.iter().for_each(|file| assert!(!file.exists(), "{}", file.display()));
}

#[test]
fn the_report_of_a_campaign_shows_which_runs_were_removed() {
    let campaign = Campaign::new("[[runs]]\nsystem = 'raft'\nsimulate = true\nseed = 1\nbug = 'RC-03'\ncount = 2");
    campaign.run(&[], 1);
    let runs = campaign.file("runs").join(campaign.summary()["combinations"][0]["id"].as_str().unwrap());
    let mut verdict = read_json(&runs.join("2/verdict.json"));
    verdict["began"] = "2999-01-01T00:00:00Z".into();
    fs::write(runs.join("2/verdict.json"), verdict.to_string()).unwrap();
    let results = campaign.path().join("results");
    let output = run_rashomon(&["clean", results.to_str().unwrap(), "--keep", "0s", "--failed"]);
    assert!(output.stdout.contains("removed 1 run,"), "{output}");
    assert!(!runs.join("1").exists());
    let page = campaign.read("report.html");
    assert!(page.contains(">seed 1 (removed)<") && !page.contains("/1/report.html"), "{page}");
    assert!(page.contains("/2/report.html\">seed 2</a>"), "{page}");
}

#[test]
fn compressed_histories_can_be_checked_and_compared() {
    let run = Run::of("raft --simulate --seed 2");
    let folder = run.folder();
    let packed = Command::new("gzip").arg(folder.join("history.jsonl")).status().unwrap();
    assert!(packed.success());
    let path = folder.to_str().unwrap();
    let history = folder.join("history.jsonl.gz");
    for arguments in
        [&["check", path][..], &["check", history.to_str().unwrap()], &["compare", path, path, "--out", path]]
    {
        let output = run_rashomon(arguments);
        assert_eq!(output.code, run.output.code, "{arguments:?}: {output}");
    }
}

#[test]
fn repeated_and_shrunk_runs_of_a_campaign_are_removed_but_copies_are_kept() {
    let run = Run::of("raft --simulate --seed 1 --time-limit 1s");
    let results = tempfile::tempdir().unwrap();
    let runs = results.path().join("campaigns/nightly/20200101T000000Z/runs/raft");
    let names = ["1", "1.2", "1-shrunk", "1-shrunk.2", "1-backup"];
    for name in names {
        fs::create_dir_all(runs.join(name)).unwrap();
        for file in ["plan.json", "verdict.json"] {
            fs::copy(run.folder().join(file), runs.join(name).join(file)).unwrap();
        }
    }
    run_rashomon(&["clean", results.path().to_str().unwrap(), "--keep", "0s", "--failed"]).expect_code(0);
    let kept = Vec::from_iter(names.into_iter().filter(|name| runs.join(name).exists()));
    assert_eq!(kept, ["1-backup"]);
}
