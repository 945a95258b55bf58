//! What descriptions of real systems need: roles, steps, a user, host names, exits by design, and a client that is built once.

use std::fs;

use crate::rashomon::{Run, has, rashomon, run_rashomon, split};

const SYSTEM: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/end_to_end/roles/roles.toml");

#[test]
fn nodes_start_as_their_role_says_and_faults_target_a_role() {
    if !has(&["python3"]) {
        return;
    }
    let cache = tempfile::tempdir().unwrap();
    let test = |options: &str| {
        let mut command = rashomon(&["test", SYSTEM]);
        command.env("XDG_CACHE_HOME", cache.path());
        Run::by(command, &split(options))
    };
    let built_at = || {
        let builds = fs::read_dir(cache.path().join("rashomon/clients")).unwrap();
        Vec::from_iter(builds.map(|build| fs::read(build.unwrap().path().join("built-at")).unwrap()))
    };
    let run = test("--nemesis kill --fault-target witness --time-limit 6s");
    run.expect_verdict("valid", 0);
    let store = run.read("nodes/n1/node.log");
    assert!(store.contains("rashomon-store (True) on n1") && store.contains("restart after an exit"), "{store}");
    assert!(!store.contains("start 2 of n1"), "{store}");
    assert!(run.read("report.html").contains("excused: the cluster was starting"));
    for witness in ["n2", "n3"] {
        assert_eq!(run.read(&format!("nodes/{witness}/init.log")), "init of witness as rashomon-store\n".repeat(2));
        let log = run.read(&format!("nodes/{witness}/node.log"));
        assert!(log.contains(&format!("start 2 of {witness}")) && log.matches(": first").count() == 1, "{log}");
    }
    assert_eq!((&run.plan()["clients"], &run.plan()["rate"]), (&2.into(), &50.into()));

    let goals = test("--nemesis kill --fault-target store --time-limit 2s").verdict()["goals"].clone();
    let during = goals.as_array().unwrap().iter().find(|goal| goal["id"] == "operations-during-faults").unwrap();
    assert_eq!(during["count"], during["attempts"], "no other node can respond, so all requests count");

    let first_build = built_at();
    let lossy = test("--nemesis none --set bug=lose");
    lossy.expect_verdict("invalid", 1);
    assert_eq!(lossy.verdict()["remarks"][0]["source"], "https://example.org/manual");
    assert!(lossy.read("verdict.json").contains("sequential"));
    assert_eq!((first_build.len(), &first_build), (1, &built_at()));
}

#[test]
fn an_exit_without_the_text_in_the_log_is_not_by_design() {
    if !has(&["python3"]) {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let mut command = rashomon(&["test", SYSTEM, "--set", "bug=exit", "--out"]);
    let output = command.arg(folder.path()).env("XDG_CACHE_HOME", folder.path()).output().unwrap();
    let error = String::from_utf8_lossy(&output.stderr);
    assert!(error.contains("n1 ended unexpectedly") && error.contains("ended: exit status: 3"), "{error}");
}

#[test]
fn mistakes_about_roles_are_rejected() {
    run_rashomon(&["test", SYSTEM, "--fault-target", "router"])
        .expect_error(254, &["rolling, clients, store, witness"]);
    run_rashomon(&["test", SYSTEM, "--nodes", "1"]).expect_error(254, &["at least 2"]);
    let folder = tempfile::tempdir().unwrap();
    let text = fs::read_to_string(SYSTEM).unwrap();
    let file = folder.path().join("roles.toml");
    for (right, wrong, expected) in [
        ("role = \"witness\"", "role = \"witnes\"", "no [[role]] with this name"),
        ("nodes = 1\n", "", "only one role can get the remaining nodes"),
        ("nodes = 1\n", "nodes = 1\nclients = false\n", "clients need the nodes"),
        ("%}sequential", "%}sequential{% else %}eventual", "in consistency"),
        ("\"4s\"", "\"4\"", "defaults.time-limit"),
        ("rashomon-store", "a:0", "use a name"),
        (":{{ roles.store[0].port }}", "", "write host:port"),
    ] {
        fs::write(&file, text.replace(right, wrong)).unwrap();
        run_rashomon(&["test", file.to_str().unwrap()]).expect_error(254, &[expected]);
    }
}
