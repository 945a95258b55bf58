//! Runs the groups of checks in `network.py`.

use std::net::Ipv4Addr;

use rashomon_control::{HostId, Request};

use super::{KERNEL_ARGUMENT, run_with_spin_limit, unshare};
use crate::{Ending, Report};

const PROGRAM: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/tests/network.py");
const SPIN_LIMIT_MS: u64 = 20_000;

/// Returns the report, and the rare behaviors that the program has observed.
fn check(prefix: &str, behaviors: &str) -> Option<(Report, Vec<String>)> {
    let mut arguments = vec![PROGRAM.into(), prefix.into(), format!("{KERNEL_ARGUMENT}{behaviors}")];
    arguments.extend(requests());
    let arguments = Vec::from_iter(arguments.iter().map(String::as_str));
    let (report, printed) = run_with_spin_limit(1, SPIN_LIMIT_MS, &arguments)?;
    assert_eq!(report.ending, Ending::Exited { status: 0 }, "{behaviors}: {printed}");
    let observed = printed.lines().filter_map(|line| line.strip_prefix("observed "));
    Some((report, observed.map(Into::into).collect()))
}

/// What the program may request from the supervisor, as `NAME=HEX`.
fn requests() -> impl Iterator<Item = String> {
    let first = Ipv4Addr::new(10, 77, 0, 11);
    let second = Ipv4Addr::new(10, 77, 0, 12);
    let requests = [
        ("add", Request::AddHost("node".into())),
        ("assign-first", Request::AssignAddress(HostId(1), first)),
        ("assign-second", Request::AssignAddress(HostId(2), second)),
        ("cut", Request::Cut([(first, second)].into())),
        ("cut-back", Request::Cut([(second, first)].into())),
        ("heal", Request::Cut([].into())),
        ("close-gate", Request::CloseGates([(first, second)].into())),
        ("open-gate", Request::CloseGates([].into())),
        ("pass-message", Request::PassMessage([(first, second)].into())),
        ("drop-messages", Request::DropMessages([(first, second), (second, first)].into())),
        ("forget", Request::ForgetConnections(HostId(2))),
    ];
    requests.into_iter().map(|(name, request)| {
        let bytes = postcard::to_stdvec(&request).unwrap();
        format!("{name}={}", String::from_iter(bytes.iter().map(|byte| format!("{byte:02x}"))))
    })
}

#[test]
fn sockets_behave_as_in_linux() {
    let Some(native) = unshare("-Urpfmin", |command| command.args(["python3", "-S", "-B", PROGRAM, "linux_"])) else {
        return;
    };
    assert!(native.status.success(), "the checks are wrong: {native:?}");
    for behaviors in ["none", "all"] {
        let (report, _) = check("linux_", behaviors).unwrap();
        let ignored = report.ignored_options;
        assert!(matches!(&ignored[..], [only] if only.starts_with("TCP_CORK of python")), "{ignored:?}");
    }
}

#[test]
fn each_rare_behavior_only_happens_if_it_is_chosen() {
    for behavior in ["split-segments", "joined-segments", "small-buffers", "random-listener"] {
        let Some((_, observed)) = check("rare_", behavior) else { return };
        assert_eq!(observed, [behavior]);
    }
}

#[test]
fn hosts_notice_faults_as_in_linux() {
    let Some((first, observed)) = check("hosts_", "all") else { return };
    assert_eq!(observed, ["full-backlog"]);
    let (second, _) = check("hosts_", "all").unwrap();
    assert_eq!(first.trace.first_difference(&second.trace), None);
    let mut messages = first.events.list.iter().filter_map(|event| match &event.action {
        rashomon_events::Action::Message(message) => Some(message),
        _ => None,
    });
    let large_write = messages.next().unwrap();
    assert_eq!((large_write.content.len, large_write.arrived_ns.is_some()), (2_000_000, true));
    assert!(large_write.content.is_cut);
    assert!(check("hosts_", "none").unwrap().1.is_empty());
}
