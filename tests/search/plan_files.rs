//! Saved plans: where they are found, and the errors for those that can't be run.

use std::fs;
use std::path::Path;

use rashomon::search::{Rate, random_plan};
use rashomon::{Plan, TestOptions};
use rashomon_store::SavedPlan;
use rashomon_store::plan_file::PlanFile;
use rashomon_store::regression_file::{KeptFailure, Overrides, parse};
use rashomon_verdict::{Failure, Signature};

const PLAN: &str = r#"{
  "plan_version": 3, "rashomon_version": "0.1.0", "system": "raft", "workload": "register", "environment": "sandbox",
  "nodes": 3, "clients": 6, "rate": 100, "time_limit_ms": 5000, "operation_deadline_ms": 1000, "seed": 7,
  "bug": "RR-01", "settings": {"sessions": "false", "lease_reads": "false", "snapshot_entries": "1000"}, "nemesis": ["kill"],
  "schedule": [{"at_ms": 1000, "duration_ms": 500, "fault": {"kill": {"choice": "one", "nodes": [2]}}}]
}"#;

/// The error after one part of the plan was replaced.
fn error_message(part: &str, instead: &str) -> String {
    assert!(PLAN.contains(part), "{part}");
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("plan.json");
    fs::write(&path, PLAN.replace(part, instead)).unwrap();
    let error = PlanFile::read(folder.path(), &rashomon::BuiltInSystems).map(|file| format!("{file:?}")).unwrap_err();
    let text = format!("{error:#}");
    assert!(text.contains("plan.json is not a plan that can be run: "), "{text}");
    assert!(!text.contains('\n'), "{text}");
    text
}

#[test]
fn a_plan_is_found_in_the_folder_of_its_run_and_by_its_own_name() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("plan.json");
    fs::write(&path, PLAN).unwrap();
    for run in [folder.path(), &path] {
        let file = PlanFile::read(run, &rashomon::BuiltInSystems).unwrap();
        assert_eq!((file.plan.seed, file.plan.bug.clone(), file.history()), (7, Some("RR-01".into()), None));
    }
    fs::write(folder.path().join("history.jsonl"), "").unwrap();
    assert_eq!(
        PlanFile::read(&path, &rashomon::BuiltInSystems).unwrap().history(),
        Some(folder.path().join("history.jsonl"))
    );
}

#[test]
fn each_kind_of_invalid_plan_has_its_own_error() {
    let folder = tempfile::tempdir().unwrap();
    let error_message = |path: &Path| format!("{:#}", PlanFile::read(path, &rashomon::BuiltInSystems).unwrap_err());
    assert!(error_message(folder.path()).contains("has no plan.json; use the folder of a run, or a plan"));
    assert!(error_message(&folder.path().join("nothing")).contains("nothing: No such file"));
    for (text, expected) in
        [("{", "it is not JSON"), ("[]", "it has no plan_version"), ("{}", "it has no plan_version")]
    {
        let path = folder.path().join("other.json");
        fs::write(&path, text).unwrap();
        assert!(error_message(&path).contains(expected), "{text}: {}", error_message(&path));
    }
}

#[test]
fn plans_of_all_released_formats_keep_their_fields() {
    for (version, run_budget) in [(3, "1"), (4, "2.5"), (5, "2.5")] {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/search/plans/version-{version}.json"));
        let plan = PlanFile::read(&path, &rashomon::BuiltInSystems).unwrap().plan;
        assert_eq!(plan.run_budget.to_string(), run_budget);
        let mut saved: serde_json::Value = serde_json::from_slice(&fs::read(path).unwrap()).unwrap();
        saved["plan_version"] = rashomon_store::format::PLAN.version().into();
        assert_eq!(serde_json::to_value(SavedPlan::from(&plan)).unwrap(), saved);
    }
}

#[test]
fn the_error_for_another_format_names_its_writer() {
    for version in [2, 99] {
        let text = error_message(
            r#""plan_version": 3, "rashomon_version": "0.1.0""#,
            &format!(r#""plan_version": {version}, "rashomon_version": "9.9.9""#),
        );
        assert!(text.contains(&format!("it has plan_version {version},")), "{text}");
        assert!(text.contains("reads only 3 to 7; it was created by rashomon 9.9.9"), "{text}");
    }
}

#[test]
fn errors_about_unknown_names_list_the_known_ones() {
    for (part, instead, expected) in [
        (r#""raft""#, r#""chubby""#, r#"unknown system "chubby""#),
        (r#""sandbox""#, r#""moon""#, r#"unknown environment "moon"; use sandbox"#),
        (r#""register""#, r#""regster""#, r#"there is no workload "regster"; known are register"#),
        (r#""RR-01""#, r#""RR-99""#, r#"there is no planted bug "RR-99""#),
        (r#"["kill"]"#, r#"["meteor"]"#, r#"unknown fault "meteor"; known are partition, kill"#),
        (r#"{"kill": {"#, r#"{"meteor": {"#, r#"unknown fault "meteor"; known are partition, kill"#),
    ] {
        let text = error_message(part, instead);
        assert!(text.contains(expected), "{text}");
    }
}

#[test]
fn parts_that_are_missing_or_can_not_work_are_named() {
    for (part, instead, expected) in [
        (r#""clients": 6, "#, "", "it is incomplete: missing field `clients`"),
        (r#""seed": 7"#, r#""seed": "seven""#, "it is incomplete: invalid type: string \"seven\""),
        (r#""nodes": 3"#, r#""nodes": 0"#, "it has 0 nodes, and raft needs more than 0"),
        (r#""clients": 6"#, r#""clients": 0"#, "it has 0 clients, not 1 to 1000"),
        (r#""clients": 6"#, r#""clients": 6, "max_keys": 0"#, "max_keys is 0"),
        (r#""clients": 6"#, r#""clients": 6, "read_timeout_ms": 31536000001"#, "read_timeout_ms is too long"),
        (r#""clients": 6"#, r#""clients": 6, "simulation": {"network": {"loss_ppm": 1000001}}"#, "loss_ppm is 1000001"),
        (r#""nodes": [2]"#, r#""nodes": [4]"#, "fault 0 is done to n4, and there are 3 nodes"),
        (r#"{"kill": {"#, r#"{"upgrade": {"#, "fault 0 is of the kind upgrade, which raft does not support"),
    ] {
        let text = error_message(part, instead);
        assert!(text.contains(expected), "{text}");
    }
}

#[test]
fn a_plan_of_another_version_is_read_and_says_so() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("plan.json");
    for (version, expected) in [(env!("CARGO_PKG_VERSION"), None), ("0.0.9", Some("0.0.9"))] {
        fs::write(&path, PLAN.replace("0.1.0", version)).unwrap();
        assert_eq!(PlanFile::read(&path, &rashomon::BuiltInSystems).unwrap().other_version(), expected);
    }
}

#[test]
fn each_random_plan_can_be_saved_as_a_regression_test() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("test.toml");
    let failure = Failure::new(Signature::new("crash: \"x\""), "one\nline".into());
    for system in ["raft", "shards", "lock", "etcd", "redis-sentinel", "examples/python/kv.toml"] {
        let options = TestOptions::new(rashomon::find_system(system).unwrap()).simulated();
        for seed in 0..30 {
            let plan = random_plan(&options, seed).unwrap();
            let kept = KeptFailure {
                failure: &failure,
                plan: &plan,
                original: &plan,
                reproduced: Rate { failed: 1, runs: 2 },
            };
            let text = kept.to_toml(folder.path()).unwrap();
            let test = parse(path.to_str().unwrap(), &text, &Overrides::default(), &rashomon::BuiltInSystems);
            let mut read = test.unwrap_or_else(|error| panic!("{error:#}\n{text}")).plan;
            assert_eq!(read.origin.kept.take().unwrap().signature, failure.signature.as_str());
            read.faults.kinds.clone_from(&plan.faults.kinds);
            read.origin.command.clone_from(&plan.origin.command);
            assert_eq!(Plan { system: plan.system.clone(), seed, ..read }, plan, "{text}");
        }
    }
}

#[test]
fn a_plan_of_a_built_in_system_can_not_make_a_test_name_a_file() {
    let mut saved = rashomon::find_system("redis").unwrap().saved();
    saved["named"] = "../evil.toml".into();
    let system = rashomon_store::Systems::restore(&rashomon::BuiltInSystems, &saved).unwrap();
    let plan = TestOptions::new(system).plan(1).unwrap();
    let failure = Failure::new(Signature::new("crash"), String::new());
    let kept = KeptFailure { failure: &failure, plan: &plan, original: &plan, reproduced: Rate::default() };
    assert!(kept.to_toml(Path::new(".")).unwrap().contains("system = \"redis\""));
}
