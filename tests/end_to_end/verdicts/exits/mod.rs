//! An exit is excused by a cause and a time, and the verdict lists it.

use std::fs;
use std::process::Command;

use tempfile::TempDir;

use crate::faults::expect_valid;
use crate::rashomon::{Finish, Run, can_install, has, has_fuse, rashomon, split};
use crate::real_systems::unpacked;

const PYTHON: &str = "/usr/bin/python3";
const ENVIRONMENTS: &[&str] = &["", "--simulate"];
const FULL_DISK: &str = "{ at = '2s', duration = '2s', name = 'disk:full=1000000' }";
const DESCRIPTION: &str = r#"
name = "sets"
protocol = "http"
port = 8000
workloads = ["set"]
http = { read = "GET /{{ key }}", add = "POST /{{ key }}" }
defaults = { clients = 2, rate = 30, time-limit = "7s", operation-deadline = "10s" }
"#;
/// The image only has the server. Its programs come from the machine.
const BUILD_IMAGE: &str = r#"
mkdir -p image root/usr root/data
cp server.py root
for link in bin lib lib64; do ln -s usr/$link root/$link; done
tar -C root --owner=0 --group=0 -cf image/layer.tar .
digest=$(sha256sum < image/layer.tar | cut -c1-64)
echo '{"os": "linux", "architecture": "'$0'", "config": {"Entrypoint": ["/usr/bin/python3", "-B", "/server.py"], "WorkingDir": "/data"},
    "rootfs": {"type": "layers", "diff_ids": ["sha256:'$digest'"]}}' > image/config.json
echo '[{"Config": "config.json", "Layers": ["layer.tar"]}]' > image/manifest.json
"#;

/// A folder with `server.py` and a description.
struct Project(TempDir);

impl Project {
    fn new(fields: &str) -> Self {
        let project = Self(tempfile::tempdir_in("/var/tmp").unwrap());
        project.write("server.py", include_str!("server.py"));
        project.write("sets.toml", &format!("{DESCRIPTION}{fields}"));
        project
    }

    /// One node. `more` continues the table of its process.
    fn plain(behavior: &str, more: &str) -> Self {
        Self::new(&format!("nodes = 1\n{}{more}", process(behavior)))
    }

    /// Each service is its name and further keys.
    fn compose(services: &[(&str, &str)]) -> Self {
        let project = Self::new("compose = 'compose.yaml'");
        let common = "image: ./image, restart: unless-stopped, volumes: ['/usr:/usr:ro', /data]";
        let services = Vec::from_iter(services.iter().map(|(name, keys)| format!("{name}: {{ {common}, {keys} }}")));
        project.write("compose.yaml", &format!("services: {{ {} }}", services.join(", ")));
        let architecture = if cfg!(target_arch = "x86_64") { "amd64" } else { "arm64" };
        Command::new("sh").args(["-ec", BUILD_IMAGE, architecture]).current_dir(&project.0).finish().expect_code(0);
        project
    }

    fn write(&self, name: &str, content: &str) {
        fs::write(self.0.path().join(name), content).unwrap();
    }

    fn command(&self) -> Command {
        let mut command = rashomon(&["test", "./sets.toml"]);
        command.current_dir(&self.0).env("XDG_CACHE_HOME", self.0.path().join("cache"));
        command
    }

    fn without_faults(&self, options: &str) -> Run {
        Run::by(self.command(), &split(&format!("--nemesis none {options}")))
    }

    fn with_fault(&self, fault: &str, options: &str) -> Run {
        self.write("faults.toml", &format!("fault = [{fault}]"));
        Run::by(self.command(), &split(&format!("--schedule faults.toml {options}")))
    }
}

fn process(behavior: &str) -> String {
    format!("[[process]]\ncommand = ['{PYTHON}', './server.py', '{behavior}']\n")
}

#[track_caller]
fn expect_crash(run: &Run) {
    run.output.expect_printed(1, &["a server crashed"]);
}

/// A busy machine may leave too few operations for `valid`.
#[track_caller]
fn expect_no_crash(run: &Run) {
    let verdict = run.verdict();
    assert_ne!(verdict["verdict"], "invalid", "{}", run.output);
    assert!(!verdict["trust_problems"].to_string().contains("unexpected-exit"), "{}", run.output);
}

#[track_caller]
fn expect_listed(run: &Run, text: &str) {
    let printed = split(&run.output.stdout).join(" ");
    for output in [run.verdict()["exits_and_restarts"].to_string(), printed, run.read("report.html")] {
        assert!(output.contains(text), "{text:?} is not listed: {}", run.output);
    }
}

#[test]
fn a_restart_policy_excuses_no_crash() {
    if has(&[PYTHON]) {
        let run = Project::compose(&[("store", "command: [crashes], expose: [8000]")]).without_faults("");
        expect_crash(&run);
        expect_listed(&run, "was restarted");
    }
}

#[test]
fn a_text_in_the_log_excuses_no_crash() {
    let project = Project::plain("crashes", "restart = { status = [1], log = ['lost the quorum'] }");
    for environment in ENVIRONMENTS.iter().filter(|_| has(&[PYTHON])) {
        expect_crash(&project.without_faults(environment));
    }
}

#[test]
fn a_restart_without_tracing_is_not_valid() {
    if has(&[PYTHON]) {
        let project = Project::new(&format!("nodes = 1\ntrace = false\n{}restart.status = [1]", process("crashes")));
        let run = project.without_faults("");
        run.expect_verdict("unknown", 2);
        expect_listed(&run, "the cause is unknown");
    }
}

#[test]
fn a_service_may_exit_while_its_dependency_is_down() {
    for environment in ENVIRONMENTS.iter().filter(|_| has(&[PYTHON])) {
        let services = [("store", "command: [correct], expose: [8000]"), ("watcher", "command: [depends]")];
        let kill = "{ at = '2s', duration = '3s', name = 'kill', target = 'n1' }";
        let run = Project::compose(&services).with_fault(kill, environment);
        expect_no_crash(&run);
        // The report has the role between these.
        expect_listed(&run, "excused: ");
        expect_listed(&run, "n1 was down");
        expect_listed(&run, "restarted at the end of a fault");
    }
}

#[test]
fn a_worker_that_fails_behind_a_master_has_crashed_but_a_helper_has_not() {
    for environment in ENVIRONMENTS.iter().filter(|_| has(&[PYTHON])) {
        expect_crash(&Project::plain("worker-crashes", "").without_faults(environment));
        let run = Project::plain("runs-helpers", "").without_faults(environment);
        expect_no_crash(&run);
        assert!(run.read("verdict.json").contains("helper processes exited"), "{}", run.output);
    }
}

#[test]
fn a_worker_that_fails_just_after_its_start_has_crashed() {
    for environment in ENVIRONMENTS.iter().filter(|_| has(&[PYTHON])) {
        expect_crash(&Project::plain("young-worker-crashes", "").without_faults(environment));
    }
}

#[test]
fn a_worker_that_fails_without_a_socket_or_a_stack_trace_is_noticed() {
    for environment in ENVIRONMENTS.iter().filter(|_| has(&[PYTHON])) {
        expect_crash(&Project::plain("background-of-master", "").without_faults(environment));
        for behavior in ["background-of-server", "forks-silent-children"] {
            let run = Project::plain(behavior, "").without_faults(environment);
            run.expect_verdict("unknown", 2);
            expect_listed(&run, "it may be a worker");
        }
        let untraced = Project::new(&format!("nodes = 1\ntrace = false\n{}", process("background-of-server")));
        untraced.without_faults(environment).expect_verdict("valid", 0);
    }
}

#[test]
fn another_script_with_the_interpreter_of_its_parent_may_fail() {
    for environment in ENVIRONMENTS.iter().filter(|_| has(&[PYTHON])) {
        expect_no_crash(&Project::plain("launcher", "").without_faults(environment));
    }
}

#[test]
fn a_server_that_exits_with_0_after_a_stack_trace_is_not_valid() {
    let script = format!("while true; do {PYTHON} $0 exits-with-0; done");
    let project = Project::new(&format!("nodes = 1\ncommand = ['sh', '-c', '{script}', './server.py']"));
    for environment in ENVIRONMENTS.iter().filter(|_| has(&[PYTHON])) {
        let run = project.without_faults(environment);
        run.expect_verdict("unknown", 2);
        expect_listed(&run, "exited with 0 after a stack trace");
    }
}

#[test]
fn a_supervised_server_that_fails_as_soon_as_it_listens_has_crashed() {
    if has(&[PYTHON]) {
        let script = format!("while true; do {PYTHON} $0 restart-fails; done");
        let project = Project::new(&format!("nodes = 1\ncommand = ['sh', '-c', '{script}', './server.py']"));
        expect_crash(&project.without_faults(""));
    }
}

#[test]
fn the_process_of_a_connection_that_times_out_is_no_certain_crash() {
    if has(&[PYTHON]) {
        let run = Project::plain("forks-with-timeout", "").without_faults("--simulate");
        run.expect_verdict("unknown", 2);
        expect_listed(&run, "it may be a worker");
    }
}

#[test]
fn rounds_aim_their_crashes_at_a_node_that_allows_them() {
    if has(&[PYTHON]) {
        // Only `api` serves requests, so it is the node that the rounds would choose first.
        let roles =
            "role = [{ name = 'db', nodes = 1, clients = false }, { name = 'api', nodes = 1, faults = ['pause'] }]";
        let project = Project::new(&format!("{roles}\n{}", process("correct")));
        let run =
            Run::by(project.command(), &split("--simulate --scenario aimed-crashes --nemesis kill --time-limit 5s"));
        let verdict = run.verdict();
        let played = run.read("observations.json");
        assert!(verdict["statistics"]["faults"]["kill"]["injected"].as_u64() > Some(0), "{}", run.output);
        assert!(played.contains("kill n1") && !played.contains("kill n2"), "{played}");
    }
}

#[test]
fn the_commands_of_a_start_script_may_fail() {
    let script = format!("ls missing; (sleep 4; exit 1) & (sleep 4; exec ls missing) & {PYTHON} $0 correct");
    let project = Project::new(&format!("nodes = 1\ncommand = ['sh', '-c', '{script}', './server.py']"));
    for environment in ENVIRONMENTS.iter().filter(|_| has(&[PYTHON])) {
        expect_no_crash(&project.without_faults(environment));
    }
}

#[test]
fn the_process_of_a_connection_may_fail_when_its_client_is_gone() {
    for environment in ENVIRONMENTS.iter().filter(|_| has(&[PYTHON])) {
        let run = Project::plain("forks-for-connections", "").without_faults(environment);
        expect_no_crash(&run);
        assert!(run.read("nodes/n1/node.log").contains("BrokenPipeError"), "{}", run.output);
    }
}

#[test]
fn the_restart_after_a_disk_fault_is_listed() {
    if has(&[PYTHON]) && has_fuse() {
        let run = Project::plain("correct", "").with_fault(FULL_DISK, "");
        expect_no_crash(&run);
        expect_listed(&run, "although it was still running");
        assert!(run.verdict()["not_tested"].to_string().contains("without a restart"));
    }
}

#[test]
fn a_server_that_hangs_after_a_disk_fault_is_not_valid() {
    for environment in ENVIRONMENTS.iter().filter(|_| has(&[PYTHON]) && has_fuse()) {
        let project = Project::new(&format!("nodes = 1\nready_s = 15\n{}", process("hangs")));
        let run = project.with_fault(FULL_DISK, environment);
        run.expect_verdict("invalid", 1);
        assert!(run.verdict()["failures"].to_string().contains("after a disk error"), "{}", run.output);
    }
}

#[test]
fn responses_to_other_requests_do_not_hide_a_hang_after_a_disk_fault() {
    let cases = [("threads-block-writes", "add"), ("threads-block-reads", "read"), ("threads-block-one-key", "add")];
    // In real time, this would take minutes.
    for (behavior, operation) in cases.iter().filter(|_| has(&[PYTHON]) && has_fuse()) {
        // The default of `ready_s` is long enough for the workload to move on to other keys.
        let project = Project::plain(behavior, "");
        let run = project.with_fault(FULL_DISK, "--simulate --clients 4 --operation-deadline 500ms");
        run.expect_verdict("invalid", 1);
        let reason = format!("like `{operation} ");
        assert!(run.verdict()["failures"].to_string().contains(&reason), "{behavior}: {}", run.output);
    }
}

#[test]
fn writes_may_wait_for_space_while_reads_work_also_at_the_end_of_a_run() {
    for time_limit in ["7s", "4s"].iter().filter(|_| has(&[PYTHON]) && has_fuse()) {
        let options = format!("--simulate --clients 4 --rate 60 --operation-deadline 500ms --time-limit {time_limit}");
        expect_valid(&Project::plain("threads-wait-for-space", "").with_fault(FULL_DISK, &options));
    }
}

#[test]
fn a_server_may_wait_until_its_disk_has_space() {
    for environment in ENVIRONMENTS.iter().filter(|_| has(&[PYTHON]) && has_fuse()) {
        expect_valid(&Project::plain("waits-for-space", "").with_fault(FULL_DISK, environment));
    }
}

#[test]
fn a_disk_that_a_fault_has_filled_excuses_no_later_crash() {
    if has(&[PYTHON]) && has_fuse() {
        let run = Project::plain("destroys-its-file", "").with_fault(FULL_DISK, "");
        assert_eq!(run.checker("crash")["verdict"], "invalid", "{}", run.output);
    }
}

#[test]
fn a_file_that_was_repaired_excuses_no_later_crash() {
    // Only virtual time keeps the crash apart from the start on a busy machine.
    if has(&[PYTHON]) {
        let damage = "{ at = '500ms', duration = '500ms', name = 'disk:delete=identity' }";
        let run = Project::plain("crashes", "").with_fault(damage, "--simulate --time-limit 10s");
        expect_crash(&run);
        expect_listed(&run, "excused: a fault had damaged a file of n1");
    }
}

#[test]
fn the_end_of_a_second_process_is_a_crash_unless_it_was_killed() {
    if !has(&[PYTHON]) {
        return;
    }
    let with_end = |end: &str| {
        let script = format!("until [ $(cat sets | wc -l) -ge 20 ]; do sleep 0.1; done; {end}");
        Project::plain("correct", &format!("[[process]]\ncommand = ['sh', '-c', '{script}']"))
    };
    for environment in ENVIRONMENTS {
        let run = with_end("exit 3").without_faults(environment);
        expect_crash(&run);
        run.output.expect_printed(1, &["exit status: 3"]);

        let run = with_end("exit 0").without_faults(environment);
        expect_crash(&run);
        assert!(run.read("verdict.json").contains("must keep running"), "{}", run.output);

        let run = with_end("kill -9 $$").without_faults(environment);
        run.expect_verdict("unknown", 2);
        assert!(run.read("verdict.json").contains("did not send this signal"), "{}", run.output);
    }
}

#[test]
fn a_new_etcd_member_is_restarted_after_an_outdated_member_list_or_without_versions() {
    if !has(&[PYTHON]) || !can_install("etcd") {
        return;
    }
    let description = fs::read_to_string("systems/etcd/etcd.toml").unwrap();
    let restart = description.lines().find(|line| line.starts_with("restart = ")).unwrap();
    let etcd = unpacked("etcd");
    let member = format!(
        r#"[[process]]
        command = ["bash", "-c", """
            mkdir tried || {{ touch restarted; exec sleep 1000; }}
            until (: < /dev/tcp/127.0.0.1/8000) 2> /dev/null; do sleep 0.1; done
            exec {etcd}/bin/etcd --name new --initial-cluster-state existing --initial-advertise-peer-urls http://127.0.0.1:2380 \
                --initial-cluster old=http://127.0.0.1:8000,new=http://127.0.0.1:2380"""]
        {restart}
        [[setup]]
        command = ["test", "-e", "restarted"]
        retry = true"#
    );
    for (peer, error) in
        [("outdated-members", "error validating peerURLs"), ("no-versions", "incompatible with current")]
    {
        let run = Project::plain(peer, &member).without_faults("--time-limit 2s");
        expect_no_crash(&run);
        expect_listed(&run, "process etcd was restarted");
        assert!(run.read("nodes/n1/node.log").contains(error), "{}", run.read("nodes/n1/node.log"));
    }
}

#[test]
fn an_error_in_the_log_of_a_crash_shows_no_part_of_a_secret() {
    if !has(&[PYTHON]) {
        return;
    }
    // The lines repeat the secret at different offsets, so every limit cuts it somewhere.
    let script = format!(
        r#"for start in a abcdefgh; do echo "broken: $start $(yes $DB_PASSWORD | head -n 40 | tr -d '\n')"; done
        exec {PYTHON} $0 crashes"#
    );
    let project = Project::new(&format!(
        "nodes = 1\npass_environment = ['DB_PASSWORD']\nfail_on_log = ['^broken: ', 'unused']\n\
         command = ['sh', '-c', '''{script}''', './server.py']"
    ));
    let mut command = project.command();
    command.env("DB_PASSWORD", "Zq7-Xw9-Kp3-Vt5-Jm1-Hd8");
    let run = Run::by(command, &["--nemesis", "none"]);
    expect_crash(&run);
    assert!(!run.verdict()["remarks"].to_string().contains("harmless"), "{}", run.output);
    for output in [run.output.to_string(), run.read("verdict.json"), run.read("report.html")] {
        assert!(output.contains("********") && !output.contains("Zq7-"), "{}", run.output);
    }
}
