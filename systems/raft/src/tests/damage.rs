//! Members whose durable logs were damaged refuse to start, or have lost nothing.

use std::collections::BTreeMap;

use rashomon_core::Rng;

use super::cluster::Cluster;
use rashomon_server::disk::SimDisk;
use rashomon_server::wal::{WalError, WalOptions};
use rashomon_server::{Output, Recovered, Write, WriteId};

/// Small segments, so that a short log has several.
const OPTIONS: WalOptions = WalOptions { segment_bytes: 400, bug: None };
const CLUSTERS: u64 = 20;
const DAMAGES: usize = 1000;

type Files = BTreeMap<String, Vec<u8>>;

/// Three members that acknowledged writes, often while one of them was cut off. Returns the last written value and the
/// files of their logs.
fn worked(rng: &mut Rng) -> (Cluster, u64, Vec<Files>) {
    let mut cluster = Cluster::new(3, |config| config.compaction.threshold_entries = 15);
    cluster.trace = Some(Vec::new());
    let mut value = 0;
    for leader in [1, 2, 3] {
        cluster.elect(leader);
        // The next leader has all entries.
        let cut = (leader + 1) % 3 + 1;
        for _ in 0..rng.below(12) {
            value += 1;
            let request = cluster.write(leader, value);
            cluster.stabilize_without(cut);
            assert_eq!(cluster.value(request), Some(value), "it is acknowledged");
        }
    }
    let trace = cluster.trace.take().unwrap();
    let files = cluster.ids().into_iter().map(|id| {
        let writes = trace.iter().filter(|(writer, _)| *writer == id).filter_map(|(_, output)| match output {
            Output::Persist { write, .. } => Some(write.clone()),
            Output::Send { .. } | Output::SendNow { .. } | Output::Reply { .. } | Output::ReplyNow { .. } => None,
        });
        written(writes)
    });
    let files = files.collect();
    (cluster, value, files)
}

fn written(writes: impl Iterator<Item = Write>) -> Files {
    let disk = SimDisk::new();
    let (mut wal, _) = disk.open(OPTIONS).unwrap();
    for (id, write) in (1..).zip(writes) {
        wal.begin(vec![(WriteId(id), write)]).unwrap();
        wal.finish();
    }
    disk.files()
}

fn opened(files: Files) -> Result<Recovered, WalError> {
    SimDisk::holding(files).open(OPTIONS).map(|(_, recovered)| recovered)
}

/// Truncates, deletes or changes something; returns a description.
fn damage(files: &mut Files, rng: &mut Rng) -> String {
    let names: Vec<String> = files.keys().cloned().collect();
    let name = names[rng.below(names.len())].clone();
    let bytes = files.get_mut(&name).unwrap();
    match rng.below(4) {
        0 => {
            let length = rng.below(bytes.len());
            bytes.truncate(length);
            format!("{name} truncated to {length} bytes")
        }
        1 => {
            let length = bytes.len();
            let from = rng.below(bytes.len());
            bytes[from..length].fill(0);
            format!("{name} zero from byte {from} on")
        }
        2 => {
            let byte = rng.below(bytes.len());
            let bit = rng.below(8);
            bytes[byte] ^= 1 << bit;
            format!("bit {bit} of byte {byte} of {name} flipped")
        }
        _ if rng.chance(30) => {
            files.retain(|name, _| !name.ends_with(".log"));
            "all segments deleted".into()
        }
        _ => {
            files.remove(&name);
            format!("{name} deleted")
        }
    }
}

/// The result of a read after the members that start have elected a leader; `None` if too few of them start.
fn read_after_restart(cluster: &mut Cluster, disks: Vec<Result<Recovered, WalError>>) -> Option<u64> {
    let mut up = Vec::new();
    for (id, disk) in (1..).zip(disks) {
        cluster.crash(id);
        if let Ok(recovered) = disk {
            cluster.host(id).disk = recovered;
            up.push(id);
        }
    }
    cluster.network.clear();
    up.iter().for_each(|&id| cluster.restart(id));
    if up.len() < 2 {
        return None;
    }
    let log_end = |id: &u16| {
        let log = &cluster.node(*id).log;
        (log.term_at(log.last_index()), log.last_index())
    };
    let leader = up.iter().copied().max_by_key(log_end)?;
    cluster.elect(leader);
    let read = cluster.read(leader);
    cluster.stabilize();
    cluster.value(read)
}

#[test]
fn a_thousand_damaged_logs_lose_no_acknowledged_write_silently() {
    let mut rng = Rng::from_seed(1);
    let mut rejected = 0;
    let mut harmless = 0;
    let mut read = 0;
    for _ in 0..CLUSTERS {
        let (mut cluster, value, sound) = worked(&mut rng);
        let expected: Vec<Recovered> = sound.iter().map(|files| opened(files.clone()).unwrap()).collect();
        assert!(cluster.hosts.iter().map(|host| &host.disk).eq(&expected));
        for round in 0..DAMAGES / CLUSTERS as usize {
            let mut members = [0, 1, 2];
            rng.shuffle(&mut members);
            let mut files = sound.clone();
            let damages: Vec<String> = members[..=round % 3]
                .iter()
                .map(|&member| format!("n{}: {}", member + 1, damage(&mut files[member], &mut rng)))
                .collect();
            let disks: Vec<_> = files.into_iter().map(opened).collect();
            for (disk, expected) in disks.iter().zip(&expected) {
                match disk {
                    Ok(recovered) if recovered == expected => harmless += 1,
                    Ok(_) => panic!("a member starts with less than it had: {damages:?}"),
                    Err(WalError::Corrupt { .. }) => rejected += 1,
                    Err(other) => panic!("{other}: {damages:?}"),
                }
            }
            if let Some(found) = read_after_restart(&mut cluster, disks) {
                assert_eq!(found, value, "{damages:?}");
                read += 1;
            }
        }
    }
    assert!(rejected > 1000 && harmless > 1000 && read > 300, "{rejected} refused, {harmless} harmless, {read} read");
}
