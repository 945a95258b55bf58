//! The scenarios that run inside.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::time::{Duration, Instant};

use nix::sys::signal::Signal;
use rashomon_core::{NodeEventKind, NodeId};

use super::super::{Entered, Inside, Links, Node, NodeCommand, Processes, Sandbox, SandboxError, enter};
use super::harness::{SKIPPED, Scenario, folder_of_this_process};

const NODES: u16 = 5;

/// Enters a sandbox and runs the scenario. Does not return.
pub(super) fn play(scenario: Scenario) -> ! {
    match enter() {
        Ok(Entered::Inside(inside)) => {
            match scenario {
                Scenario::Network => network(&inside),
                Scenario::Partitions => partitions(&inside),
                Scenario::Processes => processes(&inside),
                Scenario::Clocks => clocks(&inside),
                Scenario::UnexpectedExit => unexpected_exit(&inside),
                Scenario::ExitBeforeKill => exit_before_kill(&inside),
                Scenario::ExitSeven => std::process::exit(7),
                Scenario::RunForEver => run_forever(&inside),
            }
            println!("played to the end");
            std::process::exit(0)
        }
        Ok(Entered::Finished(code)) => std::process::exit(code.into()),
        Err(error) => {
            eprintln!("{error}");
            // Scenarios that this machine can't run are skipped. A second thread would be a bug in the tests.
            let is_ours = matches!(error, SandboxError::ManyThreads { .. });
            std::process::exit(if is_ours { 1 } else { SKIPPED })
        }
    }
}

fn build(inside: &Inside) -> Sandbox {
    Sandbox::build(inside, NODES, &folder_of_this_process()).unwrap().0
}

fn shell(script: &str) -> NodeCommand {
    NodeCommand { program: "/bin/sh".into(), args: vec!["-c".into(), script.into()], ..NodeCommand::default() }
}

fn node(sandbox: &Sandbox, number: u16) -> &Node {
    sandbox.node(NodeId(number)).unwrap()
}

fn links(senders: &[u16], receivers: &[u16]) -> Links {
    senders.iter().flat_map(|from| receivers.iter().map(|to| (NodeId(*from), NodeId(*to)))).collect()
}

/// A socket on every host; the controller is node 0.
struct Sockets {
    sockets: BTreeMap<NodeId, UdpSocket>,
}

const CONTROLLER: NodeId = NodeId(0);
const PORT: u16 = 4000;

impl Sockets {
    fn open(sandbox: &Sandbox) -> Self {
        let on_controller = UdpSocket::bind((Sandbox::controller(), PORT)).unwrap();
        let on_nodes = sandbox.nodes().map(|node| {
            let bind = || UdpSocket::bind((Sandbox::address(node), PORT));
            (node, sandbox.node(node).unwrap().namespace().inside(bind).unwrap())
        });
        let sockets: BTreeMap<NodeId, UdpSocket> = on_nodes.chain([(CONTROLLER, on_controller)]).collect();
        for socket in sockets.values() {
            socket.set_nonblocking(true).unwrap();
        }
        Self { sockets }
    }

    fn address(node: NodeId) -> Ipv4Addr {
        if node == CONTROLLER { Sandbox::controller() } else { Sandbox::address(node) }
    }

    /// Every host sends to every other. Returns the pairs (sender, receiver) that were connected.
    fn call(&self, round: u8, expected: &BTreeSet<(NodeId, NodeId)>) -> BTreeSet<(NodeId, NodeId)> {
        for socket in self.sockets.values() {
            for receiver in self.sockets.keys() {
                socket.send_to(&[round], (Self::address(*receiver), PORT)).unwrap();
            }
        }
        let mut heard = BTreeSet::new();
        let started_at = Instant::now();
        // Expected packets are waited for. Unexpected ones get a moment more.
        let mut all_since = None;
        while started_at.elapsed() < Duration::from_secs(5) {
            for (receiver, socket) in &self.sockets {
                let mut message = [0];
                while let Ok((_, SocketAddr::V4(from))) = socket.recv_from(&mut message) {
                    assert_eq!(message, [round], "a packet of an earlier round came late");
                    let sender = self.sockets.keys().find(|node| Self::address(**node) == *from.ip()).unwrap();
                    heard.insert((*sender, *receiver));
                }
            }
            if heard.is_superset(expected) && all_since.get_or_insert_with(Instant::now).elapsed().as_millis() > 30 {
                break;
            }
            std::thread::sleep(Duration::from_millis(1));
        }
        heard
    }

    /// All pairs but those that are cut.
    fn open_edges(&self, cut: &Links) -> BTreeSet<(NodeId, NodeId)> {
        let all = self.sockets.keys();
        let pairs = all.clone().flat_map(|sender| all.clone().map(|receiver| (*sender, *receiver)));
        pairs.filter(|link| !cut.contains(link)).collect()
    }
}

fn network(inside: &Inside) {
    let sandbox = build(inside);
    let host_sockets = Sockets::open(&sandbox);
    let everybody = host_sockets.open_edges(&Links::new());
    assert_eq!(everybody.len(), 36);
    assert_eq!(host_sockets.call(1, &everybody), everybody);

    let interfaces = |text: &str| -> BTreeSet<String> {
        text.lines().filter_map(|line| Some(line.split_once(':')?.0.trim().to_owned())).collect()
    };
    let read = || std::fs::read_to_string("/proc/thread-self/net/dev");
    let in_node = sandbox.node(NodeId(3)).unwrap().namespace().inside(read).unwrap();
    assert_eq!(interfaces(&in_node), ["eth0", "lo"].map(String::from).into());
    let in_controller: BTreeSet<String> = ["lo", "n1", "n2", "n3", "n4", "n5", "rashomon"].map(String::from).into();
    assert_eq!(interfaces(&read().unwrap()), in_controller);
}

fn partitions(inside: &Inside) {
    let sandbox = build(inside);
    let host_sockets = Sockets::open(&sandbox);
    let both_ways = |left: &[u16], right: &[u16]| &links(left, right) | &links(right, left);
    let halves = both_ways(&[1, 2], &[3, 4, 5]);
    let bridge = both_ways(&[1, 2], &[4, 5]);
    let ring = (1..=NODES).flat_map(|number| both_ways(&[number], &[(number + 1) % NODES + 1])).collect();
    let one_way = [links(&[2, 5], &[1, 3, 4]), links(&[1, 3, 4], &[2, 5])];
    let mut round = 0;
    for cut in [halves, bridge, ring, both_ways(&[4], &[1, 2, 3, 5])].iter().chain(&one_way) {
        let rules = sandbox.drop_packets(cut).unwrap();
        let (_, receiver) = cut.first().unwrap();
        assert!(rules.contains(&format!("{receiver} drops ")), "{rules}");
        round += 1;
        let open = host_sockets.open_edges(cut);
        let before = sandbox.dropped_packets(cut).unwrap();
        assert_eq!(host_sockets.call(round, &open), open, "{cut:?}");
        assert_eq!(sandbox.dropped_packets(cut).unwrap(), before + cut.len() as u64);
    }
    assert_eq!(sandbox.drop_packets(&Links::new()).unwrap(), "all rules are gone");
    let everybody = host_sockets.open_edges(&Links::new());
    assert_eq!(host_sockets.call(round + 1, &everybody), everybody);
}

fn pid_of(sandbox: &Sandbox, node: NodeId) -> u32 {
    let path = sandbox.data_folder(node).unwrap().join("pid");
    let started_at = Instant::now();
    loop {
        if let Ok(pid) = std::fs::read_to_string(&path).unwrap_or_default().trim().parse() {
            std::fs::remove_file(&path).unwrap();
            return pid;
        }
        assert!(started_at.elapsed() < Duration::from_secs(10), "{node} does not write its number");
        std::thread::sleep(Duration::from_millis(1));
    }
}

fn processes(inside: &Inside) {
    let sandbox = build(inside);
    for node in sandbox.nodes() {
        let data = sandbox.data_folder(node).unwrap();
        // A daemon in a session of its own, whose parent has ended.
        let script = format!("(setsid sh -c 'echo $$ > {}/pid; exec sleep 1000' &); exec sleep 1000", data.display());
        sandbox.launch(node, shell(&script)).unwrap();
    }
    let first: BTreeMap<NodeId, u32> = sandbox.nodes().map(|node| (node, pid_of(&sandbox, node))).collect();
    let state = |node: NodeId| {
        let stat = std::fs::read_to_string(format!("/proc/{}/stat", first[&node])).unwrap_or_default();
        stat.rsplit_once(") ").and_then(|(_, fields)| fields.chars().next())
    };
    while sandbox.nodes().any(|id| Processes::in_network(node(&sandbox, id.0).namespace(), None).list().len() > 2) {
        std::thread::sleep(Duration::from_millis(1));
    }

    // A traced process stops briefly for each signal.
    let runs = |node: NodeId| {
        (0..10_000).any(|_| {
            std::thread::sleep(Duration::from_millis(1));
            state(node) == Some('S')
        })
    };
    let minority = [NodeId(2), NodeId(4)];
    assert_eq!(sandbox.at_once(minority, Node::pause).unwrap(), [2, 2]);
    assert_eq!(state(NodeId(2)), Some('t'));
    assert!(runs(NodeId(1)));
    sandbox.at_once(minority, Node::resume).unwrap();
    assert!(runs(NodeId(2)));

    // A paused node can be killed.
    node(&sandbox, 1).pause().unwrap();
    let killed = [NodeId(1), NodeId(3)];
    assert_eq!(sandbox.at_once(killed, Node::kill).unwrap(), [2, 2]);
    assert!(killed.into_iter().all(|node| matches!(state(node), None | Some('Z' | 'X'))));
    let error = node(&sandbox, 3).check_running().unwrap_err().to_string();
    assert!(error.contains("n3 is not running: signal: 9 (SIGKILL)"), "{error}");
    assert!(node(&sandbox, 3).pause().is_err());
    assert!(node(&sandbox, 2).start().is_err());
    sandbox.at_once(killed, Node::start).unwrap();
    assert_ne!(pid_of(&sandbox, NodeId(1)), first[&NodeId(1)]);

    sandbox.at_once(sandbox.nodes(), Node::kill).unwrap();
    sandbox.at_once(sandbox.nodes(), Node::start).unwrap();
    sandbox.shut_down().unwrap();
    let log = std::fs::read_to_string(folder_of_this_process().join("n1/node.log")).unwrap();
    assert_eq!(log.lines().last(), Some("--- start 3 of n1 ---"));
}

/// Writes the current time to a file whenever the last one was removed.
const CLOCK_SCRIPT: &str = "while (1) { if (!-e 'time') { open F, '>', 'new'; print F time; close F; rename 'new', 'time' } \
                      select undef, undef, undef, .001 }";

/// How far the clock of the node is ahead, to the second.
fn ahead_secs(sandbox: &Sandbox, node: NodeId) -> i64 {
    let path = sandbox.data_folder(node).unwrap().join("time");
    // An old answer does not count.
    let _ = std::fs::remove_file(&path);
    let started_at = Instant::now();
    while !path.exists() {
        assert!(started_at.elapsed() < Duration::from_secs(10), "{node} does not say what time it is");
        std::thread::sleep(Duration::from_millis(1));
    }
    let theirs: i64 = std::fs::read_to_string(&path).unwrap().parse().unwrap();
    theirs - jiff::Timestamp::now().as_second()
}

fn clocks(inside: &Inside) {
    let sandbox = build(inside);
    let wrong = NodeId(1);
    let right = NodeId(2);
    for node in [wrong, right] {
        let folder = sandbox.data_folder(node).unwrap();
        // A daemon that starts long after the node.
        sandbox
            .launch(
                node,
                shell(&format!("cd {} && sleep 1.2 && exec setsid -f perl -e \"{CLOCK_SCRIPT}\"", folder.display())),
            )
            .unwrap();
        assert!((-2..=0).contains(&ahead_secs(&sandbox, node)));
    }
    assert_eq!(node(&sandbox, 1).change_clock(|clock| clock.jumped(100_000)).unwrap(), 1);
    let both_are_as_they_should = || {
        assert!((-2..=0).contains(&ahead_secs(&sandbox, right)));
        (98..=100).contains(&ahead_secs(&sandbox, wrong))
    };
    assert!(both_are_as_they_should());

    node(&sandbox, 1).kill().unwrap();
    node(&sandbox, 1).start().unwrap();
    assert!(both_are_as_they_should(), "the clock of n1 is right again after a restart");
    sandbox.shut_down().unwrap();
}

fn exit_before_kill(inside: &Inside) {
    let sandbox = build(inside);
    let mark = sandbox.data_folder(NodeId(1)).unwrap().join("mark");
    sandbox
        .launch(NodeId(1), shell(&format!("until test -e {}; do sleep 0.05; done; exit 1", mark.display())))
        .unwrap();
    sandbox.launch(NodeId(2), shell("sleep 1000; exit 1")).unwrap();
    node(&sandbox, 1).expect_kill();
    std::fs::write(mark, "").unwrap();
    assert!(node(&sandbox, 1).wait_for_exit(Duration::from_secs(60)));
    node(&sandbox, 2).kill().unwrap();
    let events = Vec::from_iter(sandbox.excuses().events().iter().map(|event| (event.node, event.kind)));
    assert_eq!(events, [(NodeId(1), NodeEventKind::UnclearExit)]);
    sandbox.shut_down().unwrap();
}

fn unexpected_exit(inside: &Inside) {
    let (sandbox, mut exits) = Sandbox::build(inside, 3, &folder_of_this_process()).unwrap();
    sandbox.launch(NodeId(1), shell("sleep 1000")).unwrap();
    sandbox.launch(NodeId(2), shell("echo my last words; echo to stderr >&2; exit 3")).unwrap();
    let exit = exits.blocking_recv().unwrap();
    assert_eq!((exit.node, exit.status.code()), (NodeId(2), Some(3)));
    assert_eq!(exit.last_lines, ["--- start 1 of n2 ---", "my last words", "to stderr"]);
    assert!(exit.to_string().contains("n2 ended unexpectedly (exit status: 3)"), "{exit}");
    // Helpers may fail or be stopped, but not crash.
    sandbox.launch(NodeId(3), shell("false; sh -c 'kill -TERM $$'; perl -e 'kill SEGV => $$'; sleep 1000")).unwrap();
    assert!(exits.blocking_recv().unwrap().summary().starts_with("process perl of n3 ended unexpectedly (signal: 11"));
    sandbox.shut_down().unwrap();
    assert!(exits.try_recv().is_err(), "n1 was killed by us");
    let command = std::fs::read_to_string(folder_of_this_process().join("n1/command")).unwrap();
    assert_eq!(command, "/bin/sh -c 'sleep 1000'\n");
    let missing = NodeCommand { program: "/no/such/server".into(), args: vec![], ..NodeCommand::default() };
    let error = sandbox.launch(NodeId(1), missing).unwrap_err().to_string();
    assert!(error.starts_with("can't start n1 with `/no/such/server`: No such file"), "{error}");
}

fn run_forever(inside: &Inside) {
    let sandbox = build(inside);
    for node in sandbox.nodes() {
        // With an orphan, which only the init can reap.
        sandbox.launch(node, shell("(sleep 1000 &); sleep 1000")).unwrap();
    }
    sandbox.drop_packets(&links(&[1], &[2, 3, 4, 5])).unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(async {
        let mut terminated = tokio::signal::unix::signal(tokio::signal::unix::SignalKind::terminate()).unwrap();
        eprintln!("ready");
        terminated.recv().await;
        eprintln!("terminated");
        // A controller may take its time to end. The second signal is for those that take too long.
        if std::env::var_os("RASHOMON_TEST_STUBBORN").is_some() {
            std::future::pending::<()>().await;
        }
    });
    std::process::exit(Signal::SIGTERM as i32);
}
