//! When test commands run, and what their failures mean.

use std::fs;
use std::process::Command;

use super::{FOLDER, Project};
use crate::rashomon::{Finish, Run, has, rashomon, split};

impl Project {
    /// Writes `image.tar` with the server and the folder `root`.
    pub(super) fn build_image(&self) {
        let mut build = Command::new(fs::canonicalize("tests/compose/build").unwrap());
        build.arg("server").current_dir(&self.0).finish().expect_code(0);
    }

    pub(super) fn test_with_image(&self, options: &str) -> Run {
        let mut command = rashomon(&split("test ./app.toml --time-limit 1s"));
        command.current_dir(&self.0).env("XDG_CACHE_HOME", self.0.path().join("cache"));
        Run::by(command, &split(options))
    }
}

#[test]
fn a_refused_connection_is_no_violation_but_lost_data_is() {
    let server = "exec busybox httpd -f -p 8000";
    let fields = format!("port = 8000\nsetup = [{{ command = ['touch', 'data'] }}]\n{FOLDER}");
    let Some(project) = Project::new(&format!("touch index.html; {server}"), &fields) else { return };
    if !has(&["busybox"]) {
        return;
    }
    project.script("tests/main/parallel_driver_get", "busybox wget -qO- http://n1:8000/");
    project.test_with_kill().output.expect_printed(2, &["nothing was checked"]);
    project.script("tests/main/eventually_data", "busybox wget -qO- http://n1:8000/data");
    project.test_with_kill().output.expect_printed(0, &["whether faults explain why", "refused"]);
    project.script("server", &format!("rm -f data; touch index.html; {server}"));
    project.test_with_kill().output.expect_printed(1, &["test: main/eventually_data", "404", "two runs had this hash"]);
    project.script("server", &format!("[ -e data ] && sleep 9999; touch index.html; {server}"));
    project.test_with_kill().output.expect_printed(1, &["did not recover"]);
}

#[test]
fn commands_run_in_the_order_of_their_prefixes() {
    let Some(project) = Project::new("", FOLDER) else { return };
    for (name, commands) in [
        ("first_a", "mkdir running"),
        ("first_b", "mkdir running"),
        ("parallel_driver_a", "touch running/$$; sleep 0.2; [ $(ls running | wc -l) = 1 ] || touch met; rm running/$$"),
        ("serial_driver_a", "rmdir running; sleep 0.2; mkdir running"),
        ("anytime_a", "[ -e running ] || touch beside_serial"),
        ("helper_a", "false"),
        ("eventually_a", "echo >> tries; [ $(wc -l < tries) = 3 ]"),
        ("finally_a", "ls met beside_serial tries"),
    ] {
        project.script(&format!("tests/main/{name}"), &format!("set -e; tested; cd $RASHOMON_SCRATCH; {commands}"));
    }
    let run = project.test("--simulate --nemesis none --time-limit 10s --clients 3 --rate 20");
    run.expect_verdict("valid", 0);
    assert_eq!(run.checker("main/finally_a")["verdict"], "valid");
}

#[test]
fn only_a_command_that_could_test_the_system_finds_a_violation() {
    for (name, commands, exit_code) in [
        ("first_a", "false", 2),
        ("serial_driver_a", "tested; echo 'expected 2, got 3'; false", 1),
        ("serial_driver_a", "tested; echo 'connection refused'; false", 2),
        ("serial_driver_a", "tested; no-such-program", 2),
        ("finally_a", "tested; false", 1),
        ("finally_a", "echo 'No module named requests'; false", 2),
        ("finally_a", "echo 1..1; echo ok", 0),
        ("finally_a", "echo 1..2; echo ok; echo 'ok # SKIP'", 2),
        ("finally_a", r#"echo '{"Action": "pass", "Test": "Cached"}'"#, 2),
        ("finally_a", "tested; echo '<a></b>' > $RASHOMON_REPORTS/a.xml", 2),
        ("finally_a", "tested; echo 'connection refused'; false", 2),
        ("finally_a", "sleep 9999", 2),
    ] {
        let Some(project) = Project::new("", FOLDER) else { return };
        project.script("tests/main/serial_driver_a", "tested");
        project.script("tests/main/finally_a", "tested");
        project.script(&format!("tests/main/{name}"), commands);
        let run = project.test("--simulate --nemesis none --time-limit 1s --operation-deadline 1s");
        run.output.expect_printed(exit_code, &[name]);
    }
}

#[test]
fn commands_are_found_in_a_container_and_wait_for_its_setup() {
    let setup = r#"sleep 1; touch /ready; echo '{"antithesis_setup": {"status": "complete"}}' >> $ANTITHESIS_OUTPUT_DIR/sdk.jsonl"#;
    let Some(project) = Project::new(setup, "").filter(|_| has(&["busybox"])) else { return };
    project.script("root/opt/antithesis/test/v1/main/singleton_driver_a", "tested; cat /ready && mkdir /once");
    project.script("check", "[ -e /once ] && assert always $(hostname) false >> $OUT");
    project.build_image();
    let volume = "./check:/opt/antithesis/test/v1/main/finally_a:ro";
    project.write(
        "app.toml",
        &format!("name = 'app'\nnodes = 1\nimage = './image.tar'\ncommand = ['/bin/server']\nvolumes = ['{volume}']"),
    );
    for options in ["--nemesis none", "--nemesis none --simulate"] {
        let run = project.test_with_image(options);
        run.output.expect_printed(1, &["always: n1"]);
        assert_eq!(run.verdict()["statistics"]["operations"]["ok"], 2);
    }
}

#[test]
fn the_stub_library_of_an_image_swallows_no_assertion() {
    // An SDK looks at the first path, and the loader also at the second.
    let server =
        "[ ! -e /usr/lib/libvoidstar.so -a -e /usr/local/lib/libvoidstar.so ] && assert always sorted false >> $OUT";
    let Some(project) = Project::new(server, "").filter(|_| has(&["busybox"])) else { return };
    project.write("root/usr/lib/libvoidstar.so", "");
    project.write("stub", "");
    project.build_image();
    let fields = "name = 'app'\nnodes = 1\nimage = './image.tar'\ncommand = ['/bin/server']\ntest = [{ command = ['sleep', '1'] }]";
    for volumes in ["", "'./stub:/usr/lib/libvoidstar.so:ro'"] {
        project.write("app.toml", &format!("{fields}\nvolumes = [{volumes}]"));
        project.test_with_image("--nemesis none --simulate").output.expect_printed(1, &["always: sorted"]);
    }
}

#[test]
fn a_program_may_call_the_stub_library_without_an_sdk() {
    const PROGRAM: &str = "void fuzz_json_data(char *, long);
        int main(int count, char **arguments) { fuzz_json_data(arguments[1], __builtin_strlen(arguments[1])); }";
    const BUILD: &str = "mkdir -p root/usr/lib
        echo 'void fuzz_json_data() {}' | cc -shared -xc -o root/usr/lib/libvoidstar.so -
        cc report.c -o root/report -Lroot/usr/lib -lvoidstar -Wl,-rpath,/usr/local/lib
        cp --parents $(ldd root/report | grep -o '/[^ ]*') root";
    let server = r#"/report "$(assert always sorted false)""#;
    let Some(project) = Project::new(server, "").filter(|_| has(&["busybox", "cc"])) else { return };
    project.write("report.c", PROGRAM);
    Command::new("sh").args(["-ec", BUILD]).current_dir(&project.0).finish().expect_code(0);
    project.build_image();
    let fields = "name = 'app'\nnodes = 1\nimage = './image.tar'\ncommand = ['/bin/server']";
    project.write("app.toml", &format!("{fields}\ntest = [{{ command = ['sleep', '1'] }}]"));
    project.test_with_image("--nemesis none --simulate").output.expect_printed(1, &["always: sorted"]);
}

#[test]
fn a_search_must_run_each_template() {
    let Some(project) = Project::new("", FOLDER) else { return };
    for template in ["a", "b", "c"] {
        project.script(&format!("tests/{template}/serial_driver_a"), "tested");
        project.script(&format!("tests/{template}/finally_a"), "tested");
    }
    project.test_without_faults().output.expect_printed(0, &["other seeds choose it (and 3 others)"]);
    let search = project.run("test ./app.toml --simulate --threads 1 --count 2 --time-limit 2s --nemesis none");
    search.expect_printed(2, &["never succeeded"]);
}

#[test]
fn a_parallel_driver_may_wait_for_a_copy_of_itself() {
    let Some(project) = Project::new("", FOLDER) else { return };
    let play = "tested; cd $RASHOMON_SCRATCH; exec 3> table
        if flock -n 3; then rm -f guest; until [ -e guest ]; do sleep 0.1; done; else sleep 0.2; touch guest; fi";
    project.script("tests/main/parallel_driver_play", play);
    project.script("tests/main/eventually_a", "tested");
    project.write("kill.toml", "fault = [{ at = '0s', duration = '1s', name = 'kill', target = 'n1' }]");
    let test = || project.test("--simulate --schedule kill.toml --rate 10 --operation-deadline 3s");
    test().expect_verdict("valid", 0);
    project.script("tests/main/parallel_driver_play", "sleep 9999");
    test().output.expect_printed(2, &["it still failed after the faults"]);
}

#[test]
fn a_shared_volume_is_listed_as_not_tested() {
    let Some(project) = Project::new("", "").filter(|_| has(&["busybox"])) else { return };
    project.build_image();
    let service =
        "{ image: ./image.tar, command: [/bin/server], healthcheck: { disable: true }, volumes: ['spool:/spool'] }";
    project.write("compose.yaml", &format!("services: {{ a: {service}, b: {service} }}\nvolumes: {{ spool: }}"));
    project.script("check", "tested");
    let tests = "test = [{ command = ['sleep', '1'] }, { command = ['./check'], when = 'finally' }]";
    project.write("app.toml", &format!("name = 'app'\ncompose = 'compose.yaml'\n{tests}"));
    project.test_with_image("--nemesis none").output.expect_printed(0, &["shared volumes such as spool"]);
    project.test_with_image("--nemesis power").output.expect_error(254, &["power"]);
}

#[test]
fn a_kept_failure_of_a_suite_without_a_report_needs_its_single_test() {
    let Some(project) = Project::new("", FOLDER) else { return };
    project.script("tests/main/serial_driver_load", "tested");
    let suite =
        |last: &str| project.script("tests/main/finally_suite", &format!("tested; echo 'test other ... ok'; {last}"));
    suite("echo 'test refund ... FAILED'; exit 1");
    let run = project.test_without_faults();
    let keep = format!("keep {} kept.toml --allow-commands --threads 1 --time-budget 1ms", run.folder().display());
    project.run(&keep).expect_code(0);
    let test = "test kept.toml --threads 1 --count 2";
    suite("echo 'test refund ... ignored'");
    project.run(test).expect_printed(2, &["the check that found the kept failure did not run"]);
    for last in ["echo 'test refund ... ok'", "echo '--- PASS: refund (0.1s)'"] {
        suite(last);
        project.run(test).expect_code(0);
    }
}

#[test]
fn a_known_failure_does_not_hide_the_next_suite_of_a_shell() {
    let Some(project) = Project::new("", "") else { return };
    project.script("load", "tested");
    project.script("first", "tested; echo 1..2; echo not ok a; echo ok b; false");
    project.write("known.toml", "known = [{ signature = 'test: *', link = 'x' }]");
    for (script, exit_code) in [("cd . && ./first", 0), ("./first && ./load", 2), ("set -e; ./first; ./load", 2)] {
        let tests = format!("[{{ command = ['./load'] }}, {{ command = ['sh', '-c', '{script}'], when = 'finally' }}]");
        project.write("app.toml", &format!("name = 'app'\nnodes = 1\ncommand = ['./server']\ntest = {tests}"));
        let search =
            "test ./app.toml --simulate --nemesis none --time-limit 2s --count 2 --threads 1 --known known.toml";
        project.run(search).expect_code(exit_code);
    }
}

#[test]
fn a_kept_failure_needs_its_single_test() {
    let Some(project) = Project::new("", FOLDER) else { return };
    project.script("tests/main/serial_driver_load", "tested");
    let suite = |last: &str| {
        project.script("tests/main/finally_suite", &format!("tested; echo 1..2; echo ok 1 - other; {last}"))
    };
    suite("echo not ok 2 - refund; exit 1");
    let run = project.test_without_faults();
    let keep = format!("keep {} kept.toml --allow-commands --threads 1 --time-budget 1ms", run.folder().display());
    project.run(&keep).expect_code(0);
    let test = "test kept.toml --threads 1 --count 2";
    for last in ["echo ok 2 - new", "echo 'ok 2 - refund # SKIP'"] {
        suite(last);
        project.run(test).expect_printed(2, &["the check that found the kept failure did not run"]);
    }
    suite("echo ok 2 - refund");
    project.run(test).expect_code(0);
}
