//! Random faults use the whole range that the options allow.

use std::collections::BTreeSet;

use super::*;
use crate::{AtLinks, Cut};

/// The different values of a property in a long schedule of one kind of fault.
fn values<T: Ord>(kind: FaultKind, nodes: u16, property: impl Fn(Fault) -> Option<T>) -> Vec<T> {
    let options =
        ScheduleOptions { kinds: vec![kind], longest_delay_us: 600, time_limit_ms: 200_000, ..simulated(nodes) };
    let entries = Schedule::random(&options, 1).unwrap().entries;
    Vec::from_iter(entries.into_iter().filter_map(|entry| property(entry.fault)).collect::<BTreeSet<_>>())
}

#[test]
fn packets_are_delayed_on_all_scales_and_on_up_to_half_of_the_links() {
    let delays = values(FaultKind::Packet, 5, |fault| {
        let Fault::Packet(packet) = fault else { return None };
        Some(packet.trouble.delay_min_us)
    });
    assert_eq!(delays, [0, 1, 3, 10, 30, 100, 300]);
    let links = values(FaultKind::Packet, 5, |fault| {
        let Fault::Packet(crate::PacketFault { on: AtLinks::These(links), .. }) = fault else { return None };
        Some(links.0.len())
    });
    assert_eq!(links.last(), Some(&10));
}

#[test]
fn disks_are_slow_on_all_scales_and_on_up_to_a_minority() {
    let delays = values(FaultKind::Disk, 5, |fault| match fault.resolve(None, 5) {
        Action::Disks(_, DiskTrouble::SlowSync { us }) => Some(us),
        _ => None,
    });
    assert_eq!(delays, [6, 30, 120, 600]);
    assert_eq!(values(FaultKind::Disk, 5, |fault| Some(fault.resolve(None, 5).touched().len())), [1, 2]);
}

#[test]
fn clocks_run_both_slower_and_faster() {
    let signs = values(FaultKind::Clock, 5, |fault| {
        let Fault::Clock(clock) = fault else { return None };
        Some(clock.trouble.rate_ppm.signum())
    });
    assert_eq!(signs, [-1, 1]);
}

#[test]
fn partitions_of_six_nodes_cut_off_several() {
    let dropped_links = |shape| {
        values(FaultKind::Partition, 6, |fault| {
            let Fault::Partition(partition) = fault else { return None };
            let Cut::Grudge(grudge) = partition.cut else { return None };
            (partition.shape == shape).then(|| grudge.edges().count())
        })
    };
    assert_eq!(dropped_links(Shape::MinorityThird), [2 * 2 * 4]);
    assert_eq!(dropped_links(Shape::OneWay), [5, 2 * 4, 3 * 3]);
}

#[test]
fn a_short_run_has_each_kind_twice() {
    let options = ScheduleOptions { time_limit_ms: 2_000, ..simulated(5) };
    assert_eq!(Schedule::random(&options, 1).unwrap().entries.len(), 2 * FaultKind::ALL.len());
}

#[test]
fn most_faults_target_the_leader_if_its_share_is_high() {
    let options = ScheduleOptions { kinds: vec![FaultKind::Kill], leader_percent: 90, ..simulated(5) };
    let entries = Schedule::random(&options, 1).unwrap().entries;
    assert!(entries.iter().filter(|entry| entry.fault.wants_leader()).count() > entries.len() / 2);
}
