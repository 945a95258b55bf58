//! Scenarios that crash servers under a steady load.
//!
//! Their faults are paced: each waits until its node serves again. So a slow system gets fewer faults, instead of spending the whole
//! run in its start.

use rashomon_nemesis::{Event, ExactTargets, Trigger};

use super::Scenario;
use super::draft::{ALL_NODES, Draft, only};
use super::timing::Timing;

const EARLY_CRASH_PERCENT: u32 = 15;
/// Each start of a server costs CPU time.
const MAX_QUICK_STARTS: u64 = 40;
/// The share of the crashes that hit all nodes at once, so that none can help another one with its data.
const TOTAL_CRASH_PERCENT: u32 = 15;
/// The shortest and the longest time between two faults, in percent of a failover.
const GAPS: [(u64, u64); 2] = [(10, 45), (50, 100)];

pub(super) const QUICK_CRASHES: Scenario = Scenario::new(
    "quick-crashes",
    "many crashes with immediate restarts",
    |draft| if draft.servers == 1 && !draft.is_in_virtual_time() { 14 } else { 3 },
    quick_crashes,
)
.with_timing(Timing { held_crash_percent: 50, ..Timing::DEFAULT });

pub(super) const HELD_CRASHES: Scenario = Scenario::new(
    "held-crashes",
    "crashes while a thread is held at a lock or a file operation",
    |draft| match draft.servers {
        _ if !draft.is_in_virtual_time() => 0,
        1 => 14,
        _ => 18,
    },
    |draft| repeat(draft, held_crash),
)
.with_timing(Timing { held_crash_percent: 100, allows_low_rate: false, ..Timing::DEFAULT });

pub(super) const CRASH_IN_RECOVERY: Scenario = Scenario::new(
    "crash-in-recovery",
    "a single node crashes again while it recovers",
    |draft| match draft.servers {
        // There, aimed crashes hit more of a recovery.
        1 if draft.is_in_virtual_time() => 2,
        1 => 7,
        _ => 0,
    },
    |draft| repeat(draft, crash_in_recovery),
)
.with_timing(Timing { held_crash_percent: 50, ..Timing::DEFAULT });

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
