//! Nodes that write and crash repeatedly, and the contents of their disks.

mod file;
mod incarnations;

use bytes::Bytes;
use rashomon_core::Rng;

use super::{Crash, DiskFaults, SimDisk, SimWal};
use crate::wal::{WalBug, WalError, WalOptions};
use crate::{Recovered, Write, WriteId};
use incarnations::{Harm, many_nodes};

fn append(text: &str) -> Write {
    Write::Append(vec![Bytes::copy_from_slice(text.as_bytes())])
}

/// Small segments, so that a few writes fill several.
fn options(segment_bytes: u64) -> WalOptions {
    WalOptions { segment_bytes, bug: None }
}

/// Writes these durably, one per batch.
fn write(wal: &mut SimWal, writes: &[Write]) {
    for (id, write) in (1..).zip(writes) {
        wal.begin(vec![(WriteId(id), write.clone())]).unwrap();
        wal.finish();
    }
}

fn texts(recovered: &Recovered) -> Vec<&str> {
    recovered.records.iter().map(|record| std::str::from_utf8(record).unwrap()).collect()
}

/// The contents of a log after these writes.
fn after(writes: &[Write]) -> Recovered {
    let mut held = Recovered::default();
    writes.iter().cloned().for_each(|write| held.apply(write));
    held
}

const PROCESS: &[Crash] = &[Crash::Process];
const POWER: &[Crash] = &[Crash::Power];

/// The crashes and the damage with which each planted bug loses or invents writes.
const CASES: [(WalBug, &[Crash], Harm); 14] = [
    (WalBug::AcknowledgeFailedWrite, PROCESS, Harm::Full),
    (WalBug::NoSync, POWER, Harm::Nothing),
    (WalBug::NoFolderSync, POWER, Harm::Nothing),
    (WalBug::IgnoreChecksums, POWER, Harm::Nothing),
    (WalBug::KeepTornWrite, POWER, Harm::Nothing),
    (WalBug::TruncateAtDamage, PROCESS, Harm::Flips),
    (WalBug::SkipDamagedRecords, PROCESS, Harm::Flips),
    (WalBug::DropLogOfDamagedSnapshot, PROCESS, Harm::Flips),
    (WalBug::CheckpointBeforeTail, PROCESS, Harm::Nothing),
    (WalBug::RetryFailedSync, POWER, Harm::SyncErrors),
    (WalBug::ContinueAfterFailedWrite, PROCESS, Harm::SyncErrors),
    (WalBug::OverwriteCheckpoint, PROCESS, Harm::Nothing),
    (WalBug::RemoveLogBeforeSync, POWER, Harm::Nothing),
    (WalBug::UseOldestSnapshot, POWER, Harm::Nothing),
];

/// The first problem with this bug that is more than a rejection to start.
fn wrong_contents(bug: WalBug, crashes: &'static [Crash], harm: Harm) -> Option<String> {
    (0..2000).find_map(|seed| {
        let mut node = incarnations::Node::new(seed, crashes);
        (node.options.bug, node.harm) = (Some(bug), harm);
        node.incarnations(12).err().filter(|problem| problem.contains("writes were reported"))
    })
}

#[test]
fn every_planted_bug_loses_or_invents_writes() {
    for (bug, crashes, harm) in CASES {
        let problem = wrong_contents(bug, crashes, harm);
        eprintln!("{bug:?}: {problem:?}");
        assert!(problem.is_some(), "{bug:?} was not found");
    }
}

#[test]
fn the_correct_log_survives_all_crashes_and_damage() {
    for crashes in [PROCESS, POWER, &[Crash::Process, Crash::Power]] {
        for harm in [Harm::SyncErrors, Harm::Full, Harm::Flips] {
            let counts = many_nodes(300, crashes, |node| node.harm = harm);
            let counts = counts.unwrap_or_else(|problem| panic!("{crashes:?}, {harm:?}: {problem}"));
            assert!(counts.failed + counts.rejected > 100, "{crashes:?}, {harm:?}: {counts:?}");
        }
    }
}

#[test]
fn a_log_without_syncs_survives_a_crash_of_the_process() {
    many_nodes(600, PROCESS, |node| node.options.bug = Some(WalBug::NoSync)).unwrap();
}

#[test]
fn a_failed_sync_ends_the_log_and_keeps_durable_writes() {
    let mut rng = Rng::from_seed(1);
    let mut spared = 0;
    let mut lost = 0;
    for _ in 0..200 {
        let disk = SimDisk::new();
        let (mut wal, _) = disk.open(options(4096)).unwrap();
        write(&mut wal, &[append("kept")]);
        disk.set_faults(DiskFaults { sync_error: true, ..DiskFaults::default() });
        let error = wal.begin(vec![(WriteId(2), append(&"x".repeat(900)))]).unwrap_err();
        assert!(matches!(error, WalError::Io { doing: "syncing", .. }), "{error}");
        disk.crash(Crash::Power, &mut rng);
        let (_, recovered) = disk.open(options(4096)).unwrap();
        match recovered.records.len() {
            1 => lost += 1,
            _ => spared += 1,
        }
        assert_eq!(texts(&recovered)[0], "kept");
    }
    assert!(spared > 20 && lost > 20, "{spared} spared, {lost} lost");
}

#[test]
fn records_read_after_a_failed_sync_survive_a_later_power_loss() {
    let mut rng = Rng::from_seed(1);
    for _ in 0..200 {
        let disk = SimDisk::new();
        let (mut wal, _) = disk.open(options(4096)).unwrap();
        write(&mut wal, &[append("kept")]);
        disk.set_faults(DiskFaults { sync_error: true, ..DiskFaults::default() });
        wal.begin(vec![(WriteId(2), append(&"x".repeat(900)))]).unwrap_err();
        disk.crash(Crash::Process, &mut rng);
        let (_, found) = disk.open(options(4096)).unwrap();
        assert_eq!(found.records.len(), 2, "it is in the page cache");
        disk.crash(Crash::Power, &mut rng);
        assert_eq!(disk.open(options(4096)).unwrap().1, found);
    }
}

#[test]
fn a_full_disk_keeps_what_fits_and_opens_again() {
    let disk = SimDisk::new();
    let (mut wal, _) = disk.open(options(2000)).unwrap();
    disk.set_faults(DiskFaults { full: true, ..DiskFaults::default() });
    let mut durable = 0;
    let error = loop {
        match wal.begin(vec![(WriteId(durable + 1), append(&"x".repeat(300)))]) {
            Ok(in_flight) => durable = in_flight.durable.0,
            Err(error) => break error,
        }
        wal.finish();
    };
    assert!(error.to_string().contains("make room"), "{error}");
    assert!(durable > 3, "{durable}");
    disk.crash(Crash::Process, &mut Rng::from_seed(1));
    let (mut wal, recovered) = disk.open(options(2000)).unwrap();
    assert_eq!(recovered.records.len() as u64, durable);
    disk.set_faults(DiskFaults::default());
    write(&mut wal, &[append("more"), append(&"y".repeat(300))]);
}

#[test]
fn a_flipped_bit_is_detected_or_harmless() {
    let mut rng = Rng::from_seed(1);
    let mut rejected = 0;
    let mut harmless = 0;
    for round in 0..2000 {
        let disk = SimDisk::new();
        let (mut wal, _) = disk.open(options(700)).unwrap();
        let mut writes: Vec<Write> = (0..10).map(|number| append(&format!("{number}{}", "x".repeat(50)))).collect();
        if round % 3 == 0 {
            let snapshot = Bytes::from("s".repeat(100));
            let tail = vec![Bytes::from("tail")];
            writes.insert(rng.below(10), Write::Checkpoint { snapshot, tail });
        }
        write(&mut wal, &writes);
        let location = disk.flip_bit(&mut rng).unwrap();
        disk.crash(rng.pick(&[Crash::Process, Crash::Power]), &mut rng);
        match disk.open(options(700)) {
            Ok((_, recovered)) => {
                assert_eq!(recovered, after(&writes), "{location}");
                harmless += 1;
            }
            Err(WalError::Corrupt { .. }) => rejected += 1,
            Err(other) => panic!("{location}: {other}"),
        }
    }
    assert!(rejected > 1500, "{rejected} refused, {harmless} harmless");
}

#[test]
fn an_empty_disk_has_no_bit_to_flip() {
    assert_eq!(SimDisk::new().flip_bit(&mut Rng::from_seed(1)), None);
}

#[test]
#[should_panic(expected = "a crashed node used its disk")]
fn a_dead_node_can_not_write() {
    let disk = SimDisk::new();
    let (mut wal, _) = disk.open(options(4096)).unwrap();
    disk.crash(Crash::Process, &mut Rng::from_seed(1));
    write(&mut wal, &[append("late")]);
}
