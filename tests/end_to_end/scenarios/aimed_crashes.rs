//! Crashes and disk errors at file operations, and the disk models.

use std::fs;
use std::path::Path;

use tempfile::TempDir;

use crate::rashomon::{CommandOutput, Finish, has, has_fuse, rashomon, read_json, split};

const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/end_to_end/scenarios");
const SEARCH: &str = "test ./store.toml --simulate --scenario aimed-crashes --seed 1 --threads 1";

/// A folder with the server, whose description begins with these further fields.
struct Project(TempDir);

impl Project {
    /// `None` if this machine can't run it.
    fn new(fields: &str) -> Option<Self> {
        if !cfg!(target_arch = "x86_64") || !has(&["python3", "curl"]) || !has_fuse() {
            return None;
        }
        let folder = tempfile::tempdir().unwrap();
        fs::copy(Path::new(FOLDER).join("store.py"), folder.path().join("store.py")).unwrap();
        let description = fs::read_to_string(Path::new(FOLDER).join("store.toml")).unwrap();
        fs::write(folder.path().join("store.toml"), format!("{fields}\n{description}")).unwrap();
        Some(Self(folder))
    }

    fn run(&self, line: &str) -> CommandOutput {
        rashomon(&split(line)).current_dir(&self.0).finish()
    }

    /// Ends at the first failure.
    fn search(&self, options: &str) -> CommandOutput {
        self.run(&format!("{SEARCH} --shrink-time 0s --count 60 {options}"))
    }
}

#[test]
fn a_correct_server_passes_and_the_summary_lists_its_file_operations() {
    let Some(project) = Project::new("disk_model = ['posix', 'torn-sectors']") else { return };
    project.run(&format!("{SEARCH} --count 4")).expect_printed(0, &["sites that change files"]);
    let campaign = fs::read_dir(project.0.path().join("results/campaigns")).unwrap().next().unwrap().unwrap();
    let summary = read_json(&campaign.path().join("latest/summary.json"));
    let sites = &summary["combinations"][0]["fault_sites"];
    assert!(sites["hit"].as_array().unwrap().contains(&"fsync of log after pwrite64".into()), "{sites}");
}

#[test]
fn a_crash_interrupts_maintenance_recovery_and_shutdown() {
    let Some(project) = Project::new("") else { return };
    // A kill loses nothing, so it must hit between two file operations.
    for (bug, faults) in [("compaction", "kill,compact"), ("recovery", "kill"), ("shutdown", "kill,stop")] {
        project.search(&format!("--set bug={bug} --nemesis {faults}")).expect_printed(1, &["lost"]);
    }
}

#[test]
fn a_server_goes_on_after_a_short_write_or_a_passing_error() {
    let Some(project) = Project::new("") else { return };
    for bug in ["short-write", "gap-after-error"] {
        project.search(&format!("--set bug={bug} --nemesis disk:full")).expect_code(1);
    }
}

#[test]
fn the_first_start_is_interrupted_unless_the_description_rules_that_out() {
    let (Some(project), Some(durable)) = (Project::new(""), Project::new("durable_first_start = true")) else { return };
    project.search("--set bug=header-in-place --nemesis kill").expect_printed(1, &["ValueError"]);
    let unsynced = "--set bug=unsynced-header --nemesis power:unsynced";
    project.search(unsynced).expect_printed(1, &["durable_first_start"]);
    durable.run(&format!("{SEARCH} --count 4 {unsynced}")).expect_code(0);
}

#[test]
fn a_failure_names_the_disk_model_that_it_needs() {
    let (Some(ext4), Some(posix)) = (Project::new(""), Project::new("disk_model = ['posix']")) else { return };
    let options = "--set bug=no-directory-sync --nemesis power";
    ext4.run(&format!("{SEARCH} --count 3 {options}")).expect_code(0);
    posix.search(options).expect_printed(1, &["disk model `posix`"]);
}

#[test]
fn a_kept_crash_stays_at_its_file_operation_after_an_edit() {
    let Some(project) = Project::new("") else { return };
    project.search("--set bug=compaction --nemesis kill,compact").expect_code(1);
    project.run("keep results/latest kept.toml --threads 1 --allow-commands").expect_code(0);
    let kept = fs::read_to_string(project.0.path().join("kept.toml")).unwrap();
    assert!(kept.lines().any(|line| line.contains("file-operation:") && line.contains('@')), "{kept}");

    let server = project.0.path().join("store.py");
    let start = "def compact_in_wrong_order(self):\n";
    let notes = "        for _ in range(9):\n            write_file('notes', 'compacting')\n";
    fs::write(&server, fs::read_to_string(&server).unwrap().replace(start, &format!("{start}{notes}"))).unwrap();
    project.run("test kept.toml --threads 1").expect_printed(1, &["lost"]);
}

#[test]
fn a_server_that_never_starts_is_an_error_and_no_finding() {
    let Some(project) = Project::new("") else { return };
    fs::write(project.0.path().join("store.py"), "raise SystemExit('wrong configuration')").unwrap();
    for seed in 1..=8 {
        let options = format!("--simulate --scenario aimed-crashes --nemesis kill --seed {seed}");
        project.run(&format!("test ./store.toml {options}")).expect_error(255, &["wrong configuration"]);
    }
}
