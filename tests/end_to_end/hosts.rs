//! Hosts that the user runs: the harness starts the clients, and a driver or commands of the user inject faults.

use std::process::Command;

use rashomon_testing::not_run;

use crate::process::{free_port, wait_for_port};
use crate::rashomon::{BINARY, Run, can_install, has, run_rashomon};
use crate::real_systems::{redis_server, unpacked};

/// A Redis server of the user, which ends with the test.
struct OwnRedis {
    port: u16,
    folder: tempfile::TempDir,
}

impl OwnRedis {
    fn start() -> Self {
        let own = Self { port: free_port(), folder: tempfile::tempdir().unwrap() };
        assert!(Command::new("sh").args(["-c", &own.start_command()]).status().unwrap().success());
        wait_for_port(own.port);
        own
    }

    fn start_command(&self) -> String {
        let folder = self.folder.path().display();
        format!(
            "{} --daemonize yes --pidfile {folder}/pid --dir {folder} --port {} --appendonly yes --appendfsync always \
             --save '' > /dev/null",
            redis_server(),
            self.port
        )
    }

    fn kill_command(&self) -> String {
        format!("kill -9 $(cat {}/pid)", self.folder.path().display())
    }
}

impl Drop for OwnRedis {
    fn drop(&mut self) {
        let _ = Command::new("sh").args(["-c", &self.kill_command()]).status();
    }
}

#[test]
fn commands_of_the_user_inject_faults_into_hosts() {
    let unreachable = run_rashomon(&["test", "redis", "--hosts", "127.0.0.1:1", "--nemesis", "none", "--out", "/tmp"]);
    unreachable.expect_error(255, &["n1 (127.0.0.1:1) can't be reached", "Connection refused"]);
    if !can_install("redis") {
        return;
    }
    let redis = OwnRedis::start();
    let hosts = format!("127.0.0.1:{}", redis.port);
    let kill = redis.kill_command();
    let start = redis.start_command();
    let arguments = ["redis", "--hosts", &hosts, "--kill-command", &kill, "--start-command", &start];
    let run = Run::new(&[&arguments[..], &["--time-limit", "8s", "--seed", "1"]].concat());
    run.expect_verdict("valid", 0);
    let kills = &run.verdict()["statistics"]["faults"]["kill"];
    assert!(kills["confirmed"].as_u64() >= Some(1), "{kills}");
    assert!(!run.folder().join("nodes").exists(), "nothing was started");
    // A second run does not see the keys of the first one.
    let again = Run::new(&["redis", "--hosts", &hosts, "--nemesis", "none", "--time-limit", "2s", "--seed", "1"]);
    again.expect_verdict("valid", 0);
    // Neither does a repeated run.
    again.replay(&["--allow-commands"]).output.expect_code(0);
}

#[test]
fn fault_commands_without_effect_make_the_run_unknown() {
    if !can_install("redis") {
        return;
    }
    let redis = OwnRedis::start();
    let hosts = format!("127.0.0.1:{}", redis.port);
    for (kind, ending, state) in [("kill", "--start-command", "dead"), ("pause", "--resume-command", "paused")] {
        let commands = format!("--nemesis {kind} --{kind}-command true {ending} true");
        let run = Run::of(&format!("redis --hosts {hosts} {commands} --time-limit 4s --rate 100 --seed 1"));
        run.expect_verdict("unknown", 2);
        let verdict = run.verdict();
        assert_eq!(verdict["statistics"]["faults"][kind]["confirmed"], 0);
        let expected = format!("an operation succeeded on n1 while it should have been {state}");
        assert!(verdict["reason"].as_str().unwrap().contains(&expected), "{}", verdict["reason"]);
    }
}

/// Members of etcd on hosts of a private network, and a command that makes them drop each other's packets.
#[test]
fn a_command_of_the_user_partitions_hosts_and_clients_notice() {
    if !can_install("etcd") {
        return;
    }
    let mut hosts = Command::new("tests/end_to_end/hosts.sh");
    hosts.env("RASHOMON", BINARY);
    hosts.env("PATH", format!("{}/bin:{}", unpacked("etcd"), std::env::var("PATH").unwrap()));
    let run = Run::by(hosts, &["--rate", "100", "--time-limit", "8s", "--seed", "1"]);
    run.expect_verdict("valid", 0);
    let timed_out = &run.verdict()["statistics"]["operations"]["info"];
    assert!(timed_out.as_u64() > Some(0), "a member that is cut off responds to writes");
    let history = run.read("history.jsonl");
    let dropped = history.split("had dropped ").skip(1).filter_map(|rest| rest.split(' ').next()?.parse::<u64>().ok());
    assert!(dropped.sum::<u64>() > 0, "no packet was dropped");
}

/// `drivers.sh` first checks that all faults heal after Rashomon got the signal, and that rules of others stay.
fn run_driver(driver: &str, signal: &str, programs: &[&str], options: &[&str]) -> Option<Run> {
    if !nix::unistd::geteuid().is_root() {
        not_run(format!("{driver} only runs in a private network as root"));
        return None;
    }
    if !has(programs) || !can_install("etcd") {
        return None;
    }
    let mut script = Command::new("tests/end_to_end/drivers.sh");
    script.args([driver, signal]).env("RASHOMON", BINARY);
    script.env("PATH", format!("{}/bin:{}", unpacked("etcd"), std::env::var("PATH").unwrap()));
    Some(Run::by(script, options))
}

/// A stopped harness is like a lost connection: the hosts only notice that it is silent.
#[test]
fn ssh_hosts_get_faults_and_heal_when_the_harness_is_silent() {
    let Some(run) = run_driver("ssh", "STOP", &["ssh", "dropbear"], &[]) else { return };
    run.expect_verdict("valid", 0);
    run.output.expect_printed(0, &["starts of n1 without a kill: 1"]);
    run.replay(&[]).output.expect_error(254, &["--ssh 10.78.0.1,10.78.0.2,10.78.0.3 --ssh-start", "--allow-commands"]);
    let plan = run.read("plan.json").replace(r#""10.78.0.1""#, r#""-oProxyCommand=id""#);
    std::fs::write(run.folder().join("plan.json"), plan).unwrap();
    run.replay(&["--allow-commands"]).output.expect_error(254, &["is not a name"]);
}

#[test]
fn podman_containers_get_faults_and_heal_when_the_harness_is_killed() {
    let options = ["--set", "reads=serializable", "--consistency", "linearizable"];
    let Some(run) = run_driver("podman", "KILL", &["podman", "crun"], &options) else { return };
    run.expect_verdict("invalid", 1);
    run.output.expect_printed(1, &["starts of n1 without a kill: 1"]);
}

#[test]
fn options_of_drivers_are_checked() {
    for (options, error) in [
        ("--ssh=-oProxyCommand=id", "is not a name"),
        ("--podman a;id", "is not a name"),
        ("--docker a,b", "--hosts lists 1 addresses, but the driver has 2 names"),
        ("--docker a --service b", "cannot be used with"),
        ("--ssh a --nemesis kill", "kill needs --service or --ssh-start"),
    ] {
        Run::of(&format!("etcd --hosts a:1 {options}")).output.expect_error(254, &[error]);
    }
}
