//! Scenarios that crash servers or fail their disks under a steady load.
//!
//! Their faults are paced: each waits until its node serves again. So a slow system gets fewer faults, instead of spending the whole
//! run in its start.

use rashomon_nemesis::{Event, ExactTargets, Trigger};

use super::Scenario;
use super::draft::{ALL_NODES, Draft, TEAR, only};
use super::timing::Timing;

const EARLY_CRASH_PERCENT: u32 = 15;
/// Each start of a server costs CPU time.
const MAX_QUICK_STARTS: u64 = 40;
/// The share of the crashes that hit all nodes at once, so that none can help another one with its data.
const TOTAL_CRASH_PERCENT: u32 = 15;
/// The shortest and the longest time between two faults, in percent of a failover.
const GAPS: [(u64, u64); 2] = [(10, 45), (50, 100)];
/// None of them damages what was synced.
pub(super) const DISK_ERRORS: [&str; 4] = ["disk:full", "disk:io-error", "disk:sync-error", "disk:sync-error-once"];

pub(super) const QUICK_CRASHES: Scenario = Scenario::new(
    "quick-crashes",
    "many crashes with immediate restarts",
    |draft| if draft.servers == 1 { 14 } else { 3 },
    quick_crashes,
)
.with_timing(Timing { held_crash_percent: 50, ..Timing::DEFAULT });

pub(super) const HELD_CRASHES: Scenario = Scenario::new(
    "held-crashes",
    "crashes while a thread is held at a lock or a file operation",
    |draft| match draft.servers {
        _ if !draft.is_in_virtual_time() => 0,
        1 => 14,
        _ => 10,
    },
    |draft| repeat(draft, held_crash),
)
.with_timing(Timing { held_crash_percent: 100, allows_low_rate: false, ..Timing::DEFAULT });

pub(super) const CRASH_IN_RECOVERY: Scenario = Scenario::new(
    "crash-in-recovery",
    "a single node crashes again while it recovers",
    |draft| if draft.servers == 1 { 7 } else { 0 },
    |draft| repeat(draft, crash_in_recovery),
)
.with_timing(Timing { held_crash_percent: 50, ..Timing::DEFAULT });

pub(super) const FAILING_DISK: Scenario = Scenario::new(
    "disk-errors",
    "the disk of a single node fails at random file operations",
    |draft| if draft.servers == 1 && !draft.is_in_process() { 7 } else { 0 },
    |draft| repeat(draft, disk_error),
)
.with_timing(Timing::DEFAULT);

pub(super) const TORN_WRITES: Scenario = Scenario::new(
    "torn-writes",
    "a single node loses power in the middle of large writes",
    |draft| if draft.servers == 1 && draft.is_in_virtual_time() { 14 } else { 0 },
    // With small records, only one sync in dozens has something to tear.
    |draft| tear_at(draft, &Event::LargeSync),
)
.with_timing(Timing::DEFAULT);

pub(super) const TORN_METADATA: Scenario = Scenario::new(
    "torn-metadata",
    "a single node loses power just after it has created, renamed or resized a file",
    |draft| if draft.servers == 1 && draft.is_in_virtual_time() { 14 } else { 0 },
    |draft| tear_at(draft, &Event::MetadataSync),
)
.with_timing(Timing { is_about_young_files: true, ..Timing::DEFAULT });

/// All nodes crash before their first snapshot or periodic sync. The rest of the run works with what was left.
pub(crate) fn maybe_add_early_crash(draft: &mut Draft) {
    if draft.rng.chance(EARLY_CRASH_PERCENT) {
        let at_ms = draft.time_ms(1, 10);
        let down_ms = draft.time_ms(1, 5);
        let when = draft.crash_trigger();
        draft.add_crash(&ALL_NODES, at_ms, down_ms, when);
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
        let targets = if draft.rng.chance(TOTAL_CRASH_PERCENT) { ALL_NODES } else { draft.node_or_leader() };
        let down_ms = draft.time_ms(0, 4);
        let when = draft.crash_trigger();
        end_ms = draft.add_crash(&targets, at_ms, down_ms, draft.paced(when));
    }
}

/// Fills the run with faults. `add` gets the earliest time of their start, and returns that of their end.
fn repeat(draft: &mut Draft, add: impl Fn(&mut Draft, u64) -> u64) {
    // A cluster keeps working while one node restarts, so it needs no long gaps.
    let (min_gap, max_gap) = if draft.servers == 1 { draft.rng.pick(&GAPS) } else { GAPS[0] };
    let mut at_ms = draft.time_ms(min_gap, max_gap);
    while at_ms < draft.time_limit_ms {
        at_ms = add(draft, at_ms) + draft.time_ms(min_gap, max_gap);
    }
}

/// The node crashes again while it repairs its files.
fn crash_in_recovery(draft: &mut Draft, at_ms: u64) -> u64 {
    let down_ms = draft.time_ms(10, 80);
    let when = draft.crash_trigger();
    let mut end_ms = draft.add_crash(&ALL_NODES, at_ms, down_ms, draft.paced(when));
    for _ in 0..draft.rng.between(1, 2) {
        end_ms = crash_again(draft, &ALL_NODES, end_ms);
    }
    end_ms + draft.time_ms(30, 80)
}

/// A short crash soon after nodes have come back, and at the latest when they serve again. Returns the earliest time of its end.
pub(super) fn crash_again(draft: &mut Draft, targets: &ExactTargets, back_ms: u64) -> u64 {
    let delay_ms = draft.delay_ms(draft.failover_ms / 2);
    let when = draft.crash_trigger().unwrap_or(Trigger { timeout_ms: Some(delay_ms), ..Trigger::new(Event::Serving) });
    let down_ms = draft.time_ms(1, 10);
    if draft.is_in_process() {
        return draft.add_crash(targets, back_ms + delay_ms, down_ms, None);
    }
    draft.add_crash(targets, back_ms + 1, down_ms, Some(when))
}

/// A short crash of one node. Its [`Timing`] lets it wait for a hold.
fn held_crash(draft: &mut Draft, at_ms: u64) -> u64 {
    let node = only(draft.node());
    let down_ms = draft.time_ms(0, 4);
    draft.add_crash(&node, at_ms, down_ms, draft.paced(None))
}

/// The power fails again and again at this event.
fn tear_at(draft: &mut Draft, event: &Event) {
    repeat(draft, |draft, at_ms| {
        let node = only(draft.node());
        let down_ms = draft.time_ms(0, 4);
        let when = draft.trigger(event.clone());
        draft.add(TEAR, &node, at_ms, down_ms, draft.paced(when))
    });
}

/// Each place that changes a file has its own code for errors, so the fault waits for a random one.
fn disk_error(draft: &mut Draft, at_ms: u64) -> u64 {
    let Some(name) = draft.pick_allowed(&DISK_ERRORS) else { return at_ms };
    let node = only(draft.node());
    let duration_ms = draft.time_ms(10, 60);
    let when = draft.file_trigger();
    draft.add(name, &node, at_ms, duration_ms, draft.paced(when)) + draft.time_ms(20, 60)
}
