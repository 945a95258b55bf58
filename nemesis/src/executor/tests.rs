use super::*;
use crate::faults::client::Client;
use crate::faults::clock::{Clock, ClockSkew};
use crate::faults::disk::{Disk, DiskFailure};
use crate::faults::kill::Kill;
use crate::faults::membership::Membership;
use crate::faults::packet::{LinkDisturbance, LinkSelector, Packet};
use crate::faults::partition::{Cut, Partition, Shape};
use crate::faults::pause::Pause;
use crate::faults::power::Power;
use crate::{Clients, Direction, Grudge, Links, NodeGroup, NodeSelector};

/// Starts and ends faults, and returns the commands as text.
struct Cluster {
    executor: Executor,
    next: u64,
}

fn cluster(nodes: u16) -> Cluster {
    Cluster { executor: Executor::new(&Schedule::default(), nodes), next: 0 }
}

fn text_of(commands: &[FaultCommand]) -> String {
    commands.iter().map(ToString::to_string).collect::<Vec<_>>().join("; ")
}

impl Cluster {
    /// Faults are numbered from 0 in the order in which they start.
    fn begin(&mut self, fault: Fault) -> String {
        let commands = self.executor.start(self.next, &fault, Some(NodeId(3)), "");
        self.next += 1;
        commands.map_or_else(|| format!("not: {}", self.last_detail()), |commands| text_of(&commands))
    }

    fn end(&mut self, number: u64) -> String {
        let ending = self.executor.end(number).expect("it is active");
        let text = text_of(&ending.commands);
        self.executor.ended(ending, Ok(text.clone())).unwrap();
        if text.is_empty() { format!("nothing: {}", self.last_detail()) } else { text }
    }

    fn last_detail(&mut self) -> String {
        self.executor.take_events().pop().unwrap().detail
    }
}

fn at(numbers: &[u16]) -> NodeSelector {
    NodeSelector { group: NodeGroup::One, nodes: numbers.iter().map(|number| NodeId(*number)).collect() }
}

fn disk(numbers: &[u16], failure: DiskFailure) -> Fault {
    Fault::Disk(Disk::new(at(numbers), failure))
}

fn clock(number: u16, ahead_ms: i32, rate_ppm: i32) -> Fault {
    Fault::Clock(Clock {
        nodes: at(&[number]),
        skew: ClockSkew { ahead_ms, rate_ppm, strobe: None },
        jumps_back: false,
    })
}

#[test]
fn the_description_names_the_leader() {
    let leader = Fault::Power(Power { nodes: NodeSelector { group: NodeGroup::Leader, ..at(&[1]) }, is_torn: false });
    let mut cluster = cluster(3);
    cluster.executor.start(7, &leader, Some(NodeId(2)), "");
    assert_eq!(cluster.last_detail(), "the leader (n2)");
    assert_eq!(cluster.executor.describe(), "power n2");
    assert_eq!(cluster.executor.active.down(), BTreeSet::from([NodeId(2)]));
    cluster.executor.start(8, &leader, None, "");
    assert_eq!(cluster.last_detail(), "n1");
    assert!(cluster.executor.end(9).is_none());
}

#[test]
fn a_fault_is_confirmed_once_and_a_contradiction_is_final() {
    let mut cluster = cluster(3);
    cluster.begin(Fault::Kill(Kill(at(&[1]))));
    cluster.executor.started(0, Ok("n1 is dead".into()));
    let observed = || Effect::Observed("no response".into());
    for effect in [observed(), observed(), Effect::Contradicted("n1 responded".into()), observed()] {
        cluster.executor.observe(0, effect);
    }
    let details: Vec<String> = cluster.executor.take_events().into_iter().map(|event| event.detail).collect();
    assert_eq!(details, ["one node (n1)", "n1 is dead; no response", "n1 responded"]);
    let summary = cluster.executor.into_summary();
    assert_eq!(summary.kinds[&FaultKind::Kill], KindSummary { injected: 1, confirmed: 0, failed: 1 });
}

#[test]
fn servers_start_when_no_fault_keeps_them_down() {
    let mut cluster = cluster(3);
    assert_eq!(cluster.begin(Fault::Kill(Kill(at(&[1, 2])))), "kill n1, n2");
    assert_eq!(cluster.begin(Fault::Power(Power { nodes: at(&[2, 3]), is_torn: false })), "power off n2, n3");
    assert_eq!(cluster.begin(Fault::Power(Power { nodes: at(&[2]), is_torn: false })), "not: n2 already without power");
    assert_eq!(cluster.begin(Fault::Kill(Kill(at(&[3])))), "not: n3 already down");
    assert_eq!(cluster.begin(Fault::Pause(Pause(at(&[3])))), "not: n3 already down or paused");
    assert_eq!(cluster.end(0), "start n1");
    assert_eq!(cluster.end(1), "nothing: n2, n3 still affected by another fault");
    assert_eq!(cluster.end(3), "start n3; pause n3");
    assert_eq!(cluster.end(2), "start n2");
    assert_eq!(cluster.end(4), "resume n3");
}

#[test]
fn a_bit_flips_before_the_server_is_restarted() {
    let mut cluster = cluster(3);
    assert_eq!(cluster.begin(disk(&[2], DiskFailure::BitFlip)), "flip a bit on n2; kill n2");
    assert_eq!(cluster.end(0), "start n2");
    assert_eq!(cluster.begin(Fault::Kill(Kill(at(&[2])))), "kill n2");
    assert_eq!(cluster.begin(disk(&[2], DiskFailure::BitFlip)), "flip a bit on n2");
    assert_eq!(cluster.end(1), "nothing: n2 still affected by another fault");
    assert_eq!(cluster.end(2), "start n2");
}

#[test]
fn a_fault_that_failed_to_begin_is_still_undone() {
    let mut cluster = cluster(3);
    cluster.begin(Fault::Pause(Pause(at(&[2]))));
    cluster.begin(disk(&[2], DiskFailure::BitFlip));
    cluster.executor.started(1, Err("nothing on disk".into()));
    assert_eq!(cluster.executor.active.down(), BTreeSet::new());
    assert_eq!(cluster.end(0), "resume n2");
    assert_eq!(cluster.begin(Fault::Kill(Kill(at(&[2])))), "kill n2");
    assert_eq!(cluster.end(1), "nothing: n2 still affected by another fault");
    assert_eq!(cluster.end(2), "start n2");
}

#[test]
fn servers_with_failing_disks_restart_when_the_disks_are_repaired() {
    let mut cluster = cluster(5);
    assert_eq!(cluster.begin(disk(&[1], DiskFailure::SlowSync { us: 4_000 })), "disks n1 syncs 4 ms slower");
    let both = cluster.begin(disk(&[1, 2], DiskFailure::SyncError));
    assert_eq!(both, "disks n1 syncs 4 ms slower and syncs fail, n2 syncs fail");
    assert_eq!(cluster.begin(Fault::Kill(Kill(at(&[2, 3])))), "kill n2, n3");
    assert_eq!(cluster.begin(disk(&[3], DiskFailure::Full)).rsplit(", ").next(), Some("n3 disk full"));
    assert_eq!(cluster.end(2), "nothing: n2, n3 still affected by another fault");
    let repaired = "disks n1 syncs 4 ms slower, n3 disk full; power off n1, n2; start n1, n2";
    assert_eq!(cluster.end(1), repaired);
    assert_eq!(cluster.end(3), "disks n1 syncs 4 ms slower; start n3");
    assert_eq!(cluster.end(0), "disks normal");
}

#[test]
fn overlapping_disturbances_are_combined() {
    let mut cluster = cluster(2);
    let delayed = LinkDisturbance { delay_max_us: 2_000, ..LinkDisturbance::default() };
    let lossy = LinkDisturbance { loss_per_mille: 10, ..LinkDisturbance::default() };
    let to_n1 = LinkSelector::These(Links::at(&BTreeSet::from([NodeId(1)]), 2, Direction::Deaf));
    assert_eq!(
        cluster.begin(Fault::Packet(Packet { links: to_n1, disturbance: delayed })),
        "links n2>n1 delayed 0 to 2 ms"
    );
    let both = cluster.begin(Fault::Packet(Packet { links: LinkSelector::All, disturbance: lossy }));
    assert_eq!(both, "links n1>n2 1% lost, n2>n1 delayed 0 to 2 ms, 1% lost");
    assert_eq!(cluster.begin(clock(1, 0, 10_000)), "clock rates n1 1% faster");
    assert_eq!(cluster.begin(clock(1, 90, -20_000)), "clocks of n1 90 ms ahead; clock rates n1 2% slower");
    assert_eq!(cluster.end(3), "clock rates n1 1% faster");
    assert_eq!(cluster.end(2), "clock rates normal");
    assert_eq!(cluster.end(0), "links n1>n2 1% lost, n2>n1 1% lost");
    assert_eq!(cluster.end(1), "links normal");
}

#[test]
fn at_most_a_minority_is_removed_and_added_last() {
    let mut cluster = cluster(5);
    assert_eq!(
        cluster.begin(Fault::Membership(Membership(NodeSelector { group: NodeGroup::Leader, ..at(&[1]) }))),
        "remove n3"
    );
    assert_eq!(cluster.begin(Fault::Membership(Membership(at(&[3])))), "not: n3 already removed");
    assert_eq!(cluster.begin(Fault::Membership(Membership(at(&[4])))), "remove n4");
    assert_eq!(
        cluster.begin(Fault::Membership(Membership(at(&[5])))),
        "not: n3, n4 already removed, and at most a minority may be"
    );
    assert_eq!(cluster.end(3), "nothing: nothing to undo");
    let grudge = Grudge::around(&BTreeSet::from([NodeId(1)]), 5, Direction::Both);
    cluster.begin(Fault::Partition(Partition { shape: Shape::OneNode, cut: Cut::Grudge(grudge) }));
    let ending = cluster.executor.end(2).unwrap();
    assert_eq!(text_of(&ending.commands), "add n4");
    cluster.executor.ended(ending, Err("no leader".into())).unwrap();
    assert_eq!(cluster.executor.active.nodes_in(&[NodeState::Removed]), BTreeSet::from([NodeId(3), NodeId(4)]));
    assert_eq!(cluster.executor.finish(), [4, 0, 1, 2]);
    assert_eq!(cluster.end(2), "add n4");
    assert_eq!(cluster.end(0), "add n3");
}

#[test]
fn servers_resume_when_no_pause_holds_them() {
    let mut cluster = cluster(3);
    assert_eq!(cluster.begin(Fault::Pause(Pause(at(&[1, 2])))), "pause n1, n2");
    assert_eq!(cluster.begin(Fault::Pause(Pause(at(&[2, 3])))), "pause n3");
    assert_eq!(cluster.end(0), "resume n1");
    assert_eq!(cluster.end(1), "resume n2, n3");
}

#[test]
fn clients_stay_paused_until_their_last_fault_ends() {
    let mut cluster = cluster(3);
    assert_eq!(cluster.begin(Fault::Client(Client(Clients([1].into())))), "pause client 1");
    assert_eq!(cluster.begin(Fault::Client(Client(Clients([1, 2].into())))), "pause clients 1, 2");
    assert_eq!(cluster.end(1), "pause client 1");
    assert_eq!(cluster.end(0), "resume all clients");
    cluster.begin(Fault::Client(Client(Clients([1].into()))));
    assert_eq!(cluster.begin(Fault::Client(Client(Clients([1].into())))), "not: client 1 already paused");
}

#[test]
fn targets_list_nodes_dropped_packets_and_clients() {
    let targets = |selector: &dyn crate::Selector| {
        serde_json::to_string(&FaultTargets::from(&selector.resolve(None, 3))).unwrap()
    };
    let deaf = crate::Grudge::around(&[NodeId(1)].into(), 3, Direction::Deaf);
    assert_eq!(targets(&Cut::Grudge(deaf)), r#"{"nodes":["n1","n2","n3"],"drops":{"n1":["n2","n3"]}}"#);
    assert_eq!(targets(&Clients([4].into())), r#"{"clients":[4]}"#);
}

#[test]
fn disk_and_clock_faults_follow_their_node_into_a_smaller_cluster() {
    assert_eq!(disk(&[3], DiskFailure::Full).without(NodeId(1)), Some(disk(&[2], DiskFailure::Full)));
    assert_eq!(clock(3, 5, 7).without(NodeId(1)), Some(clock(2, 5, 7)));
}

#[test]
fn node_indices_start_at_zero() {
    assert!(NodeId::all(3).map(NodeId::index).eq(0..3));
}
