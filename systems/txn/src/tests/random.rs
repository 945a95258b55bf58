//! Random runs: the correct protocols keep their guarantees under all faults.

use rashomon_checker::transactions::Consistency;
use rashomon_core::{NodeId, Time};
use rashomon_history::{Operation, Outcome};
use rashomon_simulation::world::Disturbance;

use super::claims::{stop_after_the_votes, world};
use super::faults::{Fault, inject_faults};
use super::workload::{Kind, Workload, anomalies, bank_errors, consistency};
use super::world::World;
use crate::{Config, Isolation, Protocol};

/// A run of two seconds with faults, followed by time to recover.
pub(super) fn run(config: &Config, kind: Kind, faults: &[Fault], seed: u64) -> World {
    let mut world = World::new(config.clone(), Workload::new(kind), seed);
    world.pass(1_000);
    let until = world.cluster.now().plus_micros(2_000_000);
    world.add_clients(8, seed, until);
    if faults.is_empty() {
        world.pass_until(until);
    } else {
        inject_faults(&mut world, faults, seed, until);
    }
    world.pass(6_000);
    world
}

pub(super) fn settings(protocol: Protocol, isolation: Isolation) -> Config {
    let nodes = match protocol {
        Protocol::TwoPhase | Protocol::ThreePhase => 4,
        Protocol::TwoPhaseRaft => 6,
    };
    let mut config = Config { isolation, ..Config::new(NodeId(1), nodes, protocol) };
    config.limits.records = 60;
    config
}

pub(super) fn acknowledged(operations: &[Operation]) -> usize {
    operations.iter().filter(|operation| matches!(operation.outcome, Outcome::Ok(_))).count()
}

/// All violations in a run.
pub(super) fn violations(world: &mut World, kind: Kind, level: Consistency) -> Vec<String> {
    let mut violations = world.violations();
    violations.extend(match kind {
        Kind::Bank => bank_errors(world.operations()),
        Kind::Lists | Kind::Registers => anomalies(world.operations(), level),
    });
    violations
}

fn keeps_its_promises(protocol: Protocol, isolation: Isolation, seeds: std::ops::Range<u64>) {
    let config = settings(protocol, isolation);
    let mut acknowledged_operations = 0;
    let mut count = 0;
    for seed in seeds {
        let kind = match (seed % 3, isolation) {
            (0, _) => Kind::Lists,
            (1, _) => Kind::Registers,
            (_, Isolation::Serializable | Isolation::Snapshot) => Kind::Bank,
            (_, Isolation::ReadCommitted) => Kind::Lists,
        };
        let faults: &[Fault] = if seed % 10 == 0 { &[] } else { &Fault::ALL };
        let mut world = run(&config, kind, faults, seed);
        let violations = violations(&mut world, kind, consistency(isolation));
        assert!(violations.is_empty(), "{protocol} {isolation} seed {seed}: {violations:#?}");
        if faults.is_empty() {
            assert_eq!(world.cluster.observer().needless_aborts(), vec![], "seed {seed} (AC4)");
        }
        acknowledged_operations += acknowledged(world.operations());
        count += 1;
    }
    assert!(acknowledged_operations > count * 100, "{acknowledged_operations} in {count} runs");
}

/// This many seeds, or more if the environment variable says so.
pub(super) fn seeds(default: u64) -> std::ops::Range<u64> {
    let from = std::env::var("COMMIT_FROM").ok().and_then(|from| from.parse().ok()).unwrap_or(0);
    let count: u64 = std::env::var("COMMIT_SEEDS").ok().and_then(|count| count.parse().ok()).unwrap_or(default);
    from..from + count
}

#[test]
fn two_phase_commit_with_locks_is_strictly_serializable() {
    keeps_its_promises(Protocol::TwoPhase, Isolation::Serializable, seeds(40));
}

#[test]
fn two_phase_commit_with_snapshots_keeps_strong_snapshot_isolation() {
    keeps_its_promises(Protocol::TwoPhase, Isolation::Snapshot, seeds(40));
}

#[test]
fn two_phase_commit_with_short_read_locks_keeps_read_committed() {
    keeps_its_promises(Protocol::TwoPhase, Isolation::ReadCommitted, seeds(40));
}

#[test]
fn a_group_of_coordinators_with_locks_is_strictly_serializable() {
    keeps_its_promises(Protocol::TwoPhaseRaft, Isolation::Serializable, seeds(40));
}

#[test]
fn a_group_of_coordinators_with_snapshots_keeps_strong_snapshot_isolation() {
    keeps_its_promises(Protocol::TwoPhaseRaft, Isolation::Snapshot, seeds(40));
}

#[test]
fn a_group_of_coordinators_with_short_read_locks_keeps_read_committed() {
    keeps_its_promises(Protocol::TwoPhaseRaft, Isolation::ReadCommitted, seeds(40));
}

/// Without faults, each level allows the anomalies that only the next one forbids, and none that it forbids itself.
#[test]
fn each_level_shows_the_anomalies_of_the_next() {
    let next = [
        (Isolation::Snapshot, Consistency::Serializable, "G2-item"),
        (Isolation::ReadCommitted, Consistency::SnapshotIsolation, "lost-update"),
    ];
    for (isolation, stricter, anomaly) in next {
        let config = settings(Protocol::TwoPhase, isolation);
        let mut broken = Vec::new();
        for seed in 0..5 {
            let mut world = run(&config, Kind::Lists, &[], seed);
            assert_eq!(violations(&mut world, Kind::Lists, consistency(isolation)), Vec::<String>::new());
            broken.extend(anomalies(world.operations(), stricter));
        }
        assert!(broken.iter().any(|found| found.contains(anomaly)), "{isolation}: {broken:?}");
    }
}

#[test]
fn the_same_seed_gives_the_same_run() {
    let config = settings(Protocol::TwoPhaseRaft, Isolation::Serializable);
    let history = |seed| run(&config, Kind::Bank, &Fault::ALL, seed).recording.history().to_jsonl();
    assert_eq!(history(3), history(3));
    assert_ne!(history(3), history(4));
}

#[test]
fn without_faults_latency_is_low() {
    let config = settings(Protocol::TwoPhase, Isolation::Serializable);
    let world = run(&config, Kind::Bank, &[], 1);
    let slowest = world.operations().iter().filter_map(|operation| Some(operation.completed?.0 - operation.invoked.0));
    assert!(slowest.max().unwrap() < 100_000_000, "no more than 100 ms");
    assert!(world.cluster.now() > Time::ZERO);
}

fn broken(faults: &[Fault], seeds: std::ops::Range<u64>) -> Vec<String> {
    let config = settings(Protocol::ThreePhase, Isolation::Serializable);
    let of_seed = |seed| {
        let mut world = run(&config, Kind::Lists, faults, seed);
        let violations = violations(&mut world, Kind::Lists, consistency(Isolation::Serializable));
        violations.into_iter().map(|complaint| format!("seed {seed}: {complaint}")).collect::<Vec<_>>()
    };
    seeds.flat_map(of_seed).collect()
}

#[test]
fn process_crashes_alone_do_not_break_agreement() {
    assert_eq!(broken(&[Fault::Kill], seeds(60)), Vec::<String>::new());
    assert_eq!(broken(&[], 0..3), Vec::<String>::new());
}

/// The last shard votes and gets no more messages, while the others learn that all have voted yes.
#[test]
fn a_partition_after_the_votes_breaks_agreement() {
    let mut world = world(Protocol::ThreePhase, Isolation::Serializable);
    let last = *world.config.shards.last().unwrap();
    stop_after_the_votes(&mut world, |world| {
        let cut = Disturbance { cut: true, ..Disturbance::default() };
        let others: Vec<NodeId> = world.cluster.nodes().filter(|node| *node != last).collect();
        others.into_iter().for_each(|other| world.cluster.disturb(other, last, cut));
    });
    world.pass(5_000);
    let violations = world.violations();
    let description = format!(
        "n1 decided to commit, knowing that all had voted yes, and {last} to abort, not knowing that all had voted yes (AC1)"
    );
    assert!(violations.iter().any(|complaint| complaint.ends_with(&description)), "{violations:?}");
}

#[test]
fn paused_machines_break_agreement() {
    let broken = broken(&[Fault::Pause], 0..60);
    assert!(broken.iter().any(|complaint| complaint.contains("(AC1)")), "{broken:?}");
}
