//! Servers of tests that stand still, and what is sent to them meanwhile.

use std::fs;
use std::net::SocketAddr;
use std::process::{Child, Command};
use std::time::Duration;

use tokio::time::{sleep, timeout};

const DEADLINE: Duration = Duration::from_secs(30);
const LOOK_EVERY: Duration = Duration::from_millis(5);

/// Stops a server, and waits until every thread of it stands still: some may go on for a while after the signal, and answer.
pub(crate) async fn stop(server: &Child) {
    signal(server, "-STOP");
    until("the server goes on", || threads_are_stopped(server)).await;
}

pub(crate) fn go_on(server: &Child) {
    signal(server, "-CONT");
}

/// Waits until the kernel holds something for this server that it has not read.
pub(crate) async fn has_unread(server: SocketAddr) {
    until("nothing is sent to the server", || is_waiting(server)).await;
}

async fn until(otherwise: &str, mut holds: impl FnMut() -> bool) {
    let comes_to_hold = async {
        while !holds() {
            sleep(LOOK_EVERY).await;
        }
    };
    assert!(timeout(DEADLINE, comes_to_hold).await.is_ok(), "{otherwise}");
}

fn signal(server: &Child, signal: &str) {
    let status = Command::new("kill").args([signal, &server.id().to_string()]).status().expect("kill runs");
    assert!(status.success());
}

fn threads_are_stopped(server: &Child) -> bool {
    let threads = fs::read_dir(format!("/proc/{}/task", server.id())).expect("it lives").flatten();
    // The state comes after the name, which stands in parentheses.
    let is_stopped = |stat: String| stat.rsplit_once(") ").is_some_and(|(_, state)| state.starts_with('T'));
    threads.map(|thread| fs::read_to_string(thread.path().join("stat"))).all(|stat| stat.is_ok_and(is_stopped))
}

fn is_waiting(server: SocketAddr) -> bool {
    let SocketAddr::V4(server) = server else { panic!("{server} is no address of a test") };
    let local = format!("{:08X}:{:04X}", u32::from_ne_bytes(server.ip().octets()), server.port());
    // Java's sockets are of IPv6, and their addresses end with that of IPv4.
    let tables = ["/proc/net/tcp", "/proc/net/tcp6"].map(|table| fs::read_to_string(table).unwrap_or_default());
    tables.iter().flat_map(|table| table.lines()).any(|connection| has_bytes(connection, &local))
}

/// A line of the table: number, own address, address of the other, state (1: established), bytes to send and to read.
fn has_bytes(connection: &str, local: &str) -> bool {
    let fields: Vec<&str> = connection.split_ascii_whitespace().collect();
    matches!(fields[..], [_, own, _, "01", queues, ..] if own.ends_with(local) && !queues.ends_with(":00000000"))
}
