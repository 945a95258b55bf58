//! What an application needs before its first request: its migration, S3, and a description.

use std::collections::BTreeSet;

use super::{Project, TEST, TIMED};

#[test]
fn the_migration_runs_between_the_external_roles_and_the_application() {
    let Some(project) = Project::new() else { return };
    let migrate = "migrate = ['python3', '-S', './migrate.py']\ninit = [{ command = ['printenv', 'BUG'] }]\nrole = [";
    project.edit("services.toml", "role = [", migrate);
    project.write("migrate.py", MIGRATION);
    let test = format!("{TEST} {TIMED} --nemesis none");
    project.run(&test).expect_code(0);
    assert!(project.read("results/latest/nodes/n2/migrate.log").contains("release 1: store is up, api is down"));

    project.write("migrate.py", "raise SystemExit('no such table')");
    project.run(&test).expect_error(255, &["running `migrate`", "no such table"]);
}

const MIGRATION: &str = r#"import os, socket, time

time.sleep(3)
state = lambda *address: "down" if socket.socket().connect_ex(address) else "up"
print(f"release {os.environ['RELEASE']}: store is {state('store', 9000)}, api is {state('n3', 8000)}")
"#;

#[test]
fn s3_has_atomic_conditional_writes_and_its_own_errors() {
    let Some(project) = Project::new() else { return };
    project.write("s3.toml", include_str!("s3.toml"));
    project.write("s3_log.py", include_str!("s3_log.py"));
    project.run("install ./s3.toml --allow-commands").expect_code(0);
    let test = "test ./s3.toml --simulate --seed 1 --threads 1 --shrink-time 0s";
    let options = "--nemesis call:error-before=1@PUT --fault-duration 300ms --fault-gap 10ms --fault-target all";
    project.run(&format!("{test} {options} --time-limit 6s --rate 20 --clients 1")).expect_code(0);
    let statuses = BTreeSet::from_iter([project.logged(2, "PUT "), project.logged(3, "PUT ")].concat());
    assert_eq!(statuses, ["500 InternalError".into(), "503 SlowDown".into()].into(), "a single writer has no conflict");

    let options = "--nemesis call:error-before=1@PUT --fault-duration 10ms --fault-gap 10ms --fault-target all";
    project.run(&format!("{test} {options} --time-limit 2s --rate 600 --clients 6")).expect_code(0);
    let statuses = BTreeSet::from_iter([project.logged(2, "PUT "), project.logged(3, "PUT ")].concat());
    assert!(statuses.contains("412 PreconditionFailed"), "no two writes have competed");
    assert!(statuses.contains("409 ConditionalRequestConflict"), "{statuses:?}");
}

#[test]
fn an_openapi_document_becomes_operations_that_reach_the_server() {
    let Some(project) = Project::new() else { return };
    project.write("openapi.yaml", &format!("\u{feff}{}", include_str!("openapi.yaml").replace('\n', "\r\n")));
    project.run("init --from openapi.yaml").expect_printed(0, &["created pet-lists.toml", "Fill in the ???"]);
    project.edit(
        "pet-lists.toml",
        "command = ???",
        "environment = { TLS = '', RELEASE = '1', BUG = '' }\ncommand = ['python3', './services.py', 'store'] #",
    );
    project.edit("pet-lists.toml", "port = 8000", "port = 9000");
    project.edit("services.py", "{body.decode()}", "{path} {body.decode()}");
    let test = "test ./pet-lists.toml --simulate --seed 1 --nemesis none --time-limit 3s";
    project.run(test).expect_printed(2, &["write the first rule"]);
    assert!(project.read("pet-lists.toml").contains("headers = { Idempotency-Key = "));
    let handled = project.logged(1, "handled /v1/lists/k");
    let is_complete =
        |line: &String| ["/pets/pet", "?size=", r#"{"age":"#, r#""kind":"cat""#].iter().all(|part| line.contains(part));
    assert!(handled.iter().any(is_complete) && !handled.concat().contains("\"size\""), "{handled:?}");
}

#[test]
fn an_openapi_document_that_would_lose_arguments_is_rejected() {
    let Some(project) = Project::new() else { return };
    for (old, new, error) in [("openapi: 3.0.3", "swagger: '2.0'", "Swagger 2"), ("\"#/", "\"pet.yaml#/", "pet.yaml")] {
        project.write("api.yaml", &include_str!("openapi.yaml").replace(old, new));
        project.run("init --from api.yaml").expect_error(254, &[error]);
    }
}

#[test]
fn a_driver_with_a_costly_start_runs_less_often() {
    let Some(project) = Project::new() else { return };
    let tests = "test = [{ command = ['python3', '-S', './driver.py'], when = 'parallel' }]\nrole = [";
    project.edit("services.toml", "role = [", tests);
    let starts = |calls: u32| {
        let request = "socket.create_connection(('store', 9000))";
        project
            .write("driver.py", &format!("import socket\nfor _ in range({calls}): open(__file__).read()\n{request}"));
        project.run(&format!("{TEST} {TIMED} --workload test-commands --nemesis none")).expect_code(2);
        project.read("results/latest/history.jsonl").matches("\"invoke\"").count()
    };
    let (cheap, costly) = (starts(0), starts(2_000));
    assert!(costly > 0 && cheap > 2 * costly, "{cheap} and {costly}");
}
