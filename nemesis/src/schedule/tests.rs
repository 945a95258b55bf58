use super::*;
use crate::NodeGroup;
use crate::faults::disk::{Disk, DiskFailure};
use crate::faults::kill::Kill;
use crate::faults::packet::{LinkSelector, Packet};
use crate::faults::partition::{Cut, Shape};
use rashomon_core::NodeId;

const REAL: [FaultKind; 3] = [FaultKind::Partition, FaultKind::Kill, FaultKind::Pause];

fn default_options(nodes: u16) -> ScheduleOptions {
    ScheduleOptions::new(nodes, REAL.to_vec(), 30_000)
}

fn default_kinds() -> Vec<FaultKind> {
    FaultKind::ALL.into_iter().filter(|kind| !kind.info().is_opt_in && !kind.info().needs_virtual_time).collect()
}

/// Short faults of all kinds.
fn simulated(nodes: u16) -> ScheduleOptions {
    ScheduleOptions {
        kinds: default_kinds(),
        duration_ms: RangeMs { min: 50, max: 900 },
        quiet_ms: RangeMs { min: 0, max: 300 },
        time_limit_ms: 10_000,
        ..default_options(nodes)
    }
}

#[test]
fn the_same_seed_gives_the_same_schedule() {
    let schedule = Schedule::random(&default_options(5), 7).unwrap();
    assert_eq!(schedule, Schedule::random(&default_options(5), 7).unwrap());
    assert_ne!(schedule, Schedule::random(&default_options(5), 8).unwrap());
    let text = serde_json::to_string(&schedule).unwrap();
    assert_eq!(serde_json::from_str::<Schedule>(&text).unwrap(), schedule);
}

/// Systems with different numbers of nodes can be compared under the same seed.
#[test]
fn kinds_and_times_do_not_depend_on_the_number_of_nodes() {
    for seed in 0..200 {
        let kinds_and_times = |nodes: u16| -> Vec<(u64, u64, FaultKind)> {
            let entries = Schedule::random(&default_options(nodes), seed).unwrap().entries;
            entries.iter().map(|entry| (entry.at_ms, entry.duration_ms, entry.fault.kind())).collect()
        };
        for nodes in 2..=9 {
            assert_eq!(kinds_and_times(nodes), kinds_and_times(5), "seed {seed}: {nodes} nodes");
        }
    }
}

#[test]
fn thirty_seconds_contain_each_kind_twice_and_once_for_the_leader() {
    for seed in 0..500 {
        let schedule = Schedule::random(&default_options(5), seed).unwrap();
        assert!((8..=12).contains(&schedule.entries.len()), "seed {seed}: {} faults", schedule.entries.len());
        for kind in REAL {
            let of_kind: Vec<_> = schedule.entries.iter().filter(|entry| entry.fault.kind() == kind).collect();
            assert!(of_kind.len() >= 2, "seed {seed}: {kind} occurs {} times", of_kind.len());
            assert!(
                of_kind.iter().any(|entry| entry.fault.wants_leader()),
                "seed {seed}: {kind} never targets the leader"
            );
        }
    }
}

#[test]
fn thirty_seconds_contain_a_partition_into_halves() {
    for seed in 0..500 {
        let schedule = Schedule::random(&default_options(5), seed).unwrap();
        let is_split = |entry: &ScheduledFault| match &entry.fault {
            Fault::Partition(partition) => matches!(partition.shape, Shape::Halves | Shape::RandomHalves),
            _ => false,
        };
        assert!(schedule.entries.iter().any(is_split), "seed {seed}: {schedule:?}");
    }
}

#[test]
fn durations_and_pauses_are_within_their_ranges() {
    for seed in 0..200 {
        for time_limit_ms in [1000, 2200, 5000, 13_300, 30_000, 300_000] {
            let options = ScheduleOptions { time_limit_ms, ..default_options(5) };
            let schedule = Schedule::random(&options, seed).unwrap();
            assert_eq!(schedule.entries.is_empty(), time_limit_ms < 2200);
            let mut free_from = 0;
            for entry in &schedule.entries {
                assert!((700..=1500).contains(&(entry.at_ms - free_from)), "seed {seed}: {entry:?}");
                assert!((1500..=3500).contains(&entry.duration_ms), "seed {seed}: {entry:?}");
                free_from = entry.end_ms();
            }
            assert!(free_from <= time_limit_ms, "seed {seed}");
        }
    }
}

#[test]
fn a_short_run_has_as_many_kinds_as_fit() {
    let schedule = Schedule::random(&ScheduleOptions { time_limit_ms: 6600, ..default_options(5) }, 3).unwrap();
    assert_eq!(schedule.kinds().len(), 3);
    let one = Schedule::random(&ScheduleOptions { time_limit_ms: 2500, ..default_options(5) }, 3).unwrap();
    assert_eq!(one.entries.len(), 1);
    assert!(one.entries[0].fault.wants_leader());
}

#[test]
fn all_shapes_occur_and_all_targets_exist() {
    for nodes in [2, 3, 4, 5, 7, 9] {
        let kinds = FaultKind::ALL.to_vec();
        let custom = [("backup".into(), NodeId(2).into())].into();
        let is_real = nodes % 2 == 1;
        let options = ScheduleOptions { time_limit_ms: 900_000, kinds, custom, is_real, ..default_options(nodes) };
        let schedule = Schedule::random(&options, u64::from(nodes)).unwrap();
        let mut shapes: BTreeMap<Shape, usize> = BTreeMap::new();
        let members: BTreeSet<NodeId> = NodeId::all(nodes).collect();
        for entry in &schedule.entries {
            let crate::Targets { nodes: targets, clients, .. } = entry.fault.targets(None, nodes);
            assert!(targets.is_empty() != clients.0.is_empty() && targets.is_subset(&members), "{}", entry.fault);
            assert!(clients.0.iter().all(|number| *number < options.clients), "{clients}");
            if let Fault::Partition(partition) = &entry.fault {
                *shapes.entry(partition.shape).or_default() += 1;
            }
        }
        let fitting: BTreeSet<Shape> = Shape::ALL.into_iter().filter(|shape| shape.min_nodes() <= nodes).collect();
        assert_eq!(shapes.keys().copied().collect::<BTreeSet<_>>(), fitting, "{nodes} nodes");
    }
}

#[test]
fn the_number_of_targets_depends_on_the_choice() {
    let options = ScheduleOptions { kinds: vec![FaultKind::Kill], time_limit_ms: 200_000, ..default_options(5) };
    let schedule = Schedule::random(&options, 1).unwrap();
    let sizes: BTreeMap<NodeGroup, usize> = schedule
        .entries
        .iter()
        .filter_map(|entry| match &entry.fault {
            Fault::Kill(Kill(target)) => Some((target.group, target.nodes.len())),
            _ => None,
        })
        .collect();
    let expected = [
        (NodeGroup::One, 1),
        (NodeGroup::Minority, 2),
        (NodeGroup::Majority, 3),
        (NodeGroup::All, 5),
        (NodeGroup::Leader, 1),
    ];
    assert_eq!(sizes, BTreeMap::from(expected));
}

#[test]
fn invalid_options_are_rejected() {
    assert_eq!(Schedule::random(&default_options(0), 1), Err(ScheduleError::NoNodes));
    assert_eq!(
        Schedule::random(&default_options(1), 1),
        Err(ScheduleError::TooFewNodes { kind: FaultKind::Partition })
    );
    let backwards = ScheduleOptions { quiet_ms: RangeMs { min: 2, max: 1 }, ..default_options(5) };
    assert!(matches!(Schedule::random(&backwards, 1), Err(ScheduleError::EmptyRange { .. })));
    let alone = ScheduleOptions { kinds: vec![FaultKind::Kill, FaultKind::Pause], ..default_options(1) };
    assert!(Schedule::random(&alone, 1).unwrap().entries.len() >= 8);
    let no_faults = ScheduleOptions { kinds: vec![], ..default_options(5) };
    assert_eq!(Schedule::random(&no_faults, 1), Ok(Schedule::default()));
}

#[test]
fn ten_seconds_of_short_faults_contain_all_kinds_and_target_the_leader() {
    for seed in 0..300 {
        for lanes in [1, 3] {
            let schedule = Schedule::random(&ScheduleOptions { lanes, ..simulated(5) }, seed).unwrap();
            assert!(schedule.entries.len() >= 16 * usize::from(lanes), "{} faults", schedule.entries.len());
            for kind in default_kinds() {
                let of_kind = schedule.entries.iter().filter(|entry| entry.fault.kind() == kind);
                let for_leader = of_kind.clone().filter(|entry| entry.fault.wants_leader()).count();
                let min_for_leader = usize::from(kind != FaultKind::Client);
                assert!(of_kind.count() >= 2 && for_leader >= min_for_leader, "seed {seed}: {kind}");
            }
        }
    }
}

#[test]
fn the_number_of_lanes_limits_overlapping_faults() {
    for lanes in 1..=4 {
        let schedule = Schedule::random(&ScheduleOptions { lanes, ..simulated(5) }, 5).unwrap();
        assert!(schedule.entries.is_sorted_by_key(|entry| entry.at_ms));
        let mut active = 0_u16;
        let mut max_active = 0;
        for step in schedule.timeline() {
            active = if step.kind == StepKind::Begin { active + 1 } else { active - 1 };
            max_active = max_active.max(active);
            assert!(step.at_ms <= 10_000);
        }
        assert_eq!(max_active, lanes);
    }
}

#[test]
fn faults_may_have_no_duration_and_no_pauses() {
    for (max, lanes) in [(0, 1), (0, 3), (1, 2), (40, 1)] {
        let duration_ms = RangeMs { min: 0, max };
        let quiet_ms = RangeMs { min: 0, max: 0 };
        let options = ScheduleOptions { duration_ms, quiet_ms, lanes, time_limit_ms: 300, ..simulated(3) };
        let schedule = Schedule::random(&options, 1).unwrap();
        assert!(!schedule.entries.is_empty() && schedule.entries.iter().all(|entry| entry.end_ms() <= 300));
    }
}

#[test]
fn bits_flip_on_one_disk_at_most() {
    let mut flips = 0;
    for nodes in 1..=7 {
        for seed in 0..50 {
            let options = ScheduleOptions { kinds: vec![FaultKind::Disk], ..simulated(nodes) };
            let schedule = Schedule::random(&options, seed).unwrap();
            let flipped: BTreeSet<NodeId> = schedule
                .entries
                .iter()
                .filter_map(|entry| match &entry.fault {
                    Fault::Disk(Disk { nodes, failure: DiskFailure::BitFlip, .. }) => Some(nodes.nodes.clone()),
                    _ => None,
                })
                .flatten()
                .collect();
            assert!(flipped.len() <= usize::from(nodes >= 3), "{nodes} nodes, seed {seed}: {flipped:?}");
            flips += flipped.len();
        }
    }
    assert!(flips > 200, "{flips}");
}

#[test]
fn disturbances_are_within_their_limits_and_never_empty() {
    let options =
        ScheduleOptions { longest_delay_us: 7_000, clock_rate_ppm: 900, clock_ahead_ms: 3, lanes: 4, ..simulated(5) };
    let mut variants = BTreeSet::new();
    for seed in 0..100 {
        for entry in Schedule::random(&options, seed).unwrap().entries {
            match entry.fault {
                Fault::Packet(packet) => {
                    let disturbance = packet.disturbance;
                    assert!(disturbance.delay_min_us <= disturbance.delay_max_us && disturbance.delay_max_us <= 7_000);
                    assert!(
                        disturbance.delay_max_us > 0
                            || disturbance.loss_per_mille > 0
                            || disturbance.duplicate_per_mille > 0
                    );
                    variants.insert(format!("{:?}", std::mem::discriminant(&packet.links)));
                }
                Fault::Disk(disk) => {
                    variants.insert(format!("{:?}", std::mem::discriminant(&disk.failure)));
                    if let DiskFailure::SlowSync { us } = disk.failure {
                        assert!((1..=7_000).contains(&us));
                    }
                }
                Fault::Clock(clock) => {
                    assert!((90..=900).contains(&clock.skew.rate_ppm.unsigned_abs()) && clock.skew.ahead_ms <= 3);
                }
                _ => {}
            }
        }
    }
    assert_eq!(variants.len(), 4, "{variants:?}");
}

#[test]
fn companions_overlap_a_fault_on_the_leader() {
    let options = ScheduleOptions { companion_percent: 100, leader_percent: 50, ..simulated(5) };
    let mut one_way = 0;
    for seed in 0..50 {
        let alone = Schedule::random(&ScheduleOptions { companion_percent: 0, ..options.clone() }, seed).unwrap();
        let schedule = Schedule::random(&options, seed).unwrap();
        let at_leader = |entry: &&ScheduledFault| entry.fault.wants_leader();
        let before = alone.entries.len();
        let now = schedule.entries.len();
        assert_eq!(now - before, alone.entries.iter().filter(at_leader).count(), "seed {seed}");
        assert!(schedule.entries.is_sorted_by_key(|entry| entry.at_ms));
        for companion in schedule.entries.iter().filter(|entry| !alone.entries.contains(entry)) {
            let meets = |other: &&ScheduledFault| {
                other.fault.kind() != companion.fault.kind()
                    && (other.at_ms..=other.end_ms()).contains(&companion.at_ms)
            };
            assert!(alone.entries.iter().filter(at_leader).any(|other| meets(&other)), "seed {seed}: {companion:?}");
            assert!(companion.end_ms() <= 10_000, "seed {seed}: {companion:?}");
            one_way += usize::from(companion.fault.to_string().contains("one-way"));
        }
    }
    assert!(one_way > 50, "{one_way}");
}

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
        Some(packet.disturbance.delay_min_us)
    });
    assert_eq!(delays, [0, 1, 3, 10, 30, 100, 300]);
    let links = values(FaultKind::Packet, 5, |fault| {
        let Fault::Packet(Packet { links: LinkSelector::These(links), .. }) = fault else { return None };
        Some(links.0.len())
    });
    assert_eq!(links.last(), Some(&10));
}

#[test]
fn disks_are_slow_on_all_scales_and_on_up_to_a_minority() {
    let delays = values(FaultKind::Disk, 5, |fault| match fault {
        Fault::Disk(Disk { failure: DiskFailure::SlowSync { us }, .. }) => Some(us),
        _ => None,
    });
    assert_eq!(delays, [6, 30, 120, 600]);
    assert_eq!(values(FaultKind::Disk, 5, |fault| Some(fault.targets(None, 5).nodes.len())), [1, 2]);
}

#[test]
fn clocks_run_both_slower_and_faster() {
    let signs = values(FaultKind::Clock, 5, |fault| {
        let Fault::Clock(clock) = fault else { return None };
        Some(clock.skew.rate_ppm.signum())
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
    assert_eq!(Schedule::random(&options, 1).unwrap().entries.len(), 2 * default_kinds().len());
}

#[test]
fn most_faults_target_the_leader_if_its_share_is_high() {
    let options = ScheduleOptions { kinds: vec![FaultKind::Kill], leader_percent: 90, ..simulated(5) };
    let entries = Schedule::random(&options, 1).unwrap().entries;
    assert!(entries.iter().filter(|entry| entry.fault.wants_leader()).count() > entries.len() / 2);
}

#[test]
fn lasting_faults_stay_on_a_minority_of_each_role() {
    let nodes = [1, 2, 3, 4, 5, 6, 7].map(NodeId);
    let roles = [&nodes[..1], &nodes[1..3], &nodes[3..6], &nodes[6..]];
    let options = ScheduleOptions { is_real: true, ..ScheduleOptions::new(7, vec![FaultKind::Wipe], 20_000) };
    for seed in 0..100 {
        let schedule = Schedule::random(&options, seed).unwrap().with_minorities_of(&roles, 7);
        let wiped = BTreeSet::from_iter(schedule.entries.iter().flat_map(|entry| entry.fault.targets(None, 7).nodes));
        let counts = roles.map(|role| role.iter().filter(|node| wiped.contains(node)).count());
        assert!(matches!(counts, [0, 1, 0 | 1, 0] | [0, 0, 1, 0]), "seed {seed}: {wiped:?}");
    }
}
