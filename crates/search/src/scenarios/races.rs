//! Short, dense runs on few keys, while many threads are preempted. The seed adds maintenance commands, as in other scenarios.

use rashomon_nemesis::FaultKind;
use rashomon_workloads::REGISTER;

use super::Scenario;
use super::draft::{Draft, only};
use super::timing::Timing;

pub(crate) const RACES: Scenario =
    Scenario::new("races", "concurrent requests on few keys, while many threads are preempted", weight, build)
        .with_timing(Timing::RACES);

/// The share of the runs with kills. Some races only damage the files, and a restart shows that.
const KILL_PERCENT: u32 = 20;
const MAX_KILLS: u64 = 3;
const DOWN_MS: u64 = 10;

fn weight(draft: &Draft) -> u32 {
    match draft.own_servers() {
        _ if !draft.allows(FaultKind::Hold) => 0,
        // The next write to a register hides a lost one, but lists and sets keep the evidence.
        1 if draft.plan.workload == REGISTER => 40,
        1 => 85,
        _ => 4,
    }
}

fn build(draft: &mut Draft) {
    if !draft.has_feature(KILL_PERCENT) {
        return;
    }
    let kills = draft.rng.between(1, MAX_KILLS);
    for number in 1..=kills {
        let node = only(draft.node());
        let at_ms = draft.time_limit_ms * number / (kills + 1);
        draft.add("kill", &node, at_ms, DOWN_MS, draft.paced(None));
    }
}
