use super::*;

/// Counts over many incarnations.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct Counts {
    pub(super) incarnations: u32,
    /// Unreported writes that survived.
    spared: u32,
    lost: u32,
    /// Crashes while the log was being opened.
    interrupted_openings: u32,
    checkpoints: u32,
    /// Writes that failed, and openings that found damage, for a valid reason.
    pub(super) failed: u32,
    pub(super) rejected: u32,
}

/// Damage to the disk of a node, besides crashes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Harm {
    Nothing,
    SyncErrors,
    Full,
    Flips,
}

/// A node that writes and crashes repeatedly.
pub(super) struct Node {
    disk: SimDisk,
    rng: Rng,
    pub(super) options: WalOptions,
    pub(super) harm: Harm,
    crashes: &'static [Crash],
    /// All writes that are, or may be, on the disk.
    writes: Vec<Write>,
    /// The number of them that were reported as durable.
    reported: usize,
    next_record: u64,
    /// Whether a write counts as durable as soon as it was started, which a real node must not do.
    reports_early: bool,
    counts: Counts,
}

impl Node {
    pub(super) fn new(seed: u64, crashes: &'static [Crash]) -> Self {
        let mut rng = Rng::stream(seed, "lives");
        let segment_bytes = rng.pick(&[160, 700, 5000, 64 << 10]);
        let disk = SimDisk::new();
        // Odd seeds write as on a real disk, even seeds as in a simulated run.
        disk.folder.borrow_mut().writes_end_marks = seed % 2 == 1;
        Self {
            disk,
            rng,
            options: options(segment_bytes),
            harm: Harm::Nothing,
            crashes,
            writes: Vec::new(),
            reported: 0,
            next_record: 0,
            reports_early: false,
            counts: Counts::default(),
        }
    }

    pub(super) fn incarnations(mut self, count: u32) -> Result<Counts, String> {
        for _ in 0..count {
            self.live().map_err(|problem| format!("incarnation {}: {problem}", self.counts.incarnations))?;
            if self.counts.rejected > 0 {
                break;
            }
            let crash = self.rng.pick(self.crashes);
            self.disk.crash(crash, &mut self.rng);
        }
        Ok(self.counts)
    }

    fn live(&mut self) -> Result<(), String> {
        self.counts.incarnations += 1;
        while self.rng.chance(20) {
            if self.disk.begin_open(self.options).is_err() {
                break;
            }
            let crash = self.rng.pick(self.crashes);
            self.disk.crash(crash, &mut self.rng);
            self.counts.interrupted_openings += 1;
        }
        let (mut wal, recovered) = match self.disk.open(self.options) {
            Ok(opened) => opened,
            Err(WalError::Corrupt { .. }) if self.harm == Harm::Flips => {
                self.counts.rejected += 1;
                return Ok(());
            }
            Err(error) => return Err(error.to_string()),
        };
        self.compare(&recovered)?;
        for _ in 0..self.rng.below(12) {
            self.harm();
            let batch = self.batch();
            let in_flight = match wal.begin(batch) {
                Err(_) if matches!(self.harm, Harm::SyncErrors | Harm::Full) => {
                    self.counts.failed += 1;
                    break;
                }
                started => started.map_err(|error| error.to_string())?,
            };
            if self.reports_early {
                self.reported = self.writes.len();
            }
            if self.rng.chance(15) {
                break;
            }
            wal.finish();
            self.reported = self.reported.max(usize::try_from(in_flight.durable.0).unwrap());
        }
        self.disk.set_faults(DiskFaults::default());
        Ok(())
    }

    fn harm(&mut self) {
        let comes = self.rng.chance(10);
        match self.harm {
            Harm::Nothing => {}
            Harm::SyncErrors => self.disk.set_faults(DiskFaults { sync_error: comes, full: false }),
            Harm::Full => self.disk.set_faults(DiskFaults { sync_error: false, full: comes }),
            Harm::Flips if comes => drop(self.disk.flip_bit(&mut self.rng)),
            Harm::Flips => {}
        }
    }

    fn batch(&mut self) -> Vec<(WriteId, Write)> {
        let count = 1 + self.rng.below(4);
        let batch: Vec<_> = (0..count)
            .map(|_| {
                let write = self.write();
                self.writes.push(write.clone());
                (WriteId(self.writes.len() as u64), write)
            })
            .collect();
        batch
    }

    fn write(&mut self) -> Write {
        let count = 1 + self.rng.below(3);
        let records: Vec<Bytes> = (0..count).map(|_| self.record()).collect();
        if self.rng.chance(10) {
            self.counts.checkpoints += 1;
            let snapshot = self.record();
            let tail = if self.rng.chance(50) { records } else { Vec::new() };
            return Write::Checkpoint { snapshot, tail };
        }
        Write::Append(records)
    }

    fn record(&mut self) -> Bytes {
        self.next_record += 1;
        let bound = self.rng.pick(&[1, 40, 700, 3000]);
        let length = self.rng.below(bound);
        Bytes::from(format!("{}:{}", self.next_record, "x".repeat(length)))
    }

    /// The recovered log must match a prefix of the writes that includes all reported ones.
    fn compare(&mut self, recovered: &Recovered) -> Result<(), String> {
        let known = (self.reported..=self.writes.len()).find(|&count| after(&self.writes[..count]) == *recovered);
        let Some(count) = known else {
            let reported = self.reported;
            let started = self.writes.len();
            let numbers = |held: &Recovered| {
                let number = |record: &Bytes| String::from_utf8_lossy(record).split(':').next().map(str::to_owned);
                held.snapshot.iter().chain(&held.records).filter_map(number).collect::<Vec<_>>()
            };
            return Err(format!(
                "{reported} of {started} writes were reported, which hold {:?} at the end; there are {:?}",
                numbers(&after(&self.writes[..reported])),
                numbers(recovered)
            ));
        };
        self.counts.spared += u32::try_from(count - self.reported).unwrap();
        self.counts.lost += u32::try_from(self.writes.len() - count).unwrap();
        self.writes.truncate(count);
        self.reported = count;
        Ok(())
    }
}

pub(super) fn many_nodes(seeds: u64, crashes: &'static [Crash], change: impl Fn(&mut Node)) -> Result<Counts, String> {
    let mut all = Counts::default();
    for seed in 0..seeds {
        let mut node = Node::new(seed, crashes);
        change(&mut node);
        let counts = node.incarnations(12).map_err(|problem| format!("seed {seed}, {problem}"))?;
        all.incarnations += counts.incarnations;
        all.spared += counts.spared;
        all.lost += counts.lost;
        all.interrupted_openings += counts.interrupted_openings;
        all.checkpoints += counts.checkpoints;
        all.failed += counts.failed;
        all.rejected += counts.rejected;
    }
    Ok(all)
}

#[test]
fn reported_writes_survive_every_crash_and_none_are_invented() {
    for crashes in [&[Crash::Process][..], &[Crash::Power], &[Crash::Process, Crash::Power]] {
        let counts = many_nodes(600, crashes, |_| {}).unwrap_or_else(|problem| panic!("{crashes:?}: {problem}"));
        let Counts { incarnations, spared, lost, interrupted_openings, checkpoints, .. } = counts;
        assert!(incarnations == 7200 && spared > 500 && lost > 500, "{counts:?}");
        assert!(interrupted_openings > 500 && checkpoints > 1000, "{counts:?}");
    }
}

#[test]
fn a_node_that_reports_before_the_write_is_done_loses_writes_at_either_crash() {
    for crashes in [&[Crash::Process][..], &[Crash::Power]] {
        let problem = many_nodes(600, crashes, |node| node.reports_early = true).unwrap_err();
        assert!(problem.contains("writes were reported"), "{problem}");
    }
}

#[test]
fn the_same_seed_crashes_in_the_same_way() {
    let run = || many_nodes(20, &[Crash::Process, Crash::Power], |_| {}).unwrap();
    assert_eq!(run(), run());
}
