//! Each way in which a call fails, as the logs of both ends show it.

use std::process::Command;

use super::{Project, TEST, TIMED};
use crate::rashomon::has;

const ALL: &str = "target = 'all'";

impl Project {
    /// Each attempt of the API that has failed: its element, and how it has ended.
    fn failed_attempts(&self) -> Vec<(String, String)> {
        let attempts = [2, 3].into_iter().flat_map(|node| self.logged(node, "sent "));
        let split = |line: String| line.split_once(": ").map(|(value, end)| (value.into(), end.into())).unwrap();
        attempts.map(split).filter(|(_, end)| end != "200").collect()
    }

    /// Fails one call, and returns how it has ended for the caller, and its position in the log of the callee.
    fn fail_one(&self, failure: &str, site: &str, options: &str) -> (String, Option<usize>) {
        self.run_with(&format!("call:{failure}=1@{site}"), ALL, options).expect_code(0);
        let failed = self.failed_attempts();
        let [(value, end)] = &failed[..] else { panic!("{failure} has hit {failed:?}") };
        (end.clone(), self.logged(1, "handled ").iter().position(|handled| handled == value))
    }
}

#[test]
fn each_failure_has_its_effect_on_both_ends() {
    let Some(project) = Project::new() else { return };
    // Different lists may have the same element.
    project.edit("services.py", "{body.decode()}", "{path}={body.decode()}");
    let mut positions = Vec::new();
    for (failure, ends, is_handled) in [
        ("lost-request", &["ConnectionResetError"][..], false),
        ("lost-reply", &["ConnectionResetError"], true),
        ("cut-reply", &["ConnectionResetError"], true),
        ("timeout", &["TimeoutError"], true),
        ("error-before", &["429", "500", "503"], false),
        ("error-after", &["500", "502", "504"], true),
        ("late", &["ConnectionResetError"], true),
    ] {
        let (end, position) = project.fail_one(failure, "api>store POST /lists/*", "");
        assert!(ends.contains(&end.as_str()), "{failure} ended with {end}");
        assert_eq!(position.is_some(), is_handled, "{failure}");
        positions.extend(position);
    }
    let late = positions.pop().unwrap();
    assert!(positions.iter().all(|position| *position < late), "{late} is not after {positions:?}");
}

#[test]
fn a_caller_times_out_although_the_callee_closes_the_connection() {
    let Some(project) = Project::new() else { return };
    project.edit("services.py", r#"{"Release": RELEASE}"#, r#"{"Connection": "close"}"#);
    assert_eq!(project.fail_one("timeout", "POST", "").0, "TimeoutError");
}

#[test]
fn replies_get_lost_in_tls_but_no_status_is_invented() {
    let Some(project) = Project::new().filter(|_| has(&["openssl"])) else { return };
    let request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout store.key -out store.crt \
                   -days 3650 -subj /CN=store -addext subjectAltName=DNS:store.example.com";
    let created = Command::new("openssl").args(request.split_whitespace()).current_dir(project.0.path()).output();
    assert!(created.unwrap().status.success());
    project.edit("services.py", "{body.decode()}", "{path}={body.decode()}");
    for failure in ["lost-reply", "cut-reply"] {
        project.run_with(&format!("call:{failure}=1-10@>store"), ALL, "--set tls=true").expect_code(0);
        let handled = project.logged(1, "handled ");
        let failed = project.failed_attempts();
        assert!(!failed.is_empty() && failed.iter().all(|(value, _)| handled.contains(value)), "{failure}: {failed:?}");
    }
    project.run_with("call:error-after", ALL, "--set tls=true").expect_printed(2, &["no such call was made"]);
}

#[test]
fn only_an_external_role_returns_errors_and_it_can_have_its_own() {
    let Some(project) = Project::new() else { return };
    let errors = "external = true, errors = [{ on = 'POST /lists/*', status = 418 }]";
    project.edit("services.toml", "external = true", errors);
    let faults = (1..30)
        .map(|n| format!("[[fault]]\nname = 'call:error-before=1@POST'\nat = '{n}00ms'\nduration = '99ms'\n{ALL}\n"));
    project.write("faults.toml", &faults.collect::<String>());
    project.run(&format!("{TEST} --time-limit 6s --rate 40 --clients 2 --schedule faults.toml")).expect_code(0);
    assert!(project.failed_attempts().iter().any(|(_, end)| end == "418"));

    project.edit("services.toml", "external = true, ", "nodes = 1, clients = false, ");
    project.run(TEST).expect_error(254, &["errors needs external = true"]);
    project.edit("services.toml", "errors = [{ on = 'POST /lists/*', status = 418 }], ", "");
    project.run_with("call:error-before", ALL, "").expect_printed(2, &["no such call was made"]);
    assert_eq!(project.failed_attempts(), []);
}

#[test]
fn a_caller_crashes_just_before_or_just_after_its_call() {
    let Some(project) = Project::new() else { return };
    for (event, unlogged) in [("call:POST", 0), ("after-call:POST", 1)] {
        project.run_with("kill", &format!("when = '{event}'"), "").expect_code(0);
        let sent = project.logged(2, "sent ").len() + project.logged(3, "sent ").len();
        assert_eq!(project.logged(1, "handled ").len(), sent + unlogged, "{event}");
        assert!(project.read("results/latest/history.jsonl").contains("the call api>store POST /lists/*"));
    }
}

#[test]
fn a_search_finds_a_retry_that_is_not_idempotent_and_keeps_it() {
    let Some(project) = Project::new() else { return };
    project.edit("services.py", "handled {body.decode()}", "only the store logs this");
    let passed = project.run(&format!("{TEST} --scenario calls --count 2 --out passed"));
    passed.expect_printed(0, &["calls among them"]);
    let summary = project.read("passed/latest/summary.json");
    assert!(summary.contains("log:TimeoutError") && !summary.contains("log:only the store"), "{summary}");
    let found = project.run(&format!("{TEST} --scenario calls --count 4 --set bug=retries --shrink-time 0s"));
    found.expect_printed(
        1,
        &["after a failed POST /lists/* to store", "called store n1 again", "returned 200, but the"],
    );

    project.run("keep results/latest kept.toml --threads 1 --allow-commands").expect_code(0);
    assert!(project.read("kept.toml").contains("failed-call"));
    project.run("test kept.toml --threads 1 --shrink-time 0s").expect_code(1);
    project.edit("services.py", "3 if BUG", "1 if BUG");
    project.run("test kept.toml --threads 1").expect_code(0);
}

#[test]
fn the_map_tells_the_calls_of_a_recovery_from_those_of_the_load() {
    let Some(project) = Project::new() else { return };
    project.run(&format!("{TEST} --scenario calls --for 1s")).expect_code(0);
    let campaign = std::fs::read_dir(project.0.path().join("results/campaigns")).unwrap().next().unwrap().unwrap();
    let file: serde_json::Value =
        serde_json::from_slice(&std::fs::read(campaign.path().join("map.json")).unwrap()).unwrap();
    let map = file["maps"].as_object().unwrap().values().next().unwrap();
    let entries = map["sites"]["call:api>store POST /lists/*"]["activities"].as_array().unwrap();
    assert_eq!(Vec::from_iter(entries.iter().map(|entry| &entry["activity"])), ["load", "recovery"]);
    assert!(entries.iter().all(|entry| entry["seen"].as_u64() <= entry["periods"].as_u64()), "{entries:?}");
}

#[test]
fn a_site_with_an_unknown_role_is_rejected() {
    let Some(project) = Project::new() else { return };
    project.run_with("call:late=>stor", ALL, "").expect_error(254, &["names stor, but the roles are: api, store"]);
    project.run_with("kill", "when = 'call:ap>store POST'", "").expect_error(254, &["names ap,"]);
}

#[test]
fn an_external_role_gets_no_other_fault() {
    let Some(project) = Project::new() else { return };
    project.run(&format!("{TEST} {TIMED} --nemesis kill --fault-target all")).expect_code(0);
    assert_eq!([1, 2].map(|node| project.logged(node, "release ").len() > 1), [false, true]);
}

#[test]
fn a_retried_operation_is_one_operation_and_must_be_idempotent() {
    let Some(project) = Project::new() else { return };
    let workload = "workload.orders.operations = { append = { arguments = { id = { unique = 'o' } }, retry = true }, read = { reads = true } }\n\
                    invariant = [{ name = 'once', program = ['python3', './rules.py'] }]";
    project.edit("services.toml", "workloads = [\"append\"]", workload);
    project.write("rules.py", RULES);
    let test = format!("{TEST} --nemesis none --time-limit 3s --rate 30 --clients 2 --shrink-time 0s");
    project.run(&test).expect_printed(1, &["was stored twice"]);

    project.edit(
        "services.py",
        "    if body:\n        log(f\"handled",
        "    if body and json.loads(body) not in sets.get(path, []):\n        log(f\"handled",
    );
    project.run(&test).expect_code(0);
    let [first, second] = [2, 3].map(|node| project.logged(node, "sent "));
    assert!(first.iter().any(|line| second.contains(line)), "no retry went to another node");
    let history = project.read("results/latest/history.jsonl");
    let appends = history.lines().filter(|line| line.contains("\"invoke\"") && line.contains("\"append\"")).count();
    // One more write tests the recovery, after the history has ended.
    assert_eq!(appends + 1, project.logged(1, "handled ").len());
}

const RULES: &str = r#"import rashomon


@rashomon.invariant("once")
def once(checkpoint):
    for key in sorted({op.key for op in checkpoint.operations()}):
        ids = [order["id"] for order in rashomon.http("GET", f"/lists/{key}")[1]]
        yield from (f"{id} was stored twice" for id in ids if ids.count(id) > 1)


rashomon.main()
"#;
