//! Hosts that the user runs: clients of ours, faults by commands of the user.

use std::net::TcpListener;
use std::process::Command;
use std::time::Duration;

use crate::leftovers::eventually;
use crate::rashomon::{BINARY, Run, ask};
use crate::real_systems::{can_have, expect, redis_server, unpacked};

/// A Redis of the user's own, which ends with the test.
struct OwnRedis {
    port: u16,
    folder: tempfile::TempDir,
}

impl OwnRedis {
    fn start() -> Self {
        let port = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
        let own = Self { port, folder: tempfile::tempdir().unwrap() };
        let started = Command::new("sh").args(["-c", &own.start_command()]).status().unwrap();
        assert!(started.success());
        assert!(eventually(Duration::from_secs(10), || std::net::TcpStream::connect(("127.0.0.1", port)).is_ok()));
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
fn servers_that_the_user_runs_are_broken_by_commands_of_the_user_alone() {
    let unreachable = ask(&["test", "redis", "--hosts", "127.0.0.1:1", "--nemesis", "none", "--out", "/tmp"]);
    expect(&unreachable, 255, &["n1 (127.0.0.1:1) can't be reached", "Connection refused"]);
    if !can_have("redis") {
        return;
    }
    let redis = OwnRedis::start();
    let hosts = format!("127.0.0.1:{}", redis.port);
    let (kill, start) = (redis.kill_command(), redis.start_command());
    let arguments = ["redis", "--hosts", &hosts, "--kill-command", &kill, "--start-command", &start];
    let run = Run::new(&[&arguments[..], &["--time-limit", "8s", "--seed", "1"]].concat());
    run.expect_verdict("valid", 0);
    let kills = &run.verdict()["statistics"]["faults"]["kill"];
    assert!(kills["bitten"].as_u64() >= Some(1), "{kills}");
    assert!(!run.folder().join("nodes").exists(), "nothing was started");
    // A second run finds the keys of the first, and is not confused.
    let again = Run::new(&["redis", "--hosts", &hosts, "--nemesis", "none", "--time-limit", "2s", "--seed", "1"]);
    again.expect_verdict("valid", 0);
}

/// Members of etcd on hosts of a private network, and a command that lets them drop each other's packets.
#[test]
fn a_command_of_the_user_partitions_hosts_and_clients_notice() {
    if !can_have("etcd") {
        return;
    }
    let mut hosts = Command::new("tests/end_to_end/hosts.sh");
    hosts.env("RASHOMON", BINARY);
    if let Some(root) = unpacked("etcd") {
        hosts.env("PATH", format!("{root}/usr/bin:{}", std::env::var("PATH").unwrap()));
    }
    let run = Run::by(hosts, &["--rate", "100", "--time-limit", "8s", "--seed", "1"]);
    run.expect_verdict("valid", 0);
    let unanswered = &run.verdict()["statistics"]["operations"]["info"];
    assert!(unanswered.as_u64() > Some(0), "a member that is cut off answers writes");
    let history = std::fs::read_to_string(run.folder().join("history.jsonl")).unwrap();
    let dropped = history.split("had dropped ").skip(1).filter_map(|rest| rest.split(' ').next()?.parse::<u64>().ok());
    assert!(dropped.sum::<u64>() > 0, "no packet was dropped");
}
