//! Scenarios that crash servers or fail their disks at fixed times or at file operations, under a steady load.

use super::Scenario;
use super::draft::{ALL_NODES, Draft};
use super::sequences::{crash_in_recovery, disk_error, held_crash, repeat, torn_write};
use super::timing::Timing;

const EARLY_CRASH_PERCENT: u32 = 15;
/// Each start of a server costs CPU time.
const MAX_QUICK_STARTS: u64 = 40;

pub(super) const QUICK_CRASHES: Scenario = Scenario::new(
    "quick-crashes",
    "many crashes with immediate restarts",
    |draft| if draft.servers == 1 { 14 } else { 5 },
    quick_crashes,
)
.with_timing(Timing { held_crash_percent: 50, ..Timing::DEFAULT });

pub(super) const HELD_CRASHES: Scenario = Scenario::new(
    "held-crashes",
    "crashes while a thread is held at a lock or a file operation",
    |draft| if draft.servers == 1 { 14 } else { 15 },
    |draft| repeat(draft, &[held_crash]),
)
.with_timing(Timing { held_crash_percent: 100, allows_low_rate: false, ..Timing::DEFAULT });

pub(super) const CRASH_IN_RECOVERY: Scenario = Scenario::new(
    "crash-in-recovery",
    "a single node crashes again while it recovers",
    |draft| if draft.servers == 1 { 7 } else { 0 },
    |draft| repeat(draft, &[crash_in_recovery]),
)
.with_timing(Timing { held_crash_percent: 50, ..Timing::DEFAULT });

pub(super) const DISK_ERRORS: Scenario = Scenario::new(
    "disk-errors",
    "the disk of a single node fails at random file operations",
    |draft| if draft.servers == 1 { 7 } else { 0 },
    |draft| repeat(draft, &[disk_error]),
)
.with_timing(Timing::DEFAULT);

pub(super) const TORN_WRITES: Scenario = Scenario::new(
    "torn-writes",
    "a single node loses power in the middle of large writes",
    |draft| if draft.servers == 1 { 14 } else { 0 },
    |draft| repeat(draft, &[torn_write]),
)
.with_timing(Timing::DEFAULT);

/// All nodes crash before their first snapshot or periodic sync. The rest of the run works with what was left.
pub(crate) fn maybe_add_early_crash(draft: &mut Draft) {
    if draft.rng.chance(EARLY_CRASH_PERCENT) {
        let at_ms = draft.time_ms(1, 10);
        let down_ms = draft.time_ms(1, 5);
        draft.interrupt(&ALL_NODES, at_ms, down_ms);
    }
}

/// Many crashes with immediate restarts: each is a chance to hit a short gap between two writes.
fn quick_crashes(draft: &mut Draft) {
    let count = draft.rng.between(MAX_QUICK_STARTS / 4, MAX_QUICK_STARTS);
    // In some runs all crashes come early, while the files still grow.
    let period_ms = draft.time_limit_ms / draft.rng.pick(&[1, 1, 4]);
    let mut end_ms = 0;
    for _ in 0..count {
        let at_ms = end_ms + 1 + draft.rng.between(0, 2 * period_ms / count);
        let targets = draft.node_or_leader();
        let down_ms = draft.time_ms(0, 4);
        end_ms = draft.interrupt(&targets, at_ms, down_ms);
    }
}
