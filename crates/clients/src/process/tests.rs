//! Programs that respond, hang, exit, or print invalid output.

use std::fs;
use std::path::Path;

use rashomon_history::{Returned, Value};

use super::*;
use crate::test_config::config;

/// A client whose program is this shell script.
fn client(script: &str, log: &Path) -> Box<dyn Client> {
    client_with(&["sh", "-c", script], log)
}

fn client_with(argv: &[&str], log: &Path) -> Box<dyn Client> {
    let nodes = ["10.0.0.1:80".parse().unwrap(), "10.0.0.2:80".parse().unwrap()];
    let config = ClientConfig { log: log.into(), ..config(&nodes) };
    let program = Program::new(argv[0].into(), argv.iter().copied().map(Into::into).collect(), None, Vec::new());
    Box::new(ProcessClient::new(program.for_client(&config, &[]), LONG, &config))
}

async fn read(client: &mut dyn Client, timeout: Duration) -> Outcome {
    client.call(&Call::Read { key: "r1".into() }, Instant::now() + timeout).await
}

const LONG: Duration = Duration::from_secs(20);

#[track_caller]
fn assert_reason(outcome: &Outcome, is_fail: bool, expected: &str) {
    let (Outcome::Fail(reason) | Outcome::Info(reason)) = outcome else { panic!("{outcome:?}") };
    assert!(matches!(outcome, Outcome::Fail(_)) == is_fail && reason.contains(expected), "{outcome:?}");
}

#[tokio::test]
async fn a_program_gets_calls_and_its_environment() {
    let folder = tempfile::tempdir().unwrap();
    let log = folder.path().join("n1/clients.log");
    let script = r#"
        echo "$RASHOMON_CLIENT $RASHOMON_NODE $RASHOMON_ADDRESS $RASHOMON_ADDRESSES $RASHOMON_TIMEOUT_MS" >&2
        while read -r call; do
            echo "$call" >&2
            echo '{"type": "ok", "value": "7"}'
        done"#;
    let mut client = client(script, &log);
    for _ in 0..2 {
        assert_eq!(read(&mut *client, LONG).await, Outcome::Ok(Returned::Value(Value::Int(7))));
    }
    let written = fs::read_to_string(&log).unwrap();
    assert!(written.contains("\n3 n1 10.0.0.1:80 10.0.0.1:80 10.0.0.2:80 1"), "{written}");
    let call = r#"{"process":3,"type":"invoke","f":"read","key":"r1","node":"n1"}"#;
    assert_eq!(written.matches(call).count(), 2, "{written}");
    assert!(!client.is_broken());
    assert_eq!(client.responding_node(), None, "its own node");
}

#[tokio::test]
async fn a_program_can_report_the_node_that_responded() {
    let mut client =
        client(r#"while read -r call; do echo '{"type":"ok","value":1,"node":"n2"}'; done"#, Path::new(""));
    assert_eq!(read(&mut *client, LONG).await, Outcome::Ok(Returned::Value(Value::Int(1))));
    assert_eq!(client.responding_node(), Some(1));
}

#[tokio::test]
async fn a_program_that_hangs_is_killed_and_replaced() {
    let folder = tempfile::tempdir().unwrap();
    let pids = folder.path().join("pids");
    let script = format!("sleep 0.2; echo $$ >> {}; read -r call; sleep 100", pids.display());
    let mut client = client(&script, Path::new(""));
    // The time that a program takes to start does not count.
    for _ in 0..2 {
        assert_reason(
            &read(&mut *client, Duration::from_millis(50)).await,
            false,
            "timeout: no response before the deadline",
        );
    }
    drop(client);
    let pids = fs::read_to_string(pids).unwrap();
    assert_eq!(pids.lines().count(), 2);
    let is_gone = |pid: &str| {
        let stat = fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
        stat.is_empty() || stat.contains(") Z ")
    };
    let started_at = Instant::now();
    while !pids.lines().all(is_gone) {
        assert!(started_at.elapsed() < LONG, "it still runs");
        sleep(Duration::from_millis(5)).await;
    }
}

#[tokio::test]
async fn a_program_that_exits_is_started_again() {
    let mut exits = client("read -r call; exit 3", Path::new(""));
    assert_reason(&read(&mut *exits, LONG).await, false, "exited (exit status: 3) without an answer");
    assert!(!exits.is_broken(), "it may work later");
    let mut never_reads = client("exit 4", Path::new(""));
    for _ in 0..EXITS_MAX {
        assert!(!never_reads.is_broken());
        assert_reason(&read(&mut *never_reads, LONG).await, true, "exited (exit status: 4) before it read the call");
    }
    assert!(never_reads.is_broken());
}

#[tokio::test]
async fn a_program_that_is_missing_or_prints_invalid_output_is_reported() {
    let mut missing = client_with(&["/no/such/program"], Path::new(""));
    assert_reason(&read(&mut *missing, LONG).await, true, "can't start the client `/no/such/program`: No such file");
    assert!(missing.is_broken());
    let cases = [
        ("read -r call; echo connected", "not a JSON object: connected"),
        ("echo hello; sleep 0.1; read -r call; read -r call", "hello"),
        ("read -r call; tr '\\0' x < /dev/zero", "longer than 16 MiB"),
    ];
    for (script, expected) in cases {
        let mut client = client(script, Path::new(""));
        let outcome = read(&mut *client, LONG).await;
        assert_reason(&outcome, false, expected);
        assert_reason(&outcome, false, ClientError.as_str());
        assert!(client.is_broken());
    }
}

#[tokio::test]
async fn a_response_that_does_not_fit_the_call_is_reported_with_its_line() {
    let cases = [
        (r#"{"type":"ok"}"#, InvalidResponse, "has no \"value\""),
        (r#"{"type":"ok","value":{"a":{}}}"#, InvalidResponse, "invalid type: map"),
        (r#"{"type":"ok","value":1,"process":4}"#, ClientError, "\"process\" is 4, but in the call `read r1` it was 3"),
        (r#"{"type":"fail","key":"r2"}"#, ClientError, "\"key\" is \"r2\""),
        (r#"{"type":"ok","value":1,"node":"n3"}"#, ClientError, "\"node\" is \"n3\", but the nodes are n1 to n2"),
    ];
    for (response, code, expected) in cases {
        let mut client = client(&format!("read -r call; echo '{response}'; read -r call"), Path::new(""));
        let outcome = read(&mut *client, LONG).await;
        for expected in [code.as_str(), expected, response] {
            assert_reason(&outcome, false, expected);
        }
        assert!(!client.is_broken(), "the program works: {response}");
    }
}
